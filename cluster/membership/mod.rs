//! Cluster membership by SWIM. Adds to foca what it lacks: a guard against its false `TurnUndead`, announcements while
//! this node has no other members, and a mark that distinguishes leaving from dying. Pure: the caller supplies the time
//! and sends the datagrams.
//!
//! After every input, drain [`Membership::poll_output`] and sleep until [`Membership::next_deadline`]. Read waiting
//! datagrams before a `tick`: after a stall they include the answers to probes.

mod announcements;
mod change;
mod ended;
mod foca_config;
mod identity;
mod inspect;
mod reminder;
pub mod simulation;
#[cfg(test)]
mod tests;
mod timers;

pub use change::{MembershipChange, Output};
pub use inspect::DatagramError;

use crate::limits::{
    ABSENT_SEED_ANNOUNCE_INTERVAL, HEAL_PAUSE, ISOLATED_ANNOUNCE_INTERVAL, SEED_ADDRESSES_MAX, SETTLING_TIME,
    SWIM_GOSSIP_DELAY, SWIM_SENDS_WAITING_MAX,
};
use crate::member::MemberId;
use change::PublishedMembers;
use ended::Ended;
use foca::{AccumulatingRuntime, Foca, NoCustomBroadcast, OwnedNotification, PostcardCodec, State, Timer};
use foca_config::{foca_config, suspicion};
use identity::SwimIdentity;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::time::Instant;
use timers::Timers;

type Swim = Foca<SwimIdentity, PostcardCodec, SmallRng, NoCustomBroadcast>;

/// Rounds of gossip that announce this node's departure: 12 datagrams to random members before the process may exit.
const FAREWELL_BURSTS: usize = 4;

/// The members that are alive, as this node sees them.
pub struct Membership {
    me: MemberId,
    swim: Swim,
    runtime: AccumulatingRuntime<SwimIdentity>,
    timers: Timers,
    published: PublishedMembers,
    ended: Ended,
    /// Number of announcements to the latest dead, which take turns.
    dead_asked: usize,
    seeds: BTreeSet<SocketAddr>,
    next_isolated_announce: Instant,
    next_absent_seed_announce: Instant,
    settling_until: Option<Instant>,
    /// Index of the next member to ask during the settling time, in the order of addresses.
    settling_asked: usize,
    /// Time of the next announcements to dead members; set when a member has returned from the dead.
    next_heal: Option<Instant>,
    last_heal: Option<Instant>,
    /// Time of the next reminders; set while a suspicion that this node has raised is open.
    next_reminder: Option<Instant>,
    sized_for: NonZeroU32,
    cut_off: bool,
    has_left: bool,
    outputs: VecDeque<Output>,
    sends_waiting: usize,
    counts: MembershipCounts,
    #[cfg(test)]
    without_guard: bool,
}

/// Counters since the start, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MembershipCounts {
    /// Suspicions that were refuted before they expired. Without the guard, foca would have sent `TurnUndead` to these
    /// healthy members, which then have to rejoin.
    pub guarded: u64,
    /// Renewals of this node's identity after others had declared it dead.
    pub rejoins: u64,
    /// Announcements made while this node had no other members.
    pub lonely_announcements: u64,
    /// Datagrams that were dropped because the outputs were not drained.
    pub sends_dropped: u64,
    /// Errors of foca that were not caused by a received datagram.
    pub faults: u64,
}

impl std::fmt::Debug for Membership {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Membership")
            .field("me", &self.me)
            .field("members", &self.swim.num_members())
            .field("counts", &self.counts)
            .finish_non_exhaustive()
    }
}

