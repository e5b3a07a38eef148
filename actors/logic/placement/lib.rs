//! Placement: the protocol by which nodes agree on the host of each room, as one pure state machine.
//! `docs/design/cluster.md#placement` lists its rules; comments cite them by number.
//!
//! The caller passes each [`Input`] with the current time, performs the returned [`Effect`]s in order, and passes
//! [`Input::Tick`] at [`PlacementCore::next_deadline`]. The core uses no actor, socket or clock.
//!
//! Every node has three roles. As a signal node (`locator`) it finds the hosts of its sessions' rooms. As a directory
//! node (`directory`) it stores the hosts of the room names that rendezvous hashing assigns to it. As a host (`host`)
//! it serves rooms. A migration (rule 11) passes through `directory/migration`, `host/migrate_in` at its target and
//! `host/migrate_out` at its source. One node also plans the moves for `balance`.

mod balance;
pub(crate) mod context;
mod cost;
pub(crate) mod directory;
mod effect;
mod epoch;
mod host;
mod host_selector;
mod input;
mod ledger;
pub mod limits;
mod locator;
pub(crate) mod lru_map;
mod membership;
mod message;
mod move_cause;
mod obstacle;
mod operator_moves;
mod orphan_reports;
mod peaks;
mod redirects;
mod rendezvous;
mod rests;
mod snapshot;
pub(crate) mod stall_guard;
mod standby;
#[cfg(test)]
mod tests;

pub use crate::balance::{BalanceMove, BalanceReport, BalanceWait, ListedRoom, Listing, NodeShare};
pub use crate::cost::smallest_capacity;
pub use crate::effect::{AttachRefusal, Effect, LocateError, MessageRefusal, MoveRefusal, PlacementEvent, Table};
pub use crate::epoch::{Epoch, Located, RoomHints};
pub use crate::input::{Input, RoomTraffic};
pub use crate::message::{
    BODY_VERSION, DirectoryRefusal, FreezeRefusal, Locate, Message, MessageError, MoveRequest, PrepareRefusal,
    Registration,
};
pub use crate::move_cause::MoveCause;
pub use crate::obstacle::{Obstacle, PARTICIPANTS_MIN, obstacle};
pub use crate::rendezvous::rendezvous_weight;
pub use crate::rests::Rest;
pub use crate::snapshot::{DirectoryEntry, DrainMove, HostedRoom, MovingRoom, PlacementSnapshot};
pub use crate::standby::{ranked, standby, witness};

use crate::balance::{Balancer, Purpose};
use crate::context::Context;
use crate::directory::Directory;
use crate::host::Host;
use crate::limits::{EPOCH_SWEEP_INTERVAL, FLOORS_MAX, NEEDED_TIME, ROOMS_MAX, TICK};
use crate::locator::{LocateQuery, Locator};
use crate::lru_map::LruMap;
use crate::membership::{Change, Membership};
use crate::operator_moves::OperatorMoves;
use crate::orphan_reports::OrphanReports;
use crate::rests::Rests;
use crate::stall_guard::StallGuard;
use starling_cluster_types::member::{LinkState, MemberId};
use starling_cluster_types::{Urgency, View};
use starling_protocol::RoomName;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

/// Settings of an operator.
#[derive(Clone, Debug)]
pub struct PlacementSettings {
    /// Most rooms that this node hosts; 0 = [`limits::ROOMS_MAX`], which is also the upper limit.
    pub rooms_max: usize,
    /// Difference between the loads of two nodes above which rooms move, percent of capacity; 0 = never.
    pub rebalance_percent: u8,
}

impl Default for PlacementSettings {
    fn default() -> Self {
        Self { rooms_max: ROOMS_MAX, rebalance_percent: 0 }
    }
}

/// The placement state of one node.
#[derive(Debug)]
pub struct PlacementCore {
    me: MemberId,
    cluster: Membership,
    /// Greatest epoch counter recorded per room name, from messages and from own decisions (rule 2).
    floors: LruMap<u64>,
    /// When the epochs of ended rooms are dropped next; `None` before the first input.
    sweep_epochs_at: Option<Instant>,
    needed: LruMap<Instant>,
    rests: Rests,
    stall_guard: StallGuard,
    roles: Roles,
    /// [`Effect::Drained`] was returned for the current drain.
    reported_drained: bool,
    /// Messages between the roles of this node. The queue is empty between inputs.
    to_self: VecDeque<Message>,
    /// The next check of all pending deadlines; `None` when there are none.
    tick_at: Option<Instant>,
}

