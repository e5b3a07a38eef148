//! Settings of the crate `starling-cluster`: the keys, addresses and data directory of this node.

use crate::config::Config;
use crate::machine::local_address::machine_addresses;
use starling_cluster::config::ClusterConfig;
use starling_cluster::key::{ClusterKeys, KeyError, KeySource};
use starling_cluster::member::NodeMetadata;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::timeout;

/// Time limit of a DNS lookup at the start.
const RESOLVE_TIME: Duration = Duration::from_secs(3);
/// Documentation addresses (RFC 5737 and 3849), which the system would reach over its default routes. Nothing is sent to them.
const DEFAULT_ROUTE_TARGETS: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))];

/// The name in `cluster.advertise` cannot be resolved.
#[derive(Debug, thiserror::Error)]
#[error("cannot resolve cluster.advertise {name:?}")]
pub struct AdvertiseError {
    name: String,
    #[source]
    source: Option<std::io::Error>,
}

/// Cluster keys from the configured file or variable; `None` without a key.
///
/// # Errors
/// [`KeyError`] naming the file or variable.
pub(crate) fn keys(config: &Config) -> Result<Option<ClusterKeys>, KeyError> {
    let cluster = &config.cluster;
    if !cluster.key_file.is_empty() {
        return ClusterKeys::read_file(Path::new(&cluster.key_file)).map(Some);
    }
    if cluster.key.is_empty() {
        return Ok(None);
    }
    ClusterKeys::parse(cluster.key.reveal(), &KeySource::Variable("cluster.key or STARLING_CLUSTER_KEY")).map(Some)
}

/// The configured data directory, if any.
pub(crate) fn data_dir(config: &Config) -> Option<PathBuf> {
    config.data_path().map(Path::to_owned)
}

/// Addresses of the cluster port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClusterAddresses {
    /// Address to listen on.
    pub(crate) listen: SocketAddr,
    /// Address that other nodes use; port 0 = the port that the system chooses.
    pub(crate) advertise: SocketAddr,
}

impl ClusterAddresses {
    /// Chooses both addresses.
    ///
    /// # Errors
    /// [`AdvertiseError`] if the configured name cannot be resolved.
    pub(crate) async fn choose(config: &Config) -> Result<Self, AdvertiseError> {
        let port = config.cluster.port;
        let configured = match config.cluster.advertise.as_str() {
            "" => None,
            name => Some(resolve(name, port).await?),
        };
        let bind = bind_address(config);

        let advertise = match (configured, bind) {
            (Some(configured), _) => configured,
            (None, Some(bind)) => SocketAddr::new(bind, port),
            (None, None) => SocketAddr::new(local_address_towards(&config.cluster.seeds).await, port),
        };

        // Other nodes may advertise addresses of the other family.
        let is_ipv4_only = advertise.is_ipv4() && config.cluster.bind.parse() == Ok(Ipv4Addr::UNSPECIFIED);
        let every = if is_ipv4_only { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
        Ok(Self { listen: SocketAddr::new(bind.unwrap_or(every), port), advertise })
    }
}

/// The only IP address to listen on; `None` = all.
fn bind_address(config: &Config) -> Option<IpAddr> {
    let named = [config.cluster.bind.as_str()].into_iter().find_map(|address| address.parse().ok());
    let in_development = || {
        let first = config.bind_ips().first().copied();
        match (config.development, first) {
            (true, Some(address)) => (!address.is_unspecified()).then_some(address),
            (true, None) => Some(Ipv4Addr::LOCALHOST.into()),
            (false, _) => None,
        }
    };
    named.filter(|address: &IpAddr| !address.is_unspecified()).or_else(in_development)
}

/// Checks that the name in `cluster.advertise` can be resolved.
///
/// # Errors
/// [`AdvertiseError`].
pub(crate) fn resolve_advertise(config: &Config) -> Result<(), AdvertiseError> {
    let name = &config.cluster.advertise;
    if name.is_empty() || name.parse::<SocketAddr>().is_ok() || name.parse::<IpAddr>().is_ok() {
        return Ok(());
    }
    let found = with_port(name, config.cluster.port).to_socket_addrs();
    found.map(|_| ()).map_err(|source| AdvertiseError { name: name.clone(), source: Some(source) })
}

fn with_port(name: &str, port: u16) -> String {
    if name.contains(':') { name.to_owned() } else { format!("{name}:{port}") }
}

async fn resolve(name: &str, port: u16) -> Result<SocketAddr, AdvertiseError> {
    let failed = |source| AdvertiseError { name: name.to_owned(), source };
    if let Ok(address) = name.parse::<SocketAddr>() {
        return Ok(address);
    }
    if let Ok(ip) = name.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, port));
    }

    match timeout(RESOLVE_TIME, lookup_host(with_port(name, port))).await {
        Ok(Ok(addresses)) => {
            let (local, others): (Vec<_>, Vec<_>) = addresses.partition(|it| is_own_name(name, *it));
            let on_network = || local.first().map(|it| SocketAddr::new(default_address(), it.port()));
            others.first().copied().or_else(on_network).ok_or_else(|| failed(None))
        }
        Ok(Err(error)) => Err(failed(Some(error))),
        Err(_) => Err(failed(Some(std::io::ErrorKind::TimedOut.into()))),
    }
}

