//! The HTTP servers of a node, and their ports.

use crate::config::{Config, ListenAddresses};
use crate::http::listen::{ConnectionLimits, ServerPhase, Service, TcpMedia, serve};
use crate::http::{HttpState, metrics_router, redirect, router};
use socket2::SockRef;
use starling_certificates::Certificates;
use starling_turn::TurnServer;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// Time limit for running HTTP requests.
const HTTP_STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for requests that run when the ports close. The node can still accept their sessions.
const REQUESTS_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval of the checks whether they have ended.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Connections that may wait to be accepted, as far as `net.core.somaxconn` allows. With the usual 128, the kernel delays or resets
/// most connections of a crowd that resumes, or that arrives during a restart.
const BACKLOG: i32 = 65_535;

/// Reason why a port cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// A port is in use, or the address does not belong to this machine.
    #[error("cannot listen on {address} for {setting}: {source}")]
    Port {
        /// Address of the port.
        address: SocketAddr,
        /// Setting with the port.
        setting: &'static str,
        /// Error of the system.
        source: std::io::Error,
    },
    /// Only privileged programs may open ports below 1024.
    #[error(
        "{setting}: this user may not open port {port}. Allow it with `setcap cap_net_bind_service=+ep` on the program, or \
         with AmbientCapabilities=CAP_NET_BIND_SERVICE in the systemd unit"
    )]
    Privileged {
        /// Setting with the port.
        setting: &'static str,
        /// The port.
        port: u16,
    },
    /// The machine has no loopback address, which development mode needs.
    #[error("no loopback address to listen on")]
    NoAddress,
}

impl ListenError {
    pub(crate) fn new(setting: &'static str, address: SocketAddr, source: std::io::Error) -> Self {
        match source.kind() {
            std::io::ErrorKind::PermissionDenied => Self::Privileged { setting, port: address.port() },
            _ => Self::Port { address, setting, source },
        }
    }
}

/// Open ports of all HTTP servers.
#[derive(Debug, Default)]
pub(crate) struct HttpPorts {
    http: Vec<TcpListener>,
    https: Vec<TcpListener>,
    redirect: Vec<TcpListener>,
    metrics: Vec<TcpListener>,
    /// The port of TURN over TLS on a node without HTTPS.
    turn: Vec<TcpListener>,
    turn_is_behind_tls_proxy: bool,
    /// The RTMP port, which the ingress service takes.
    pub(crate) rtmp: Vec<TcpListener>,
}

impl HttpPorts {
    /// Opens all configured ports, with the inherited sockets if there are any.
    pub(crate) async fn open(config: &Config, inherited: &mut Vec<std::net::TcpListener>) -> Result<Self, ListenError> {
        let tls = &config.tls;
        let metrics = config.metrics_port();
        let addresses = config.http_listen_addresses();
        let http = bind(&addresses, "port", config.port, inherited).await?;

        let mut ports = Self { http, ..Self::default() };
        if tls.is_on() {
            ports.https = bind(&addresses, "tls.port", tls.port, inherited).await?;
        }
        if tls.is_on() && tls.redirect_port != 0 {
            ports.redirect = bind(&addresses, "tls.redirect_port", tls.redirect_port, inherited).await?;
        }
        if let Some(port) = metrics {
            ports.metrics = bind(&addresses, "prometheus.port", port, inherited).await?;
        }

        if let Some(port) = config.turn_tls_port() {
            ports.turn = bind(&config.turn_listen_addresses(), "turn.tls_port", port, inherited).await?;
            ports.turn_is_behind_tls_proxy = config.turn.external_tls;
        }

        if let Some((port, addresses)) = config.rtmp_port() {
            ports.rtmp = bind(&addresses, "ingress.rtmp_port", port, inherited).await?;
        }
        Ok(ports)
    }

    /// Listening addresses of HTTPS.
    pub(crate) fn https_addresses(&self) -> Vec<SocketAddr> {
        self.https.iter().filter_map(|listener| listener.local_addr().ok()).collect()
    }

    fn sockets(&self) -> Vec<OwnedFd> {
        let listeners =
            self.http.iter().chain(&self.https).chain(&self.redirect).chain(&self.metrics).chain(&self.turn);
        // The next process opens a port again if its socket cannot be duplicated.
        listeners.filter_map(|listener| listener.as_fd().try_clone_to_owned().ok()).collect()
    }
}

/// Listens on every configured address, with the inherited socket if there is one. Port 0 becomes the same port on all
/// of them.
async fn bind(
    addresses: &ListenAddresses,
    setting: &'static str,
    port: u16,
    inherited: &mut Vec<std::net::TcpListener>,
) -> Result<Vec<TcpListener>, ListenError> {
    let mut port = port;
    let mut listeners: Vec<TcpListener> = Vec::new();
    for &ip in &addresses.ips {
        let address = SocketAddr::new(ip, port);
        let open = inherited.iter().position(|listener| listener.local_addr().is_ok_and(|own| own == address));
        let bound = match open.map(|place| inherited.swap_remove(place)) {
            Some(listener) => listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(listener)),
            None => TcpListener::bind(address).await,
        };
        match bound.and_then(with_long_backlog) {
            Ok(listener) => {
                port = listener.local_addr().map_or(port, |address| address.port());
                listeners.push(listener);
                // An IPv6 wildcard socket accepts IPv4 connections too.
                if ip == Ipv6Addr::UNSPECIFIED {
                    break;
                }
            }
            Err(source) if addresses.are_named || is_about_port(&source) => {
                return Err(ListenError::new(setting, address, source));
            }
            Err(error) => tracing::debug!(%address, %error, "address skipped"),
        }
    }

    if listeners.is_empty() { Err(ListenError::NoAddress) } else { Ok(listeners) }
}

