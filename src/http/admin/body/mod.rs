//! Requests and responses of the admin API. Operators' tools depend on the field names, so these types are separate
//! from the internal ones.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

mod actor;
mod connections;
mod event;
mod file;
mod node;
mod recording;
mod report;
mod room;
mod trunk;

pub use actor::{ActorsBody, StateBody};
pub use connections::ConnectionsBody;
pub use event::EventBody;
pub(super) use event::EventsBody;
pub use file::FileBody;
pub(super) use file::FilesBody;
pub use node::{CapacityBody, ClusterBody, FaultBody, ForgottenBody, LoadBody, MemberBody, RoleName, RolesBody};
pub(super) use node::{LoadHistoryBody, RolesRequest};
pub(super) use recording::RecordingsBody;
pub use recording::{RecordingBody, StreamDestination};
pub(super) use report::ReportsBody;
pub use report::{AttendanceBody, ReportBody, ReportSummary};
pub(super) use room::{LiveRoom, PersonQuality, QualityBody, RoomCounts};
pub use room::{MovedBody, PartBody, ParticipantBody, RoomBody, RoomsBody};
pub use trunk::{TrunkBody, TrunksBody};

use crate::config::AdminRole;
use serde::{Deserialize, Serialize};
use starling_node::{DrainProgress, PlannedMove};
use utoipa::ToSchema;

/// A login with user and password, or with a token.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Login {
    /// Name of a configured user.
    pub(super) user: Option<String>,
    /// Password of the user.
    pub(super) password: Option<String>,
    /// Token of an API key with the claim `admin`, without user and password.
    pub(super) token: Option<String>,
}

/// The current user.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Identity {
    /// Name of the user.
    pub(super) name: String,
    /// Role of the user.
    pub(super) role: AdminRole,
    /// End of the login, seconds since the epoch.
    pub(super) until_s: i64,
}

/// Options of a drain.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct DrainRequest {
    /// Time limit, seconds; by default the configured one.
    pub(super) deadline_s: Option<u64>,
    /// Marks the drain as one of `starling autoscale`, which then removes the node.
    pub(super) scale_in: bool,
}

/// Target of a room.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct MoveRequest {
    /// Node id; by default the best node.
    pub(super) to: Option<String>,
}

/// A request without options.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Empty {}

/// A successful change.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Done {
    /// The change, as a participle such as `closed`.
    pub(super) done: String,
}

/// Progress of a drain.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DrainBody {
    pub node_id: String,
    /// `serving`, `moving`, `late`, `drained`, `away`.
    pub stage: String,
    pub rooms_left: usize,
    /// Some of the remaining rooms, with the reason why they have not moved.
    pub rooms: Vec<LeftBody>,
    /// WebSockets at this node whose room is on another node.
    pub entries: usize,
    /// RTMP, WHIP and WHEP sessions that would end with this node.
    pub streams_left: usize,
    /// Chat files, reports and recordings that may exist only on this node; `null` until they are counted.
    pub data_left: Option<usize>,
    /// The same as a sentence with the reason; `null` if there are none.
    pub data_why: Option<String>,
    /// Whether `starling autoscale` has started the drain, and the node is not stopping yet.
    #[serde(default)]
    #[schema(required)]
    pub scale_in: bool,
}

/// A room that has not moved.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LeftBody {
    pub room: String,
    pub participants: u32,
    pub why: Option<String>,
}

impl DrainBody {
    pub(super) fn of(progress: &DrainProgress) -> Self {
        let left = progress.rooms.iter().map(|left| LeftBody {
            room: left.room.to_string(),
            participants: left.participants,
            why: left.why.clone(),
        });

        Self {
            node_id: progress.node.to_string(),
            stage: name_of(&progress.stage),
            rooms_left: progress.rooms_left,
            rooms: left.collect(),
            entries: progress.entries,
            streams_left: progress.streams,
            data_left: progress.data.map(|data| data.objects + data.recordings),
            data_why: progress.data.filter(|data| !data.is_empty()).map(|data| data.to_string()),
            scale_in: progress.is_scale_in,
        }
    }

    pub(super) fn without_names(mut self) -> Self {
        for room in &mut self.rooms {
            room.room.clear();
        }
        self
    }
}

/// Expected result of a drain.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PreviewBody {
    pub node_id: String,
    /// Whether other nodes have capacity for all rooms.
    pub fits: bool,
    pub rooms: Vec<PlannedBody>,
}

/// Target of a room, or the reason why it would not move.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PlannedBody {
    pub room: String,
    pub participants: u32,
    pub to: Option<String>,
    pub why: Option<String>,
}

impl PreviewBody {
    pub(super) fn of(node: &str, planned: &[PlannedMove]) -> Self {
        let rooms = planned.iter().map(|planned| PlannedBody {
            room: planned.room.to_string(),
            participants: planned.participants,
            to: planned.to.as_ref().ok().map(ToString::to_string),
            why: planned.to.as_ref().err().cloned(),
        });
        let fits = planned.iter().all(|planned| planned.to.is_ok());
        Self { node_id: node.to_owned(), fits, rooms: rooms.collect() }
    }

    pub(super) fn without_names(mut self) -> Self {
        for room in &mut self.rooms {
            room.room.clear();
        }
        self
    }
}

/// Serialized name of a variant without fields.
fn name_of(variant: &impl Serialize) -> String {
    serde_json::to_value(variant).ok().and_then(|name| name.as_str().map(str::to_owned)).unwrap_or_default()
}
