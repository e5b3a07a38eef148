//! The accounts that have joined as co-owners. Tokens have neither address nor groups, so the meeting remembers which names matched.

use serde::{Deserialize, Serialize};
use starling_access::Alias;
use std::collections::BTreeSet;

/// An account's latest token as a co-owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct CoOwnerLogin {
    /// Milliseconds since the epoch. The later record wins.
    pub(super) at_ms: i64,
    /// The [`key_of`] each co-owner's name that applied to the account.
    pub(super) names: BTreeSet<String>,
}

impl CoOwnerLogin {
    /// Whether one of the names is still a co-owner.
    pub(super) fn holds_among(&self, co_owners: &BTreeSet<String>) -> bool {
        co_owners.iter().any(|name| self.names.contains(&key_of(name)))
    }
}

/// The hash of an account or another name, which an erasure can leave in place.
pub(super) fn key_of(name: &str) -> String {
    key_of_alias(Alias::of(name))
}

pub(super) fn key_of_alias(alias: Alias) -> String {
    format!("{:016x}", u64::from(alias))
}

pub(super) fn alias_of_key(key: &str) -> Option<Alias> {
    u64::from_str_radix(key, 16).ok().map(Alias::from)
}
