//! Starts the media plane with the addresses, ports and options of the configuration.

use crate::config::{Config, Filter, PortRange};
use crate::machine::local_address::{LocalAddresses, machine_addresses};
use futures_util::future::join_all;
use starling_media::command::{MediaEvent, SpeechThreshold};
use starling_media::worker::{self, AddressUpdater, MediaPlane, MediaStartError, NodeAddresses, TurnRequest};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Time limit of the DNS lookups of STUN servers at the start.
const RESOLVE_TIME: Duration = Duration::from_secs(3);

/// Port of a STUN server that is configured without one (RFC 8489 section 18.5).
const STUN_PORT: u16 = 3478;

/// LiveKit's public STUN servers, which a node asks for its public address if `rtc.stun_servers` names none.
const PUBLIC_STUN_SERVERS: [&str; 3] =
    ["global.stun.twilio.com:3478", "stun.l.google.com:19302", "stun1.l.google.com:19302"];
/// Interval at which the addresses of the network interfaces are read. Joins in between may get candidates that no longer
/// work, and then join again.
const ADDRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Intervals between two requests for the public address: one minute.
const INTERVALS_PER_STUN_REQUEST: u32 = 12;

/// Settings of the media plane.
#[derive(Clone, Debug)]
pub struct MediaConfig {
    /// Addresses of HTTP in development mode, which media uses too; empty = loopback.
    pub development_addresses: Option<Vec<IpAddr>>,
    /// UDP ports: one for all workers, or a range with one for each; 0 = chosen by the system.
    pub udp_ports: PortRange,
    /// ICE-TCP port; `None` = off.
    pub tcp_port: Option<u16>,
    /// Listening addresses of HTTPS, which ICE-TCP shares.
    pub https: Vec<SocketAddr>,
    /// UDP port for the media of all workers beside their own ports.
    pub common_udp_port: Option<u16>,
    /// Queue of the TURN server.
    pub turn_requests: Option<mpsc::Sender<TurnRequest>>,
    /// IP addresses in ICE candidates, if configured: at most one per family.
    pub node_ip: Vec<IpAddr>,
    /// Whether a STUN server is asked for the public address.
    pub use_external_ip: bool,
    /// STUN servers, `host:port`.
    pub stun_servers: Vec<String>,
    /// Network interfaces, by name.
    pub interfaces: Filter,
    /// Addresses by CIDR.
    pub ips: Filter,
    /// Whether loopback addresses are ICE candidates.
    pub loopback_candidate: bool,
    /// Number of worker threads.
    pub workers: usize,
    /// Whether clients with little bandwidth receive lower layers.
    pub congestion_control: bool,
    /// Rate in bit/s below which a client loses reliable messages; 0 = none.
    pub slow_reader_threshold: u64,
    /// Whether videos pause that do not fit.
    pub allow_pause: bool,
    /// Threshold of speech.
    pub speech: SpeechThreshold,
    /// Whether workers accept commands that break things on purpose.
    pub test_switches: bool,
}

impl MediaConfig {
    /// Reads the settings from a validated configuration.
    #[must_use]
    pub fn new(config: &Config, cores: usize) -> Self {
        let rtc = &config.rtc;
        let workers = if rtc.workers == 0 { cores } else { usize::from(rtc.workers) };
        Self {
            development_addresses: config.development.then(|| config.bind_ips()),
            udp_ports: rtc.udp_ports(),
            tcp_port: match (rtc.allow_tcp_fallback, config.any_tcp_port, rtc.tcp_port) {
                (false, ..) | (true, false, 0) => None,
                (true, true, _) => Some(0),
                (true, false, port) => Some(port),
            },
            https: Vec::new(),
            common_udp_port: None,
            turn_requests: None,
            node_ip: rtc.node_ips().unwrap_or_default(),
            use_external_ip: rtc.use_external_ip,
            stun_servers: match &*rtc.stun_servers {
                [] => PUBLIC_STUN_SERVERS.map(str::to_owned).to_vec(),
                servers => servers.to_vec(),
            },
            interfaces: rtc.interfaces.clone(),
            ips: rtc.ips.clone(),
            loopback_candidate: rtc.enable_loopback_candidate || config.development,
            // The first character of an ICE username, one of 62 letters and digits, identifies the worker.
            workers: workers.clamp(1, 62),
            congestion_control: rtc.congestion_control.enabled,
            slow_reader_threshold: rtc.datachannel_slow_threshold,
            allow_pause: rtc.congestion_control.allow_pause,
            speech: SpeechThreshold {
                active_level: config.audio.active_level,
                min_percentile: config.audio.min_percentile,
            },
            test_switches: config.test_switches,
        }
    }

