//! The built-in TURN server: its credentials, its URL for clients, and the media addresses that its relays reach.

pub(crate) mod credentials;
pub(crate) mod port;

use crate::config::Config;
use crate::machine::local_address::machine_addresses;
use crate::turn::credentials::{TurnCredentials, TurnServer as ClientServer};
use bytes::Bytes;
use futures_util::stream::poll_fn;
use starling_access::derived_keys::derive;
use starling_certificates::Certificates;
use starling_cluster::member::{MediaAddresses, Member};
use starling_cluster::view::View;
use starling_media::worker::{MediaPlane, TurnRequest};
use starling_protocol::keys::{KeyRing, Secret};
use starling_runtime::address::contains;
use starling_turn::{ClientPath, Credentials, Peers, TurnServer};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use tokio::sync::{mpsc, watch};

/// Seconds in which a client can open relays with its credentials. Open relays continue.
const CREDENTIALS_TTL_S: u32 = 86_400;

/// The TURN server of this node.
#[derive(Clone, Debug)]
pub(crate) struct BuiltInTurn {
    pub(crate) server: TurnServer,
    secret: Secret,
    peers: Arc<ClusterPeers>,
}

impl BuiltInTurn {
    /// A server without peers until [`BuiltInTurn::set_view`].
    pub(crate) fn new(config: &Config) -> Self {
        let secret = shared_secret(&config.keys);
        let machine = machine_addresses().into_iter().map(|(_, ip)| ip).collect();
        let peers =
            Arc::new(ClusterPeers { machine, denied: config.turn.deny_peer_cidrs.clone(), view: OnceLock::new() });
        let server = TurnServer::new(Credentials::new(secret.reveal()), Arc::clone(&peers) as Arc<dyn Peers>);
        Self { server, secret, peers }
    }

    /// Relays reach the media addresses of the living members from now on.
    pub(crate) fn set_view(&self, view: watch::Receiver<Arc<View>>) {
        // An error means that there is a view already.
        let _ = self.peers.view.set(view);
    }

    /// Serves the clients whose datagrams arrive at the UDP ports of the media plane.
    pub(crate) fn serve_datagrams(&self, mut requests: mpsc::Receiver<TurnRequest>, media: MediaPlane) {
        let send = move |path: ClientPath, datagram: &[u8]| {
            media.send_from_turn_server(path.local, path.remote, Bytes::copy_from_slice(datagram));
        };

        let datagrams = poll_fn(move |task| {
            let next = requests.poll_recv(task);
            next.map(|next| {
                next.map(|TurnRequest { local, remote, datagram }| (ClientPath { local, remote }, datagram))
            })
        });

        let server = self.server.clone();
        tokio::spawn(async move { server.serve_datagrams(datagrams, Arc::new(send)).await });
    }

    /// The server at one of its URLs, for join responses.
    pub(crate) fn for_clients(&self, url: String) -> ClientServer {
        let credentials = TurnCredentials::PerParticipant { secret: self.secret.clone(), ttl_s: CREDENTIALS_TTL_S };
        ClientServer { url, credentials }
    }
}

/// URLs with a name that the certificate covers: those of the HTTPS port, given by its TCP and UDP port, or else that of
/// `turn.tls_port`.
pub(crate) fn urls_by_name(
    config: &Config,
    certificates: &Certificates,
    https: Option<(u16, Option<u16>)>,
) -> Vec<String> {
    let https = if config.has_turn_on_https() { https } else { None };
    let Some((tls_port, udp_port)) = https else {
        let is_served =
            config.turn_tls_port().is_some() && (config.turn.external_tls || certificates.current().is_some());
        // As with LiveKit, clients use port 443, which a load balancer leads to `turn.tls_port`.
        return is_served.then(|| format!("turns:{}:443?transport=tcp", config.turn.domain)).into_iter().collect();
    };

    let covered = || certificates.current()?.domains().iter().find(|name| !name.contains('*')).cloned();
    let Some(name) = config.tls.domain.first().cloned().or_else(covered) else { return Vec::new() };
    let udp = udp_port.map(|port| format!("turn:{name}:{port}?transport=udp"));
    udp.into_iter().chain([format!("turns:{name}:{tls_port}?transport=tcp")]).collect()
}

/// A secret that all nodes derive from the first API key, so that each accepts the credentials of the others.
fn shared_secret(keys: &KeyRing) -> Secret {
    derive(keys.first().map_or("", |(_, secret)| secret.reveal()), "starling TURN credentials")
}

/// Addresses at which clients send media to this node, as other nodes read them.
pub(crate) fn media_addresses(media: &MediaPlane) -> Vec<MediaAddresses> {
    let candidates = (0..media.worker_count()).flat_map(|worker| media.candidates(worker).to_vec());
    MediaAddresses::ranges(candidates.filter(|candidate| !candidate.tcp).map(|candidate| candidate.address).collect())
}

/// Media addresses of the living members.
#[derive(Debug)]
struct ClusterPeers {
    /// Addresses of this machine's network interfaces.
    machine: Vec<IpAddr>,
    /// `turn.deny_peer_cidrs`.
    denied: Vec<String>,
    view: OnceLock<watch::Receiver<Arc<View>>>,
}

impl ClusterPeers {
    fn any(&self, check: impl Fn(&MediaAddresses) -> bool) -> bool {
        let Some(view) = self.view.get() else { return false };
        view.borrow().living().any(|member| addresses(member).iter().any(&check))
    }

