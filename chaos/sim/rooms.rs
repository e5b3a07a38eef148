//! Rooms and replica stores on simulated nodes: the work that their actors do around the cores.

use crate::actors::{Links, Output, ReplicaStoreOutput, ReplicationMessage, Room};
use crate::client::client_named;
use crate::event::Event;
use crate::node::RoomActor;
use crate::payload::Payload;
use crate::retired_rooms::MERGE_CALLS;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_placement::{Input, PrepareRefusal};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use starling_room_logic::{Failure, RoomInput};
use std::sync::Arc;
use std::time::Instant;

/// One in this many replication messages finds its link congested.
const CONGESTED_ONE_IN: u32 = 200;
/// One in this many acknowledgements is dropped by an overloaded host.
const ACK_LOST_ONE_IN: u32 = 100;

impl World {
    /// A host detects that a client has disconnected.
    pub(crate) fn report_client_lost(&mut self, node: usize, room: &RoomName, sid: &str) {
        if self.plan.bug != Some(crate::bug::Bug::KeepsGhosts) {
            self.with_room(node, room, |core, now| core.client_lost(sid, now));
        }
    }

    pub(crate) fn instant(&self) -> Instant {
        self.start + std::time::Duration::from_millis(self.now)
    }

    /// Calls a room's core and performs its outputs.
    pub(crate) fn with_room(&mut self, node: usize, room: &RoomName, act: impl FnOnce(&mut Room, Instant)) {
        let Some((name, mut actor)) = self.nodes[node].rooms.remove_entry(room) else { return };
        let links = self.links(node);
        actor.core.set_links(links);
        act(&mut actor.core, self.instant());

        let outputs = actor.core.take_outputs();
        self.set_room_timer(node, room, &mut actor);
        self.judge_bounds(node, room, &actor);
        self.nodes[node].rooms.insert(name, actor);

        for output in outputs {
            self.room_output(node, room, output);
        }
    }

    pub(crate) fn set_room_timer(&mut self, node: usize, room: &RoomName, actor: &mut RoomActor) {
        let Some(at) = actor.core.next_deadline().map(|at| self.time_of(at)) else { return };
        if actor.timer_at.is_none_or(|known| at < known || known <= self.now) {
            actor.timer_at = Some(at);
            let boot = self.nodes[node].boot;
            self.schedule(at, Event::RoomTimer { node, boot, room: room.to_owned() });
        }
    }

    pub(crate) fn room_timer(&mut self, node: usize, boot: u64, room: RoomName) {
        if !self.nodes[node].up || self.nodes[node].boot != boot {
            return;
        }
        if self.is_held(node) {
            self.nodes[node].held.push(Event::RoomTimer { node, boot, room });
            return;
        }
        let Some(actor) = self.nodes[node].rooms.get_mut(&room) else { return };

        if actor.timer_at.is_some_and(|at| at <= self.now) {
            actor.timer_at = None;
            self.with_room(node, &room, |core, now| core.tick(now));
        }
    }

    /// The members to which the node has links.
    pub(crate) fn links(&mut self, node: usize) -> Links {
        let linked = |peer: &usize| {
            let seen = self.nodes[node].peers[*peer].boot;
            let lives = self.nodes[*peer].up && seen == Some(self.nodes[*peer].boot);
            *peer != node && lives && self.network.is_linked(node, *peer, self.now)
        };
        let up = (0..self.nodes.len()).filter(linked).map(|peer| self.nodes[peer].member()).collect();
        let congested = !self.calm && self.random.random_ratio(1, CONGESTED_ONE_IN);
        Links { up, congested }
    }

    pub(crate) fn time_of(&self, at: Instant) -> u64 {
        let passed = at.saturating_duration_since(self.start);
        // Round up: the core ignores an earlier tick.
        u64::try_from(passed.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX).max(self.now + 1)
    }

    pub(crate) fn room_output(&mut self, node: usize, room: &RoomName, output: Output) {
        let boot = self.nodes[node].boot;
        match output {
            Output::Cast { to, message } => self.cast(node, &to, message),
            Output::Answer { number, answer, is_acknowledged } => {
                if number >= MERGE_CALLS {
                    self.answer_merge(node, number);
                } else {
                    self.send_response(node, room, number, answer, is_acknowledged);
                }
            }
            Output::CallReply { number, reply } => self.send_call_reply(node, number, reply),
            Output::Data { to, sender, sequence } => self.receive_data(node, room, &to, &sender, sequence),
            Output::Load(participants) => {
                self.input(node, Input::RoomLoad { room: room.to_owned(), participants, is_pinned: false })
            }
            Output::Started { sid, identity } => {
                self.trace(format_args!("node {node}: {identity} joins {room} as {sid}"));
                if let Some(client) = client_named(&identity) {
                    self.clients[client].latest_sid = sid;
                }
            }
            Output::Ended { sid, leave } => self.session_ended(node, room, &sid, leave),
            Output::ToPart { to, message } => self.send_to_part(node, to, message),
            Output::LocateRoot { failed_host, create } => self.locate_root(node, room, failed_host, create),
            Output::HasSubrooms(has_subrooms) => {
                self.input(node, Input::RoomSubrooms { room: room.to_owned(), has_subrooms })
            }
            Output::Closed if self.plan.bug == Some(crate::bug::Bug::KeepsSubrooms) && is_subroom(room) => {}
            Output::Synced { epoch } => self.report_synced(node, Input::Synced { room: room.to_owned(), epoch }),
            Output::FreezeFailed { epoch } => {
                let input = Input::FreezeFailed { room: room.to_owned(), epoch };
                self.schedule(self.now, Event::Local { node, boot, payload: Payload::Input(input) });
            }
            Output::Closed => self.room_closed(node, room),
            // Only retired rooms return these.
            Output::Merge { .. } | Output::KeepDeparted(_) | Output::Redirect { .. } => {}
        }
    }