impl Membership {
    /// A node without other members, which reach it at `address`. The same random seed leads to the same choices.
    #[must_use]
    pub fn new(me: MemberId, address: SocketAddr, seed_rng: u64, now: Instant) -> Self {
        let sized_for = NonZeroU32::MIN;
        let identity = SwimIdentity::new(me.clone(), address);
        let swim = Foca::new(identity, foca_config(sized_for), SmallRng::seed_from_u64(seed_rng), PostcardCodec);
        Self {
            me,
            swim,
            runtime: AccumulatingRuntime::new(),
            timers: Timers::default(),
            published: PublishedMembers::default(),
            ended: Ended::default(),
            dead_asked: 0,
            seeds: BTreeSet::new(),
            next_isolated_announce: now,
            next_absent_seed_announce: now + ABSENT_SEED_ANNOUNCE_INTERVAL,
            settling_until: None,
            settling_asked: 0,
            next_heal: None,
            last_heal: None,
            next_reminder: None,
            sized_for,
            cut_off: false,
            has_left: false,
            outputs: VecDeque::new(),
            sends_waiting: 0,
            counts: MembershipCounts::default(),
            #[cfg(test)]
            without_guard: false,
        }
    }

    /// This node's process.
    #[must_use]
    pub fn me(&self) -> &MemberId {
        &self.me
    }

    /// Handles a decrypted datagram of kind [`crate::encryption::Kind::Foca`].
    ///
    /// # Errors
    /// [`DatagramError`]. Nothing was changed, except by [`DatagramError::Refused`]: then the datagram contradicted
    /// itself, and its other parts were applied.
    pub fn datagram(&mut self, payload: &[u8], now: Instant) -> Result<(), DatagramError> {
        if self.has_left {
            return Ok(());
        }
        inspect::inspect(payload, self.swim.identity(), self.swim.num_members(), self.swim.iter_membership_state())?;
        let result = self.swim.handle_data(payload, &mut self.runtime);

        // After `TurnUndead`, foca has no timers until it applies the next updates, which may never come.
        let restarted = self.swim.apply_many(std::iter::empty(), false, &mut self.runtime);
        self.count_fault(restarted);
        self.collect_outputs(now);
        result.map_err(|error| DatagramError::Refused(error.to_string()))
    }

    /// Asks the node at an address once to let this node join. Used for addresses from chitchat and from seeds.
    pub fn announce(&mut self, to: SocketAddr, now: Instant) {
        if self.has_left || to == self.swim.identity().address {
            return;
        }
        let destination = SwimIdentity::placeholder_at(to, &self.me.node_id);
        let result = self.swim.announce(destination, &mut self.runtime);
        self.count_fault(result);
        self.collect_outputs(now);
    }

    /// Declares a member dead whose host refuses connections, and spreads that. Returns true if this process was alive
    /// until now.
    pub fn down_hint(&mut self, member: &MemberId, now: Instant) -> bool {
        let is_it = |known: &&foca::Member<SwimIdentity>| known.id().member() == *member;
        let Some(known) = self.swim.iter_members().find(is_it) else { return false };
        if self.has_left {
            return false;
        }

        let down = foca::Member::new(known.id().clone(), known.incarnation(), State::Down);
        let result = self.swim.apply_many(std::iter::once(down), true, &mut self.runtime);
        self.count_fault(result);

        let result = self.swim.gossip(&mut self.runtime);
        self.count_fault(result);
        self.collect_outputs(now);
        true
    }

    /// Suspects the member at an address as if it had not answered a probe. A living member refutes that.
    pub fn suspect(&mut self, address: SocketAddr, now: Instant) {
        let known = self.swim.iter_members().find(|known| known.id().address == address);
        let (Some(known), Some(token)) = (known, self.timers.token()) else { return };
        let member_id = known.id().clone();
        let incarnation = known.incarnation();
        let suspect = foca::Member::new(member_id.clone(), incarnation, State::Suspect);
        self.timers
            .insert(now + suspicion(self.sized_for), Timer::ChangeSuspectToDown { member_id, incarnation, token });

        let result = self.swim.apply_many(std::iter::once(suspect), true, &mut self.runtime);
        self.count_fault(result);
        self.collect_outputs(now);
    }

    /// Announces to the others that this node leaves. After that it neither handles nor sends datagrams.
    pub fn leave(&mut self, now: Instant) {
        if self.has_left {
            return;
        }

        let leaving = self.swim.identity().leaving();
        // The datagrams that the change of identity produces still call the node alive, so they are dropped.
        let mut unsent = AccumulatingRuntime::new();
        let result = self.swim.change_identity(leaving, &mut unsent);
        self.count_fault(result);

        let result = self.swim.leave_cluster(&mut self.runtime);
        self.count_fault(result);
        for _ in 1..FAREWELL_BURSTS {
            let result = self.swim.gossip(&mut self.runtime);
            self.count_fault(result);
        }

        while self.runtime.to_notify().is_some() {}
        self.collect_outputs(now);
        self.has_left = true;
        self.timers.clear();
    }

