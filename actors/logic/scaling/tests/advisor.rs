//! The advice for loads, faults and policies.

use super::*;
use crate::Period;
use crate::advice::HoldKind;
use proptest::prelude::*;

fn order(advice: &PoolAdvice) -> Vec<&str> {
    advice.removal_order.iter().map(NodeId::as_str).collect()
}

#[test]
fn advice_rises_at_once_and_falls_after_the_quiet_time() {
    let mut cluster = Cluster::new(3, |_| ());
    let advice = cluster.run(1);
    assert_eq!((advice.wanted, advice.needed, &*advice.reason), (3, 1, "the minimum"));

    cluster.send(240);
    let advice = cluster.run(2);
    assert_eq!((advice.wanted, &*advice.reason), (5, "egress of 240.0 Mbit/s: 4 nodes at 60 %, plus 1 spare"));

    cluster.send(0);
    let advice = cluster.run(31);
    assert_eq!((advice.wanted, advice.needed), (5, 1));
    assert!(advice.reason.starts_with("quiet time for another 0m30s (egress of 240.0"), "{}", advice.reason);
    assert_eq!((cluster.run(29).wanted, cluster.run(1).wanted), (5, 3));

    let history: Vec<_> = cluster.run(1).history.iter().map(|it| ((it.at_ms - START_MS) / 1_000, it.wanted)).collect();
    assert_eq!(history, [(1, 3), (64, 5), (125, 3)]);
}

#[test]
fn burst_of_one_second_and_ffmpeg_add_no_node() {
    let mut cluster = Cluster::new(3, |_| ());
    cluster.load("n2").recordings.ffmpeg_millicores = 3_000;
    cluster.load("n1").cpu_millicores = 3_000;
    cluster.run(1);
    cluster.load("n1").cpu_millicores = 0;
    assert_eq!(cluster.run(3).wanted, 3);
    cluster.load("n1").cpu_millicores = 1_850;
    assert_eq!(cluster.run(2).reason, "CPU load of 1.9 cores: 4 nodes at 60 %, plus 1 spare");
}

#[test]
fn streams_that_wait_for_cpu_count_as_load() {
    let mut cluster = Cluster::new(3, |_| ());
    cluster.load("n2").recordings.waiting_stream_millicores = 1_800;
    assert_eq!(cluster.run(1).reason, "CPU load of 1.8 cores: 3 nodes at 60 %, plus 1 spare");
}

#[test]
fn maximum_wins_and_says_what_it_cuts() {
    let mut cluster = Cluster::new(3, |pool| pool.max = 4);
    cluster.send(600);
    let advice = cluster.run(2);
    assert_eq!((advice.wanted, advice.needed), (4, 11));
    assert!(advice.reason.starts_with("the maximum, instead of 11 nodes (egress of 600.0"), "{}", advice.reason);
    ["n4", "n5"].into_iter().for_each(|name| cluster.join(name, &ALL));
    assert_eq!(cluster.run(1).next_to_remove, Some(id("n5")), "whatever the load");
}

#[test]
fn pool_shrinks_in_steps_that_an_hpa_notices() {
    for (nodes, wanted) in [(6, 5), (10, 8), (30, 26)] {
        assert_eq!(Cluster::new(nodes, |_| ()).run(1).wanted, wanted);
    }
}

#[test]
fn new_node_and_new_advisor_start_the_quiet_time() {
    let mut cluster = Cluster::new(3, |_| ());
    cluster.join("n4", &ALL);
    assert_eq!((cluster.run(60).wanted, cluster.run(1).wanted), (4, 3));
    cluster.advisor = Advisor::default();
    assert_eq!((cluster.run(60).wanted, cluster.run(1).wanted), (4, 3));
}

#[test]
fn quiet_time_of_a_new_node_starts_when_it_is_ready() {
    let mut cluster = Cluster::new(3, |_| ());
    cluster.join("n4", &ALL);
    cluster.metadata("n4").ready = false;
    cluster.run(2);
    cluster.metadata("n4").ready = true;
    assert_eq!((cluster.run(60).wanted, cluster.run(1).wanted), (4, 3));
}

