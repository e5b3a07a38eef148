//! The connections of each part of a large room, under the faults of its cluster. Hosts encrypt packets, standbys store
//! checkpoints and take over, and no SRTP index may be used twice. `fencing` has the same model under denser faults.

use crate::actors::{Connections, FencingBug, FencingMessage};
use crate::bug::Bug;
use crate::event::Event;
use crate::payload::Payload;
use crate::violation::BrokenInvariant;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::ops::Range;

/// Interval at which a host encrypts packets and sends a checkpoint, milliseconds.
pub(crate) const MEDIA_MS: u64 = 400;
/// Most packets in an interval. A host without acknowledgements uses up its reserve in about 4 s.
const PACKETS_MAX: u64 = 1_600;
/// Time after which the clients of a host without their connections have connected anew, milliseconds.
const RECONNECT_MS: u64 = 1_000;
/// Indices of one set of keys. Indices of new keys start at the next multiple, so that all of them are distinct.
const INDICES_PER_KEY: u64 = 1 << 32;

/// The indices that have encrypted a packet, on any node.
#[derive(Debug, Default)]
pub(crate) struct UsedIndices {
    keys: u64,
    /// The end of each range, by its start.
    ranges: BTreeMap<u64, u64>,
    /// The node that used each set of keys last.
    users: BTreeMap<u64, usize>,
}

impl UsedIndices {
    fn new_keys(&mut self) -> u64 {
        self.keys += 1;
        self.keys * INDICES_PER_KEY
    }

    /// Returns `false` if one of the indices was used before.
    fn insert(&mut self, range: &Range<u64>) -> bool {
        match self.ranges.range_mut(..range.end).next_back() {
            Some((_, end)) if *end > range.start => return false,
            Some((_, end)) if *end == range.start => *end = range.end,
            _ => drop(self.ranges.insert(range.start, range.end)),
        }
        true
    }
}

impl World {
    /// Calls the connections of a part at a node, and sends their messages.
    pub(crate) fn with_connections(&mut self, node: usize, part: &RoomName, act: impl FnOnce(&mut Connections)) {
        if !self.has_subrooms() {
            return;
        }

        let from = self.nodes[node].member();
        let bug = (self.plan.bug == Some(Bug::ReusesIndices)).then_some(FencingBug::NoReserve);
        let connections =
            self.nodes[node].connections.entry(part.to_owned()).or_insert_with(|| Connections::new(from.clone(), bug));
        act(connections);

        for (to, message) in connections.take_messages() {
            if let Some(peer) = self.node_of(&to) {
                let payload = Payload::Fencing { from: from.clone(), part: part.to_owned(), message };
                self.relay(node, peer, to.boot_id.number(), payload);
            }
        }
    }

    pub(crate) fn receive_fencing(&mut self, node: usize, from: &MemberId, part: &RoomName, message: FencingMessage) {
        let now = self.instant();
        self.with_connections(node, part, |connections| connections.receive(from, message, now));
    }

    pub(crate) fn media_tick(&mut self, node: usize, boot: u64) {
        if !self.nodes[node].up || self.nodes[node].boot != boot {
            return;
        }

        self.schedule(self.now + MEDIA_MS, Event::MediaTick { node, boot });
        if self.is_held(node) || self.is_quiet {
            return;
        }

        for part in self.nodes[node].connections.keys().cloned().collect::<Vec<_>>() {
            let this = &self.nodes[node];
            if this.rooms.contains_key(&part) {
                self.maintain_connections(node, &part);
            } else if !this.starting.contains_key(&part) && this.retired.values().all(|it| it.room != part) {
                // The node may store checkpoints, or be a witness.
                self.nodes[node].connections.get_mut(&part).into_iter().for_each(Connections::close);
                continue;
            }
            self.encrypt(node, &part);
        }
    }

    /// Gives a host new keys if it has no usable connections, and follows its choice of a standby.
    fn maintain_connections(&mut self, node: usize, part: &RoomName) {
        let this = &self.nodes[node];
        let now = self.instant();
        let Some((actor, connections)) = this.rooms.get(part).zip(this.connections.get(part)) else { return };

        let reconnects = !connections.is_usable() && self.now >= actor.began + RECONNECT_MS;
        let keys = reconnects.then(|| self.used_indices.new_keys());
        let candidates = actor.core.hosted().standby().and_then(|standby| {
            let others = this.peers.iter().enumerate().filter(|(peer, _)| *peer != node);
            let mut others = others.filter_map(|(peer, seen)| Some(self.nodes[peer].member_of(seen.boot?)));
            Some((standby.clone(), others.find(|other| other != standby)?))
        });

        self.with_connections(node, part, |connections| {
            if let Some(first_index) = keys {
                connections.cancel_takeover();
                connections.host(first_index);
            }
            if let Some((standby, witness)) = candidates {
                connections.set_candidates(standby, witness, now);
            }
        });
    }

    fn encrypt(&mut self, node: usize, part: &RoomName) {
        let count = self.random.random_range(1..PACKETS_MAX);
        let is_lost = self.random.random_ratio(1, 5);
        let now = self.instant();
        let mut used = None;
        self.with_connections(node, part, |connections| {
            connections.send_checkpoint(is_lost);
            used = connections.encrypt_many(count);
            connections.tick(now);
        });

        let Some(used) = used else { return };
        self.report.subrooms.packets += count;
        if !self.used_indices.insert(&used) {
            let why = format!("{part} at {}: {used:?}", self.nodes[node].member());
            self.report_violation(BrokenInvariant::IndexReused(why));
        }

        let before = self.used_indices.users.insert(used.start / INDICES_PER_KEY, node);
        if let Some(actor) = self.nodes[node].rooms.get(part)
            && before.is_some_and(|before| before != node)
            && let Some(counts) = self.report.subrooms.of(actor.core.hosted().room())
        {
            counts.takeovers += 1;
        }
    }
}
