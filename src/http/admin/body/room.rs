//! Responses about rooms and participants.

use serde::Serialize;
use starling_core::{ParticipantSnapshot, RoomSnapshot};
use starling_node::ParticipantQuality;
use utoipa::ToSchema;

/// Rooms of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RoomsBody {
    /// Rooms, sorted by name.
    pub(crate) rooms: Vec<RoomBody>,
    /// Living members that did not answer in time.
    pub(crate) missing: Vec<String>,
}

/// A room.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RoomBody {
    name: String,
    sid: String,
    /// Node that serves the room.
    host: String,
    /// Number of its placement; later placements have higher ones.
    epoch: u64,
    /// Node with the replica.
    standby: Option<String>,
    /// Whether the room has no standby because it is too large.
    exceeds_standby: bool,
    participants: Vec<ParticipantBody>,
    /// Ids of the room's recordings.
    recordings: Vec<String>,
}

/// A participant.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ParticipantBody {
    pub(crate) identity: String,
    sid: String,
    name: String,
    /// `JOINING`, `JOINED`, `ACTIVE` or `DISCONNECTED`.
    state: String,
    /// Signal node: the node where the participant's WebSocket ends, or ended last.
    entry: String,
    /// Whether the participant has a WebSocket now.
    connected: bool,
    /// Published tracks.
    tracks: usize,
    /// Subscribed tracks.
    subscriptions: usize,
    joined_at_ms: i64,
}

impl RoomBody {
    pub(crate) fn of(room: &RoomSnapshot) -> Self {
        Self {
            name: room.name.clone(),
            sid: room.sid.clone(),
            host: room.host.to_string(),
            epoch: room.epoch,
            standby: room.standby.as_ref().map(ToString::to_string),
            exceeds_standby: room.exceeds_standby,
            participants: room.participants.iter().map(ParticipantBody::of).collect(),
            recordings: room.recordings.clone(),
        }
    }
}

impl ParticipantBody {
    fn of(participant: &ParticipantSnapshot) -> Self {
        Self {
            identity: participant.identity.clone(),
            sid: participant.sid.clone(),
            name: participant.name.clone(),
            state: participant.state.clone(),
            entry: participant.signal_node.to_string(),
            connected: participant.connected,
            tracks: participant.tracks.len(),
            subscriptions: participant.subscriptions.len(),
            joined_at_ms: participant.joined_at_ms,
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

/// A room in the live stream, with numbers instead of lists.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LiveRoom {
    name: String,
    host: String,
    epoch: u64,
    standby: Option<String>,
    participants: usize,
    tracks: usize,
    subscriptions: usize,
    /// Number of the room's recordings.
    recordings: usize,
}

impl LiveRoom {
    pub(crate) fn of(room: &RoomSnapshot) -> Self {
        Self {
            name: room.name.clone(),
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
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MovedBody {
    pub(crate) room: String,
    pub(crate) host: String,
    pub(crate) epoch: u64,
}
