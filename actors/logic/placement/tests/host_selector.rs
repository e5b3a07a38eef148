//! Distribution of rooms over hosts: in proportion to capacity, and without herding.

use crate::RoomHints;
use crate::host_selector::HostSelector;
use crate::membership::Membership;
use crate::tests::{member, serving, view_of};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::{Load, MemberId, MemberState};
use std::time::{Duration, Instant};

const SEEDS: u64 = 40;

fn three() -> [(MemberId, u32); 3] {
    [(member("ND_a", 1), 2_000), (member("ND_b", 1), 2_000), (member("ND_c", 1), 4_000)]
}

fn gossip(rooms: [u32; 3]) -> Membership {
    let me = member("ND_a", 1);
    let members = three().into_iter().zip(rooms);
    let members = members.map(|((id, capacity), rooms)| serving(&me, &id, capacity, Load { rooms, ..Load::default() }));
    let mut membership = Membership::default();
    membership.update(view_of(&me, members.collect()));
    membership
}

#[expect(clippy::disallowed_methods, reason = "an instant cannot be made from nothing")]
fn start() -> Instant {
    Instant::now()
}

/// Three directory nodes place `rooms` within the time `over`. Each receives the number of rooms per host `late` after
/// the fact.
fn place(seed: u64, rooms: u32, over: Duration, late: Duration) -> [u32; 3] {
    let mut owners: Vec<HostSelector> = (0..3).map(|directory| HostSelector::new(seed * 3 + directory)).collect();
    let nodes = three();
    let start = start();

    let mut placed: Vec<(Instant, usize)> = Vec::new();
    for number in 0..rooms {
        let now = start + over * number / rooms;
        let seen = |node| placed.iter().filter(|(at, place)| *place == node && *at + late <= now).count() as u32;
        let cluster = gossip([seen(0), seen(1), seen(2)]);
        let directory = &mut owners[(number % 3) as usize];
        let host =
            directory.choose(&format!("r{number}").into(), &RoomHints::default(), |_| false, &cluster, now).unwrap();
        placed.push((now, nodes.iter().position(|(id, _)| *id == host).unwrap()));
    }

    [0, 1, 2].map(|node| placed.iter().filter(|(_, place)| *place == node).count() as u32)
}

#[test]
fn three_hundred_rooms_spread_by_capacity_within_15_percent() {
    let mut worst: f64 = 0.0;
    for seed in 0..SEEDS {
        for over in [Duration::from_secs(1), Duration::from_secs(30), Duration::from_secs(300)] {
            let shares = place(seed, 300, over, Duration::from_secs(1));
            for (share, expected) in shares.into_iter().zip([75.0, 75.0, 150.0]) {
                worst = worst.max((f64::from(share) - expected).abs() / expected);
                assert!(worst <= 0.15, "seed {seed}, over {over:?}: {shares:?}");
            }
        }
    }

    println!("300 rooms over 1:1:2, {SEEDS} seeds x 3 rates: worst deviation {:.1} %", worst * 100.0);
}

/// Like [`place`] within 30 s, on nodes of 1,000, 1,000 and 2,000 thousandths of a core that measure more load than
/// rooms cause: `idle` always, up to `wavers` more at random, and `per_join` for each room placed in the last second.
fn place_on_busy(seed: u64, idle: u32, wavers: u32, per_join: u32) -> [u32; 3] {
    let mut owners: Vec<HostSelector> = (0..3).map(|directory| HostSelector::new(seed * 3 + directory)).collect();
    let mut random = SmallRng::seed_from_u64(seed);
    let nodes = three();
    let start = start();
    let rooms = 300_u32;
    let me = member("ND_a", 1);

    let mut placed: Vec<(Instant, usize)> = Vec::new();
    let mut seen = [Load::default(); 3];
    for number in 0..rooms {
        let now = start + Duration::from_millis(100) * number;
        if number % 10 == 0 {
            seen = [0, 1, 2].map(|node| {
                let there = placed.iter().filter(|(_, place)| *place == node);
                let came = there.clone().filter(|(at, _)| *at + Duration::from_secs(1) > now).count() as u32;
                let cpu_millicores = idle + random.random_range(0..=wavers) + came * per_join;
                Load { cpu_millicores, rooms: there.count() as u32, ..Load::default() }
            });
        }

        let members = nodes.iter().zip(seen).map(|((id, capacity), load)| serving(&me, id, capacity / 2, load));
        let mut cluster = Membership::default();
        cluster.update(view_of(&me, members.collect()));

        let directory = &mut owners[(number % 3) as usize];
        let host =
            directory.choose(&format!("r{number}").into(), &RoomHints::default(), |_| false, &cluster, now).unwrap();
        placed.push((now, nodes.iter().position(|(id, _)| *id == host).unwrap()));
    }

    [0, 1, 2].map(|node| placed.iter().filter(|(_, place)| *place == node).count() as u32)
}

#[test]
fn idle_cpu_load_does_not_distort_the_distribution() {
    for (idle, wavers, per_join) in [(0, 0, 0), (60, 40, 0), (150, 100, 0), (100, 60, 40), (250, 100, 10)] {
        let mut worst: f64 = 0.0;
        for seed in 0..SEEDS {
            let shares = place_on_busy(seed, idle, wavers, per_join);
            for (share, expected) in shares.into_iter().zip([75.0, 75.0, 150.0]) {
                worst = worst.max((f64::from(share) - expected).abs() / expected);
                assert!(worst <= 0.15, "seed {seed}, idle {idle} +{wavers}, {per_join} a join: {shares:?}");
            }
        }
        println!("idle {idle} +{wavers}, {per_join} a join: worst deviation {:.1} %", worst * 100.0);
    }
}

#[test]
fn a_hundred_rooms_in_one_second_do_not_herd() {
    let mut most = [0; 3];
    for seed in 0..SEEDS {
        let shares = place(seed, 100, Duration::from_secs(1), Duration::from_secs(1));
        most = [0, 1, 2].map(|node| most[node].max(shares[node]));
        assert!(shares[0] <= 35 && shares[1] <= 35 && shares[2] <= 65, "seed {seed}: {shares:?}");
    }
    println!("100 rooms in 1 s over 1:1:2, {SEEDS} seeds: most on one node {most:?}");
}

#[test]
fn only_a_serving_ready_node_of_the_region_is_preferred() {
    let me = member("ND_a", 1);
    for (state, ready, able) in [
        (MemberState::Serving, true, true),
        (MemberState::Suspect, true, false),
        (MemberState::Draining, true, false),
        (MemberState::Serving, false, false),
    ] {
        let mut near = serving(&me, &member("ND_b", 1), 1_000, Load::default());
        near.state = state;
        let metadata = near.metadata.as_mut().unwrap();
        metadata.region = "eu".to_owned();
        metadata.ready = ready;

        let far = serving(&me, &member("ND_c", 1), 8_000, Load::default());
        let mut cluster = Membership::default();
        cluster.update(view_of(&me, vec![near, far]));

        let hints = RoomHints { max_participants: 0, region: "eu".to_owned(), is_return: false };
        for seed in 0..50 {
            let host = HostSelector::new(seed).choose(&"r".into(), &hints, |_| false, &cluster, start()).unwrap();
            assert_eq!(host == member("ND_b", 1), able, "{state:?} ready {ready}");
        }
    }
}
