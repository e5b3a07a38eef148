//! Greeting and answer, which two nodes exchange after both have proved the cluster key. Length-prefixed MessagePack;
//! the receiver limits the length.

use crate::limits;
use crate::member::MemberId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// Range of link protocol versions that this software supports. Version 1 is a session of ractor_cluster, whose pings
/// cannot be switched off. Version 2 sends the envelopes in plain frames, and lets links rest.
pub const PROTOCOL: ProtocolRange = ProtocolRange { oldest: 1, newest: 2 };
/// The versions without ractor_cluster.
pub(crate) const ONLY_FRAMES: ProtocolRange = ProtocolRange { oldest: 2, ..PROTOCOL };

/// A range of protocol versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtocolRange {
    /// The oldest supported version.
    pub oldest: u16,
    /// The newest supported version.
    pub newest: u16,
}

impl ProtocolRange {
    /// True if both ranges have a version in common.
    #[must_use]
    pub fn overlaps(self, other: Self) -> bool {
        self.oldest <= other.newest && other.oldest <= self.newest
    }

    /// The versions with which to answer a node that offers these.
    pub(crate) fn for_link(self, needs_frames: bool) -> Self {
        let wanted = if needs_frames { PROTOCOL.newest } else { PROTOCOL.oldest };
        Self { oldest: PROTOCOL.oldest, newest: wanted.min(self.newest).max(self.oldest) }
    }

    /// True if a link whose answer has this range carries plain frames.
    pub(crate) fn has_frames(self) -> bool {
        self.newest >= 2
    }
}

/// Purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Requests the list of members before joining; the connection ends with the answer.
    Join,
    /// Becomes the link between two members.
    Link,
}

/// Introduction of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// Protocol versions that it supports.
    pub protocol: ProtocolRange,
    /// Name of its cluster.
    pub cluster: String,
    /// The node's process.
    pub member: MemberId,
    /// Address at which other nodes reach it.
    pub address: SocketAddr,
    /// Its wall clock, milliseconds since the epoch.
    pub unix_ms: u64,
    /// Version of its software.
    pub version: String,
    /// Purpose of the connection.
    pub purpose: Purpose,
}

/// Reasons why a node with the cluster key is refused. The names of the variants are part of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The nodes belong to different clusters.
    #[error("this is cluster {name:?}")]
    OtherCluster {
        /// Name of the refusing cluster.
        name: String,
    },
    /// The nodes have no protocol version in common.
    #[error("no protocol version in common: it supports {} to {}", supported.oldest, supported.newest)]
    ProtocolVersion {
        /// Versions that the refusing node supports.
        supported: ProtocolRange,
    },
    /// The clocks differ by more than [`limits::CLOCK_SKEW_MS_MAX`].
    #[error("clocks differ by {ms} ms, more than {} ms", limits::CLOCK_SKEW_MS_MAX)]
    ClockOff {
        /// Milliseconds that the greeting node's clock is ahead (positive) or behind.
        ms: i64,
    },
    /// Another running process has this node id.
    #[error("node id is in use at {address}")]
    DuplicateNodeId {
        /// Address of that process.
        address: SocketAddr,
    },
    /// The greeting node is no member, or not yet.
    #[error("not a member here, or not yet")]
    NotAMember,
    /// The refusing node has the greater session name, and therefore dials this link itself.
    #[error("the refusing node dials this link")]
    #[serde(rename = "OtherWay")]
    RefuserDials,
}

/// Answer to a greeting. The names of the variants are part of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The node is accepted.
    Accepted {
        /// Introduction of the answering node.
        greeting: Greeting,
        /// Living members, for a joining node; at most [`limits::WELCOME_MEMBERS_MAX`].
        members: Vec<(MemberId, SocketAddr)>,
    },
    /// The node is refused.
    Refused(Refusal),
}

/// Reasons why a greeting or an answer cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum GreetingError {
    /// Longer than the limit.
    #[error("greeting of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge { bytes: usize, limit: usize },
    /// Not the expected MessagePack structure.
    #[error("greeting cannot be decoded: {0}")]
    Malformed(String),
}

/// Bytes of the length prefix.
pub(crate) const LENGTH_BYTES: usize = 4;

