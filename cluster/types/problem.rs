//! Problems that an operator has to solve. Unlike a fault, none takes its node out of service.

use serde::{Deserialize, Serialize};

/// A problem that a node has found in itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Problem {
    /// The node is alone, and none of its seeds accepts it.
    NoSeed,
    /// A seed accepts the node over TCP, but the node does not become a member.
    NoGossip,
    /// The machine no longer has the address that the node advertises.
    AddressLost,
    /// The data directory has no space left.
    DiskFull,
    /// The data directory cannot be written.
    DiskUnwritable,
    /// The bucket cannot be read.
    BucketUnreadable,
    /// The bucket does not exist, or cannot be written.
    BucketUnwritable,
    /// The bucket belongs to another cluster.
    ForeignBucket,
    /// The node has the role `transcode`, but no ffmpeg.
    NoFfmpeg,
    /// The node has not obtained a certificate for its domain.
    NoCertificate,
    /// The certificate should have been renewed.
    CertificateExpires,
    /// The registration with a telephone provider fails.
    NotRegistered,
    /// The configured capacity is too small for a single room.
    NoCapacity,
    /// Requests arrive through a proxy that is not in `trusted_proxies`.
    UnlistedProxy,
    /// A problem that only a later version has.
    #[serde(other)]
    Unknown,
}

impl Problem {
    /// The problems that this version detects.
    pub const ALL: [Self; 14] = [
        Self::NoSeed,
        Self::NoGossip,
        Self::AddressLost,
        Self::DiskFull,
        Self::DiskUnwritable,
        Self::BucketUnreadable,
        Self::BucketUnwritable,
        Self::ForeignBucket,
        Self::NoFfmpeg,
        Self::NoCertificate,
        Self::CertificateExpires,
        Self::NotRegistered,
        Self::NoCapacity,
        Self::UnlistedProxy,
    ];

    /// Name in gossip, metrics and the admin API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NoSeed => "no_seed",
            Self::NoGossip => "no_gossip",
            Self::AddressLost => "address_lost",
            Self::DiskFull => "disk_full",
            Self::DiskUnwritable => "disk_unwritable",
            Self::BucketUnreadable => "bucket_unreadable",
            Self::BucketUnwritable => "bucket_unwritable",
            Self::ForeignBucket => "foreign_bucket",
            Self::NoFfmpeg => "no_ffmpeg",
            Self::NoCertificate => "no_certificate",
            Self::CertificateExpires => "certificate_expires",
            Self::NotRegistered => "not_registered",
            Self::NoCapacity => "no_capacity",
            Self::UnlistedProxy => "unlisted_proxy",
            Self::Unknown => "unknown",
        }
    }
}
