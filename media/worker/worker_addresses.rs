//! The ICE candidates of one worker: its ports on the addresses that clients can use now. Sockets may be bound to all addresses
//! of the machine, which come and go.

use crate::codec::Candidate;
use std::net::{IpAddr, SocketAddr};

/// Addresses of the node, which may change while it runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeAddresses {
    /// Addresses of the network interfaces, for sockets that are bound to all of them.
    pub machine: Vec<IpAddr>,
    /// Addresses for candidates instead of those of the machine (`rtc.node_ip`).
    pub advertised: Vec<IpAddr>,
    /// Public addresses that STUN servers have reported, at most one per family.
    pub external: Vec<IpAddr>,
}

/// A worker's UDP socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UdpAddress {
    pub(crate) local: SocketAddr,
    /// The socket's public address at the start, as a STUN server saw it.
    pub(crate) external: Option<SocketAddr>,
}

/// Addresses to which the sockets of one worker are bound.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct WorkerAddresses {
    pub(crate) udp: Vec<UdpAddress>,
    /// Listening addresses for ICE-TCP, which all workers share.
    pub(crate) tcp: Vec<SocketAddr>,
}

impl WorkerAddresses {
    /// Returns the candidates: UDP before TCP.
    pub(crate) fn candidates(&self, node: &NodeAddresses) -> Vec<Candidate> {
        let mut candidates: Vec<Candidate> = Vec::new();
        let mut add = |candidate: Candidate| {
            if !candidates.iter().any(|known| (known.tcp, known.address) == (candidate.tcp, candidate.address)) {
                candidates.push(candidate);
            }
        };

        let mut external = Vec::new();
        for UdpAddress { local, external: found } in &self.udp {
            for (ip, reflexive) in node.addresses_of(*local) {
                add(Candidate { tcp: false, address: SocketAddr::new(ip, local.port()), reflexive });
            }

            if let Some(found) = found {
                // A NAT that forwards the media ports keeps them when the public address changes.
                let ip = node.external.iter().find(|ip| ip.is_ipv4() == found.is_ipv4()).copied();
                let address = SocketAddr::new(ip.unwrap_or(found.ip()), found.port());
                add(Candidate { tcp: false, address, reflexive: true });
                external.push(address.ip());
            }
        }

        for local in &self.tcp {
            for (ip, _) in node.addresses_of(*local) {
                add(Candidate { tcp: true, address: SocketAddr::new(ip, local.port()), reflexive: false });
            }
        }

        // The operator must forward the TCP ports, as with LiveKit.
        for port in self.tcp.iter().map(SocketAddr::port) {
            for ip in &external {
                add(Candidate { tcp: true, address: SocketAddr::new(*ip, port), reflexive: false });
            }
        }

        candidates
    }
}

impl NodeAddresses {
    /// Returns the addresses under which clients reach a socket, each with whether a NAT may translate it.
    fn addresses_of(&self, local: SocketAddr) -> Vec<(IpAddr, bool)> {
        let of_family = |addresses: &[IpAddr]| -> Vec<IpAddr> {
            addresses.iter().copied().filter(|address| address.is_ipv4() == local.is_ipv4()).collect()
        };
        let advertised = of_family(&self.advertised);
        if !advertised.is_empty() {
            return advertised.into_iter().map(|ip| (ip, ip != local.ip())).collect();
        }
        let own = if local.ip().is_unspecified() { of_family(&self.machine) } else { vec![local.ip()] };
        own.into_iter().map(|ip| (ip, false)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(worker: &WorkerAddresses, node: &NodeAddresses) -> Vec<String> {
        let text = |candidate: Candidate| {
            let protocol = if candidate.tcp { "tcp" } else { "udp" };
            let kind = if candidate.reflexive { " srflx" } else { "" };
            format!("{protocol} {}{kind}", candidate.address)
        };
        worker.candidates(node).into_iter().map(text).collect()
    }

    fn worker(local: &str, external: Option<&str>) -> WorkerAddresses {
        let external = external.map(|address| address.parse().unwrap());
        let tcp = SocketAddr::new(local.parse().unwrap(), 7881);
        WorkerAddresses { udp: vec![UdpAddress { local: SocketAddr::new(tcp.ip(), 7882), external }], tcp: vec![tcp] }
    }

    fn ips(texts: &[&str]) -> Vec<IpAddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn socket_bound_to_all_has_the_current_addresses_of_its_family() {
        let worker = worker("0.0.0.0", None);
        let mut node = NodeAddresses { machine: ips(&["10.0.0.1", "2001:db8::1"]), ..NodeAddresses::default() };
        assert_eq!(list(&worker, &node), ["udp 10.0.0.1:7882", "tcp 10.0.0.1:7881"]);
        node.machine = ips(&["10.0.0.2"]);
        assert_eq!(list(&worker, &node), ["udp 10.0.0.2:7882", "tcp 10.0.0.2:7881"]);
    }

    #[test]
    fn advertised_address_replaces_those_of_the_machine() {
        let node = NodeAddresses { machine: ips(&["10.0.0.1"]), advertised: ips(&["192.0.2.7"]), external: Vec::new() };
        assert_eq!(list(&worker("0.0.0.0", None), &node), ["udp 192.0.2.7:7882 srflx", "tcp 192.0.2.7:7881"]);
    }

    #[test]
    fn every_tcp_port_is_a_candidate_after_udp() {
        let mut worker = worker("10.0.0.1", Some("192.0.2.1:7882"));
        worker.tcp.push("0.0.0.0:443".parse().unwrap());
        let node = NodeAddresses { machine: ips(&["10.0.0.1"]), ..NodeAddresses::default() };

        let expected = [
            "udp 10.0.0.1:7882",
            "udp 192.0.2.1:7882 srflx",
            "tcp 10.0.0.1:7881",
            "tcp 10.0.0.1:443",
            "tcp 192.0.2.1:7881",
            "tcp 192.0.2.1:443",
        ];
        assert_eq!(list(&worker, &node), expected);
    }

    #[test]
    fn external_address_keeps_its_port_when_it_changes() {
        let worker = worker("10.0.0.1", Some("192.0.2.1:40000"));
        let mut node = NodeAddresses::default();
        let own = ["udp 10.0.0.1:7882", "tcp 10.0.0.1:7881"];
        let expected =
            |ip: &str| [own[0].into(), format!("udp {ip}:40000 srflx"), own[1].into(), format!("tcp {ip}:7881")];
        assert_eq!(list(&worker, &node), expected("192.0.2.1"));
        node.external = ips(&["192.0.2.9"]);
        assert_eq!(list(&worker, &node), expected("192.0.2.9"));
    }
}
