//! The directory role: the hosts of this node's share of room names, the requests that wait for them, and the decisions
//! about them.

mod assign;
mod claim;
mod drain;
mod locate;
mod migration;
mod orphans;
mod probe;
mod records;
mod settle;
mod subrooms;

use crate::context::Context;
use crate::directory::records::{Assignment, Entry, Migration, Orphan, PendingProbe, Stage, Waiters};
use crate::directory::settle::Settling;
use crate::effect::{MoveRefusal, PlacementEvent};
use crate::epoch::{Epoch, Located};
use crate::host_selector::HostSelector;
use crate::limits::{ENTRY_STALE, ROOMS_MAX, WAITING_MAX};
use crate::lru_map::LruMap;
use crate::membership::Change;
use crate::message::{DirectoryRefusal, Locate, Message};
use crate::snapshot::{DirectoryEntry, MovingRoom};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Interval at which stale entries are dropped.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// This node's part of the directory. It is soft state, rebuilt from the registrations of hosts.
#[derive(Debug)]
pub(super) struct Directory {
    entries: BTreeMap<RoomName, Entry>,
    assignments: BTreeMap<RoomName, Assignment>,
    settling: Settling,
    /// Requests that wait for the end of the settle window, or of the recovery after a stall.
    waiting_for_settle: Waiters,
    probes: BTreeMap<MemberId, PendingProbe>,
    /// Hosts that did not answer a probe, and the time until which they count as failed.
    failed: BTreeMap<MemberId, Instant>,
    migrations: BTreeMap<RoomName, Migration>,
    orphans: BTreeMap<RoomName, Orphan>,
    /// The last epoch under which a new subroom found no host. Such epochs do not show that it has run.
    unplaced: LruMap<u64>,
    /// Whether small subrooms move to other parts of their rooms.
    gathers_subrooms: bool,
    /// The next search for such a subroom, which reads all entries.
    gather_at: Option<Instant>,
    selector: HostSelector,
    last_nonce: u64,
    sweep_at: Option<Instant>,
}

impl Directory {
    pub(super) fn new(gathers_subrooms: bool, seed: u64) -> Self {
        Self {
            entries: BTreeMap::new(),
            assignments: BTreeMap::new(),
            settling: Settling::default(),
            waiting_for_settle: Waiters::new(),
            probes: BTreeMap::new(),
            failed: BTreeMap::new(),
            migrations: BTreeMap::new(),
            orphans: BTreeMap::new(),
            unplaced: LruMap::new(ROOMS_MAX),
            gathers_subrooms,
            gather_at: None,
            selector: HostSelector::new(seed),
            last_nonce: 0,
            sweep_at: None,
        }
    }

    /// Whether assignments, waiting requests, probes, migrations or rooms without a host have pending deadlines.
    pub(super) fn is_busy(&self) -> bool {
        let waits = self.assignments.is_empty() && self.waiting_for_settle.is_empty() && self.probes.is_empty();
        !(waits && self.migrations.is_empty() && self.orphans.is_empty())
    }

    /// The next check for stale entries.
    pub(super) fn sweep_at(&self) -> Option<Instant> {
        if self.entries.is_empty() { None } else { self.sweep_at }
    }

    pub(super) fn waiting(&self) -> usize {
        let assignment: usize = self.assignments.values().map(|assignment| assignment.waiters.len()).sum();
        let probe: usize = self.probes.values().map(|probe| probe.waiters.len()).sum();
        assignment + probe + self.waiting_for_settle.len()
    }

    pub(super) fn snapshot(&self) -> Vec<DirectoryEntry> {
        let entry = |(room, entry): (&RoomName, &Entry)| DirectoryEntry {
            room: room.clone(),
            host: entry.host.clone(),
            epoch: entry.epoch.clone(),
            participants: entry.participants,
            standby: entry.standby.clone(),
        };
        self.entries.iter().map(entry).collect()
    }

    pub(super) fn migrations(&self) -> Vec<MovingRoom> {
        let migration = |(room, migration): (&RoomName, &Migration)| MovingRoom {
            room: room.clone(),
            from: migration.from.clone(),
            to: migration.to.clone(),
            epoch: migration.epoch.clone(),
            freezing: migration.stage == Stage::Freezing,
        };
        self.migrations.iter().map(migration).collect()
    }

