//! The reasons for moves, and their way to the directory node.

/// Bits of a request's number below its cause.
const NUMBER_BITS: u32 = 56;

/// The reason for a move. The discriminants cross nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MoveCause {
    /// An operator requested it.
    Ordered = 0,
    /// The host drains.
    Drain = 1,
    /// The loads of the nodes differed for too long.
    Balance = 2,
    /// An operator requested a rebalance.
    OrderedBalance = 3,
    /// The host is overloaded.
    Overload = 4,
    /// The room joins another one, which forwards participants to it.
    Forwarding = 5,
}

impl MoveCause {
    const ALL: [Self; 6] =
        [Self::Ordered, Self::Drain, Self::Balance, Self::OrderedBalance, Self::Overload, Self::Forwarding];

    /// The number of a [`crate::MoveRequest`] with this cause in its highest byte. That message can have no further field, and nodes
    /// of every version forward and return its number unchanged.
    pub(super) fn mark(self, number: u64) -> u64 {
        (self as u64) << NUMBER_BITS | Self::unmark(number)
    }

    /// The number without its cause.
    pub(super) fn unmark(request: u64) -> u64 {
        request & ((1 << NUMBER_BITS) - 1)
    }

    /// The cause in the number of a request.
    pub(super) fn of(request: u64) -> Self {
        Self::ALL.into_iter().find(|cause| *cause as u64 == request >> NUMBER_BITS).unwrap_or(Self::Ordered)
    }
}

impl std::fmt::Display for MoveCause {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Ordered => "as ordered",
            Self::Drain => "its node drains",
            Self::Balance => "the loads of the nodes were uneven",
            Self::OrderedBalance => "an operator rebalanced the cluster",
            Self::Overload => "its node was overloaded",
            Self::Forwarding => "another room forwards participants to it",
        })
    }
}
