//! Assignment of a room to a host. The directory node tries one host after the other, each under a greater epoch.

use crate::context::Context;
use crate::directory::records::{Assignment, DrainTarget, Entry, Waiters};
use crate::directory::{Directory, SWEEP_INTERVAL, answer_all};
use crate::effect::{LocateError, MessageRefusal, PlacementEvent, Table};
use crate::epoch::{Epoch, Located, RoomHints};
use crate::limits::{ASSIGN_TIMEOUT, ASSIGN_TRIES_MAX, ENTRIES_MAX, TOO_LOW_MAX};
use crate::message::{DirectoryRefusal, Message, Registration};
use crate::obstacle::Obstacle;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;
use std::collections::BTreeMap;
use std::time::Duration;

impl Directory {
    /// Rule 1: starts the assignment.
    pub(super) fn assign(
        &mut self,
        context: &mut Context<'_>,
        room: &RoomName,
        mut hints: RoomHints,
        waiters: Waiters,
    ) {
        if is_subroom(room) {
            // A request has the limit of the whole room.
            hints.max_participants = self.entries.get(room).map_or(0, |entry| entry.participants);
        }

        // The next request for this name may come from a node with a replica, without hints.
        self.selector.record_participants(room, hints.max_participants);
        let replica_at = self.find_replica_node(context, room, &waiters);
        let lost = self.entries.get(room).map(|entry| &entry.host).or_else(|| Some(&self.orphans.get(room)?.host));
        let assignment = Assignment {
            replaces: lost.filter(|lost| context.cluster.is_unresponsive(lost)).cloned(),
            host: context.me.clone(),
            epoch: next_epoch(context, room),
            replica_at,
            began: context.now,
            hints,
            participants: 0,
            tried: BTreeMap::new(),
            epoch_retries: 0,
            ends_at: context.now,
            repeat_at: context.now,
            waiters,
        };
        self.try_next_host(context, room.to_owned(), assignment);
    }

    /// Sends the assignment to the next host, or fails it when no host is left.
    fn try_next_host(&mut self, context: &mut Context<'_>, room: RoomName, mut assignment: Assignment) {
        assignment.participants = self.selector.participants(&room, &assignment.hints);
        match self.select_host(context, &room, &assignment) {
            Ok(host) => {
                assignment.host = host;
                send_assign(context, &room, &mut assignment);
                self.assignments.insert(room, assignment);
            }
            Err(why) => {
                if is_subroom(&room) && !assignment.is_unanswered() && assignment.replica_at.is_none() {
                    self.unplaced.raise(&room, &assignment.epoch.counter);
                }
                fail_assignment(context, room, assignment, why);
            }
        }
    }

    /// Selects and charges a host that has not been tried, preferably the node with the replica. If no node has capacity, a room
    /// that has lost its host or is needed runs on a full one, which sheds video.
    fn select_host(
        &mut self,
        context: &Context<'_>,
        room: &RoomName,
        assignment: &Assignment,
    ) -> Result<MemberId, String> {
        let failed = &self.failed;
        let has_failed = |member: &MemberId| failed.get(member).is_some_and(|until| context.now < *until);
        let excluded = |member: &MemberId| assignment.tried.contains_key(member) || has_failed(member);

        let replica_node = assignment.replica_at.clone().filter(|replica_node| !excluded(replica_node));
        let takes = |replica_node: &MemberId| {
            self.selector.try_charge(replica_node, room, assignment.participants, context.cluster, context.now)
        };
        if let Some(replica_node) = replica_node.clone().filter(takes) {
            Ok(replica_node)
        } else if assignment.silent_hosts() < ASSIGN_TRIES_MAX {
            self.selector.choose(room, &assignment.hints, excluded, context.cluster, context.now).or_else(
                |mut obstacles| {
                    let able = context.cluster.members().filter(|it| it.takes_rooms() && !excluded(&it.id));
                    let full = able.map(|member| &member.id).max_by_key(|id| replica_node.as_ref() == Some(id));
                    match full {
                        Some(full) if assignment.replica_at.is_some() || context.is_needed(room) => Ok(full.clone()),
                        _ => {
                            let untried =
                                failed.keys().filter(|it| has_failed(it) && !assignment.tried.contains_key(it));
                            obstacles.extend(untried.map(|_| Obstacle::Silent));
                            obstacles.extend(assignment.tried.values().copied());
                            Err(obstacles.to_string())
                        }
                    }
                },
            )
        } else {
            Err(format!("{ASSIGN_TRIES_MAX} nodes are {}", Obstacle::Silent.words()))
        }
    }

