//! Deliberate bugs of simulated nodes. An invariant has to detect each of them, which proves that the invariants work.

use std::str::FromStr;

/// A deliberate bug. The names are values of `--bug`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A host that lost its room continues to serve it.
    KeepsServing,
    /// Replica stores acknowledge changes without applying them.
    LosesAcknowledged,
    /// Hosts do not detect that a client is disconnected.
    KeepsGhosts,
    /// Nodes do not see that others drain.
    IgnoresDrain,
    /// Hosts accept epochs below those that they have served.
    AcceptsStaleEpoch,
    /// A room that starts from a replica gives its participants new sids.
    RenamesSessions,
    /// A room ends when another node is lost.
    DiesWithOthers,
    /// Responses to clients are held for ever.
    NeverAnswers,
    /// A host drops some reliable messages.
    SwallowsMessages,
    /// A host drops the first reliable message of each sender.
    SwallowsFirstMessage,
    /// A host drops all but the first two reliable messages of each sender, which leaves no gap.
    SwallowsLastMessages,
    /// A host sends reliable messages twice.
    DoublesMessages,
    /// A caller of the server API reports a room as missing if its host does not answer.
    SilenceMeansMissing,
    /// A caller of the server API repeats a change as a new call.
    RepeatsChanges,
    /// A subroom does not attach again after it has lost its root.
    AttachesOnce,
    /// A part takes a track from its first node for ever.
    KeepsSources,
    /// A checkpoint starts at the host's next SRTP index.
    ReusesIndices,
    /// A subroom that has closed stays at its node.
    KeepsSubrooms,
    /// No node takes the jobs of a dead one.
    LeavesOrphans,
    /// An owner that was replaced continues its job.
    KeepsReplacedJobs,
    /// An owner that was believed dead does not repeat its claim.
    NeverRenews,
    /// A node treats finished jobs as open.
    RestartsFinishedJobs,
    /// A node that stood still starts jobs from its old table.
    IgnoresStall,
    /// The smaller side of a partition takes jobs at once.
    MinorityTakesJobs,
    /// A draining node keeps its jobs.
    KeepsJobsInDrain,
}

impl Bug {
    /// The deliberate bugs of rooms.
    pub const OF_ROOMS: [Self; 18] = [
        Self::KeepsServing,
        Self::LosesAcknowledged,
        Self::KeepsGhosts,
        Self::IgnoresDrain,
        Self::AcceptsStaleEpoch,
        Self::RenamesSessions,
        Self::DiesWithOthers,
        Self::NeverAnswers,
        Self::SwallowsMessages,
        Self::SwallowsFirstMessage,
        Self::SwallowsLastMessages,
        Self::DoublesMessages,
        Self::SilenceMeansMissing,
        Self::RepeatsChanges,
        Self::AttachesOnce,
        Self::KeepsSources,
        Self::ReusesIndices,
        Self::KeepsSubrooms,
    ];

    /// The deliberate bugs of jobs.
    pub const OF_JOBS: [Self; 7] = [
        Self::LeavesOrphans,
        Self::KeepsReplacedJobs,
        Self::NeverRenews,
        Self::RestartsFinishedJobs,
        Self::IgnoresStall,
        Self::MinorityTakesJobs,
        Self::KeepsJobsInDrain,
    ];

    /// The name of the invariant that detects the bug.
    #[must_use]
    pub fn caught_by(self) -> &'static str {
        match self {
            Self::KeepsServing => "one host",
            Self::LosesAcknowledged => "acknowledged survives",
            Self::KeepsGhosts => "no ghosts",
            Self::IgnoresDrain => "right place",
            Self::AcceptsStaleEpoch => "epochs rise",
            Self::RenamesSessions => "same sids",
            Self::DiesWithOthers => "rooms outlive others",
            Self::NeverAnswers => "bounded",
            Self::SwallowsMessages | Self::SwallowsFirstMessage | Self::SwallowsLastMessages => "messages arrive",
            Self::DoublesMessages => "messages sent once",
            Self::SilenceMeansMissing => "true answers",
            Self::RepeatsChanges => "applied once",
            Self::AttachesOnce => "one room",
            Self::KeepsSources => "right sources",
            Self::ReusesIndices => "indices used once",
            Self::KeepsSubrooms => "parts end",
            Self::LeavesOrphans => "jobs get an owner",
            Self::KeepsReplacedJobs => "one owner",
            Self::NeverRenews => "claims hold",
            Self::RestartsFinishedJobs | Self::IgnoresStall => "finished jobs stay finished",
            Self::MinorityTakesJobs => "minorities wait",
            Self::KeepsJobsInDrain => "drains end",
        }
    }

    /// Whether the bug has an effect only in rooms with subrooms.
    #[must_use]
    pub fn needs_subrooms(self) -> bool {
        matches!(self, Self::AttachesOnce | Self::KeepsSources | Self::ReusesIndices | Self::KeepsSubrooms)
    }
}

impl FromStr for Bug {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let all = [&Self::OF_ROOMS[..], &Self::OF_JOBS].concat();
        let found = all.iter().copied().find(|bug| format!("{bug:?}") == name);
        found.ok_or_else(|| format!("no such bug; there are {all:?}"))
    }
}
