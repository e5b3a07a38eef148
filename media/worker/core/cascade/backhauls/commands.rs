//! The entries into the backhauls of a worker: commands, datagrams and timers.

use super::incoming::Incoming;
use super::link::Link;
use super::outgoing::Outgoing;
use crate::backhaul::cipher::{Address, Direction};
use crate::backhaul::{BackhaulCommand, BackhaulSnapshot, BackhaulTable};
use crate::id::{Path, TrackKey};
use crate::worker::arena::SendArena;
use crate::worker::core::state::WorkerCore;
use crate::worker::core::worker_routes::Addresses;
use crate::worker::steering_program::Rank;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval of the timers of all backhauls, while media cross and otherwise.
const BUSY_TICK: Duration = Duration::from_millis(10);
const IDLE_TICK: Duration = Duration::from_millis(100);
/// Interval at which interests expire and the claims of paths are renewed.
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

impl WorkerCore {
    pub(crate) fn handle_backhaul_command(&mut self, now: Instant, command: BackhaulCommand, arena: &mut SendArena) {
        let backhauls = &mut self.cascade.backhauls;
        match command {
            // A backhaul that is open keeps its counters, so that no nonce is used again.
            BackhaulCommand::OpenIncoming { backhaul, keys } => {
                let incoming =
                    backhauls.incoming.entry(backhaul).or_insert_with(|| Incoming::new(now, backhaul, &keys));
                let routes = backhauls.table.routes.iter().filter(|(_, route)| route.backhaul == backhaul);
                incoming.changed.extend(routes.map(|(key, _)| key));
            }
            BackhaulCommand::OpenOutgoing { backhaul, keys, remote_worker } => {
                let outgoing =
                    backhauls.outgoing.entry(backhaul).or_insert_with(|| Outgoing::new(now, backhaul, &keys));
                outgoing.link.to.worker = remote_worker;
            }
            BackhaulCommand::Connect { backhaul, remote_worker, addresses } => {
                if let Some(incoming) = backhauls.incoming.get_mut(&backhaul) {
                    incoming.link.to.worker = remote_worker;
                    incoming.addresses = addresses;
                }
            }
            BackhaulCommand::SetTable(table) => self.set_backhaul_table(now, table, arena),
            BackhaulCommand::Report(reply) => return drop(reply.send(self.backhaul_snapshots(now))),
        }

        let backhauls = &mut self.cascade.backhauls;
        backhauls.ticks = (!backhauls.incoming.is_empty() || !backhauls.outgoing.is_empty()).then_some((now, now));
    }

    fn set_backhaul_table(&mut self, now: Instant, table: Arc<BackhaulTable>, arena: &mut SendArena) {
        // Waiting packets refer to sources that a route may replace.
        self.forward_now(now, arena);
        let backhauls = &mut self.cascade.backhauls;
        let before = std::mem::replace(&mut backhauls.table, Arc::clone(&table));
        let differs = |key: &&TrackKey| before.routes.get(key) != table.routes.get(key);
        let mut changed: BTreeSet<TrackKey> =
            before.routes.keys().chain(table.routes.keys()).filter(differs).copied().collect();
        let mut paths = Vec::new();
        for (_, incoming) in backhauls.incoming.extract_if(.., |backhaul, _| !table.open.contains(backhaul)) {
            paths.extend(incoming.link.path);
        }

        for (_, outgoing) in backhauls.outgoing.extract_if(.., |backhaul, _| !table.open.contains(backhaul)) {
            paths.extend(outgoing.link.path);
            changed.extend(outgoing.served.keys());
        }

        paths.into_iter().for_each(|path| self.drop_path_route(path));
        for key in changed {
            self.apply_route(now, key);
            self.serve_track(now, key, arena);
        }
    }

    /// Processes a datagram that looks like one of a backhaul. Nothing is answered unless it is authentic.
    pub(crate) fn handle_backhaul_datagram(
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
                let is_known = may_hand_over && self.cascade.backhauls.table.open.contains(&to.backhaul);
                let local = if is_known { arena.sockets.local_of(socket) } else { None };
                let is_handed = local.is_some_and(|local| {
                    self.routes.hand_over(to.worker.into(), Addresses { local, remote }, datagram)
                });
                self.counters.datagrams_handed_over += u64::from(is_handed);
                is_handed
            }
            Path::Udp { .. } => match to.direction {
                Direction::ToReceiver => self.receive_from_backhaul(now, to.backhaul, path, datagram).is_some(),
                Direction::ToSender => self.receive_requests(now, to.backhaul, path, datagram, arena).is_some(),
            },
        };
        self.counters.datagrams_refused += u64::from(!is_accepted);
    }

    /// Sends what is due on all backhauls.
    pub(crate) fn tick_backhauls(&mut self, now: Instant, arena: &mut SendArena) {
        let backhauls = &mut self.cascade.backhauls;
        let Some((_, next)) = backhauls.ticks.filter(|(_, next)| backhauls.is_urgent || *next <= now) else { return };
        if backhauls.sweep_at.is_none_or(|at| at <= now) {
            backhauls.sweep_at = Some(now + SWEEP_INTERVAL);
            self.drop_sent_resume_points();
            self.expire_backhaul_interests(now, arena);
            self.claim_backhaul_paths(now, arena);
        }

        let is_busy = self.tick_incoming(now, arena) | self.tick_outgoing(now, next <= now, arena);
        let due = now + if is_busy { BUSY_TICK } else { IDLE_TICK };
        let backhauls = &mut self.cascade.backhauls;
        backhauls.ticks = Some((now, if next <= now { due } else { due.min(next) }));
        backhauls.is_urgent = false;
    }

    /// Removes the resume points that all other workers have been sent. Those for a backhaul leave with its next request.
    fn drop_sent_resume_points(&mut self) {
        let others = &self.cascade.other_workers;
        let backhauls = &mut self.cascade.backhauls;
        let is_waiting = |key: &TrackKey| others.iter().flatten().any(|other| other.resumed.contains(key));
        backhauls.resume.retain(|key, _| backhauls.table.routes.contains_key(key) || is_waiting(key));
    }

    /// Has the kernel deliver the backhauls' datagrams to this worker at a shared port.
    fn claim_backhaul_paths(&mut self, now: Instant, arena: &SendArena) {
        let backhauls = &self.cascade.backhauls;
        let links =
            backhauls.incoming.values().map(|end| &end.link).chain(backhauls.outgoing.values().map(|end| &end.link));
        for path in links.filter_map(|link: &Link| link.path) {
            if let Path::Udp { socket, .. } = path
                && let Some(local) = arena.sockets.local_of(socket)
            {
                self.routes.claim_path(now, path, local, Rank::Publisher, None);
            }
        }
    }

    fn backhaul_snapshots(&self, now: Instant) -> Vec<BackhaulSnapshot> {
        let backhauls = &self.cascade.backhauls;
        let incoming = backhauls.incoming.values().map(|end| (&end.link, self.incoming_traffic(now, end)));
        let outgoing = backhauls.outgoing.values().map(|end| (&end.link, self.outgoing_traffic(now, end)));
        let snapshots = incoming.chain(outgoing).map(|(link, mut traffic)| {
            traffic.packets = link.packets;
            traffic.bytes = link.bytes;
            traffic.bps = link.bps;
            traffic.lost = traffic.repaired.saturating_add(traffic.unrepaired);
            BackhaulSnapshot {
                backhaul: link.to.backhaul,
                is_up: link.is_up(now),
                round_trip: link.round_trip,
                traffic,
            }
        });
        snapshots.collect()
    }
}
