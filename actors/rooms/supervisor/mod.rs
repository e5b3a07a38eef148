//! The parent of all room and participant actors of this node.

pub(crate) mod actor;
pub(crate) mod message;
pub(crate) mod state;
