//! Faults that keep clients from using a node which is alive for the other nodes.

use serde::{Deserialize, Serialize};

/// Reason why clients cannot use a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// The node's public address has stopped answering.
    Unreachable,
    /// The node's public address has never answered.
    WrongAddress,
    /// The node's public link loses many packets.
    PacketLoss,
    /// A media worker does not answer.
    StuckMedia,
    /// The node's clock differs from those of the other nodes.
    WrongClock,
    /// The process cannot open further connections.
    NoDescriptors,
    /// The node has lost all other nodes, and its clients have moved to them.
    Isolated,
    /// A fault that only a later version has.
    #[serde(other)]
    Unknown,
}

impl Fault {
    /// The faults that this version detects.
    pub const ALL: [Self; 7] = [
        Self::Unreachable,
        Self::WrongAddress,
        Self::PacketLoss,
        Self::StuckMedia,
        Self::WrongClock,
        Self::NoDescriptors,
        Self::Isolated,
    ];

    /// Name in gossip, metrics and the admin API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::WrongAddress => "wrong_address",
            Self::PacketLoss => "packet_loss",
            Self::StuckMedia => "stuck_media",
            Self::WrongClock => "wrong_clock",
            Self::NoDescriptors => "no_descriptors",
            Self::Isolated => "isolated",
            Self::Unknown => "unknown",
        }
    }
}

/// A node's own judgement of whether clients can use it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The node's fault, if it has one.
    pub fault: Option<Fault>,
    /// The node drains because of its fault, and for no other reason. It will serve again by itself.
    pub is_out_of_service: bool,
}
