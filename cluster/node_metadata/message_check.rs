//! Checks a chitchat message before chitchat parses it. Pure.
//!
//! chitchat accepts everything that it can parse: a delta about this very process overwrites its own state, versions
//! out of order fail its assertions, and only the datagram's size limits a message. The format is that of chitchat
//! 0.11, whose version is pinned.

use crate::limits::{
    METADATA_DELTA_BYTES_MAX, METADATA_KEY_BYTES_MAX, METADATA_NODES_MAX, METADATA_OPERATIONS_MAX,
    METADATA_VALUE_BYTES_MAX,
};
use crate::member::MemberId;

// A message begins with the magic number, the version of the format, and its type.
pub(super) const MAGIC: u16 = 45_139;
pub(super) const VERSION: u8 = 0;
const SYN: u8 = 0;
const SYN_ACK: u8 = 1;
pub(super) const ACK: u8 = 2;
const BAD_CLUSTER: u8 = 3;
// Types of the blocks that make up a delta.
pub(super) const BLOCK_END: u8 = 0;
const BLOCK_COMPRESSED: u8 = 1;
pub(super) const BLOCK_PLAIN: u8 = 2;
// Types of the operations in a delta: the next ones are about this node; set a key; raise the highest version.
pub(super) const OPERATION_NODE: u8 = 0;
pub(super) const OPERATION_KEY: u8 = 1;
const OPERATION_MAX_VERSION: u8 = 2;
/// Longest id of a node or cluster in a message, bytes; those of Starling are far shorter.
const ID_BYTES_MAX: usize = 256;
/// Length of heartbeat, garbage-collected version, and version.
pub(super) const NODE_DIGEST_BYTES: usize = 3 * 8;
/// Highest status of a value (set, deleted, deleted after a while); chitchat refuses others.
const STATUS_MAX: u8 = 2;

/// Reasons why a message is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MessageError {
    /// Not a message of chitchat 0.11, or one that would fail its assertions.
    #[error("not a chitchat message")]
    Malformed,
    /// The message contains metadata of this very process, which only this process may write.
    #[error("contains this node's own metadata")]
    OwnState,
    /// More nodes, keys or bytes than the limits allow.
    #[error("exceeds a limit")]
    TooLarge,
}

impl MessageError {
    /// Label of the error in metrics.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Malformed => "facts_malformed",
            Self::OwnState => "facts_own_state",
            Self::TooLarge => "facts_too_large",
        }
    }
}

/// Checks a whole message that was received by `me`.
///
/// # Errors
/// [`MessageError`] when chitchat must not receive the message.
pub fn check(message: &[u8], me: &MemberId) -> Result<(), MessageError> {
    let mut reader = Reader(message);
    if reader.u16()? != MAGIC || reader.u8()? != VERSION {
        return Err(MessageError::Malformed);
    }

    match reader.u8()? {
        SYN => {
            digest(&mut reader)?;
            reader.text(ID_BYTES_MAX)?;
            Ok(())
        }
        SYN_ACK => {
            digest(&mut reader)?;
            delta(&mut reader, me)
        }
        ACK => delta(&mut reader, me),
        BAD_CLUSTER => Ok(()),
        _ => Err(MessageError::Malformed),
    }
}

/// Removes the nodes that fail `keep` from the digest of a message, given their ids and generations.
///
/// chitchat adds every node that a digest names, and names it for minutes. Where nodes join more often than that, each
/// would pass the ended ones on to the next, and digests would grow without limit.
pub(super) fn retain_in_digest(message: Vec<u8>, keep: impl Fn(&str, u64) -> bool) -> Result<Vec<u8>, MessageError> {
    let mut reader = Reader(&message);
    let header = reader.array::<4>()?;
    if !matches!(header[3], SYN | SYN_ACK) {
        return Ok(message);
    }

    let mut count = 0_u16;
    let mut kept = Vec::with_capacity(message.len());
    for _ in 0..reader.u16()? {
        let rest = reader.0;
        let (node_id, generation) = reader.node()?;
        reader.take(NODE_DIGEST_BYTES)?;
        if keep(node_id, generation) {
            kept.extend_from_slice(&rest[..rest.len() - reader.0.len()]);
            count += 1;
        }
    }

    Ok([&header[..], &count.to_le_bytes(), &kept, reader.0].concat())
}

