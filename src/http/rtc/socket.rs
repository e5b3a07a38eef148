//! WebSockets. Another process can continue with those over plain TCP.

use crate::http::listen::Connection;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use hyper::upgrade::{OnUpgrade, Parts};
use hyper_util::rt::TokioIo;
use starling_protocol::partial_message::PartialMessage;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_util::either::Either;

/// WebSocket of a client.
pub(super) type Socket = WebSocketStream<Stream>;

/// Size of the read buffer that every WebSocket has, bytes; signalling messages are small.
const READ_BYTES: usize = 8 * 1024;

/// Stream of a WebSocket. It records what was read of an incomplete message.
#[derive(Debug)]
pub(super) struct Stream {
    connection: Connection,
    /// Bytes that the previous process had read, which are read again first.
    ahead: Vec<u8>,
    tail: PartialMessage,
}

impl Stream {
    /// Whether another process can continue with the stream. It would lack the keys of a TLS connection.
    pub(super) fn can_be_handed_over(&self) -> bool {
        matches!(self.connection, Either::Left(_))
    }

    /// The connection, without what was read from it.
    pub(super) fn into_connection(self) -> Connection {
        self.connection
    }

    /// Splits into the TCP stream and the bytes that the next process has to read before it; `None` if these are longer
    /// than any message, or if the stream uses TLS. All complete messages must have been read.
    pub(super) fn into_parts(self) -> Option<(TcpStream, Vec<u8>)> {
        let Either::Left(tcp) = self.connection else { return None };
        let mut unread = self.tail.into_bytes()?;
        unread.extend(self.ahead);
        Some((tcp, unread))
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        if self.ahead.is_empty() {
            std::task::ready!(Pin::new(&mut self.connection).poll_read(context, buffer))?;
        } else {
            let count = self.ahead.len().min(buffer.remaining());
            buffer.put_slice(&self.ahead[..count]);
            self.ahead.drain(..count);
        }
        self.tail.read(&buffer.filled()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

/// An accepted opening handshake.
#[derive(Debug)]
pub(super) struct Upgrade {
    response: Response,
    upgraded: OnUpgrade,
}

impl Upgrade {
    /// Checks the opening handshake (RFC 6455 §4.2); `None` for any other request.
    pub(super) fn of(request: &mut Request) -> Option<Self> {
        let response = create_response_with_body(request, Body::empty).ok()?;
        Some(Self { response, upgraded: hyper::upgrade::on(request) })
    }

    /// Returns the response, and serves the WebSocket in a new task. Larger messages than `message_bytes` are errors.
    pub(super) fn accept<F: Future<Output = ()> + Send>(
        self,
        message_bytes: usize,
        serve: impl FnOnce(Socket) -> F + Send + 'static,
    ) -> Response {
        let upgraded = self.upgraded;
        tokio::spawn(async move {
            let upgraded = upgraded.await.map(|upgraded| upgraded.downcast::<TokioIo<Connection>>());
            match upgraded {
                Ok(Ok(Parts { io, read_buf, .. })) => {
                    serve(open(io.into_inner(), read_buf.into(), message_bytes).await).await
                }
                Ok(Err(_)) => tracing::error!("websocket is not on a connection of this server"),
                Err(error) => tracing::debug!(%error, "client disconnected before its WebSocket opened"),
            }
        });
        self.response
    }
}

/// Opens a WebSocket after its handshake; `ahead` has the bytes that were already read.
pub(super) async fn open(connection: Connection, ahead: Vec<u8>, message_bytes: usize) -> Socket {
    let stream = Stream { connection, ahead, tail: PartialMessage::default() };
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .max_message_size(Some(message_bytes))
        .max_frame_size(Some(message_bytes));
    WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await
}
