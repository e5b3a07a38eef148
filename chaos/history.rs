//! History of one run: the faults, and everything that bots and nodes reported. Invariants judge it and the report
//! shows it. It is stored as `history.json`, whose names the serde attributes keep. All times are milliseconds of the
//! run.

use crate::bot::{BotLog, Stall};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Time until the cluster has fully recovered from a fault: a crash is detected after 5.2 s at the latest, then each
/// room gets a new replica. Two faults within this time may cause losses that a single fault must not.
pub const RECOVERY_MS: u64 = 8_000;

/// Time until the session of a client without a WebSocket has expired (20 s, `reconnect_grace_s` of the rooms) and
/// nodes no longer list it.
pub const SESSION_EXPIRY_MS: u64 = 25_000;

/// Class of a fault: it decides which invariants may be broken meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultClass {
    /// An operation such as a drain: clients are not affected.
    Planned,
    /// A process has ended or is paused.
    #[serde(rename = "death")]
    NodeFailure,
    /// Some nodes or clients cannot reach each other.
    Network,
    /// Additional load.
    Load,
}

/// Fault of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InjectedFault {
    /// Type of the fault.
    pub kind: String,
    /// Description.
    #[serde(rename = "what")]
    pub description: String,
    /// Names of the affected nodes.
    pub nodes: Vec<String>,
    /// Class of the fault.
    #[serde(rename = "harm")]
    pub class: FaultClass,
    /// Time of the injection.
    pub from_ms: u64,
    /// Time when it was reverted.
    pub to_ms: u64,
}

/// Room as a node reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomReport {
    /// Room name.
    pub name: String,
    /// Room sid.
    pub sid: String,
    /// Name of the host.
    pub host: String,
    /// Name of the standby; empty without one.
    #[serde(default)]
    pub standby: String,
    /// Epoch of the placement.
    pub epoch: u64,
    /// Identities and sids of the participants.
    #[serde(rename = "people")]
    pub participants: Vec<(String, String)>,
}

/// Cluster member as a node reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// Node name.
    pub name: String,
    /// `serving`, `suspect`, `draining`, `dead` or `left`.
    pub state: String,
    /// Number of rooms that it hosts.
    pub rooms: u64,
    /// Number of participants in these rooms.
    #[serde(rename = "people")]
    pub participants: u64,
}

/// State of the cluster as one node reported it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterReport {
    /// Time of the request.
    pub at_ms: u64,
    /// Name of the node that reported it.
    #[serde(rename = "by")]
    pub reporter: String,
    /// Members.
    pub members: Vec<MemberReport>,
    /// Rooms.
    pub rooms: Vec<RoomReport>,
}

/// Event from a node's journal.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NodeEvent {
    /// Time by the clock of the reporting node.
    pub at_ms: i64,
    /// Name of the reporting node.
    #[serde(rename = "by")]
    pub reporter: String,
    /// Number of the event in its process.
    pub number: u64,
    /// `placed`, `rescued`, `moved`, `member`, …
    pub kind: String,
    /// Room name.
    pub room: String,
    /// New host of the room, or the member.
    pub to: String,
    /// State change of the member.
    pub action: String,
}

/// Process that ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessExit {
    /// Node name.
    pub node: String,
    /// Time of detection.
    pub at_ms: u64,
    /// Exit status.
    #[serde(rename = "how")]
    pub status: String,
    /// True if the process was signaled to stop.
    #[serde(rename = "is_wanted")]
    pub is_expected: bool,
}

/// Resource usage of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceUsage {
    /// Resident memory, kB.
    pub memory_kb: u64,
    /// Open file descriptors.
    pub files: u64,
    /// Open sockets.
    pub sockets: u64,
    /// Running actors.
    pub actors: u64,
}

/// Resource usage of a process at the baseline and at the end of the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageChange {
    /// Node name.
    pub node: String,
    /// Usage at the baseline.
    pub before: ResourceUsage,
    /// Usage at the end.
    pub after: ResourceUsage,
}

/// Recorded periods of a room, on any disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedPeriods {
    /// Room name.
    pub room: String,
    /// Start and end of each period.
    #[serde(rename = "spans")]
    pub periods: Vec<(u64, u64)>,
}

/// An answer of the server API without a room or participant that was requested.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingAnswer {
    /// Method of `livekit.RoomService`.
    pub method: String,
    /// Name of the node that answered.
    pub node: String,
    /// Room name.
    pub room: String,
    /// A bot that has joined the room before the first fault.
    pub identity: String,
    /// Time of the request.
    pub from_ms: u64,
    /// Time of the answer.
    pub to_ms: u64,
}

/// Answers of the server API during a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiAnswers {
    /// Answers with the requested room or participant.
    pub found: u64,
    /// Requests that ended with `unavailable`, or at a node that was down.
    pub unavailable: u64,
    /// All other answers.
    pub missing: Vec<MissingAnswer>,
}

/// An event that the receiver of webhooks has accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// Time of arrival.
    pub at_ms: u64,
    /// Id of the event, which a repetition keeps.
    pub id: String,
    /// `room_started`, `participant_joined`, …
    pub event: String,
    /// Room name.
    pub room: String,
    /// Room sid.
    pub room_sid: String,
    /// Participant sid; empty for other events.
    pub participant_sid: String,
}

