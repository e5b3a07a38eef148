//! Routes between the workers of a node. Each worker claims the user name fragments and paths of its peers in the
//! [`RouteTable`]. A datagram that the kernel has delivered to another worker is *handed over*, once at most.

use super::ring::{Reader, Writer, ring};
use crate::id::Path;
use crate::worker::route_table::{Claim, Route, RouteKey, RouteTable};
use crate::worker::steering_program::Rank;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

/// Bytes of all rings to one worker: 100 ms at 160 Mbit/s.
const WORKER_BYTES: usize = 2 << 20;
/// Bytes of the smallest ring, which holds a key frame.
const RING_BYTES_MIN: usize = 128 << 10;
/// A ring has room for the addresses of one datagram for this many of its bytes.
const BYTES_PER_DATAGRAM: usize = 256;

/// Addresses of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Addresses {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
}

/// One worker's part in the routes. The default is that of a node's only worker, and does nothing.
#[derive(Debug, Default)]
pub(crate) struct WorkerRoutes {
    worker: usize,
    table: Option<Arc<RouteTable>>,
    /// The paths that this worker has claimed.
    paths: HashMap<Path, RouteKey>,
    /// By worker index, `None` for this worker.
    writers: Vec<Option<Writer<Addresses>>>,
    readers: Vec<Reader<Addresses>>,
    /// Holds the datagram that is read from a ring.
    pub(super) buffer: Vec<u8>,
    /// Workers (bits) that were not woken yet for new datagrams.
    to_wake: u64,
    needs_steering: bool,
}

impl WorkerRoutes {
    /// Connects all workers of a table, with a ring in each direction between every two.
    pub(crate) fn for_workers(table: &Arc<RouteTable>) -> Vec<Self> {
        let workers = table.workers();
        let new = |worker| Self { worker, table: (workers > 1).then(|| Arc::clone(table)), ..Self::default() };
        let mut all: Vec<Self> = (0..workers).map(new).collect();
        let bytes = (WORKER_BYTES / workers.saturating_sub(1).max(1)).max(RING_BYTES_MIN);
        for (from, to) in (0..workers).flat_map(|from| (0..workers).map(move |to| (from, to))) {
            let (writer, reader) = (from != to).then(|| ring(bytes / BYTES_PER_DATAGRAM, bytes)).unzip();
            all[from].writers.push(writer);
            all[to].readers.extend(reader);
        }

        all
    }

    pub(super) fn claim_ufrag(&self, now: Instant, ufrag: &[u8]) {
        if let Some(table) = &self.table {
            let route = Route { worker: self.worker, rank: Rank::Spare, protected_until: None };
            table.claim(now, table.ufrag_key(ufrag), route);
        }
    }

    pub(super) fn remove_ufrag(&self, ufrag: &[u8]) {
        if let Some(table) = &self.table {
            table.remove(table.ufrag_key(ufrag), self.worker);
        }
    }

    /// Claims a UDP path, or renews the claim. Returns `false` if a peer of another worker uses the path.
    pub(super) fn claim_path(
        &mut self,
        now: Instant,
        path: Path,
        local: SocketAddr,
        rank: Rank,
        protected_until: Option<Instant>,
    ) -> bool {
        let Some(table) = &self.table else { return true };
        let key = table.path_key(local, path.remote());
        let claim = table.claim(now, key, Route { worker: self.worker, rank, protected_until });
        if claim == Claim::Refused {
            return false;
        }

        // A socket's index gets another address when the machine has lost the former one.
        if let Some(former) = self.paths.insert(path, key).filter(|former| *former != key) {
            table.remove(former, self.worker);
        }
        self.needs_steering |= claim == Claim::NeedsSteering;
        true
    }

    /// Lets other workers claim a path, which leads to this one until then.
    pub(super) fn release_path(&self, path: Path) {
        if let (Some(table), Some(key)) = (&self.table, self.paths.get(&path)) {
            table.release(*key, self.worker);
        }
    }

    pub(super) fn remove_path(&mut self, path: Path) {
        if let (Some(table), Some(key)) = (&self.table, self.paths.remove(&path)) {
            table.remove(key, self.worker);
        }
    }

    /// Returns the other worker that has to process a datagram: by the user name fragment in ICE checks, and by the path
    /// otherwise.
    pub(super) fn find(&self, ufrag: Option<&[u8]>, addresses: Addresses) -> Option<usize> {
        let table = self.table.as_ref()?;
        let worker = match ufrag {
            Some(ufrag) => table.worker_of_ufrag(ufrag),
            None => table.find(table.path_key(addresses.local, addresses.remote)),
        };
        worker.filter(|worker| *worker != self.worker)
    }

    /// Queues a datagram for another worker. Returns `false` if its ring is full.
    pub(super) fn hand_over(&mut self, worker: usize, addresses: Addresses, datagram: &[u8]) -> bool {
        let Some(Some(writer)) = self.writers.get_mut(worker) else { return false };
        self.to_wake |= 1 << worker;
        writer.push(addresses, &[datagram])
    }

    /// Returns the first ring from `start` on that has datagrams for this worker.
    pub(super) fn next_ring(&self, start: usize) -> Option<usize> {
        (start..self.readers.len()).find(|ring| !self.readers[*ring].is_empty())
    }

    pub(super) fn pop(&mut self, ring: usize, datagram: &mut Vec<u8>) -> Option<Addresses> {
        self.readers[ring].pop(datagram)
    }

    /// Returns the next worker that has new datagrams in its ring.
    pub(super) fn poll_worker_to_wake(&mut self) -> Option<usize> {
        let worker = (self.to_wake != 0).then(|| self.to_wake.trailing_zeros())?;
        self.to_wake &= !(1 << worker);
        Some(worker as usize)
    }

    /// Whether a claim since the last call has outdated the kernel's steering program.
    pub(super) fn take_needs_steering(&mut self) -> bool {
        std::mem::take(&mut self.needs_steering)
    }

    /// Keeps the rings after a panic, and removes all claims.
    pub(super) fn reset_after_panic(self) -> Self {
        if let Some(table) = &self.table {
            table.remove_worker(self.worker);
        }
        Self { paths: HashMap::new(), ..self }
    }
}
