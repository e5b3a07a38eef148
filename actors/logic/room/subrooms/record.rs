//! Records about the other parts of a large room, in messages and in the room document.

use crate::continuity::document::Listing;
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::{Codec, Kind};
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::Quality;
use starling_meeting::TokenFacts;
use std::collections::BTreeMap;

/// A participant as the other parts of its room know it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RemoteRecord {
    /// Id of the subroom with its session; empty for the root.
    pub home: String,
    /// The node that receives its tracks, if it has any.
    pub node: Option<MemberId>,
    /// Its part has moved, but the former host still receives its tracks.
    pub is_arriving: bool,
    /// `lk::ParticipantInfo`.
    pub info: Blob,
    pub listing: Listing,
    pub is_dependent: bool,
    pub is_concealed: bool,
    pub waits: bool,
    pub is_host: bool,
    /// Also in `token`, which released nodes lack.
    pub may_record: bool,
    #[serde(skip_serializing_if = "TokenFacts::is_empty")]
    pub token: TokenFacts,
    /// `lk::SubscriptionPermission`.
    pub audience: Blob,
    /// Quality and score of its connection.
    pub quality: Option<(Quality, f32)>,
    pub tracks: Vec<RemoteTrack>,
    /// `lk::DataBlob`.
    pub blobs: Vec<Blob>,
}

/// A published track. Its description is in the participant's info.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoteTrack {
    pub sid: String,
    /// The same at all nodes.
    pub key: TrackKey,
    pub kind: Kind,
    pub codecs: Vec<(Codec, String)>,
    /// Whether the root leaves this microphone out of automatic subscription.
    pub is_idle: bool,
}

/// The part of a room's record that only large rooms have.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartsRecord {
    /// Of a root: its subrooms by id.
    pub subrooms: BTreeMap<String, SubroomRecord>,
    /// Of a subroom: a random number that tells it from an earlier one with the same name.
    pub instance: u64,
    /// Of a subroom: participants and publishers of the whole room, and whether it is recorded.
    pub counted: (usize, usize, bool),
    /// Of a root: whether it has ever had a subroom, whose webhooks can outlast that subroom.
    pub has_grown: bool,
}

impl PartsRecord {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A subroom in the document of its root.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SubroomRecord {
    /// The region whose clients it takes.
    pub region: String,
    /// Its host when it last attached.
    pub node: Option<MemberId>,
    /// Its [`PartsRecord::instance`].
    pub instance: u64,
}
