//! HTTP server, with or without TLS, with limits on the number of connections and on the time for the head of a request.

use super::backlog::Backlog;
use super::client_address::is_trusted;
use super::exposed::Exposed;
use super::http2;
use super::proxy_protocol::read_client;
use axum::Router;
use axum::extract::{ConnectInfo, Request};
use axum::http::HeaderValue;
use axum::middleware::map_request;
use futures_util::FutureExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use starling_media::worker::MediaPlane;
use starling_runtime::clock;
use starling_turn::TurnServer;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, Interest, Ready};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::unconstrained;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

/// Connection of a client: plain, or over TLS. The state of TLS is boxed, because plain connections would be as large.
pub(crate) type Connection = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// A new connection with its place among the open ones.
type Accepted = (OwnedSemaphorePermit, (TcpStream, SocketAddr));

/// Most HTTP connections at a time; further ones wait in the backlog. WebSockets do not count, the rooms limit them.
pub(crate) const CONNECTIONS_MAX: u32 = 4096;
/// Time limit for the head of a request and for the TLS handshake. Slow senders would otherwise occupy a connection forever.
pub(crate) const HEAD_TIME: Duration = Duration::from_secs(10);
/// Time in which a connection may wait for its next request. Load balancers keep idle connections for 60 s, and answer
/// clients with 502 if the node closes one that they are about to use. hyper has one time limit for this and for the heads,
/// therefore only the first half of the connections get it.
const IDLE_TIME: Duration = Duration::from_secs(75);
/// Time after the port has closed in which open connections may send another request. A new connection would otherwise
/// end before the request for which it was opened has arrived.
const FIRST_REQUEST_TIME: Duration = Duration::from_millis(300);
/// Pause after a failed accept: without free descriptors, the next one would fail at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Longest time between two turns of waiting connections.
const TURN_WAIT_MAX: Duration = Duration::from_millis(500);

/// Response to a request whose head has begun but not ended in time. hyper would only close the connection.
const HEAD_TIMEOUT_RESPONSE: &[u8] = b"HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";

/// First byte of a TLS connection. ICE-TCP begins with the length of a STUN message, whose first byte is below 6.
const TLS_HANDSHAKE: u8 = 0x16;
/// Highest first byte of a STUN request; HTTP begins with a letter.
const STUN_REQUEST_MAX: u8 = 3;
/// Bytes of a TURN connection that the kernel takes before it has sent the earlier ones.
const UNSENT_BYTES_MAX: u32 = 16 << 10;

/// Phase of a server. A stopping node closes its port first, and ends media last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ServerPhase {
    /// The server accepts connections.
    #[default]
    Open,
    /// The port is closed, so that load balancers and clients use another node. Connections end after the running request;
    /// WebSockets and media continue.
    Closed,
    /// Connections with media end too.
    Stopped,
}

/// Limits of a server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionLimits {
    pub(crate) connections: u32,
    pub(crate) head_time: Duration,
    pub(crate) idle_time: Duration,
}

impl ConnectionLimits {
    /// Time limit for the next request of a connection that leaves so many free.
    fn request_time(self, free: usize) -> Duration {
        if free >= self.connections as usize / 2 { self.idle_time } else { self.head_time }
    }
}

impl Default for ConnectionLimits {
    fn default() -> Self {
        Self { connections: CONNECTIONS_MAX, head_time: HEAD_TIME, idle_time: IDLE_TIME }
    }
}

/// Routes of a port, with the TLS configuration of an HTTPS port.
#[derive(Clone)]
pub(crate) struct Service {
    routes: Router,
    tls: Option<TlsAcceptor>,
    media: Option<TcpMedia>,
    /// The server of a port that has only TURN.
    turn: Option<TurnServer>,
    /// Proxies whose PROXY header names the client.
    trusted_proxies: Arc<[String]>,
}

/// Servers for clients that cannot use UDP, and whose media share the HTTPS port.
#[derive(Clone, Debug)]
pub(crate) struct TcpMedia {
    pub(crate) ice: MediaPlane,
    pub(crate) turn: TurnServer,
}

/// A new connection, whose first bytes show the protocol.
enum Opened {
    Http(Connection),
    Turn(Connection, TurnServer),
    /// The media plane serves the connection.
    IceTcp,
}

impl Service {
    pub(crate) fn http(routes: Router) -> Self {
        Self { routes, tls: None, media: None, turn: None, trusted_proxies: Arc::default() }
    }

