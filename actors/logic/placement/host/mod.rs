//! The host role: the rooms of this node with their epochs, and redirects for rooms that left.

mod attach;
mod capacity;
mod drain;
mod drain_plan;
pub(crate) mod migrate_in;
pub(crate) mod migrate_out;
mod register;
mod room_costs;
mod takeover;

use crate::context::Context;
use crate::effect::{AttachRefusal, Effect, MessageRefusal, PlacementEvent};
use crate::epoch::Epoch;
use crate::host::attach::DelayedAttach;
use crate::host::drain_plan::DrainPlan;
use crate::host::migrate_in::{Arrival, Prepared};
use crate::host::migrate_out::Outgoing;
use crate::host::takeover::Takeover;
use crate::input::RoomTraffic;
use crate::limits::{FLOORS_MAX, PIN_INTERVAL, REGISTER_FAST_INTERVAL, REGISTER_FAST_PERIOD, REGISTER_INTERVAL};
use crate::lru_map::LruMap;
use crate::message::{FreezeRefusal, Message, Registration};
use crate::obstacle::Obstacle;
use crate::redirects::Redirects;
use crate::snapshot::HostedRoom;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// The rooms of this node.
#[derive(Debug)]
pub(super) struct Host {
    rooms: BTreeMap<RoomName, Hosted>,
    redirects: Redirects,
    /// Rooms that migrate to another node, or that recently failed to.
    outgoing: BTreeMap<RoomName, Outgoing>,
    /// Sessions that wait for the end of the recovery after a stall.
    delayed_attaches: Vec<DelayedAttach>,
    /// Replicas for migrations to this node.
    prepared: BTreeMap<RoomName, Prepared>,
    /// Rooms that recently migrated to this node.
    arrivals: BTreeMap<RoomName, Arrival>,
    /// Greatest epoch per room that this host served, or under which it lost the room to another host. It never
    /// decreases (rule 2), even if the room ended meanwhile: state with the key (room, epoch) must not be created
    /// twice.
    served: LruMap<Epoch>,
    rooms_max: usize,
    /// The node keeps its remaining capacity for the rooms that it has.
    pub(super) refuses_new_rooms: bool,
    pub(super) is_link_in_doubt: bool,
    drain_plan: DrainPlan,
    /// The last arrival or departure of a running room.
    moved_at: Option<Instant>,
    is_shedding: bool,
    /// The last time at which the node reduced video.
    overloaded_at: Option<Instant>,
    register_at: Option<Instant>,
    /// Until then the node registers more often, because the cluster changed.
    register_fast_until: Option<Instant>,
}

#[derive(Debug)]
struct Hosted {
    epoch: Epoch,
    participants: u32,
    /// The room's standby, as last registered.
    standby: Option<MemberId>,
    /// The time of the next [`Message::Pinned`]; `None` unless the room is pinned.
    pin_at: Option<Instant>,
    has_subrooms: bool,
    traffic: Option<RoomTraffic>,
    takeover: Option<Takeover>,
    phase: Phase,
}

#[derive(Debug)]
enum Phase {
    Starting {
        /// The directory node that waits for an answer, and the epoch that it requested.
        assigned: Option<(MemberId, Epoch)>,
        /// Sessions that wait for the room to start.
        attaches: Vec<u64>,
    },
    Running,
}

/// Options for the start of a room.
#[derive(Debug, Default)]
struct StartOptions {
    /// The directory node that waits for an answer, and the epoch that it requested.
    assigned: Option<(MemberId, Epoch)>,
    /// Sessions that wait for the room to start.
    attaches: Vec<u64>,
    /// The node with a replica of the room.
    replica_at: Option<MemberId>,
}

impl Host {
    pub(super) fn new(rooms_max: usize) -> Self {
        let redirects = Redirects::default();
        let served = LruMap::new(FLOORS_MAX);
        let rooms = BTreeMap::new();
        let outgoing = BTreeMap::new();
        let prepared = BTreeMap::new();
        let arrivals = BTreeMap::new();

        Self {
            rooms,
            redirects,
            outgoing,
            delayed_attaches: Vec::new(),
            prepared,
            arrivals,
            served,
            rooms_max,
            refuses_new_rooms: false,
            is_link_in_doubt: false,
            drain_plan: DrainPlan::default(),
            moved_at: None,
            is_shedding: false,
            overloaded_at: None,
            register_at: None,
            register_fast_until: None,
        }
    }

    pub(super) fn snapshot(&self) -> Vec<HostedRoom> {
        let hosted = |(room, hosted): (&RoomName, &Hosted)| HostedRoom {
            room: room.clone(),
            epoch: hosted.epoch.clone(),
            participants: hosted.participants,
            standby: hosted.standby.clone(),
            has_subrooms: hosted.has_subrooms,
        };
        self.rooms.iter().map(hosted).collect()
    }