    /// UDP ports of the workers: one for all, or one for each.
    fn worker_ports(&self) -> Vec<u16> {
        if self.udp_ports.first == 0 {
            return vec![0];
        }
        (self.udp_ports.first..=self.udp_ports.last).take(self.workers).collect()
    }

    /// Addresses of the HTTPS port for ICE-TCP. A socket for all IPv6 addresses accepts IPv4 connections too.
    fn shared_tcp(&self) -> Vec<SocketAddr> {
        let of_both_families = self.https.iter().flat_map(|address| {
            let v4 = (address.ip() == Ipv6Addr::UNSPECIFIED).then(|| (Ipv4Addr::UNSPECIFIED, address.port()).into());
            v4.into_iter().chain([*address])
        });
        of_both_families.filter(|address| self.loopback_candidate || !address.ip().is_loopback()).collect()
    }

    /// Whether media are for clients on this machine only: in development mode without `--bind`.
    fn is_local(&self) -> bool {
        self.development_addresses.as_ref().is_some_and(Vec::is_empty)
    }

    /// Addresses to bind, among those of this machine. As in LiveKit, `bind_addresses` is for HTTP only, except in
    /// development mode. Without filters these are all addresses.
    pub(crate) fn bind_addresses(&self, machine: &[(String, IpAddr)]) -> Vec<IpAddr> {
        match &self.development_addresses {
            Some(named) if named.is_empty() => return loopback(machine),
            Some(named) if !named.iter().any(IpAddr::is_unspecified) => return named.clone(),
            _ => {}
        }

        if !self.node_ip.is_empty() {
            return self.node_ip.iter().flat_map(|advertised| self.addresses_behind(*advertised, machine)).collect();
        }
        if self.has_filter() {
            return self.client_addresses(machine);
        }

        // IPv6 may be switched off; otherwise loopback has it at least.
        let has_v6 = machine.iter().any(|(_, address)| address.is_ipv6());
        [Ipv4Addr::UNSPECIFIED.into()].into_iter().chain(has_v6.then_some(Ipv6Addr::UNSPECIFIED.into())).collect()
    }

    /// Addresses to bind for the packets that clients send to an address of `rtc.node_ip`.
    fn addresses_behind(&self, advertised: IpAddr, machine: &[(String, IpAddr)]) -> Vec<IpAddr> {
        let all: IpAddr =
            if advertised.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        if !self.has_filter() {
            return vec![all];
        }

        let mut selected = self.client_addresses(machine);
        selected.retain(|address| address.is_ipv4() == advertised.is_ipv4());

        let is_own = advertised.is_loopback() || machine.iter().any(|(_, address)| *address == advertised);
        if is_own && !selected.contains(&advertised) {
            selected.push(advertised);
        }

        // A NAT forwards to some address of this family, and the filters do not say which.
        if selected.is_empty() { vec![all] } else { selected }
    }

    fn has_filter(&self) -> bool {
        self.interfaces != Filter::default() || self.ips != Filter::default()
    }

    /// Addresses of this machine that clients may use.
    fn client_addresses(&self, machine: &[(String, IpAddr)]) -> Vec<IpAddr> {
        let choice = LocalAddresses { interfaces: &self.interfaces, ips: &self.ips, loopback: self.loopback_candidate };
        choice.choose(machine)
    }

