//! Calls between the nodes that share a certificate. Links between nodes are encrypted, so that they may carry its private
//! key.

use serde::{Deserialize, Serialize};

/// Call from the node that orders a certificate, or that needs one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateCall {
    /// Asks for the state of the node, because the caller needs a certificate or is renewing its own; answered by
    /// [`CertificateAnswer::Status`].
    Status {
        /// What the caller orders.
        subject: Subject,
        /// Start of the validity of the caller's certificate, seconds of Unix time; 0 without one.
        issued_at: u64,
    },
    /// The certificate authority may send this challenge to any node.
    Challenge(Challenge),
    /// Use this certificate.
    Install {
        /// What the caller has ordered.
        subject: Subject,
        /// The certificate.
        certificate: PemCertificate,
        /// The account that has ordered it.
        account: Option<AccountRecord>,
    },
}

/// The certificate that the nodes order. Those with other settings do not share theirs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// DNS names, sorted.
    pub domains: Vec<String>,
    /// Directory of the ACME server.
    pub acme_url: String,
}

/// Answer to a [`CertificateCall`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateAnswer {
    /// State of a node that orders the same certificate.
    Status(NodeStatus),
    /// The challenge or certificate is in use.
    Done,
    /// The node does not order certificates, or another one.
    Unused,
}

/// What a node contributes to the choice of the node that orders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeStatus {
    /// Whether the node is ordering.
    pub is_ordering: bool,
    /// Failed orders since the last certificate.
    pub failures: u32,
    /// Time since the last failure, milliseconds.
    pub failed_ms_ago: u64,
    /// The node's certificate, if it is newer than the caller's.
    pub certificate: Option<PemCertificate>,
    /// The node's account, if it has one.
    pub account: Option<AccountRecord>,
    /// Whether the node renews a certificate when another node does. Older versions wait for the last third of its validity.
    pub joins_renewals: bool,
}

/// Challenge of a certificate authority for one domain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Challenge {
    /// The domain.
    pub domain: String,
    /// Last part of the requested path.
    pub token: String,
    /// Response to an HTTP challenge. The certificate for a TLS challenge has its hash.
    pub key_authorization: String,
}

/// A private key and its certificate with the issuers, in PEM format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PemCertificate(pub(crate) String);

impl std::fmt::Debug for PemCertificate {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("PemCertificate(…)")
    }
}

/// An account with its private key, as nodes store it and send it to each other.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountRecord {
    pub(crate) acme_url: String,
    pub(crate) email: String,
    /// Id of the external account's key; empty without a binding.
    #[serde(default)]
    pub(crate) key_id: String,
    /// `AccountCredentials` of instant-acme, which cannot be cloned.
    pub(crate) credentials: serde_json::Value,
}

impl std::fmt::Debug for AccountRecord {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("AccountRecord(…)")
    }
}

/// A [`CertificateCall`] as one of the calls that `relay::wire::Call` in `actors/node` lists.
#[derive(Serialize)]
pub(crate) enum NodeCall<'a> {
    Certificates { call: &'a CertificateCall },
}
