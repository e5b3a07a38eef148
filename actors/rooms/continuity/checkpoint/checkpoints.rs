//! Checkpoints that this node stores as a standby, and its decisions as a witness.

use parking_lot::{Mutex, MutexGuard};
use starling_cluster::member::MemberId;
use starling_media::codec::IceCredentials;
use starling_room_logic::{CheckpointStore, Side, Witness};
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use std::sync::Arc;

/// A session's checkpoint at the standby.
#[derive(Debug)]
pub(crate) struct StoredCheckpoint {
    pub encoded: Blob,
    /// The media workers answer the client's ICE checks for as long as these live.
    pub _credentials: Vec<Arc<IceCredentials>>,
}

/// The checkpoints that this node stores, and its decisions as witness.
#[derive(Debug, Default)]
pub(crate) struct Checkpoints {
    pub(crate) store: Mutex<CheckpointStore<StoredCheckpoint>>,
    pub(crate) witness: Mutex<Witness>,
}

impl Checkpoints {
    /// The lock needs no poisoning: the store is consistent after every statement that could panic.
    pub(crate) fn store(&self) -> MutexGuard<'_, CheckpointStore<StoredCheckpoint>> {
        self.store.lock()
    }

    pub(crate) fn decide(&self, host: MemberId, term: u64, side: Side) -> Option<Side> {
        let mut witness = self.witness.lock();
        witness.decide(host, term, side, clock::now())
    }

    pub(crate) fn change<T>(&self, act: impl FnOnce(&mut CheckpointStore<StoredCheckpoint>) -> T) -> T {
        let mut store = self.store();
        let result = act(&mut store);
        metrics::gauge!("starling_spares_kept").set(store.sessions() as f64);
        result
    }
}