    /// Addresses in ICE candidates. A node for this machine only has those of its sockets.
    fn node_addresses(&self, machine: &[(String, IpAddr)]) -> NodeAddresses {
        if self.is_local() {
            return NodeAddresses::default();
        }
        let machine = self.client_addresses(machine);
        let advertised = self.node_ip.clone();
        NodeAddresses { machine, advertised, external: Vec::new() }
    }

    /// Further addresses for clients on this machine: Firefox neither uses loopback addresses nor connects to them.
    fn same_machine(&self, machine: &[(String, IpAddr)]) -> Vec<Ipv4Addr> {
        let selected = self.client_addresses(machine);
        let is_allowed = |address: &IpAddr| !self.has_filter() || selected.contains(address);
        let outside =
            machine.iter().filter(|(_, address)| self.is_local() && !address.is_loopback() && is_allowed(address));
        outside.filter_map(|(_, address)| if let IpAddr::V4(v4) = address { Some(*v4) } else { None }).collect()
    }
}

/// Loopback addresses of this machine; IPv6 may be switched off.
fn loopback(machine: &[(String, IpAddr)]) -> Vec<IpAddr> {
    let v6 = IpAddr::from(Ipv6Addr::LOCALHOST);
    let has_v6 = machine.iter().any(|(_, address)| *address == v6);
    [Ipv4Addr::LOCALHOST.into()].into_iter().chain(has_v6.then_some(v6)).collect()
}

/// The running media plane. Its workers stop when every clone of `plane` is dropped.
#[derive(Debug)]
pub struct Media {
    /// Sends commands to the workers.
    pub plane: MediaPlane,
    /// Receives the events of the workers.
    pub events: mpsc::Receiver<MediaEvent>,
}

/// Starts the media plane.
///
/// # Errors
/// [`MediaStartError`] naming the address or resource that is not available.
pub async fn start(config: &MediaConfig) -> Result<Media, MediaStartError> {
    let asks_stun = config.use_external_ip && !config.is_local();
    let stun_servers = if asks_stun { resolve(&config.stun_servers).await } else { Vec::new() };
    let machine = machine_addresses();
    let addresses = config.node_addresses(&machine);
    let settings = worker::MediaConfig {
        bind: config.bind_addresses(&machine),
        same_machine: config.same_machine(&machine),
        udp_ports: config.worker_ports(),
        workers: config.workers,
        common_udp_port: config.common_udp_port,
        turn_requests: config.turn_requests.clone(),
        tcp_port: config.tcp_port,
        shared_tcp: config.shared_tcp(),
        addresses: addresses.clone(),
        use_external_ip: asks_stun,
        stun_servers: stun_servers.clone(),
        allow_pause: config.allow_pause,
        speech: config.speech,
        congestion_control: config.congestion_control,
        slow_reader_threshold: config.slow_reader_threshold,
        test_switches: config.test_switches,
        ..worker::MediaConfig::default()
    };

    let (plane, updater, events) = worker::start(settings).await?;
    if plane.worker_count() < config.workers {
        tracing::warn!(
            ports = plane.worker_count(),
            wanted = config.workers,
            "the range of rtc.udp_port has too few ports for a media worker on each core; a single port serves all of them"
        );
    }

    tokio::spawn(follow_addresses(config.clone(), stun_servers, addresses, updater));
    Ok(Media { plane, events })
}

/// Binds media to new addresses, and keeps those for new sessions current, until the media plane ends.
async fn follow_addresses(
    config: MediaConfig,
    stun_servers: Vec<SocketAddr>,
    mut known: NodeAddresses,
    mut updater: AddressUpdater,
) {
    let mut intervals = 0_u32;
    loop {
        tokio::time::sleep(ADDRESS_INTERVAL).await;
        intervals = intervals.wrapping_add(1);
        let external = known.external.clone();
        let machine = machine_addresses();
        let mut current = NodeAddresses { external, ..config.node_addresses(&machine) };
        let is_due = current.machine != known.machine || intervals.is_multiple_of(INTERVALS_PER_STUN_REQUEST);
        if is_due && !stun_servers.is_empty() {
            let found = worker::external_ips(&stun_servers).await;
            // Without an answer the last address is the best guess.
            if !found.is_empty() {
                current.external = found;
            }
        }

        if current != known {
            tracing::info!(addresses = ?current, "new sessions get the node's current addresses");
        }

        if !updater.update(&config.bind_addresses(&machine), &current).await {
            return;
        }
        known = current;
    }
}