/// History of one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct History {
    /// Scenario name.
    pub scenario: String,
    /// Seed of the fault plan.
    pub seed: u64,
    /// Factor by which time limits are extended on a busy machine.
    pub slack: f64,
    /// Node names.
    pub nodes: Vec<String>,
    /// Faults in the order of their injection.
    #[serde(rename = "troubles")]
    pub faults: Vec<InjectedFault>,
    /// Start of the first fault; all bots have received each other before.
    #[serde(rename = "calm_ms")]
    pub faults_start_ms: u64,
    /// All faults are reverted and all nodes are ready.
    #[serde(rename = "healed_ms")]
    pub faults_end_ms: u64,
    /// Every node lists every node as serving.
    #[serde(rename = "united_ms")]
    pub agreed_ms: Option<u64>,
    /// All bots are in their rooms and receive each other.
    #[serde(rename = "whole_ms")]
    pub recovered_ms: Option<u64>,
    /// Missing bots and tracks, if that never happened.
    pub missing: Vec<String>,
    /// End of the run.
    pub ended_ms: u64,
    /// Logs of the bots.
    #[serde(rename = "journals")]
    pub bot_logs: Vec<BotLog>,
    /// Periods in which the bots' own thread did not run.
    pub stalls: Vec<Stall>,
    /// Cluster states that nodes reported during the run.
    #[serde(rename = "samples")]
    pub reports: Vec<ClusterReport>,
    /// Cluster state of each node at the end.
    #[serde(rename = "last")]
    pub final_reports: Vec<ClusterReport>,
    /// Participants that nodes still listed after all bots had left, as `ROOM/IDENTITY`.
    #[serde(rename = "ghosts")]
    pub stale_participants: Vec<String>,
    /// Events from the nodes' journals.
    #[serde(rename = "entries")]
    pub node_events: Vec<NodeEvent>,
    /// Processes that ended.
    #[serde(rename = "ends")]
    pub exits: Vec<ProcessExit>,
    /// Log lines about panics, with the name of the node.
    pub panics: Vec<(String, String)>,
    /// Resource usage of the processes.
    #[serde(rename = "uses")]
    pub resource_usage: Vec<UsageChange>,
    /// Recorded periods.
    #[serde(default)]
    pub recordings: Vec<RecordedPeriods>,
    /// Answers of the server API.
    #[serde(default)]
    pub api: ApiAnswers,
    /// Webhooks in the order of their arrival.
    #[serde(default)]
    pub webhooks: Vec<Webhook>,
}

impl History {
    /// Time limit, extended by the slack factor.
    #[must_use]
    pub fn with_slack(&self, promised_ms: u64) -> u64 {
        (promised_ms as f64 * self.slack) as u64
    }

    /// Faults that were active in a period, including the time for recovery.
    pub fn faults_at(&self, from_ms: u64, to_ms: u64) -> impl Iterator<Item = &InjectedFault> {
        let is_active = move |fault: &&InjectedFault| fault.from_ms <= to_ms && from_ms <= fault.to_ms + RECOVERY_MS;
        self.faults.iter().filter(is_active)
    }

    /// True if more than one node failed in a period, or nodes could not reach each other. Some promises only cover
    /// the loss of a single node.
    #[must_use]
    pub fn exceeds_single_failure(&self, from_ms: u64, to_ms: u64) -> bool {
        let harmful: Vec<&InjectedFault> =
            self.faults_at(from_ms, to_ms).filter(|fault| fault.class != FaultClass::Planned).collect();
        let victims: BTreeSet<&String> = harmful
            .iter()
            .filter(|fault| fault.class == FaultClass::NodeFailure)
            .flat_map(|fault| &fault.nodes)
            .collect();
        victims.len() > 1
            || harmful.iter().any(|fault| fault.class == FaultClass::Network)
            || self.loses_all_nodes(from_ms, to_ms)
    }

    /// True if, in a period, one of two nodes failed while the other restarted. No node has the rooms then.
    #[must_use]
    pub fn loses_all_nodes(&self, from_ms: u64, to_ms: u64) -> bool {
        let restarts = self.faults.iter().filter(|fault| fault.kind == "leave");
        let meets_restart = |failure: &InjectedFault| {
            let is_during = |restart: &InjectedFault| (restart.from_ms..=restart.to_ms).contains(&failure.from_ms);
            restarts.clone().any(|restart| restart.nodes != failure.nodes && is_during(restart))
        };
        let mut failures = self.faults_at(from_ms, to_ms).filter(|fault| fault.class == FaultClass::NodeFailure);
        self.nodes.len() == 2 && failures.any(meets_restart)
    }

    /// Time in a period in which the bots' own thread did not run.
    #[must_use]
    pub fn stalled_ms(&self, from_ms: u64, to_ms: u64) -> u64 {
        let within = |stall: &Stall| stall.to_ms.min(to_ms).saturating_sub(stall.from_ms.max(from_ms));
        self.stalls.iter().map(within).sum()
    }
}