#[derive(Debug)]
struct Roles {
    locator: Locator,
    directory: Directory,
    host: Host,
    operator_moves: OperatorMoves,
    orphan_reports: OrphanReports,
    balancer: Balancer,
}

impl PlacementCore {
    /// The placement state of the node `me`; `seed` starts its random choices.
    #[must_use]
    pub fn new(me: MemberId, settings: PlacementSettings, seed: u64) -> Self {
        let rooms_max = if settings.rooms_max == 0 { ROOMS_MAX } else { settings.rooms_max.min(ROOMS_MAX) };
        let roles = Roles {
            locator: Locator::default(),
            directory: Directory::new(settings.rebalance_percent > 0, seed),
            host: Host::new(rooms_max),
            operator_moves: OperatorMoves::default(),
            orphan_reports: OrphanReports::default(),
            balancer: Balancer::new(settings.rebalance_percent),
        };

        Self {
            me,
            cluster: Membership::default(),
            floors: LruMap::new(FLOORS_MAX),
            sweep_epochs_at: None,
            needed: LruMap::new(ROOMS_MAX),
            rests: Rests::default(),
            stall_guard: StallGuard::default(),
            roles,
            reported_drained: false,
            to_self: VecDeque::new(),
            tick_at: None,
        }
    }

    /// Handles one input and appends the resulting actions to `effects`.
    pub fn handle(&mut self, input: Input, now: Instant, effects: &mut Vec<Effect>) {
        self.sweep_epochs(now);

        let is_tick = matches!(input, Input::Tick);
        let was_stalled = self.stall_guard.detect_stall(self.next_deadline(), now);
        let has_new_link = matches!(&input, Input::View(view) if self.newly_linked(view).next().is_some());
        let change = match &input {
            Input::View(view) => self.update_view(view, now, effects),
            _ => None,
        };
        let Self { me, cluster, floors, needed, rests, stall_guard, roles, to_self, .. } = self;
        let is_recovering = stall_guard.is_recovering(now);

        let mut context = Context { now, me, cluster, is_recovering, floors, needed, rests, effects, to_self };
        if was_stalled {
            roles.host.register_now(&mut context);
        }
        if let Some(change) = change {
            roles.cluster_changed(&mut context, change);
        } else if has_new_link {
            roles.link_opened(&mut context);
        }

        roles.handle(&mut context, input);
        while let Some(message) = context.to_self.pop_front() {
            let from = context.me.clone();
            roles.receive(&mut context, from, message);
        }

        let is_drained = context.cluster.is_draining() && roles.host.is_empty();
        if is_drained && !self.reported_drained {
            context.effects.push(Effect::Drained);
        }

        self.reported_drained = is_drained;
        let is_busy = self.roles.is_busy() || self.stall_guard.is_recovering(now);
        let pending = if is_tick { None } else { self.tick_at };
        self.tick_at = is_busy.then(|| pending.unwrap_or(now + TICK));
    }

    /// Drops the epochs of rooms that ended long ago. Each registration renews those of running rooms. A stall of any
    /// length causes only one sweep, so it drops none of them.
    fn sweep_epochs(&mut self, now: Instant) {
        if self.sweep_epochs_at.is_some_and(|at| now < at) {
            return;
        }

        self.sweep_epochs_at = Some(now + EPOCH_SWEEP_INTERVAL);
        self.floors.sweep();
        self.roles.host.sweep_epochs();
    }

