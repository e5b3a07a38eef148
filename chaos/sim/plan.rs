//! The size of a simulated cluster, its faults, and the statistics of a history.

use crate::bug::Bug;
use crate::jobs::report::JobReport;
use crate::jobs::service::Service;
use crate::subroom_report::SubroomReport;
use std::collections::BTreeSet;

/// The size of a cluster and its faults. All times are milliseconds.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Nodes, 2 to 16.
    pub nodes: usize,
    /// Room names.
    pub rooms: usize,
    /// Clients, distributed over the rooms.
    pub clients: usize,
    /// Random faults.
    pub faults: usize,
    /// Rooms moved by operators, half of them with a further fault during the migration.
    pub moves: usize,
    /// Faults at phases of migrations. Each waits for the first migration that reaches its phase.
    pub migration_faults: usize,
    /// Period in which faults and moves start.
    pub faults_ms: u64,
    /// Longest partition.
    pub partition_max_ms: u64,
    /// Time from the last fault until the cluster heals.
    pub unrest_ms: u64,
    /// Time within which all clients have to rejoin their rooms after the membership has healed.
    pub converge_ms: u64,
    /// Time for which they have to stay connected afterwards.
    pub calm_ms: u64,
    /// The nodes are too small for the rooms.
    pub crowded: bool,
    /// Loads become uneven, and rooms move for balance. Such a history is long and has no drains or operators' moves.
    pub balanced: bool,
    /// People come and go, and an autoscaler starts and ends machines, up to `nodes`.
    pub scaled: bool,
    /// Hosts send heartbeats. Without them, as if all were lost, only gossip finds a failure.
    pub heartbeats: bool,
    /// Applications use the server API.
    pub applications: bool,
    /// The nodes run the jobs of this service instead of rooms.
    pub jobs: Option<Service>,
    /// Sessions from which a room grows by subrooms; 0 = it does not.
    pub subroom_size: usize,
    /// Viewers that are listed to the other clients before they become active.
    pub listed_max: usize,
    /// A deliberate bug of all nodes.
    pub bug: Option<Bug>,
    /// Numbers of the faults and moves that are left out.
    pub skipped: BTreeSet<usize>,
    /// Records events for the violation's story.
    pub story: bool,
    /// Writes every input and effect to stderr.
    pub trace: bool,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            nodes: 5,
            rooms: 6,
            clients: 24,
            faults: 8,
            moves: 8,
            migration_faults: 6,
            faults_ms: 25_000,
            partition_max_ms: 15_000,
            unrest_ms: 8_000,
            converge_ms: 2_000,
            calm_ms: 3_000,
            crowded: false,
            balanced: false,
            scaled: false,
            heartbeats: true,
            applications: false,
            jobs: None,
            subroom_size: 0,
            listed_max: 1_000,
            bug: None,
            skipped: BTreeSet::new(),
            story: false,
            trace: false,
        }
    }
}

