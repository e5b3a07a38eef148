//! WebSocket client on tungstenite's parsers, which has no buffer between messages. tungstenite's own client keeps a buffer as large as
//! its longest message, and so every listener of a large room would keep the size of the roster.

use super::error::SignalError;
use std::future::poll_fn;
use std::io::{self, Cursor};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::handshake::client::{Response, generate_request};
use tokio_tungstenite::tungstenite::handshake::machine::TryParse;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Control, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::{Frame, FrameHeader};

/// Bytes that are read at once.
const READ_BYTES: usize = 16 << 10;
/// Longest message, and most bytes that wait to be sent.
const BYTES_MAX: usize = 64 << 20;
/// Characters of a refusal that are kept.
const REFUSAL_CHARS_MAX: usize = 160;

trait Stream: AsyncRead + AsyncWrite + Send + Unpin + std::fmt::Debug {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin + std::fmt::Debug> Stream for T {}

/// Frames of both directions, without a socket.
#[derive(Debug, Default)]
struct Frames {
    incoming: Vec<u8>,
    /// Fragments of the next message.
    message: Vec<u8>,
    outgoing: Vec<u8>,
}

impl Frames {
    fn queue(&mut self, mut frame: Frame) {
        frame.header_mut().mask = Some(rand::random());
        // Writing to a vector does not fail.
        let _ = frame.format(&mut self.outgoing);
    }

    /// Returns the next complete message, and answers the pings before it.
    fn next(&mut self) -> Result<Option<Vec<u8>>, SignalError> {
        loop {
            let mut cursor = Cursor::new(&self.incoming);
            let header = FrameHeader::parse(&mut cursor)
                .map_err(|_| SignalError::Unexpected { expected: "a WebSocket frame" })?;
            let Some((header, length)) = header else { return Ok(None) };
            if length > BYTES_MAX.saturating_sub(self.message.len() + self.outgoing.len()) as u64 {
                return Err(SignalError::Unexpected { expected: "a message of at most 64 MiB" });
            }

            let start = cursor.position() as usize;
            let Some(payload) = self.incoming.get(start..start + length as usize) else { return Ok(None) };
            match header.opcode {
                OpCode::Data(_) => self.message.extend_from_slice(payload),
                OpCode::Control(Control::Ping) => self.queue(Frame::pong(payload.to_vec())),
                OpCode::Control(Control::Close) => return Err(SignalError::Closed),
                OpCode::Control(_) => {}
            }

            consume(&mut self.incoming, start + length as usize);
            if header.is_final && matches!(header.opcode, OpCode::Data(_)) {
                return Ok(Some(std::mem::take(&mut self.message)));
            }
        }
    }
}

/// Removes the first bytes, and frees the buffer if they were all.
fn consume(buffer: &mut Vec<u8>, bytes: usize) {
    buffer.drain(..bytes);
    if buffer.is_empty() {
        *buffer = Vec::new();
    }
}

/// An open WebSocket.
#[derive(Debug)]
pub(super) struct WebSocket {
    stream: Box<dyn Stream>,
    frames: Frames,
}

impl WebSocket {
    /// Connects to a URL with the scheme `ws`, `wss`, `http` or `https`.
    pub(super) async fn connect(url: &str, tls: Option<&Arc<ClientConfig>>) -> Result<Self, SignalError> {
        let invalid = |what: &str| io::Error::new(io::ErrorKind::InvalidInput, what.to_owned());
        let request = url.into_client_request().map_err(|_| invalid("the URL is invalid"))?;
        let is_secure = matches!(request.uri().scheme_str(), Some("wss" | "https"));
        let host = request.uri().host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let port = request.uri().port_u16().unwrap_or(if is_secure { 443 } else { 80 });
        let (outgoing, _) = generate_request(request).map_err(|_| invalid("the URL is invalid"))?;
        let tcp = TcpStream::connect((host.as_str(), port)).await?;
        tcp.set_nodelay(true)?;

        let stream: Box<dyn Stream> = if is_secure {
            let connector = TlsConnector::from(Arc::clone(tls.ok_or_else(|| invalid("this client has no TLS"))?));
            let name =
                ServerName::try_from(host).map_err(|_| invalid("the host is neither a DNS name nor an IP address"))?;
            Box::new(Box::pin(connector.connect(name, tcp)).await?)
        } else {
            Box::new(tcp)
        };

        let mut socket = Self { stream, frames: Frames { outgoing, ..Frames::default() } };
        socket.await_upgrade().await?;
        Ok(socket)
    }

