//! The parts of a node that the agent service uses.

use starling_room_logic::RoomsConfig;
use starling_rooms::LocalRooms;
use starling_runtime::ThisNode;
use std::sync::Arc;

/// The arguments of the service, which its actor and its tasks share.
#[derive(Debug)]
pub(crate) struct Dependencies {
    pub(crate) config: Arc<RoomsConfig>,
    pub(crate) node: ThisNode,
    pub(crate) rooms: Arc<LocalRooms>,
}
