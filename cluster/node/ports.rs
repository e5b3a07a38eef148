//! The cluster port: UDP and TCP with the same number.

use super::error::JoinError;
use crate::limits::PORT_ATTEMPTS;
use socket2::SockRef;
use std::io;
use std::net::SocketAddr;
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
    /// Opens both sockets; port 0 chooses a number that is free for both.
    pub(super) async fn open(listen: SocketAddr, advertise: Option<SocketAddr>) -> Result<Self, JoinError> {
        if advertise.is_none() && listen.ip().is_unspecified() {
            return Err(JoinError::NoAddress { listen });
        }

        let (udp, tcp) = bind_both(listen).await.map_err(|error| JoinError::Port { listen, error })?;
        let opened = udp.local_addr().map_err(|error| JoinError::Port { listen, error })?;
        let mut address = advertise.unwrap_or(opened);
        if address.port() == 0 {
            address.set_port(opened.port());
        }

        Ok(Self { udp, tcp, address })
    }
}

async fn bind_both(listen: SocketAddr) -> io::Result<(UdpSocket, TcpListener)> {
    let mut attempts = if listen.port() == 0 { PORT_ATTEMPTS } else { 1 };
    loop {
        attempts -= 1;
        let udp = UdpSocket::bind(listen).await?;
        match TcpListener::bind(udp.local_addr()?).await {
            Ok(tcp) => {
                SockRef::from(&tcp).listen(BACKLOG)?;
                return Ok((udp, tcp));
            }
            Err(error) if attempts == 0 => return Err(error),
            // The number is free for UDP only; try another one.
            Err(_) => {}
        }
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
        let ports = Ports::open(address("127.0.0.1:0"), Some(address("127.0.0.9:0"))).await.expect("opens");
        let port = ports.udp.local_addr().expect("bound").port();
        assert_eq!(ports.tcp.local_addr().expect("bound").port(), port);
        assert_eq!(ports.address, SocketAddr::new(address("127.0.0.9:0").ip(), port));
    }

    #[tokio::test]
    async fn an_error_names_the_port_in_use() {
        let ports = Ports::open(address("127.0.0.1:0"), None).await.expect("opens");
        let error = Ports::open(ports.address, None).await.expect_err("the port is in use");
        assert!(error.to_string().contains(&ports.address.to_string()), "{error}");
    }

    #[tokio::test]
    async fn an_unspecified_address_needs_an_advertised_one() {
        let error =
            Ports::open(address("0.0.0.0:0"), None).await.expect_err("an unspecified address cannot be advertised");
        assert!(matches!(error, JoinError::NoAddress { .. }));
    }
}
