//! Settings of a node's rooms and services.

use starling_egress::EgressConfig;
use starling_objects::ObjectsConfig;
use starling_room_logic::RoomsConfig;
use starling_storage::StorageConfig;

/// Configuration of [`crate::Rooms`].
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// Settings of the rooms.
    pub rooms: RoomsConfig,
    /// Settings of the egress service.
    pub egress: EgressConfig,
    /// Settings of the object storage.
    pub storage: StorageConfig,
    /// Limits and retention of recordings, chat files and reports.
    pub objects: ObjectsConfig,
}

impl From<RoomsConfig> for NodeConfig {
    /// A node that stores neither objects nor recordings.
    fn from(rooms: RoomsConfig) -> Self {
        Self {
            rooms,
            egress: EgressConfig::default(),
            storage: StorageConfig::default(),
            objects: ObjectsConfig::default(),
        }
    }
}
