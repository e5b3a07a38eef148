//! The start of a simulated room: from the latest replica that is found, or empty.

use crate::actors::{Replica, Room, RoomOrigin};
use crate::event::Event;
use crate::node::{Node, RoomActor, Starting};
use crate::payload::Payload;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::{LinkState, MemberId};
use starling_placement::{Epoch, Input};
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use starling_room_logic::RoomInput;
use std::collections::BTreeSet;

/// Time that a new host waits for the reported replica, milliseconds: `FETCH_TIMEOUT` of
/// `actors/rooms/continuity/replication/replica_search.rs`.
const FETCH_MS: u64 = 500;
/// Time that it waits for a later replica at other nodes, milliseconds: `SEARCH_TIMEOUT` of the same file.
const SEARCH_MS: u64 = 250;
/// Time that it waits while it has no replica, milliseconds: `SLOW_FETCH_TIMEOUT` of the same file.
const SLOW_FETCH_MS: u64 = 5_000;

impl World {
    /// Looks for the room's latest replica, unless the room runs.
    pub(crate) fn find_replica(&mut self, node: usize, room: RoomName, epoch: Epoch, replica_at: Option<&MemberId>) {
        if self.nodes[node].rooms.contains_key(&room) {
            self.room_started(node, room, epoch);
            return;
        }
        if let Some(starting) = self.nodes[node].starting.get_mut(&room) {
            starting.epochs.push(epoch);
            return;
        }

        let me = self.nodes[node].member();
        let found = self.nodes[node].replica_store.take(&room, replica_at == Some(&me));
        let starting = Starting {
            epochs: vec![epoch.clone()],
            found,
            awaited: BTreeSet::new(),
            answered: BTreeSet::new(),
            replica_at: None,
            gives_up_at: self.now + SLOW_FETCH_MS,
            is_rescued: replica_at.is_some(),
        };
        self.nodes[node].starting.insert(room.clone(), starting);

        if let Some(replica_at) = replica_at {
            self.request_replicas(node, &room, &epoch, replica_at);
        }
        self.wait_for_replicas(node, &room, &epoch, false);
    }

    /// The host was lost: requests the replicas of all nodes.
    fn request_replicas(&mut self, node: usize, room: &RoomName, epoch: &Epoch, replica_at: &MemberId) {
        let from = self.nodes[node].member();
        for peer in (0..self.nodes.len()).filter(|peer| *peer != node) {
            let payload = Payload::Fetch { from: from.clone(), room: room.to_owned(), epoch: epoch.clone() };
            let is_asked = self.relay(node, peer, self.nodes[peer].boot, payload);
            let keeps = self.nodes[peer].is(replica_at);
            let Some(starting) = self.nodes[node].starting.get_mut(room) else { continue };
            if !is_asked {
                continue;
            }
            starting.awaited.insert(peer);
            starting.replica_at = starting.replica_at.or(keeps.then_some(peer));
        }
    }

    pub(crate) fn fetch(&mut self, node: usize, from: &MemberId, room: RoomName, epoch: Epoch) {
        let peer = self.nodes.iter().position(|peer| peer.node_id == from.node_id);
        // Only the search after a room's start names its epoch. The one before it takes a replica of any epoch.
        let is_starting = peer.is_some_and(|peer| self.nodes[peer].starting.contains_key(&room));
        let store = &self.nodes[node].replica_store;
        let replica =
            store.copy_before(&room, &epoch, from).or_else(|| if is_starting { store.copy(&room) } else { None });

        let Some(peer) = peer else { return };
        let answer = Payload::Fetched { from: node, room: room.clone(), epoch, replica };

        // Without a link in both directions, a real call fails at once.
        if !self.relay(node, peer, from.boot_id.number(), answer)
            && let Some(starting) = self.nodes[peer].starting.get_mut(&room)
        {
            starting.awaited.remove(&node);
        }
    }

    /// Another node answers, with or without a replica.
    pub(crate) fn fetched(
        &mut self,
        node: usize,
        from: usize,
        room: &RoomName,
        epoch: &Epoch,
        theirs: Option<Replica>,
    ) {
        let peer = self.nodes[from].member();
        let Some(starting) = self.nodes[node].starting.get_mut(room) else {
            return self.fetched_late(node, from, room, epoch, theirs);
        };
        if starting.epochs.first() != Some(epoch) || !starting.awaited.remove(&from) {
            return;
        }

        starting.answered.insert(peer);
        let both = starting.found.take().into_iter().chain(theirs);
        starting.found = both.max_by(|one, other| one.age().cmp(&other.age()));
        if starting.awaited.is_empty() {
            self.start_room_actor(node, room);
        }
    }

