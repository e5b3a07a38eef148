//! Connects to an RTMP server for ffmpeg, which would resolve the name again and verify no certificate.

use starling_http_client::tls_client;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

trait Connection: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Connection for T {}

/// A connection to the server, and a port on loopback that leads to it.
pub(crate) struct Relay {
    listener: TcpListener,
    server: Box<dyn Connection>,
}

impl Relay {
    /// Connects to the first address that accepts, with TLS if there is a name to verify.
    pub(crate) async fn connect(addresses: &[SocketAddr], tls_name: Option<&str>) -> io::Result<Self> {
        let socket = TcpStream::connect(addresses).await?;
        socket.set_nodelay(true)?;
        let server: Box<dyn Connection> = match tls_name {
            Some(name) => {
                let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
                let connection = TlsConnector::from(Arc::new(tls_client())).connect(name, socket).await;
                Box::new(connection.map_err(|error| io::Error::other(format!("TLS has failed: {error}")))?)
            }
            None => Box::new(socket),
        };
        Ok(Self { listener: TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?, server })
    }

    pub(crate) fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves one connection.
    pub(crate) async fn run(self) -> io::Result<()> {
        let Self { listener, mut server } = self;
        let (mut local, _) = listener.accept().await?;
        drop(listener);
        local.set_nodelay(true)?;
        copy_bidirectional(&mut local, &mut server).await.map(drop)
    }
}
