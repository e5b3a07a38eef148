//! Addresses of the seeds. Their names are looked up repeatedly, because they may move, and may have several addresses.

use crate::limits::{JOIN_ADDRESSES_MAX, SEED_LOOKUP_ALONE, SEED_LOOKUP_JOINED, SEED_LOOKUP_TIMEOUT};
use crate::metrics;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Instant;

/// The seeds of this node.
#[derive(Debug)]
pub struct Seeds {
    hosts: BTreeMap<String, Host>,
    own: BTreeSet<SocketAddr>,
    last_lookup: Option<Instant>,
}

/// Result of the last look-up of one `HOST:PORT`.
#[derive(Debug, Default)]
struct Host {
    addresses: Vec<SocketAddr>,
    error: Option<String>,
}

impl Seeds {
    /// Seeds as configured. Addresses in `own` are never returned, even if a seed resolves to them.
    #[must_use]
    pub fn new(hosts: &[String], own: impl IntoIterator<Item = SocketAddr>) -> Self {
        let hosts = hosts.iter().map(|host| (host.clone(), Host::default()));
        Self { hosts: hosts.collect(), own: own.into_iter().collect(), last_lookup: None }
    }

    /// True if no seeds are configured.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// Whether a seed is another node, or may be one because its name has no address.
    #[must_use]
    pub fn has_others(&self) -> bool {
        let is_own = |host: &Host| !host.addresses.is_empty() && host.addresses.iter().all(|it| self.own.contains(it));
        !self.hosts.values().all(is_own)
    }

    /// Excludes an address that has turned out to be this node's.
    pub fn exclude(&mut self, own: SocketAddr) {
        if self.own.len() < JOIN_ADDRESSES_MAX {
            self.own.insert(own);
        }
    }

    /// The addresses of all seeds, sorted. Looks their names up first if that is due.
    pub async fn addresses(&mut self, alone: bool, now: Instant) -> Vec<SocketAddr> {
        let pause = if alone { SEED_LOOKUP_ALONE } else { SEED_LOOKUP_JOINED };
        if self.last_lookup.is_none_or(|at| now.saturating_duration_since(at) >= pause) {
            self.last_lookup = Some(now);
            for (name, host) in &mut self.hosts {
                host.update(name, lookup(name).await);
            }
        }
        let all: BTreeSet<SocketAddr> = self.hosts.values().flat_map(|host| host.addresses.clone()).collect();
        all.difference(&self.own).copied().take(JOIN_ADDRESSES_MAX).collect()
    }
}

impl Host {
    /// Stores the result of a look-up and logs a change. After a failure the last addresses stay in use.
    fn update(&mut self, name: &str, found: Result<Vec<SocketAddr>, String>) {
        match found {
            Ok(addresses) => {
                if self.addresses != addresses {
                    tracing::info!(seed = name, ?addresses, "seed resolved");
                }
                self.addresses = addresses;
                self.error = None;
            }
            Err(error) => {
                metrics::seed_lookup_failed();
                if self.error.as_ref() != Some(&error) {
                    tracing::warn!(seed = name, %error, "seed name cannot be resolved");
                }
                self.error = Some(error);
            }
        }
    }
}

async fn lookup(name: &str) -> Result<Vec<SocketAddr>, String> {
    let found = tokio::time::timeout(SEED_LOOKUP_TIMEOUT, tokio::net::lookup_host(name)).await;
    let addresses = found.map_err(|_| format!("no answer from DNS within {SEED_LOOKUP_TIMEOUT:?}"))?;
    let mut addresses: Vec<SocketAddr> = addresses.map_err(|error| error.to_string())?.collect();
    addresses.sort();
    addresses.dedup();
    if addresses.is_empty() {
        return Err("the name has no address".to_owned());
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().expect("address")
    }

    #[expect(clippy::disallowed_methods, reason = "an Instant has no other source; tests only add to it")]
    fn now() -> Instant {
        Instant::now()
    }

    #[tokio::test]
    async fn addresses_exclude_this_node() {
        let hosts = ["127.0.0.1:1", "127.0.0.2:2", "127.0.0.1:1", "127.0.0.3:3"].map(str::to_owned);
        let mut seeds = Seeds::new(&hosts, [address("127.0.0.2:2")]);
        assert_eq!(seeds.addresses(true, now()).await, [address("127.0.0.1:1"), address("127.0.0.3:3")]);
        seeds.exclude(address("127.0.0.1:1"));
        assert_eq!(seeds.addresses(true, now()).await, [address("127.0.0.3:3")]);
    }

    #[tokio::test]
    async fn a_seed_without_a_port_does_not_affect_the_others() {
        let mut seeds = Seeds::new(&["nonsense".to_owned(), "127.0.0.1:1".to_owned()], []);
        assert_eq!(seeds.addresses(true, now()).await, [address("127.0.0.1:1")]);
        assert!(seeds.hosts["nonsense"].error.is_some());
    }

    #[test]
    fn a_failed_lookup_keeps_the_last_addresses() {
        let mut host = Host::default();
        host.update("seed:1", Ok(vec![address("10.0.0.1:1")]));
        host.update("seed:1", Err("no such name".to_owned()));
        assert_eq!(host.addresses, [address("10.0.0.1:1")]);
    }

    #[tokio::test]
    async fn joined_nodes_look_seeds_up_less_often() {
        let mut seeds = Seeds::new(&["127.0.0.1:1".to_owned()], []);
        let start = now();
        seeds.addresses(true, start).await;
        seeds.addresses(false, start + SEED_LOOKUP_ALONE).await;
        assert_eq!(seeds.last_lookup, Some(start));
        seeds.addresses(true, start + SEED_LOOKUP_ALONE).await;
        assert_eq!(seeds.last_lookup, Some(start + SEED_LOOKUP_ALONE));
        seeds.addresses(false, start + SEED_LOOKUP_ALONE + SEED_LOOKUP_JOINED).await;
        assert_eq!(seeds.last_lookup, Some(start + SEED_LOOKUP_ALONE + SEED_LOOKUP_JOINED));
    }
}
