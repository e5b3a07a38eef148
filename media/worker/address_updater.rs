//! Follows the addresses of the machine: binds sockets to new ones, and updates the candidates for new sessions.

use crate::worker::config::SOCKETS_PER_WORKER_MAX;
use crate::worker::handle::WorkerHandle;
use crate::worker::route_table::RouteTable;
use crate::worker::socket::BatchSocket;
use crate::worker::start::listen_at;
use crate::worker::steering::Steering;
use crate::worker::tcp::{ConnectionInput, ConnectionSink, accept};
use crate::worker::udp_ports::UdpPort;
use crate::worker::worker_addresses::{NodeAddresses, UdpAddress, WorkerAddresses};
use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, PoisonError, Weak};
use tokio::task::AbortHandle;

/// An address of the machine to which media are bound.
#[derive(Debug)]
struct BoundAddress {
    ip: IpAddr,
    /// Task of its ICE-TCP listener, if the address is newer than the workers.
    listener: Option<AbortHandle>,
}

/// Ports of the workers, which new addresses get too.
#[derive(Debug)]
pub(crate) struct MediaPorts {
    pub(crate) udp: Vec<UdpPort>,
    /// Port for ICE-TCP.
    pub(crate) tcp: Option<u16>,
    /// Both lead the input at these ports to its worker.
    pub(crate) routes: Arc<RouteTable>,
    pub(crate) steering: Steering,
}

/// Updates the workers when the node's addresses change. It does not keep the workers running.
#[derive(Debug)]
pub struct AddressUpdater {
    workers: Weak<Vec<WorkerHandle>>,
    sinks: Arc<Vec<ConnectionSink>>,
    ports: MediaPorts,
    /// Sockets of each worker.
    addresses: Vec<WorkerAddresses>,
    bound: Vec<BoundAddress>,
    /// Addresses that could not be bound, so that the log has each once.
    refused: BTreeSet<IpAddr>,
}

impl AddressUpdater {
    /// Creates the updater of workers whose sockets are bound to `bound`.
    pub(crate) fn new(
        workers: &Arc<Vec<WorkerHandle>>,
        sinks: Arc<Vec<ConnectionSink>>,
        ports: MediaPorts,
        addresses: Vec<WorkerAddresses>,
        bound: &[IpAddr],
    ) -> Self {
        let bound = bound.iter().map(|ip| BoundAddress { ip: *ip, listener: None }).collect();
        Self { workers: Arc::downgrade(workers), sinks, ports, addresses, bound, refused: BTreeSet::new() }
    }

    /// Binds sockets to those addresses of `bind` that have none, and makes the candidates for new sessions. Returns `false`
    /// once the workers have ended.
    pub async fn update(&mut self, bind: &[IpAddr], node: &NodeAddresses) -> bool {
        let Some(workers) = self.workers.upgrade() else { return false };
        self.refused.retain(|ip| bind.contains(ip));
        for ip in bind {
            if self.bound.iter().any(|bound| bound.ip == *ip) {
                continue;
            }

            match self.bind(*ip, bind).await {
                Ok(()) => tracing::info!(address = %ip, "media use a new address of this machine"),
                Err(error) if self.refused.insert(*ip) => {
                    tracing::warn!(address = %ip, %error, "media cannot use a new address of this machine");
                }
                Err(_) => {}
            }
        }

        for (worker, addresses) in workers.iter().zip(&self.addresses) {
            let candidates = self.present(addresses, bind).candidates(node);
            *worker.candidates.write().unwrap_or_else(PoisonError::into_inner) = candidates.into();
        }
        true
    }

    /// Returns the sockets whose address the machine still has.
    fn present(&self, addresses: &WorkerAddresses, bind: &[IpAddr]) -> WorkerAddresses {
        let is_gone = |local: &SocketAddr| {
            !bind.is_empty() && !bind.contains(&local.ip()) && self.bound.iter().any(|bound| bound.ip == local.ip())
        };
        let udp = addresses.udp.iter().filter(|address| !is_gone(&address.local)).cloned().collect();
        let tcp = addresses.tcp.iter().filter(|address| !is_gone(address)).copied().collect();
        WorkerAddresses { udp, tcp }
    }

