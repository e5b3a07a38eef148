//! Participants receive each reliable message in order, over crashes, migrations and broken links.

use crate::bug::Bug;
use crate::violation::BrokenInvariant;
use crate::world::World;
use starling_protocol::subroom::public_name;

impl World {
    /// A host sends a message to a client.
    pub(crate) fn receive_data(&mut self, node: usize, room: &str, to: &str, sender: &str, sequence: u32) {
        if self.plan.bug == Some(Bug::SwallowsMessages) && sequence.is_multiple_of(5) {
            return;
        }
        let member = self.nodes[node].member();
        let is_receiver = |one: &crate::client::Client| {
            one.session.sid.as_deref() == Some(to)
                && one.session.part == room
                && one.session.channels.as_ref() == Some(&member)
        };
        let Some(client) = self.clients.iter().position(is_receiver) else { return };
        let reached = self.client_reaches(client, node);
        self.trace(format_args!("client {client} ({to}) of {room} is sent {sequence} of {sender}, reached {reached}"));
        self.clients[client].session.in_transit.push((sender.to_owned(), sequence));
        if reached {
            for (sender, sequence) in std::mem::take(&mut self.clients[client].session.in_transit) {
                self.receive_message(client, &sender, sequence);
            }
        }
    }

    /// Whether a part of the client's room had two hosts or lost its document recently. Otherwise the parts repeat their messages,
    /// even after a partition.
    fn had_rival_parts(&self, client: usize) -> bool {
        let room = &self.clients[client].room;
        let mut parts = self.blank_restarts.keys().filter(|part| public_name(part) == room);
        self.was_root_lost(room, self.now) || parts.any(|part| self.had_two_hosts(part))
    }

    /// The client receives a message: the first one of a sender, the next number, or a duplicate. A gap is a violation,
    /// except after a partition and for a session that was rebuilt.
    fn receive_message(&mut self, client: usize, sender: &str, sequence: u32) {
        let split = self.was_split_since(self.clients[client].good_at);
        let session = &mut self.clients[client].session;
        let may_miss = session.may_miss.remove(sender);
        self.report.heard += 1;
        let known = session.has.get(sender).copied();
        session.has.insert(sender.to_owned(), known.unwrap_or(0).max(sequence));
        let Some(known) = known else { return };
        if sequence <= known {
            // Messages in transit when the sender's host crashed are repeated. SDKs drop duplicates by their number.
            self.report.duplicates += 1;
        } else if sequence > known + 1 {
            self.report.missed += 1;
            let is_rebuilt = session.is_rebuilt;
            let split = split && (!self.has_subrooms() || is_rebuilt || self.had_rival_parts(client));
            if !split && !may_miss {
                let why = format!("client {client} received {sequence} of {sender} after {known}");
                self.report_violation(BrokenInvariant::MessageLost(why));
            }
        }
    }
}