    /// Sends a replication message, or drops it as an overloaded node does.
    pub(crate) fn cast(&mut self, node: usize, to: &MemberId, mut message: ReplicationMessage) {
        let Some(peer) = self.nodes.iter().position(|peer| peer.node_id == to.node_id) else { return };
        if message.is_acknowledgement() && !self.calm && self.random.random_ratio(1, ACK_LOST_ONE_IN) {
            return;
        }

        if self.plan.bug == Some(crate::bug::Bug::LosesAcknowledged) {
            message.remove_changes();
        }

        let from = self.nodes[node].member();
        self.history.note(&[self.now, node as u64, peer as u64]);
        self.trace(format_args!("node {node} -> node {peer} {message}"));
        self.relay(node, peer, to.boot_id.number(), Payload::Replication { from, message });
    }

    pub(crate) fn receive_replication(&mut self, node: usize, from: &MemberId, message: ReplicationMessage) {
        if message.0.is_for_replica_store() {
            let now = self.instant();
            self.nodes[node].replica_store.receive(from, message, now);
            self.perform_replica_store(node);
            return;
        }

        let room = message.0.room().to_owned();
        if self.nodes[node].rooms.contains_key(&room) {
            self.with_room(node, &room, |core, now| {
                core.input(RoomInput::Replication { from: from.clone(), message: Box::new(message.0) }, now)
            });
        } else if let Some(answer) = message.0.not_here().map(ReplicationMessage) {
            self.cast(node, from, answer);
        }
    }

    /// Performs the outputs of the replica store and sets its timer.
    pub(crate) fn perform_replica_store(&mut self, node: usize) {
        loop {
            let outputs = self.nodes[node].replica_store.take_outputs();
            if outputs.is_empty() {
                break;
            }
            for output in outputs {
                self.replica_store_output(node, output);
            }
        }

        let Some(at) = self.nodes[node].replica_store.next_deadline().map(|at| self.time_of(at)) else { return };
        let known = self.nodes[node].replica_store_timer_at;
        if known.is_none_or(|known| at < known || known <= self.now) {
            self.nodes[node].replica_store_timer_at = Some(at);
            let boot = self.nodes[node].boot;
            self.schedule(at, Event::ReplicaStoreTimer { node, boot });
        }
    }

    pub(crate) fn replica_store_output(&mut self, node: usize, output: ReplicaStoreOutput) {
        let boot = self.nodes[node].boot;
        let input = match output {
            ReplicaStoreOutput::Send { to, message } => {
                if self.links(node).up.contains(&to) {
                    self.cast(node, &to, message);
                } else {
                    self.nodes[node].replica_store.unsent(&message);
                }
                return;
            }
            ReplicaStoreOutput::Orphaned { room, epoch, host } => {
                self.report.orphaned += 1;
                Input::Orphaned { room, epoch, host }
            }
            ReplicaStoreOutput::Prepared { room, epoch } => {
                return self.prepared(node, Input::Prepared { room, epoch });
            }
            ReplicaStoreOutput::PrepareFailed { room, epoch } => {
                Input::PrepareRefused { room, epoch, why: PrepareRefusal::Failed }
            }
        };
        self.schedule(self.now, Event::Local { node, boot, payload: Payload::Input(input) });
    }

    pub(crate) fn replica_store_timer(&mut self, node: usize, boot: u64) {
        if !self.nodes[node].up || self.nodes[node].boot != boot {
            return;
        }
        if self.is_held(node) {
            self.nodes[node].held.push(Event::ReplicaStoreTimer { node, boot });
            return;
        }

        if self.nodes[node].replica_store_timer_at.is_some_and(|at| at <= self.now) {
            self.nodes[node].replica_store_timer_at = None;
            let now = self.instant();
            self.nodes[node].replica_store.tick(now);
            self.perform_replica_store(node);
        }
    }

    /// Passes a view to the rooms and the replica store.
    pub(crate) fn distribute_view(&mut self, node: usize, view: &starling_cluster_types::View) {
        let now = self.instant();
        self.nodes[node].losses.view_changed(view, now);
        self.nodes[node].replica_store.view_changed(view, now);
        self.perform_replica_store(node);
        let shared = Arc::new(view.clone());
        let rooms: Vec<RoomName> = self.nodes[node].rooms.keys().cloned().collect();
        for room in rooms {
            self.with_room(node, &room, |core, now| core.input(RoomInput::View(Arc::clone(&shared)), now));
        }
    }

    pub(crate) fn link_lost(&mut self, node: usize, member: &MemberId) {
        let rooms: Vec<RoomName> = self.nodes[node].rooms.keys().cloned().collect();
        for room in rooms {
            self.with_room(node, &room, |core, now| {
                core.input(RoomInput::SendFailed { to: member.clone(), failure: Failure::NoLink }, now)
            });
        }
        if self.plan.bug == Some(crate::bug::Bug::DiesWithOthers) {
            self.end_any_room(node);
        }
    }

    /// A room ended by itself.
    pub(crate) fn room_closed(&mut self, node: usize, room: &RoomName) {
        let Some(actor) = self.nodes[node].rooms.remove(room) else { return };
        self.judge_closed(node, room, &actor);
        self.nodes[node].frozen.remove(room);
        *self.nodes[node].ends.entry(room.to_owned()).or_default() += 1;
        self.input(node, Input::RoomEnded { room: room.to_owned() });
    }

    pub(crate) fn end_any_room(&mut self, node: usize) {
        if let Some(room) = self.nodes[node].rooms.keys().next().cloned() {
            self.room_closed(node, &room);
        }
    }
}