/// Statistics of a history without violations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The fingerprint of the history: equal seeds have equal ones.
    pub history: u64,
    /// Time from healed membership until all clients had rejoined their rooms, milliseconds.
    pub converged_ms: u64,
    /// Duration of each client's interruptions, milliseconds.
    pub outages_ms: Vec<u64>,
    /// Messages between nodes.
    pub messages: u64,
    /// Rooms placed.
    pub placed: u64,
    /// Rooms placed again because their host was lost.
    pub replaced: u64,
    /// Conflicts between two hosts of a room.
    pub conflicts: u64,
    /// Placements that a host refused because of a higher epoch.
    pub too_low: u64,
    /// Rooms moved, by operators and by drains.
    pub moved: u64,
    /// Cancelled migrations.
    pub aborted: u64,
    /// Faults that hit a migration, by phase: requested, replicating, replicated, freezing, synced, committed, serving.
    pub migration_fault_hits: [u64; 7],
    /// Cancelled migrations after which the room was found at its source, served and thawed.
    pub aborted_judged: u64,
    /// Placements without a node that had capacity.
    pub no_capacity: u64,
    /// Placements that a host refused because of its capacity.
    pub over_capacity: u64,
    /// Time from the departure of most participants until a crowded cluster had placed all other rooms, milliseconds.
    pub relieved_ms: u64,
    /// Duration of the final drain, milliseconds.
    pub drained_ms: u64,
    /// Longest interruption for a client during the final drain, milliseconds.
    pub drain_outage_ms: u64,
    /// Rooms moved by the final drain.
    pub drained_rooms: u64,
    /// Crashes, partitions, pauses, broken links, drains, duplicate nodes, cut private links, cut public links, overloads.
    pub faults: [u64; 9],
    /// Times that a node found a host unresponsive.
    pub unresponsive: u64,
    /// Rooms taken from a host that returned before it was declared dead.
    pub needless_takeovers: u64,
    /// Rooms without a host that a replica store reported.
    pub orphaned: u64,
    /// Rooms that started from a replica.
    pub restored: u64,
    /// Rooms whose host lost a conflict and sent the participants to the winner.
    pub merged: u64,
    /// Replicas that a host merged after it had started the room.
    pub merged_late: u64,
    /// Changes that clients received as done.
    pub acknowledged: u64,
    /// Changes acknowledged by a standby.
    pub replicated: u64,
    /// Acknowledged changes found at another node when their host crashed without another fault at the same time.
    pub judged_at_deaths: u64,
    /// Acknowledged changes found in the replica from which a moved room starts.
    pub judged_at_moves: u64,
    /// Acknowledged changes found at the end.
    pub survived: u64,
    /// Resumed sessions.
    pub resumed: u64,
    /// Resumed sessions that were rebuilt from the client's information alone.
    pub rebuilt: u64,
    /// Resumes refused because no node had the session.
    pub lost_sessions: u64,
    /// Reliable messages that clients received.
    pub heard: u64,
    /// Duplicates among them, which SDKs drop.
    pub duplicates: u64,
    /// Messages that clients missed.
    pub missed: u64,
    /// Most responses that waited in one room.
    pub waiting: u64,
    /// Moves for balance.
    pub balanced: u64,
    /// Machines that the autoscaler started.
    pub machines_started: u64,
    /// Machines that it removed.
    pub machines_removed: u64,
    /// Calls of the server API with an answer.
    pub calls_answered: u64,
    /// Calls of the server API without one, or whose node failed.
    pub calls_unavailable: u64,
    /// Events of rooms with subrooms.
    pub subrooms: SubroomReport,
    /// Events of jobs.
    pub jobs: JobReport,
}

impl Plan {
    /// The usual plan of a seed: 2 to 6 nodes, in one of seven clusters without heartbeats.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        let nodes = 2 + usize::try_from(seed % 5).unwrap_or_default();
        Self { nodes, heartbeats: !seed.is_multiple_of(7), ..Self::default() }
    }

    /// The plan of a seed in a campaign: one in 50 has a crowded cluster, one in 100 a balanced one, and one in 10 applications.
    #[must_use]
    pub fn mixed(seed: u64) -> Self {
        match seed % 100 {
            99 => Self::balanced(seed),
            25 | 75 => Self::crowded(seed),
            2 | 10 | 21 | 31 | 43 | 50 | 62 | 73 | 84 | 94 => Self::with_applications(seed),
            _ => Self::of_seed(seed),
        }
    }

    /// The usual plan of a seed, with applications that use the server API.
    #[must_use]
    pub fn with_applications(seed: u64) -> Self {
        Self { applications: true, ..Self::of_seed(seed) }
    }

    /// The plan of a seed for a room with two to four subrooms. Half of these plans have few faults, because several faults at
    /// once excuse some losses. One in three has an application, and one in four an audience.
    #[must_use]
    pub fn with_subrooms(seed: u64) -> Self {
        let choice = |divisor: u64, count: u64| usize::try_from(seed / divisor % count).unwrap_or_default();
        let (faults, moves, migration_faults) = [(6, 4, 3), (2, 1, 0)][choice(5, 2)];
        let subroom_size = 2 + choice(10, 2);
        let applications = choice(1, 3) == 0;
        let usual = Self { rooms: 1, clients: 9, faults_ms: 20_000, converge_ms: 6_000, ..Self::of_seed(seed) };
        let listed_max = if choice(20, 4) == 0 { 2 } else { usual.listed_max };
        Self { faults, moves, migration_faults, subroom_size, listed_max, applications, ..usual }
    }

    /// The plan of a seed for the jobs of one service. Half of these plans have few faults, and long partitions.
    #[must_use]
    pub fn with_jobs(seed: u64) -> Self {
        let service = Service::ALL[usize::try_from(seed % 9).unwrap_or_default()];
        let (faults, partition_max_ms) = if seed.is_multiple_of(2) { (14, 15_000) } else { (5, 60_000) };
        Self {
            jobs: Some(service),
            clients: 0,
            moves: 0,
            migration_faults: 0,
            faults,
            faults_ms: 60_000,
            partition_max_ms,
            ..Self::of_seed(seed)
        }
    }

    /// The plan of a seed for a cluster that balances its loads.
    #[must_use]
    pub fn balanced(seed: u64) -> Self {
        let nodes = 3 + usize::try_from(seed / 100 % 3).unwrap_or_default();
        Self { balanced: true, heartbeats: false, nodes, rooms: 12, clients: 48, faults: 2, ..Self::default() }
    }

    /// The plan for a day of a cluster that sizes itself.
    #[must_use]
    pub fn scaled(_seed: u64) -> Self {
        Self {
            scaled: true,
            nodes: 8,
            rooms: 12,
            clients: 48,
            faults: 6,
            moves: 0,
            migration_faults: 0,
            faults_ms: 160_000,
            ..Self::default()
        }
    }

    /// The plan of a seed for a cluster with more rooms than its nodes can host.
    #[must_use]
    pub fn crowded(seed: u64) -> Self {
        Self { crowded: true, rooms: 20, clients: 80, faults: 5, moves: 2, migration_faults: 2, ..Self::of_seed(seed) }
    }
}

