//! The view of the cluster that this node publishes to the rest of the process.

use crate::member::{LinkState, Member, MemberId, MemberState, NodeId, NodeMetadata};
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// Longest round trip that deadlines allow for: that between opposite sides of the earth. A longer measurement shows a busy node, and
/// would only delay failovers.
pub const ROUND_TRIP_MAX: Duration = Duration::from_millis(300);

/// All members, including dead ones for a while. A new value is published on every change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct View {
    /// This node.
    pub me: MemberId,
    /// Increases when a member appears, ends, restarts, or changes its draining state; not when metadata or links
    /// change.
    pub generation: u64,
    /// One process of each node, by node id.
    pub members: BTreeMap<NodeId, Member>,
}

impl View {
    /// The view of a cluster whose members all serve, and are linked to `me`. It has no addresses.
    #[must_use]
    pub fn of_serving(me: MemberId, members: impl IntoIterator<Item = NodeMetadata>) -> Self {
        let member = |metadata: NodeMetadata| Member {
            id: metadata.member.clone(),
            address: SocketAddr::from(([0, 0, 0, 0], 0)),
            state: MemberState::Serving,
            link: if metadata.member == me { LinkState::Own } else { LinkState::Up },
            round_trip: Duration::ZERO,
            metadata: Some(metadata),
        };
        let members = members.into_iter().map(|it| (it.member.node_id.clone(), member(it))).collect();
        Self { me, generation: 1, members }
    }

    /// The member with this node id and boot id, if it is alive.
    #[must_use]
    pub fn alive(&self, id: &MemberId) -> Option<&Member> {
        self.members.get(&id.node_id).filter(|member| member.id == *id && member.is_alive())
    }

    /// Time by which a deadline grows for each exchange with this member, up to [`ROUND_TRIP_MAX`].
    #[must_use]
    pub fn round_trip(&self, id: &MemberId) -> Duration {
        self.alive(id).map_or(Duration::ZERO, |member| member.round_trip.min(ROUND_TRIP_MAX))
    }

    /// Like [`View::round_trip`], for the most distant living member.
    #[must_use]
    pub fn longest_round_trip(&self) -> Duration {
        self.living().map(|member| member.round_trip.min(ROUND_TRIP_MAX)).max().unwrap_or_default()
    }

    /// The region of a member's node; empty if it has none, or is unknown.
    #[must_use]
    pub fn region_of(&self, id: &MemberId) -> &str {
        self.members.get(&id.node_id).map_or("", Member::region)
    }

    /// The zone of a member's node; empty if it has none, or is unknown.
    #[must_use]
    pub fn zone_of(&self, id: &MemberId) -> &str {
        self.members.get(&id.node_id).map_or("", Member::zone)
    }

    /// Whether the nodes of both members are in the same zone, and so may fail together. Nodes without a zone share none.
    #[must_use]
    pub fn share_zone(&self, one: &MemberId, other: &MemberId) -> bool {
        let zone = self.zone_of(one);
        !zone.is_empty() && zone == self.zone_of(other)
    }

    /// Members that are alive.
    pub fn living(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|member| member.is_alive())
    }
}
