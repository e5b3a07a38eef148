//! Certificates for tests.

use rcgen::{CertificateParams, KeyPair};
use std::time::{Duration, SystemTime};

/// A self-signed certificate and its private key as PEM. `start` is Unix time.
pub(crate) fn self_signed(domains: &[&str], start: Duration, seconds: u64) -> (String, String) {
    let names: Vec<String> = domains.iter().map(|&name| name.to_owned()).collect();
    let mut parameters = CertificateParams::new(names).expect("DNS names");
    parameters.not_before = (SystemTime::UNIX_EPOCH + start).into();
    parameters.not_after = (SystemTime::UNIX_EPOCH + start + Duration::from_secs(seconds)).into();
    let key = KeyPair::generate().expect("key pair");
    (parameters.self_signed(&key).expect("certificate").pem(), key.serialize_pem())
}
