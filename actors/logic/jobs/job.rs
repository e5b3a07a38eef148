//! A job as a service describes it, and the decisions about it.

use starling_cluster_types::member::MemberId;
use std::time::Duration;

/// The node that has a job, as far as this node's records show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner<'a> {
    /// No owner is recorded: the job always belongs to the first member in its rank.
    FirstInRank,
    /// The job waits for an owner.
    Nobody,
    /// A process has claimed the job. Of two claims, the higher epoch wins, and then the greater member id.
    Claim {
        /// Each new owner raises it.
        epoch: u32,
        /// The process.
        member: &'a MemberId,
    },
}

/// The recorded status of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The job needs an owner.
    Open,
    /// The job has ended, or another node has recorded that because it believed the owner dead.
    Ended,
}

/// One job in a call of [`Jobs::update`](crate::Jobs::update).
#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    /// Unique within the service, and the key of the job's rank.
    pub id: &'a str,
    /// The recorded owner.
    pub owner: Owner<'a>,
    /// The recorded status.
    pub status: Status,
    /// The epoch in which the job runs on this node.
    pub running: Option<u32>,
    /// Time for which the job has to lack an owner before this node starts it.
    pub wait: Duration,
    /// This node has the job's data, and so comes before the rank.
    pub is_local: bool,
}

impl<'a> Job<'a> {
    /// An open job that does not run here, and starts without a wait.
    #[must_use]
    pub const fn new(id: &'a str, owner: Owner<'a>) -> Self {
        Self { id, owner, status: Status::Open, running: None, wait: Duration::ZERO, is_local: false }
    }
}

/// The reason why a job lacks an owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No owner of the job is recorded.
    Unowned,
    /// The owner's heartbeats have stopped, or its link was closed. It may be alive.
    Suspicion,
    /// The owner is dead, has left, or has restarted.
    Death,
}

/// A decision about the job with an id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Run the job, and record the claim.
    Start {
        /// The job.
        id: String,
        /// The epoch of the claim.
        epoch: u32,
        /// Why the job is free.
        cause: Cause,
    },
    /// The job is no longer this node's. Stop it without ending it.
    Replaced {
        /// The job.
        id: String,
    },
    /// Another node has, or may have, believed this one dead. Repeat the claim wherever it is recorded.
    Renew {
        /// The job.
        id: String,
    },
    /// This node drains. Offer the job to a successor, which claims it in the next epoch.
    HandOver {
        /// The job.
        id: String,
        /// The successor.
        to: MemberId,
    },
    /// Inform the owner that this node has [released](crate::Jobs::released) the job.
    Notify {
        /// The job.
        id: String,
        /// Its owner.
        to: MemberId,
    },
}

impl Effect {
    /// The id of the job, if this is a start.
    #[must_use]
    pub fn started(self) -> Option<String> {
        match self {
            Self::Start { id, .. } => Some(id),
            _ => None,
        }
    }
}