    pub(crate) fn https(routes: Router, tls: TlsAcceptor, media: Option<TcpMedia>) -> Self {
        // Cookies and URLs depend on this header, which proxies with TLS set too.
        let is_secure = map_request(async |mut request: Request| {
            request.headers_mut().insert("x-forwarded-proto", HeaderValue::from_static("https"));
            request
        });
        Self { tls: Some(tls), media, ..Self::http(routes.layer(is_secure)) }
    }

    /// A port with only TURN; without `tls`, a proxy in front of it ends TLS.
    pub(crate) fn turn(turn: TurnServer, tls: Option<TlsAcceptor>) -> Self {
        Self { tls, turn: Some(turn), ..Self::http(Router::new()) }
    }

    /// Accepts the PROXY protocol from these proxies.
    pub(crate) fn behind(self, trusted_proxies: &[String]) -> Self {
        Self { trusted_proxies: trusted_proxies.into(), ..self }
    }

    /// Address of the client, which a trusted proxy may name before the first byte of the connection.
    async fn client(&self, stream: &mut TcpStream, remote: SocketAddr) -> std::io::Result<SocketAddr> {
        if is_trusted(remote.ip(), &self.trusted_proxies) { read_client(stream, remote).await } else { Ok(remote) }
    }

    /// The mark for the requests of a new connection, if others can read them on their way.
    fn exposure(&self, stream: &TcpStream, remote: SocketAddr) -> Option<Exposed> {
        let sender = remote.ip().to_canonical();
        let is_local = sender.is_loopback() || stream.local_addr().is_ok_and(|own| own.ip() == remote.ip());
        let is_protected = self.tls.is_some() || is_local || is_trusted(sender, &self.trusted_proxies);
        (!is_protected).then_some(Exposed(sender))
    }

    /// Finds the protocol of a new connection. On an HTTPS port, this includes the TLS handshake.
    async fn open(&self, stream: TcpStream, remote: SocketAddr) -> std::io::Result<Opened> {
        if let Some(turn) = &self.turn {
            let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
            let connection = match &self.tls {
                Some(tls) => Either::Right(Box::new(tls.accept(stream).await?)),
                None => Either::Left(stream),
            };
            return Ok(Opened::Turn(connection, turn.clone()));
        }

        let Some(tls) = &self.tls else { return Ok(Opened::Http(Either::Left(stream))) };
        let Some(media) = &self.media else {
            return Ok(Opened::Http(Either::Right(Box::new(tls.accept(stream).await?))));
        };

        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first[0] < TLS_HANDSHAKE {
            media.ice.serve_ice_tcp(stream, remote);
            return Ok(Opened::IceTcp);
        }

        let mut stream = Box::new(tls.accept(stream).await?);
        if stream.fill_buf().await?.first().is_some_and(|first| *first <= STUN_REQUEST_MAX) {
            // Without this option video only arrives later.
            let _ = socket2::SockRef::from(stream.get_ref().0).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
            return Ok(Opened::Turn(Either::Right(stream), media.turn.clone()));
        }

        Ok(Opened::Http(Either::Right(stream)))
    }
}

/// Accepts connections until the port is closed, and returns when the last one has ended.
pub(crate) async fn serve(
    listener: TcpListener,
    service: Service,
    bounds: ConnectionLimits,
    mut phase: watch::Receiver<ServerPhase>,
) {
    let permits = Arc::new(Semaphore::new(bounds.connections as usize));
    let start = |permit, (stream, remote), phase: &watch::Receiver<ServerPhase>| {
        let request_time = bounds.request_time(permits.available_permits());
        let limits = ConnectionLimits { idle_time: request_time, ..bounds };
        tokio::spawn(serve_stream(service.clone(), stream, remote, permit, limits, phase.clone()));
    };

    let mut backlog = Backlog::new();
    loop {
        let turn = tokio::select! {
            turn = next_turn(&listener, &permits, &mut backlog) => turn,
            _ = phase.wait_for(|phase| *phase >= ServerPhase::Closed) => break,
        };
        for (permit, accepted) in turn {
            start(permit, accepted, &phase);
        }
    }

    for (permit, accepted) in backlog.into_connections() {
        start(permit, accepted, &phase);
    }

    // The system would reset the connections that wait in the backlog.
    if let Ok(listener) = listener.into_std() {
        while let Ok(permit) = Arc::clone(&permits).try_acquire_owned()
            && let Ok((stream, remote)) = listener.accept()
            && let Ok(stream) = stream.set_nonblocking(true).and_then(|()| TcpStream::from_std(stream))
        {
            start(permit, (stream, remote), &phase);
        }
    }

    // Wait until all connections have ended. This fails only if the semaphore is closed, which never happens.
    let _ = permits.acquire_many(bounds.connections).await;
}

