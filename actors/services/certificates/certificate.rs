//! A certificate with its issuers and private key, as PEM files have them.

use crate::renewal::Issued;
use instant_acme::CertificateIdentifier;
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, Der, PrivateKeyDer};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ClientConfig, Error, InconsistentKeys};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;

/// A certificate that a TLS server or client can use.
#[derive(Clone)]
pub struct Certificate {
    pub(crate) key: Arc<CertifiedKey>,
    /// Start and end of its validity, Unix time.
    pub(crate) validity: Validity,
    /// DNS names, sorted.
    pub(crate) domains: Vec<String>,
}

/// Time in which a certificate is valid, as Unix time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Validity {
    /// First valid moment.
    pub start: Duration,
    /// Last valid moment.
    pub end: Duration,
}

impl std::fmt::Debug for Certificate {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { key: _, validity, domains } = self;
        formatter.debug_struct("Certificate").field("validity", validity).field("domains", domains).finish()
    }
}

/// Reason why a certificate and a private key cannot be used together. It has no part of the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// The chain has no certificate, or a damaged one.
    #[error("it has no certificate in PEM format (-----BEGIN CERTIFICATE-----), or a damaged one")]
    Chain,
    /// There is no private key, or a damaged one.
    #[error("it has no private key in PEM format (-----BEGIN PRIVATE KEY-----), or one with a password")]
    Key,
    /// The private key belongs to another certificate.
    #[error(
        "the private key does not belong to the first certificate: the file has to begin with the certificate of this \
         server, and continue with those of its issuers"
    )]
    Mismatch,
}

impl Certificate {
    /// Parses the certificate with its issuers, and its private key.
    ///
    /// # Errors
    /// [`PemError`].
    pub fn from_pem(chain: &str, key: &str) -> Result<Self, PemError> {
        let chain: Vec<CertificateDer<'static>> =
            CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>().map_err(|_| PemError::Chain)?;
        let first = chain.first().ok_or(PemError::Chain)?;
        let (_, parsed) = X509Certificate::from_der(first).map_err(|_| PemError::Chain)?;
        let validity = validity(&parsed);
        let domains = domains(&parsed);
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| PemError::Key)?;
        let provider = aws_lc_rs::default_provider();
        let key = provider.key_provider.load_private_key(key).map_err(|_| PemError::Key)?;
        let key = CertifiedKey::new(chain, key);
        match key.keys_match() {
            Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => {}
            Err(Error::InconsistentKeys(_)) => return Err(PemError::Mismatch),
            Err(_) => return Err(PemError::Chain),
        }

        Ok(Self { key: Arc::new(key), validity, domains })
    }

    /// DNS names, sorted.
    #[must_use]
    pub fn domains(&self) -> &[String] {
        &self.domains
    }

    /// Time in which the certificate is valid.
    #[must_use]
    pub fn validity(&self) -> Validity {
        self.validity
    }

    /// Has a client present this certificate to servers that ask for one.
    pub fn present_in(&self, client: &mut ClientConfig) {
        client.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(&self.key)));
    }

    pub(crate) fn issued(&self) -> Issued {
        let hash = Sha256::digest(self.key.cert.first().map_or(&[][..], |first| first));
        Issued { validity: self.validity, fingerprint: u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) }
    }

    /// Name of the certificate in ARI (RFC 9773 §4.1); `None` if it has no authority key identifier.
    pub(crate) fn identifier(&self) -> Option<CertificateIdentifier<'static>> {
        let (_, parsed) = X509Certificate::from_der(self.key.cert.first()?).ok()?;
        let authority = parsed.extensions().iter().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref(),
            _ => None,
        })?;
        Some(CertificateIdentifier::new(Der::from(authority.0), Der::from(parsed.raw_serial())).into_owned())
    }
}

/// Time in which a certificate in DER format is valid; `None` if it is damaged.
#[must_use]
pub fn validity_of(certificate: &[u8]) -> Option<Validity> {
    X509Certificate::from_der(certificate).ok().map(|(_, parsed)| validity(&parsed))
}

fn validity(certificate: &X509Certificate<'_>) -> Validity {
    let time = |seconds: i64| Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
    let validity = certificate.validity();
    Validity { start: time(validity.not_before.timestamp()), end: time(validity.not_after.timestamp()) }
}

fn domains(certificate: &X509Certificate<'_>) -> Vec<String> {
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|names| &names.value.general_names);
    let mut domains: Vec<String> = names
        .filter_map(|name| match name {
            GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
            _ => None,
        })
        .collect();
    domains.sort();

    domains
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::self_signed;

    #[test]
    fn certificate_has_its_names_and_validity() {
        let (chain, key) = self_signed(&["b.example.org", "a.example.org"], Duration::from_secs(1_000), 90);
        let certificate = Certificate::from_pem(&chain, &key).expect("certificate");
        assert_eq!(certificate.domains, ["a.example.org", "b.example.org"]);
        let start = Duration::from_secs(1_000);
        assert_eq!(certificate.validity, Validity { start, end: start + Duration::from_secs(90) });
        assert_eq!(validity_of(&certificate.key.cert[0]), Some(certificate.validity));
        assert_eq!(validity_of(b"no certificate"), None);
        let shown = format!("{certificate:?}");
        assert!(!shown.contains("key"), "{shown}");
    }

    #[test]
    fn wrong_files_are_refused_with_the_cause() {
        let (chain, key) = self_signed(&["a.example.org"], Duration::ZERO, 90);
        let (other_chain, other_key) = self_signed(&["a.example.org"], Duration::ZERO, 90);
        let damaged = chain.replace("MII", "!!!");
        let cases = [
            (String::new(), &key, PemError::Chain),
            (key.clone(), &key, PemError::Chain),
            (damaged, &key, PemError::Chain),
            (chain.clone(), &chain, PemError::Key),
            (chain.clone(), &other_key, PemError::Mismatch),
            (other_chain + &chain, &key, PemError::Mismatch),
        ];

        for (chain, key, expected) in cases {
            assert_eq!(Certificate::from_pem(&chain, key).map(drop), Err(expected));
        }
    }
}