    /// Binds all workers to a new address. If they have as many as they may, it replaces one that is not in `wanted`.
    async fn bind(&mut self, ip: IpAddr, wanted: &[IpAddr]) -> io::Result<()> {
        let is_full = self.bound.len() >= SOCKETS_PER_WORKER_MAX;
        let gone = self.bound.iter().position(|bound| is_full && !wanted.contains(&bound.ip));
        if is_full && gone.is_none() {
            return Err(io::Error::other(format!("{SOCKETS_PER_WORKER_MAX} addresses are in use")));
        }

        let bind = |port: &UdpPort| {
            let first = BatchSocket::bind(SocketAddr::new(ip, port.number))?.with_feedback_socket();
            port.distribute(first, self.sinks.len(), &self.ports.steering)
        };
        let sockets = self.ports.udp.iter().map(bind).collect::<io::Result<Vec<_>>>()?;
        let listener = self.ports.tcp.map(|port| listen_at(SocketAddr::new(ip, port))).transpose()?;
        let gone = gone.map(|place| self.release(place));

        for (worker, socket) in sockets.into_iter().flat_map(|sockets| sockets.into_iter().enumerate()) {
            self.add_socket(worker, socket, gone).await;
        }

        let listener = listener.map(|listener| {
            let local = SocketAddr::new(ip, self.ports.tcp.unwrap_or_default());
            self.addresses.iter_mut().for_each(|worker| worker.tcp.push(local));
            tokio::spawn(accept(listener, Arc::clone(&self.sinks), Arc::clone(&self.ports.routes))).abort_handle()
        });
        self.bound.push(BoundAddress { ip, listener });

        Ok(())
    }

    /// Stops using an address that the machine no longer has, and returns it.
    fn release(&mut self, place: usize) -> IpAddr {
        let BoundAddress { ip, listener } = self.bound.remove(place);
        if let Some(listener) = listener {
            listener.abort();
        }
        for worker in &mut self.addresses {
            worker.udp.retain(|address| address.local.ip() != ip);
            worker.tcp.retain(|address| address.ip() != ip);
        }
        ip
    }

    /// Passes a socket, or a handle of another worker's, to a worker.
    async fn add_socket(&mut self, worker: usize, socket: BatchSocket, gone: Option<IpAddr>) {
        let local = socket.local();
        let replaces = gone.map(|ip| SocketAddr::new(ip, local.port()));
        self.addresses[worker].udp.extend((!socket.is_shared()).then_some(UdpAddress { local, external: None }));
        self.sinks[worker].put(ConnectionInput::Socket { socket, replaces }).await;
    }
}

#[cfg(test)]
mod tests {
    use crate::worker::{MediaConfig, MediaPlane, NodeAddresses, start};
    use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
    use std::time::Duration;

    fn loopback(host: u8) -> IpAddr {
        Ipv4Addr::new(127, 0, 0, host).into()
    }

    fn addresses(plane: &MediaPlane, tcp: bool) -> Vec<SocketAddr> {
        let candidates = (0..plane.worker_count()).flat_map(|worker| plane.candidates(worker).to_vec());
        candidates.filter(|candidate| candidate.tcp == tcp).map(|candidate| candidate.address).collect()
    }

    /// Whether a worker reads datagrams at this address: it passes requests for the TURN server to `requests`.
    async fn reaches(requests: &mut tokio::sync::mpsc::Receiver<crate::worker::TurnRequest>, to: SocketAddr) -> bool {
        let client = UdpSocket::bind("127.0.0.1:0").unwrap();
        // An Allocate request (RFC 8656 §7.1).
        let mut request = [0; 20];
        request[1] = 3;
        request[4..8].copy_from_slice(&0x2112_a442_u32.to_be_bytes());
        client.send_to(&request, to).unwrap();
        let received = tokio::time::timeout(Duration::from_secs(5), requests.recv()).await;
        received.is_ok_and(|request| request.is_some_and(|request| request.local == to))
    }

    #[tokio::test]
    async fn new_addresses_are_bound_at_all_workers_and_replace_those_that_are_gone() {
        follow_addresses(vec![0, 0]).await;
        follow_addresses(vec![0]).await;
    }

    async fn follow_addresses(udp_ports: Vec<u16>) {
        let (turn, mut requests) = tokio::sync::mpsc::channel(16);
        let config = MediaConfig { udp_ports, workers: 2, turn_requests: Some(turn), ..MediaConfig::default() };
        let (plane, mut updater, _events) = start(config).await.unwrap();
        let first = addresses(&plane, false);
        let node = NodeAddresses::default();

        for host in 2..=12 {
            assert!(updater.update(&[loopback(1), loopback(host)], &node).await);
            let expected = first.iter().flat_map(|own| [*own, SocketAddr::new(loopback(host), own.port())]);
            assert_eq!(addresses(&plane, false), expected.collect::<Vec<_>>());
            assert!(addresses(&plane, true).iter().any(|address| address.ip() == loopback(host)));
            assert!(reaches(&mut requests, SocketAddr::new(loopback(host), first[1].port())).await, "host {host}");
        }

        assert!(updater.update(&[loopback(12)], &node).await);
        assert!(addresses(&plane, false).iter().all(|address| address.ip() == loopback(12)));
        let tcp = addresses(&plane, true)[0];
        assert!(std::net::TcpStream::connect(tcp).is_ok());

        drop(plane);
        assert!(!updater.update(&[loopback(12)], &node).await);
    }
}
