//! The result of a rebalance or of its preview, for operators.

use crate::balance::plan::Move;
use crate::balance::survey::{Region, share};
use crate::cost::Cost;
use crate::effect::MoveRefusal;
use crate::limits::{OVERLOAD_MEMORY, REBALANCE_AFTER, REBALANCE_COOLDOWN};
use starling_cluster_types::member::{MemberId, NodeMetadata};
use starling_protocol::RoomName;

/// The result of a rebalance or of its preview.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalanceReport {
    /// The difference between two nodes of a region above which loads are uneven, percent of capacity.
    pub limit_percent: u8,
    /// The reason why the loads are still uneven; `None` if they were even.
    pub waits: Option<BalanceWait>,
    /// The nodes that accept rooms.
    pub nodes: Vec<NodeShare>,
    /// The moves.
    pub moves: Vec<BalanceMove>,
}

/// The load of a node, percent of its capacity by the scarcer of CPU and egress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeShare {
    /// The node.
    pub node: MemberId,
    /// The measured load before the moves.
    pub percent: u32,
    /// The expected load after them.
    pub percent_after: u32,
}

/// A move for balance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalanceMove {
    /// The room's name.
    pub room: RoomName,
    /// The number of participants.
    pub participants: u32,
    /// The source.
    pub from: MemberId,
    /// The target.
    pub to: MemberId,
    /// A client has to resume.
    pub is_noticed: bool,
    /// The reason why the move has failed.
    pub error: Option<MoveRefusal>,
}

/// The reason why no rooms move automatically, although the loads are uneven.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BalanceWait {
    /// The operator has turned it off.
    #[error("automatic rebalancing is off, because cluster.rebalance_percent is 0")]
    Off,
    /// The difference may be a short peak.
    #[error("rooms move once the difference has lasted {} s", REBALANCE_AFTER.as_secs())]
    Observing,
    /// The loads do not show the last moves yet.
    #[error("rooms have just moved, and the new loads are being measured")]
    Settling,
    /// Only resting rooms would help.
    #[error("the rooms that would help have moved in the last {} minutes", REBALANCE_COOLDOWN.as_secs() / 60)]
    Resting,
    /// Only pinned rooms would help.
    #[error("the rooms that would help have a WHIP or WHEP stream, which cannot follow them")]
    Pinned,
    /// A loaded node has not listed its rooms.
    #[error("{} does not list its rooms; it may be busy", .0.node_id)]
    Silent(MemberId),
    /// The least loaded node may have less capacity than it declares.
    #[error("{} was overloaded in the last {} minutes", .0.node_id, OVERLOAD_MEMORY.as_secs() / 60)]
    Overloaded(MemberId),
    /// No room helps.
    #[error("no move would help: the rooms are too large, or other work causes the load")]
    NoRoom,
}

/// The shares of the nodes before and after the moves.
pub(super) fn shares(regions: &[Region<'_>], moves: &[Move]) -> Vec<NodeShare> {
    let percent = |share: f64| (share * 100.0).round() as u32;
    let node_share = |node: &&NodeMetadata| {
        let total = |side: fn(&Move) -> &MemberId| {
            let moved = moves.iter().filter(|planned| *side(planned) == node.member);
            moved.map(|planned| planned.room.cost()).fold(Cost::default(), Cost::plus)
        };
        let after = Cost::measured(&node.load).plus(total(|it| &it.to)).minus(total(|it| &it.from));
        NodeShare {
            node: node.member.clone(),
            percent: percent(share(node)),
            percent_after: percent(after.utilisation(&node.capacity)),
        }
    };
    regions.iter().flat_map(|region| &region.nodes).map(node_share).collect()
}

impl From<Move> for BalanceMove {
    fn from(Move { room, from, to }: Move) -> Self {
        Self { room: room.room, participants: room.participants, from, to, is_noticed: room.is_noticed, error: None }
    }
}
