//! The records by which a room treats its participants: locks, roles, the kind of entry, deleted messages. The subrooms of a large room
//! have copies of them, and no other records.

use crate::Meeting;
use crate::records::{RULES, Record};
use std::collections::BTreeMap;

impl Meeting {
    /// A number that changes with [`Meeting::rules`].
    pub fn rules_version(&self) -> u64 {
        self.records.rules_version()
    }

    /// The records with the rules.
    pub fn rules(&self) -> BTreeMap<String, Record> {
        let keys = RULES.iter().flat_map(|prefix| self.records.sizes(prefix)).map(|(key, _)| key);
        keys.filter_map(|key| Some((key.to_owned(), self.records.all().get(key)?.clone()))).collect()
    }

    /// Applies changed rules to a copy; with `is_whole`, all other rules end. Returns whether the copy has changed.
    pub fn mirror_rules(&mut self, mut changes: BTreeMap<String, Option<Record>>, is_whole: bool) -> bool {
        let before = self.rules_version();
        for key in if is_whole { self.rules() } else { BTreeMap::new() }.into_keys() {
            changes.entry(key).or_default();
        }

        for (key, record) in changes {
            match record {
                Some(record) if self.records.all().get(&key) != Some(&record) => self.records.insert(key, record),
                Some(_) => {}
                None => self.records.remove(&key),
            }
        }

        self.rules_version() != before
    }
}
