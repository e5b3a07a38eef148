//! Migration of rooms between simulated nodes, and its invariants.

use crate::actors::Replica;
use crate::event::Event;
use crate::payload::Payload;
use crate::violation::BrokenInvariant;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_placement::limits::FROZEN_MAX;
use starling_placement::{Epoch, Input, MoveCause, PrepareRefusal};
use starling_protocol::RoomName;
use starling_room_logic::RoomInput;

/// One in this many steps of a migration fails, and as many have no answer.
const STEP_FAILS_ONE_IN: u32 = 30;
/// One in this many steps exceeds its timeout.
const STEP_LATE_ONE_IN: u32 = 20;
/// Limit for the final drain, milliseconds: metadata spread in 1 s, names settle in 0.6 s, an earlier failure delays a
/// room by up to 4 s, and six rooms move five at a time.
const DRAINED_MS: u64 = 8_000;
/// Time after which replicas and freezes of unfinished migrations are gone, milliseconds.
const FORGOTTEN_MS: u64 = 5_500;

/// Longest interruption for a client during the final drain, milliseconds: a redirect within 40, four slow messages of
/// 200 through the signal node, up to 100 until the next check of the connection, and 250 for an acknowledgement.
const DRAIN_OUTAGE_MS: u64 = 1_200;

impl World {
    /// An operator moves a random room, often with a fault during the migration.
    pub(crate) fn move_random_room(&mut self) {
        let node = self.random.random_range(0..self.nodes.len());
        let client = self.random.random_range(0..self.clients.len());
        let to = self.random.random_bool(0.5).then(|| self.random.random_range(0..self.nodes.len()));
        let to = to.map(|to| self.nodes[to].member());

        if self.random.random_bool(0.5) {
            let at = self.now + self.random.random_range(0..600);
            self.schedule(at, Event::ExtraFault);
        }

        if self.nodes[node].runs(self.now) {
            self.requested_moves += 1;
            let moves_part = self.has_subrooms() && self.random.random_ratio(2, 3);
            let one = &self.clients[client];
            let request = self.requested_moves;
            let room = if moves_part { &one.part } else { &one.room }.clone();
            self.nodes[node].moves.insert(request);
            self.input(node, Input::Move { request, room, to, cause: MoveCause::Ordered });
        }
    }

    pub(crate) fn moved(&mut self, node: usize, request: u64) {
        if !self.nodes[node].moves.remove(&request) {
            self.report_violation(BrokenInvariant::Move(format!("move {request} was answered twice")));
        }
    }

    /// Answers a step of a migration: usually in time, sometimes late, with a failure, or not at all.
    fn step(&mut self, node: usize, late: u64, done: Input, fails: Input) {
        let mut at = self.now + self.random.random_range(0..2);
        let mut answer = done;
        if !self.calm {
            if self.random.random_ratio(1, STEP_FAILS_ONE_IN) {
                return;
            }
            if self.random.random_ratio(1, STEP_FAILS_ONE_IN) {
                answer = fails;
            }
            if self.random.random_ratio(1, STEP_LATE_ONE_IN) {
                at += late;
            }
        }

        let boot = self.nodes[node].boot;
        self.schedule(at, Event::Local { node, boot, payload: Payload::Input(answer) });
    }

    pub(crate) fn prepare_room(&mut self, node: usize, room: RoomName, epoch: Epoch, from: &MemberId) {
        self.nodes[node].prepared.insert(room.clone(), epoch.clone());
        let now = self.instant();
        self.nodes[node].replica_store.prepare_migration(&room, &epoch, from, now);
        self.perform_replica_store(node);
    }

    /// The replica exists. The placement core is usually informed.
    pub(crate) fn prepared(&mut self, node: usize, done: Input) {
        let Input::Prepared { room, epoch } = &done else { return };
        let why = PrepareRefusal::Failed;
        let fails = Input::PrepareRefused { room: room.clone(), epoch: epoch.clone(), why };
        self.step(node, 2_000, done, fails);
    }

    /// The replica has every change. The placement core is usually informed.
    pub(crate) fn report_synced(&mut self, node: usize, done: Input) {
        let Input::Synced { room, epoch } = &done else { return };
        let fails = Input::FreezeFailed { room: room.clone(), epoch: epoch.clone() };
        self.step(node, 300, done, fails);
    }

    /// A node that refuses a migration has no replica for it.
    pub(crate) fn drop_refused_replica(&mut self, node: usize, input: &Input) {
        let Input::PrepareRefused { room, epoch, .. } = input else { return };
        let prepared = &mut self.nodes[node].prepared;
        if prepared.get(room) == Some(epoch) {
            prepared.remove(room);
        }
    }

    pub(crate) fn drop_prepared(&mut self, node: usize, room: &RoomName, epoch: &Epoch) {
        let copy = self.nodes[node].prepared.remove(room);
        if copy.as_ref() != Some(epoch) {
            let member = self.nodes[node].member();
            self.report_violation(BrokenInvariant::Move(format!(
                "{member} drops {room} for {epoch}, its replica is for {copy:?}"
            )));
        }
        self.nodes[node].replica_store.end_migration(room, epoch);
        self.perform_replica_store(node);
    }

    pub(crate) fn freeze_room(&mut self, node: usize, room: RoomName, to: &MemberId, epoch: Epoch) {
        if self.nodes[node].frozen.insert(room.clone(), self.now).is_some() {
            self.report_violation(BrokenInvariant::Move(format!("{room} was frozen twice")));
        }
        if let Some(actor) = self.nodes[node].rooms.get(&room) {
            self.frozen.insert((room.clone(), epoch.clone()), actor.core.document());
        }
        self.with_room(node, &room, |core, now| core.input(RoomInput::Freeze { to: to.clone(), epoch }, now));
    }

