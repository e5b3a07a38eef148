//! The services with jobs. One replicated table stands for the records of each.

use starling_cluster_types::member::MemberId;
use starling_jobs::{Job, Owner, Policy, Status, policy};
use std::time::Duration;

/// The only job of [`Service::Registrations`].
pub(super) const ACCOUNT: &str = "account";

/// A service whose jobs are simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the policies describe them")]
pub enum Service {
    Calls,
    Registrations,
    Meetings,
    Webhooks,
    Ingresses,
    Captures,
    Compositions,
    Streams,
    Transcripts,
}

/// A job in a node's table. The greater of two records wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Record {
    pub is_finished: bool,
    pub epoch: u32,
    pub owner: Option<MemberId>,
    pub version: u32,
    /// A successor could not continue the job, and has listed it as ended.
    pub is_abandoned: bool,
}

impl Service {
    pub(crate) const ALL: [Self; 9] = [
        Self::Calls,
        Self::Registrations,
        Self::Meetings,
        Self::Webhooks,
        Self::Ingresses,
        Self::Captures,
        Self::Compositions,
        Self::Streams,
        Self::Transcripts,
    ];

    pub(super) const fn policy(self) -> Policy {
        match self {
            Self::Calls => policy::CALLS,
            Self::Registrations => policy::REGISTRATIONS,
            Self::Meetings => policy::MEETINGS,
            Self::Webhooks => policy::WEBHOOKS,
            Self::Ingresses => policy::INGRESSES,
            Self::Captures => policy::CAPTURES,
            Self::Compositions => policy::COMPOSITIONS,
            Self::Streams => policy::TRANSCODING,
            Self::Transcripts => policy::TRANSCRIPTS,
        }
    }

    pub(super) const fn is_ranked(self) -> bool {
        matches!(self, Self::Registrations | Self::Meetings)
    }

    /// The wait of its jobs before a takeover, milliseconds.
    pub(super) const fn wait_ms(self) -> u64 {
        match self {
            Self::Captures => 30_000,
            Self::Webhooks => 10_000,
            Self::Transcripts | Self::Ingresses => 1_000,
            _ => 0,
        }
    }

    /// The share of takeovers that cannot continue the job.
    pub(super) const fn failure_rate(self) -> f64 {
        match self {
            Self::Calls => 0.2,
            Self::Ingresses => 1.0,
            _ => 0.0,
        }
    }

    pub(super) fn job<'a>(self, id: &'a str, record: &'a Record, running: Option<u32>) -> Job<'a> {
        let owner = match &record.owner {
            _ if self.is_ranked() => Owner::FirstInRank,
            Some(member) => Owner::Claim { epoch: record.epoch, member },
            None => Owner::Nobody,
        };
        let status = if record.has_ended() { Status::Ended } else { Status::Open };
        Job { status, running, wait: Duration::from_millis(self.wait_ms()), ..Job::new(id, owner) }
    }
}

impl Record {
    pub(super) const fn has_ended(&self) -> bool {
        self.is_finished || self.is_abandoned
    }
}
