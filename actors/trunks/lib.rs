//! Trunks: media between the workers of different nodes.

mod report;

pub use report::{TrunkReport, TrunkTraffic};

use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_media::id::{RoomKey, TrackKey};
use starling_media::worker::MediaPlane;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The trunks of one node.
#[derive(Debug)]
pub struct Trunks {}

impl Trunks {
    /// No trunks yet.
    #[must_use]
    pub fn new(_cluster: Arc<dyn ClusterHandle>, _media: MediaPlane) -> Self {
        Self {}
    }

    /// Replaces a room's list of tracks with the node of each publisher. Tracks of this node need no trunk.
    pub fn set_sources(&self, _room: RoomKey, _sources: BTreeMap<TrackKey, MemberId>) {}

    /// Removes the list of a room that has ended or left.
    pub fn remove_room(&self, _room: RoomKey) {}

    /// State of the trunks with each other node, at most a second old.
    #[must_use]
    pub fn reports(&self) -> Vec<TrunkReport> {
        Vec::new()
    }
}