    /// The first media address of this node that fits.
    fn own(&self, check: impl Fn(&MediaAddresses) -> bool) -> Option<IpAddr> {
        let view = self.view.get()?.borrow();
        let own = view.alive(&view.me)?;
        addresses(own).iter().find(|addresses| check(addresses)).map(|addresses| addresses.ip)
    }

    fn is_denied(&self, ip: IpAddr) -> bool {
        self.denied.iter().any(|block| contains(block, ip))
    }

    /// Whether clients reach this node at an address of a NAT in front of it.
    fn is_mapped(&self, ip: IpAddr) -> bool {
        !ip.is_loopback() && !self.machine.contains(&ip)
    }
}

fn addresses(member: &Member) -> &[MediaAddresses] {
    member.metadata.as_ref().map_or(&[], |metadata| &metadata.media)
}

impl Peers for ClusterPeers {
    fn has_ip(&self, ip: IpAddr) -> bool {
        !self.is_denied(ip) && self.any(|addresses| addresses.ip == ip)
    }

    fn has_address(&self, address: SocketAddr) -> bool {
        !self.is_denied(address.ip()) && self.any(|addresses| addresses.contains(address))
    }

    fn route(&self, peer: SocketAddr) -> SocketAddr {
        if self.is_mapped(peer.ip()) && self.own(|addresses| addresses.contains(peer)).is_some() {
            return SocketAddr::new(loopback(peer.ip()), peer.port());
        }
        peer
    }

    fn peer_at(&self, source: SocketAddr) -> SocketAddr {
        if !source.ip().is_loopback() {
            return source;
        }
        let is_source = |addresses: &MediaAddresses| {
            let has_port = addresses.contains(SocketAddr::new(addresses.ip, source.port()));
            has_port && loopback(addresses.ip) == source.ip() && self.is_mapped(addresses.ip)
        };
        self.own(is_source).map_or(source, |ip| SocketAddr::new(ip, source.port()))
    }

    fn relay_ip(&self) -> Option<IpAddr> {
        self.own(|addresses| addresses.ip.is_ipv4()).or_else(|| self.own(|_| true))
    }
}

fn loopback(family: IpAddr) -> IpAddr {
    if family.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_cluster::SingleNode;
    use starling_cluster::member::{BootId, MemberId, NodeMetadata};
    use starling_cluster::messaging::ClusterHandle;
    use starling_protocol::id::NodeId;

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("an address")
    }

    /// Peers of a node with the interface address 10.0.0.1 and these media addresses.
    fn peers(media: &[&str]) -> ClusterPeers {
        let alone = SingleNode::new(NodeMetadata {
            roles: [].into(),
            media: MediaAddresses::ranges(media.iter().map(|text| address(text)).collect()),
            ..NodeMetadata::new(MemberId {
                node_id: NodeId::try_from("one".to_owned()).expect("node id"),
                boot_id: BootId::after(None, 1),
            })
        });

        let view = OnceLock::new();
        view.set(alone.view()).expect("the first view");
        ClusterPeers { machine: vec![address("10.0.0.1:0").ip()], denied: Vec::new(), view }
    }

    #[test]
    fn relays_reach_media_ports_of_members() {
        let peers = peers(&["10.0.0.1:7882", "10.0.0.1:7883", "[2001:db8::1]:7882"]);
        for (peer, expected) in
            [("10.0.0.1:7883", true), ("10.0.0.1:7884", false), ("10.0.0.2:7882", false), ("[2001:db8::1]:7882", true)]
        {
            assert_eq!(peers.has_address(address(peer)), expected, "{peer}");
        }
        assert!(peers.has_ip(address("10.0.0.1:1").ip()) && !peers.has_ip(address("127.0.0.1:1").ip()));
        assert_eq!(peers.relay_ip(), Some(address("10.0.0.1:1").ip()));
        assert_eq!(peers.route(address("10.0.0.1:7882")), address("10.0.0.1:7882"));
    }

    #[test]
    fn relays_do_not_reach_denied_blocks() {
        let peers = ClusterPeers { denied: vec!["10.0.0.0/8".into()], ..peers(&["10.0.0.1:7882", "192.0.2.7:7882"]) };
        assert!(!peers.has_address(address("10.0.0.1:7882")) && !peers.has_ip(address("10.0.0.1:1").ip()));
        assert!(peers.has_address(address("192.0.2.7:7882")));
    }

    #[test]
    fn node_behind_a_nat_is_reached_over_loopback() {
        let peers = peers(&["203.0.113.7:7882"]);
        assert_eq!(peers.route(address("203.0.113.7:7882")), address("127.0.0.1:7882"));
        assert_eq!(peers.peer_at(address("127.0.0.1:7882")), address("203.0.113.7:7882"));
        for other in ["127.0.0.1:22", "198.51.100.1:7882"] {
            assert_eq!(peers.peer_at(address(other)), address(other));
        }
    }

    #[test]
    fn all_nodes_derive_the_same_secret() {
        let secret = |keys: &str| shared_secret(&KeyRing::parse(keys).expect("keys")).reveal().to_owned();
        assert_eq!(secret("a: one\nb: two"), secret("b: two\na: one"));
        assert_ne!(secret("a: one"), secret("a: two"));
        assert_eq!(secret("a: one").len(), 64);
    }
}
