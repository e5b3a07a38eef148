//! Messages between host, standby and witness about session checkpoints: one byte of version, then MessagePack with field
//! names. Nodes of earlier releases read and write the names in the `serde` attributes.

use crate::continuity::migration::wire::SessionTransfer;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_media::codec::{Candidate, IceCredentials};
use starling_media::id::TrackKey;
use starling_protocol::RoomName;
use starling_room_logic::{FencingTerm, Side};
use starling_runtime::blob::Blob;
use starling_runtime::requests;
use starling_runtime::service::{Service, Topic};
use std::collections::BTreeMap;

/// A term must end after the checkpoints that were sent before.
pub(crate) const CHECKPOINTS: Service = Service::new("checkpoints", Topic(0x0500)).ordered();

requests! {
    CHECKPOINTS;
    DiscardTerm("GiveUp") -> bool;
    Decide("Decide") -> Option<Side>;
}

/// Everything that the standby needs to continue one session with its connections.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SessionCheckpoint {
    pub session: SessionTransfer,
    /// The host's keys of the session's own and received tracks, by track sid.
    pub tracks: BTreeMap<String, TrackKey>,
}

/// Messages without a reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Cast {
    /// Host to standby: store this encoded [`SessionCheckpoint`] in place of the session's one with a lower `serial`.
    #[serde(rename = "Keep")]
    Store {
        room: RoomName,
        #[serde(rename = "pact")]
        term: FencingTerm,
        sid: String,
        serial: u64,
        #[serde(rename = "spare")]
        checkpoint: Blob,
        /// The server's ICE credentials of the session's connections, with which the client checks the standby.
        #[serde(default)]
        ice: Vec<IceCredentials>,
    },
    /// Host to standby: the session has ended; delete its checkpoint and the keys in it.
    Forget {
        room: RoomName,
        #[serde(rename = "pact")]
        term: u64,
        sid: String,
    },
    /// Standby to host: earlier checkpoints of the session are deleted. This one is stored, unless the standby has reached its
    /// limit for all checkpoints.
    #[serde(rename = "Kept")]
    Stored {
        room: RoomName,
        #[serde(rename = "pact")]
        term: u64,
        sid: String,
        serial: u64,
        /// The addresses at which the standby answers the client's checks.
        #[serde(default)]
        candidates: Vec<Candidate>,
    },
    /// Standby to host: the term has ended here, so its checkpoints are neither stored nor acknowledged.
    Refused { room: RoomName, term: u64 },
}

/// Host to standby: delete every checkpoint of this term. The answer is `false` once the standby has begun to use them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DiscardTerm {
    pub room: RoomName,
    #[serde(rename = "pact")]
    pub term: u64,
}

/// Host or standby to witness: which of the two continues the connections?
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Decide {
    pub host: MemberId,
    #[serde(rename = "pact")]
    pub term: u64,
    pub side: Side,
}
