//! Configuration and start-up errors of the media workers.

use crate::command::SpeechThreshold;
use crate::transport::CertificateError;
use crate::worker::worker_addresses::NodeAddresses;
use bytes::Bytes;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::sync::mpsc;

/// Sockets per worker, one for each local address. Further addresses are not bound, and the start logs a warning.
pub(crate) const SOCKETS_PER_WORKER_MAX: usize = 8;

/// The first character of an ICE user name fragment, one of 62 letters and digits, names a worker.
const WORKERS_MAX: usize = 62;

/// A datagram of a client of the TURN server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TurnRequest {
    /// The address to which the client sent it.
    pub local: SocketAddr,
    /// The client's address.
    pub remote: SocketAddr,
    /// The content.
    pub datagram: Bytes,
}

/// Configuration of the media plane.
#[derive(Clone, Debug)]
pub struct MediaConfig {
    /// Local addresses to bind, at most eight. Each becomes a candidate unless `addresses` replace it.
    pub bind: Vec<IpAddr>,
    /// IPv4 addresses of this machine. The first one gets a further UDP socket that accepts datagrams only from these, for
    /// browsers on this machine that do not use loopback; empty = no such socket.
    pub same_machine: Vec<Ipv4Addr>,
    /// UDP ports (`rtc.udp_port`): one for all workers, or one for each; 0 selects any free port.
    pub udp_ports: Vec<u16>,
    /// Number of workers, at most 62. With several UDP ports there are no more workers than ports.
    pub workers: usize,
    /// Further UDP port for all workers. If another program uses it, the start logs a warning.
    pub common_udp_port: Option<u16>,
    /// Queue of a TURN server, which gets the datagrams of its clients from all UDP ports.
    pub turn_requests: Option<mpsc::Sender<TurnRequest>>,
    /// Port for ICE-TCP (`rtc.tcp_port`); `None` disables it, 0 selects any free port.
    pub tcp_port: Option<u16>,
    /// Listening addresses of another server, which passes its ICE-TCP connections to
    /// [`MediaPlane::serve_ice_tcp`](crate::worker::MediaPlane::serve_ice_tcp).
    pub shared_tcp: Vec<SocketAddr>,
    /// Addresses for candidates, as they are at the start.
    pub addresses: NodeAddresses,
    /// Whether clients need the public address (`rtc.use_external_ip`). The start fails if no STUN server reports it.
    pub use_external_ip: bool,
    /// STUN servers that report the public address; empty = no requests.
    pub stun_servers: Vec<SocketAddr>,
    /// Longest time that a packet waits for the rest of its frame before forwarding. The packets of a frame then leave
    /// in one segmented message (GSO) for each subscriber.
    pub hold: Duration,
    /// Whether congestion may pause a subscription (`rtc.congestion_control.allow_pause`).
    pub allow_pause: bool,
    /// Threshold of speech (`audio.*`).
    pub speech: SpeechThreshold,
    /// Whether the bandwidth estimate limits the layers (`rtc.congestion_control.enabled`).
    pub congestion_control: bool,
    /// Rate in bit/s below which a client loses reliable messages (`rtc.datachannel_slow_threshold`); 0 = none.
    pub slow_reader_threshold: u64,
    /// Whether to prefer AEAD_AES_128_GCM; `false` allows only AES_CM_128_HMAC_SHA1_80.
    pub gcm: bool,
    /// Whether [`crate::command::MediaCommand::Impair`] is accepted (for tests and chaos runs).
    pub test_switches: bool,
}

impl MediaConfig {
    /// Returns the number of workers to start.
    pub(crate) fn worker_count(&self) -> usize {
        let workers = if self.udp_ports.len() > 1 { self.workers.min(self.udp_ports.len()) } else { self.workers };
        workers.clamp(1, WORKERS_MAX)
    }

    /// Returns the local addresses that get a socket in each worker.
    pub(crate) fn bound_addresses(&self) -> &[IpAddr] {
        &self.bind[..self.bind.len().min(SOCKETS_PER_WORKER_MAX)]
    }

    /// Returns the addresses beyond [`SOCKETS_PER_WORKER_MAX`], which get no socket.
    pub(crate) fn unbound_addresses(&self) -> &[IpAddr] {
        &self.bind[self.bound_addresses().len()..]
    }
}

impl Default for MediaConfig {
    fn default() -> Self {
        Self {
            bind: vec![IpAddr::from([127, 0, 0, 1])],
            udp_ports: vec![0],
            workers: 1,
            common_udp_port: None,
            turn_requests: None,
            tcp_port: Some(0),
            shared_tcp: Vec::new(),
            same_machine: Vec::new(),
            addresses: NodeAddresses::default(),
            use_external_ip: false,
            stun_servers: Vec::new(),
            hold: Duration::from_micros(1500),
            allow_pause: false,
            speech: SpeechThreshold::default(),
            congestion_control: true,
            slow_reader_threshold: 0,
            gcm: true,
            test_switches: false,
        }
    }
}

/// Reason why the media plane could not start.
#[derive(Debug, thiserror::Error)]
pub enum MediaStartError {
    /// The configuration has no local address.
    #[error("no local address to bind media sockets to")]
    NoAddress,
    /// The configuration has no UDP port.
    #[error("no UDP port for media")]
    NoPort,
    /// No STUN server has reported the public address that clients need.
    #[error(
        "cannot find this node's public address: no STUN server of rtc.stun_servers responds. Set rtc.node_ip, or turn \
         rtc.use_external_ip off"
    )]
    NoExternalAddress,
    /// A socket could not be bound.
    #[error("cannot bind {protocol} {address} for media")]
    Bind {
        /// `udp` or `tcp`.
        protocol: &'static str,
        /// The address.
        address: SocketAddr,
        /// The system's error.
        #[source]
        source: std::io::Error,
    },
    /// The system refused a resource that a worker needs.
    #[error("cannot start a media worker")]
    Worker(#[source] std::io::Error),
    /// No DTLS certificate could be generated.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_addresses_beyond_the_limit_are_not_bound() {
        let bind: Vec<IpAddr> = (1..=10).map(|host| IpAddr::from([10, 0, 0, host])).collect();
        let config = MediaConfig { bind: bind.clone(), ..MediaConfig::default() };
        assert_eq!((config.bound_addresses(), config.unbound_addresses()), (&bind[..8], &bind[8..]));
        assert_eq!(MediaConfig::default().unbound_addresses(), [] as [IpAddr; 0]);
    }
}