    pub(super) fn redirects(&self) -> usize {
        self.redirects.len()
    }

    pub(super) fn sweep_epochs(&mut self) {
        self.served.sweep();
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let register_at = if self.rooms.is_empty() { None } else { self.register_at };
        [register_at, self.outgoing_deadline(), self.prepared_deadline()].into_iter().flatten().min()
    }

    /// Whether this node has neither rooms nor replicas for migrations.
    pub(super) fn is_empty(&self) -> bool {
        self.rooms.is_empty() && self.prepared.is_empty()
    }

    pub(super) fn prepared_rooms(&self) -> usize {
        self.prepared.len()
    }

    /// Rules 1 and 2: a directory node assigns the room to this node.
    pub(super) fn assign(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: RoomName,
        epoch: Epoch,
        replica_at: Option<MemberId>,
    ) {
        if !self.is_valid_decider(context, from, &epoch) {
            return;
        }

        if let Some(hosted) = self.rooms.get_mut(&room) {
            if epoch > hosted.epoch {
                raise_epoch(context, &mut self.served, &room, hosted, epoch.clone());
            }

            match &mut hosted.phase {
                Phase::Starting { assigned, .. } => *assigned = Some((from.clone(), epoch)),
                Phase::Running => {
                    let epoch = hosted.epoch.clone();
                    context.send(from, Message::AssignAck { room: room.clone(), epoch });
                }
            }

            self.cancel_if_overtaken(context, &room);
            return;
        }

        // A room that has lost its host may have no other place.
        let is_new = replica_at.is_none() && !context.is_needed(&room);
        if let Some(why) = self.obstacle(context, is_new) {
            return decline(context, from, room, epoch, why);
        }

        if !self.accepts_epoch(context, &room, &epoch) {
            let known = self.highest_epoch(context, &room).counter;
            context.event(PlacementEvent::EpochTooLow { room: room.clone(), epoch, known });
            context.send(from, Message::EpochTooLow { room, known });
            return;
        }

        self.start(
            context,
            room,
            epoch.clone(),
            StartOptions { assigned: Some((from.clone(), epoch)), replica_at, ..StartOptions::default() },
        );
    }

    /// Rule 4: a directory node decided between this host and another. Only the greatest decision counts.
    pub(super) fn apply_decision(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: RoomName,
        winner: MemberId,
        epoch: Epoch,
    ) {
        let known = self.served.get(&room);
        if epoch.decider != *from && winner == *context.me && known >= Some(&epoch) {
            // The source's copy of a commit, after the original.
            return;
        }
        if !self.is_source(from, &room, &epoch) && !self.is_valid_decider(context, from, &epoch) {
            return;
        }

        if known.is_some_and(|known| epoch <= *known) {
            if known != Some(&epoch) {
                context.refuse(from, MessageRefusal::StaleEpoch);
                self.correct_directory(context, from, room);
            }
            return;
        }

        context.floors.raise(&room, &epoch.counter);
        if winner == *context.me {
            self.redirects.remove(&room);
            let has_copy = self.is_prepared(&room, &epoch);
            match self.rooms.get_mut(&room) {
                Some(hosted) => {
                    raise_epoch(context, &mut self.served, &room, hosted, epoch);
                    self.cancel_if_overtaken(context, &room);
                }
                // A draining node too serves a complete replica: the source retires the room at the same time, so no
                // other copy remains. The drain moves the room on later.
                None if context.cluster.is_draining() && !has_copy => {
                    self.served.raise(&room, &epoch);
                    context.send(from, Message::Unregister { room, epoch });
                }
                None => self.start(context, room, epoch, StartOptions::default()),
            }

            return;
        }

        let is_migration = self.outgoing.get(&room).is_some_and(|outgoing| *outgoing.epoch() == epoch);
        self.retire(context, room.clone(), winner.clone(), epoch.clone());
        self.redirects.set_unconfirmed(&room, &winner, &epoch, is_migration);

        // If the directory node fails between its two messages, only a client would make the target start the room.
        if is_migration && ![context.me, &winner].contains(&from) {
            context.send(&winner, Message::Decision { room, winner: winner.clone(), epoch });
        }
    }

    pub(super) fn unconfirmed(&self, now: Instant) -> impl Iterator<Item = (&RoomName, &MemberId)> {
        self.redirects.unconfirmed(now)
    }

