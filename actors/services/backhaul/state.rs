//! Decides which backhauls a node has: one from each node with a track that a room here names, and one to each node that asks.

use crate::message::Open;
use crate::report::BackhaulReport;
use crate::sources::Sources;
use starling_cluster::member::MemberId;
use starling_media::backhaul::{
    BackhaulId, BackhaulKeys, BackhaulRoute, BackhaulSnapshot, BackhaulTable, BackhaulTraffic,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Time for which a backhaul stays open after its last route.
const LINGER: Duration = Duration::from_secs(10);
/// Time for which a backhaul may be down before it is replaced. The other end may have lost its keys or changed its address.
const REOPEN_AFTER: Duration = Duration::from_secs(3);
/// Time after which a backhaul to a silent node is closed.
const ABANDON_AFTER: Duration = Duration::from_secs(30);

/// One end of a backhaul.
#[derive(Debug)]
struct End {
    backhaul: BackhaulId,
    opened_at: Instant,
    /// Time at which the backhaul was last up, or was opened.
    up_at: Instant,
    /// Whether the worker or the other node does not have the backhaul.
    is_lost: bool,
    snapshot: Option<BackhaulSnapshot>,
}

impl End {
    fn new(now: Instant, backhaul: BackhaulId) -> Self {
        Self { backhaul, opened_at: now, up_at: now, is_lost: false, snapshot: None }
    }
}

/// The backhauls with another node. Both are at one worker, because a shared port steers datagrams by their source address.
#[derive(Debug)]
struct Neighbour {
    worker: usize,
    incoming: Option<End>,
    outgoing: Option<End>,
    /// Last time at which a route led to the node.
    routed_at: Option<Instant>,
    /// Start of the time without an answer, and whether that has been logged.
    down: Option<(Instant, bool)>,
    /// Time at which a backhaul with the node was last up, or the first one was opened.
    heard_at: Instant,
}

impl Neighbour {
    fn ends(&self) -> impl Iterator<Item = &End> {
        self.incoming.iter().chain(&self.outgoing)
    }
}

/// Something that the shell has to do.
#[derive(Debug)]
pub(crate) enum Effect {
    /// Opens the receiving end here, and asks the node for the other one.
    Open(MemberId, Open),
    Close(MemberId, BackhaulId),
    /// Logs that a node with routes does not answer.
    Down(MemberId),
}

/// The backhauls and routes of one node.
#[derive(Debug)]
pub(crate) struct BackhaulsState {
    me: MemberId,
    workers: usize,
    pub(crate) sources: Sources,
    neighbours: BTreeMap<MemberId, Neighbour>,
}

impl BackhaulsState {
    pub(crate) fn new(me: MemberId, workers: usize) -> Self {
        Self { me, workers, sources: Sources::default(), neighbours: BTreeMap::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.neighbours.is_empty()
    }

    /// Returns the workers that have backhauls.
    pub(crate) fn workers(&self) -> BTreeSet<usize> {
        self.neighbours.values().map(|neighbour| neighbour.worker).collect()
    }

    fn neighbour(&mut self, now: Instant, node: &MemberId) -> &mut Neighbour {
        let load = |worker: &usize| self.neighbours.values().filter(|other| other.worker == *worker).count();
        let known = self.neighbours.get(node).map(|known| known.worker);
        // The last one of equals, because rooms fill the first workers first.
        let worker = known.or_else(|| (0..self.workers).rev().min_by_key(load)).unwrap_or(0);
        let new = Neighbour { worker, incoming: None, outgoing: None, routed_at: None, down: None, heard_at: now };
        self.neighbours.entry(node.clone()).or_insert(new)
    }

    fn has_backhaul(&self, backhaul: BackhaulId) -> bool {
        self.neighbours.values().flat_map(Neighbour::ends).any(|end| end.backhaul == backhaul)
    }

    /// Opens the backhauls that routes need, replaces broken ones, and closes those that are not needed.
    pub(crate) fn update(
        &mut self,
        now: Instant,
        is_alive: impl Fn(&MemberId) -> bool,
        mut generate: impl FnMut() -> (BackhaulId, BackhaulKeys),
    ) -> Vec<Effect> {
        let routed: BTreeSet<&MemberId> = self.sources.iter().map(|(_, node)| node).collect();
        let routed: BTreeSet<MemberId> = routed.into_iter().filter(|node| **node != self.me).cloned().collect();
        let mut effects = Vec::new();
        for node in &routed {
            let neighbour = self.neighbour(now, node);
            neighbour.routed_at = Some(now);
            let is_broken = |end: &End| is_alive(node) && (end.is_lost || now >= end.up_at + REOPEN_AFTER);
            let (since, is_logged) = neighbour.down.get_or_insert((now, false));
            if now >= *since + REOPEN_AFTER && !std::mem::replace(is_logged, true) {
                effects.push(Effect::Down(node.clone()));
            }

            if neighbour.incoming.as_ref().is_none_or(is_broken) {
                let (backhaul, keys) = std::iter::repeat_with(&mut generate)
                    .find(|(backhaul, _)| !self.has_backhaul(*backhaul))
                    .expect("an endless iterator");
                let neighbour = self.neighbour(now, node);
                neighbour.incoming = Some(End::new(now, backhaul));
                effects.push(Effect::Open(node.clone(), Open { backhaul, keys, worker: neighbour.worker as u8 }));
            }
        }

        self.neighbours.retain(|node, neighbour| {
            let is_idle = !is_alive(node) || neighbour.routed_at.is_none_or(|at| now >= at + LINGER);
            if let Some(end) = neighbour.incoming.take_if(|_| is_idle && !routed.contains(node)) {
                neighbour.down = None;
                effects.push(Effect::Close(node.clone(), end.backhaul));
            }
            // A node that has just joined may ask before the view has it.
            let patience = if is_alive(node) { ABANDON_AFTER } else { REOPEN_AFTER };
            neighbour.outgoing.take_if(|end| end.is_lost || now >= end.up_at + patience);
            neighbour.ends().next().is_some()
        });

        effects
    }

    /// Accepts another node's backhaul in place of its earlier one. Returns the worker, or `None` if the id is in use.
    pub(crate) fn accept(&mut self, now: Instant, node: &MemberId, backhaul: BackhaulId) -> Option<usize> {
        (!self.has_backhaul(backhaul)).then(|| {
            let neighbour = self.neighbour(now, node);
            neighbour.outgoing = Some(End::new(now, backhaul));
            neighbour.worker
        })
    }

    /// Records that a backhaul with a node has ended or could not be opened.
    pub(crate) fn lose(&mut self, node: &MemberId, backhaul: BackhaulId) {
        let ends =
            self.neighbours.get_mut(node).into_iter().flat_map(|it| it.incoming.iter_mut().chain(&mut it.outgoing));
        ends.filter(|end| end.backhaul == backhaul).for_each(|end| end.is_lost = true);
    }

    /// Stores a worker's answer to a question at `asked_at`. `count` gets each backhaul's direction and its former and new counts.
    pub(crate) fn measure(
        &mut self,
        asked_at: Instant,
        worker: usize,
        snapshots: &[BackhaulSnapshot],
        count: impl Fn(&'static str, &BackhaulTraffic, &BackhaulTraffic),
    ) {
        for neighbour in self.neighbours.values_mut().filter(|neighbour| neighbour.worker == worker) {
            for (direction, end) in [("incoming", &mut neighbour.incoming), ("outgoing", &mut neighbour.outgoing)] {
                let Some(end) = end else { continue };
                let Some(snapshot) = snapshots.iter().find(|snapshot| snapshot.backhaul == end.backhaul) else {
                    end.is_lost |= end.opened_at < asked_at;
                    continue;
                };

                let before = end.snapshot.replace(*snapshot).map(|before| before.traffic).unwrap_or_default();
                count(direction, &before, &snapshot.traffic);
                if snapshot.is_up {
                    end.up_at = asked_at;
                    neighbour.heard_at = asked_at;
                }
            }

            if neighbour.incoming.as_ref().is_some_and(|end| end.snapshot.is_some_and(|snapshot| snapshot.is_up)) {
                neighbour.down = None;
            }
        }
    }

    /// Whether there are backhauls with living nodes, and none of them has been up for a while.
    pub(crate) fn is_cut_off(&self, now: Instant, is_alive: impl Fn(&MemberId) -> bool) -> bool {
        let living = self.neighbours.iter().filter(|(node, _)| is_alive(node));
        living.map(|(_, neighbour)| neighbour.heard_at).max().is_some_and(|at| now >= at + REOPEN_AFTER)
    }

    /// Returns the table for the workers.
    pub(crate) fn table(&self) -> BackhaulTable {
        let route = |(track, node)| {
            let neighbour: &Neighbour = self.neighbours.get(node)?;
            Some((track, BackhaulRoute { worker: neighbour.worker, backhaul: neighbour.incoming.as_ref()?.backhaul }))
        };
        let open = self.neighbours.values().flat_map(Neighbour::ends).map(|end| end.backhaul).collect();
        BackhaulTable { open, routes: self.sources.iter().filter_map(route).collect() }
    }

    pub(crate) fn reports(&self) -> Vec<BackhaulReport> {
        let traffic =
            |end: &Option<End>| end.as_ref().and_then(|end| end.snapshot).map(|it| it.traffic).unwrap_or_default();
        let report = |(node, neighbour): (&MemberId, &Neighbour)| BackhaulReport {
            node: node.clone(),
            is_up: neighbour.ends().all(|end| !end.is_lost && end.snapshot.is_some_and(|snapshot| snapshot.is_up)),
            round_trip_ms: neighbour.ends().find_map(|end| Some(end.snapshot?.round_trip?.as_secs_f32() * 1_000.0)),
            incoming: traffic(&neighbour.incoming),
            outgoing: traffic(&neighbour.outgoing),
        };
        self.neighbours.iter().map(report).collect()
    }
}
