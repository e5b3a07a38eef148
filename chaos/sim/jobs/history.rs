//! The course of a history with jobs.

use super::service::Service;
use super::state::{STEP_MS, Worker};
use crate::event::Event;
use crate::plan::Report;
use crate::violation::Violation;
use crate::world::World;
use rand::RngExt;

/// Start of the faults, milliseconds.
const FAULTS_FROM_MS: u64 = 3_000;
/// Longest time from the end of the faults until all views are right, milliseconds.
const HEALING_MAX_MS: u64 = 15_000;

impl World {
    /// Faults, healing, and a drain.
    pub(crate) fn run_jobs(mut self, service: Service) -> Result<Report, Violation> {
        self.jobs.workers.resize_with(self.nodes.len(), Worker::default);
        self.schedule(STEP_MS, Event::Jobs(service));
        self.schedule_faults(FAULTS_FROM_MS);
        self.run_until(FAULTS_FROM_MS + self.plan.faults_ms + self.plan.unrest_ms)?;

        self.heal_everything();
        let limit = self.now + HEALING_MAX_MS;
        while !self.membership_is_healed() && self.now < limit {
            self.run_until(self.now + STEP_MS)?;
        }
        self.judge_owners(service)?;

        if service.policy().moves_in_drain {
            let node = self.random.random_range(0..self.nodes.len());
            self.judge_job_drain(service, node)?;
        }
        self.report.history = self.history.fingerprint();
        Ok(self.report)
    }

    pub(crate) fn step_jobs(&mut self, service: Service) {
        self.schedule(self.now + STEP_MS, Event::Jobs(service));
        self.observe_jobs();
        for node in 0..self.nodes.len() {
            self.step_worker(service, node);
        }
    }
}
