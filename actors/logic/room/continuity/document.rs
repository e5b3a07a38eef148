//! The room document, its records, and its changes.

use crate::calls::call_log::{CallLog, LoggedCall};
use crate::client_codecs::DisabledCodecs;
use crate::continuity::position::Cursor;
use crate::continuity::reliable_message::ReliableMessage;
use crate::settings::MediaSettings;
use crate::subrooms::record::{PartsRecord, RemoteRecord};
use crate::webhook::PendingWebhook;
use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_actor_types::calendar::millis;
use starling_actor_types::report::Attendance;
use starling_media_types::codec::{Codec, Kind};
use starling_media_types::id::TrackKey;
use starling_meeting::Record;
use starling_protocol::id::NodeId;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, Realm, RoomName};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// Time for which reliable messages are kept for clients that resume, also after a host failure. It is two seconds less than the
/// 30 s for which livekit-client recognises repeated messages, so that the application receives none twice.
pub(crate) const RELIABLE_TAIL_AGE: Duration = Duration::from_secs(28);
/// Reliable messages in one document. The oldest is dropped first.
pub(crate) const RELIABLE_CACHE_MESSAGES: usize = 2_048;
/// Payload bytes of reliable messages in one document. The oldest is dropped first.
pub(crate) const RELIABLE_CACHE_BYTES: usize = 8 * 1024 * 1024;
/// Nonces of user packets remembered per participant, to drop duplicates. The oldest is dropped first.
pub(crate) const NONCES_MAX: usize = 128;
/// Removed sessions that a document remembers, and as many that have left. The oldest is dropped first.
pub(crate) const REMOVED_MAX: usize = 128;
/// Sessions in one document. Further ones are dropped and counted.
pub const DOCUMENT_SESSIONS_MAX: usize = 20_000;

/// Everything of a room that outlives its host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Document {
    /// Everything that belongs to no participant.
    pub room: RoomRecord,
    /// By participant sid (`PA_…`).
    pub sessions: BTreeMap<String, SessionRecord>,
    /// Recent reliable messages, oldest first: replayed to clients that resume.
    #[serde(rename = "said")]
    pub reliable_messages: VecDeque<ReliableMessage>,
    /// All participants since the room began, by identity, for the room's report.
    pub attendances: BTreeMap<ParticipantIdentity, Attendance>,
    /// Records of the meeting page's features, by key.
    pub meeting: BTreeMap<String, Record>,
    /// Recent changes of the server API.
    pub calls: CallLog,
    /// In a replica: the host's version of the document. Of two replicas with the same epoch the later version counts.
    pub version: u64,
}

/// The room without its participants.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RoomRecord {
    /// `lk::Room`.
    pub room: Blob,
    /// Whether the room settings of a token were applied.
    pub is_settled: bool,
    /// Whether the webhook `room_started` still waits for the request that configures the room.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub start_is_unreported: bool,
    /// The side that has opened the room.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub realm: Option<Realm>,
    pub sif_trailer: Blob,
    /// Recordings of the room: `lk::EgressInfo` by `EG_…`.
    pub recordings: BTreeMap<String, Blob>,
    /// Ids of the recordings that ended last, oldest first. Another host's document may still have them.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub ended_recordings: VecDeque<String>,
    /// Ids of paused recordings.
    pub paused: BTreeSet<String>,
    /// Highest epoch of the room's recorders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recorder_epoch: Option<u32>,
    /// Recordings that start automatically: `lk::RoomEgress`.
    pub egress: Blob,
    /// Undelivered webhook events, oldest first.
    pub webhooks: Vec<PendingWebhook>,
    pub media: MediaSettings,
    /// Rooms to which participants are forwarded, by identity.
    pub forwards: BTreeMap<ParticipantIdentity, BTreeSet<RoomName>>,
    /// Dispatches of agents with their jobs: `lk::AgentDispatch` by `AD_…`.
    pub dispatches: BTreeMap<String, Blob>,
    /// Sids of agents that have to leave, because their dispatch was deleted.
    pub dismissed_agents: BTreeSet<String>,
    /// Identities that are being moved or forwarded here, and whether each takes one of the room's places.
    pub reservations: BTreeMap<ParticipantIdentity, bool>,
    /// Always true: without it, 0.3.0 takes the document's `calls` for incomplete.
    pub logs_calls: bool,
    /// Values of participants who have left with a token that lacks them, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omitted_values: Vec<OmittedValues>,
    /// Track sids of the microphones that automatic subscription leaves out.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub idle_microphones: BTreeSet<String>,
    /// Sids of the sessions that were last removed from the room, oldest first. Another host's document may still have them.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub removed: VecDeque<String>,
    /// Sids of the sessions that came from an earlier host and whose clients have left, oldest first.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub left: VecDeque<String>,
    /// The other parts of a large room.
    #[serde(skip_serializing_if = "PartsRecord::is_empty")]
    pub parts: PartsRecord,
}

