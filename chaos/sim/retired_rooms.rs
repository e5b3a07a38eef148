//! Rooms that moved to another node: their actors redirect the participants, and the winner of a conflict merges the
//! participants of the loser.

use crate::actors::{Output, Replica, Room, RoomRequest};
use crate::event::Event;
use crate::node::{Retired, Starting};
use crate::payload::Payload;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{DepartedRoom, MergeSource, RoomInput};
use std::time::Instant;

/// Time that the loser of a conflict waits for the winner to merge its participants, milliseconds: `MERGE_TIMEOUT` of
/// `actors/rooms/continuity/replication/replica_store.rs`.
const MERGE_MS: u64 = 1_000;
/// Call numbers between nodes start here, above all request numbers of clients.
pub(crate) const MERGE_CALLS: u64 = 1 << 60;

impl World {
    /// Another node serves the room: its actor continues here until the participants have left.
    pub(crate) fn retire_room(&mut self, node: usize, room: &RoomName, winner: &MemberId, epoch: Epoch) {
        if let Some(Starting { found: Some(replica), .. }) = self.nodes[node].starting.remove(room) {
            self.forward_replica(node, room, winner, &epoch, replica);
        }

        let Some(actor) = self.nodes[node].rooms.remove(room) else { return };
        self.note_rival(room, winner);
        if let Some(late) = self.nodes[node].late_searches.get_mut(room) {
            late.replicas.moved_to.get_or_insert_with(|| winner.clone());
        }

        let number = self.next_call();
        let room = room.to_owned();
        let is_migration = actor.core.hosted().is_frozen();
        if let Some(counts) = self.report.subrooms.of(actor.core.hosted().room()) {
            *if is_migration { &mut counts.moves } else { &mut counts.conflicts } += 1;
        }

        if is_migration {
            let now = self.instant();
            self.with_connections(node, &room, |connections| connections.migrate(winner.clone(), now));
        } else {
            self.exempt_contested(&room);
        }

        self.nodes[node].retired.insert(number, Retired { room, actor, is_transferred: false });
        self.with_retired(node, number, |core, now| {
            core.input(RoomInput::ServedElsewhere { winner: winner.clone(), epoch }, now)
        });
    }

    /// The room moved away before it had started here: forwards its replica.
    pub(crate) fn forward_replica(
        &mut self,
        node: usize,
        room: &RoomName,
        winner: &MemberId,
        epoch: &Epoch,
        replica: Replica,
    ) {
        let now = self.instant();
        let number = self.next_call();
        let epoch = epoch.clone();
        let document = (*replica.document).clone();
        let departed = DepartedRoom { room: room.clone(), winner: winner.clone(), epoch, document, is_migrated: false };
        self.nodes[node].replica_store.keep_departed(departed, now);
        self.perform_replica_store(node);
        self.call_merge(node, number, winner, room, replica);
    }

    pub(crate) fn next_call(&mut self) -> u64 {
        self.calls += 1;
        MERGE_CALLS + self.calls
    }

    /// Calls the core of a room that moved away, performs its outputs, and removes the room once it has closed.
    pub(crate) fn with_retired(&mut self, node: usize, number: u64, act: impl FnOnce(&mut Room, Instant)) {
        let Some(mut retired) = self.nodes[node].retired.remove(&number) else { return };
        let links = self.links(node);
        retired.actor.core.set_links(links);
        act(&mut retired.actor.core, self.instant());

        let outputs = retired.actor.core.take_outputs();
        let deadline = retired.actor.core.next_deadline().map(|at| self.time_of(at));
        let room = retired.room.clone();
        let boot = self.nodes[node].boot;
        let mut goes_on = true;
        let now = self.instant();
        let participants: Vec<usize> = retired.actor.participants.keys().copied().collect();

        for output in outputs {
            match output {
                Output::Cast { to, message } => self.cast(node, &to, message),
                Output::ToPart { to, message } => self.send_to_part(node, to, message),
                Output::Merge { winner, replica } => self.call_merge(node, number, &winner, &room, replica),
                Output::KeepDeparted(departed) => {
                    self.nodes[node].replica_store.keep_departed(*departed, now);
                    self.perform_replica_store(node);
                }
                Output::Redirect { winner, epoch } => {
                    retired.is_transferred = true;
                    for client in &participants {
                        let room = room.clone();
                        let winner = winner.clone();
                        let epoch = epoch.clone();
                        let at = self.now + self.random.random_range(5..40);
                        self.schedule(at, Event::ClientRedirected { client: *client, room, host: node, winner, epoch });
                    }
                }
                Output::CallReply { number, reply } => self.send_call_reply(node, number, reply),
                Output::Closed => goes_on = false,
                Output::Answer { number, answer, .. } if number < MERGE_CALLS => {
                    self.send_response(node, &room, number, answer, false);
                }
                _ => {}
            }
        }

        if goes_on {
            self.nodes[node].retired.insert(number, retired);
            if let Some(at) = deadline {
                self.schedule(at, Event::RetiredRoomTimer { node, boot, number });
            }
        }
    }

    pub(crate) fn retired_room_timer(&mut self, node: usize, boot: u64, number: u64) {
        if !self.nodes[node].up || self.nodes[node].boot != boot {
            return;
        }
        if self.is_held(node) {
            self.nodes[node].held.push(Event::RetiredRoomTimer { node, boot, number });
            return;
        }
        self.with_retired(node, number, |core, now| core.tick(now));
    }

    pub(crate) fn call_merge(
        &mut self,
        node: usize,
        number: u64,
        winner: &MemberId,
        room: &RoomName,
        replica: Replica,
    ) {
        self.report.merged += 1;
        // The loser served the room until now, a little longer than the conflict lasted.
        self.exempt_contested(room);
        let from = self.nodes[node].member();
        let boot = self.nodes[node].boot;
        let peer = self.nodes.iter().position(|peer| peer.node_id == winner.node_id);
        let payload = Payload::Merge { from, call: number, room: room.to_owned(), replica };
        let sent = peer.is_some_and(|peer| self.relay(node, peer, winner.boot_id.number(), payload));
        let at = self.now + if sent { MERGE_MS } else { 0 };

        self.schedule(at, Event::Local { node, boot, payload: Payload::Merged { call: number } });
    }

    /// The winner adds the participants of the loser and answers afterwards.
    pub(crate) fn merge(&mut self, node: usize, from: MemberId, call: u64, room: &RoomName, replica: Replica) {
        if !self.nodes[node].rooms.contains_key(room) {
            self.answer_call(node, &from, call);
            return;
        }
        self.merges.insert(call, from);
        self.with_room(node, room, |core, now| {
            core.request(RoomRequest::Merge { source: MergeSource::LosingHost, replica, number: call }, now)
        });
    }

    pub(crate) fn answer_merge(&mut self, node: usize, call: u64) {
        if let Some(from) = self.merges.remove(&call) {
            self.answer_call(node, &from, call);
        }
    }

    pub(crate) fn answer_call(&mut self, node: usize, to: &MemberId, call: u64) {
        if let Some(peer) = self.nodes.iter().position(|peer| peer.node_id == to.node_id) {
            self.relay(node, peer, to.boot_id.number(), Payload::Merged { call });
        }
    }
}
