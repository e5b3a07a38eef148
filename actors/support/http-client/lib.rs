//! TLS and HTTP clients that verify servers with the root certificates of this machine. The certificates are read at the first
//! handshake, so that plain HTTP works on a machine that has none, and HTTPS works as soon as they are installed.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::{CryptoProvider, aws_lc_rs, verify_tls12_signature, verify_tls13_signature};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// Variable with a file of root certificates that replace those of the system, as in OpenSSL.
const FILE_VARIABLE: &str = "SSL_CERT_FILE";
/// Variable with folders of such files.
const FOLDER_VARIABLE: &str = "SSL_CERT_DIR";

/// Reason why no server can be verified.
#[derive(Debug, thiserror::Error)]
pub enum RootsError {
    /// The system has no root certificates.
    #[error("this machine has no root certificates: install ca-certificates, or name a PEM file in {FILE_VARIABLE}")]
    NotInstalled,
    /// A variable replaces the root certificates of the system with none.
    #[error("{variable} is {path:?}, which has no root certificates ({reason}): correct or unset the variable")]
    Variable {
        /// `SSL_CERT_FILE` or `SSL_CERT_DIR`.
        variable: &'static str,
        /// Its value.
        path: String,
        /// The reason why it has no usable certificate.
        reason: String,
    },
}

/// Reads the root certificates of this machine.
///
/// # Errors
/// [`RootsError`] if there are none.
pub fn root_certificates() -> Result<RootCertStore, RootsError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if !roots.is_empty() {
        return Ok(roots);
    }

    let is_set = |variable| Some((variable, std::env::var_os(variable)?));
    let Some((variable, path)) = is_set(FILE_VARIABLE).or_else(|| is_set(FOLDER_VARIABLE)) else {
        return Err(RootsError::NotInstalled);
    };
    let reason = std::fs::File::open(&path).map_or_else(|error| error.to_string(), |_| "none in PEM format".to_owned());
    Err(RootsError::Variable { variable, path: Path::new(&path).display().to_string(), reason })
}

/// Configuration of a TLS client. Without root certificates, handshakes fail with the text of a [`RootsError`].
#[must_use]
pub fn tls_client() -> ClientConfig {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = Arc::new(MachineVerifier { provider: Arc::clone(&provider), loaded: OnceLock::new() });
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.expect("aws-lc-rs has cipher suites for TLS 1.2 and 1.3");
    builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth()
}

/// Builder of an HTTP client. reqwest's own builds no client without root certificates, not even for plain HTTP.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn http_client() -> reqwest::ClientBuilder {
    let mut tls = tls_client();
    tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    reqwest::Client::builder().tls_backend_preconfigured(tls)
}

/// The verifier of rustls, created at the first handshake at which the machine has root certificates.
#[derive(Debug)]
struct MachineVerifier {
    provider: Arc<CryptoProvider>,
    loaded: OnceLock<Arc<WebPkiServerVerifier>>,
}

impl MachineVerifier {
    fn verifier(&self) -> Result<&WebPkiServerVerifier, Error> {
        if let Some(verifier) = self.loaded.get() {
            return Ok(verifier);
        }
        // `Error::Other` would show the debug format of its cause.
        let roots = root_certificates().map_err(|error| Error::General(error.to_string()))?;
        let builder = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&self.provider));
        let verifier = builder.build().map_err(|error| Error::General(error.to_string()))?;
        Ok(self.loaded.get_or_init(|| verifier))
    }
}

impl ServerCertVerifier for MachineVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verifier()?.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