    /// The room continues at another node.
    fn retire(&mut self, context: &mut Context<'_>, room: RoomName, winner: MemberId, epoch: Epoch) {
        self.served.raise(&room, &epoch);
        context.floors.raise(&room, &epoch.counter);
        self.redirects.insert(&room, winner.clone(), epoch.clone(), context.now);
        self.drop_prepared_if(context, &room, |prepared| *prepared <= epoch);

        let moved = AttachRefusal::Moved { winner: winner.clone(), epoch: epoch.clone() };
        self.end_outgoing(context, &room, &moved);
        let Some(lost) = self.rooms.remove(&room) else { return };
        self.drain_plan.room_left(&room, &winner, context);
        self.moved_at = Some(context.now);

        if let Phase::Starting { attaches, .. } = lost.phase {
            for request in attaches {
                context.effects.push(Effect::Attached { request, result: Err(moved.clone()) });
            }
        }

        context.effects.push(Effect::Retire { room, winner, epoch });
        self.answer_delayed_attaches(context);
    }

    pub(super) fn room_started(&mut self, context: &mut Context<'_>, room: &RoomName) {
        let Some(hosted) = self.rooms.get_mut(room) else { return };
        let Phase::Starting { assigned, attaches } = std::mem::replace(&mut hosted.phase, Phase::Running) else {
            return;
        };

        if let Some((directory_node, _)) = assigned {
            context.send(&directory_node, Message::AssignAck { room: room.to_owned(), epoch: hosted.epoch.clone() });
        }
        for request in attaches {
            context.effects.push(Effect::Attached { request, result: Ok(hosted.epoch.clone()) });
        }
    }

    /// The room's actor did not start. Its directory node assigns the room to another host.
    pub(super) fn room_refused(&mut self, context: &mut Context<'_>, room: &RoomName) {
        if !self.rooms.get(room).is_some_and(|hosted| matches!(hosted.phase, Phase::Starting { .. })) {
            return;
        }
        let Some(hosted) = self.rooms.remove(room) else { return };

        if let Phase::Starting { assigned, attaches } = hosted.phase {
            if let Some((directory_node, epoch)) = assigned {
                decline(context, &directory_node, room.to_owned(), epoch, Obstacle::StartFailed);
            }
            for request in attaches {
                context.effects.push(Effect::Attached { request, result: Err(AttachRefusal::NotHere) });
            }
        }

        context.send_to_directory(room, Message::Unregister { room: room.to_owned(), epoch: hosted.epoch });
    }

    pub(super) fn set_load(&mut self, context: &Context<'_>, room: &RoomName, participants: u32, is_pinned: bool) {
        if let Some(hosted) = self.rooms.get_mut(room) {
            hosted.participants = participants;
            hosted.pin_at = is_pinned.then(|| hosted.pin_at.unwrap_or(context.now));
        }
    }

    pub(super) fn set_has_subrooms(&mut self, room: &RoomName, has_subrooms: bool) {
        if let Some(hosted) = self.rooms.get_mut(room) {
            hosted.has_subrooms = has_subrooms;
        }
    }

    /// Unregisters a room that has ended. A room that is starting stays: the end is that of its former actor.
    pub(super) fn room_ended(&mut self, context: &mut Context<'_>, room: &RoomName) {
        if !self.rooms.get(room).is_some_and(|hosted| matches!(hosted.phase, Phase::Running)) {
            return;
        }
        if let Some(hosted) = self.rooms.remove(room) {
            self.end_outgoing(context, room, &AttachRefusal::NotHere);
            context.send_to_directory(room, Message::Unregister { room: room.to_owned(), epoch: hosted.epoch });
        }
    }

    pub(super) fn tick(&mut self, context: &mut Context<'_>) {
        if self.register_at.is_some_and(|at| at <= context.now) {
            self.register(context);
            self.redirects.expire(context.now);
        }
        self.answer_delayed_attaches(context);
        self.tick_outgoing(context);
        self.tick_prepared(context);
    }

    /// Rule 3: registers all rooms at once and more often for a while, after a stall, a new link or a change of the directory
    /// nodes. Other nodes may see the change later than this one.
    pub(super) fn register_now(&mut self, context: &mut Context<'_>) {
        self.register_fast_until = Some(context.now + REGISTER_FAST_PERIOD);
        self.register(context);
    }

