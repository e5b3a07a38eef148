//! TLS client of the checks, which verifies a node or its proxy with the root certificates of this machine.

use starling_http_client::{RootsError, root_certificates, tls_client};
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::{InvalidDnsNameError, ServerName};

/// Reason why there is no trusted connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    #[error(transparent)]
    Roots(#[from] RootsError),
    #[error("{host:?} is not a valid DNS name or IP address")]
    Name { host: String, source: InvalidDnsNameError },
    #[error(transparent)]
    Handshake(#[from] std::io::Error),
}

/// Performs the TLS handshake with `host`, a DNS name or an IP address.
pub(crate) async fn secure(stream: TcpStream, host: &str) -> Result<TlsStream<TcpStream>, TlsError> {
    // The handshake would fail too, but as if the server were at fault.
    root_certificates()?;
    let name = ServerName::try_from(host.to_owned());
    let name = name.map_err(|source| TlsError::Name { host: host.to_owned(), source })?;
    Ok(TlsConnector::from(Arc::new(tls_client())).connect(name, stream).await?)
}
