//! The server API gives true answers: a room that exists is not reported as missing, and an acknowledged change was applied once
//! and is at another node.

use crate::actors::room_sid;
use crate::client::client_named;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_cluster_types::member::LinkState;
use starling_protocol::RoomName;
use starling_room_logic::{CallRefusal, HeldRoom, RoomAnswer, RoomCall};

/// Time after the start of a node in which an acknowledgement of its former process may still count, milliseconds.
const RESTART_MS: u64 = 2_000;
/// Time after a join within which a subroom has reported the participant to its root, milliseconds.
const REPORTED_MS: u64 = 500;

impl World {
    /// A room that has the same sid before and after it was reported as missing has existed all the time.
    pub(crate) fn judge_answer(&mut self, application: usize, answer: RoomAnswer) {
        self.report.calls_answered += 1;
        let Some(call) = &self.applications[application].call else { return };
        let caller = call.node;
        let room = self.applications[application].room.clone();
        if answer == RoomAnswer::Nothing {
            self.narrate(format_args!("node {caller} answers that {room} does not exist"));
            if self.could_find(caller, &room) {
                self.applications[application].missing_at.get_or_insert(self.now);
            }
        } else if let RoomCall::Participant { identity } | RoomCall::Disconnect { identity } = &call.call {
            if answer == RoomAnswer::Refused(CallRefusal::NoParticipant) {
                self.judge_missing(&identity.clone(), call.started_at);
            }
        } else if let Some(sid) = room_sid(answer) {
            let known = &mut self.applications[application];
            let is_same = known.sid.replace(sid.clone()) == Some(sid);
            if let Some(at) = known.missing_at.take()
                && is_same
            {
                self.report_violation(BrokenInvariant::FalseAnswer(format!("{room} was reported missing at {at} ms")));
            }
        }
    }

    /// A participant is not reported as missing while it has a session, unless the room may be split or its root was lost with the
    /// standby.
    fn judge_missing(&mut self, identity: &str, asked_at: u64) {
        let Some(client) = client_named(identity) else { return };
        let one = &self.clients[client];
        let is_there = self.connected_node(client).is_some() && one.session.joined_at + REPORTED_MS < asked_at;
        if is_there && !self.was_split_since(asked_at) && !self.was_root_lost(&one.room, asked_at) {
            self.report_violation(BrokenInvariant::FalseAnswer(format!("{identity} was reported missing")));
        }
    }

    /// Whether at most one node is out of the caller's reach, and another one has the room or its replica.
    fn could_find(&self, caller: usize, room: &RoomName) -> bool {
        let view = self.view(caller);
        let is_near = |peer: &usize| {
            let is_linked = view.alive(&self.nodes[*peer].member()).is_some_and(|it| it.link == LinkState::Up);
            *peer == caller || (self.reaches(caller, *peer) && is_linked)
        };
        let near: Vec<usize> = (0..self.nodes.len()).filter(is_near).collect();

        // A leftover replica of a former host says nothing about a host that is out of reach.
        let is_hosted_far_away =
            (0..self.nodes.len()).any(|node| !near.contains(&node) && self.nodes[node].rooms.contains_key(room));
        let has_room = |peer: &usize| {
            let node = &self.nodes[*peer];
            let is_usable = |held: &HeldRoom| {
                let host = held.replica_of.as_ref().and_then(|host| self.node_of(host));
                !is_hosted_far_away || host.is_none_or(|host| !near.contains(&host))
            };
            node.rooms.contains_key(room) || node.replica_store.held(room, self.instant()).iter().any(is_usable)
        };
        near.len() + 1 >= self.nodes.len() && near.iter().any(has_room)
    }

    /// A host acknowledges an application's message.
    pub(crate) fn judge_change(&mut self, application: usize, host: usize) {
        let known = &self.applications[application];
        let (Some(call), Some(actor)) = (&known.call, self.nodes[host].rooms.get(&known.room)) else { return };
        if !matches!(call.call, RoomCall::SendData { .. }) {
            return;
        }

        let room = &known.room;
        let number = call.number;

        // Two hosts of one room may both apply a call.
        let had_two_hosts = self.conflicts_at.get(room).is_some_and(|at| *at >= call.started_at);
        let times = actor.core.document().count_message(number);
        let is_calm = self.nodes.iter().all(|node| node.up && node.ready_at + RESTART_MS < self.now);
        let others = (0..self.nodes.len()).filter(|other| *other != host);

        // The last snapshot of a conflict's loser can arrive just after the standby has acknowledged the winner's change.
        let held = |other: usize| {
            self.documents_at(other, room).into_iter().chain(self.nodes[other].replica_store.superseded(
                room,
                &self.nodes[host].member(),
                self.instant(),
            ))
        };

        let is_replicated = || others.flat_map(held).any(|it| it.has_call(&number.to_string()));
        // A standby that becomes a second host gives up its replica, while its acknowledgement may be on its way.
        let is_contested = had_two_hosts || self.nodes.iter().filter(|node| node.rooms.contains_key(room)).count() > 1;
        if times > 1 && !had_two_hosts {
            self.report_violation(BrokenInvariant::AppliedTwice(format!("{room} has message {number} {times} times")));
        } else if is_calm
            && !is_contested
            && self.plan.bug.is_none()
            && actor.core.hosted().standby().is_some()
            && !is_replicated()
        {
            self.report_violation(BrokenInvariant::AcknowledgedLost(format!(
                "message {number} to {room} is only at its host"
            )));
        }
    }
}