    /// Tries further hosts for the assignments that `failed` selects.
    pub(super) fn reassign_where(
        &mut self,
        context: &mut Context<'_>,
        failed: impl Fn(&RoomName, &Assignment) -> bool,
    ) {
        let again: Vec<_> = self.assignments.extract_if(.., |room, assignment| failed(room, assignment)).collect();
        for (room, mut assignment) in again {
            assignment.tried.entry(assignment.host.clone()).or_insert(Obstacle::Silent);
            assignment.epoch = next_epoch(context, &room);
            self.try_next_host(context, room, assignment);
        }
    }

    /// Asks slow hosts again. A host drops an assignment without an answer while this node is not yet alive in its view.
    pub(super) fn repeat_assignments(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        for (room, assignment) in self.assignments.iter_mut().filter(|(_, assignment)| assignment.repeat_at <= now) {
            assignment.repeat_at = now + ASSIGN_TIMEOUT;
            send_messages(context, room, assignment);
        }
    }

    /// The host serves the room. A late acknowledgement, or one from another host, counts as a registration.
    pub(crate) fn assign_acknowledged(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: RoomName,
        epoch: Epoch,
    ) {
        let asked = self.assignments.get(&room).filter(|asked| asked.host == *from && epoch >= asked.epoch);
        let before = self.entries.get(&room).map(|entry| entry.host.clone());
        let replaced = asked.and_then(|asked| asked.replaces.clone());
        let is_free = replaced == before || !self.has_other_host(context, &room, from);
        if asked.is_some() && context.cluster.is_alive(from) && is_free {
            context.floors.raise(&room, &epoch.counter);
            let waited = asked.map_or(context.now, |asked| asked.began);
            let waited = context.now.saturating_duration_since(waited);
            report_placed(context, &room, before.clone(), from, &epoch, waited);

            if let Some(replica_at) = asked.and_then(|asked| asked.replica_at.clone()) {
                let reported = self.orphans.get(&room).map(|orphan| &orphan.host);
                let unreachable = asked.and_then(|asked| asked.waiters.values().find_map(|it| it.failed_host.as_ref()));
                let lost = before.as_ref().or(reported).or(unreachable).filter(|lost| *lost != from).cloned();
                let host = from.clone();
                // A room that people need may be new.
                if lost.is_some() || !context.is_needed(&room) {
                    context.event(PlacementEvent::Rescued { room: room.clone(), host, from: lost, replica_at, waited });
                }
            }

            let standby = context.cluster.standby(&room, from);
            self.insert_entry(context, from, Registration { room: room.clone(), epoch, participants: 0, standby });
            if let Some(entry) = self.entries.get_mut(&room) {
                // If the lost host returns, it still counts participants that have moved on, so its registration must
                // not win a conflict.
                entry.previous_host = before.or(replaced).filter(|before| before != from);
            }

            self.answer_waiters(context, &room);
            return;
        }

        let same_host = self.entries.get(&room).filter(|entry| entry.host == *from);
        let participants = same_host.map_or(0, |entry| entry.participants);
        let standby = context.cluster.standby(&room, from);
        self.register_rooms(context, from, vec![Registration { room, epoch, participants, standby }]);
    }

    /// Rule 2: the host has recorded a higher epoch.
    pub(crate) fn epoch_too_low(&mut self, context: &mut Context<'_>, from: &MemberId, room: &RoomName, known: u64) {
        context.floors.raise(room, &known);
        let Some(assignment) = self.assignments.get_mut(room).filter(|assignment| assignment.host == *from) else {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        };

        self.selector.refund(from, room, assignment.participants, context.now);
        assignment.epoch_retries += 1;
        let may_retry = assignment.epoch_retries <= TOO_LOW_MAX;
        let may_be_full =
            (assignment.replica_at.is_some() || context.is_needed(room)) && context.cluster.takes_rooms(from);
        if may_retry
            && (self.selector.try_charge(from, room, assignment.participants, context.cluster, context.now)
                || may_be_full)
        {
            assignment.epoch = next_epoch(context, room);
            send_assign(context, room, assignment);
        } else {
            // The host started to drain, failed or filled up meanwhile.
            if may_retry {
                let why = context.cluster.member(from).and_then(Obstacle::of);
                assignment.tried.insert(from.clone(), why.unwrap_or(Obstacle::Refused));
            }
            self.reassign_where(context, |of, _| of == room);
        }
    }

    /// The reason for the refusal that follows.
    pub(crate) fn declined(&mut self, from: &MemberId, room: &RoomName, why: Obstacle) {
        if let Some(assignment) = self.assignments.get_mut(room).filter(|assignment| assignment.host == *from) {
            assignment.tried.insert(from.clone(), why);
        }
    }

