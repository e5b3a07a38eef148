//! A cluster as plain values, for the tests of the advisor and of the autoscaler.

mod advisor;
mod autoscaler;

use crate::advice::PoolAdvice;
use crate::{Advice, Advisor, Policy, PoolPolicy};
use starling_cluster_types::View;
use starling_cluster_types::member::*;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Monday, 00:00 UTC.
const START_MS: i64 = 1_767_571_200_000;
const ALL: [Role; 3] = [Role::Room, Role::Record, Role::Transcode];

fn id(name: &str) -> NodeId {
    name.to_owned().try_into().unwrap()
}

/// Nodes `n1`, `n2`, … of 1 core and 100 Mbit/s in the pool `main`, and the advisor of `n1`.
struct Cluster {
    view: View,
    policy: Policy,
    advisor: Advisor,
    start: Instant,
    seconds: u32,
}

impl Cluster {
    /// A cluster whose first quiet time of 60 s has passed.
    #[expect(clippy::disallowed_methods, reason = "only differences count")]
    fn new(nodes: usize, change: impl FnOnce(&mut PoolPolicy)) -> Self {
        let mut pool = PoolPolicy { quiet_time: Duration::from_secs(60), ..PoolPolicy::new(ALL.into(), 40) };
        change(&mut pool);
        let me = MemberId { node_id: id("n1"), boot_id: BootId::after(None, START_MS as u64) };
        let mut cluster = Self {
            view: View { me, generation: 0, members: Default::default() },
            policy: Policy { pools: [("main".to_owned(), pool)].into(), ..Policy::default() },
            advisor: Advisor::default(),
            start: Instant::now(),
            seconds: 0,
        };
        (1..=nodes).for_each(|number| cluster.join(&format!("n{number}"), &ALL));
        cluster.run(61);

        cluster
    }

    fn now(&self) -> Instant {
        self.start + Duration::from_secs(self.seconds.into())
    }

    fn unix_ms(&self) -> i64 {
        START_MS + i64::from(self.seconds) * 1_000
    }

    fn join(&mut self, name: &str, roles: &[Role]) {
        let started_ms = self.unix_ms() as u64 + self.view.members.len() as u64;
        let member = MemberId { node_id: id(name), boot_id: BootId::after(None, started_ms) };
        let mut metadata = NodeMetadata::new(member.clone());
        metadata.roles = BTreeSet::from_iter(roles.iter().copied());
        metadata.capacity = Capacity { cpu_millicores: 1_000, egress_mbps: 100 };
        metadata.load.recordings.slots = roles.contains(&Role::Transcode).into();

        let address = "10.0.0.1:7946".parse().unwrap();
        let metadata = Some(metadata);
        let member = Member {
            round_trip: std::time::Duration::ZERO,
            id: member,
            address,
            state: MemberState::Serving,
            link: LinkState::Up,
            metadata,
        };
        self.view.members.insert(id(name), member);
    }

    fn member(&mut self, name: &str) -> &mut Member {
        self.view.members.get_mut(&id(name)).unwrap()
    }

    fn metadata(&mut self, name: &str) -> &mut NodeMetadata {
        self.member(name).metadata.as_mut().unwrap()
    }

    fn load(&mut self, name: &str) -> &mut Load {
        &mut self.metadata(name).load
    }

    /// Sets the egress of the whole cluster.
    fn send(&mut self, mbps: u32) {
        self.load("n1").egress_kbps = mbps * 1_000;
    }

    fn run(&mut self, seconds: u32) -> PoolAdvice {
        let policy = Arc::new(self.policy.clone());
        let view = Arc::new(self.view.clone());
        for _ in 0..seconds {
            self.seconds += 1;
            self.advisor.update(Arc::clone(&policy), Arc::clone(&view), self.now(), self.unix_ms());
        }
        self.pool("main")
    }

    fn advice(&self) -> Advice {
        self.advisor.advice().unwrap()
    }

    fn pool(&self, name: &str) -> PoolAdvice {
        self.advice().pools.into_iter().find(|pool| pool.name == name).unwrap()
    }
}