/// Waits for the next connections to start. Cancelling loses none.
async fn next_turn(listener: &TcpListener, permits: &Arc<Semaphore>, backlog: &mut Backlog<Accepted>) -> Vec<Accepted> {
    if backlog.is_empty() {
        backlog.push(accept(listener, permits).await, clock::now());
    } else {
        await_ready_tasks().await;
    }

    // The system's backlog has the newest connections at its end.
    while let Some(accepted) = unconstrained(accept(listener, permits)).now_or_never() {
        backlog.push(accepted, clock::now());
    }

    backlog.next_turn(clock::now(), |(_, (stream, _))| {
        let ready = unconstrained(stream.ready(Interest::READABLE)).now_or_never();
        ready.is_some_and(|ready| ready.is_ok_and(Ready::is_read_closed))
    })
}

async fn accept(listener: &TcpListener, permits: &Arc<Semaphore>) -> Accepted {
    loop {
        let Ok(permit) = Arc::clone(permits).acquire_owned().await else {
            // The semaphore is never closed.
            return std::future::pending().await;
        };
        match listener.accept().await {
            Ok(accepted) => return (permit, accepted),
            Err(error) => tracing::warn!(%error, "HTTP connection not accepted"),
        }
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }
}

/// Lets the tasks run that are ready. The busier the node, the longer this takes.
async fn await_ready_tasks() {
    let until = clock::now() + TURN_WAIT_MAX;
    loop {
        tokio::task::yield_now().await;
        // A task that yields overtakes those for which a thread's own queue had no space.
        if Handle::current().metrics().global_queue_depth() == 0 || clock::now() >= until {
            return;
        }
    }
}

/// Finds the protocol of a connection, and serves it.
async fn serve_stream(
    service: Service,
    mut stream: TcpStream,
    remote: SocketAddr,
    permit: OwnedSemaphorePermit,
    limits: ConnectionLimits,
    mut phase: watch::Receiver<ServerPhase>,
) {
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "TCP_NODELAY not set");
    }

    let exposed = service.exposure(&stream, remote);
    let opening = async {
        // Proxies may open a connection before they need it.
        let remote = timeout(limits.idle_time, service.client(&mut stream, remote)).await??;
        Ok((remote, timeout(limits.head_time, service.open(stream, remote)).await??))
    };

    let opened: std::io::Result<_> = tokio::select! {
        opened = opening => opened,
        _ = phase.wait_for(|phase| *phase == ServerPhase::Stopped) => return,
    };
    match opened {
        Ok((remote, Opened::Http(connection))) => {
            serve_connection(connection, remote, exposed, service.routes, limits.idle_time, phase).await;
            drop(permit);
        }
        Ok((remote, Opened::Turn(stream, turn))) => {
            // The TURN server has limits of its own.
            drop(permit);
            tokio::select! {
                () = turn.serve(stream, remote) => {}
                _ = phase.wait_for(|phase| *phase == ServerPhase::Stopped) => {}
            }
        }
        Ok((_, Opened::IceTcp)) => {}
        Err(error) => tracing::debug!(%remote, %error, "connection closed before its first request"),
    }
}

/// Serves the requests of one connection.
async fn serve_connection(
    connection: Connection,
    remote: SocketAddr,
    exposed: Option<Exposed>,
    routes: Router,
    request_time: Duration,
    mut phase: watch::Receiver<ServerPhase>,
) {
    let stop = async {
        let _ = phase.wait_for(|phase| *phase >= ServerPhase::Closed).await;
        let _ = timeout(FIRST_REQUEST_TIME, phase.wait_for(|phase| *phase == ServerPhase::Stopped)).await;
    };
    let ended = if matches!(&connection, Either::Right(tls) if tls.get_ref().1.alpn_protocol() == Some(b"h2")) {
        Box::pin(http2::serve(connection, remote, routes, request_time, stop)).await
    } else {
        serve_http1(connection, remote, exposed, routes, request_time, stop).await
    };

    if let Err(error) = ended {
        tracing::debug!(%remote, %error, "HTTP connection ended");
    }
}

