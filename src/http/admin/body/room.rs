//! Responses about rooms and participants.

use crate::http::admin::whole_room::WholeRoom;
use serde::{Deserialize, Serialize};
use starling_cluster::View;
use starling_node::ParticipantQuality;
use starling_protocol::subroom::root_of;
use starling_room_logic::{ParticipantSnapshot, RoomSnapshot};
use utoipa::ToSchema;

/// Rooms of the cluster.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RoomsBody {
    /// Rooms, sorted by name.
    pub rooms: Vec<RoomBody>,
    /// Living members that did not answer in time.
    pub missing: Vec<String>,
}

/// A room. Host, epoch and standby of a large room are those of its root, or of a subroom while the root is missing.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RoomBody {
    pub name: String,
    pub sid: String,
    /// Node that serves the room.
    pub host: String,
    /// Number of its placement; later placements have higher ones.
    pub epoch: u64,
    /// Node with the replica.
    pub standby: Option<String>,
    /// Whether the room has no standby because it is too large.
    pub exceeds_standby: bool,
    pub participants: Vec<ParticipantBody>,
    /// Ids of the room's recordings.
    pub recordings: Vec<String>,
    /// Root and subrooms of a large room, the root first; absent for other rooms.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<PartBody>,
    /// Number of all participants; only in the response to a request with `search` or `limit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub participant_count: Option<usize>,
}

/// The root or a subroom of a large room.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct PartBody {
    /// Name by which the part can be moved.
    pub name: String,
    /// `SR_…`; `null` for the root.
    pub id: Option<String>,
    pub host: String,
    pub epoch: u64,
    pub standby: Option<String>,
    /// Region of the host.
    pub region: Option<String>,
    /// Participants whose sessions are in this part.
    pub participants: usize,
}

/// A participant.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ParticipantBody {
    pub identity: String,
    pub sid: String,
    pub name: String,
    /// `JOINING`, `JOINED`, `ACTIVE` or `DISCONNECTED`.
    pub state: String,
    /// Signal node: the node where the participant's WebSocket ends, or ended last.
    pub entry: String,
    /// Whether the participant has a WebSocket now.
    pub connected: bool,
    /// Published tracks.
    pub tracks: usize,
    /// Subscribed tracks.
    pub subscriptions: usize,
    pub joined_at_ms: i64,
    /// Node that hosts the participant's session; only in a large room.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl RoomBody {
    /// Rooms of the nodes' lists, sorted by name; a large room is one room.
    pub(crate) fn all<'a>(listed: impl IntoIterator<Item = &'a RoomSnapshot>, view: &View) -> Vec<Self> {
        let rooms = WholeRoom::group(listed, |room| (room.name.as_str(), room.epoch));
        rooms.iter().map(|room| Self::of(room, view)).collect()
    }

    fn of(room: &WholeRoom<'_, RoomSnapshot>, view: &View) -> Self {
        let mut participants = Vec::new();
        let mut parts = Vec::new();
        for part in room.parts() {
            let host = room.is_large.then(|| part.host.to_string());
            participants.extend(part.participants.iter().map(|it| ParticipantBody::of(it, host.clone())));
            if room.is_large {
                parts.push(PartBody::of(part, view));
            }
        }

        let first = room.first;
        Self {
            name: room.name.to_owned(),
            sid: first.sid.clone(),
            host: first.host.to_string(),
            epoch: first.epoch,
            standby: first.standby.as_ref().map(ToString::to_string),
            exceeds_standby: first.exceeds_standby,
            participants,
            recordings: first.recordings.clone(),
            parts,
            participant_count: None,
        }
    }

    /// Keeps the participants whose identity or name contains `search`; of more than `limit`, publishers first.
    pub(crate) fn select(&mut self, search: &str, limit: usize) {
        self.participant_count = Some(self.participants.len());
        let search = search.to_lowercase();
        let matches = |text: &str| text.to_lowercase().contains(&search);
        self.participants.retain(|participant| matches(&participant.identity) || matches(&participant.name));
        if self.participants.len() > limit {
            self.participants.sort_by_key(|participant| (participant.tracks == 0, participant.joined_at_ms));
            self.participants.truncate(limit);
        }
    }
}

impl PartBody {
    fn of(part: &RoomSnapshot, view: &View) -> Self {
        let metadata = view.members.get(&part.host).and_then(|member| member.metadata.as_ref());
        Self {
            name: part.name.to_string(),
            id: root_of(&part.name).and(part.name.rsplit('~').next()).map(str::to_owned),
            host: part.host.to_string(),
            epoch: part.epoch,
            standby: part.standby.as_ref().map(ToString::to_string),
            region: metadata.map(|metadata| metadata.region.clone()),
            participants: part.participants.len(),
        }
    }
}