    /// Replaces the addresses that this node announces itself to while it has no other members.
    pub fn set_seeds(&mut self, seeds: impl IntoIterator<Item = SocketAddr>) {
        let own = self.swim.identity().address;
        self.seeds = seeds.into_iter().filter(|seed| *seed != own).take(SEED_ADDRESSES_MAX).collect();
    }

    /// Does everything that is due.
    pub fn tick(&mut self, now: Instant) {
        if self.has_left {
            return;
        }

        while let Some(timer) = self.timers.pop_due(now) {
            if self.is_refuted_suspicion(&timer) {
                self.counts.guarded += 1;
                continue;
            }
            if matches!(timer, Timer::PeriodicGossip(_)) && self.swim.updates_backlog() == 0 {
                self.timers.park(timer);
                continue;
            }

            let result = self.swim.handle_timer(timer, &mut self.runtime);
            self.count_fault(result);
            self.schedule(now);
        }

        self.collect_outputs(now);
        self.remind_suspects(now);

        if now >= self.next_isolated_announce {
            self.next_isolated_announce = now + ISOLATED_ANNOUNCE_INTERVAL;
            self.announce_if_isolated(now);
            self.announce_while_settling(now);
            self.announce_to_latest_dead(now);
            self.remind_all_suspects();
            self.remove_ended(now);
        }

        if now >= self.next_absent_seed_announce {
            self.next_absent_seed_announce = now + ABSENT_SEED_ANNOUNCE_INTERVAL;
            self.announce_to_absent_seeds(now);
        }

        if self.next_heal.is_some_and(|due| now >= due) {
            self.next_heal = None;
            self.last_heal = Some(now);
            self.announce_to_dead(now);
        }
    }