/// Encodes a value, with its length first.
pub(crate) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let body = rmp_serde::to_vec(value).expect("these types always have a MessagePack form");
    let length = u32::try_from(body.len()).expect("names of nodes and clusters are short");
    let mut wire = length.to_be_bytes().to_vec();
    wire.extend_from_slice(&body);
    wire
}

/// Decodes the length prefix and checks it before memory is allocated.
pub(crate) fn length(prefix: [u8; LENGTH_BYTES], limit: usize) -> Result<usize, GreetingError> {
    let bytes = u32::from_be_bytes(prefix) as usize;
    if bytes > limit { Err(GreetingError::TooLarge { bytes, limit }) } else { Ok(bytes) }
}

/// Decodes the bytes after the length prefix.
pub(crate) fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, GreetingError> {
    rmp_serde::from_slice(body).map_err(|error| GreetingError::Malformed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::testing::{greeting, member};
    use proptest::prelude::*;

    #[test]
    fn a_greeting_is_decoded_and_fits_the_limit() {
        let greeting = greeting("ND_a", 7);
        let wire = encode(&greeting);
        let (prefix, body) = wire.split_at(LENGTH_BYTES);
        let prefix = prefix.try_into().expect("four bytes");
        assert_eq!(length(prefix, limits::GREETING_BYTES_MAX), Ok(body.len()));
        assert_eq!(decode(body), Ok(greeting));
    }

    #[test]
    fn only_current_nodes_of_a_large_cluster_use_plain_frames() {
        let released = ProtocolRange { oldest: 1, newest: 1 };
        assert_eq!([released.for_link(false), released.for_link(true), PROTOCOL.for_link(false)], [released; 3]);
        assert!(PROTOCOL.for_link(true).has_frames());
    }

    /// Fields are encoded by position: with an added or moved field, released nodes would refuse every link.
    #[test]
    fn greetings_equal_those_of_released_nodes() {
        let protocol = ProtocolRange { oldest: 1, newest: 1 };
        assert!(PROTOCOL.overlaps(protocol) && !protocol.has_frames());
        let greeting = |node, boot| Greeting { protocol, ..greeting(node, boot) };
        let answer = Answer::Accepted {
            greeting: greeting("ND_a", 7),
            members: vec![(member("ND_b", 8), ([10, 0, 0, 2], 7946).into())],
        };
        let refusal = Answer::Refused(Refusal::DuplicateNodeId { address: ([10, 0, 0, 2], 7946).into() });

        assert_eq!(
            hex::encode(encode(&greeting("ND_a", 7))),
            "0000002d97920101a4626c756592a44e445f610781a2563492940a000001cd1f0ace000f4240a5302e312e30a44c696e6b"
        );
        assert_eq!(
            hex::encode(encode(&answer)),
            "0000004e81a841636365707465649297920101a4626c756592a44e445f610781a2563492940a000001cd1f0ace000f4240a5302e312e30a44c696e6b919292a44e445f620881a2563492940a000002cd1f0a"
        );
        assert_eq!(
            hex::encode(encode(&refusal)),
            "0000002881a75265667573656481af4475706c69636174654e6f646549649181a2563492940a000002cd1f0a"
        );
    }

    #[test]
    fn the_largest_welcome_fits_its_limit() {
        let one =
            (member(&"n".repeat(64), u64::MAX), "[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535".parse().unwrap());
        let members = vec![one; limits::WELCOME_MEMBERS_MAX];
        let wire = encode(&Answer::Accepted { greeting: greeting("ND_a", 7), members });
        assert!(wire.len() <= limits::WELCOME_BYTES_MAX, "{} bytes", wire.len());
    }

    #[test]
    fn a_greeting_above_the_limit_is_refused_by_its_length() {
        let limit = limits::GREETING_BYTES_MAX;
        let bytes = u32::MAX as usize;
        assert_eq!(length([0xff; LENGTH_BYTES], limit), Err(GreetingError::TooLarge { bytes, limit }));
    }

    proptest! {
        #[test]
        fn random_bytes_do_not_panic_the_decoder(bytes in proptest::collection::vec(any::<u8>(), 0..512)) {
            let _ = decode::<Greeting>(&bytes);
            let _ = decode::<Answer>(&bytes);
        }
    }
}