#[test]
fn nothing_shrinks_while_a_node_is_suspect_dead_or_unknown() {
    type Fault = fn(&mut Member);

    let faults: [(Fault, &str); 3] = [
        (|member| member.state = MemberState::Suspect, "n6 is suspect"),
        (|member| member.state = MemberState::Dead, "n6 is dead"),
        (|member| member.metadata = None, "the load of n6 is unknown"),
    ];

    for (fault, why) in faults {
        let mut cluster = Cluster::new(6, |_| ());
        fault(cluster.member("n6"));
        let advice = cluster.run(300);
        assert_eq!((advice.wanted, advice.next_to_remove), (6, None), "{why}");
        assert_eq!(advice.hold.map(|hold| (hold.kind, hold.why)), Some((HoldKind::Fault, why.to_owned())));
        cluster.member("n6").state = MemberState::Forgotten;
        assert_eq!(cluster.run(1).wanted, 4, "{why}");
    }
}

#[test]
fn node_out_of_service_is_no_capacity_and_no_scale_in() {
    use starling_cluster_types::member::{Fault, Health};
    let mut cluster = Cluster::new(6, |_| ());
    let health = Health { fault: Some(Fault::Unreachable), is_out_of_service: true };
    cluster.member("n6").metadata.as_mut().unwrap().set_health(health);
    cluster.member("n6").state = MemberState::Draining;
    let advice = cluster.run(300);
    assert_eq!((advice.wanted, advice.running, advice.next_to_remove), (6, 5, None));
    assert_eq!(advice.hold.map(|hold| (hold.kind, hold.why)), Some((HoldKind::Fault, "n6 is out of service".into())));
}

#[test]
fn partition_holds_after_its_other_side_is_no_longer_listed() {
    let mut cluster = Cluster::new(9, |_| ());
    for state in [MemberState::Dead, MemberState::Forgotten] {
        ["n6", "n7", "n8", "n9"].into_iter().for_each(|name| cluster.member(name).state = state);
        let advice = cluster.run(1_000);
        assert_eq!((advice.wanted, advice.hold.unwrap().why.as_str()), (9, "4 of 9 nodes are out of reach"));
    }
    ["n6", "n7", "n8", "n9"].into_iter().for_each(|name| cluster.member(name).state = MemberState::Serving);
    assert_eq!(cluster.run(61).wanted, 8);
}

#[test]
fn nodes_that_leave_together_are_no_partition() {
    let mut cluster = Cluster::new(6, |_| ());
    ["n5", "n6"].into_iter().for_each(|name| cluster.member(name).state = MemberState::Left);
    assert_eq!((cluster.run(1).hold, cluster.run(1).wanted), (None, 3));
}

#[test]
fn drain_stops_a_further_fall_and_its_load_still_counts() {
    let mut cluster = Cluster::new(6, |_| ());
    cluster.member("n6").state = MemberState::Draining;
    let advice = cluster.run(100);
    assert_eq!((advice.wanted, advice.running, advice.hold.unwrap().kind), (5, 5, HoldKind::Drain));
    cluster.load("n6").egress_kbps = 300_000;
    assert_eq!(cluster.run(2).wanted, 6);
}

#[test]
fn cheapest_node_goes_first() {
    let mut cluster = Cluster::new(7, |pool| pool.keep.extend([id("n6")]));
    cluster.load("n1").recordings.capturing = 1;
    cluster.load("n2").participants = 2;
    cluster.load("n2").noticing_participants = 1;
    cluster.load("n7").participants = 50;
    cluster.load("n5").participants = 3;
    assert_eq!(order(&cluster.run(1)), ["n4", "n3", "n5", "n7", "n2", "n1"]);
}

#[test]
fn large_node_stays_if_the_small_ones_would_have_to_grow() {
    let mut cluster = Cluster::new(4, |_| ());
    cluster.metadata("n4").capacity.egress_mbps = 1_000;
    cluster.send(300);
    assert_eq!(order(&cluster.run(2)), ["n3", "n2", "n1"]);
}

#[test]
fn recorders_grow_apart_from_rooms() {
    let mut cluster = Cluster::new(3, |_| ());
    let roles = [Role::Record, Role::Transcode];
    cluster
        .policy
        .pools
        .insert("rec".into(), PoolPolicy { free_recording_slots: 2, ..PoolPolicy::new(roles.into(), 9) });
    cluster.join("r1", &roles);
    cluster.join("stray", &[Role::Room]);
    cluster.load("r1").recordings.capture_slots = 4;
    cluster.load("r1").recordings.capturing = 3;
    cluster.run(1);

    let advice = cluster.pool("rec");
    assert_eq!((advice.wanted, &*advice.reason), (2, "3 recordings and 2 free slots: 2 nodes"));
    assert_eq!((advice.headroom.recording_slots, advice.headroom.people), (Some(1), None));

    cluster.load("n1").recordings.unstarted = 4;
    assert_eq!((cluster.run(1).wanted, cluster.pool("rec").wanted), (3, 3));
    cluster.load("n1").recordings.work_minutes = 90;
    cluster.run(119);
    assert_eq!(cluster.pool("rec").wanted, 3, "a short queue ends before a machine boots");
    assert_eq!((cluster.run(1).wanted, &*cluster.pool("rec").reason), (3, "90 core-minutes of work on recordings"));
    assert_eq!(cluster.advice().nodes_without_pool, [id("stray")]);
}

