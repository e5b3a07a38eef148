//! The advice of one node for all pools.

use crate::advice::{Advice, Hold};
use crate::faults::Faults;
use crate::policy::Policy;
use crate::pool::Pool;
use crate::pool_advisor::{Observation, PoolAdvisor};
use starling_cluster_types::View;
use starling_cluster_types::member::{Load, Member, MemberId, RecordingLoad, Role};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// Computes the advice from a view of the cluster each second.
#[derive(Debug, Default)]
pub struct Advisor {
    pools: BTreeMap<String, PoolAdvisor>,
    faults: Faults,
    hold: Option<Hold>,
    /// Rooms that each living member had refused at the last update.
    refused_rooms: BTreeMap<MemberId, u32>,
    last: Option<(Arc<Policy>, Arc<View>, i64)>,
}

/// The numbers of a pool's advice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolSize {
    /// Nodes that the pool should have.
    pub wanted: u32,
    /// Living nodes that are neither cordoned nor draining.
    pub running: u32,
    /// Nodes for the present load with the spare ones.
    pub needed: u32,
    /// Whether a fault or a drain forbids shrinking.
    pub is_held: bool,
}

impl Advisor {
    /// Takes one sample of the cluster. `unix_ms` is `now` on the calendar, for schedules and the history.
    pub fn update(&mut self, policy: Arc<Policy>, view: Arc<View>, now: Instant, unix_ms: i64) {
        self.hold = self.faults.update(&view, now);
        let were_rooms_refused = self.count_refusals(&view);
        let sum = |of: fn(&RecordingLoad) -> u32| {
            loads(&view).fold(0_u32, |sum, (_, load)| sum.saturating_add(of(&load.recordings)))
        };
        let unstarted = sum(|it| it.unstarted);
        let minutes = sum(|load| load.work_minutes);
        let streams = sum(|it| it.waiting_stream_millicores);

        self.pools.retain(|name, _| policy.pools.contains_key(name));
        for (name, rules) in &policy.pools {
            let observation = Observation {
                pool: Pool::of(&view, rules),
                hold: self.hold.as_ref().map(|hold| hold.kind),
                were_rooms_refused: were_rooms_refused && rules.roles.contains(&Role::Room),
                unstarted_recordings: if policy.grows_for(rules, Role::Record) { unstarted } else { 0 },
                waiting_stream_millicores: if policy.grows_for(rules, Role::Transcode) { streams } else { 0 },
                composition_minutes: if policy.grows_for(rules, Role::Transcode) { minutes } else { 0 },
                time_zone: &policy.time_zone,
                unix_ms,
            };
            self.pools.entry(name.clone()).or_default().update(&observation, now);
        }

        self.last = Some((policy, view, unix_ms));
    }

    /// Whether a member has refused rooms since the last update.
    fn count_refusals(&mut self, view: &View) -> bool {
        let refusing = loads(view).filter(|(_, load)| load.refused_rooms > 0);
        let counts: BTreeMap<MemberId, u32> =
            refusing.map(|(member, load)| (member.id.clone(), load.refused_rooms)).collect();

        // The count of a member that was not in the last view may be days old.
        let was_known = |id: &MemberId| {
            self.last.as_ref().and_then(|(_, last, _)| last.alive(id)).is_some_and(|member| member.metadata.is_some())
        };
        let has_risen = counts.iter().any(|(id, count)| self.refused_rooms.get(id) != Some(count) && was_known(id));
        self.refused_rooms = counts;
        has_risen
    }

    /// The numbers of each pool, by its name.
    pub fn sizes(&self) -> impl Iterator<Item = (&str, PoolSize)> {
        self.pools.iter().map(|(name, pool)| {
            let wanted = pool.wanted;
            let running = pool.running;
            let needed = pool.needed;
            (name.as_str(), PoolSize { wanted, running, needed, is_held: self.hold.is_some() })
        })
    }

    /// The advice at the last update; `None` before the first one.
    #[must_use]
    pub fn advice(&self) -> Option<Advice> {
        let (policy, view, at_ms) = self.last.as_ref()?;
        let pools = policy.pools.iter().filter_map(|(name, rules)| {
            Some(self.pools.get(name)?.advice(name, &Pool::of(view, rules), self.hold.as_ref()))
        });
        let has_no_pool = |member: &&Member| {
            member.metadata.as_ref().is_some_and(|node| policy.pools.values().all(|pool| pool.roles != node.roles))
        };
        let missing_kept_nodes = policy.pools.values().flat_map(|rules| {
            let pool = Pool::of(view, rules);
            rules.keep.iter().filter(move |id| pool.nodes.iter().all(|node| node.member.id.node_id != **id))
        });

        Some(Advice {
            missing_kept_nodes: missing_kept_nodes.cloned().collect(),
            node_id: view.me.node_id.clone(),
            at_ms: *at_ms,
            pools: pools.collect(),
            nodes_without_pool: view.living().filter(has_no_pool).map(|member| member.id.node_id.clone()).collect(),
        })
    }
}

fn loads(view: &View) -> impl Iterator<Item = (&Member, &Load)> {
    view.living().filter_map(|member| Some((member, &member.metadata.as_ref()?.load)))
}
