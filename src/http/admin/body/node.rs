//! Responses about the cluster and its members.

use super::name_of;
use serde::{Deserialize, Serialize};
use starling_cluster::View;
use starling_cluster::member::{Health, Member, MemberState, NodeMetadata, Problem, RecordingLoad, Role};
use starling_node::LoadMinute;
use utoipa::ToSchema;

/// Role of a node in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum RoleName {
    /// Hosts rooms.
    Room,
    /// Captures recordings.
    Record,
    /// Composes recordings.
    Transcode,
}

impl RoleName {
    /// Name of the role in JSON.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Room => "room",
            Self::Record => "record",
            Self::Transcode => "transcode",
        }
    }
}

impl From<RoleName> for Role {
    fn from(name: RoleName) -> Self {
        match name {
            RoleName::Room => Self::Room,
            RoleName::Record => Self::Record,
            RoleName::Transcode => Self::Transcode,
        }
    }
}

impl From<Role> for RoleName {
    fn from(role: Role) -> Self {
        match role {
            Role::Room => Self::Room,
            Role::Record => Self::Record,
            Role::Transcode => Self::Transcode,
        }
    }
}

/// Roles for a node.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RolesRequest {
    /// All roles of the node; without any, it only serves WebSockets.
    #[schema(required = true)]
    pub(crate) roles: Option<Vec<RoleName>>,
}

/// Roles of a node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RolesBody {
    pub node_id: String,
    pub roles: Vec<RoleName>,
}

/// A node that was removed from the list of members.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ForgottenBody {
    pub node_id: String,
    /// Members that may still list it: they did not answer, or run a version without this function.
    pub missing: Vec<String>,
}

/// The cluster.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ClusterBody {
    /// Node that sent this response.
    pub node_id: String,
    /// All known members, including those that died recently.
    pub members: Vec<MemberBody>,
}

/// Capacity of a node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CapacityBody {
    /// CPU, thousandths of a core.
    pub cpu_millicores: u32,
    /// Outgoing traffic, megabits per second.
    pub egress_mbps: u32,
}

/// Load of a node.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct LoadBody {
    /// CPU of the node and its ffmpeg processes, thousandths of a core.
    pub cpu_millicores: u32,
    /// Outgoing media, megabits per second.
    pub egress_mbps: u32,
    /// Outgoing media, kilobits per second.
    pub egress_kbps: u32,
    /// Rooms on the node.
    pub rooms: u32,
    /// Participants in these rooms.
    pub participants: u32,
    /// Recent delay of the control plane, milliseconds; 0 if below 16.
    pub control_lag_ms: u32,
    /// Recent delay of the media workers, milliseconds; 0 if below 16.
    pub media_lag_ms: u32,
    /// How far the node has reduced video because it is overloaded, from 0 (not at all) to 7 (no video).
    pub shedding_level: u8,
    /// That level in words; `null` at level 0.
    pub shedding: Option<String>,
    /// Recordings on the node.
    pub recordings: RecordingLoadBody,
}

/// Load of a node over the last day.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LoadHistoryBody {
    node_id: String,
    /// One entry for each minute, the oldest first; fewer after a start of the node.
    minutes: Vec<LoadMinuteBody>,
}

/// Highest load of a node within a minute.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LoadMinuteBody {
    /// Start of the minute, seconds since the epoch.
    at_s: u64,
    /// CPU, thousandths of a core.
    cpu_millicores: u32,
    /// Outgoing media, kilobits per second.
    egress_kbps: u32,
    /// Delay of the control plane or of the media workers, milliseconds.
    lag_ms: u32,
    /// Participants in the rooms on the node.
    participants: u32,
}

impl LoadHistoryBody {
    pub(crate) fn of(node_id: String, minutes: Vec<LoadMinute>) -> Self {
        let body = |minute: LoadMinute| {
            let LoadMinute { at_s, cpu_millicores, egress_kbps, lag_ms, participants } = minute;
            LoadMinuteBody { at_s, cpu_millicores, egress_kbps, lag_ms, participants }
        };
        Self { node_id, minutes: minutes.into_iter().map(body).collect() }
    }
}

/// Recordings on a node.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RecordingLoadBody {
    /// Rooms that are being captured.
    pub capturing: u32,
    /// Captured recordings that wait to be composed.
    pub waiting: u32,
    /// Recordings that are being composed.
    pub composing: u32,
    /// Most recordings that the node composes at a time; 0 without the role `transcode`.
    pub slots: u32,
    /// Estimated minutes of one core that the waiting and running compositions still need.
    pub work_minutes: u32,
}