    /// Schedules the timeout for the answers.
    fn wait_for_replicas(&mut self, node: usize, room: &RoomName, epoch: &Epoch, is_last: bool) {
        let awaits = self.nodes[node].starting.get(room).is_some_and(|starting| !starting.awaited.is_empty());
        let wait = if is_last { FETCH_MS - SEARCH_MS } else { SEARCH_MS };
        let at = self.now + if awaits { wait } else { 0 };
        let boot = self.nodes[node].boot;
        let payload = Payload::FetchEnds { room: room.to_owned(), epoch: epoch.clone(), is_last };
        self.schedule(at, Event::Local { node, boot, payload });
    }

    /// Stops waiting for answers, except a little longer for the node with the reported replica, and for linked nodes while no replica
    /// is found.
    pub(crate) fn fetch_ends(&mut self, node: usize, room: &RoomName, epoch: &Epoch, is_last: bool) {
        let view = self.view(node);
        let is_linked = |peer: &Node| view.alive(&peer.member()).is_some_and(|it| it.link == LinkState::Up);
        let linked: Vec<bool> = self.nodes.iter().map(is_linked).collect();
        let starting = self.nodes[node].starting.get_mut(room);
        let Some(starting) = starting.filter(|it| it.epochs.first() == Some(epoch)) else { return };

        let replica_at = starting.replica_at;
        let is_needed = starting.found.is_none() && self.now < starting.gives_up_at;
        starting.awaited.retain(|peer| (!is_last && Some(*peer) == replica_at) || (is_needed && linked[*peer]));

        if starting.awaited.is_empty() {
            self.start_room_actor(node, room);
        } else {
            self.wait_for_replicas(node, room, epoch, true);
        }
    }

    /// Starts the room from the latest replica found, and reports that for each placement that waits. An empty room
    /// fails to start now and then.
    fn start_room_actor(&mut self, node: usize, room: &RoomName) {
        let Some(starting) = self.nodes[node].starting.remove(room) else { return };
        let Starting { epochs, found, answered, is_rescued, .. } = starting;
        let Some(greatest) = epochs.iter().max().cloned() else { return };

        let refuses = found.is_none() && !self.calm && self.random.random_ratio(1, 100);
        if refuses {
            *self.nodes[node].ends.entry(room.to_owned()).or_default() += 1;
        } else {
            self.create_room(node, room, greatest, found.clone(), is_rescued);
            if let Some(first) = epochs.first()
                && is_rescued
            {
                self.search_late_replicas(node, room, first.clone(), found.as_ref(), answered);
            }
        }

        let boot = self.nodes[node].boot;
        for epoch in epochs {
            let room = room.to_owned();
            let input = if refuses { Input::RoomRefused { room, epoch } } else { Input::RoomStarted { room, epoch } };
            let at = self.now + self.random.random_range(0..5);
            self.schedule(at, Event::Local { node, boot, payload: Payload::Input(input) });
        }
    }

    fn room_started(&mut self, node: usize, room: RoomName, epoch: Epoch) {
        let boot = self.nodes[node].boot;
        let at = self.now + self.random.random_range(0..5);
        let payload = Payload::Input(Input::RoomStarted { room, epoch });
        self.schedule(at, Event::Local { node, boot, payload });
    }

    fn create_room(&mut self, node: usize, room: &RoomName, epoch: Epoch, found: Option<Replica>, is_rescued: bool) {
        let now = self.instant();
        let me = self.nodes[node].member();
        let seed = self.random.random();
        self.report.restored += u64::from(found.is_some());
        self.judge_start(room, &epoch, found.as_ref());

        let is_restored = found.is_some();
        let found = found.map(|mut replica| {
            if self.plan.bug == Some(crate::bug::Bug::RenamesSessions) {
                replica.rename();
            }
            replica
        });

        let mut core = Room::start(&self.kind, &me, room, epoch, RoomOrigin { replica: found, is_rescued }, seed, now);
        core.withholds_answers = self.plan.bug == Some(crate::bug::Bug::NeverAnswers);
        core.keeps_sources = self.plan.bug == Some(crate::bug::Bug::KeepsSources);

        if !is_restored {
            self.report.subrooms.started += u64::from(is_subroom(room));
            self.blank_restarts.entry(room.to_owned()).and_modify(|at| *at = Some(self.now)).or_default();
        } else if let Some(counts) = self.report.subrooms.of(core.hosted().room()) {
            counts.failovers += u64::from(is_rescued);
        }

        self.with_connections(node, room, |connections| {
            connections.cancel_migration();
            if is_rescued {
                connections.take_over(now);
            }
        });

        let actor =
            RoomActor { participants: std::collections::BTreeMap::new(), began: self.now, timer_at: None, core };
        self.nodes[node].rooms.insert(room.to_owned(), Box::new(actor));
        let view = self.view(node);

        self.with_room(node, room, |core, now| core.input(RoomInput::View(view), now));
    }
}
