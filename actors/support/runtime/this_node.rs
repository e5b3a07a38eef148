//! A node's place in its cluster, which services receive when they start.

use crate::journal::Journal;
use crate::reach::SharedReach;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use std::sync::Arc;

/// This node in its cluster. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ThisNode {
    /// Id of this process of the node.
    pub me: MemberId,
    /// Members, and messaging with other nodes.
    pub cluster: Arc<dyn ClusterHandle>,
    /// Which nodes own jobs, and which are lost.
    pub reach: Arc<SharedReach>,
    /// Recent events for operators.
    pub journal: Arc<Journal>,
}

impl ThisNode {
    /// Starts to follow the members of a cluster.
    #[must_use]
    pub fn start(cluster: Arc<dyn ClusterHandle>) -> Self {
        let me = cluster.view().borrow().me.clone();
        let reach = SharedReach::start(cluster.view());
        let journal = Arc::new(Journal::new(me.node_id.clone()));
        Self { me, cluster, reach, journal }
    }
}
