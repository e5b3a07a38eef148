//! The operator's rules for the size of each pool.

use crate::schedule::{Period, TimeZone};
use starling_cluster_types::member::{NodeId, Role};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The rules of all pools.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Policy {
    /// Time zone of the schedules.
    pub time_zone: TimeZone,
    /// Pools by name. No two have the same roles.
    pub pools: BTreeMap<String, PoolPolicy>,
}

/// The rules of one pool: the nodes that have exactly its roles.
#[derive(Clone, Debug, PartialEq)]
pub struct PoolPolicy {
    /// Roles of the pool's nodes.
    pub roles: BTreeSet<Role>,
    /// Fewest nodes.
    pub min: u32,
    /// Most nodes.
    pub max: u32,
    /// Share of the CPU and of the network that the load should use.
    pub target_load: f64,
    /// Nodes beyond those that the load needs.
    pub spare: u32,
    /// Recordings that can start at any time without another node.
    pub free_recording_slots: u32,
    /// Time for which a peak keeps its nodes.
    pub quiet_time: Duration,
    /// Time that a machine needs to join. A rising load and the schedule are read so far ahead.
    pub boot_time: Duration,
    /// Nodes that are never removed.
    pub keep: BTreeSet<NodeId>,
    /// Higher minimums at certain times of the week.
    pub schedule: Vec<Period>,
}

impl PoolPolicy {
    /// The default rules for at most `max` nodes with these roles.
    #[must_use]
    pub fn new(roles: BTreeSet<Role>, max: u32) -> Self {
        let hosts_rooms = roles.contains(&Role::Room);
        Self {
            roles,
            // A standby takes over a dead host's connections only if a third node confirms the death.
            min: if hosts_rooms { max.min(3) } else { 1 },
            max,
            target_load: 0.6,
            spare: u32::from(hosts_rooms),
            free_recording_slots: 0,
            quiet_time: Duration::from_secs(600),
            boot_time: Duration::ZERO,
            keep: BTreeSet::new(),
            schedule: Vec::new(),
        }
    }
}

impl Policy {
    /// Whether work that waits anywhere for a node with `role` makes `pool` grow. Pools without rooms exist for such
    /// work, so pools with rooms grow for it only if there is no other.
    pub(crate) fn grows_for(&self, pool: &PoolPolicy, role: Role) -> bool {
        let is_dedicated = |pool: &PoolPolicy| pool.roles.contains(&role) && !pool.roles.contains(&Role::Room);
        is_dedicated(pool) || pool.roles.contains(&role) && !self.pools.values().any(is_dedicated)
    }
}
