//! WebSockets. Another process can continue with those over plain TCP.

use crate::http::listen::Connection;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::{Buf, Bytes};
use futures_util::SinkExt;
use hyper::upgrade::{OnUpgrade, Parts};
use hyper_util::rt::TokioIo;
use starling_protocol::partial_message::PartialMessage;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, Empty, ReadBuf};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_util::either::Either;

/// WebSocket of a client.
pub(super) type Socket = WebSocketStream<Stream>;

/// Size of the read buffer that every WebSocket has, bytes; signalling messages are small.
const READ_BYTES: usize = 2 * 1024;

/// Stream of a WebSocket. It records what was read of an incomplete message.
#[derive(Debug)]
pub(super) struct Stream {
    /// Empty only while [`send`] moves the connection to a new WebSocket.
    connection: Either<Connection, Empty>,
    /// Bytes that the previous process had read, which are read again first.
    ahead: Vec<u8>,
    tail: PartialMessage,
    /// Bytes read so far.
    received: usize,
    /// Whether the last read found nothing. Tungstenite reads only after it has returned all complete messages.
    is_drained: bool,
}

impl Stream {
    /// Whether another process can continue with the stream. It would lack the keys of a TLS connection.
    pub(super) fn can_be_handed_over(&self) -> bool {
        matches!(self.connection, Either::Left(Either::Left(_)))
    }

    /// The connection, without what was read from it.
    pub(super) fn into_connection(self) -> impl AsyncRead + AsyncWrite + Unpin {
        self.connection
    }

    /// Splits into the TCP stream and the bytes that the next process has to read before it; `None` if these are longer
    /// than any message, or if the stream uses TLS. All complete messages must have been read.
    pub(super) fn into_parts(self) -> Option<(TcpStream, Vec<u8>)> {
        let Either::Left(Either::Left(tcp)) = self.connection else { return None };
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
            let read = Pin::new(&mut self.connection).poll_read(context, buffer);
            self.is_drained = read.is_pending();
            std::task::ready!(read)?;
        } else {
            let count = self.ahead.len().min(buffer.remaining());
            buffer.put_slice(&self.ahead[..count]);
            self.ahead.drain(..count);
        }

        self.received = self.received.saturating_add(buffer.filled().len() - before);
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
                    // `Vec::from` would keep hyper's whole buffer.
                    let ahead = read_buf.to_vec();
                    drop(read_buf);
                    serve(open(io.into_inner(), ahead, message_bytes).await).await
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
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .max_message_size(Some(message_bytes))
        .max_frame_size(Some(message_bytes));
    with_config(Either::Left(connection), ahead, config).await
}

async fn with_config(connection: Either<Connection, Empty>, ahead: Vec<u8>, config: WebSocketConfig) -> Socket {
    let stream = Stream { connection, ahead, tail: PartialMessage::default(), received: 0, is_drained: false };
    WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await
}

/// Sends messages on an open WebSocket: control messages first, and the others in one write, for which all but the last are
/// copied. Nothing else may be sent after a cancelled call.
///
/// Tungstenite's buffers never shrink, and a join response can have a megabyte. Therefore data messages bypass the write
/// buffer, and a WebSocket whose read buffer may have grown is replaced between two received messages.
pub(super) async fn send(socket: &mut Socket, messages: impl IntoIterator<Item = Message>) -> Result<(), Error> {
    let config = *socket.get_config();
    let mut head = Vec::new();
    let mut payload = Bytes::new();
    for message in messages {
        let (kind, next) = match message {
            Message::Binary(bytes) => (Data::Binary, bytes),
            Message::Text(text) => (Data::Text, text.into()),
            control => {
                socket.feed(control).await?;
                continue;
            }
        };
        head.extend_from_slice(&std::mem::replace(&mut payload, next));
        FrameHeader { opcode: OpCode::Data(kind), ..FrameHeader::default() }.format(payload.len() as u64, &mut head)?;
    }

    // A pong may be half sent.
    socket.flush().await?;
    let stream = socket.get_mut();
    stream.connection.write_all_buf(&mut Buf::chain(head.as_slice(), payload)).await?;
    stream.connection.flush().await?;

    if stream.received > READ_BYTES && stream.is_drained && stream.tail == PartialMessage::default() {
        let connection = std::mem::replace(&mut stream.connection, Either::Right(tokio::io::empty()));
        *socket = with_config(connection, Vec::new(), config).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{FutureExt, StreamExt};

    const LARGE: usize = 300_000;

    async fn pair() -> (Socket, WebSocketStream<TcpStream>) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let server = open(Either::Left(listener.accept().await.unwrap().0), Vec::new(), LARGE).await;
        (server, WebSocketStream::from_raw_socket(client, Role::Client, None).await)
    }

    #[tokio::test]
    async fn messages_of_each_length_class_arrive_without_a_copy_in_the_socket() {
        let (mut server, mut client) = pair().await;
        let binary = [0, 125, 126, 65_535, 65_536, 20 * LARGE].map(|length| Message::binary(vec![7; length]));
        for message in binary.into_iter().chain([Message::text("é".repeat(200)), Message::Ping(Bytes::new())]) {
            let (sent, received) = tokio::join!(send(&mut server, [message.clone()]), client.next());
            assert!(sent.is_ok() && received.unwrap().unwrap() == message);
        }

        // The client does not read. Tungstenite would copy the payload and drop it before it waits.
        let payload = Bytes::from(vec![7; 100 * LARGE]);
        let mut sending = std::pin::pin!(send(&mut server, [Message::Binary(payload.clone())]));
        assert!((&mut sending).now_or_never().is_none() && !payload.is_unique());
    }

    #[tokio::test]
    async fn messages_of_one_write_arrive_apart_and_in_order() {
        let (mut server, client) = pair().await;
        let messages = [Message::binary(vec![1; 200]), Message::binary(vec![]), Message::text("é"), Message::text("z")];
        send(&mut server, messages.clone()).await.unwrap();
        assert_eq!(client.take(4).map(Result::unwrap).collect::<Vec<_>>().await, messages);
    }

    #[tokio::test]
    async fn read_buffer_is_released_only_between_messages() {
        let (mut server, mut client) = pair().await;
        let frame = |byte: u8| [0x82, 0x81, 0, 0, 0, 0, byte];
        let (sent, large) = tokio::join!(client.send(Message::binary(vec![7; LARGE])), server.next());
        let large = sent.and(large.unwrap()).unwrap().into_data();
        client.get_mut().write_all(&[&frame(1)[..], &frame(2), &frame(3)[..4]].concat()).await.unwrap();

        for byte in 1..=3 {
            assert_eq!(server.next().await.unwrap().unwrap(), Message::binary(vec![byte]));
            if byte > 1 {
                assert!(server.next().now_or_never().is_none());
            }
            send(&mut server, [Message::text("response")]).await.unwrap();
            if byte == 2 {
                client.get_mut().write_all(&frame(3)[4..]).await.unwrap();
            }
        }

        assert!(
            large.is_unique() && server.get_ref().received == 0,
            "the socket has none of the large message's memory"
        );
        assert!(server.get_ref().can_be_handed_over() && server.get_config().max_message_size == Some(LARGE));

        client.send(Message::text("more")).await.unwrap();
        assert_eq!(server.next().await.unwrap().unwrap(), Message::text("more"));
    }
}
