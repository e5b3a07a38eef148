//! A participant keeps its room and sid over a fault, unless every node has lost the session.

use crate::client_connection::REST_MS;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;

/// Time within which the participants of a conflict are in one room, milliseconds: the grace period of sessions that
/// both hosts had.
pub(super) const CONFLICT_MS: u64 = 1_000 * crate::world::GRACE_S as u64 + 2_000;

impl World {
    /// A host refuses a resume. That is correct only if no reachable node has the session.
    pub(crate) fn judge_refused(&mut self, client: usize, host: usize) {
        let one = &self.clients[client];
        let Some(sid) = one.session.sid.clone() else { return };
        let room = one.session.part.clone();
        let root = one.room.clone();
        self.report.lost_sessions += 1;

        let knows = |node: &usize| {
            let documents = self.documents_at(*node, &room);
            self.nodes[*node].runs(self.now) && documents.iter().any(|document| document.sids().any(|it| it == sid))
        };
        let within_reach = |node: &usize| *node == host || self.reaches(host, *node);

        // The room had two hosts that have not merged yet, or the client was away for longer than the grace period.
        if self.had_two_hosts(&room) || self.ended.contains(RoomName::from_ref(&sid)) {
            return;
        }

        // Only the root knows the subroom of a session.
        if room != root && (self.had_two_hosts(&root) || self.was_root_lost(&root, self.now)) {
            return;
        }

        // A subroom rebuilds no sessions, and a partition may have hidden the replica at its start.
        if room != root && self.was_split_since(self.now) && self.nodes[host].late_searches.contains_key(&room) {
            return;
        }

        let holder = (0..self.nodes.len()).filter(within_reach).find(knows);
        if let Some(holder) = holder {
            let at = self.nodes[host].member();
            let holder = self.nodes[holder].member();
            self.report_violation(BrokenInvariant::SidChanged(format!(
                "{room} at {at} has no session {sid}, {holder} has it"
            )));
        }
    }

    /// Whether the room has two hosts, or had them a moment ago.
    pub(super) fn had_two_hosts(&self, room: &RoomName) -> bool {
        let is_here = |node: &&crate::node::Node| {
            node.up
                && (node.rooms.contains_key(room)
                    || node.retired.values().any(|it| it.room == *room && !it.is_transferred))
        };
        let is_late = |at: &u64| self.now <= at + CONFLICT_MS;
        let known = [self.conflicts_at.get(room), self.two_hosts_at.get(room)];
        known.into_iter().flatten().any(is_late) || self.nodes.iter().filter(is_here).count() > 1
    }

    /// A node crashes: records the time for its rooms with two hosts, whose conflicts remain undecided.
    pub(crate) fn note_two_hosts(&mut self, node: usize) {
        let rooms: Vec<RoomName> =
            self.nodes[node].rooms.keys().filter(|room| self.had_two_hosts(room)).cloned().collect();
        let now = self.now;
        self.two_hosts_at.extend(rooms.into_iter().map(|room| (room, now)));
    }

    /// A host retires a room: records the time if a third node serves it too. That conflict remains undecided if the winner crashes.
    pub(crate) fn note_rival(&mut self, room: &RoomName, winner: &MemberId) {
        if self.nodes.iter().any(|node| node.up && node.rooms.contains_key(room) && node.member() != *winner) {
            self.two_hosts_at.insert(room.to_owned(), self.now);
        }
    }

    /// Whether a root started without its document so recently that its subrooms may not have attached at that time.
    pub(crate) fn was_root_lost(&self, room: &RoomName, at: u64) -> bool {
        self.blank_restarts.get(room).copied().flatten().is_some_and(|started| at < started + CONFLICT_MS)
    }

    /// Each call of the server API removes one session at most, unless its host dies before the standby has the removal.
    fn judge_removal(&mut self, client: usize, node: usize, sid: &str) {
        let earlier = self.clients[client].removed_by.replace((self.nodes[node].member(), self.now));
        let was_lost = earlier.is_some_and(|(host, at)| self.node_of(&host).is_none() && self.crashed_at < at + 250);
        let is_split = self.was_split_since(self.now);
        match self.clients[client].removals_due.checked_sub(1) {
            _ if self.ended.contains(sid) => {}
            Some(due) => self.clients[client].removals_due = due,
            None if is_split || was_lost => {}
            None => self.report_violation(BrokenInvariant::AppliedTwice(format!("client {client} was removed again"))),
        }
    }

    /// A host ends a session: its client must not be connected.
    pub(crate) fn session_ended(
        &mut self,
        node: usize,
        room: &RoomName,
        sid: &str,
        leave: Option<(DisconnectReason, Action)>,
    ) {
        self.trace(format_args!("node {node}: {sid} ends in {room}, {leave:?}"));
        let Some(actor) = self.nodes[node].rooms.get(room) else { return };
        let client = actor.participants.iter().find(|(_, of)| *of == sid).map(|(client, _)| *client);
        if let Some(client) = client {
            let one = &self.clients[client];
            let is_current = self.is_connected_to(client, node) && one.part == *room && one.latest_sid == sid;
            self.nodes[node].rooms.get_mut(room).map(|actor| actor.participants.remove(&client));

            if matches!(leave, Some((DisconnectReason::ParticipantRemoved, _))) {
                self.judge_removal(client, node, sid);
                // The time until a removed client joins again is no interruption.
                self.clients[client].joined &= !is_current;
            } else if is_current && matches!(leave, Some((_, Action::Resume))) {
                self.pause_client(client, REST_MS);
            } else if is_current && !self.had_two_hosts(room) {
                self.report_violation(BrokenInvariant::SidChanged(format!(
                    "{room}: the session {sid} ended while its client was connected"
                )));
            }
        }

        self.ended.insert(sid.into());
        self.drop_session_facts(room, sid);
    }
}