impl Report {
    /// Adds the statistics of another history.
    pub(crate) fn add(&mut self, other: Self) {
        self.outages_ms.extend(other.outages_ms);
        self.migration_fault_hits.iter_mut().zip(other.migration_fault_hits).for_each(|(sum, of)| *sum += of);
        self.faults.iter_mut().zip(other.faults).for_each(|(sum, of)| *sum += of);
        self.waiting = self.waiting.max(other.waiting);
        self.subrooms.add(other.subrooms);
        self.jobs.add(other.jobs);

        let sums: [(&mut u64, u64); 34] = [
            (&mut self.unresponsive, other.unresponsive),
            (&mut self.needless_takeovers, other.needless_takeovers),
            (&mut self.messages, other.messages),
            (&mut self.placed, other.placed),
            (&mut self.replaced, other.replaced),
            (&mut self.conflicts, other.conflicts),
            (&mut self.too_low, other.too_low),
            (&mut self.moved, other.moved),
            (&mut self.aborted, other.aborted),
            (&mut self.aborted_judged, other.aborted_judged),
            (&mut self.no_capacity, other.no_capacity),
            (&mut self.over_capacity, other.over_capacity),
            (&mut self.drained_rooms, other.drained_rooms),
            (&mut self.orphaned, other.orphaned),
            (&mut self.restored, other.restored),
            (&mut self.merged, other.merged),
            (&mut self.merged_late, other.merged_late),
            (&mut self.acknowledged, other.acknowledged),
            (&mut self.replicated, other.replicated),
            (&mut self.judged_at_deaths, other.judged_at_deaths),
            (&mut self.judged_at_moves, other.judged_at_moves),
            (&mut self.survived, other.survived),
            (&mut self.resumed, other.resumed),
            (&mut self.rebuilt, other.rebuilt),
            (&mut self.lost_sessions, other.lost_sessions),
            (&mut self.heard, other.heard),
            (&mut self.duplicates, other.duplicates),
            (&mut self.missed, other.missed),
            (&mut self.balanced, other.balanced),
            (&mut self.machines_started, other.machines_started),
            (&mut self.machines_removed, other.machines_removed),
            (&mut self.calls_answered, other.calls_answered),
            (&mut self.calls_unavailable, other.calls_unavailable),
            (&mut self.relieved_ms, other.relieved_ms),
        ];

        for (sum, of) in sums {
            *sum += of;
        }
    }
}
