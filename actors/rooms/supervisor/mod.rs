//! The parent of all room and participant actors of this node.

pub(crate) mod actor;
mod documents;
pub(crate) mod message;
pub(crate) mod state;
