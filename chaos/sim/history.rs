//! Course of a history: clients join, faults occur, the cluster heals, and the invariants are checked.

use crate::client::Client;
use crate::client_connection::SILENCE_MS;
use crate::crowded_run::OPENING_INTERVAL_MS;
use crate::event::Event;
use crate::plan::Report;
use crate::violation::{BrokenInvariant, Violation};
use crate::world::{GRACE_S, World};
use rand::RngExt;

/// Clients that disappear during the faults and do not return.
const VANISHING_CLIENTS: usize = 2;
/// Time after the healing in which an earlier decision may arrive and start a second host, until that one registers, milliseconds.
const LATE_DECISION_MS: u64 = 1_500;

impl World {
    pub(crate) fn run(mut self) -> Result<Report, Violation> {
        for node in 0..self.plan.nodes {
            self.schedule(0, Event::Boot { node });
        }

        // Clients join once the nodes are ready. Faults start at the same time.
        let come = 3_000;
        for client in 0..self.plan.clients {
            let room = client % self.plan.rooms;
            let opens_after = if self.plan.crowded { room as u64 * OPENING_INTERVAL_MS } else { 0 };
            let comes_at = come + opens_after + self.random.random_range(0..1_000);
            self.clients.push(Client::new(format!("room-{room}").into(), comes_at));
            self.schedule(come + client as u64, Event::ClientTick { client });
        }

        if let Some(service) = self.plan.jobs {
            return self.run_jobs(service);
        }
        if self.plan.balanced {
            return self.run_balanced();
        }
        if self.plan.scaled {
            return self.run_scaled();
        }

        self.schedule_faults(come);
        self.start_applications(come);
        if self.has_subrooms() {
            self.schedule_absences(come);
        }

        // Keep at least two clients per room.
        let first = self.plan.clients.saturating_sub(VANISHING_CLIENTS).max(2 * self.plan.rooms);
        for client in first..self.plan.clients {
            let at = come + self.random.random_range(5_000..self.plan.faults_ms);
            self.schedule(at, Event::ClientVanishes { client });
        }

        self.run_until(come + self.plan.faults_ms + self.plan.unrest_ms)?;
        self.heal_everything();
        if self.plan.crowded {
            self.judge_relief()?;
        } else {
            self.converge()?;
            self.judge_drain()?;
            if self.has_subrooms() {
                self.send_last_messages();
            }
            self.judge_documents()?;
        }

        if self.has_subrooms() {
            self.judge_parts()?;
        }
        self.report.history = self.history.fingerprint();
        Ok(self.report)
    }

    /// Schedules faults and moves, each with a number by which a plan can leave it out.
    pub(crate) fn schedule_faults(&mut self, come: u64) {
        let faults = self.plan.faults;
        let moves = self.plan.moves;
        let migration_faults = self.plan.migration_faults;
        for number in 0..faults + moves + migration_faults {
            if self.plan.skipped.contains(&number) {
                continue;
            }

            self.with_own_random(number, |world| {
                let from = if (faults..faults + moves).contains(&number) { 2_000 } else { 0 };
                let at = come + world.random.random_range(from..world.plan.faults_ms);
                if number < faults {
                    world.schedule(at, Event::Fault { number });
                } else if number < faults + moves {
                    world.schedule(at, Event::Move { number });
                } else {
                    world.plan_migration_fault(at);
                }
            });
        }
    }

    /// Waits for healed membership, then checks that all clients rejoin their rooms in time and stay there.
    pub(crate) fn converge(&mut self) -> Result<(), Violation> {
        let limit = self.now + 15_000;
        while !self.membership_is_healed() && self.now < limit {
            self.run_until(self.now + 20)?;
        }

        let healed = self.now;
        while let Some(why) = self.inconsistency() {
            if self.now >= healed + self.plan.converge_ms {
                let twice = self.room_with_two_hosts();
                self.report_violation(twice.map_or(BrokenInvariant::NotConverged(why), BrokenInvariant::TwoHosts));
            }
            self.run_until(self.now + 20)?;
        }

        self.report.converged_ms = self.now - healed;
        for round in 0..10 {
            self.run_until(self.now + self.plan.calm_ms / 10)?;
            // A directory node that has just returned learns of a room only once the link to its host is back.
            let is_early = round < 9 && self.now < healed + self.plan.converge_ms;

            // A merge applies the removals of the other host, whose clients notice the silence and join again.
            let has_removed = self
                .clients
                .iter()
                .filter_map(|it| it.removed_by.as_ref())
                .any(|(_, at)| self.now < at + SILENCE_MS + 500);

            let has_late_host = self.now < healed + LATE_DECISION_MS && self.room_with_two_hosts().is_some();
            let is_excused = |why: &String| {
                is_early && (has_removed || has_late_host || self.wrong_directory_entry().as_ref() == Some(why))
            };
            if let Some(why) = self.inconsistency().filter(|why| !is_excused(why)) {
                self.report_violation(BrokenInvariant::NotConverged(format!("clients diverged again: {why}")));
            }
        }

        self.violation.take().map_or(Ok(()), Err)
    }

    /// Checks replicated changes and sessions once the grace period of all disconnected sessions is over.
    pub(crate) fn judge_documents(&mut self) -> Result<(), Violation> {
        self.run_until(self.now + u64::from(GRACE_S) * 1_000 + 1_500)?;
        self.judge_acknowledged();
        self.judge_ghosts();
        self.judge_owed_messages();
        self.violation.take().map_or(Ok(()), Err)
    }
}
