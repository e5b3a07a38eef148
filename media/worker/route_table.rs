//! The worker of each ICE user name fragment and of each authenticated UDP path. All workers read and write this table without
//! locks: an entry is one atomic word, with a hash in place of its key.

use crate::worker::steering_program::{Rank, SteeredRoute, steering_key};
use std::hash::{BuildHasher, Hash, RandomState};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Instant;

/// Entries for each worker, 512 KiB. A peer usually has two or three, and a core serves a few thousand peers at most.
const SLOTS_PER_WORKER: usize = 1 << 16;
/// Consecutive slots in which an entry may be.
const WINDOW: usize = 32;
/// Times are quarters of a second, modulo this. An entry is renewed or removed long before half of these 2 hours.
const TICKS: u64 = (1 << 15) - 1;
const TICK_MS: u128 = 250;

/// Lowest bits of the fields of an entry. The tag is the kind, 8 bits of the hash that selects the slot, and the steering key.
/// The time is 0 if the entry has no protection.
const WORKER_SHIFT: u32 = 15;
const RANK_SHIFT: u32 = 21;
const TAG_SHIFT: u32 = 23;
const STEERING_KEY_SHIFT: u32 = 33;

/// Kinds of entries. None is 0, which marks a free slot.
#[derive(Clone, Copy, Debug)]
enum Kind {
    NotSteered = 1,
    SteeredIpv4 = 2,
    SteeredIpv6 = 3,
}

/// The place of a user name fragment or a path in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RouteKey {
    first_slot: usize,
    tag: u64,
}

/// A worker's claim to a key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub(crate) worker: usize,
    pub(crate) rank: Rank,
    /// Time until which no other worker can claim the key.
    pub(crate) protected_until: Option<Instant>,
}

/// Result of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The kernel's steering program is outdated now.
    NeedsSteering,
    Accepted,
    /// Another worker's claim is still protected.
    Refused,
}

/// The routes of all workers of a node.
#[derive(Debug)]
pub(crate) struct RouteTable {
    /// Empty if there is only one worker.
    slots: Box<[AtomicU64]>,
    workers: usize,
    /// UDP ports at which every worker has a socket.
    shared_ports: Vec<u16>,
    /// Both are random, so that clients cannot choose addresses that collide.
    hasher: RandomState,
    seed: u32,
    started: Instant,
    was_full: AtomicBool,
}

impl RouteTable {
    pub(crate) fn new(workers: usize, shared_ports: Vec<u16>, now: Instant) -> Self {
        let count = if workers > 1 { workers * SLOTS_PER_WORKER + WINDOW } else { 0 };
        let slots = std::iter::repeat_with(AtomicU64::default).take(count).collect();
        let hasher = RandomState::new();
        let seed = rand::random();
        Self { slots, workers, shared_ports, hasher, seed, started: now, was_full: AtomicBool::new(false) }
    }

    pub(crate) fn workers(&self) -> usize {
        self.workers
    }

    /// Returns the seed of the steering keys.
    pub(crate) fn seed(&self) -> u32 {
        self.seed
    }

    pub(crate) fn ufrag_key(&self, ufrag: &[u8]) -> RouteKey {
        self.key(ufrag, Kind::NotSteered, self.hasher.hash_one(ufrag) as u32 >> 1)
    }

    pub(crate) fn path_key(&self, local: SocketAddr, remote: SocketAddr) -> RouteKey {
        let kind = if self.shared_ports.contains(&local.port()) { steered(local.is_ipv4()) } else { Kind::NotSteered };
        self.key((local, remote), kind, steering_key(self.seed, remote))
    }

    fn key(&self, value: impl Hash, kind: Kind, steering_key: u32) -> RouteKey {
        let hash = self.hasher.hash_one(value);
        let first_slot = (hash >> 40) as usize % (self.workers.max(1) * SLOTS_PER_WORKER);
        let tag = u64::from(steering_key) << (STEERING_KEY_SHIFT - TAG_SHIFT) | (hash >> 32 & 0xff) << 2 | kind as u64;
        RouteKey { first_slot, tag }
    }

    fn window(&self, key: RouteKey) -> &[AtomicU64] {
        self.slots.get(key.first_slot..key.first_slot + WINDOW).unwrap_or_default()
    }

    /// Returns the slots that have this key, with their entries. There are two if two workers have added it at once.
    fn entries(&self, key: RouteKey) -> impl Iterator<Item = (&AtomicU64, u64)> {
        let entries = self.window(key).iter().map(|slot| (slot, slot.load(SeqCst)));
        entries.filter(move |(_, entry)| entry >> TAG_SHIFT == key.tag)
    }

