//! Rooms that have moved recently, and so do not move for balance. Every node has this table, because it has to outlive the room's
//! host, its directory node and the node that plans the moves.

use crate::limits::{REBALANCE_COOLDOWN, RESTS_MAX};
use crate::rendezvous::RoomKey;
use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The rest of one room, as nodes exchange it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rest {
    room: RoomKey,
    remaining_ms: u32,
}

impl Rest {
    pub(super) fn new(room: &RoomName, length: Duration) -> Self {
        Self { room: RoomKey::of(room), remaining_ms: milliseconds(length) }
    }
}

/// The end of each room's rest, by the hash of its name.
#[derive(Debug, Default)]
pub(super) struct Rests(BTreeMap<RoomKey, Instant>);

impl Rests {
    pub(super) fn contains(&self, room: &RoomName, now: Instant) -> bool {
        self.0.get(&RoomKey::of(room)).is_some_and(|until| now < *until)
    }

    /// Starts or prolongs rests.
    pub(super) fn extend(&mut self, rests: &[Rest], now: Instant) {
        self.0.retain(|_, until| now < *until);
        for Rest { room, remaining_ms } in rests {
            if self.0.len() >= RESTS_MAX && !self.0.contains_key(room) {
                continue;
            }
            let until = now + Duration::from_millis(u64::from(*remaining_ms)).min(REBALANCE_COOLDOWN);
            let known = self.0.entry(*room).or_insert(until);
            *known = until.max(*known);
        }
    }

    /// The rests that have not ended.
    pub(super) fn remaining(&self, now: Instant) -> Vec<Rest> {
        let running = self.0.iter().filter(|(_, until)| now < **until);
        running.map(|(room, until)| Rest { room: *room, remaining_ms: milliseconds(*until - now) }).collect()
    }
}

/// Rounds up, so that a rest does not shrink from node to node.
fn milliseconds(length: Duration) -> u32 {
    u32::try_from(length.as_nanos().div_ceil(1_000_000)).unwrap_or(u32::MAX)
}