/// Whether `HOST[:PORT]` has this address only because `/etc/hosts` maps the machine's own name to loopback, as Debian's does.
fn is_own_name(name: &str, address: SocketAddr) -> bool {
    let host = name.split(':').next().unwrap_or_default();
    address.ip().is_loopback() && name.parse::<SocketAddr>().is_err() && !host.contains("localhost")
}

/// IP address that this machine uses to reach the first seed to which it has a route; without one [`default_address`].
async fn local_address_towards(seeds: &[String]) -> IpAddr {
    for seed in seeds {
        if let Ok(Ok(found)) = timeout(RESOLVE_TIME, lookup_host(seed)).await
            && let Some(source) = found.filter(|target| !is_own_name(seed, *target)).find_map(source_address)
        {
            return source;
        }
    }
    default_address()
}

/// IP address of this machine on the default route, or else any that other machines could reach. IPv4 comes first.
#[must_use]
pub fn default_address() -> IpAddr {
    let routed = DEFAULT_ROUTE_TARGETS.into_iter().filter_map(|target| source_address(SocketAddr::new(target, 9)));
    let mut others: Vec<IpAddr> = machine_addresses().into_iter().map(|(_, address)| address).collect();
    others.sort_by_key(IpAddr::is_ipv6);

    let is_usable = |address: &IpAddr| match address {
        IpAddr::V4(address) => !address.is_loopback(),
        IpAddr::V6(address) => !address.is_loopback() && !address.is_unicast_link_local(),
    };
    routed.chain(others).find(is_usable).unwrap_or_else(|| Ipv4Addr::LOCALHOST.into())
}

/// IP address that this machine uses to reach `target`. Connecting a UDP socket sends nothing.
fn source_address(target: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr =
        if target.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(target).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// HTTP URL for other nodes: on the address of the cluster port, or on the one to which HTTP is bound.
pub(crate) fn http_url(http: &[SocketAddr], cluster: Option<IpAddr>) -> String {
    let Some(first) = http.first() else { return String::new() };
    let ip = match (first.ip().is_unspecified(), cluster) {
        (true, Some(cluster)) => cluster,
        (true, None) => return String::new(),
        (false, _) => http.iter().map(SocketAddr::ip).find(|ip| Some(*ip) == cluster).unwrap_or(first.ip()),
    };
    format!("http://{}", SocketAddr::new(ip, first.port()))
}

/// Configuration of the crate `starling-cluster`.
pub(crate) fn cluster_config(
    config: &Config,
    keys: Option<ClusterKeys>,
    addresses: ClusterAddresses,
    metadata: NodeMetadata,
) -> ClusterConfig {
    // With `None`, the cluster advertises the address it listens on, and the port that the system chose.
    let advertise = (addresses.advertise != addresses.listen).then_some(addresses.advertise);
    ClusterConfig {
        name: config.cluster.name.clone(),
        keys,
        listen: addresses.listen,
        advertise,
        seeds: config.cluster.seeds.clone(),
        data_dir: data_dir(config),
        metadata,
        join_wait: config.cluster.join_wait,
        heartbeat_timeout: config.cluster.heartbeat_timeout,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn chosen(change: impl FnOnce(&mut Config)) -> (String, String) {
        let mut config = Config::default();
        change(&mut config);
        let addresses = ClusterAddresses::choose(&config).await.expect("ports");
        (addresses.listen.to_string(), addresses.advertise.to_string())
    }

    #[tokio::test]
    async fn development_mode_binds_the_cluster_port_to_loopback_or_bind() {
        let both = |text: &str| (text.to_owned(), text.to_owned());
        assert_eq!(chosen(|config| config.development = true).await, both("127.0.0.1:7946"));
        let bound = chosen(|config| {
            config.development = true;
            config.bind_addresses = vec!["10.1.2.3".into()];
        })
        .await;
        assert_eq!(bound, both("10.1.2.3:7946"));
        assert_eq!(chosen(|config| config.cluster.bind = "10.1.2.3".into()).await, both("10.1.2.3:7946"));
    }

    #[tokio::test]
    async fn advertised_address_is_configured_or_reaches_the_seed() {
        let (listen, advertised) = chosen(|config| config.cluster.advertise = "192.0.2.7".into()).await;
        assert_eq!((listen.as_str(), advertised.as_str()), ("[::]:7946", "192.0.2.7:7946"));
        let (listen, advertised) = chosen(|config| config.cluster.advertise = "[2001:db8::1]:9".into()).await;
        assert_eq!((listen.as_str(), advertised.as_str()), ("[::]:7946", "[2001:db8::1]:9"));
        let (listen, advertised) = chosen(|config| config.cluster.seeds = vec!["127.0.0.1:1".into()]).await;
        assert_eq!((listen.as_str(), advertised.as_str()), ("[::]:7946", "127.0.0.1:7946"));
    }

    #[test]
    fn http_url_has_an_address_that_other_nodes_reach() {
        let address = |text: &str| text.parse::<SocketAddr>().expect("address");
        let cluster = Some("10.1.2.3".parse().expect("address"));
        assert_eq!(http_url(&[address("[::]:7880")], cluster), "http://10.1.2.3:7880");
        assert_eq!(http_url(&[address("127.0.0.1:1"), address("10.1.2.3:1")], cluster), "http://10.1.2.3:1");
        assert_eq!(http_url(&[address("127.0.0.1:1")], cluster), "http://127.0.0.1:1");
        assert_eq!(http_url(&[address("0.0.0.0:1")], None), "");
    }
}