    /// The host cannot take the room.
    pub(crate) fn assign_refused(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: &RoomName,
        epoch: &Epoch,
    ) {
        let asked = |assignment: &Assignment| assignment.host == *from && assignment.epoch == *epoch;
        let Some(assignment) = self.assignments.get_mut(room).filter(|assignment| asked(assignment)) else {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        };
        assignment.tried.entry(from.clone()).or_insert(Obstacle::Refused);
        self.selector.refund(from, room, assignment.participants, context.now);
        // Match the room too: assignments sent at the same time often have equal epochs.
        self.reassign_where(context, |of, _| of == room);
    }

    /// Inserts an entry unless the table is full.
    pub(super) fn insert_entry(&mut self, context: &mut Context<'_>, host: &MemberId, registration: Registration) {
        let Registration { room, epoch, participants, standby } = registration;
        if self.entries.len() >= ENTRIES_MAX && !self.entries.contains_key(&room) {
            context.full(Table::Entries);
            return;
        }

        let entry = Entry {
            host: host.clone(),
            epoch,
            participants,
            standby,
            registered_at: context.now,
            since: context.now,
            decided_at: None,
            previous_host: None,
            next_move_at: None,
            failed_moves: 0,
            drain_target: DrainTarget::Unknown,
        };
        self.entries.insert(room, entry);
        self.sweep_at.get_or_insert(context.now + SWEEP_INTERVAL);
    }

    /// Answers the locate requests that wait for this room's assignment.
    pub(super) fn answer_waiters(&mut self, context: &mut Context<'_>, room: &RoomName) {
        let Some(entry) = self.entries.get(room) else { return };
        let located = Located { host: entry.host.clone(), epoch: entry.epoch.clone() };
        if let Some(assignment) = self.assignments.remove(room) {
            answer_all(context, assignment.waiters, &Ok(located));
        }
    }

    fn has_other_host(&self, context: &Context<'_>, room: &RoomName, host: &MemberId) -> bool {
        self.entries.get(room).is_some_and(|entry| entry.host != *host && self.is_active(context, &entry.host))
    }
}

/// An epoch above every recorded one.
pub(super) fn next_epoch(context: &mut Context<'_>, room: &RoomName) -> Epoch {
    let counter = context.floor(room).saturating_add(1);
    context.floors.raise(room, &counter);
    Epoch { counter, decider: context.me.clone() }
}

fn send_assign(context: &mut Context<'_>, room: &RoomName, assignment: &mut Assignment) {
    // A host that continues a room asks other nodes for their replicas, in up to two rounds.
    let search = assignment.replica_at.as_ref().map_or(Duration::ZERO, |_| 2 * context.cluster.longest_round_trip());
    assignment.ends_at = context.now + ASSIGN_TIMEOUT + context.cluster.round_trip(&assignment.host) + search;
    assignment.repeat_at = assignment.ends_at;
    send_messages(context, room, assignment);
}

fn send_messages(context: &mut Context<'_>, room: &RoomName, assignment: &Assignment) {
    let Assignment { epoch, replica_at, .. } = assignment;
    let room = room.to_owned();
    let epoch = epoch.clone();
    let replaced = assignment.replaces.clone().filter(|host| *host != assignment.host);
    let notice = replaced.map(|host| Message::Replaces { room: room.clone(), epoch: epoch.clone(), host });
    let needed = context.is_needed(&room).then(|| Message::Needed { room: room.clone() });

    let message = Message::Assign { room, epoch, participants: 0, replica_at: replica_at.clone() };
    for message in needed.into_iter().chain([message]).chain(notice) {
        context.send(&assignment.host, message);
    }
}

/// Answers the waiting requests. If no host refused and some did not answer, the clients may retry.
fn fail_assignment(context: &mut Context<'_>, room: RoomName, assignment: Assignment, why: String) {
    let error =
        if assignment.is_unanswered() { LocateError::Unavailable { why } } else { LocateError::NoCapacity { why } };
    if let LocateError::NoCapacity { why } = &error {
        context.event(PlacementEvent::NoCapacity { room, why: why.clone() });
    }
    answer_all(context, assignment.waiters, &Err(DirectoryRefusal::Final(error)));
}

fn report_placed(
    context: &mut Context<'_>,
    room: &RoomName,
    before: Option<MemberId>,
    host: &MemberId,
    epoch: &Epoch,
    took: Duration,
) {
    let room = room.to_owned();
    let host = host.clone();
    let epoch = epoch.clone();
    context.event(match before {
        Some(from) if from != host => PlacementEvent::Replaced { room, from, host, epoch, took },
        _ => PlacementEvent::Placed { room, host, epoch, took },
    });
}