/// A member. Its metadata is `null` until it arrives, and the last known if the member is unreachable.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct MemberBody {
    pub node_id: String,
    /// Start of the node's process, milliseconds since the epoch.
    pub boot_id: u64,
    /// `serving`, `suspect`, `draining`, `dead` or `left`. A node that left is listed for another minute.
    pub state: String,
    pub address: String,
    pub roles: Option<Vec<RoleName>>,
    pub region: Option<String>,
    /// Rack or availability zone; `null` if the node has none.
    pub zone: Option<String>,
    pub version: Option<String>,
    pub capacity: Option<CapacityBody>,
    pub load: Option<LoadBody>,
    /// Rooms on the node.
    pub rooms: u32,
    /// URL of the node for browsers.
    pub http: Option<String>,
    /// Whether the node accepts new rooms; false while it is cordoned.
    pub ready: bool,
    /// Whether an operator keeps new rooms away from the node, which serves its rooms as before.
    pub cordoned: bool,
    /// The fault that keeps clients from using the node, if it has one.
    pub fault: Option<FaultBody>,
    /// The problems of the node that need an operator.
    #[serde(default)]
    pub problems: Vec<ProblemBody>,
    /// Round trip from the responding node when their link was opened, milliseconds; absent if not measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub round_trip_ms: Option<f64>,
}

/// A fault that a node has found in itself.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct FaultBody {
    /// `unreachable`, `wrong_address`, `packet_loss`, `stuck_media`, `wrong_clock`, `no_descriptors`, `isolated` or `unknown`.
    pub kind: String,
    /// The fault in words.
    pub why: String,
    /// Whether the node is `draining` because of the fault. It then returns by itself.
    pub out_of_service: bool,
}

impl FaultBody {
    fn of(health: Health) -> Option<Self> {
        let fault = health.fault?;
        Some(Self {
            kind: fault.name().into(),
            why: crate::health::describe(fault).into(),
            out_of_service: health.is_out_of_service,
        })
    }
}

/// A problem that a node has found in itself. It goes on serving.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ProblemBody {
    /// The label of `starling_node_problem`, such as `disk_full` or `no_seed`.
    pub kind: String,
    /// The problem in words.
    pub why: String,
}

impl ProblemBody {
    fn of(problem: Problem) -> Self {
        Self { kind: problem.name().into(), why: crate::health::problems::describe(problem).into() }
    }
}

impl ClusterBody {
    pub(crate) fn of(view: &View) -> Self {
        let members = view.members.values().filter(|member| member.is_listed());
        Self { node_id: view.me.node_id.to_string(), members: members.map(MemberBody::of).collect() }
    }
}

impl MemberBody {
    pub(crate) fn of(member: &Member) -> Self {
        let metadata = member.metadata.as_ref();
        Self {
            node_id: member.id.node_id.to_string(),
            boot_id: member.id.boot_id.number(),
            state: name_of(&member.state),
            address: member.address.to_string(),
            roles: metadata.map(|metadata| metadata.roles.iter().map(|role| (*role).into()).collect()),
            region: metadata.map(|metadata| metadata.region.clone()),
            zone: metadata.map(|metadata| metadata.zone.clone()).filter(|zone| !zone.is_empty()),
            version: metadata.map(|metadata| metadata.version.clone()),
            capacity: metadata.map(CapacityBody::of),
            load: metadata.map(LoadBody::of),
            rooms: metadata.map_or(0, |metadata| metadata.load.rooms),
            http: metadata.map(|metadata| metadata.http.clone()),
            ready: metadata.is_some_and(|metadata| metadata.ready),
            // A node becomes a member and ready at the same moment.
            cordoned: member.state == MemberState::Serving && metadata.is_some_and(|metadata| !metadata.ready),
            fault: FaultBody::of(member.health()),
            problems: member.problems().map(ProblemBody::of).collect(),
            round_trip_ms: (!member.round_trip.is_zero()).then_some(member.round_trip.as_secs_f64() * 1_000.0),
        }
    }
}

impl CapacityBody {
    fn of(metadata: &NodeMetadata) -> Self {
        Self { cpu_millicores: metadata.capacity.cpu_millicores, egress_mbps: metadata.capacity.egress_mbps }
    }
}

impl LoadBody {
    fn of(metadata: &NodeMetadata) -> Self {
        let load = metadata.load;
        Self {
            cpu_millicores: load.total_cpu_millicores(),
            egress_mbps: load.egress_mbps,
            egress_kbps: load.egress_kbps,
            rooms: load.rooms,
            participants: load.participants,
            control_lag_ms: load.control_lag_ms,
            media_lag_ms: load.media_lag_ms,
            shedding_level: load.shedding,
            shedding: describe_shedding(load.shedding).map(String::from),
            recordings: RecordingLoadBody::of(load.recordings),
        }
    }
}

fn describe_shedding(level: u8) -> Option<&'static str> {
    Some(match level {
        0 => return None,
        1 => "it sends no high video layers",
        2 => "it sends only the lowest video layers",
        3 => "it sends the lowest video layers at the lowest frame rate",
        4 => "it sends only the cameras of speakers",
        5 => "it sends no cameras",
        6 => "it sends no cameras, and shared screens at their lowest rate",
        _ => "it sends no video",
    })
}

impl RecordingLoadBody {
    fn of(load: RecordingLoad) -> Self {
        let RecordingLoad { capturing, waiting, composing, slots, work_minutes, .. } = load;
        Self { capturing, waiting, composing, slots, work_minutes }
    }
}
