//! The entries into the trunks of a worker: commands, datagrams and timers.

use super::incoming::Incoming;
use super::link::Link;
use super::outgoing::Outgoing;
use crate::id::{Path, TrackKey};
use crate::trunk::cipher::{Address, Direction};
use crate::trunk::{TrunkCommand, TrunkSnapshot, TrunkTable};
use crate::worker::arena::SendArena;
use crate::worker::core::state::WorkerCore;
use crate::worker::core::worker_routes::Addresses;
use crate::worker::steering_program::Rank;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval of the timers of all trunks, while media cross and otherwise.
const BUSY_TICK: Duration = Duration::from_millis(10);
const IDLE_TICK: Duration = Duration::from_millis(100);
/// Interval at which interests expire and the claims of paths are renewed.
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

impl WorkerCore {
    pub(crate) fn handle_trunk_command(&mut self, now: Instant, command: TrunkCommand, arena: &mut SendArena) {
        let trunks = &mut self.cascade.trunks;
        match command {
            // A trunk that is open keeps its counters, so that no nonce is used again.
            TrunkCommand::OpenIncoming { trunk, keys } => {
                let incoming = trunks.incoming.entry(trunk).or_insert_with(|| Incoming::new(now, trunk, &keys));
                let routes = trunks.table.routes.iter().filter(|(_, route)| route.trunk == trunk);
                incoming.changed.extend(routes.map(|(key, _)| key));
            }
            TrunkCommand::OpenOutgoing { trunk, keys, remote_worker } => {
                let outgoing = trunks.outgoing.entry(trunk).or_insert_with(|| Outgoing::new(now, trunk, &keys));
                outgoing.link.to.worker = remote_worker;
            }
            TrunkCommand::Connect { trunk, remote_worker, addresses } => {
                if let Some(incoming) = trunks.incoming.get_mut(&trunk) {
                    incoming.link.to.worker = remote_worker;
                    incoming.addresses = addresses;
                }
            }
            TrunkCommand::SetTable(table) => self.set_trunk_table(now, table, arena),
            TrunkCommand::Report(reply) => return drop(reply.send(self.trunk_snapshots(now))),
        }

        let trunks = &mut self.cascade.trunks;
        trunks.ticks = (!trunks.incoming.is_empty() || !trunks.outgoing.is_empty()).then_some((now, now));
    }

    fn set_trunk_table(&mut self, now: Instant, table: Arc<TrunkTable>, arena: &mut SendArena) {
        // Waiting packets refer to sources that a route may replace.
        self.forward_now(now, arena);
        let trunks = &mut self.cascade.trunks;
        let before = std::mem::replace(&mut trunks.table, Arc::clone(&table));
        let differs = |key: &&TrackKey| before.routes.get(key) != table.routes.get(key);
        let mut changed: BTreeSet<TrackKey> =
            before.routes.keys().chain(table.routes.keys()).filter(differs).copied().collect();
        let mut paths = Vec::new();
        for (_, incoming) in trunks.incoming.extract_if(.., |trunk, _| !table.open.contains(trunk)) {
            paths.extend(incoming.link.path);
        }

        for (_, outgoing) in trunks.outgoing.extract_if(.., |trunk, _| !table.open.contains(trunk)) {
            paths.extend(outgoing.link.path);
            changed.extend(outgoing.served.keys());
        }

        paths.into_iter().for_each(|path| self.drop_path_route(path));
        for key in changed {
            self.apply_route(now, key);
            self.serve_track(now, key, arena);
        }
    }

    /// Processes a datagram that looks like one of a trunk. Nothing is answered unless it is authentic.
    pub(crate) fn handle_trunk_datagram(
        &mut self,
        now: Instant,
        to: Address,
        path: Path,
        may_hand_over: bool,
        datagram: &mut [u8],
        arena: &mut SendArena,
    ) {
        let is_accepted = match path {
            Path::Tcp { .. } => false,
            Path::Udp { socket, remote } if usize::from(to.worker) != self.cascade.worker => {
                let is_known = may_hand_over && self.cascade.trunks.table.open.contains(&to.trunk);
                let local = if is_known { arena.sockets.local_of(socket) } else { None };
                let is_handed = local.is_some_and(|local| {
                    self.routes.hand_over(to.worker.into(), Addresses { local, remote }, datagram)
                });
                self.counters.datagrams_handed_over += u64::from(is_handed);
                is_handed
            }
            Path::Udp { .. } => match to.direction {
                Direction::ToReceiver => self.receive_from_trunk(now, to.trunk, path, datagram).is_some(),
                Direction::ToSender => self.receive_requests(now, to.trunk, path, datagram, arena).is_some(),
            },
        };
        self.counters.datagrams_refused += u64::from(!is_accepted);
    }

    /// Sends what is due on all trunks.
    pub(crate) fn tick_trunks(&mut self, now: Instant, arena: &mut SendArena) {
        let trunks = &mut self.cascade.trunks;
        let Some((_, next)) = trunks.ticks.filter(|(_, next)| trunks.is_urgent || *next <= now) else { return };
        if trunks.sweep_at.is_none_or(|at| at <= now) {
            trunks.sweep_at = Some(now + SWEEP_INTERVAL);
            self.drop_sent_resume_points();
            self.expire_trunk_interests(now, arena);
            self.claim_trunk_paths(now, arena);
        }

        let is_busy = self.tick_incoming(now, arena) | self.tick_outgoing(now, next <= now, arena);
        let due = now + if is_busy { BUSY_TICK } else { IDLE_TICK };
        let trunks = &mut self.cascade.trunks;
        trunks.ticks = Some((now, if next <= now { due } else { due.min(next) }));
        trunks.is_urgent = false;
    }

    /// Removes the resume points that all other workers have been sent. Those for a trunk leave with its next request.
    fn drop_sent_resume_points(&mut self) {
        let others = &self.cascade.other_workers;
        let trunks = &mut self.cascade.trunks;
        let is_waiting = |key: &TrackKey| others.iter().flatten().any(|other| other.resumed.contains(key));
        trunks.resume.retain(|key, _| trunks.table.routes.contains_key(key) || is_waiting(key));
    }

    /// Has the kernel deliver the trunks' datagrams to this worker at a shared port.
    fn claim_trunk_paths(&mut self, now: Instant, arena: &SendArena) {
        let trunks = &self.cascade.trunks;
        let links = trunks.incoming.values().map(|end| &end.link).chain(trunks.outgoing.values().map(|end| &end.link));
        for path in links.filter_map(|link: &Link| link.path) {
            if let Path::Udp { socket, .. } = path
                && let Some(local) = arena.sockets.local_of(socket)
            {
                self.routes.claim_path(now, path, local, Rank::Publisher, None);
            }
        }
    }

    fn trunk_snapshots(&self, now: Instant) -> Vec<TrunkSnapshot> {
        let trunks = &self.cascade.trunks;
        let incoming = trunks.incoming.values().map(|end| (&end.link, self.incoming_traffic(now, end)));
        let outgoing = trunks.outgoing.values().map(|end| (&end.link, self.outgoing_traffic(now, end)));
        let snapshots = incoming.chain(outgoing).map(|(link, mut traffic)| {
            traffic.packets = link.packets;
            traffic.bytes = link.bytes;
            traffic.bps = link.bps;
            traffic.lost = traffic.repaired.saturating_add(traffic.unrepaired);
            TrunkSnapshot { trunk: link.to.trunk, is_up: link.is_up(now), round_trip: link.round_trip, traffic }
        });
        snapshots.collect()
    }
}
