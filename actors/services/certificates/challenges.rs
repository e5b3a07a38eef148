//! Challenges that the certificate authority may send to this node.

use crate::wire::Challenge;
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;
use tokio_rustls::rustls::sign::CertifiedKey;

/// Most stored challenges: one for each domain of a certificate.
const CHALLENGES_MAX: usize = 100;

/// The last challenge for each domain.
#[derive(Debug, Default)]
pub(crate) struct Challenges(BTreeMap<String, (Challenge, Arc<CertifiedKey>)>);

impl Challenges {
    /// Stores a challenge. Its certificate has a hash of the key authorization (RFC 8737 §3).
    pub(crate) fn add(&mut self, challenge: Challenge) {
        let hash = Sha256::digest(challenge.key_authorization.as_bytes());
        match certified_key(&challenge.domain, &hash) {
            Ok(certified) => {
                if self.0.len() >= CHALLENGES_MAX {
                    self.0.clear();
                }
                self.0.insert(challenge.domain.to_ascii_lowercase(), (challenge, Arc::new(certified)));
            }
            Err(error) => tracing::warn!(domain = challenge.domain, %error, "cannot answer a challenge"),
        }
    }

    /// Certificate for a TLS challenge.
    pub(crate) fn certificate(&self, domain: &str) -> Option<Arc<CertifiedKey>> {
        self.0.get(&domain.to_ascii_lowercase()).map(|(_, certified)| Arc::clone(certified))
    }

    /// Response to an HTTP challenge.
    pub(crate) fn response(&self, token: &str) -> Option<String> {
        let found = self.0.values().find(|(challenge, _)| challenge.token == token);
        found.map(|(challenge, _)| challenge.key_authorization.clone())
    }
}

/// Self-signed certificate for one domain, whose critical extension has the hash.
fn certified_key(domain: &str, hash: &[u8]) -> Result<CertifiedKey, ChallengeError> {
    let key = KeyPair::generate()?;
    let mut parameters = CertificateParams::new([domain.to_owned()])?;
    parameters.custom_extensions = vec![CustomExtension::new_acme_identifier(hash)];
    let chain = vec![parameters.self_signed(&key)?.der().clone()];
    let key = PrivatePkcs8KeyDer::from(key.serialize_der());
    // `CertifiedKey::from_der` would refuse the extension.
    Ok(CertifiedKey::new(chain, aws_lc_rs::default_provider().key_provider.load_private_key(key.into())?))
}

/// Reason why there is no certificate for a challenge.
#[derive(Debug, thiserror::Error)]
enum ChallengeError {
    #[error(transparent)]
    Certificate(#[from] rcgen::Error),
    #[error(transparent)]
    Key(#[from] tokio_rustls::rustls::Error),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_challenge_of_each_domain_is_answered() {
        let mut challenges = Challenges::default();
        for (domain, token) in [("a.example.org", "1"), ("b.example.org", "2"), ("a.example.org", "3")] {
            let key_authorization = format!("{token}.thumbprint");
            challenges.add(Challenge { domain: domain.into(), token: token.into(), key_authorization });
        }
        assert!(challenges.certificate("A.example.org").is_some());
        assert!(challenges.certificate("c.example.org").is_none());
        assert_eq!(challenges.response("1"), None);
        assert_eq!(challenges.response("2").as_deref(), Some("2.thumbprint"));
        assert_eq!(challenges.response("3").as_deref(), Some("3.thumbprint"));
    }
}