#[test]
fn compositions_get_nodes_by_their_minutes_of_work_and_not_by_their_number() {
    let wanted = |work_minutes| {
        let mut cluster = Cluster::new(1, |_| ());
        let recordings = &mut cluster.load("n1").recordings;
        recordings.slots = 8;
        recordings.waiting = 30;
        recordings.work_minutes = work_minutes;
        cluster.run(121).wanted
    };
    assert_eq!([wanted(30), wanted(540)], [wanted(1), 5]);
}

#[test]
fn refused_rooms_add_one_node_unless_one_is_empty() {
    let mut cluster = Cluster::new(3, |_| ());
    cluster.load("n2").refused_rooms = 1;
    let advice = cluster.run(60);
    assert_eq!(
        (advice.wanted, &*advice.reason),
        (3, "the minimum; rooms were refused even by an empty node, so check its capacity")
    );

    ["n1", "n2", "n3"].into_iter().for_each(|name| cluster.load(name).rooms = 1);
    assert_eq!(cluster.run(1).wanted, 3, "the count has not risen");
    cluster.load("n2").refused_rooms = 2;
    assert_eq!((cluster.run(1).reason.as_str(), cluster.run(1).wanted), ("rooms were refused for lack of capacity", 4));
}

#[test]
fn schedule_starts_early_by_the_boot_time() {
    let period =
        Period { days: "mon".parse().unwrap(), from: "00:05".parse().unwrap(), to: "00:10".parse().unwrap(), min: 6 };
    let mut cluster = Cluster::new(3, |pool| {
        pool.schedule = vec![period];
        pool.boot_time = Duration::from_secs(120);
    });
    assert_eq!((cluster.run(118).wanted, &*cluster.run(1).reason), (3, "the schedule's minimum until 00:10"));
    assert_eq!((cluster.run(419).wanted, cluster.run(1).wanted), (6, 3));
}

#[test]
fn rising_load_is_extended_by_the_boot_time_but_a_returning_nodes_load_is_not() {
    let mut cluster = Cluster::new(3, |pool| pool.boot_time = Duration::from_secs(30));
    cluster.send(120);
    assert_eq!(cluster.run(2).reason, "expected egress of 240.0 Mbit/s: 4 nodes at 60 %, plus 1 spare");
    assert_eq!(cluster.run(31).needed, 3);
    cluster.join("n4", &ALL);
    cluster.load("n4").participants = 10;
    cluster.load("n4").egress_kbps = 60_000;
    assert_eq!((cluster.run(2).needed, cluster.run(2).needed), (4, 4));
}

#[test]
fn headroom_in_people_is_measured_on_a_busy_pool() {
    let mut cluster = Cluster::new(3, |_| ());
    let idle = cluster.run(1).headroom;
    assert!(!idle.people_measured && idle.percent == 100 && idle.people.is_some_and(|people| people > 50), "{idle:?}");
    cluster.send(75);
    cluster.load("n1").participants = 200;
    let busy = cluster.run(2).headroom;
    assert_eq!((busy.percent, busy.people, busy.people_measured), (75, Some(600), true));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, rng_seed: proptest::test_runner::RngSeed::Fixed(42), ..ProptestConfig::default() })]

    #[test]
    fn advice_is_the_peak_of_the_formula_within_its_bounds(loads in prop::collection::vec((0..3_000_u32, 3..50_u32), 1..20)) {
        let mut cluster = Cluster::new(3, |_| ());
let mut needs = vec![1; 60];
        for (mbps, seconds) in loads {
            cluster.send(mbps);
            let before = needs[needs.len() - 1];
            needs.push(before);
            needs.extend((1..seconds).map(|_| mbps.div_ceil(60) + 1));
            let peak = needs[needs.len() - 60..].iter().max().unwrap();
            prop_assert_eq!(cluster.run(seconds).wanted, (*peak).clamp(3, 40));
        }
    }
}

#[test]
fn a_misspelt_id_in_keep_is_named() {
    let mut cluster = Cluster::new(3, |policy| policy.keep = [id("n1"), id("n-2")].into());
    cluster.run(1);
    assert_eq!(cluster.advice().missing_kept_nodes, [id("n-2")]);
}
