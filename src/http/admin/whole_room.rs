//! Joins the root and the subrooms of a large room, which the nodes list separately, into one room. Pure.

use starling_protocol::subroom::root_of;
use std::collections::BTreeMap;

/// A room as operators see it. `T` is an entry of a node's list.
#[derive(Debug)]
pub(crate) struct WholeRoom<'a, T> {
    /// The public name.
    pub(crate) name: &'a str,
    /// A small room itself, or the root; while the root is missing, the first subroom.
    pub(crate) first: &'a T,
    /// The other subrooms, sorted by name.
    others: Vec<&'a T>,
    /// Whether the room has subrooms.
    pub(crate) is_large: bool,
}

impl<'a, T> WholeRoom<'a, T> {
    /// Groups entries, of which `key` returns name and epoch, and sorts the rooms by name. A room with two hosts stays
    /// listed twice, which the admin page reports; the later placement gets the subrooms. A subroom with two hosts counts
    /// once, at its later placement.
    pub(crate) fn group(entries: impl IntoIterator<Item = &'a T>, key: impl Fn(&'a T) -> (&'a str, u64)) -> Vec<Self> {
        let mut by_name: BTreeMap<&'a str, (Vec<&'a T>, BTreeMap<&'a str, &'a T>)> = BTreeMap::new();
        for entry in entries {
            let (name, epoch) = key(entry);
            let Some(root) = root_of(name) else {
                by_name.entry(name).or_default().0.push(entry);
                continue;
            };
            let known = by_name.entry(root).or_default().1.entry(name).or_insert(entry);
            if key(*known).1 < epoch {
                *known = entry;
            }
        }

        let mut rooms = Vec::new();
        for (name, (roots, subrooms)) in by_name {
            let mut subrooms: Vec<&'a T> = subrooms.into_values().collect();
            let latest = (0..roots.len()).max_by_key(|index| key(roots[*index]).1);
            for (index, first) in roots.into_iter().enumerate() {
                let others = if Some(index) == latest { std::mem::take(&mut subrooms) } else { Vec::new() };
                rooms.push(Self { name, first, is_large: !others.is_empty(), others });
            }
            if let Some((first, others)) = subrooms.split_first() {
                rooms.push(Self { name, first: *first, others: others.to_vec(), is_large: true });
            }
        }

        rooms
    }

    /// All parts, the root first. A small room has one.
    pub(crate) fn parts(&self) -> impl Iterator<Item = &'a T> {
        std::iter::once(self.first).chain(self.others.iter().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "hall~SR_000000000001";
    const TWO: &str = "hall~SR_000000000002";

    /// Name of each room, whether it is large, and the epochs of its parts.
    fn grouped(entries: &[(&str, u64)]) -> Vec<(String, bool, Vec<u64>)> {
        let rooms = WholeRoom::group(entries, |entry| *entry);
        rooms.iter().map(|room| (room.name.into(), room.is_large, room.parts().map(|it| it.1).collect())).collect()
    }

    #[test]
    fn subrooms_follow_their_root_in_one_room() {
        let rooms = grouped(&[(TWO, 4), ("hall 2", 2), ("hall", 1), (ONE, 3)]);
        assert_eq!(rooms, [("hall".into(), true, vec![1, 3, 4]), ("hall 2".into(), false, vec![2])]);
    }

    #[test]
    fn subrooms_without_a_root_have_the_public_name() {
        assert_eq!(grouped(&[(ONE, 3), (TWO, 4)]), [("hall".into(), true, vec![3, 4])]);
    }

    #[test]
    fn later_placements_count_and_a_second_root_stays_listed() {
        let rooms = grouped(&[("hall", 2), ("hall", 1), (ONE, 5), (ONE, 7), (ONE, 6)]);
        assert_eq!(rooms, [("hall".into(), true, vec![2, 7]), ("hall".into(), false, vec![1])]);
    }
}