    /// Living or draining members changed: names may have come to this node, and hosts may be lost (rules 1, 7, 8).
    pub(super) fn cluster_changed(&mut self, context: &mut Context<'_>, change: Change) {
        if context.cluster.living().len() > 1 {
            self.settling.start(change, context.now);
        } else {
            // Without other members there are no registrations to wait for.
            self.settling = Settling::default();
        }

        self.entries.retain(|room, _| context.is_directory_of(room));
        self.failed.retain(|member, _| context.cluster.is_alive(member));
        self.selector.cluster_changed(context.cluster);

        let gone = |room: &RoomName| !context.is_directory_of(room);
        // Requests for names that moved to other directory nodes, or that waited for the probe of a lost host. Each is
        // handled again like a new one.
        let mut homeless = Waiters::new();
        for (_, mut assignment) in self.assignments.extract_if(.., |room, _| gone(room)) {
            homeless.append(&mut assignment.waiters);
        }

        homeless.extend(self.waiting_for_settle.extract_if(.., |_, locate| gone(&locate.room)));
        let cluster = context.cluster;
        for (_, mut probe) in self.probes.extract_if(.., |host, _| !cluster.is_alive(host)) {
            homeless.append(&mut probe.waiters);
        }

        self.locate_all(context, homeless);
        self.reassign_where(context, |_, assignment| !cluster.is_alive(&assignment.host));
        self.place_orphans(context);
        self.migrations_cluster_changed(context);
    }

    pub(super) fn tick(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        self.failed.retain(|_, until| now < *until);
        if !context.is_recovering {
            let is_settled = |locate: &Locate| !self.settling.concerns(locate, context.me, now);
            let waiters = self.waiting_for_settle.extract_if(.., |_, locate| is_settled(locate)).collect();
            self.locate_all(context, waiters);
        }

        self.end_probes(context);
        let cluster = context.cluster;
        self.reassign_where(context, |_, assignment| assignment.is_overdue(cluster, now));
        self.repeat_assignments(context);
        self.place_orphans(context);

        if self.sweep_at.is_none_or(|at| at <= now) {
            self.sweep_at = Some(now + SWEEP_INTERVAL);
            self.drop_stale_entries(context);
        }
        self.tick_migrations(context);
    }

    fn drop_stale_entries(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        for (room, entry) in self.entries.extract_if(.., |_, entry| now >= entry.registered_at + ENTRY_STALE) {
            let may_continue = self.orphans.contains_key(&room) || self.assignments.contains_key(&room);
            if !context.cluster.is_alive(&entry.host) && !may_continue {
                context.event(PlacementEvent::Lost { room, from: entry.host, participants: entry.participants });
            }
        }
    }

    /// The link to a host ended, and messages on it are lost.
    pub(super) fn link_lost(&mut self, context: &mut Context<'_>, member: &MemberId) {
        self.reassign_where(context, |_, assignment| assignment.host == *member);
        let why = MoveRefusal::Aborted { why: format!("the link to {member} broke") };
        self.abort_migrations(context, &why, |_, migration| migration.from == *member || migration.to == *member);
    }

    /// Rule 6: the host does not serve the room under this epoch or any lower one.
    pub(super) fn unregister_room(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: &RoomName,
        epoch: &Epoch,
    ) {
        context.floors.raise(room, &epoch.counter);
        if self.entries.get(room).is_some_and(|entry| entry.host == *from && entry.epoch <= *epoch) {
            self.entries.remove(room);
            // The report of its former host's loss would start the room again.
            if let Some(orphan) = self.orphans.get(room).filter(|orphan| orphan.epoch < *epoch) {
                context.send(&orphan.replica_node, Message::Placed { room: room.clone(), epoch: epoch.clone() });
                self.orphans.remove(room);
            }
            self.abort_migrations(context, &MoveRefusal::NoSuchRoom, |of, _| of == room);
        }
    }

    /// Whether locate requests may be answered with this host.
    fn is_active(&self, context: &Context<'_>, host: &MemberId) -> bool {
        context.cluster.is_alive(host) && self.failed.get(host).is_none_or(|until| *until <= context.now)
    }

    fn can_queue(&self, context: &mut Context<'_>) -> bool {
        let has = self.waiting() < WAITING_MAX;
        if !has {
            context.full(crate::effect::Table::Waiting);
        }
        has
    }
}

fn answer(context: &mut Context<'_>, locate: Locate, result: Result<Located, DirectoryRefusal>) {
    let Locate { asker, request, room, .. } = locate;
    context.send(&asker, Message::LocateAnswer { request, room, result });
}

fn answer_all(context: &mut Context<'_>, waiters: Waiters, result: &Result<Located, DirectoryRefusal>) {
    for locate in waiters.into_values() {
        answer(context, locate, result.clone());
    }
}
