//! Digests of a table, by which two nodes find the parts in which their copies differ.

use crate::table::Table;
use starling_cluster::member::MemberId;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, Instant};

/// Parts of a table. A digest has at most 9 bytes for each.
pub(crate) const PARTS: u8 = 64;
/// Time without a batch after which a node accepts the entries of another sender.
const TRANSFER_IDLE: Duration = Duration::from_secs(2);

/// A hash of the versions in each part; 0 for an empty part. If two builds hash differently, they only exchange all entries.
pub(crate) type Digest = Vec<u64>;

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn part_of<T: Table>(entry: &T::Entry) -> u8 {
    (hash(T::id(entry)) % u64::from(PARTS)) as u8
}

/// A number that differs between any two different entries.
pub(crate) fn fingerprint<T: Table>(entry: &T::Entry) -> u64 {
    hash(T::versions(entry))
}

/// Adds an entry to a digest, or takes it out again. Returns its fingerprint.
pub(crate) fn toggle<T: Table>(digest: &mut [u64], entry: &T::Entry) -> u64 {
    let fingerprint = fingerprint::<T>(entry);
    digest[usize::from(part_of::<T>(entry))] ^= fingerprint;
    fingerprint
}

pub(crate) fn entries_of<T: Table>(table: &T, parts: &[u8]) -> Vec<T::Entry> {
    if parts.is_empty() {
        return Vec::new();
    }
    table.entries().filter(|entry| parts.contains(&part_of::<T>(entry))).cloned().collect()
}

/// The node whose entries this node is receiving. One at a time, because a new node would otherwise receive the same table from all.
#[derive(Debug, Default)]
pub(crate) struct Transfer(Option<(MemberId, Instant)>);

impl Transfer {
    /// The parts that `from` has to send; `None` if it has to compare again after another node's transfer.
    pub(crate) fn request(&mut self, from: &MemberId, theirs: &[u64], own: &[u64], now: Instant) -> Option<Vec<u8>> {
        let differing =
            (0..PARTS).zip(theirs.iter().zip(own)).filter(|(_, (theirs, own))| **theirs != 0 && theirs != own);
        let parts: Vec<u8> = differing.map(|(part, _)| part).collect();
        if !parts.is_empty() {
            // A sender compares again only after its transfer has failed. Its ordinary changes would prolong that transfer forever.
            if self.0.as_ref().is_some_and(|(sender, until)| sender != from && now < *until) {
                return None;
            }
            self.0 = Some((from.clone(), now + TRANSFER_IDLE));
        }

        Some(parts)
    }

    /// A batch of entries has arrived.
    pub(crate) fn received(&mut self, from: &MemberId, is_last: bool, now: Instant) {
        if self.0.as_ref().is_some_and(|(sender, _)| sender == from) {
            self.0 = (!is_last).then(|| (from.clone(), now + TRANSFER_IDLE));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::Replica;
    use crate::tests::Versions;
    use starling_cluster::member::BootId;

    const ENTRIES: usize = 640;

    fn member(number: usize) -> MemberId {
        MemberId {
            node_id: serde_json::from_value(format!("ND_{number}").into()).unwrap(),
            boot_id: BootId::after(None, 1),
        }
    }

    /// A table in which the first entry has this version.
    fn table(version: i64) -> Replica<Versions> {
        let mut table = Replica::<Versions>::default();
        table.merge((0..ENTRIES).map(|number| (number.to_string(), if number == 0 { version } else { 0 })), 0);
        table
    }

    /// Syncs all nodes, which in each round compare at the same moment. Returns the number of entries that they send.
    fn sync(mut tables: Vec<Replica<Versions>>) -> usize {
        let nodes = tables.len();
        let now = starling_runtime::clock::now();
        let mut sent = 0;
        let mut transfers: Vec<Transfer> = tables.iter().map(|_| Transfer::default()).collect();

        let mut unsynced: Vec<_> = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))).collect();
        while !unsynced.is_empty() {
            let digests = Vec::from_iter(tables.iter().map(|table| table.digest.clone()));
            let mut batches = Vec::new();
            unsynced.retain(|&(from, to)| {
                let parts = transfers[to].request(&member(from), &digests[from], &digests[to], now);
                batches.extend(parts.as_ref().map(|parts| (from, to, entries_of(&*tables[from], parts))));
                parts.is_none()
            });

            for (from, to, entries) in batches {
                sent += entries.len();
                tables[to].merge(entries, 0);
                transfers[to].received(&member(from), true, now);
            }
        }

        assert!(tables.iter().all(|table| **table == *tables[0] && table.entries().count() == ENTRIES));
        sent
    }

    #[test]
    fn nodes_send_only_the_parts_that_differ_and_a_new_node_gets_them_once() {
        assert_eq!(sync((0..10).map(|_| table(0)).collect()), 0);
        assert_eq!(
            sync((0..10).map(|node| if node < 7 { table(0) } else { Replica::default() }).collect()),
            3 * ENTRIES
        );
        assert!(sync((0..10).map(table).collect()) < 2 * ENTRIES);
    }

    #[test]
    fn sender_that_stops_delays_the_next_one_by_two_seconds() {
        let mut transfer = Transfer::default();
        let now = starling_runtime::clock::now();
        let mut request = |from, now| transfer.request(&member(from), &[7], &[0], now);
        let answers = [request(1, now), request(2, now), request(2, now + TRANSFER_IDLE)];
        assert_eq!(answers, [Some(vec![0]), None, Some(vec![0])]);
    }

    #[test]
    fn sender_of_a_failed_transfer_can_start_again() {
        let sender = MemberId { node_id: "a".to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) };
        let start = starling_runtime::clock::now();
        let mut transfer = Transfer::default();
        assert_eq!(transfer.request(&sender, &[1], &[2], start), Some(vec![0]));

        // A batch has timed out, and the sender goes on with its ordinary changes.
        let later = start + 10 * TRANSFER_IDLE;
        transfer.received(&sender, false, later);
        assert_eq!(transfer.request(&sender, &[1], &[2], later), Some(vec![0]));
    }
}
