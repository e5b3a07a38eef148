//! The simulated world: nodes, links, clients, scheduled events, one clock and one source of random numbers.

use crate::actors::{Fact, Replica, RoomKind, RoomRequest};
use crate::applications::Application;
use crate::client::Client;
use crate::event::{Due, MigrationFault};
use crate::fingerprint::Fingerprint;
use crate::jobs::state::JobWorld;
use crate::media::UsedIndices;
use crate::network::Network;
use crate::node::Node;
use crate::plan::{Plan, Report};
use crate::subrooms::RootSearch;
use crate::violation::{BrokenInvariant, Violation};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use starling_cluster_types::member::{MemberId, NodeId};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::time::Instant;

/// Time after which an empty room ends, seconds: short, so that rooms end and start again during the faults.
const EMPTY_S: u32 = 2;
/// Time for which a room keeps a disconnected session, seconds: longer than the detection of a lost node (5.2 s), a
/// settle window and a few retries.
pub(crate) const GRACE_S: u32 = 12;

/// A change that a client received as done.
#[derive(Clone, Debug)]
pub(crate) struct Acknowledged {
    pub(crate) room: RoomName,
    pub(crate) fact: Fact,
    /// The standby had acknowledged the change before the client received it. Otherwise there was no standby, or the
    /// room had stopped waiting for it.
    pub(crate) is_acknowledged: bool,
    /// Two simultaneous faults may have made the remaining replica unreachable.
    pub(crate) is_exempt: bool,
    /// The crash of a node with this change, after which a new replica may not exist yet.
    pub(crate) lost_at: Option<u64>,
}

/// The complete state of a history.
#[derive(Debug)]
pub(crate) struct World {
    seed: u64,
    pub(crate) now: u64,
    pub(crate) start: Instant,
    pub(crate) kind: RoomKind,
    pub(crate) plan: Plan,
    pub(crate) due: BinaryHeap<Due>,
    /// Events scheduled so far: numbers that order simultaneous events.
    pub(crate) scheduled: u64,
    /// Processes started so far, on all nodes: the boot number of the latest one.
    pub(crate) boots: u64,
    pub(crate) random: SmallRng,
    pub(crate) network: Network,
    pub(crate) nodes: Vec<Node>,
    pub(crate) clients: Vec<Client>,
    pub(crate) applications: Vec<Application>,
    /// Calls that wait at their hosts for placement, with their rooms, by request.
    pub(crate) attaching_calls: BTreeMap<u64, (RoomName, RoomRequest)>,
    /// The host of each room and epoch, for the whole history.
    pub(crate) serving: BTreeMap<(RoomName, Epoch), MemberId>,
    /// The hosts that directory nodes have selected, each with room and epoch.
    pub(crate) selections: BTreeSet<(RoomName, Epoch, MemberId)>,
    /// The target of each room and epoch of a migration, for the whole history.
    pub(crate) migration_targets: BTreeMap<(RoomName, Epoch), MemberId>,
    /// Source and target of each migration, for the whole history.
    pub(crate) migration_nodes: BTreeMap<(RoomName, Epoch), (MemberId, MemberId)>,
    /// The last migration of each directory node and room.
    pub(crate) last_migrations: BTreeMap<(MemberId, RoomName), Epoch>,
    /// Epochs of cancelled migrations.
    pub(crate) cancelled_epochs: BTreeSet<(RoomName, Epoch)>,
    /// Faults that wait for migrations.
    pub(crate) migration_faults: Vec<MigrationFault>,
    /// Changes that clients received as done.
    pub(crate) acknowledged: Vec<Acknowledged>,
    /// Until then, faults may have left rooms without a second replica.
    pub(crate) disturbed_until: u64,
    /// End of the last partition or pause.
    pub(crate) split_at: Option<u64>,
    /// Time at which the last process ended.
    pub(crate) crashed_at: u64,
    /// Contents of the rooms when they were frozen, by migration.
    pub(crate) frozen: BTreeMap<(RoomName, Epoch), Replica>,
    /// Last time at which the loser of a conflict retired the room or sent its participants to the winner, by room.
    pub(crate) conflicts_at: BTreeMap<RoomName, u64>,
    /// Lines of the story.
    pub(crate) story: Vec<String>,
    /// Last move for balance, by room.
    pub(crate) moved_at: BTreeMap<RoomName, u64>,
    /// Losers that wait for their participants to be merged, by call.
    pub(crate) merges: BTreeMap<u64, MemberId>,
    /// Calls between nodes so far.
    pub(crate) calls: u64,
    /// Requests of clients so far. The number is used as new metadata and in the sids of tracks.
    pub(crate) numbered: u64,
    /// Moves requested by operators so far.
    pub(crate) requested_moves: u64,
    /// Sessions that their host ended.
    pub(crate) ended: BTreeSet<RoomName>,
    /// Last time at which a room had two hosts whose conflict may remain undecided, by room.
    pub(crate) two_hosts_at: BTreeMap<RoomName, u64>,
    /// All rooms and subrooms that have started, each with the last time that it started again without a replica.
    pub(crate) blank_restarts: BTreeMap<RoomName, Option<u64>>,
    /// Subrooms that wait for the host of their root, by request.
    pub(crate) root_searches: BTreeMap<u64, RootSearch>,
    pub(crate) used_indices: UsedIndices,
    pub(crate) jobs: JobWorld,
    /// Clients and applications send nothing any more.
    pub(crate) is_quiet: bool,
    /// No further external faults occur.
    pub(crate) healed: bool,
    /// No further steps of migrations fail.
    pub(crate) calm: bool,
    pub(crate) violation: Option<Violation>,
    pub(crate) report: Report,
    pub(crate) history: Fingerprint,
}

