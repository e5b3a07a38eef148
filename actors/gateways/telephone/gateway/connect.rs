//! Opens a connection to a SIP server, with the names and the client certificate of its provider.

use super::Gateway;
use crate::settings::Provider;
use starling_http_client::tls_client;
use starling_protocol::livekit::SipTransport;
use starling_sip::{Peer, Transport, Uri};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::spawn_blocking;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{AlertDescription, CertificateError, Error as TlsError};

/// Each name costs a handshake.
const TRUNK_NAMES_MAX: usize = 8;

pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

impl Gateway {
    /// A route often names a server by its IP address or by a name of its own, while the certificate has only the provider's.
    pub(super) async fn connect(&self, to: &Peer) -> io::Result<Box<dyn Stream>> {
        if to.transport == Transport::Tcp {
            return Ok(Box::new(self.open_tcp(to.address).await?));
        }

        let provider = self.provider_of(to);
        let mut config = tls_client();
        // The files are read each time, so that a renewed certificate needs no restart.
        if let Some(files) = provider.and_then(Provider::certificate_files) {
            spawn_blocking(move || files.load()).await?.map_err(io::Error::other)?.present_in(&mut config);
        }
        let connector = TlsConnector::from(Arc::new(config));

        let mut first_error = None;
        for name in self.names(to, provider) {
            match connector.connect(name, self.open_tcp(to.address).await?).await {
                Ok(stream) => return Ok(Box::new(stream)),
                Err(error) if is_wrong_name(&error) => drop(first_error.get_or_insert(error)),
                Err(error) => return Err(error),
            }
        }
        Err(first_error.unwrap_or_else(|| io::ErrorKind::InvalidInput.into()))
    }

    fn provider_of(&self, peer: &Peer) -> Option<&Provider> {
        let has_name = |provider: &&Provider| provider.next_hop().is_some_and(|uri| uri.host == peer.name);
        let by_name = self.shared.routing.settings.providers.iter().filter(has_name);
        let mut all = by_name.chain(self.providers_at(peer.source.ip())).chain(self.providers_at(peer.address.ip()));
        all.find(|provider| provider.transport == Transport::Tls)
    }

    /// The names of which the server's certificate must have one. An inbound trunk has none, so those of the outbound ones count.
    fn names(&self, peer: &Peer, provider: Option<&Provider>) -> Vec<ServerName<'static>> {
        let mut servers = Vec::from_iter(provider.and_then(Provider::next_hop));
        if servers.is_empty() && peer.name.is_empty() {
            let table = self.shared.routing.registry.table();
            let secure = table.outbound().filter(|trunk| trunk.transport() == SipTransport::Tls);
            let hosts: BTreeSet<&str> = secure.map(|trunk| trunk.address.as_str()).collect();
            servers.extend(hosts.into_iter().filter_map(Uri::of_server).take(TRUNK_NAMES_MAX));
        }

        let texts = [peer.name.as_str()].into_iter().chain(servers.iter().map(Uri::bare_host));
        let mut names: Vec<ServerName<'static>> = texts.filter_map(|text| text.to_owned().try_into().ok()).collect();
        names.push(peer.address.ip().into());
        names.dedup();
        names
    }

    async fn open_tcp(&self, to: SocketAddr) -> io::Result<TcpStream> {
        let socket = if self.bound.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.bind(SocketAddr::new(self.bound.ip(), 0))?;
        socket.set_nodelay(true)?;
        socket.connect(to).await
    }
}

fn tls_error(error: &io::Error) -> Option<&TlsError> {
    error.get_ref()?.downcast_ref()
}

fn is_wrong_name(error: &io::Error) -> bool {
    use CertificateError::{NotValidForName, NotValidForNameContext};
    matches!(tls_error(error), Some(TlsError::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })))
}

/// The error of a connection, with the remedy if the server refuses this node. Asterisk refuses a certificate by closing the
/// connection after the handshake, which `is_unanswered_tls` stands for.
pub(super) fn explain(error: &io::Error, is_unanswered_tls: bool) -> String {
    use AlertDescription::{
        BadCertificate, CertificateExpired, CertificateRequired, CertificateUnknown, HandshakeFailure, UnknownCA,
    };
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    let hint = match tls_error(error) {
        Some(TlsError::AlertReceived(CertificateRequired)) => "the server wants a client certificate: set",
        Some(TlsError::AlertReceived(HandshakeFailure)) => "the server may want a client certificate: check",
        Some(TlsError::AlertReceived(BadCertificate | CertificateExpired | CertificateUnknown | UnknownCA)) => {
            "the server refuses the client certificate: check"
        }
        None if is_unanswered_tls && matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) => {
            "the server has closed it without an answer, and may want another client certificate: check"
        }
        _ => return error.to_string(),
    };
    format!("{hint} the provider's cert_file and key_file ({error})")
}