/// Lets [`BACKLOG`] connections wait, also at a socket that an older process has opened.
pub(super) fn with_long_backlog<Listener: AsFd>(listener: Listener) -> std::io::Result<Listener> {
    SockRef::from(&listener).listen(BACKLOG)?;
    Ok(listener)
}

/// Whether the port is the cause, and not an address family that the machine lacks.
pub(crate) fn is_about_port(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::AddrInUse | std::io::ErrorKind::PermissionDenied)
}

/// All HTTP servers of the node. They stop at once when this is dropped.
#[derive(Debug)]
pub(crate) struct HttpServers {
    /// Listening sockets, for the next process.
    pub(crate) sockets: Vec<OwnedFd>,
    pub(crate) http_addresses: Vec<SocketAddr>,
    pub(crate) https_addresses: Vec<SocketAddr>,
    pub(crate) metrics_addresses: Vec<SocketAddr>,
    /// Phase of the servers for clients.
    clients: watch::Sender<ServerPhase>,
    metrics: watch::Sender<ServerPhase>,
    client_servers: Vec<JoinHandle<()>>,
    metrics_servers: Vec<JoinHandle<()>>,
}

impl HttpServers {
    /// Serves requests on all ports, and on the HTTPS port the media of clients without UDP.
    pub(crate) fn start(
        state: &Arc<HttpState>,
        ports: HttpPorts,
        certificates: &Certificates,
        media: Option<TcpMedia>,
        turn: Option<TurnServer>,
        keeps_sockets: bool,
    ) -> Self {
        let mut servers = Self {
            sockets: if keeps_sockets { ports.sockets() } else { Vec::new() },
            http_addresses: Vec::new(),
            https_addresses: Vec::new(),
            metrics_addresses: Vec::new(),
            clients: watch::Sender::default(),
            metrics: watch::Sender::default(),
            client_servers: Vec::new(),
            metrics_servers: Vec::new(),
        };

        if let Some(https) = ports.https_addresses().first() {
            state.https_port.get_or_init(|| https.port());
        }

        let routes = router(Arc::clone(state));
        let phase = &servers.clients;
        let tasks = &mut servers.client_servers;
        let proxies = &state.trusted_proxies;
        servers.http_addresses = start(ports.http, &Service::http(routes.clone()).behind(proxies), phase, tasks);

        let tls = Arc::new(certificates.server_config());
        if let Some(turn) = turn {
            let tls = (!ports.turn_is_behind_tls_proxy).then(|| Arc::clone(&tls).into());
            start(ports.turn, &Service::turn(turn, tls).behind(proxies), phase, tasks);
        }

        let https = Service::https(routes, tls.into(), media).behind(proxies);
        servers.https_addresses = start(ports.https, &https, phase, tasks);
        if let Some(https) = servers.https_addresses.first() {
            let redirect = redirect::router(https.port(), certificates.clone());
            start(ports.redirect, &Service::http(redirect).behind(proxies), phase, tasks);
        }

        let metrics = Service::http(metrics_router(Arc::clone(state)));
        servers.metrics_addresses = start(ports.metrics, &metrics, &servers.metrics, &mut servers.metrics_servers);
        servers
    }

    /// Closes the ports for clients, and waits for the running requests. Load balancers and clients then use other nodes, or
    /// wait for the node's next process, which has the same ports. WebSockets and media continue.
    pub(crate) async fn close_ports(&self) {
        self.clients.send_replace(ServerPhase::Closed);
        let requests_end = async {
            while !self.client_servers.iter().all(JoinHandle::is_finished) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(REQUESTS_TIMEOUT, requests_end).await;
    }

    pub(crate) async fn stop(&mut self) {
        self.clients.send_replace(ServerPhase::Stopped);
        self.metrics.send_replace(ServerPhase::Stopped);
        for mut server in self.client_servers.drain(..).chain(self.metrics_servers.drain(..)) {
            if timeout(HTTP_STOP_TIMEOUT, &mut server).await.is_err() {
                server.abort();
            }
        }
    }
}

impl Drop for HttpServers {
    fn drop(&mut self) {
        for server in self.client_servers.iter().chain(&self.metrics_servers) {
            server.abort();
        }
    }
}

/// Starts a server on each address of a port, and returns the addresses.
fn start(
    listeners: Vec<TcpListener>,
    service: &Service,
    phase: &watch::Sender<ServerPhase>,
    tasks: &mut Vec<JoinHandle<()>>,
) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    for listener in listeners {
        addresses.push(listener.local_addr().unwrap_or_else(|_| SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), 0)));
        tasks.push(tokio::spawn(serve(listener, service.clone(), ConnectionLimits::default(), phase.subscribe())));
    }
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpStream;

    #[tokio::test]
    async fn a_crowd_connects_before_the_node_accepts() {
        let addresses = ListenAddresses { ips: vec![Ipv4Addr::LOCALHOST.into()], are_named: true };
        let older = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback");
        let inherited_port = older.local_addr().expect("address").port();
        let mut inherited = vec![older];

        for port in [0, inherited_port] {
            let listeners = bind(&addresses, "port", port, &mut inherited).await.expect("listeners");
            let address = listeners[0].local_addr().expect("address");
            let mut crowd = Vec::new();
            while crowd.len() < 300 {
                let connected = timeout(Duration::from_secs(10), TcpStream::connect(address)).await;
                crowd.push(connected.expect("space in the backlog").expect("connection"));
            }
        }
    }
}