    /// The members that this view links to, and the previous one did not.
    fn newly_linked<'a>(&self, view: &'a View) -> impl Iterator<Item = &'a MemberId> {
        let linked = view.living().filter(|member| member.link == LinkState::Up).map(|member| &member.id);
        linked.filter(|member| !self.cluster.is_reachable(member))
    }

    /// Stores a view; returns the change of the living members, the directory nodes or the draining members.
    fn update_view(&mut self, view: &Arc<View>, now: Instant, effects: &mut Vec<Effect>) -> Option<Change> {
        if !self.cluster.is_linked() {
            self.stall_guard.extend_recovery(now);
        }

        // A member without a link has missed the rests that began meanwhile.
        for linked in self.newly_linked(view) {
            let rests = self.rests.remaining(now);
            if !rests.is_empty() {
                effects.push(Effect::Send {
                    to: linked.clone(),
                    message: Message::Rests { rests },
                    urgency: Urgency::Needed,
                });
            }
        }

        self.cluster.update(Arc::clone(view))
    }

    /// The time at which the core needs [`Input::Tick`].
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let Roles { host, directory, balancer, .. } = &self.roles;
        [self.tick_at, host.next_deadline(), directory.sweep_at(), balancer.next_deadline()].into_iter().flatten().min()
    }

    /// Rooms that may have no host yet: those that have just left this node for a host that may never have received the decision, and
    /// those that this node reports as orphaned.
    #[must_use]
    pub fn unconfirmed(&self, now: Instant) -> Vec<RoomName> {
        // The loss of a target shows in the replicas.
        let pending = self.roles.host.unconfirmed(now).filter(|(_, target)| self.cluster.is_alive(target));
        pending.map(|(room, _)| room).chain(self.roles.orphan_reports.rooms()).cloned().collect()
    }

    /// The current state, for operators.
    #[must_use]
    pub fn snapshot(&self) -> PlacementSnapshot {
        let Roles { locator, directory, host, .. } = &self.roles;
        PlacementSnapshot {
            rooms: host.snapshot(),
            entries: directory.snapshot(),
            redirects: host.redirects(),
            floors: self.floors.len(),
            locates: locator.len(),
            waiting: directory.waiting(),
            moves: directory.migrations(),
            prepared: host.prepared_rooms(),
            draining: self.cluster.is_draining(),
        }
    }
}

impl Roles {
    /// Whether a role has pending deadlines that are checked each [`TICK`].
    fn is_busy(&self) -> bool {
        self.directory.is_busy()
            || self.locator.len() > 0
            || self.operator_moves.is_busy()
            || self.orphan_reports.is_busy()
            || self.balancer.is_busy()
            || self.host.has_delayed_attaches()
    }

    fn cluster_changed(&mut self, context: &mut Context<'_>, change: Change) {
        self.host.register_now(context);
        self.directory.cluster_changed(context, change);
        self.locator.cluster_changed(context);
        self.orphan_reports.report_now(context);
        self.balancer.cluster_changed();
    }

    /// Repeats what was dropped while the link was down. Without it, the directory node would place a room anew.
    fn link_opened(&mut self, context: &mut Context<'_>) {
        self.host.register_now(context);
        self.orphan_reports.report_now(context);
    }

    fn handle(&mut self, context: &mut Context<'_>, input: Input) {
        let Self { locator, directory, host, operator_moves, orphan_reports, balancer } = self;
        match input {
            Input::View(_) => {
                host.observe_load(context);
                balancer.observe(context);
            }
            Input::Locate { request, room, create, hints, failed_host } => {
                locator.locate(context, request, LocateQuery { room, create, hints, failed_host });
            }
            Input::Needed { room } => context.send_to_directory(&room, Message::Needed { room: room.clone() }),
            Input::RefusesNewRooms(refuses) => host.refuses_new_rooms = refuses,
            Input::LinkInDoubt(is_in_doubt) => host.is_link_in_doubt = is_in_doubt,
            Input::Cancel { request } => locator.cancel(request),
            Input::Received { from, message } => self.receive(context, from, message),
            Input::RoomStarted { room, .. } => host.room_started(context, &room),
            Input::RoomRefused { room, .. } => host.room_refused(context, &room),
            Input::RoomLoad { room, participants, is_pinned } => host.set_load(context, &room, participants, is_pinned),
            Input::RoomSubrooms { room, has_subrooms } => host.set_has_subrooms(&room, has_subrooms),
            Input::RoomEnded { room } => host.room_ended(context, &room),
            Input::Attach { request, room, epoch } => host.attach(context, request, room, epoch),
            Input::Traffic(rooms) => host.set_traffic(rooms),
            Input::Move { request, room, to, cause } => operator_moves.request(context, cause.mark(request), room, to),
            Input::Rebalance { request, is_preview: true } => balancer.request(context, request, Purpose::Preview),
            Input::Rebalance { request, is_preview: false } => balancer.request(context, request, Purpose::Ordered),
            Input::ListDrainMoves { request, is_preview } => {
                let moves = host.drain_moves(context, is_preview);
                context.effects.push(Effect::DrainMoves { request, moves });
            }
            Input::Prepared { room, epoch } => host.prepared(context, room, epoch),
            Input::PrepareRefused { room, epoch, why } => host.prepare_refused(context, room, epoch, why),
            Input::Synced { room, epoch } => host.synced(context, room, epoch),
            Input::FreezeFailed { room, epoch } => host.freeze_failed(context, &room, &epoch),
            Input::Orphaned { room, epoch, host } => orphan_reports.add(context, room, epoch, host),
            Input::LinkLost(member) => {
                directory.link_lost(context, &member);
                locator.link_lost(context, &member);
                operator_moves.link_lost(context, &member);
            }
            Input::Tick => {
                host.tick(context);
                directory.tick(context);
                locator.tick(context);
                operator_moves.tick(context);
                orphan_reports.tick(context);
                balancer.tick(context);
            }
        }
    }