impl ParticipantBody {
    fn of(participant: &ParticipantSnapshot, host: Option<String>) -> Self {
        Self {
            identity: participant.identity.to_string(),
            sid: participant.sid.clone(),
            name: participant.name.clone(),
            state: participant.state.clone(),
            entry: participant.signal_node.to_string(),
            connected: participant.connected,
            tracks: participant.tracks.len(),
            subscriptions: participant.subscriptions.len(),
            joined_at_ms: participant.joined_at_ms,
            host,
        }
    }
}

/// Media quality of a room.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct QualityBody {
    pub(crate) room: String,
    pub(crate) participants: Vec<PersonQuality>,
}

/// Media quality of a participant. The counters begin with the connection to the current host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PersonQuality {
    sid: String,
    /// Whether a transport is connected.
    connected: bool,
    /// Round-trip time, milliseconds; `null` if not measured.
    rtt_ms: Option<f32>,
    /// Estimated bandwidth to the participant, bits per second.
    estimate_bps: u64,
    /// Bit rate from the participant, bits per second.
    received_bps: u64,
    /// Packets received from the participant.
    packets: u64,
    /// Packets from the participant that were lost.
    missing: u64,
    /// Bit rate of each layer from the participant, bits per second, by track and with the lowest layer first.
    layers: Vec<Vec<u64>>,
    /// Tracks that are being sent to the participant.
    sending: usize,
    /// Subscribed tracks that are not being sent now.
    paused: usize,
    /// Packets that the participant requested again.
    nacks: u64,
}

impl PersonQuality {
    pub(crate) fn of(quality: ParticipantQuality) -> Self {
        let ParticipantQuality {
            sid,
            connected,
            rtt_ms,
            estimate_bps,
            received_bps,
            packets,
            missing,
            layers,
            sending,
            paused,
            nacks,
        } = quality;
        Self { sid, connected, rtt_ms, estimate_bps, received_bps, packets, missing, layers, sending, paused, nacks }
    }
}

/// A room in the live stream.
#[derive(Debug, Serialize)]
pub(crate) struct LiveRoom {
    #[serde(flatten)]
    pub(crate) whole: RoomCounts,
    /// Title of the room's meeting; absent if it has none, and for monitors.
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<String>,
    /// Root and subrooms of a large room, the root first; absent for other rooms.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    parts: Vec<RoomCounts>,
}

impl LiveRoom {
    /// Rooms of the nodes' lists; a large room is one room.
    pub(crate) fn all(listed: &[RoomCounts], title_of: impl Fn(&str) -> Option<String>) -> Vec<Self> {
        let rooms = WholeRoom::group(listed, |room| (room.name.as_str(), room.epoch));
        rooms.iter().map(|room| Self::of(room, title_of(room.name))).collect()
    }

    fn of(room: &WholeRoom<'_, RoomCounts>, title: Option<String>) -> Self {
        let whole = RoomCounts {
            name: room.name.to_owned(),
            participants: room.parts().map(|part| part.participants).sum(),
            tracks: room.parts().map(|part| part.tracks).sum(),
            subscriptions: room.parts().map(|part| part.subscriptions).sum(),
            ..room.first.clone()
        };
        Self { whole, title, parts: if room.is_large { room.parts().cloned().collect() } else { Vec::new() } }
    }
}

/// A room or a part of one, with numbers instead of lists.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct RoomCounts {
    pub(crate) name: String,
    pub(crate) host: String,
    epoch: u64,
    standby: Option<String>,
    participants: usize,
    tracks: usize,
    subscriptions: usize,
    /// Number of the room's recordings.
    recordings: usize,
}

impl RoomCounts {
    pub(crate) fn of(room: &RoomSnapshot) -> Self {
        Self {
            name: room.name.to_string(),
            host: room.host.to_string(),
            epoch: room.epoch,
            standby: room.standby.as_ref().map(ToString::to_string),
            participants: room.participants.len(),
            tracks: room.participants.iter().map(|participant| participant.tracks.len()).sum(),
            subscriptions: room.participants.iter().map(|participant| participant.subscriptions.len()).sum(),
            recordings: room.recordings.len(),
        }
    }
}

/// Host of a room after a move.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MovedBody {
    pub room: String,
    pub host: String,
    pub epoch: u64,
}
