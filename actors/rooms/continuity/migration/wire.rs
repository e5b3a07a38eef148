//! Messages between the source and the target of a room's migration: one byte of version, then MessagePack with field names.
//! Nodes of earlier releases read and write the names in the `serde` attributes.

use crate::session::Successor;
use serde::{Deserialize, Serialize};
use starling_media::codec::{Codec, ExtensionIds, SendSection};
use starling_media::id::{PeerId, TrackKey};
use starling_media::sdp::{Answerer, LocalTransport, Offerer, PublishedTrack};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::continuity::wire::LateMessage;
use starling_runtime::blob::Blob;
use starling_runtime::requests;
use starling_runtime::service::{Service, Topic};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

/// Its casts are [`Cast`]s.
pub(crate) const MIGRATION: Service = Service::new("migration", Topic(0x0400));

requests! {
    MIGRATION;
    AwaitRoom("Expect") -> bool;
    ImportSessions("Hand") -> Option<Vec<String>>;
    FindSuccessors("Successors") -> Vec<Successor>;
}

/// Source to target: does the room run there? The target waits a moment for the room to start.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AwaitRoom {
    pub room: RoomName,
    pub epoch: Epoch,
}

/// Source to target: continue these sessions. The answer has the sids of those that the target continues, or is `None` if the room has not
/// taken the batch.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ImportSessions {
    pub room: RoomName,
    pub epoch: Epoch,
    #[serde(rename = "handed")]
    pub batch: Box<TransferBatch>,
}

/// Former host to new host, after a takeover: which of these sessions wait for their WebSockets there? Without an answer the clients resume.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FindSuccessors {
    pub room: RoomName,
    pub sids: Vec<String>,
}

/// Messages without a reply. Peers have the ids that the source gave them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Cast {
    /// Source to target: datagrams that clients sent to the source's address.
    FromClients(Vec<Datagram>),
    /// Target to source: datagrams for clients that still use the source's address.
    ToClients(Vec<Datagram>),
}

/// A datagram that the source relays between a client and the target.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Datagram {
    pub peer: PeerId,
    /// The client's address; `None` in datagrams to clients.
    pub remote: Option<SocketAddr>,
    pub payload: Blob,
}

/// Sessions of one room, with the state that the room document does not contain.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TransferBatch {
    /// The source's keys of the room's announced tracks, by track sid.
    pub tracks: BTreeMap<String, TrackKey>,
    pub sessions: Vec<SessionTransfer>,
    /// Data messages that the source received after the last version of the document.
    pub late: Vec<LateMessage>,
}

/// One session.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SessionTransfer {
    pub sid: String,
    /// Secret by which the client's WebSocket finds the session at the target.
    pub ticket: u64,
    /// Open data channels to the client, as indices into [`starling_room_logic::continuity::wire::CHANNELS`].
    #[serde(rename = "open")]
    pub open_channels: Vec<u8>,
    pub publisher: PeerTransfer,
    pub answerer: Answerer,
    pub remote_ufrag: Option<String>,
    pub subscriber: Option<SubscriberTransfer>,
    pub tracks: Vec<TrackTransfer>,
    /// `lk::AddTrackRequest`s that wait until the track with the same cid ends.
    #[serde(rename = "queued")]
    pub queued_tracks: Vec<Blob>,
    pub subscriptions: BTreeMap<String, SubscriptionTransfer>,
    pub sections: (ExtensionIds, Vec<SendSection>),
    /// A negotiation was scheduled at the source.
    #[serde(rename = "negotiates")]
    pub is_negotiation_due: bool,
    /// Number of descriptions exchanged with the client.
    #[serde(default)]
    pub negotiations: u32,
    /// Time since the checkpoint was made. `None` in a migration. With a checkpoint the source is gone, so no datagrams are
    /// relayed.
    #[serde(default, rename = "age")]
    pub checkpoint_age: Option<Duration>,
    /// Whether the source relays the datagrams for the whole session. The target has this in the record.
    #[serde(skip)]
    pub has_fixed_address: bool,
}

/// One WebRTC connection of a session.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PeerTransfer {
    pub peer: PeerId,
    pub local: LocalTransport,
    pub connected: bool,
    /// ICE username fragments of earlier generations. A client in the middle of a resume names one in its SyncState.
    #[serde(default)]
    pub earlier_ufrags: VecDeque<String>,
    /// State that the source's media worker exported.
    pub state: Blob,
}

/// The connection on which the server makes the offers (LiveKit protocol v0).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SubscriberTransfer {
    pub peer: PeerTransfer,
    pub offerer: Offerer,
    pub offer_id: u32,
    /// The client has not answered the last offer.
    #[serde(rename = "is_offered")]
    pub is_offer_pending: bool,
}

/// One track that the participant publishes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TrackTransfer {
    pub key: TrackKey,
    /// `lk::TrackInfo`.
    pub info: Blob,
    /// `lk::AddTrackRequest`.
    pub request: Blob,
    pub published: PublishedTrack,
    pub sections: BTreeMap<String, Vec<(Codec, String)>>,
    pub announced: bool,
    pub layers: BTreeMap<u8, u32>,
    pub codecs: Vec<(Codec, String)>,
}

/// One track that the participant receives.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SubscriptionTransfer {
    #[serde(rename = "placed")]
    pub has_section: bool,
    pub codec: String,
    pub ssrcs: (u32, u32),
    #[serde(rename = "refused")]
    pub is_unsupported: bool,
}

impl SessionTransfer {
    pub fn peers(&self) -> impl Iterator<Item = &PeerTransfer> {
        std::iter::once(&self.publisher).chain(self.subscriber.as_ref().map(|subscriber| &subscriber.peer))
    }

    pub fn peers_mut(&mut self) -> impl Iterator<Item = &mut PeerTransfer> {
        std::iter::once(&mut self.publisher).chain(self.subscriber.as_mut().map(|subscriber| &mut subscriber.peer))
    }

    /// Approximate encoded size.
    pub fn estimated_bytes(&self) -> usize {
        /// Bytes of a session without the workers' state, and of each track or section.
        const BASE: usize = 4_096;
        let states: usize = self.peers().map(|peer| peer.state.len()).sum();
        let parts = 2 * self.tracks.len() + 2 * self.subscriptions.len() + self.sections.1.len();
        BASE * (1 + parts) + states
    }
}

/// Timeout for the room to start at the target. Otherwise all clients resume.
pub(crate) const AWAIT_ROOM_TIMEOUT: Duration = Duration::from_millis(2_000);

/// Timeout for the target to import a batch of sessions. Otherwise their clients resume.
pub(crate) const TRANSFER_TIMEOUT: Duration = Duration::from_millis(2_500);
