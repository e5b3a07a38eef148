//! Violations of the invariants that the simulation checks at every step and at the end.

/// A violated invariant, with the details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokenInvariant {
    /// Two hosts served a room under one epoch.
    TwoHostsOneEpoch(String),
    /// After healing, clients and rooms did not converge in time.
    NotConverged(String),
    /// A host started a room under an epoch that was not above the earlier ones.
    EpochLowered(String),
    /// A room was placed on a node that accepts none.
    WrongPlace(String),
    /// A migration froze a room for too long, served an incomplete replica, or left something behind.
    Move(String),
    /// A draining node kept a room or a job that another node could take.
    NotDrained(String),
    /// A room was not placed although a node had capacity.
    NotPlaced(String),
    /// Two nodes still served a room long after healing.
    TwoHosts(String),
    /// A change that a standby had acknowledged is lost.
    AcknowledgedLost(String),
    /// A participant returned with another sid.
    SidChanged(String),
    /// A room has a session without a client, or a client without a session.
    Ghost(String),
    /// A room with participants ended.
    Killed(String),
    /// A participant missed a reliable message.
    MessageLost(String),
    /// A host sent a client a message that it had sent before, or that the client had reported.
    MessageRepeated(String),
    /// Too many responses wait.
    Unbounded(String),
    /// A room moved for balance before it had rested.
    PingPong(String),
    /// The server API reported an existing room as missing.
    FalseAnswer(String),
    /// A change of the server API was applied more than once.
    AppliedTwice(String),
    /// The autoscaler removed a node that was needed, oscillated, or missed the policy's size.
    WrongSize(String),
    /// The parts of a room, or their clients, ended with different participants.
    PartsDiffer(String),
    /// A client lacks a track, or its part takes the track from the wrong node.
    WrongSource(String),
    /// A root or subroom outlasted its participants.
    PartRemains(String),
    /// An SRTP index encrypted two packets.
    IndexReused(String),
    /// A job had no owner long after healing.
    NoOwner(String),
    /// Two connected nodes ran a job for too long.
    TwoOwners(String),
    /// A node started a job whose end it could have received.
    FinishedJobStarted(String),
    /// A job ran, but the table or the provider did not show its owner.
    ClaimLost(String),
    /// A node on the smaller side of a partition took a job from the larger one.
    MinorityTookJob(String),
}

impl BrokenInvariant {
    /// The name of the invariant.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::TwoHostsOneEpoch(_) => "one host per epoch",
            Self::NotConverged(_) => "together in time",
            Self::EpochLowered(_) => "epochs rise",
            Self::WrongPlace(_) => "right place",
            Self::Move(_) => "moves end well",
            Self::NotDrained(_) => "drains end",
            Self::NotPlaced(_) => "rooms get a place",
            Self::TwoHosts(_) => "one host",
            Self::AcknowledgedLost(_) => "acknowledged survives",
            Self::SidChanged(_) => "same sids",
            Self::Ghost(_) => "no ghosts",
            Self::Killed(_) => "rooms outlive others",
            Self::MessageLost(_) => "messages arrive",
            Self::MessageRepeated(_) => "messages sent once",
            Self::Unbounded(_) => "bounded",
            Self::PingPong(_) => "no ping-pong",
            Self::FalseAnswer(_) => "true answers",
            Self::AppliedTwice(_) => "applied once",
            Self::WrongSize(_) => "right size",
            Self::PartsDiffer(_) => "one room",
            Self::WrongSource(_) => "right sources",
            Self::PartRemains(_) => "parts end",
            Self::IndexReused(_) => "indices used once",
            Self::NoOwner(_) => "jobs get an owner",
            Self::TwoOwners(_) => "one owner",
            Self::FinishedJobStarted(_) => "finished jobs stay finished",
            Self::ClaimLost(_) => "claims hold",
            Self::MinorityTookJob(_) => "minorities wait",
        }
    }
}

/// A violated invariant and its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Virtual time, milliseconds.
    pub at_ms: u64,
    /// The invariant.
    pub broken: BrokenInvariant,
    /// The events before it, if the plan requested them.
    pub story: Vec<String>,
}

impl std::fmt::Display for Violation {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "after {} ms, {}: {:?}", self.at_ms, self.broken.name(), self.broken)
    }
}