/// Values of a participant who may join again, which its token lacks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct OmittedValues {
    pub identity: ParticipantIdentity,
    pub metadata: String,
    pub attributes: BTreeMap<String, String>,
    /// Tracks that the server has muted, without a response of the client.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unconfirmed_mutes: BTreeSet<TrackLabel>,
    /// Unix time at which they are dropped.
    pub until_ms: i64,
}

impl OmittedValues {
    pub(crate) fn bytes(&self) -> usize {
        let attributes: usize = self.attributes.iter().map(|(key, value)| key.len() + value.len()).sum();
        let mutes: usize = self.unconfirmed_mutes.iter().map(|label| size_of::<i32>() + label.name.len()).sum();
        self.identity.len() + self.metadata.len() + attributes + mutes
    }
}

/// One participant of the room.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SessionRecord {
    /// `lk::ParticipantInfo` as other participants see it.
    pub info: Blob,
    /// The current `lk::ParticipantPermission`.
    pub permission: Blob,
    pub is_dependent: bool,
    pub protocol: i32,
    pub auto_subscribe: bool,
    /// Cameras that automatic subscription covers; `None` = all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auto_subscribe_cameras: Option<usize>,
    /// Explicit subscription choices, by track sid.
    pub choices: BTreeMap<String, bool>,
    /// `lk::SubscriptionPermission`: which participants may receive this one's tracks.
    pub audience: Blob,
    /// Sequence number of the participant's last accepted reliable message.
    pub reliable_sequence: u32,
    /// Nonces of its recent messages.
    pub nonces: VecDeque<Blob>,
    /// The signal node: where its WebSocket ends, or ended last.
    #[serde(rename = "entry")]
    pub signal_node: Option<NodeId>,
    /// Data tracks and data blobs.
    pub data: DataRecord,
    /// The participants that it is told about.
    #[serde(skip_serializing_if = "Listing::is_viewer")]
    pub listing: Listing,
    /// In a large room: the keys of its tracks by sid, which stay the same at every host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub track_keys: BTreeMap<String, TrackKey>,
    /// A participant of another part of a large room. Of the other fields, it has only the handles in `data`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote: Option<Box<RemoteRecord>>,
    /// The end of the room's messages when the participant was admitted.
    #[serde(skip_serializing_if = "Cursor::is_empty")]
    pub admitted: Cursor,
    /// Unix time in milliseconds at which a guest left the waiting room.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admitted_ms: Option<i64>,
    /// Unix time in milliseconds at which the client fell behind with its messages, until it has caught up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behind_since_ms: Option<i64>,
    /// While messages wait for the client: the end of those that it was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held: Option<Cursor>,
    /// The part that its participant actor maintains.
    pub own: ParticipantRecord,
}

/// The reason for which other clients receive updates about a participant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Listing {
    /// The participant is hidden, or in the audience.
    Unlisted,
    /// The participant is one of the first `room.listed_max` viewers.
    #[default]
    Viewer,
    /// The participant is a publisher, a host or a service.
    Role,
    /// The participant has sent a data message from the audience.
    Message,
    /// The participant has changed its name, metadata or attributes in the audience.
    Attributes,
}

impl Listing {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    fn is_viewer(&self) -> bool {
        *self == Self::Viewer
    }
}

/// Data tracks and data blobs of a session. `info` describes the published tracks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DataRecord {
    /// Handle for subscribers of each published data track, by the publisher's own handle.
    pub handles: BTreeMap<u16, u16>,
    /// Sids of the data tracks that the participant receives.
    pub subscriptions: BTreeSet<String>,
    /// Whether the participant subscribes to every data track that it has not unsubscribed from.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub auto_subscribe: bool,
    /// Data tracks that the client explicitly subscribed to or unsubscribed from.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub choices: BTreeMap<String, bool>,
    /// `lk::DataBlob`.
    pub blobs: Vec<Blob>,
}