    /// Time of the next [`Self::tick`]; `None` after leaving.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        if self.has_left {
            return None;
        }
        let ours = self.next_isolated_announce.min(self.next_absent_seed_announce);
        [self.timers.next_due(), self.next_heal, self.next_reminder].into_iter().flatten().chain([ours]).min()
    }

    /// The next output for the caller.
    pub fn poll_output(&mut self) -> Option<Output> {
        let output = self.outputs.pop_front()?;
        if matches!(output, Output::Send { .. }) {
            self.sends_waiting -= 1;
        }
        Some(output)
    }

    /// The other living members, their addresses, and true for those that are suspected.
    pub fn members(&self) -> impl Iterator<Item = (MemberId, SocketAddr, bool)> + '_ {
        self.published.iter()
    }

    /// Number of ended members that foca still keeps.
    #[must_use]
    pub fn ended_members(&self) -> usize {
        self.swim.iter_membership_state().len() - self.swim.num_members()
    }

    /// The counters since the start.
    #[must_use]
    pub fn counts(&self) -> MembershipCounts {
        self.counts
    }

    /// True for a timer that must not reach foca: when it expires, foca 2.0.0 sends `TurnUndead` to the member even if
    /// the suspicion was refuted.
    fn is_refuted_suspicion(&self, timer: &Timer<SwimIdentity>) -> bool {
        #[cfg(test)]
        if self.without_guard {
            return false;
        }
        let Timer::ChangeSuspectToDown { member_id, incarnation, .. } = timer else { return false };
        !self.swim.iter_membership_state().any(|known| {
            known.id() == member_id && known.incarnation() == *incarnation && known.state() == State::Suspect
        })
    }

    fn send(&mut self, to: SocketAddr, payload: bytes::Bytes) {
        if self.sends_waiting >= SWIM_SENDS_WAITING_MAX {
            self.counts.sends_dropped += 1;
            return;
        }
        self.sends_waiting += 1;
        self.outputs.push_back(Output::Send { to, payload });
    }

    fn remove_ended(&mut self, now: Instant) {
        for identity in self.ended.take_expired(now) {
            self.published.removed(identity.address);
            let result = self.swim.handle_timer(Timer::RemoveDown(identity), &mut self.runtime);
            self.count_fault(result);
        }
    }

    /// Moves foca's datagrams and timers, and the changes of its table, into the outputs and timers of this value.
    fn collect_outputs(&mut self, now: Instant) {
        self.schedule(now);
        while let Some((to, payload)) = self.runtime.to_send() {
            self.send(to.address, payload);
        }

        if self.swim.updates_backlog() > 0 {
            self.timers.resume(now + SWIM_GOSSIP_DELAY);
        }

        let notifications: Vec<_> = std::iter::from_fn(|| self.runtime.to_notify()).collect();
        let notified = notifications.iter().filter_map(|notification| match notification {
            OwnedNotification::MemberUp(member)
            | OwnedNotification::MemberDown(member)
            | OwnedNotification::Rename(_, member) => Some(member.address),
            _ => None,
        });

        let changes = self.published.update(self.swim.iter_membership_state(), notified.collect());
        let all_left_on_purpose = !changes.iter().any(|change| matches!(change, MembershipChange::Down { .. }));
        self.outputs.extend(changes.into_iter().map(Output::Changed));
        self.handle_notifications(notifications, all_left_on_purpose, now);
        self.adapt_config_to_size();
    }

    fn schedule(&mut self, now: Instant) {
        while let Some((after, timer)) = self.runtime.to_schedule() {
            match timer {
                Timer::RemoveDown(identity) => self.ended.insert(identity, now),
                timer => self.timers.insert(now + after, timer),
            }
        }
    }

    /// Handles foca's notifications. New and dead members are read from foca's table instead; `MemberUp` is only needed
    /// to detect the return of a member with a renewed identity.
    fn handle_notifications(
        &mut self,
        notifications: Vec<OwnedNotification<SwimIdentity>>,
        all_left_on_purpose: bool,
        now: Instant,
    ) {
        let mut this_node_returned = false;
        let mut another_returned = false;
        let mut renamed = None;
        for notification in notifications {
            match notification {
                OwnedNotification::Idle => self.report_cut_off_unless(all_left_on_purpose),
                OwnedNotification::Defunct => self.report_cut_off_unless(false),
                OwnedNotification::Rejoin(_) => {
                    self.counts.rejoins += 1;
                    this_node_returned = true;
                }
                OwnedNotification::Active => {
                    this_node_returned |= self.cut_off;
                    self.settling_until = Some(now + SETTLING_TIME);
                }
                OwnedNotification::Rename(_, new) => renamed = Some(new),
                OwnedNotification::MemberUp(new) => {
                    another_returned |= renamed.as_ref() == Some(&new);
                    if self.published.contains(new.address) {
                        self.ended.revived(new.address);
                    }
                }
                OwnedNotification::MemberDown(_) => {}
            }
        }

        if this_node_returned {
            self.cut_off = false;
            self.outputs.push_back(Output::Changed(MembershipChange::Rejoined));
        }

        if this_node_returned || another_returned {
            self.next_heal = Some(self.last_heal.map_or(now, |last| now.max(last + HEAL_PAUSE)));
        }
    }

    /// Reports once that this node has lost all others, unless they left on purpose.
    fn report_cut_off_unless(&mut self, all_left_on_purpose: bool) {
        if !all_left_on_purpose && !self.cut_off {
            self.cut_off = true;
            self.outputs.push_back(Output::Changed(MembershipChange::CutOff));
        }
    }

    fn adapt_config_to_size(&mut self) {
        let nodes = u32::try_from(self.swim.num_members()).unwrap_or(u32::MAX).saturating_add(1);
        let Some(nodes) = NonZeroU32::new(nodes).filter(|nodes| *nodes != self.sized_for) else { return };
        self.sized_for = nodes;
        let result = self.swim.set_config(foca_config(nodes));
        self.count_fault(result);
    }

    fn count_fault(&mut self, result: Result<(), foca::Error>) {
        if result.is_err() {
            self.counts.faults += 1;
        }
    }
}
