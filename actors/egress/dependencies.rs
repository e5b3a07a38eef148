//! The parts of a node that the egress service uses.

use starling_cluster::member::{MemberId, RecordingLoad};
use starling_cluster::messaging::ClusterHandle;
use starling_objects::Objects;
use starling_rooms::LocalRooms;
use starling_runtime::ThisNode;
use starling_runtime::journal::Journal;
use starling_runtime::live_setting::LiveSetting;
use starling_runtime::reach::SharedReach;
use starling_storage::Storage;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use tokio::sync::watch;

/// The arguments of the service, and its counters, which all of its actors and tasks share.
#[derive(Debug)]
pub(crate) struct Dependencies {
    pub(crate) me: MemberId,
    pub(crate) cluster: Arc<dyn ClusterHandle>,
    pub(crate) reach: Arc<SharedReach>,
    pub(crate) journal: Arc<Journal>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) objects: Arc<Objects>,
    pub(crate) rooms: Arc<LocalRooms>,
    pub(crate) webhook_urls: LiveSetting<Vec<String>>,
    /// Recording load of this node, as the service has last reported it.
    pub(crate) load: watch::Sender<RecordingLoad>,
    /// Recorders that have failed, by a panic or an error.
    pub(crate) failed_recorders: AtomicU64,
}

impl Dependencies {
    pub(crate) fn new(
        node: ThisNode,
        objects: Arc<Objects>,
        rooms: Arc<LocalRooms>,
        webhook_urls: LiveSetting<Vec<String>>,
    ) -> Self {
        let ThisNode { me, cluster, reach, journal } = node;
        let storage = Arc::clone(&objects.storage);
        let load = watch::Sender::default();
        Self {
            me,
            cluster,
            reach,
            journal,
            storage,
            objects,
            rooms,
            webhook_urls,
            load,
            failed_recorders: AtomicU64::new(0),
        }
    }
}
