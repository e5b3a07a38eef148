//! Errors of a transport.

use super::limits;
use crate::codec::Channel;

/// Creating a certificate failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot create a dtls certificate: {0}")]
pub struct CertificateError(pub(super) String);

/// An SRTP or SRTCP packet could not be encrypted or decrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SrtpError {
    /// The DTLS handshake is not complete.
    #[error("srtp packet before the dtls handshake was complete")]
    NotConnected,
    /// The packet is shorter than header and tag.
    #[error("packet of {0} bytes is too short for srtp")]
    TooShort(usize),
    /// The packet was received before, or is older than the replay window.
    #[error("packet was received before or is older than the replay window")]
    Replayed,
    /// The authentication tag does not match.
    #[error("packet fails authentication")]
    Unauthenticated,
    /// The SRTCP packet is not encrypted, which DTLS-SRTP never negotiates.
    #[error("srtcp packet is not encrypted")]
    NotEncrypted,
    /// No SRTCP index is left: 2³¹ packets were sent with this key (RFC 3711 §9.2), or the remaining indices are
    /// reserved for a checkpoint.
    #[error("no srtcp index is left")]
    IndexUsedUp,
}

/// A data channel message was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendDataError {
    /// The channel is not open.
    #[error("data channel {} is not open", .0.label())]
    NotOpen(Channel),
    /// The message is larger than the limit.
    #[error("message of {size} bytes exceeds {} bytes", limits::MAX_MESSAGE)]
    TooLarge {
        /// Size in bytes.
        size: usize,
    },
    /// The channel's send buffer is full. On an unreliable channel the message counts as lost.
    #[error("data channel {} has more than {limit} bytes waiting", channel.label())]
    Full {
        /// The channel.
        channel: Channel,
        /// Its limit in bytes.
        limit: usize,
    },
    /// rtc-sctp refused the message.
    #[error("sctp refused the message")]
    Refused,
}

/// An exported state cannot be imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// The state was written by another version.
    #[error("transport state has version {found}, this node reads version {expected}")]
    Version {
        /// Version of the state.
        found: u16,
        /// Version that this node reads.
        expected: u16,
    },
    /// A value is out of range; the text names it.
    #[error("transport state has an invalid {0}")]
    Invalid(&'static str),
}