    /// Returns the worker that has claimed a key.
    pub(crate) fn find(&self, key: RouteKey) -> Option<usize> {
        self.entries(key).next().map(|(_, entry)| worker_of(entry))
    }

    /// Returns the worker of a local user name fragment. A peer keeps its fragment when it migrates, so the first character
    /// counts only until a worker has claimed the fragment.
    pub(crate) fn worker_of_ufrag(&self, ufrag: &[u8]) -> Option<usize> {
        let first = char::from(*ufrag.first()?);
        let named = || (0..self.workers).find(|worker| worker_prefix(*worker) == first);
        if self.workers == 1 { Some(0) } else { self.find(self.ufrag_key(ufrag)).or_else(named) }
    }

    /// Adds or renews an entry, or takes it from another worker.
    pub(crate) fn claim(&self, now: Instant, key: RouteKey, route: Route) -> Claim {
        let until = route.protected_until.map_or(0, |until| 1 + (self.tick(until) + 1) % TICKS);
        let new =
            key.tag << TAG_SHIFT | (route.rank as u64) << RANK_SHIFT | (route.worker as u64) << WORKER_SHIFT | until;
        let free = || self.window(key).iter().find(|slot| slot.load(SeqCst) == 0).map(|slot| (slot, 0));
        while let Some((slot, old)) = self.entries(key).next().or_else(free) {
            if worker_of(old) != route.worker && self.is_protected(old, now) {
                return Claim::Refused;
            }
            if slot.compare_exchange(old, new, SeqCst, SeqCst).is_ok() {
                let is_changed = old >> WORKER_SHIFT != new >> WORKER_SHIFT;
                let is_steered = key.tag & 3 != Kind::NotSteered as u64;
                return if is_changed && is_steered { Claim::NeedsSteering } else { Claim::Accepted };
            }
        }

        // The peer's next ICE check repeats the claim of a path.
        if !self.slots.is_empty() && !self.was_full.swap(true, SeqCst) {
            tracing::warn!(
                entries = self.slots.len(),
                "the table of media routes is full; some clients cannot use UDP"
            );
        }

        Claim::Accepted
    }

    /// Ends the protection of a worker's entry.
    pub(crate) fn release(&self, key: RouteKey, worker: usize) {
        replace(self.entries(key), worker, |entry| entry & !TICKS);
    }

    /// Removes an entry, unless another worker has taken it.
    pub(crate) fn remove(&self, key: RouteKey, worker: usize) {
        replace(self.entries(key), worker, |_| 0);
    }

    /// Removes all entries of a worker.
    pub(crate) fn remove_worker(&self, worker: usize) {
        replace(self.slots.iter().map(|slot| (slot, slot.load(SeqCst))), worker, |_| 0);
    }

    /// Returns the routes at shared ports, of IPv4 and of IPv6.
    pub(crate) fn steered_routes(&self) -> [Vec<SteeredRoute>; 2] {
        let mut routes = [Vec::new(), Vec::new()];
        for slot in &self.slots {
            let entry = slot.load(SeqCst);
            if let Some(family) = (entry >> TAG_SHIFT & 3).checked_sub(Kind::SteeredIpv4 as u64) {
                let rank = [Rank::Spare, Rank::Subscriber, Rank::Publisher][(entry >> RANK_SHIFT & 3) as usize];
                let key = (entry >> STEERING_KEY_SHIFT) as u32;
                routes[family as usize].push(SteeredRoute { key, worker: worker_of(entry), rank });
            }
        }

        routes
    }

    fn tick(&self, time: Instant) -> u64 {
        (time.saturating_duration_since(self.started).as_millis() / TICK_MS) as u64 % TICKS
    }

    fn is_protected(&self, entry: u64, now: Instant) -> bool {
        let Some(until) = (entry & TICKS).checked_sub(1) else { return false };
        (1..TICKS / 2).contains(&((until + TICKS - self.tick(now)) % TICKS))
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.slots.iter().all(|slot| slot.load(SeqCst) == 0)
    }
}

fn steered(is_ipv4: bool) -> Kind {
    if is_ipv4 { Kind::SteeredIpv4 } else { Kind::SteeredIpv6 }
}

fn worker_of(entry: u64) -> usize {
    (entry >> WORKER_SHIFT & 0x3f) as usize
}

/// Changes those of the entries that belong to a worker.
fn replace<'a>(entries: impl Iterator<Item = (&'a AtomicU64, u64)>, worker: usize, change: impl Fn(u64) -> u64) {
    for (slot, entry) in entries.filter(|(_, entry)| *entry != 0 && worker_of(*entry) == worker) {
        // This fails if another worker has just taken the entry.
        let _ = slot.compare_exchange(entry, change(entry), SeqCst, SeqCst);
    }
}

