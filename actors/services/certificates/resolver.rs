//! The certificates that new TLS connections use.

use crate::certificate::{Certificate, Validity};
use crate::challenges::Challenges;
use crate::wire::Challenge;
use parking_lot::RwLock;
use std::sync::Arc;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;

/// Application protocol of TURN over TLS (RFC 7443), which shares the port.
const TURN_PROTOCOL: &[u8] = b"stun.turn";
/// Application protocol of TLS challenges (RFC 8737 §4).
const CHALLENGE_PROTOCOL: &[u8] = b"acme-tls/1";

/// The node's certificate, and its responses to challenges of a certificate authority. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Certificates(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    current: RwLock<Option<Certificate>>,
    challenges: RwLock<Challenges>,
}

impl Certificates {
    /// Uses this certificate for new connections.
    pub fn set(&self, certificate: Certificate) {
        let Validity { start, end } = certificate.validity;
        metrics::gauge!("starling_tls_certificate_lifetime_seconds").set(end.saturating_sub(start).as_secs_f64());
        metrics::gauge!("starling_tls_certificate_expiry_seconds").set(end.as_secs_f64());
        *self.0.current.write() = Some(certificate);
    }

    /// The certificate, if there is one.
    #[must_use]
    pub fn current(&self) -> Option<Certificate> {
        self.0.current.read().clone()
    }

    /// Response to an HTTP challenge of the certificate authority (RFC 8555 §8.3).
    #[must_use]
    pub fn challenge_response(&self, token: &str) -> Option<String> {
        self.0.challenges.read().response(token)
    }

    pub(crate) fn add_challenge(&self, challenge: Challenge) {
        self.0.challenges.write().add(challenge);
    }

    /// Configuration of a server for HTTP/2, HTTP/1.1 and TURN over TLS 1.2 and 1.3.
    #[must_use]
    pub fn server_config(&self) -> ServerConfig {
        let mut server = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("aws-lc-rs supports TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(self.clone()));
        server.alpn_protocols =
            vec![b"h2".to_vec(), b"http/1.1".to_vec(), TURN_PROTOCOL.to_vec(), CHALLENGE_PROTOCOL.to_vec()];
        server
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if hello.alpn().is_some_and(|mut protocols| protocols.any(|protocol| protocol == CHALLENGE_PROTOCOL)) {
            let challenges = self.0.challenges.read();
            return challenges.certificate(hello.server_name()?);
        }
        Some(self.current()?.key)
    }
}