    fn receive(&mut self, context: &mut Context<'_>, from: MemberId, message: Message) {
        let Self { locator, directory, host, operator_moves, orphan_reports, balancer } = self;
        match message {
            Message::Locate(locate) => directory.locate(context, locate),
            Message::LocateAnswer { request, room, result } => locator.answered(context, &from, request, &room, result),
            Message::Assign { room, epoch, replica_at, .. } => {
                host.assign(context, &from, room, epoch, replica_at);
            }
            Message::AssignAck { room, epoch } => directory.assign_acknowledged(context, &from, room, epoch),
            Message::AssignRefused { room, epoch } => directory.assign_refused(context, &from, &room, &epoch),
            Message::EpochTooLow { room, known } => directory.epoch_too_low(context, &from, &room, known),
            Message::Register { rooms } => directory.register_rooms(context, &from, rooms),
            Message::Unregister { room, epoch } => directory.unregister_room(context, &from, &room, &epoch),
            Message::Decision { room, winner, epoch } => host.apply_decision(context, &from, room, winner, epoch),
            Message::Probe { origin, nonce } => {
                let target = context.me.clone();
                context.send(&from, Message::ProbeAnswer { origin, target, nonce });
            }
            Message::ProbeVia { target, nonce } => context.send(&target, Message::Probe { origin: from, nonce }),
            Message::ProbeAnswer { origin, target, nonce } if origin == *context.me => {
                directory.probe_answered(context, &from, &target, nonce);
            }
            Message::ProbeAnswer { origin, target, nonce } => {
                context.send(&origin, Message::ProbeAnswer { origin: origin.clone(), target, nonce });
            }
            Message::Move(asked) => directory.request_move(context, asked),
            Message::MoveAnswer { request, room, result } => match MoveCause::of(request) {
                MoveCause::Balance | MoveCause::OrderedBalance => {
                    balancer.answered(context, request, &room, result.as_ref().err());
                }
                _ => operator_moves.answered(context, &from, request, &room, result),
            },
            Message::Prepare { room, epoch, from: source } => host.prepare(context, &from, room, epoch, source),
            Message::Prepared { room, epoch } => directory.prepared(context, &from, room, epoch),
            Message::PrepareRefused { room, epoch, why } => {
                directory.prepare_refused(context, &from, &room, &epoch, why)
            }
            Message::Freeze { room, epoch, to } => host.freeze(context, &from, room, epoch, to),
            Message::Synced { room, epoch } => directory.synced(context, &from, &room, &epoch),
            Message::FreezeFailed { room, epoch, why } => directory.freeze_failed(context, &from, &room, &epoch, why),
            Message::Abort { room, epoch } => host.aborted(context, &from, &room, &epoch),
            Message::Migrated { room, epoch } => host.migrated(context, &from, room, epoch),
            Message::Orphaned { room, epoch, host } => directory.report_orphan(context, &from, room, epoch, host),
            Message::Needed { room } => context.needed.raise(&room, &(context.now + NEEDED_TIME)),
            Message::Replaces { room, epoch, host: former } => host.replaces(&room, epoch, former),
            Message::TakenOver { room, epoch } => host.taken_over(context, &from, room, epoch),
            Message::Pinned { room } => directory.postpone_gathering(context, &from, &room),
            Message::Declined { room, why } => directory.declined(&from, &room, why),
            Message::DrainTargets { rooms } => directory.set_drain_targets(&from, rooms),
            Message::Rests { rests } => context.rests.extend(&rests, context.now),
            Message::ListRooms { number, with_rooms } => {
                let listing = host.listing(context, with_rooms);
                context.send(&from, Message::Listed { number, listing });
            }
            Message::Listed { number, listing } => balancer.listed(from, number, listing),
            Message::Placed { room, epoch } => orphan_reports.placed(&room, &epoch),
        }
    }
}
