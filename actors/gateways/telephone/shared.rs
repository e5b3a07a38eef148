//! The tables and the cluster, for the API and the gateway.

use crate::call_table::{CallEntry, CallTable};
use crate::routing::Routing;
use parking_lot::Mutex;
use starling_cluster::member::MemberId;
use starling_jobs::Reach;
use starling_node::Rooms;
use starling_tables::Registry;
use std::sync::Arc;
use tokio::runtime::Handle;

/// The parts that the API and the gateway share.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) me: MemberId,
    pub(crate) rooms: Rooms,
    pub(crate) routing: Routing,
    pub(crate) calls: Arc<Registry<CallTable>>,
    /// The threads of the control plane.
    pub(crate) control: Handle,
    pub(crate) counting: Mutex<()>,
}

impl Shared {
    pub(crate) fn reach(&self) -> Reach {
        self.rooms.node().reach.get()
    }

    /// Changes the table here at once, and at the other nodes without waiting for them.
    pub(crate) fn publish(self: &Arc<Self>, entry: CallEntry) {
        self.calls.merge(vec![entry.clone()]);
        let shared = Arc::clone(self);
        self.control.spawn(async move { shared.calls.publish(entry).await });
    }
}
