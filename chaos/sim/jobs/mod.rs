//! Histories of jobs. Every node runs the real [`starling_jobs`] with the policy of one service, which the seed selects.
//!
//! - `service`: the services, and the table that stands for their records
//! - `worker`: a node that performs the decisions
//! - `invariant`: the checks

mod invariant;
mod service;
mod worker;

pub use service::Service;

use crate::event::Event;
use crate::plan::Report;
use crate::violation::Violation;
use crate::world::World;
use invariant::Observations;
use rand::Rng;
use starling_cluster_types::member::MemberId;
use worker::Worker;

/// Interval at which a node updates its jobs, milliseconds.
const STEP_MS: u64 = 100;
/// Start of the faults, milliseconds.
const FAULTS_FROM_MS: u64 = 3_000;
/// Longest time from the end of the faults until all views are right, milliseconds.
const HEALING_MAX_MS: u64 = 15_000;

/// The jobs of a history.
#[derive(Debug, Default)]
pub(crate) struct JobWorld {
    /// By node.
    workers: Vec<Worker>,
    /// Number of jobs so far.
    created: usize,
    /// The one binding of a telephone provider. The removal of any binding removes it.
    binding: Option<MemberId>,
    observations: Observations,
}

/// Events of the jobs in a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JobReport {
    /// Jobs that were created.
    pub created: u64,
    /// Jobs that their owner finished.
    pub finished: u64,
    /// Starts after the loss of an owner.
    pub takeovers: u64,
    /// Jobs that a draining node handed over.
    pub handed_over: u64,
    /// Owners that stopped because they were replaced.
    pub replaced: u64,
    /// Claims that an owner repeated.
    pub renewed: u64,
    /// Longest time for which two connected nodes ran one job, milliseconds.
    pub two_owners_ms: u64,
    /// Longest time from healed membership until each job had one owner, beyond the service's own wait, milliseconds.
    pub settled_ms: u64,
}

impl JobReport {
    pub(crate) fn add(&mut self, other: Self) {
        self.created += other.created;
        self.finished += other.finished;
        self.takeovers += other.takeovers;
        self.handed_over += other.handed_over;
        self.replaced += other.replaced;
        self.renewed += other.renewed;
        self.two_owners_ms = self.two_owners_ms.max(other.two_owners_ms);
        self.settled_ms = self.settled_ms.max(other.settled_ms);
    }
}

impl std::fmt::Display for JobReport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { created, finished, takeovers, handed_over, replaced, renewed, two_owners_ms, settled_ms } = self;
        writeln!(formatter, "{created} jobs, {finished} finished, {takeovers} taken over, {handed_over} handed over")?;
        writeln!(formatter, "{replaced} owners replaced, {renewed} claims renewed")?;
        write!(formatter, "two owners for at most {two_owners_ms} ms; one owner at most {settled_ms} ms after healing")
    }
}

impl World {
    /// The course of a history with jobs: faults, healing, and a drain.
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
