//! PROXY protocol, versions 1 and 2: the header with which a TCP load balancer names the client of a connection
//! (<https://www.haproxy.org/download/3.2/doc/proxy-protocol.txt>).

use ppp::{v1, v2};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::sleep;

/// First bytes of the two versions. No request of another protocol on these ports begins with them.
const PREFIXES: [&[u8]; 2] = [b"PROXY ", v2::PROTOCOL_PREFIX];
/// Longest header of version 1, bytes.
const TEXT_BYTES_MAX: usize = 107;
/// Fixed part of a header of version 2, bytes. Its last two are the length of the fields that follow.
const HEAD_BYTES: usize = 16;
/// Longest accepted fields of version 2, bytes. Addresses take at most 216, the rest are extensions such as the subject of a
/// client's certificate.
const FIELDS_BYTES_MAX: usize = 4096;
/// Pause after a part of a prefix, which stays in the socket: it may belong to another protocol.
const PREFIX_PAUSE: Duration = Duration::from_millis(5);

/// Reason why a header is refused.
#[derive(Debug, thiserror::Error)]
enum HeaderError {
    #[error("the header is longer than {TEXT_BYTES_MAX} bytes")]
    TooLong,
    #[error("the header has {0} bytes of fields, more than {FIELDS_BYTES_MAX}")]
    TooManyFields(usize),
    #[error(transparent)]
    Text(#[from] v1::BinaryParseError),
    #[error(transparent)]
    Binary(#[from] v2::ParseError),
}

/// Reads the header, if the connection begins with one. Returns the address of the client, or `proxy` if the header has none.
///
/// # Errors
/// The connection is lost, or its header is malformed.
pub(super) async fn read_client(stream: &mut TcpStream, proxy: SocketAddr) -> io::Result<SocketAddr> {
    let malformed = |error: HeaderError| io::Error::new(io::ErrorKind::InvalidData, format!("PROXY protocol: {error}"));
    let client = match read_prefix(stream).await? {
        Some(b'P') => text_client(&read_text(stream).await?),
        Some(_) => binary_client(&read_binary(stream).await?),
        None => Ok(None),
    };
    Ok(client.map_err(malformed)?.unwrap_or(proxy))
}

/// First byte of the header; `None` if the connection begins with something else.
async fn read_prefix(stream: &TcpStream) -> io::Result<Option<u8>> {
    let mut first = [0; v2::PROTOCOL_PREFIX.len()];
    loop {
        let received = stream.peek(&mut first).await?;
        let received = &first[..received];
        if PREFIXES.iter().any(|prefix| received.starts_with(prefix)) {
            return Ok(received.first().copied());
        }
        if received.is_empty() || !PREFIXES.iter().any(|prefix| prefix.starts_with(received)) {
            return Ok(None);
        }
        sleep(PREFIX_PAUSE).await;
    }
}

/// Reads a header of version 1, a line of text. The bytes after it belong to the next protocol, and stay in the socket.
async fn read_text(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut header = Vec::new();
    while header.len() < TEXT_BYTES_MAX && header.last() != Some(&b'\n') {
        header.push(stream.read_u8().await?);
    }
    Ok(header)
}

/// Reads a header of version 2. If its fields are too long, they stay in the socket.
async fn read_binary(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut header = vec![0; HEAD_BYTES];
    stream.read_exact(&mut header).await?;
    let fields = fields_bytes(&header);
    if fields <= FIELDS_BYTES_MAX {
        header.resize(HEAD_BYTES + fields, 0);
        stream.read_exact(&mut header[HEAD_BYTES..]).await?;
    }
    Ok(header)
}

fn fields_bytes(header: &[u8]) -> usize {
    header.get(HEAD_BYTES - 2..HEAD_BYTES).map_or(0, |length| usize::from(length[0]) << 8 | usize::from(length[1]))
}

/// Client in a header of version 1; `None` if the proxy does not know it.
fn text_client(header: &[u8]) -> Result<Option<SocketAddr>, HeaderError> {
    if header.last() != Some(&b'\n') {
        return Err(HeaderError::TooLong);
    }
    Ok(match v1::Header::try_from(header)?.addresses {
        v1::Addresses::Tcp4(tcp) => Some((tcp.source_address, tcp.source_port).into()),
        v1::Addresses::Tcp6(tcp) => Some((tcp.source_address, tcp.source_port).into()),
        v1::Addresses::Unknown => None,
    })
}

/// Client in a header of version 2; `None` for connections of the proxy itself, such as health checks.
fn binary_client(header: &[u8]) -> Result<Option<SocketAddr>, HeaderError> {
    let fields = fields_bytes(header);
    if fields > FIELDS_BYTES_MAX {
        return Err(HeaderError::TooManyFields(fields));
    }

    let header = v2::Header::try_from(header)?;
    Ok(match header.addresses {
        _ if header.command == v2::Command::Local => None,
        v2::Addresses::IPv4(tcp) => Some((tcp.source_address, tcp.source_port).into()),
        v2::Addresses::IPv6(tcp) => Some((tcp.source_address, tcp.source_port).into()),
        v2::Addresses::Unspecified | v2::Addresses::Unix(_) => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    const PROXY: &str = "10.0.0.1:4000";

    fn binary(command: u8, family: u8, fields: &[u8]) -> Vec<u8> {
        let length = u16::try_from(fields.len()).unwrap().to_be_bytes();
        [v2::PROTOCOL_PREFIX, &[0x20 | command, family], &length, fields].concat()
    }

    /// Sends the parts one after the other. Returns the client's address, and the bytes after the header.
    async fn received(parts: &[&[u8]]) -> io::Result<(String, Vec<u8>)> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut sender = TcpStream::connect(listener.local_addr()?).await?;
        sender.set_nodelay(true)?;

        let (mut stream, _) = listener.accept().await?;
        let sending = async {
            for part in parts {
                // The receiver may have closed the connection.
                let _ = sender.write_all(part).await;
                sleep(Duration::from_millis(1)).await;
            }
            drop(sender);
        };

        let (client, ()) = tokio::join!(read_client(&mut stream, PROXY.parse().unwrap()), sending);
        let mut rest = Vec::new();
        let client = client?.to_string();
        stream.read_to_end(&mut rest).await?;
        Ok((client, rest))
    }

    #[tokio::test]
    async fn header_names_the_client_and_leaves_the_next_protocol() {
        let four = [203, 0, 113, 5, 10, 0, 0, 1, 0x12, 0x67, 1, 187];
        let mut six = [0; 36];
        six[..4].copy_from_slice(&[0x20, 1, 0xd, 0xb8]);
        six[15] = 5;
        six[33] = 7;

        let extended = [&four[..], &[4, 0, 2, 9, 9]].concat();
        let cases: [(Vec<u8>, &str); 9] = [
            (b"PROXY TCP4 203.0.113.5 10.0.0.1 4711 443\r\n".to_vec(), "203.0.113.5:4711"),
            (b"PROXY TCP6 2001:db8::5 ::1 7 443\r\n".to_vec(), "[2001:db8::5]:7"),
            (b"PROXY UNKNOWN\r\n".to_vec(), PROXY),
            (binary(1, 0x11, &four), "203.0.113.5:4711"),
            (binary(1, 0x11, &extended), "203.0.113.5:4711"),
            (binary(1, 0x21, &six), "[2001:db8::5]:7"),
            (binary(0, 0x11, &four), PROXY),
            (binary(0, 0, &[]), PROXY),
            (Vec::new(), PROXY),
        ];

        for (header, expected) in cases {
            for next in [&b"POST / HTTP/1.1\r\n"[..], b"PROPFIND", b"\x16\x03\x01", b"\0\x14\0\x01", b""] {
                let whole = [&header[..], next].concat();
                for parts in [vec![whole.as_slice()], whole.chunks(9).collect()] {
                    let (client, rest) = received(&parts).await.unwrap();
                    assert_eq!((client.as_str(), rest.as_slice()), (expected, next), "{whole:?}");
                }
            }
        }
    }

    #[tokio::test]
    async fn malformed_headers_are_errors() {
        let long = [b"PROXY TCP4 ".as_slice(), &[b'1'; 200]].concat();
        let cases = [
            (b"PROXY TCP4 1.2.3.4 1.2.3.4 1\r\n".to_vec(), ""),
            (b"PROXY TCP4 1.2.3.400 1.2.3.4 1 2\r\n".to_vec(), ""),
            (b"PROXY \xff\xfe\r\n".to_vec(), ""),
            (b"PROXY TCP4 1.2.3.4".to_vec(), ""),
            (long, "longer than 107 bytes"),
            (binary(1, 0x11, &[1, 2, 3]), ""),
            (binary(7, 0x11, &[0; 12]), ""),
            (binary(1, 0x31, &[0; 12]), ""),
            (binary(1, 0x11, &[0; 5000]), "5000 bytes of fields, more than 4096"),
            (binary(1, 0x11, &[0; 12])[..20].to_vec(), ""),
        ];

        for (header, text) in cases {
            let error = received(&[&header]).await.expect_err("a malformed header").to_string();
            assert!(error.contains(text), "{header:?}: {error}");
        }
    }
}
