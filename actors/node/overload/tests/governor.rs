//! Load shedding in a closed loop.

use super::TICK;
use crate::overload::governor::{Governor, Sample, Shortage};
use starling_media::command::{Pressure, Shedding};
use starling_media::id::PeerId;
use starling_runtime::clock;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// A node whose load follows the shedding 400 ms later.
struct Node {
    governor: Governor,
    lacks: Shortage,
    pending: VecDeque<Shedding>,
    now: Instant,
}

impl Node {
    fn new(lacks: Shortage) -> Self {
        Self { governor: Governor::default(), lacks, pending: [Shedding::NONE; 2].into(), now: clock::now() }
    }

    fn handle(&mut self, cpu_share: f64, pressure: Pressure) {
        self.now += TICK;
        self.governor.handle(
            &Sample {
                length: TICK,
                participants: 64,
                cpu_share,
                media_part: 0.8,
                control_lag: Duration::ZERO,
                has_joins: false,
                pressure: Pressure { videos: 64, ..pressure },
            },
            self.now,
        );
    }

    /// Offers a multiple of the node's limit. Returns the load of each tick.
    fn run(&mut self, demand: f64, seconds: usize) -> Vec<f64> {
        (0..5 * seconds).map(|_| self.tick(demand)).collect()
    }

    fn tick(&mut self, demand: f64) -> f64 {
        let shedding = self.pending.pop_front().unwrap();
        let cost = |peer| [0.1, 0.2, 0.4, 1.0][usize::from(shedding.limit(PeerId(peer), false, false).layers)];
        let load = demand * (0..64).map(cost).sum::<f64>() / 64.0;
        let pressure = Pressure { bytes_sent: (load * 25e6) as u64, ..Pressure::default() };
        let excess = (load - 1.0).max(0.0);

        match self.lacks {
            Shortage::Cpu => self.handle(load.min(1.0), Pressure { lag: Duration::from_secs_f64(excess), ..pressure }),
            _ => self.handle(0.1, Pressure { send_drops: (excess * 20e3) as u64, ..pressure }),
        }
        self.pending.push_back(self.governor.shedding());
        load
    }
}

#[test]
fn video_gives_way_within_a_second_and_is_back_within_15() {
    for (lacks, demand) in [Shortage::Cpu, Shortage::Link].into_iter().flat_map(|it| [1.1, 2.0, 4.0].map(|x| (it, x))) {
        let mut node = Node::new(lacks);
        node.run(0.5, 5);
        assert!(node.run(demand, 60)[4] < 1.0, "{lacks:?} at {demand}");
        node.run(0.5, 15);
        assert!(!node.governor.is_overloaded(), "{lacks:?} at {demand}: {:?}", node.governor);
    }
}

#[test]
fn lasting_lack_of_cpu_settles_near_the_limit() {
    for demand in [1.1, 1.5, 2.0, 3.0, 4.0, 6.0] {
        let mut node = Node::new(Shortage::Cpu);
        node.run(demand, 60);
        let loads = node.run(demand, 600);
        assert!(loads.iter().all(|load| *load == loads[0] && (0.8..1.0).contains(load)), "{demand}: {}", loads[0]);
    }
}

#[test]
fn full_link_is_probed_rarely_and_by_little() {
    for demand in [1.1, 2.0, 4.0] {
        let mut node = Node::new(Shortage::Link);
        node.run(demand, 300);
        let loads = node.run(demand, 600);
        let excess = loads.iter().filter(|load| **load > 1.0).count();
        assert!(100 * excess < loads.len() && loads.iter().all(|load| (0.5..1.2).contains(load)), "{demand}: {excess}");
    }
}

#[test]
fn stall_or_lag_with_spare_cpu_is_no_overload() {
    let mut node = Node::new(Shortage::Cpu);
    let lag = Duration::from_secs(1);
    for cpu_share in [1.0, 0.3, 0.3, 1.0, 0.3] {
        node.handle(cpu_share, Pressure { lag, ..Pressure::default() });
        assert!(!node.governor.is_overloaded());
    }
}

#[test]
fn one_congested_office_among_others_is_not_the_nodes_link() {
    let shortages = [(30, 1, 3), (2, 2, 2), (30, 2, 3)].map(|(congested_peers, congested_addresses, addresses)| {
        let mut node = Node::new(Shortage::Link);
        (0..5).for_each(|_| {
            node.handle(0.1, Pressure { congested_peers, congested_addresses, addresses, ..Pressure::default() })
        });
        node.governor.shortage()
    });
    assert_eq!(shortages, [None, None, Some(Shortage::Link)]);
}

