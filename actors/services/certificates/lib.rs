//! The certificate of a node's HTTPS port: in files, or ordered by ACME (RFC 8555) and shared by all nodes.
//!
//! - `certificate`: a certificate with its private key
//! - `files`: a certificate in files, which are read again when they change
//! - `resolver`: the certificates that new connections use
//! - `issuer`: orders and renews the certificate of the cluster, and shares it
//! - `state`: decides which node orders a certificate, and `renewal` when; without I/O
//! - `renewal_info`: requests the renewal window that the certificate authority suggests
//! - `account`: the account at the certificate authority, which the nodes share
//! - `acme`: one order; `challenges` has the node's responses to its challenges
//! - `store`: the ordered certificate in the data directory
//! - `wire`: calls between the nodes

mod account;
mod acme;
mod certificate;
mod challenges;
mod files;
mod issuer;
mod renewal;
mod renewal_info;
mod resolver;
mod state;
mod store;
#[cfg(test)]
mod testing;
mod wire;

pub use account::ExternalAccount;
pub use acme::AcmeSettings;
pub use certificate::{Certificate, PemError, Validity, validity_of};
pub use files::{CertificateFiles, FileError};
pub use issuer::Issuer;
pub use resolver::Certificates;
pub use state::ChallengeKind;