/// The part of a session that the participant actor maintains.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ParticipantRecord {
    /// Claims of the token with which the client joined.
    pub claims: Claims,
    /// Two connections (LiveKit protocol v0) or one (v1).
    pub is_dual: bool,
    /// Whether the server makes the offers of the primary connection.
    pub subscriber_primary: bool,
    /// Whether the client asks for adaptive streams.
    pub adaptive_stream: bool,
    /// The client's `lk::client_info::Sdk`.
    pub sdk: i32,
    /// The client's SDK follows its server to another address.
    #[serde(rename = "follows")]
    pub supports_migration: bool,
    /// The client cannot begin a new DTLS session, so it needs its connections at the next host although it resumes there.
    pub keeps_dtls_session: bool,
    /// The client sends to one address of the server for its whole session, as with WHIP and WHEP.
    #[serde(rename = "ends_with_move", skip_serializing_if = "std::ops::Not::not")]
    pub has_fixed_address: bool,
    /// Whether the client is Safari.
    pub is_safari: bool,
    /// Codecs that the client must not use.
    pub disabled_codecs: DisabledCodecs,
    /// Client and server open the data channels without messages.
    pub negotiates_channels: bool,
    /// How the client receives media.
    pub media: MediaSettings,
    /// Whether the server offers ICE-lite.
    pub ice_lite: bool,
    /// The client's choice whether congestion may pause its videos.
    pub allow_pause: Option<bool>,
    /// The greatest local preference of the ICE candidates that the client was sent.
    pub local_preference: u16,
    /// Whether a connection of the session was ever established.
    pub was_connected: bool,
    /// The sections of the last offer, for a client that needs the next offer before it sends its SyncState.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub offered_sections: String,
    /// Number of descriptions exchanged with the client.
    pub negotiations: u32,
    /// Number of requests from the client's WebSocket that were handled when this record was written.
    #[serde(rename = "taken")]
    pub handled_requests: u64,
    /// Announced and pending tracks.
    pub tracks: Vec<TrackRecord>,
    /// Tracks that the server has muted, without a response of the client so far.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unconfirmed_mutes: BTreeSet<TrackLabel>,
    /// `lk::UpdateTrackSettings`, by track sid.
    pub settings: BTreeMap<String, Blob>,
}

/// The properties by which a track is recognised when its client publishes it again, with another sid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TrackLabel {
    /// `lk::TrackSource`.
    source: i32,
    name: String,
}

impl TrackLabel {
    /// The label of a track.
    #[must_use]
    pub fn of(track: &lk::TrackInfo) -> Self {
        Self { source: track.source, name: track.name.clone() }
    }
}

/// One published track.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrackRecord {
    /// `lk::TrackInfo`, with the track's sid.
    pub info: Blob,
    /// `lk::AddTrackRequest`.
    pub request: Blob,
    /// Audio or video.
    pub kind: Kind,
    /// Whether other participants were notified of the track.
    pub is_announced: bool,
    /// Codecs that the publisher may send, most preferred first, each with its fmtp.
    pub codecs: Vec<(Codec, String)>,
}

/// A difference between two versions of a document.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// Replaces the room's own record.
    Room(Box<RoomRecord>),
    /// Adds or replaces a session.
    Session { sid: String, record: Box<SessionRecord> },
    /// A participant has left.
    #[serde(rename = "Gone")]
    SessionEnded { sid: String },
    /// A reliable message was accepted. Its sequence and nonce are recorded for its sender.
    #[serde(rename = "Said")]
    ReliableMessage(Box<ReliableMessage>),
    /// A message was accepted that is never replayed: only its sequence and nonce are recorded. For a change of the server API,
    /// `sid` is empty and `call` is logged.
    #[serde(rename = "Heard")]
    SequenceUsed {
        sid: String,
        sequence: u32,
        nonce: Blob,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        call: Option<Box<LoggedCall>>,
    },
    /// Entries for the room's report, which replace earlier ones of the same identities.
    #[serde(rename = "Attended")]
    Attendances(Vec<Attendance>),
    /// Changed records of the meeting page; `None` for removed ones.
    Meeting(BTreeMap<String, Option<Record>>),
    /// The whole document, where too much changed at once.
    #[serde(rename = "Whole")]
    Document(Box<Document>),
}

