//! Calls between the nodes that share a certificate. Links between nodes are encrypted, so that they may carry its private
//! key.

use serde::{Deserialize, Serialize};
use starling_runtime::requests;
use starling_runtime::service::{RELAY, Service};

const CERTIFICATES: Service = Service::new("certificates", RELAY).in_group("Certificates");

requests! {
    CERTIFICATES;
    GetStatus("Status") -> Option<NodeStatus> as "Status" or "Unused";
    Challenge("Challenge") -> Receipt;
    Install("Install") -> Receipt;
}

/// Asks for the state of the node, because the caller needs a certificate or is renewing its own. A node that orders no certificate, or
/// another one, has none.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetStatus {
    /// What the caller orders.
    pub subject: Subject,
    /// Start of the validity of the caller's certificate, seconds of Unix time; 0 without one.
    pub issued_at: u64,
}

/// Gives the node a new certificate.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Install {
    /// What the caller has ordered.
    pub subject: Subject,
    pub certificate: PemCertificate,
    /// The account that has ordered it.
    pub account: Option<AccountRecord>,
}

/// The certificate that the nodes order. Those with other settings do not share theirs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subject {
    /// DNS names, sorted.
    pub domains: Vec<String>,
    /// Directory of the ACME server.
    pub acme_url: String,
}

/// Whether the node uses a challenge or a certificate.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Receipt {
    Done,
    /// The node does not order certificates, or another one.
    Unused,
}

/// What a node contributes to the choice of the node that orders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeStatus {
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
    /// Always true: 0.3.0 leaves an early renewal only to nodes that say so.
    pub joins_renewals: bool,
}

/// Challenge of a certificate authority for one domain. It may send its request to any node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Challenge {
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
pub(crate) struct PemCertificate(pub(crate) String);

impl std::fmt::Debug for PemCertificate {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("PemCertificate(…)")
    }
}

/// An account with its private key, as nodes store it and send it to each other.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AccountRecord {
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