async fn serve_http1(
    connection: Connection,
    remote: SocketAddr,
    exposed: Option<Exposed>,
    routes: Router,
    request_time: Duration,
    stop: impl Future<Output = ()>,
) -> hyper::Result<()> {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(request_time);

    // `Router::layer` would copy every route for each connection.
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(remote));
        if let Some(exposed) = exposed {
            request.extensions_mut().insert(exposed);
        }
        super::dot_names::restore(request.uri_mut());
        super::request_body::serve(&routes, request)
    });

    let mut connection = http.serve_connection(TokioIo::new(connection), service).with_upgrades();
    let ended = tokio::select! {
        ended = &mut connection => ended,
        () = stop => {
            std::pin::Pin::new(&mut connection).graceful_shutdown();
            (&mut connection).await
        }
    };

    if ended.as_ref().is_err_and(hyper::Error::is_timeout)
        && let Some(parts) = connection.into_parts()
        && !parts.read_buf.trim_ascii().is_empty()
    {
        let mut stream = parts.io.into_inner();
        let respond = async {
            stream.write_all(HEAD_TIMEOUT_RESPONSE).await?;
            stream.shutdown().await
        };
        // The connection ends whether or not the client reads this.
        let _ = timeout(HEAD_TIME, respond).await;
    }

    ended
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    const REQUEST: &[u8] = b"GET / HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n";

    async fn listening(connections: u32, head_time: Duration) -> (SocketAddr, watch::Sender<ServerPhase>) {
        listening_within(ConnectionLimits { connections, head_time, idle_time: head_time }).await
    }

    async fn listening_within(limits: ConnectionLimits) -> (SocketAddr, watch::Sender<ServerPhase>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let address = listener.local_addr().expect("address");
        let (stop, stopped) = watch::channel(ServerPhase::Open);
        let routes = Router::new().route("/", axum::routing::get(async || "hello"));
        tokio::spawn(serve(listener, Service::http(routes), limits, stopped));
        (address, stop)
    }

    async fn ask(address: SocketAddr) -> String {
        let mut stream = TcpStream::connect(address).await.expect("connection");
        stream.write_all(REQUEST).await.expect("request");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("answer");
        answer
    }

    #[tokio::test]
    async fn slow_request_heads_time_out_and_free_their_connections() {
        let (address, _stop) = listening(2, Duration::from_millis(200)).await;
        let mut slow = Vec::new();
        for _ in 0..2 {
            let mut stream = TcpStream::connect(address).await.expect("connection");
            stream.write_all(b"GET / HTTP/1.1\r\nx: ").await.expect("part of a head");
            slow.push(stream);
        }

        // Both connections are occupied until the slow requests time out.
        assert!(ask(address).await.ends_with("hello"));
        for mut stream in slow {
            let mut rest = Vec::new();
            let ended = tokio::time::timeout(Duration::from_secs(5), stream.read_to_end(&mut rest)).await;
            assert!(ended.is_ok(), "the connection is closed");
            assert_eq!(rest, HEAD_TIMEOUT_RESPONSE);
        }
    }

    #[tokio::test]
    async fn first_half_of_the_connections_may_be_idle_for_longer() {
        let head_time = Duration::from_millis(100);
        let idle_time = Duration::from_secs(60);
        let (address, _stop) = listening_within(ConnectionLimits { connections: 2, head_time, idle_time }).await;
        let mut first = TcpStream::connect(address).await.expect("connection");
        first.write_all(b"GET / HTTP/1.1\r\nhost: node\r\n\r\n").await.expect("request");
        assert!(first.read(&mut [0; 1024]).await.expect("response") > 0);

        let mut second = TcpStream::connect(address).await.expect("connection");
        second.read_to_end(&mut Vec::new()).await.expect("the server closes the second connection");
        first.write_all(REQUEST).await.expect("request");

        let mut response = String::new();
        first.read_to_string(&mut response).await.expect("response");
        assert!(response.ends_with("hello"));
    }

    #[tokio::test]
    async fn stop_closes_the_port_and_idle_connections() {
        let (address, stop) = listening(8, Duration::from_secs(60)).await;
        let mut idle = TcpStream::connect(address).await.expect("connection");
        assert!(ask(address).await.contains("200 OK"));
        stop.send_replace(ServerPhase::Stopped);
        let mut rest = Vec::new();
        let ended = tokio::time::timeout(Duration::from_secs(5), idle.read_to_end(&mut rest)).await;
        assert!(ended.is_ok(), "the idle connection is closed");
        assert!(TcpStream::connect(address).await.is_err());
    }

    #[tokio::test]
    async fn connections_opened_before_the_port_closes_get_an_answer() {
        let (address, stop) = listening(8, Duration::from_secs(60)).await;
        let mut early = TcpStream::connect(address).await.expect("connection");
        let mut waiting = TcpStream::connect(address).await.expect("connection");
        stop.send_replace(ServerPhase::Closed);

        for stream in [&mut early, &mut waiting] {
            stream.write_all(REQUEST).await.expect("request");
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await.expect("answer");
            assert!(answer.ends_with("hello"), "{answer}");
        }

        assert!(TcpStream::connect(address).await.is_err());
    }
}