impl Document {
    /// Applies a change.
    pub fn apply(&mut self, change: Change) {
        if let Some((sid, sequence, nonce)) = change.used_sequence()
            && let Some(session) = self.sessions.get_mut(sid)
        {
            session.record_message(sequence, nonce);
        }

        match change {
            Change::Room(record) => self.room = *record,
            Change::Session { sid, record } => {
                if self.sessions.len() < DOCUMENT_SESSIONS_MAX || self.sessions.contains_key(&sid) {
                    self.sessions.insert(sid, *record);
                } else {
                    metrics::counter!("starling_rooms_document_sessions_dropped_total").increment(1);
                }
            }
            Change::SessionEnded { sid } => {
                self.sessions.remove(&sid);
            }
            Change::ReliableMessage(message) => {
                let mut bytes = self.reliable_messages.iter().map(|kept| kept.payload.len()).sum();
                retain(&mut self.reliable_messages, &mut bytes, *message, |_| {});
            }
            Change::SequenceUsed { call: Some(call), .. } => self.calls.push(*call),
            Change::SequenceUsed { call: None, .. } => {}
            Change::Attendances(people) => {
                // The host limits the number of attendances.
                self.attendances.extend(people.into_iter().map(|person| (person.identity.clone(), person)));
            }
            Change::Meeting(records) => {
                for (key, record) in records {
                    match record {
                        Some(record) => self.meeting.insert(key, record),
                        None => self.meeting.remove(&key),
                    };
                }
            }
            Change::Document(document) => *self = *document,
        }
    }
}

impl Change {
    /// Sender, sequence number and nonce of the message that this change records.
    pub(crate) fn used_sequence(&self) -> Option<(&str, u32, &Blob)> {
        match self {
            Self::ReliableMessage(message) => Some((&message.sender, message.sequence, &message.nonce)),
            Self::SequenceUsed { sid, sequence, nonce, call: None } => Some((sid, *sequence, nonce)),
            _ => None,
        }
    }
}

impl SessionRecord {
    /// Records sequence and nonce of an accepted message of this participant.
    pub fn record_message(&mut self, sequence: u32, nonce: &Blob) {
        if self.remote.is_some() {
            return;
        }
        self.reliable_sequence = self.reliable_sequence.max(sequence);
        record_nonce(&mut self.nonces, nonce);
    }
}

/// Records a nonce. Returns whether it is new; an empty one always is. Beyond `NONCES_MAX` the oldest is dropped.
pub(crate) fn record_nonce(nonces: &mut VecDeque<Blob>, nonce: &Blob) -> bool {
    if nonce.is_empty() {
        return true;
    }
    if nonces.contains(nonce) {
        return false;
    }

    nonces.push_back(nonce.clone());
    if nonces.len() > NONCES_MAX {
        nonces.pop_front();
    }
    true
}

/// Appends a reliable message to `tail`, whose payloads have `bytes`, and drops messages that are too old or exceed the limits.
/// Passes each of them to `dropped`. Ages are relative to the appended message, so that replicas drop the same
/// messages at another time.
pub(crate) fn retain(
    tail: &mut VecDeque<ReliableMessage>,
    bytes: &mut usize,
    message: ReliableMessage,
    mut dropped: impl FnMut(&ReliableMessage),
) {
    let oldest_ms = message.at_ms.saturating_sub(millis(RELIABLE_TAIL_AGE));
    *bytes += message.payload.len();
    tail.push_back(message);

    let is_over = |tail: &VecDeque<ReliableMessage>, bytes: usize| {
        tail.len() > RELIABLE_CACHE_MESSAGES || bytes > RELIABLE_CACHE_BYTES
    };
    while let Some(first) = tail.front().filter(|first| first.at_ms < oldest_ms || is_over(tail, *bytes)) {
        *bytes -= first.payload.len();
        dropped(first);
        tail.pop_front();
    }
}

/// The readable messages of a record.
pub(crate) fn read_all<M: prost::Message + Default>(blobs: &BTreeMap<String, Blob>) -> BTreeMap<String, M> {
    blobs.iter().filter_map(|(id, blob)| Some((id.clone(), blob.read().ok()?))).collect()
}
