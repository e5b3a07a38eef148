//! The view of the cluster that this node publishes to the rest of the process.

use crate::member::{Member, MemberId, NodeId};
use serde::Serialize;
use std::collections::BTreeMap;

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
    /// The member with this node id and boot id, if it is alive.
    #[must_use]
    pub fn alive(&self, id: &MemberId) -> Option<&Member> {
        self.members.get(&id.node_id).filter(|member| member.id == *id && member.is_alive())
    }

    /// Members that are alive.
    pub fn living(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|member| member.is_alive())
    }
}
