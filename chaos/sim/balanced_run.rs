//! Long histories of a cluster with uneven loads: nodes join late and crash, and rooms move for balance.

use crate::Violation;
use crate::event::Event;
use crate::plan::Report;
use crate::violation::BrokenInvariant;
use crate::world::World;
use rand::RngExt;

/// Capacity of each node: all 48 participants together need almost all of it.
pub(crate) const EGRESS_MBPS: u32 = 100;
/// Duration of the history, milliseconds: more than three times the rest of a room between two moves for balance.
const LASTS_MS: u64 = 2_000_000;
/// The part of the history in which nodes crash, milliseconds.
const DEATHS_MS: std::ops::Range<u64> = 100_000..1_400_000;

impl World {
    pub(crate) fn run_balanced(mut self) -> Result<Report, Violation> {
        self.calm = true;
        for _ in 0..self.plan.faults {
            let at = self.random.random_range(DEATHS_MS);
            let node = self.random.random_range(0..self.nodes.len());
            self.schedule(at, Event::Crash { node });
        }

        // All clients start at the first node, before the others join.
        for node in 1..self.nodes.len() {
            self.crash(node);
        }

        self.run_until(LASTS_MS)?;
        if let Some(why) = self.inconsistency() {
            self.report_violation(BrokenInvariant::NotConverged(why));
        }

        self.judge_acknowledged();
        self.judge_ghosts();
        self.report.history = self.history.fingerprint();
        let Self { violation, report, .. } = self;
        violation.map_or(Ok(report), Err)
    }
}