#[test]
fn late_signalling_stops_joins_and_leaves_cheap_video_alone() {
    let mut governor = Governor::default();
    let now = clock::now();
    let pressure = Pressure { lag: Duration::from_millis(60), videos: 2, ..Pressure::default() };
    let sample = Sample {
        length: TICK,
        participants: 64,
        cpu_share: 1.0,
        media_part: 0.1,
        control_lag: Duration::from_secs(1),
        has_joins: true,
        pressure,
    };
    (0..10).for_each(|tick| governor.handle(&sample, now + TICK * tick));
    assert_eq!((governor.is_overloaded(), governor.shedding()), (true, Shedding::NONE));
}

#[test]
fn busy_worker_is_overload_unless_the_node_has_only_a_few_people() {
    let overloaded = [3, 64].map(|participants| {
        let mut governor = Governor::default();
        let now = clock::now();
        let pressure = Pressure { busy: TICK, lag: TICK, videos: 6, ..Pressure::default() };
        let sample = Sample {
            length: TICK,
            participants,
            cpu_share: 0.1,
            media_part: 0.8,
            control_lag: TICK,
            has_joins: false,
            pressure,
        };
        (0..3).for_each(|tick| governor.handle(&sample, now + TICK * tick));
        governor.is_overloaded()
    });
    assert_eq!(overloaded, [false, true]);
}

#[test]
fn cameras_pause_for_a_takeover_only_if_its_people_will_not_fit() {
    for (demand, people, level) in [(0.8, 32.0, 5), (0.8, 2.0, 0), (0.4, 32.0, 0), (0.9, 0.0, 0)] {
        let mut node = Node::new(Shortage::Cpu);
        node.run(demand, 5);
        node.governor.expect(people, 64, node.now);
        assert_eq!(node.governor.shedding().level(), level, "{people} people at a load of {demand}");
        node.run(0.5, 12);
        assert!(!node.governor.is_overloaded());
    }
}

#[test]
fn video_outlasts_the_work_of_joins_unless_people_hear_it() {
    let levels = [(true, 60), (false, 60), (true, 200)].map(|(has_joins, lag_ms)| {
        let mut governor = Governor::default();
        let now = clock::now();
        let sample = Sample {
            length: TICK,
            participants: 64,
            cpu_share: 1.0,
            media_part: 0.7,
            control_lag: Duration::ZERO,
            has_joins,
            pressure: Pressure { lag: Duration::from_millis(lag_ms), videos: 64, ..Pressure::default() },
        };
        assert!(sample.is_strained());

        (0..3).for_each(|tick| governor.handle(&sample, now + TICK * tick));
        governor.shedding().level()
    });
    assert_eq!(levels, [0, 1, 2]);
}

/// The shedding after samples of a full core with these lags of media and of signalling, in milliseconds.
fn shedding_after(has_joins: bool, lags: &[(u64, u64)]) -> Shedding {
    let mut governor = Governor::default();
    let mut now = clock::now();
    for (media, signalling) in lags {
        now += TICK;
        let sample = Sample {
            length: TICK,
            participants: 64,
            cpu_share: 1.0,
            media_part: 0.7,
            control_lag: Duration::from_millis(*signalling),
            has_joins,
            pressure: Pressure { lag: Duration::from_millis(*media), videos: 64, ..Pressure::default() },
        };
        governor.handle(&sample, now);
    }
    governor.shedding()
}

#[test]
fn signalling_may_wait_during_joins_but_not_for_a_second() {
    assert_eq!(shedding_after(true, &[(5, 400); 3]), Shedding::NONE);
    assert_ne!(shedding_after(false, &[(5, 400); 3]), Shedding::NONE);
    assert_ne!(shedding_after(true, &[(5, 1_200); 3]), Shedding::NONE);
}

#[test]
fn video_stays_while_the_backlog_shrinks() {
    assert_eq!(shedding_after(false, &[(140, 0), (90, 0), (50, 0)]), Shedding::NONE);
    assert_ne!(shedding_after(false, &[(140, 0), (90, 0), (85, 0)]), Shedding::NONE);
}

#[test]
fn small_excess_costs_little_video() {
    let steps = |steps| Shedding::NONE.more(steps);
    assert_eq!(shedding_after(false, &[(60, 0), (155, 0)]), steps(4));
    assert_eq!(shedding_after(false, &[(60, 0); 5]), steps(8));
    assert_eq!(shedding_after(false, &[(155, 0), (155, 0)]), steps(16));
}

#[test]
fn signalling_starves_only_beside_media_on_a_full_node() {
    let starved = Sample {
        length: TICK,
        participants: 1_000,
        cpu_share: 1.0,
        media_part: 0.83,
        control_lag: Duration::from_millis(600),
        has_joins: false,
        pressure: Pressure::default(),
    };
    assert!(starved.starves_signalling());
    assert!(!Sample { control_lag: Duration::from_millis(400), ..starved }.starves_signalling());
    assert!(!Sample { cpu_share: 0.6, ..starved }.starves_signalling(), "a stall beside free cores");
    assert!(!Sample { media_part: 0.2, ..starved }.starves_signalling(), "signalling fills the node by itself");
}
