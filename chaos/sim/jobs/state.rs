//! The jobs of all nodes.

use super::service::Record;
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_jobs::{Jobs, Reach};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Interval at which a node updates its jobs, milliseconds.
pub(super) const STEP_MS: u64 = 100;

/// The jobs of a history.
#[derive(Debug, Default)]
pub(crate) struct JobWorld {
    /// By node.
    pub(super) workers: Vec<Worker>,
    /// Number of jobs so far.
    pub(super) created: usize,
    /// The one binding of a telephone provider. The removal of any binding removes it.
    pub(super) binding: Option<MemberId>,
    pub(super) observations: Observations,
}

#[derive(Debug, Default)]
pub(super) struct Worker {
    pub view: Option<Arc<View>>,
    /// Outlasts a restart, unless the disk is lost.
    pub table: BTreeMap<String, Record>,
    /// The epochs of the jobs that run here.
    pub running: BTreeMap<String, u32>,
    pub process: Option<Process>,
}

#[derive(Debug)]
pub(super) struct Process {
    pub boot: u64,
    pub reach: Reach,
    pub jobs: Jobs,
    pub stepped_at: u64,
    pub sync_at: u64,
    /// The time at which the provider answers the removal of the binding.
    pub release_at: Option<u64>,
}

/// Conditions, each with the time since which it has held.
#[derive(Debug, Default)]
pub(super) struct Observations {
    /// Two connected nodes run one job.
    pub shared: BTreeMap<(String, usize, usize), u64>,
    /// The first node serves, and the network would carry its messages to the second.
    pub offers_news: BTreeMap<(usize, usize), u64>,
    /// A node's table lists a job as finished.
    pub finished: BTreeMap<(String, usize), u64>,
    /// The last time at which all was well, and the number of faults until then.
    pub healthy: Option<(u64, u64)>,
}