    /// Rule 3: registers all rooms with their directory nodes and the successors of those.
    fn register(&mut self, context: &mut Context<'_>) {
        let is_fast = self.register_fast_until.is_some_and(|until| context.now < until);
        self.register_at = Some(context.now + if is_fast { REGISTER_FAST_INTERVAL } else { REGISTER_INTERVAL });
        self.notify_former_hosts(context);

        let mut batches = register::Batches::default();
        for (room, hosted) in &mut self.rooms {
            hosted.standby = context.cluster.standby(room, context.me);
            self.served.raise(room, &hosted.epoch);
            context.floors.raise(room, &hosted.epoch.counter);
            for directory_node in context.cluster.directory_and_successor(room).into_iter().flatten() {
                batches.add(context, directory_node, registration(context, room, hosted));
            }

            if let Some(pin_at) = hosted.pin_at.as_mut().filter(|at| **at <= context.now) {
                *pin_at = context.now + PIN_INTERVAL;
                context.send_to_directory(room, Message::Pinned { room: room.clone() });
            }
        }

        batches.send_remaining(context);
        self.notify_sources(context);
        if context.cluster.is_draining() {
            self.send_drain_targets(context);
        }
    }

    fn start(&mut self, context: &mut Context<'_>, room: RoomName, epoch: Epoch, options: StartOptions) {
        let StartOptions { assigned, attaches, replica_at } = options;
        self.redirects.remove(&room);
        self.served.raise(&room, &epoch);
        context.floors.raise(&room, &epoch.counter);

        let phase = Phase::Starting { assigned, attaches };
        if self.rooms.is_empty() {
            self.register_at = Some(context.now + REGISTER_INTERVAL);
        }

        let standby = context.cluster.standby(&room, context.me);
        self.rooms.insert(
            room.clone(),
            Hosted {
                epoch: epoch.clone(),
                participants: 0,
                standby,
                pin_at: None,
                has_subrooms: false,
                traffic: None,
                takeover: None,
                phase,
            },
        );

        self.start_or_serve(context, room, epoch, replica_at);
    }

    /// Cancels the migration of a room that has received a greater epoch.
    fn cancel_if_overtaken(&mut self, context: &mut Context<'_>, room: &RoomName) {
        let overtaken = self.outgoing.get(room).is_some_and(|hand| self.served.get(room) > Some(hand.epoch()));
        if overtaken {
            self.cancel_migration(context, room, FreezeRefusal::TooLate);
        }
    }

    /// A decision counts only from the process that made it, while that process is alive.
    fn is_valid_decider(&self, context: &mut Context<'_>, from: &MemberId, epoch: &Epoch) -> bool {
        let why = if !context.cluster.is_alive(from) {
            MessageRefusal::UnknownProcess
        } else if epoch.decider != *from {
            MessageRefusal::ForeignEpoch
        } else {
            return true;
        };
        context.refuse(from, why);
        false
    }

    /// Rule 2: the epoch must be above every epoch served here, and not below any recorded one.
    fn accepts_epoch(&self, context: &Context<'_>, room: &RoomName, epoch: &Epoch) -> bool {
        self.served.get(room).is_none_or(|served| epoch > served) && epoch.counter >= context.floor(room)
    }

    /// The greatest recorded epoch of the room. Of epochs that were not served here only the counter is recorded, so
    /// this node stands in as the decider.
    fn highest_epoch(&self, context: &Context<'_>, room: &RoomName) -> Epoch {
        let floor = Epoch { counter: context.floor(room), decider: context.me.clone() };
        self.served.get(room).map_or(floor.clone(), |served| floor.max(served.clone()))
    }

    /// Rule 6: sends the current state to a directory node with an outdated entry, which corrects or drops it.
    fn correct_directory(&self, context: &mut Context<'_>, directory_node: &MemberId, room: RoomName) {
        let message = match self.rooms.get(&room) {
            Some(hosted) => Message::Register { rooms: vec![registration(context, &room, hosted)] },
            None => Message::Unregister { epoch: self.highest_epoch(context, &room), room },
        };
        context.send(directory_node, message);
    }
}

fn decline(context: &mut Context<'_>, directory_node: &MemberId, room: RoomName, epoch: Epoch, why: Obstacle) {
    context.send(directory_node, Message::Declined { room: room.clone(), why });
    context.send(directory_node, Message::AssignRefused { room, epoch });
}

fn raise_epoch(
    context: &mut Context<'_>,
    served: &mut LruMap<Epoch>,
    room: &RoomName,
    hosted: &mut Hosted,
    epoch: Epoch,
) {
    debug_assert!(epoch > hosted.epoch, "hosts never lower an epoch");
    served.raise(room, &epoch);
    context.floors.raise(room, &epoch.counter);
    hosted.epoch = epoch.clone();
    context.effects.push(Effect::AdoptEpoch { room: room.to_owned(), epoch });
}

fn registration(context: &Context<'_>, room: &RoomName, hosted: &Hosted) -> Registration {
    let Hosted { epoch, participants, standby, .. } = hosted;
    // After a stall the counted participants may have resumed at another host.
    let participants = if context.is_recovering { 0 } else { *participants };
    Registration { room: room.to_owned(), epoch: epoch.clone(), participants, standby: standby.clone() }
}
