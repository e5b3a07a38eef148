//! Histories of rooms with subrooms: people also leave and return, and at the end everybody leaves.

use crate::client::Stage;
use crate::event::Event;
use crate::violation::Violation;
use crate::world::{GRACE_S, World};
use rand::RngExt;

/// Time after the last participant has left within which all parts of a room end, milliseconds: a subroom waits 10 s for
/// joins, a root keeps a ticket for 10 s and a lost subroom for the grace period, and ends 2 s later.
const ENDED_MS: u64 = 1_000 * GRACE_S as u64 + 5_000;

/// Time for which a room holds back a changed number of participants, milliseconds.
const COUNT_DELAY_MS: u64 = 5_000;

impl World {
    /// Has about one in two clients leave once during the faults.
    pub(crate) fn schedule_absences(&mut self, come: u64) {
        for _ in 0..self.plan.clients / 2 {
            let client = self.random.random_range(0..self.plan.clients);
            let at = come + self.random.random_range(0..self.plan.faults_ms);
            self.schedule(at, Event::ClientLeaves { client });
        }
    }

    /// A client leaves, or reloads its page and so leaves its session behind. It joins again later.
    pub(crate) fn begin_absence(&mut self, client: usize) {
        if self.clients[client].stage == (Stage::Away { until: u64::MAX }) {
            return;
        }

        self.narrate(format_args!("client {client} leaves for a while"));
        if self.random.random() && self.connected_node(client).is_some_and(|host| self.client_reaches(client, host)) {
            self.release_client(client);
        }

        self.remove_client(client);
        let longest = if self.random.random() { 500 } else { self.plan.unrest_ms };
        self.clients[client].stage = Stage::Away { until: self.now + self.random.random_range(0..longest) };
    }

    /// Checks that the parts of each room agree, and that none of them outlasts the participants.
    pub(crate) fn judge_parts(&mut self) -> Result<(), Violation> {
        self.run_until(self.now + COUNT_DELAY_MS)?;
        self.judge_one_room();
        (0..self.clients.len()).for_each(|client| self.release_client(client));

        let began = self.now;
        while let Some(why) = self.remaining_part() {
            if self.now >= began + ENDED_MS {
                self.report_violation(crate::BrokenInvariant::PartRemains(why));
            }
            self.run_until(self.now + 500)?;
        }

        self.violation.take().map_or(Ok(()), Err)
    }

    fn remaining_part(&self) -> Option<String> {
        let mut rooms = self.nodes.iter().flat_map(|node| node.rooms.keys().map(move |room| (node, room)));
        rooms.next().map(|(node, room)| format!("{room} is still at {}", node.member()))
    }
}
