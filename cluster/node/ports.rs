//! The cluster port: UDP and TCP with the same number.

use super::error::JoinError;
use crate::limits::PORT_ATTEMPTS;
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use tokio::net::{TcpListener, UdpSocket};

/// Connections that may wait to be accepted. All members of a large cluster connect to a new node at once.
const BACKLOG: i32 = 4_096;

/// Both sockets, and the address at which other nodes reach them.
#[derive(Debug)]
pub(super) struct Ports {
    pub(super) udp: UdpSocket,
    pub(super) tcp: TcpListener,
    pub(super) address: SocketAddr,
}

impl Ports {
    /// Opens both sockets; port 0 chooses a number that is free for both. `[::]` stands for all addresses of both families, as far
    /// as the machine has them.
    pub(super) fn open(listen: SocketAddr, advertise: Option<SocketAddr>) -> Result<Self, JoinError> {
        if advertise.is_none() && listen.ip().is_unspecified() {
            return Err(JoinError::NoAddress { listen });
        }

        let bound = match bind_both(listen) {
            Err(error) if listen.ip() == Ipv6Addr::UNSPECIFIED && error.kind() != io::ErrorKind::AddrInUse => {
                bind_both(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), listen.port()))
            }
            bound => bound,
        };

        let (udp, tcp) = bound.map_err(|error| JoinError::Port { listen, error })?;
        let opened = udp.local_addr().map_err(|error| JoinError::Port { listen, error })?;
        let mut address = advertise.unwrap_or(opened);
        if address.port() == 0 {
            address.set_port(opened.port());
        }

        Ok(Self { udp, tcp, address })
    }
}

fn bind_both(listen: SocketAddr) -> io::Result<(UdpSocket, TcpListener)> {
    let mut attempts = if listen.port() == 0 { PORT_ATTEMPTS } else { 1 };
    loop {
        attempts -= 1;
        let udp = UdpSocket::from_std(bind(listen, Type::DGRAM)?.into())?;
        match bind(udp.local_addr()?, Type::STREAM).and_then(|tcp| tcp.listen(BACKLOG).map(|()| tcp)) {
            Ok(tcp) => return Ok((udp, TcpListener::from_std(tcp.into())?)),
            Err(error) if attempts == 0 => return Err(error),
            // The number is free for UDP only; try another one.
            Err(_) => {}
        }
    }
}

/// On Linux, such an IPv6 socket also sends to plain IPv4 addresses.
fn bind(address: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), kind, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(kind == Type::STREAM)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// A sender's address in the form that it advertises: an IPv6 socket reports IPv4 addresses as mapped ones.
pub(super) fn canonical(address: SocketAddr) -> SocketAddr {
    match address.ip().to_canonical() {
        ip if ip.is_ipv4() => SocketAddr::new(ip, address.port()),
        _ => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("address")
    }

    #[tokio::test]
    async fn port_0_opens_one_number_for_udp_and_tcp() {
        let ports = Ports::open(address("127.0.0.1:0"), Some(address("127.0.0.9:0"))).expect("opens");
        let port = ports.udp.local_addr().expect("bound").port();
        assert_eq!(ports.tcp.local_addr().expect("bound").port(), port);
        assert_eq!(ports.address, SocketAddr::new(address("127.0.0.9:0").ip(), port));
    }

    #[tokio::test]
    async fn an_error_names_the_port_in_use() {
        let ports = Ports::open(address("127.0.0.1:0"), None).expect("opens");
        let error = Ports::open(ports.address, None).expect_err("the port is in use");
        assert!(error.to_string().contains(&ports.address.to_string()), "{error}");
    }

    #[tokio::test]
    async fn an_unspecified_address_needs_an_advertised_one() {
        let error = Ports::open(address("0.0.0.0:0"), None).expect_err("an unspecified address cannot be advertised");
        assert!(matches!(error, JoinError::NoAddress { .. }));
    }
}