    /// A freeze ends because the room thaws or leaves.
    pub(crate) fn end_frozen(&mut self, node: usize, room: &RoomName, must: bool) {
        self.judge_frozen(node);
        if self.nodes[node].frozen.remove(room).is_none() && must {
            self.report_violation(BrokenInvariant::Move(format!("{room} thawed and was not frozen")));
        }
    }

    /// No room is frozen for longer than allowed. A node that was paused thaws its rooms as soon as it runs.
    pub(crate) fn judge_frozen(&mut self, node: usize) {
        let one = &self.nodes[node];
        let bound = u64::try_from(FROZEN_MAX.as_millis()).unwrap_or(u64::MAX);
        let late = |since: &u64| self.now > (since + bound + 1).max(one.paused_until + 1);
        let found = one.frozen.iter().find(|(_, since)| late(since));
        if let Some((room, since)) = found
            && one.runs(self.now)
        {
            let why = format!("{room} is frozen at {} since {since} ms", one.member());
            self.report_violation(BrokenInvariant::Move(why));
        }
    }

    /// A room starts at this node, with or without the replica of a migration.
    pub(crate) fn start_room(
        &mut self,
        node: usize,
        room: RoomName,
        epoch: Epoch,
        replica_at: Option<&MemberId>,
        from_replica: bool,
    ) {
        let copy = self.nodes[node].prepared.remove(&room);
        if (copy.as_ref() == Some(&epoch)) != from_replica {
            let member = self.nodes[node].member();
            self.report_violation(BrokenInvariant::Move(format!(
                "{member} serves {room} under {epoch}, its replica is for {copy:?}"
            )));
        }

        self.judge_serving(node, &room, &epoch, if from_replica { RoomOrigin::FromReplica } else { RoomOrigin::New });
        self.find_replica(node, room, epoch, replica_at);
    }

    /// A migrated room has to start with its complete state. This is not checked if the target was paused so long that
    /// the room was placed again.
    pub(crate) fn judge_start(&mut self, room: &RoomName, epoch: &Epoch, found: Option<&Replica>) {
        let key = (room.to_owned(), epoch.clone());
        let frozen = self.frozen.remove(&key);
        let is_outdated = || self.serving.keys().any(|(of, served)| of == room && served > epoch);
        match frozen {
            // The target has been a second host since the commit.
            Some(_) if is_outdated() => drop(self.two_hosts_at.insert(room.to_owned(), self.now)),
            Some(frozen) => self.judge_migrated(room, &frozen, found),
            None => {}
        }
    }

    /// The node reports that it is drained.
    pub(crate) fn drained(&mut self, node: usize) {
        self.nodes[node].reported_drained = true;
        let rooms = self.hosted(node);
        if rooms > 0 {
            self.report_violation(BrokenInvariant::NotDrained(format!("drained with {rooms} rooms")));
        }
    }

    fn hosted(&self, node: usize) -> usize {
        self.nodes[node].core.as_ref().map_or(0, |core| core.snapshot().rooms.len())
    }

    /// Without further faults, drains the node with the most rooms: all rooms and participants have to move, and
    /// nothing may stay behind.
    pub(crate) fn judge_drain(&mut self) -> Result<(), crate::Violation> {
        self.calm = true;
        let Some(node) = (0..self.nodes.len()).max_by_key(|node| self.hosted(*node)) else { return Ok(()) };
        let before = self.report.moved;
        let outages = self.report.outages_ms.len();
        self.nodes[node].draining = true;
        self.nodes[node].reported_drained = false;

        let began = self.now;
        while !self.nodes[node].reported_drained || self.inconsistency().is_some() {
            if self.now >= began + DRAINED_MS {
                let rooms = self.hosted(node);
                let why = self.inconsistency();
                self.report_violation(BrokenInvariant::NotDrained(format!("{rooms} rooms are left; {why:?}")));
            }
            self.run_until(self.now + 20)?;
        }

        self.report.drained_ms = self.now - began;
        self.report.drained_rooms = self.report.moved - before;
        self.report.drain_outage_ms = self.report.outages_ms.iter().skip(outages).copied().max().unwrap_or(0);

        if self.report.drain_outage_ms > DRAIN_OUTAGE_MS {
            let why = format!("a client was disconnected for {} ms", self.report.drain_outage_ms);
            self.report_violation(BrokenInvariant::NotDrained(why));
        }

        self.run_until(self.now + FORGOTTEN_MS)?;
        if self.hosted(node) > 0 {
            self.report_violation(BrokenInvariant::NotDrained("a room returned".to_owned()));
        }

        if let Some(left) = self.nodes.iter().find(|node| !(node.prepared.is_empty() && node.frozen.is_empty())) {
            let why =
                format!("{} still has replicas {:?}, frozen rooms {:?}", left.member(), left.prepared, left.frozen);
            self.report_violation(BrokenInvariant::Move(why));
        }

        match self.inconsistency() {
            Some(why) => {
                self.report_violation(BrokenInvariant::NotConverged(why));
                self.violation.take().map_or(Ok(()), Err)
            }
            None => Ok(()),
        }
    }
}

/// The origin of a room that a host serves under a new epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoomOrigin {
    /// With a new actor.
    New,
    /// From the replica of a migration.
    FromReplica,
    /// The room was already running.
    Running,
}

/// Records the target of a migration's epoch; returns `false` if the epoch already had another target.
pub(crate) fn record_target(
    migration_targets: &mut std::collections::BTreeMap<(RoomName, Epoch), MemberId>,
    room: &RoomName,
    epoch: &Epoch,
    to: &MemberId,
) -> bool {
    migration_targets.entry((room.to_owned(), epoch.clone())).or_insert_with(|| to.clone()) == to
}
