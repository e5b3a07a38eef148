//! Connects or accepts by TCP and authenticates the other side by the cluster key, with timeouts. Nothing is sent to a
//! node that has not proved the key.

use crate::gateway::LinkStream;
use crate::key::ClusterKeys;
use crate::link::greeting::{self, Answer, Greeting, Refusal};
use crate::link::tls::{NAME, Tls};
use crate::link::{proof, retransmission};
use crate::{clock, limits};
use serde::Serialize;
use serde::de::DeserializeOwned;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;

/// A connection whose other side has proved the cluster key.
#[derive(Debug)]
pub(crate) struct AuthenticatedStream {
    pub(crate) stream: TlsStream<TcpStream>,
    /// Number of the link that the connection may become. Only the two ends of the TLS session can derive it.
    pub(crate) link: u64,
    /// The shorter of two exchanges of the handshake, so that one lost packet does not count. TCP's own handshake is not among
    /// them, because a proxy answers it.
    pub(crate) round_trip: Duration,
}

/// Reasons why a connection failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    /// No process listens at the address; its host refuses the connection.
    #[error("connection refused")]
    Refused,
    /// No connection, or it ended before the cluster key was proved.
    #[error("no connection: {0}")]
    Unreachable(io::Error),
    /// No answer in time.
    #[error("no answer in time")]
    Silent,
    /// The other side has another cluster key, or none.
    #[error("another cluster key")]
    WrongKey,
    /// The other side has proved the key, but its greeting cannot be decoded.
    #[error("{0}")]
    Unreadable(String),
    /// The other side has the key and refuses this node.
    #[error("refused: {0}")]
    NodeRefused(Refusal),
}

/// Handles an accepted connection up to and including the greeting of the other side.
pub(crate) async fn accept(
    stream: TcpStream,
    tls: &Tls,
    keys: &ClusterKeys,
) -> Result<(AuthenticatedStream, Greeting), HandshakeError> {
    set_options(&stream).map_err(HandshakeError::Unreachable)?;
    let prove = async {
        let began = clock::now();
        let accepted = tls.acceptor.accept(stream).await.map_err(HandshakeError::Unreachable)?;
        let round_trip = since(began);
        let (mut stream, secret, link) = export_secrets(TlsStream::Server(accepted))?;
        let mut proofs = [0; proof::DIALLER_BYTES];
        stream.read_exact(&mut proofs).await.map_err(HandshakeError::Unreachable)?;
        let answer = proof::acceptor_proof(keys, &secret, &proofs).ok_or(HandshakeError::WrongKey)?;
        write(&mut stream, &answer).await?;
        Ok(AuthenticatedStream { stream, link, round_trip })
    };

    let mut connection = with_timeout(prove).await?;
    let answered = clock::now();
    let greeting = receive(&mut connection, limits::GREETING_BYTES_MAX).await?;
    connection.round_trip = connection.round_trip.min(since(answered));
    Ok((connection, greeting))
}

/// Dials a node and greets it; returns its answer.
pub(crate) async fn dial(
    address: SocketAddr,
    tls: &Tls,
    keys: &ClusterKeys,
    greeting: &Greeting,
) -> Result<(AuthenticatedStream, Answer), HandshakeError> {
    let stream = connect(address).await?;
    set_options(&stream).map_err(HandshakeError::Unreachable)?;
    let prove = async {
        let name = ServerName::try_from(NAME).expect("the constant is a valid server name");
        let began = clock::now();
        let connected = tls.connector.connect(name, stream).await.map_err(HandshakeError::Unreachable)?;
        let first_exchange = since(began);
        let proved = clock::now();
        let (mut stream, secret, link) = export_secrets(TlsStream::Client(connected))?;

        // A node that closes the connection here has rejected the proof.
        let proof_rejected = |_| HandshakeError::WrongKey;
        stream.write_all(&proof::dialler_proofs(keys, &secret)).await.map_err(proof_rejected)?;
        stream.flush().await.map_err(proof_rejected)?;

        let mut answer = [0; proof::PROOF_BYTES];
        stream.read_exact(&mut answer).await.map_err(proof_rejected)?;
        if !proof::is_valid_acceptor_proof(keys, &secret, &answer) {
            return Err(HandshakeError::WrongKey);
        }
        Ok(AuthenticatedStream { stream, link, round_trip: first_exchange.min(since(proved)) })
    };

    let mut connection = with_timeout(prove).await?;
    send(&mut connection, greeting).await?;
    match receive(&mut connection, limits::WELCOME_BYTES_MAX).await? {
        Answer::Refused(refusal) => Err(HandshakeError::NodeRefused(refusal)),
        accepted @ Answer::Accepted { .. } => Ok((connection, accepted)),
    }
}