fn digest(reader: &mut Reader<'_>) -> Result<(), MessageError> {
    let nodes = usize::from(reader.u16()?);
    if nodes > METADATA_NODES_MAX {
        return Err(MessageError::TooLarge);
    }
    for _ in 0..nodes {
        reader.node()?;
        reader.take(NODE_DIGEST_BYTES)?;
    }
    Ok(())
}

/// Joins the blocks of a delta, decompressed, and checks the operations in them.
fn delta(reader: &mut Reader<'_>, me: &MemberId) -> Result<(), MessageError> {
    let mut plain = Vec::new();
    loop {
        match reader.u8()? {
            BLOCK_END => break,
            BLOCK_COMPRESSED => {
                let length = usize::from(reader.u16()?);
                let block = zstd::bulk::decompress(reader.take(length)?, usize::from(u16::MAX));
                plain.extend_from_slice(&block.map_err(|_| MessageError::Malformed)?);
            }
            BLOCK_PLAIN => {
                let length = usize::from(reader.u16()?);
                plain.extend_from_slice(reader.take(length)?);
            }
            _ => return Err(MessageError::Malformed),
        }

        if plain.len() > METADATA_DELTA_BYTES_MAX {
            return Err(MessageError::TooLarge);
        }
    }

    operations(&mut Reader(&plain), me)
}

/// Checks the operations of a delta. The versions of a node's keys must increase, as chitchat asserts.
fn operations(reader: &mut Reader<'_>, me: &MemberId) -> Result<(), MessageError> {
    let mut nodes = 0;
    let mut operations = 0;

    // Highest version so far of the node whose operations are being read.
    let mut version: Option<u64> = None;
    while !reader.0.is_empty() {
        match reader.u8()? {
            OPERATION_NODE => {
                let (node_id, generation) = reader.node()?;
                if node_id == me.node_id.as_str() && generation == me.boot_id.number() {
                    return Err(MessageError::OwnState);
                }
                reader.take(2 * 8)?;
                nodes += 1;
                version = Some(0);
            }
            OPERATION_KEY => {
                reader.text(METADATA_KEY_BYTES_MAX)?;
                reader.text(METADATA_VALUE_BYTES_MAX)?;
                let key_version = reader.u64()?;
                if reader.u8()? > STATUS_MAX || version.is_none_or(|highest| key_version <= highest) {
                    return Err(MessageError::Malformed);
                }
                version = Some(key_version);
            }
            OPERATION_MAX_VERSION => {
                let key_version = reader.u64()?;
                if version.is_none_or(|highest| key_version < highest) {
                    return Err(MessageError::Malformed);
                }
                version = Some(key_version);
            }
            _ => return Err(MessageError::Malformed),
        }

        operations += 1;
        if nodes > METADATA_NODES_MAX || operations > METADATA_OPERATIONS_MAX {
            return Err(MessageError::TooLarge);
        }
    }

    Ok(())
}

/// The unread rest of a message. Reads beyond its end fail.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], MessageError> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(MessageError::Malformed)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], MessageError> {
        let taken = self.take(N)?;
        taken.try_into().map_err(|_| MessageError::Malformed)
    }

    fn u8(&mut self) -> Result<u8, MessageError> {
        self.array().map(u8::from_le_bytes)
    }

    fn u16(&mut self) -> Result<u16, MessageError> {
        self.array().map(u16::from_le_bytes)
    }

    fn u64(&mut self) -> Result<u64, MessageError> {
        self.array().map(u64::from_le_bytes)
    }

    fn text(&mut self, bytes_max: usize) -> Result<&'a str, MessageError> {
        let length = usize::from(self.u16()?);
        if length > bytes_max {
            return Err(MessageError::TooLarge);
        }
        std::str::from_utf8(self.take(length)?).map_err(|_| MessageError::Malformed)
    }

    /// Reads a node's id and generation, and skips its address.
    fn node(&mut self) -> Result<(&'a str, u64), MessageError> {
        let node_id = self.text(ID_BYTES_MAX)?;
        let generation = self.u64()?;
        let address_bytes = match self.u8()? {
            4 => 4,
            6 => 16,
            _ => return Err(MessageError::Malformed),
        };
        self.take(address_bytes)?;
        self.u16()?;

        Ok((node_id, generation))
    }
}
