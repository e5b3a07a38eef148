//! A bounded map with one value per room that drops the least recently updated room.

use starling_protocol::RoomName;
use std::collections::BTreeMap;

/// A bounded map with one value per room.
#[derive(Debug)]
pub(super) struct LruMap<V> {
    values: BTreeMap<RoomName, (V, u64)>,
    /// Rooms by the number of their last update, oldest first.
    order: BTreeMap<u64, RoomName>,
    touched: u64,
    /// The number of the first update after the latest sweep.
    swept: u64,
    limit: usize,
}

impl<V: Ord + Clone> LruMap<V> {
    pub(super) fn new(limit: usize) -> Self {
        Self { values: BTreeMap::new(), order: BTreeMap::new(), touched: 0, swept: 0, limit }
    }

    pub(super) fn get(&self, room: &RoomName) -> Option<&V> {
        self.values.get(room).map(|(value, _)| value)
    }

    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    /// Keeps the greater of `value` and the stored one.
    pub(super) fn raise(&mut self, room: &RoomName, value: &V) {
        if let Some((current, touched)) = self.values.get_mut(room) {
            if value > current {
                current.clone_from(value);
            }

            // A room moves to the end of the order only if it is in the older half, or the next sweep would drop it:
            // an exact order is not worth the cost.
            if *touched >= self.swept && self.touched - *touched < self.limit as u64 / 2 {
                return;
            }

            let stale = std::mem::replace(touched, self.touched);
            if let Some(name) = self.order.remove(&stale) {
                self.order.insert(self.touched, name);
            }
        } else {
            self.values.insert(room.to_owned(), (value.clone(), self.touched));
            self.order.insert(self.touched, room.to_owned());
        }

        self.touched += 1;
        while self.values.len() > self.limit {
            let Some((_, oldest)) = self.order.pop_first() else { break };
            self.values.remove(&oldest);
        }
    }

    /// Drops the rooms that have not been updated since the previous sweep.
    pub(super) fn sweep(&mut self) {
        let updated = self.order.split_off(&self.swept);
        for room in std::mem::replace(&mut self.order, updated).into_values() {
            self.values.remove(&room);
        }
        self.swept = self.touched;
    }
}

#[cfg(test)]
mod tests {
    use crate::lru_map::*;

    #[test]
    fn values_only_rise_and_the_least_recent_room_is_dropped_first() {
        let mut recent = LruMap::new(3);
        for (room, value) in [("a", 5), ("b", 1), ("c", 1), ("a", 3), ("b", 2)] {
            recent.raise(&room.into(), &value);
        }
        assert_eq!((recent.get(&"a".into()), recent.get(&"b".into())), (Some(&5), Some(&2)));
        recent.raise(&"d".into(), &1);
        assert_eq!((recent.len(), recent.get(&"c".into())), (3, None));
        assert_eq!(recent.get(&"a".into()), Some(&5));
    }

    #[test]
    fn a_sweep_drops_rooms_without_an_update_since_the_last_one() {
        let mut recent = LruMap::new(100);
        recent.raise(&"ended".into(), &1);
        recent.raise(&"running".into(), &2);
        recent.sweep();
        assert_eq!(recent.len(), 2);

        recent.raise(&"running".into(), &2);
        recent.sweep();
        assert_eq!(recent.get(&"ended".into()), None);
        assert_eq!(recent.get(&"running".into()), Some(&2));
    }
}
