//! The peer of each path, on this worker and among all workers, and the datagrams that other workers hand over.

use super::state::WorkerCore;
use super::worker_routes::{Addresses, WorkerRoutes};
use crate::id::Path;
use crate::worker::arena::SendArena;
use crate::worker::steering_program::Rank;
use std::time::{Duration, Instant};

/// Time after the last authenticated packet during which a path stays with its peer. It covers the clients' interval of
/// consent checks (RFC 7675 §5.1: up to 6 s).
const PATH_BINDING_TIME: Duration = Duration::from_secs(6);
/// Datagrams read from one ring before other rings and the sockets are served.
const DATAGRAMS_PER_TURN: usize = 256;

impl WorkerCore {
    /// Connects this worker with the routes of the others.
    pub(crate) fn set_routes(&mut self, routes: WorkerRoutes) {
        self.routes = routes;
    }

    /// Whether the kernel's steering program has become outdated since the last call.
    pub(crate) fn poll_steering_update(&mut self) -> bool {
        self.routes.take_needs_steering()
    }

    /// Binds a path to a peer, or renews the binding, unless another peer of any worker has authenticated on it recently.
    /// Otherwise a participant could forge another one's source address and receive its datagrams.
    pub(super) fn bind_path(&mut self, now: Instant, index: usize, path: Path, arena: &SendArena) {
        if self.by_path.get(&path).is_some_and(|owner| *owner != index && self.is_in_use(now, *owner, path)) {
            return;
        }

        if let Some(Addresses { local, .. }) = udp_addresses(path, arena) {
            let peer = &self.peers[index];
            let rank = match (peer.transport.selected_path() == Some(path), peer.published.is_empty()) {
                (false, _) => Rank::Spare,
                (true, true) => Rank::Subscriber,
                (true, false) => Rank::Publisher,
            };
            if !self.routes.claim_path(now, path, local, rank, self.bound_until(index, path)) {
                return;
            }
        }

        if let Some(owner) = self.by_path.insert(path, index) {
            self.peers[owner].paths.retain(|bound| *bound != path);
        }
        self.peers[index].paths.push(path);
    }

    /// Leads a new path of a migrated peer to this worker, unless another peer uses it.
    pub(super) fn route_relayed_path(&mut self, now: Instant, path: Path, arena: &SendArena) {
        if let Some(Addresses { local, .. }) = udp_addresses(path, arena)
            && !self.by_path.contains_key(&path)
        {
            self.routes.claim_path(now, path, local, Rank::Spare, None);
        }
    }

    pub(super) fn unbind_path(&mut self, path: Path) {
        if let Some(owner) = self.by_path.remove(&path) {
            self.peers[owner].paths.retain(|bound| *bound != path);
            self.drop_path_route(path);
        }
    }

    fn bound_until(&self, index: usize, path: Path) -> Option<Instant> {
        Some(self.peers.get(index)?.transport.last_received_on(path)? + PATH_BINDING_TIME)
    }

    fn is_in_use(&self, now: Instant, index: usize, path: Path) -> bool {
        self.bound_until(index, path).is_some_and(|until| now < until)
    }

    /// Removes the route of a path that no peer here has. That of a migrated peer stays as long as its datagrams are relayed.
    pub(super) fn drop_path_route(&mut self, path: Path) {
        match (self.by_path.contains_key(&path), self.migrated_peers.find(None, &path)) {
            (true, _) => {}
            (false, Some(_)) => self.routes.release_path(path),
            (false, None) => self.routes.remove_path(path),
        }
    }

    /// Removes the route of a user name fragment that neither a peer here nor a migrated one has.
    pub(super) fn drop_ufrag_route(&self, ufrag: &[u8]) {
        if !self.by_ufrag.contains_key(ufrag) && !self.migrated_peers.has_ufrag(ufrag) {
            self.routes.remove_ufrag(ufrag);
        }
    }

    /// Removes the routes of migrated peers whose relay has ended.
    pub(super) fn drop_migrated_routes(&mut self) {
        let (ufrags, paths) = self.migrated_peers.take_removed();
        ufrags.iter().for_each(|ufrag| self.drop_ufrag_route(ufrag));
        paths.into_iter().for_each(|path| self.drop_path_route(path));
    }

    /// Hands a datagram over if its peer is at another worker. Returns `false` otherwise.
    pub(super) fn hand_over(
        &mut self,
        now: Instant,
        ufrag: Option<&[u8]>,
        path: Path,
        datagram: &[u8],
        arena: &SendArena,
    ) -> bool {
        let Some(addresses) = udp_addresses(path, arena) else { return false };
        let Some(worker) = self.routes.find(ufrag, addresses) else { return false };

        // A NAT has given the address of a silent peer to a new client, whose next datagrams must not go to that peer.
        if self.by_path.get(&path).is_some_and(|owner| !self.is_in_use(now, *owner, path)) {
            self.unbind_path(path);
        }

        if self.routes.hand_over(worker, addresses, datagram) {
            self.counters.datagrams_handed_over += 1;
        } else {
            self.counters.datagrams_refused += 1;
        }

        true
    }

    /// Processes a batch of datagrams from each worker that has handed some over. Returns whether more may be waiting.
    pub(crate) fn receive_handed_over(&mut self, now: Instant, arena: &mut SendArena) -> bool {
        let mut start = 0;
        let mut has_more = false;
        while let Some(ring) = self.routes.next_ring(start) {
            let mut datagram = std::mem::take(&mut self.routes.buffer);
            for _ in 0..DATAGRAMS_PER_TURN {
                let Some(Addresses { local, remote }) = self.routes.pop(ring, &mut datagram) else { break };
                self.handle_from_worker(now, local, remote, &mut datagram, arena);
            }
            self.routes.buffer = datagram;
            self.forward_due(now, arena);
            has_more |= self.routes.next_ring(ring) == Some(ring);
            start = ring + 1;
        }

        has_more
    }
}

fn udp_addresses(path: Path, arena: &SendArena) -> Option<Addresses> {
    let Path::Udp { socket, remote } = path else { return None };
    Some(Addresses { local: arena.sockets.local_of(socket)?, remote })
}
