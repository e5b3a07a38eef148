//! Participants receive each reliable message that is sent after their join, once and in order, over crashes, migrations and broken
//! links.

use super::identity::CONFLICT_MS;
use crate::bug::Bug;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;

/// Time within which a message arrives in a healthy cluster, milliseconds.
const DELIVERY_MS: u64 = 1_000;

impl World {
    /// A client sends its next message: everybody else in the room is owed it.
    pub(crate) fn owe_message(&mut self, client: usize, sid: &str) {
        let room = self.clients[client].room.clone();
        let sequence = self.clients[client].session.sent;
        self.trace(format_args!("client {client} sends {sequence} of {sid}"));
        let sessions = self.clients.iter_mut().filter(|other| other.room == room).map(|other| &mut other.session);
        for session in sessions.filter(|session| session.sid.as_ref().is_some_and(|own| own != sid)) {
            session.owed.entry(sid.to_owned()).or_default().push_back((sequence, self.now));
        }
    }

    /// A host learns which messages a resuming client has.
    pub(crate) fn note_report(&mut self, sid: &str, has: &[(String, u32)], is_queued: bool) {
        if let Some(client) = self.clients.iter_mut().find(|client| client.session.sid.as_deref() == Some(sid)) {
            client.session.known_to_host = has.iter().cloned().collect();
            client.session.queued_report = is_queued.then(|| (client.session.known_to_host.clone(), Vec::new()));
        }
    }

    /// A host sends a message to a client.
    pub(crate) fn receive_data(&mut self, node: usize, room: &RoomName, to: &str, sender: &str, sequence: u32) {
        let copies = match self.plan.bug {
            Some(Bug::SwallowsMessages) if sequence.is_multiple_of(5) => 0,
            Some(Bug::SwallowsFirstMessage) if sequence == 1 => 0,
            Some(Bug::SwallowsLastMessages) if sequence > 2 => 0,
            Some(Bug::DoublesMessages) => 2,
            _ => 1,
        };
        (0..copies).for_each(|_| self.transmit_message(node, room, to, sender, sequence));
    }

    fn transmit_message(&mut self, node: usize, room: &RoomName, to: &str, sender: &str, sequence: u32) {
        let member = self.nodes[node].member();
        let is_receiver = |one: &crate::client::Client| {
            one.session.sid.as_deref() == Some(to)
                && one.session.part == *room
                && one.session.channels.as_ref() == Some(&member)
        };
        let Some(client) = self.clients.iter().position(is_receiver) else { return };

        let reached = self.client_reaches(client, node);
        self.trace(format_args!("client {client} ({to}) of {room} is sent {sequence} of {sender}, reached {reached}"));
        let before = self.clients[client].session.known_to_host.insert(sender.to_owned(), sequence);
        if let Some(before) = before.filter(|before| (1..=*before).contains(&sequence))
            && !self.answers_queued_report(client, sender, sequence)
        {
            let why = format!("client {client} was sent {sequence} of {sender} after {before}");
            self.report_violation(BrokenInvariant::MessageRepeated(why));
        }

        self.clients[client].session.in_transit.push((sender.to_owned(), sequence));
        if reached {
            for (sender, sequence) in std::mem::take(&mut self.clients[client].session.in_transit) {
                self.receive_message(client, &sender, sequence);
            }
        }
    }

    /// A thawed room sends the messages that were queued before a report, and then goes back to that report once.
    fn answers_queued_report(&mut self, client: usize, sender: &str, sequence: u32) -> bool {
        let Some((reported, repeated)) = &mut self.clients[client].session.queued_report else { return false };
        let is_first = repeated.iter().all(|other| other != sender);
        repeated.push(sender.to_owned());
        is_first && reported.get(sender).is_none_or(|last| *last < sequence)
    }

    /// The client receives a message. SDKs drop duplicates by their number, and with them the messages that this one has overtaken.
    fn receive_message(&mut self, client: usize, sender: &str, sequence: u32) {
        let session = &mut self.clients[client].session;
        self.report.heard += 1;
        let known = session.has.entry(sender.to_owned()).or_default();
        self.report.duplicates += u64::from(sequence <= *known);
        *known = sequence.max(*known);
        let Some(owed) = session.owed.get_mut(sender) else { return };
        let passed = std::iter::from_fn(|| owed.pop_front_if(|(number, _)| *number <= sequence));
        let missed: Vec<_> = passed.filter(|(number, _)| *number < sequence).collect();
        missed.into_iter().for_each(|message| self.judge_missed(client, sender, message, true));
    }

    /// At the end, no client lacks the last messages of a sender.
    pub(crate) fn judge_owed_messages(&mut self) {
        let due = self.now - DELIVERY_MS;
        for client in 0..self.clients.len() {
            for (sender, owed) in std::mem::take(&mut self.clients[client].session.owed) {
                let missed = owed.into_iter().filter(|(_, sent_at)| *sent_at < due);
                missed.for_each(|message| self.judge_missed(client, &sender, message, false));
            }
        }
    }

    fn judge_missed(&mut self, client: usize, sender: &str, (sequence, sent_at): (u32, u64), is_gap: bool) {
        self.report.missed += 1;
        let was_rebuilt = self.clients[client].session.joined_at > sent_at;
        // Only its sender can repeat a message that a fault has kept from the other nodes.
        let has_left = !is_gap && self.clients.iter().all(|other| other.session.sid.as_deref() != Some(sender));
        let was_hit = self.was_split_since(sent_at) || self.crashed_at >= sent_at;
        if !(was_rebuilt || (has_left && was_hit) || self.has_diverged_since(client, sent_at)) {
            let why = format!("client {client} lacks {sequence} of {sender}, sent at {sent_at} ms");
            self.report_violation(BrokenInvariant::MessageLost(why));
        }
    }

    /// Whether a part of the client's room has had two hosts or lost its document. Otherwise the parts repeat their messages, even after
    /// a partition.
    fn has_diverged_since(&self, client: usize, since: u64) -> bool {
        let mut parts = self.blank_restarts.iter().filter(|(part, _)| public_name(part) == self.clients[client].room);
        parts.any(|(part, restarted)| {
            let times = [self.conflicts_at.get(part), self.two_hosts_at.get(part), restarted.as_ref()];
            self.had_two_hosts(part) || times.into_iter().flatten().any(|at| since <= at + CONFLICT_MS)
        })
    }
}
