//! Whether a silent member has failed, or this node is cut off from it.

use crate::job::Cause;
use crate::policy::Policy;
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, Member, MemberId, MemberState};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Members that fall silent within this time of each other count as lost together.
const TOGETHER: Duration = Duration::from_secs(10);
/// Longest wait of a starting node for the links and metadata of the others.
const START_WAIT: Duration = Duration::from_secs(10);
/// A gap between two updates after which other nodes may have found this one unresponsive.
const PAUSE_MIN: Duration = Duration::from_millis(300);
/// A gap after which they may have declared it dead.
const STALL_MIN: Duration = Duration::from_millis(2_500);
/// Time after such a stall in which this node receives their changes.
const RECOVERY_TIME: Duration = Duration::from_secs(5);

/// This node's view, and its contact with each member. A copy is cheap.
#[derive(Clone, Debug)]
pub struct Reach {
    view: Arc<View>,
    now: Instant,
    started_at: Instant,
    has_met_all: bool,
    paused_at: Option<Instant>,
    stalled_at: Option<Instant>,
    /// The members that this node has reached and that may still run, each with the start of its silence.
    contacts: Arc<BTreeMap<MemberId, Option<Instant>>>,
}

impl Reach {
    /// Longest time between two calls of [`Self::update`]. A much longer gap shows that the process has stood still.
    pub const UPDATE_INTERVAL: Duration = Duration::from_millis(100);

    /// The state of a node that has just joined its cluster.
    #[must_use]
    pub fn new(view: Arc<View>, now: Instant) -> Self {
        let mut reach = Self {
            view,
            now,
            started_at: now,
            has_met_all: false,
            paused_at: None,
            stalled_at: None,
            contacts: Arc::default(),
        };
        reach.read_view();
        reach
    }

    /// Takes the present view and time.
    pub fn update(&mut self, view: &Arc<View>, now: Instant) {
        let gap = now.saturating_duration_since(self.now);
        self.now = self.now.max(now);
        if gap >= PAUSE_MIN {
            self.paused_at = Some(now);
        }
        if gap >= STALL_MIN {
            self.stalled_at = Some(now);
        }

        if !Arc::ptr_eq(&self.view, view) {
            self.view = Arc::clone(view);
            self.read_view();
        }
    }

    fn read_view(&mut self) {
        let mut contacts = BTreeMap::new();
        for member in self.view.members.values().filter(|member| may_run(member)) {
            if is_reached(member) {
                contacts.insert(member.id.clone(), None);
            } else if let Some(silent_since) = self.contacts.get(&member.id) {
                contacts.insert(member.id.clone(), silent_since.or(Some(self.now)));
            }
        }

        self.contacts = Arc::new(contacts);
        self.has_met_all |= self.view.living().all(|it| it.metadata.is_some() && it.link != LinkState::Down);
    }

    /// The view of the last update.
    #[must_use]
    pub fn view(&self) -> &View {
        &self.view
    }

    /// This node.
    #[must_use]
    pub fn me(&self) -> &MemberId {
        &self.view.me
    }

    /// The time of the last update.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.now
    }

    /// The end of the recovery from a stall, if it is running. Until then this node's records may be out of date.
    #[must_use]
    pub fn recovers_at(&self) -> Option<Instant> {
        self.stalled_at.map(|at| at + RECOVERY_TIME).filter(|until| self.now < *until)
    }

    /// The end of the last pause of this process.
    pub(crate) fn paused_at(&self) -> Option<Instant> {
        self.paused_at
    }

    /// Whether this node has met the others since its start, has recovered from a stall, and does not wait as a minority.
    pub(crate) fn may_start_jobs(&self, policy: &Policy) -> bool {
        let has_started = self.has_met_all || self.now >= self.started_at + START_WAIT;
        has_started && self.recovers_at().is_none() && !self.is_minority(policy)
    }

    /// Whether this node is on the smaller side of a partition, and still leaves the jobs of a policy to the other.
    #[must_use]
    pub fn is_minority(&self, policy: &Policy) -> bool {
        self.contacts.values().flatten().any(|since| self.is_minority_against(policy, *since))
    }

    /// The time since which this node may be cut off: the members that it has lost together are at least as many as those that it
    /// reaches. If they run, they take its jobs.
    #[must_use]
    pub fn in_doubt_since(&self) -> Option<Instant> {
        let silences = self.contacts.values().flatten().copied();
        silences.filter(|since| self.compare_sides(*since).is_le()).max()
    }

    /// Why a member no longer owns its jobs; `None` while it does.
    #[must_use]
    pub fn loss(&self, policy: &Policy, member: &MemberId) -> Option<Cause> {
        let cause = match self.view.alive(member).map(|member| member.link) {
            None => Cause::Death,
            Some(LinkState::Closed | LinkState::Unresponsive) if policy.acts_on_suspicion => Cause::Suspicion,
            Some(_) => return None,
        };

        match self.contacts.get(member) {
            Some(&Some(since)) if self.is_minority_against(policy, since) => None,
            _ => Some(cause),
        }
    }

    /// Whether this node is on the smaller side of a partition that began at this time, and still leaves the jobs to the other.
    fn is_minority_against(&self, policy: &Policy, silent_since: Instant) -> bool {
        self.now < silent_since + policy.minority_wait && self.compare_sides(silent_since).is_lt()
    }

    /// Whether the view has neither this process nor its successor, so that it may have joined just now.
    pub(crate) fn is_unknown(&self, member: &MemberId) -> bool {
        let known = self.view.members.get(&member.node_id);
        known.is_none_or(|known| known.id.boot_id < member.boot_id && known.id != self.view.me)
    }

    /// Compares the number of reached members with that of the members that fell silent around this time.
    fn compare_sides(&self, silent_since: Instant) -> Ordering {
        let is_near = |at: &&Instant| silent_since.max(**at) - silent_since.min(**at) <= TOGETHER;
        let lost = self.contacts.values().flatten().filter(is_near).count();
        let reached = self.contacts.values().filter(|since| since.is_none()).count();
        reached.cmp(&lost)
    }
}

pub(crate) fn is_reached(member: &Member) -> bool {
    member.is_alive() && matches!(member.link, LinkState::Own | LinkState::Up)
}

/// A process that has closed its link has ended, so it is on neither side of a partition.
fn may_run(member: &Member) -> bool {
    member.link != LinkState::Closed && !matches!(member.state, MemberState::Left | MemberState::Forgotten)
}