/// Connects by TCP, within [`limits::CONNECT_TIMEOUT`].
pub(crate) async fn connect(address: SocketAddr) -> Result<TcpStream, HandshakeError> {
    match timeout(limits::CONNECT_TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Err(HandshakeError::Refused),
        Ok(Err(error)) => Err(HandshakeError::Unreachable(error)),
        Err(_) => Err(HandshakeError::Silent),
    }
}

/// Sends a greeting or an answer.
pub(crate) async fn send<T: Serialize>(connection: &mut AuthenticatedStream, value: &T) -> Result<(), HandshakeError> {
    with_timeout(write(&mut connection.stream, &greeting::encode(value))).await
}

/// Sends the final answer and closes the connection.
pub(crate) async fn send_last<T: Serialize>(mut connection: AuthenticatedStream, value: &T) {
    let last = async {
        write(&mut connection.stream, &greeting::encode(value)).await?;
        connection.stream.shutdown().await.map_err(HandshakeError::Unreachable)
    };
    // An error means that the other side has closed the connection first.
    let _ = with_timeout(last).await;
}

async fn receive<T: DeserializeOwned>(connection: &mut AuthenticatedStream, limit: usize) -> Result<T, HandshakeError> {
    let unreadable = |error: greeting::GreetingError| HandshakeError::Unreadable(error.to_string());
    with_timeout(async {
        let mut prefix = [0; greeting::LENGTH_BYTES];
        connection.stream.read_exact(&mut prefix).await.map_err(HandshakeError::Unreachable)?;
        let mut body = vec![0; greeting::length(prefix, limit).map_err(unreadable)?];
        connection.stream.read_exact(&mut body).await.map_err(HandshakeError::Unreachable)?;
        greeting::decode(&body).map_err(unreadable)
    })
    .await
}

async fn write(stream: &mut TlsStream<TcpStream>, bytes: &[u8]) -> Result<(), HandshakeError> {
    stream.write_all(bytes).await.map_err(HandshakeError::Unreachable)?;
    stream.flush().await.map_err(HandshakeError::Unreachable)
}

async fn with_timeout<T>(step: impl Future<Output = Result<T, HandshakeError>>) -> Result<T, HandshakeError> {
    timeout(limits::HANDSHAKE_TIMEOUT, step).await.unwrap_or(Err(HandshakeError::Silent))
}

fn since(earlier: Instant) -> Duration {
    clock::now().saturating_duration_since(earlier)
}

fn set_options(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    if let Err(error) = retransmission::limit_pause(stream) {
        tracing::debug!(%error, "link keeps TCP's default pauses between retransmissions");
    }

    let socket = SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(limits::TCP_USER_TIMEOUT))?;
    let keepalive =
        TcpKeepalive::new().with_time(limits::TCP_KEEPALIVE).with_interval(limits::TCP_KEEPALIVE).with_retries(2);
    socket.set_tcp_keepalive(&keepalive)
}

impl LinkStream for TlsStream<TcpStream> {
    fn set_idle(&self, is_idle: bool) -> io::Result<()> {
        let socket = SockRef::from(self.get_ref().0);
        let keepalive = TcpKeepalive::new().with_time(limits::TCP_IDLE_AFTER).with_interval(limits::TCP_KEEPALIVE);
        socket.set_tcp_keepalive(&keepalive)?;
        socket.set_tcp_user_timeout(Some(if is_idle { limits::TCP_IDLE_TIMEOUT } else { limits::TCP_USER_TIMEOUT }))
    }
}

fn export_secrets(
    stream: TlsStream<TcpStream>,
) -> Result<(TlsStream<TcpStream>, proof::Exported, u64), HandshakeError> {
    let export = |label: &[u8], output: &mut [u8]| {
        let done = match &stream {
            TlsStream::Client(client) => client.get_ref().1.export_keying_material(output, label, None).map(drop),
            TlsStream::Server(server) => server.get_ref().1.export_keying_material(output, label, None).map(drop),
        };
        done.map_err(|error| HandshakeError::Unreadable(error.to_string()))
    };

    let mut secret = [0; proof::EXPORTED_BYTES];
    let mut number = [0; 8];
    export(proof::EXPORT_LABEL, &mut secret)?;
    export(proof::NUMBER_LABEL, &mut number)?;
    Ok((stream, secret, u64::from_be_bytes(number)))
}
