//! `turn.udp_port`: the sockets of TURN over UDP, and their URLs for clients.

use crate::config::Config;
use crate::machine::local_address::machine_addresses;
use crate::node::http_servers::{ListenError, is_about_port};
use bytes::Bytes;
use futures_util::stream::poll_fn;
use starling_cluster::member::MediaAddresses;
use starling_turn::{ClientPath, TurnServer};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::task::{Poll, ready};
use tokio::io::ReadBuf;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

/// Largest datagram of a client, bytes; longer ones are truncated and then dropped as malformed.
const DATAGRAM_BYTES_MAX: usize = 2_048;
/// Requested size of the kernel's buffers, which hold the key frames of all clients of a socket.
const SOCKET_BUFFER_BYTES: usize = 4 << 20;

/// The open sockets with their addresses; none if the port is off.
#[derive(Debug)]
pub(crate) struct TurnPort(Vec<(SocketAddr, UdpSocket)>);

impl TurnPort {
    /// Opens the port on its addresses.
    pub(crate) async fn open(config: &Config) -> Result<Self, ListenError> {
        let Some(port) = config.turn_udp_port() else { return Ok(Self(Vec::new())) };
        let addresses = config.turn_listen_addresses();
        let mut sockets = Vec::new();
        for address in addresses.ips.iter().map(|ip| SocketAddr::new(*ip, port)) {
            match UdpSocket::bind(address).await {
                Ok(socket) => {
                    // With smaller buffers, bursts lose datagrams.
                    let options = socket2::SockRef::from(&socket);
                    let _ = options.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
                    let _ = options.set_send_buffer_size(SOCKET_BUFFER_BYTES);
                    sockets.push((address, socket));
                    if address.ip() == Ipv6Addr::UNSPECIFIED {
                        break;
                    }
                }
                Err(error) if addresses.are_named || is_about_port(&error) => {
                    return Err(ListenError::new("turn.udp_port", address, error));
                }
                Err(error) => tracing::debug!(%address, %error, "address skipped"),
            }
        }

        if sockets.is_empty() { Err(ListenError::NoAddress) } else { Ok(Self(sockets)) }
    }

    /// URLs for clients, at the addresses of this node's media.
    pub(crate) fn urls(&self, media: &[MediaAddresses]) -> Vec<String> {
        let bound: Vec<SocketAddr> = self.0.iter().map(|(address, _)| *address).collect();
        let media: Vec<IpAddr> = media.iter().map(|addresses| addresses.ip).collect();
        let machine: Vec<IpAddr> = machine_addresses().into_iter().map(|(_, ip)| ip).collect();
        advertised(&bound, &media, &machine).iter().map(|address| format!("turn:{address}?transport=udp")).collect()
    }

    /// Serves clients until the returned tasks are dropped.
    pub(crate) fn serve(self, server: &TurnServer) -> JoinSet<()> {
        self.0.into_iter().map(|(local, socket)| serve_socket(server.clone(), local, Arc::new(socket))).collect()
    }
}

async fn serve_socket(server: TurnServer, local: SocketAddr, socket: Arc<UdpSocket>) {
    let sending = Arc::clone(&socket);
    // A full socket loses the datagram, as any UDP path does.
    let send = move |path: ClientPath, datagram: &[u8]| drop(sending.try_send_to(datagram, path.remote));
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let datagrams = poll_fn(move |task| {
        loop {
            let mut datagram = ReadBuf::new(&mut buffer);
            // An error concerns one datagram. Tokio's task budget ends the loop if errors repeat.
            if let Ok(remote) = ready!(socket.poll_recv_from(task, &mut datagram)) {
                return Poll::Ready(Some((ClientPath { local, remote }, Bytes::copy_from_slice(datagram.filled()))));
            }
        }
    });
    server.serve_datagrams(datagrams, Arc::new(send)).await;
}

/// For each address family, the media address that leads to a socket and that most clients reach: that of a NAT in front of
/// the machine, then a public one, then a private one. Every further URL would cost each client a relay.
fn advertised(bound: &[SocketAddr], media: &[IpAddr], machine: &[IpAddr]) -> Vec<SocketAddr> {
    let is_mapped = |ip: &IpAddr| !ip.is_loopback() && !machine.contains(ip);
    let leads_to = |ip: &IpAddr, socket: IpAddr| {
        let takes_family = socket.is_ipv4() == ip.is_ipv4() && (socket.is_unspecified() || is_mapped(ip));
        socket == *ip || socket == Ipv6Addr::UNSPECIFIED || takes_family
    };
    let is_private = |ip: &IpAddr| match ip {
        IpAddr::V4(v4) => v4.is_private(),
        IpAddr::V6(v6) => v6.is_unique_local(),
    };

    let best = |is_v4: bool| {
        let of_family = media.iter().filter(|ip| ip.is_ipv4() == is_v4);
        let reachable = of_family.filter_map(|ip| Some((ip, bound.iter().find(|socket| leads_to(ip, socket.ip()))?)));
        let (ip, socket) = reachable.min_by_key(|(ip, _)| (!is_mapped(ip), ip.is_loopback(), is_private(ip)))?;
        Some(SocketAddr::new(*ip, socket.port()))
    };
    [true, false].into_iter().filter_map(best).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_the_most_public_address_of_each_family() {
        let ips = |texts: &[&str]| texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<IpAddr>>();
        let machine = ips(&["127.0.0.1", "10.0.0.1", "192.0.2.7", "2001:db8::1"]);
        let cases: [(&str, &[&str], &str); 5] = [
            ("[::]:3478", &["10.0.0.1", "192.0.2.7", "2001:db8::1"], "[192.0.2.7:3478, [2001:db8::1]:3478]"),
            ("0.0.0.0:3478", &["127.0.0.1", "10.0.0.1", "2001:db8::1"], "[10.0.0.1:3478]"),
            ("0.0.0.0:3478", &["192.0.2.7", "203.0.113.7"], "[203.0.113.7:3478]"),
            ("10.0.0.1:3478", &["203.0.113.7"], "[203.0.113.7:3478]"),
            ("127.0.0.1:3478", &["10.0.0.1", "127.0.0.1"], "[127.0.0.1:3478]"),
        ];

        for (bound, media, expected) in cases {
            assert_eq!(format!("{:?}", advertised(&[bound.parse().unwrap()], &ips(media), &machine)), expected);
        }
    }
}