    async fn await_upgrade(&mut self) -> Result<(), SignalError> {
        let (length, response) = loop {
            poll_fn(|context| self.poll_read(context)).await?;
            match Response::try_parse(&self.frames.incoming) {
                Ok(Some(parsed)) => break parsed,
                Ok(None) if self.frames.incoming.len() < READ_BYTES => {}
                _ => return Err(SignalError::Unexpected { expected: "an HTTP response" }),
            }
        };
        consume(&mut self.frames.incoming, length);

        let status = response.status().as_u16();
        if status == 101 {
            return Ok(());
        }

        let body = String::from_utf8_lossy(&self.frames.incoming);
        let text = body.chars().filter(|letter| !letter.is_control()).take(REFUSAL_CHARS_MAX).collect();
        Err(SignalError::Refused { status, has_hint: response.headers().contains_key("retry-after"), text })
    }

    /// Queues a binary message.
    pub(super) fn queue(&mut self, message: Vec<u8>) {
        self.frames.queue(Frame::message(message, OpCode::Data(Data::Binary), true));
    }

    /// Sends the queued messages.
    pub(super) async fn flush(&mut self) -> Result<(), SignalError> {
        poll_fn(|context| self.poll_flush(context)).await
    }

    /// Waits for the next message. Cancel safe.
    pub(super) async fn receive(&mut self) -> Result<Vec<u8>, SignalError> {
        loop {
            if let Some(message) = self.frames.next()? {
                return Ok(message);
            }
            poll_fn(|context| self.poll_read(context)).await?;
        }
    }

    /// Sends a close frame, and reads until the server closes too: unread bytes would reset the connection, and with it the last request.
    pub(super) async fn close(mut self) -> Result<(), SignalError> {
        self.frames.queue(Frame::close(None));
        self.flush().await?;
        while self.receive().await.is_ok() {}
        Ok(())
    }

    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<Result<(), SignalError>> {
        while !self.frames.outgoing.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.frames.outgoing))? {
                0 => return Poll::Ready(Err(SignalError::Closed)),
                written => consume(&mut self.frames.outgoing, written),
            }
        }
        Pin::new(&mut self.stream).poll_flush(context).map_err(SignalError::from)
    }

    /// Reads some bytes, and meanwhile sends what is queued.
    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Result<(), SignalError>> {
        let _ = self.poll_flush(context)?;
        let mut bytes = [MaybeUninit::uninit(); READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut bytes);
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer))?;
        self.frames.incoming.extend_from_slice(buffer.filled());
        Poll::Ready(if buffer.filled().is_empty() { Err(SignalError::Closed) } else { Ok(()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fragments_around_a_ping_form_one_message_and_leave_no_buffer() {
        let mut frames = Frames::default();
        let mut messages = Vec::new();
        for byte in [0x02, 2, 1, 2, 0x89, 1, 9, 0x80, 1, 3] {
            frames.incoming.push(byte);
            messages.extend(frames.next().unwrap());
        }
        assert_eq!(messages, [[1, 2, 3]]);
        assert_eq!((frames.incoming.capacity(), frames.message.capacity()), (0, 0));
        assert_eq!((frames.outgoing[0], frames.outgoing[1], frames.outgoing[6] ^ frames.outgoing[2]), (0x8a, 0x81, 9));
    }

    #[test]
    fn a_close_frame_and_an_endless_message_are_errors() {
        for incoming in [vec![0x88, 0], [&[0x82, 127][..], &[0x7f; 8]].concat()] {
            assert!(Frames { incoming, ..Frames::default() }.next().is_err());
        }
    }
}
