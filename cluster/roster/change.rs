//! Inputs and effects of the roster.

use crate::link::LinkEvent;
use crate::member::{MemberId, NodeId, NodeMetadata};
use crate::membership::MembershipChange;
use crate::node_metadata::MetadataTable;
use crate::view::View;
use std::net::SocketAddr;
use std::sync::Arc;

/// Input of the roster.
#[derive(Clone, Debug)]
pub enum Input {
    /// A membership change from foca.
    Membership(MembershipChange),
    /// The metadata of all nodes that chitchat has.
    Metadata(Arc<MetadataTable>),
    /// A link opened, went silent, or ended.
    Link(LinkEvent),
    /// This node's own metadata has changed.
    OwnMetadata(NodeMetadata),
    /// An operator removes a dead node from the view; ignored for a living one.
    Forget(NodeId),
    /// The time of [`super::Roster::next_deadline`] has come.
    Tick,
}

/// Work for the caller of the roster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Publish this view.
    View(Arc<View>),
    /// Keep links to exactly these members.
    WantLinks(Vec<(MemberId, SocketAddr)>),
    /// Let foca announce this node at this address: chitchat has a process there that foca does not have.
    Announce(SocketAddr),
    /// Let chitchat gossip with this address: a member's metadata is missing.
    GossipWith(SocketAddr),
    /// Report this process to foca as ended: its host refuses the link.
    DownHint(MemberId),
    /// Let foca suspect the member at this address, which has had no link for long.
    Suspect(SocketAddr),
    /// Ask the process at this address whether it has this node's id; it started before this one.
    AskEarlierProcess(SocketAddr),
    /// End this process: the node id belongs to the process at this address.
    NodeIdTaken(SocketAddr),
}