impl World {
    pub(crate) fn new(seed: u64, plan: &Plan) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let start = any_instant();
        let nodes: Vec<Node> = (0..plan.nodes).map(|_| Node::new(NodeId::random(&mut random), plan.nodes)).collect();
        Self {
            seed,
            now: 0,
            start,
            kind: RoomKind::new(start, GRACE_S, EMPTY_S, plan),
            plan: plan.clone(),
            due: BinaryHeap::new(),
            scheduled: 0,
            boots: 0,
            network: Network::new(plan.nodes),
            nodes,
            clients: Vec::new(),
            applications: Vec::new(),
            attaching_calls: BTreeMap::new(),
            serving: BTreeMap::new(),
            selections: BTreeSet::new(),
            migration_targets: BTreeMap::new(),
            migration_nodes: BTreeMap::new(),
            last_migrations: BTreeMap::new(),
            cancelled_epochs: BTreeSet::new(),
            migration_faults: Vec::new(),
            acknowledged: Vec::new(),
            disturbed_until: 0,
            split_at: None,
            crashed_at: 0,
            frozen: BTreeMap::new(),
            conflicts_at: BTreeMap::new(),
            story: Vec::new(),
            moved_at: BTreeMap::new(),
            merges: BTreeMap::new(),
            calls: 0,
            numbered: 0,
            requested_moves: 0,
            ended: BTreeSet::new(),
            two_hosts_at: BTreeMap::new(),
            blank_restarts: BTreeMap::new(),
            root_searches: BTreeMap::new(),
            used_indices: UsedIndices::default(),
            jobs: JobWorld::default(),
            is_quiet: false,
            healed: false,
            calm: false,
            violation: None,
            report: Report::default(),
            history: Fingerprint::new(),
            random,
        }
    }

    /// Runs `act` with random numbers that depend only on the seed and this number, so that leaving out a fault does
    /// not change the others.
    pub(crate) fn with_own_random(&mut self, number: usize, act: impl FnOnce(&mut Self)) {
        let own = SmallRng::seed_from_u64(self.seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ number as u64);
        let common = std::mem::replace(&mut self.random, own);
        act(self);
        self.random = common;
    }

    /// Records the first violation.
    pub(crate) fn report_violation(&mut self, broken: BrokenInvariant) {
        if self.violation.is_none() {
            let story = std::mem::take(&mut self.story);
            self.violation = Some(Violation { at_ms: self.now, broken, story });
        }
    }
}

/// Only differences between instants are used.
#[expect(
    clippy::disallowed_methods,
    reason = "an instant cannot be made from nothing; which one it is does not matter"
)]
fn any_instant() -> Instant {
    Instant::now()
}