/// Splits `host:port` or `host`, which LiveKit's sample configuration has.
fn host_and_port(server: &str) -> (&str, u16) {
    let named = server.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let is_address = server.parse::<IpAddr>().is_ok();
    let (host, port) = match named {
        Some(named) if !is_address => named,
        _ => (server, STUN_PORT),
    };
    (host.trim_start_matches('[').trim_end_matches(']'), port)
}

/// Resolves `host:port` or `host` texts. A server that cannot be resolved in time is skipped with a warning.
async fn resolve(servers: &[String]) -> Vec<SocketAddr> {
    let look_ups = servers.iter().map(|server| timeout(RESOLVE_TIME, tokio::net::lookup_host(host_and_port(server))));
    let mut addresses = Vec::new();
    for (server, found) in servers.iter().zip(join_all(look_ups).await) {
        match found {
            Ok(Ok(found)) => addresses.extend(found),
            Ok(Err(error)) => tracing::warn!(%server, %error, "cannot resolve STUN server"),
            Err(_) => tracing::warn!(%server, limit = ?RESOLVE_TIME, "cannot resolve STUN server in time"),
        }
    }

    addresses
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine() -> Vec<(String, IpAddr)> {
        [("lo", "127.0.0.1"), ("lo", "::1"), ("eth0", "10.1.2.3"), ("docker0", "172.17.0.1")]
            .map(|(name, address)| (name.to_owned(), address.parse().unwrap()))
            .to_vec()
    }

    fn media(change: impl FnOnce(&mut Config)) -> MediaConfig {
        let mut config = Config::default();
        change(&mut config);
        MediaConfig::new(&config, 1)
    }

    /// Addresses to bind, and addresses of the machine in candidates.
    fn bound(change: impl FnOnce(&mut Config)) -> (Vec<String>, Vec<String>) {
        let media = media(change);
        let texts = |ips: Vec<IpAddr>| ips.iter().map(ToString::to_string).collect();
        (texts(media.bind_addresses(&machine())), texts(media.node_addresses(&machine()).machine))
    }

    #[test]
    fn media_use_all_addresses_or_those_of_the_filters() {
        let (addresses, candidates) = bound(|config| config.bind_addresses = vec!["127.0.0.1".into()]);
        assert_eq!(addresses, ["0.0.0.0", "::"], "bind_addresses is for HTTP");
        assert_eq!(candidates, ["10.1.2.3", "172.17.0.1"]);
        let (addresses, candidates) = bound(|config| config.rtc.interfaces.includes = vec!["eth0".into()]);
        assert_eq!((addresses, candidates), (vec!["10.1.2.3".to_owned()], vec!["10.1.2.3".to_owned()]));
    }

    #[test]
    fn node_ip_is_advertised_and_all_addresses_of_its_families_are_bound() {
        for (node_ip, expected) in [("192.0.2.7", vec!["0.0.0.0"]), ("192.0.2.7, 2001:db8::7", vec!["0.0.0.0", "::"])] {
            let media = media(|config| config.rtc.node_ip = node_ip.into());
            let bound: Vec<String> = media.bind_addresses(&machine()).iter().map(ToString::to_string).collect();
            assert_eq!(bound, expected);
            assert_eq!(media.node_addresses(&machine()).advertised, media.node_ip);
            assert_eq!(media.node_ip.len(), expected.len());
        }
    }

    #[test]
    fn filters_select_the_addresses_behind_node_ip() {
        let bind = |node_ip: &str, interface: &str| {
            let (addresses, _) = bound(|config| {
                config.rtc.node_ip = node_ip.into();
                config.rtc.interfaces.includes = vec![interface.into()];
            });
            addresses
        };

        assert_eq!(bind("192.0.2.7", "eth0"), ["10.1.2.3"]);
        assert_eq!(bind("10.1.2.3", "eth0"), ["10.1.2.3"]);
        assert_eq!(bind("127.0.0.1", "lo"), ["127.0.0.1"]);
        assert_eq!(bind("172.17.0.1", "eth0"), ["10.1.2.3", "172.17.0.1"], "clients are told to use it");
        assert_eq!(bind("192.0.2.7, 2001:db8::7", "eth0"), ["10.1.2.3", "::"], "eth0 has no IPv6 address");
    }

    #[test]
    fn development_mode_is_for_this_machine_only() {
        let media = media(|config| {
            config.development = true;
            config.rtc.node_ip = "192.0.2.7".into();
        });
        let expected = [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()];
        assert_eq!(media.bind_addresses(&machine()), expected);
        assert_eq!(media.node_addresses(&machine()), NodeAddresses::default());
        assert_eq!(media.same_machine(&machine()), [Ipv4Addr::new(10, 1, 2, 3), Ipv4Addr::new(172, 17, 0, 1)]);
        assert_eq!(loopback(&[]), [IpAddr::from(Ipv4Addr::LOCALHOST)]);
    }

    #[test]
    fn development_mode_obeys_the_filter_of_addresses() {
        let media = media(|config| {
            config.development = true;
            config.rtc.ips.includes = vec!["10.0.0.0/8".into()];
        });
        assert_eq!(media.same_machine(&machine()), [Ipv4Addr::new(10, 1, 2, 3)]);
    }

    #[test]
    fn development_mode_binds_media_to_bind_addresses() {
        let bind = |address: &str| {
            bound(|config| {
                config.development = true;
                config.bind_addresses = vec![address.into()];
            })
        };
        assert_eq!(bind("10.1.2.3").0, ["10.1.2.3"]);

        let (addresses, candidates) = bind("0.0.0.0");
        assert_eq!(addresses, ["0.0.0.0", "::"]);
        assert_eq!(candidates, ["127.0.0.1", "::1", "10.1.2.3", "172.17.0.1"]);
    }

    #[test]
    fn https_port_is_shared_at_the_addresses_that_clients_reach() {
        let shared = |address: &str| {
            let media = MediaConfig { https: vec![address.parse().unwrap()], ..media(|_| {}) };
            media.shared_tcp().iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(shared("[::]:443"), ["0.0.0.0:443", "[::]:443"]);
        assert_eq!(shared("10.1.2.3:443"), ["10.1.2.3:443"]);
        assert_eq!(shared("127.0.0.1:443"), [""; 0], "a proxy on this machine is in front");
    }

    #[test]
    fn public_stun_servers_are_used_unless_others_are_configured() {
        assert_eq!(media(|_| {}).stun_servers, PUBLIC_STUN_SERVERS);
        let own = media(|config| config.rtc.stun_servers = vec!["127.0.0.1:3478".into()]);
        assert_eq!(own.stun_servers, ["127.0.0.1:3478"]);
    }

    #[test]
    fn stun_server_without_a_port_has_the_default_one() {
        let cases = [
            ("stun.example.org", ("stun.example.org", 3478)),
            ("stun.example.org:19302", ("stun.example.org", 19302)),
            ("192.0.2.7", ("192.0.2.7", 3478)),
            ("2001:db8::7", ("2001:db8::7", 3478)),
            ("[2001:db8::7]:9", ("2001:db8::7", 9)),
        ];

        for (server, expected) in cases {
            assert_eq!(host_and_port(server), expected);
        }
    }

    #[tokio::test]
    async fn node_without_its_public_address_does_not_start() {
        let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let config = media(|config| {
            config.rtc.udp_port = PortRange { first: 0, last: 0 };
            config.rtc.use_external_ip = true;
            config.any_tcp_port = true;
            config.rtc.stun_servers = vec![silent.local_addr().unwrap().to_string()];
        });
        let error = start(&config).await.map(|_| ()).unwrap_err();
        assert!(matches!(error, MediaStartError::NoExternalAddress), "{error}");
    }
}
