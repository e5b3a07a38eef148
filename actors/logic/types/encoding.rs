//! Messages between nodes as bytes: a version, then MessagePack with field names, so that later versions can add fields.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use starling_cluster_types::BODY_BYTES_MAX;

/// Version of the encoding, the first byte of each message. Nodes refuse other versions. New fields need no new version.
pub const VERSION: u8 = 1;

/// Error of [`encode`] or [`decode`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The message has no bytes.
    #[error("message is empty")]
    Empty,
    /// The sender uses another version of the encoding.
    #[error("message has version {theirs}; this node reads version {VERSION}")]
    Version {
        /// Version that the sender uses.
        theirs: u8,
    },
    /// The message exceeds [`BODY_BYTES_MAX`].
    #[error("message of {bytes} bytes exceeds the limit of {BODY_BYTES_MAX}")]
    TooLarge {
        /// Bytes of the message.
        bytes: usize,
    },
    /// The message is damaged, or of a kind that this node does not have.
    #[error("message of version {VERSION} is unreadable: {0}")]
    Malformed(String),
}

/// Encodes a message.
///
/// # Errors
/// [`WireError::TooLarge`], and [`WireError::Malformed`] for a value that MessagePack cannot express.
pub fn encode<T: Serialize>(message: &T) -> Result<Bytes, WireError> {
    let mut bytes = vec![VERSION];
    rmp_serde::encode::write_named(&mut bytes, message).map_err(|error| WireError::Malformed(error.to_string()))?;
    if bytes.len() > BODY_BYTES_MAX {
        return Err(WireError::TooLarge { bytes: bytes.len() });
    }
    Ok(bytes.into())
}

/// Decodes a message.
///
/// # Errors
/// [`WireError`]
pub fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, WireError> {
    if body.len() > BODY_BYTES_MAX {
        return Err(WireError::TooLarge { bytes: body.len() });
    }
    let (version, message) = body.split_first().ok_or(WireError::Empty)?;
    if *version != VERSION {
        return Err(WireError::Version { theirs: *version });
    }
    rmp_serde::from_slice(message).map_err(|error| WireError::Malformed(error.to_string()))
}
