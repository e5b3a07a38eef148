//! Finds the external addresses of the media sockets by STUN (RFC 8489 binding requests), for all sockets at once.

use crate::transport::stun_client::{binding_request, mapped_address};
use crate::worker::socket::{BatchSocket, Inbox, ReceiveBuffers};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

/// STUN servers used per socket; further ones are ignored.
const SERVERS_MAX: usize = 8;
/// Time limit for the responses of all servers to all sockets.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Polling interval of the sockets.
const STEP: Duration = Duration::from_millis(20);
/// Polls between two requests to one server: 500 ms, RFC 8489's first retransmission timeout.
const STEPS_PER_REQUEST: u32 = 25;

/// A binding request to one server, repeated until a response arrives.
struct BindingRequest {
    server: SocketAddr,
    bytes: [u8; 20],
    transaction: [u8; 12],
}

/// The requests of one socket and the first response.
struct SocketQuery<'a> {
    socket: &'a BatchSocket,
    requests: Vec<BindingRequest>,
    answer: Option<SocketAddr>,
}

impl<'a> SocketQuery<'a> {
    /// Prepares requests to every server of the socket's address family. Loopback sockets send none, because they have
    /// no external address.
    fn new(socket: &'a BatchSocket, servers: &[SocketAddr]) -> Self {
        let reachable = if socket.local().ip().is_loopback() { &[] } else { servers };
        let asked = reachable.iter().filter(|server| server.is_ipv4() == socket.is_ipv4()).take(SERVERS_MAX);
        let request = |server: &SocketAddr| {
            let (bytes, transaction) = binding_request();
            BindingRequest { server: *server, bytes, transaction }
        };
        Self { socket, requests: asked.map(request).collect(), answer: None }
    }

    fn is_open(&self) -> bool {
        self.answer.is_none() && !self.requests.is_empty()
    }

    fn send(&self) {
        for request in &self.requests {
            self.socket.send_one(request.server, &request.bytes);
        }
    }

    /// Processes the received responses; the first valid one counts.
    fn receive(&mut self, buffers: &mut ReceiveBuffers) {
        for index in 0..self.socket.receive(Inbox::Media, buffers) {
            let Some((from, datagram)) = buffers.datagram(index) else { continue };
            let asked = self.requests.iter().find(|request| request.server == from);
            if let Some(address) = asked.and_then(|request| mapped_address(datagram, &request.transaction)) {
                self.answer = self.answer.or(Some(address));
            }
        }
    }
}

/// Returns the external address of every socket of every worker, in order; `None` if no server of the address family
/// responds.
pub(crate) async fn external_addresses(
    workers: &[Vec<BatchSocket>],
    servers: &[SocketAddr],
) -> Vec<Vec<Option<SocketAddr>>> {
    query(workers, servers, RESPONSE_TIMEOUT).await
}

async fn query(workers: &[Vec<BatchSocket>], servers: &[SocketAddr], within: Duration) -> Vec<Vec<Option<SocketAddr>>> {
    let mut queries: Vec<SocketQuery<'_>> =
        workers.iter().flatten().map(|socket| SocketQuery::new(socket, servers)).collect();
    let mut buffers = ReceiveBuffers::new();
    for step in 0..u32::try_from(within.as_millis() / STEP.as_millis()).unwrap_or(u32::MAX) {
        if !queries.iter().any(SocketQuery::is_open) {
            break;
        }
        if step % STEPS_PER_REQUEST == 0 {
            queries.iter().filter(|query| query.is_open()).for_each(SocketQuery::send);
        }
        tokio::time::sleep(STEP).await;
        queries.iter_mut().filter(|query| query.is_open()).for_each(|query| query.receive(&mut buffers));
    }

    let mut answers = queries.into_iter().map(|query| query.answer);
    workers.iter().map(|sockets| answers.by_ref().take(sockets.len()).collect()).collect()
}

/// Returns the machine's present public addresses, at most one per family.
pub async fn external_ips(servers: &[SocketAddr]) -> Vec<IpAddr> {
    let any: [IpAddr; 2] = [Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
    // IPv6 may be switched off.
    let sockets = any.into_iter().filter_map(|ip| BatchSocket::bind(SocketAddr::new(ip, 0)).ok()).collect();
    let found = external_addresses(&[sockets], servers).await;
    found.into_iter().flatten().flatten().map(|address| address.ip()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::UdpSocket;

    fn any() -> BatchSocket {
        BatchSocket::bind("0.0.0.0:0".parse().unwrap()).unwrap()
    }

    /// Starts a STUN server that responds to one request with the external address 192.0.2.1:32853.
    fn server() -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        std::thread::spawn(move || {
            let mut request = [0; 100];
            let (_, from) = socket.recv_from(&mut request).unwrap();
            let mut answer = vec![0x01, 0x01, 0x00, 0x0c];
            answer.extend(&request[4..20]);
            answer.extend([0x00, 0x20, 0x00, 0x08, 0x00, 0x01, 0xa1, 0x47, 0xe1, 0x12, 0xa6, 0x43]);
            socket.send_to(&answer, from).unwrap();
        });

        address
    }

    #[tokio::test]
    async fn dead_stun_server_does_not_delay_another_ones_response() {
        let dead = UdpSocket::bind("127.0.0.1:0").unwrap();
        let servers = [dead.local_addr().unwrap(), server()];
        let workers = [vec![any()], Vec::new()];
        let answers = query(&workers, &servers, Duration::from_secs(60)).await;
        assert_eq!(answers, [vec![Some("192.0.2.1:32853".parse().unwrap())], vec![]]);
        let mut asked = [0; 100];
        assert_eq!(dead.recv_from(&mut asked).unwrap().0, 20);
    }

    #[tokio::test]
    async fn stun_time_limit_covers_all_sockets() {
        let dead = UdpSocket::bind("127.0.0.1:0").unwrap();
        let workers = [vec![any(), any()], vec![any()]];
        let servers = [dead.local_addr().unwrap(); 20];
        let asking = query(&workers, &servers, STEP * 3);
        let answers = tokio::time::timeout(Duration::from_secs(30), asking).await.unwrap();
        assert_eq!(answers, [vec![None, None], vec![None]]);
    }

    #[tokio::test]
    async fn stun_requests_need_a_server_of_the_sockets_family() {
        let dead = UdpSocket::bind("127.0.0.1:0").unwrap();
        dead.set_nonblocking(true).unwrap();
        let workers = [vec![BatchSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap(), any()]];
        let servers = [dead.local_addr().unwrap()];
        assert!(!SocketQuery::new(&workers[0][0], &servers).is_open());
        assert!(!SocketQuery::new(&workers[0][1], &["[2001:db8::1]:3478".parse().unwrap()]).is_open());
        assert!(SocketQuery::new(&workers[0][1], &servers).is_open());
    }
}