/// Returns the first character of the user name fragments that are generated for a worker.
pub(crate) fn worker_prefix(worker: usize) -> char {
    const ALPHABET: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    char::from(ALPHABET[worker % ALPHABET.len()])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const SECOND: Duration = Duration::from_secs(1);

    fn table(workers: usize) -> (RouteTable, Instant) {
        let now = crate::downtrack::testing::start();
        (RouteTable::new(workers, vec![7882], now), now)
    }

    fn path(table: &RouteTable, local: &str, remote: &str) -> RouteKey {
        table.path_key(local.parse().unwrap(), remote.parse().unwrap())
    }

    fn route(worker: usize, protected_until: Option<Instant>) -> Route {
        Route { worker, rank: Rank::Subscriber, protected_until }
    }

    #[test]
    fn path_stays_with_its_worker_while_it_is_protected() {
        let (table, start) = table(3);
        let key = path(&table, "10.0.0.1:7882", "192.0.2.1:5000");

        // The last times are those at which the ticks wrap.
        for now in [0, 100, 8_185, 8_190].map(|seconds| start + SECOND * seconds) {
            assert_eq!(table.claim(now, key, route(1, Some(now + SECOND * 6))), Claim::NeedsSteering);
            assert_eq!(table.claim(now, key, route(1, Some(now + SECOND * 6))), Claim::Accepted);
            assert_eq!(table.claim(now + SECOND * 5, key, route(2, None)), Claim::Refused);
            assert_eq!(table.claim(now + SECOND * 7, key, route(2, None)), Claim::NeedsSteering);
            table.remove(key, 1);
            assert_eq!(table.find(key), Some(2));
            table.remove(key, 2);
        }

        assert!(table.is_empty());
    }

    #[test]
    fn released_path_keeps_its_worker_until_another_claims_it() {
        let (table, now) = table(2);
        let key = path(&table, "10.0.0.1:7882", "192.0.2.1:5000");
        table.claim(now, key, route(0, Some(now + SECOND * 6)));
        table.release(key, 0);
        assert_eq!(table.find(key), Some(0));
        assert_eq!(table.claim(now, key, route(1, None)), Claim::NeedsSteering);
    }

    #[test]
    fn claimed_ufrag_overrides_its_first_character() {
        let (table, now) = table(3);
        let found = |ufrags: [&str; 3]| ufrags.map(|ufrag| table.worker_of_ufrag(ufrag.as_bytes()));
        assert_eq!(found(["2abc", "Zabc", ""]), [Some(2), None, None]);
        for ufrag in ["2abc", "Zabc"] {
            assert_eq!(table.claim(now, table.ufrag_key(ufrag.as_bytes()), route(1, None)), Claim::Accepted);
        }
        assert_eq!(found(["2abc", "Zabc", "2xyz"]), [Some(1), Some(1), Some(2)]);

        table.remove_worker(1);
        assert!(table.is_empty());
        assert_eq!(RouteTable::new(1, Vec::new(), now).worker_of_ufrag(b"Zabc"), Some(0));
    }

    #[test]
    fn only_paths_at_shared_ports_are_steered() {
        let (table, now) = table(62);
        let paths = [("10.0.0.1:7882", "192.0.2.1:1"), ("10.0.0.1:7883", "192.0.2.1:1"), ("[::1]:7882", "[::2]:1")];
        for (worker, (local, remote)) in (59..).zip(paths) {
            table.claim(now, path(&table, local, remote), route(worker, None));
        }

        let steered = |worker, remote: &str| {
            vec![SteeredRoute {
                key: steering_key(table.seed(), remote.parse().unwrap()),
                worker,
                rank: Rank::Subscriber,
            }]
        };
        assert_eq!(table.steered_routes(), [steered(59, "192.0.2.1:1"), steered(61, "[::2]:1")]);
        assert_eq!(table.find(path(&table, "10.0.0.1:7883", "192.0.2.1:1")), Some(60));
    }

    #[test]
    fn workers_claim_many_ports_of_one_address_at_once() {
        let (table, now) = table(4);
        let key = |port: usize| table.path_key(([10, 0, 0, 1], 7882).into(), ([192, 0, 2, 1], port as u16).into());
        std::thread::scope(|scope| {
            for worker in 0..4 {
                let table = &table;
                let key = &key;
                scope.spawn(move || {
                    for port in (worker..20_000).step_by(4) {
                        table.claim(now, key(port), route(worker, None));
                    }
                });
            }
        });

        assert!((0..20_000).all(|port| table.find(key(port)) == Some(port % 4)));
    }
}
