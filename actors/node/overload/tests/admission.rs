//! Admission at a node of one core.

use super::TICK;
use crate::overload::admission::{Admission, PARTICIPANTS_MIN, Usage, Verdict, WAIT_MAX};
use starling_cluster::member::Capacity;
use starling_runtime::clock;
use std::time::Instant;

const CAPACITY: Capacity = Capacity { cpu_millicores: 1_000, egress_mbps: 1_000 };

fn node(usage: Usage) -> (Admission<usize>, Instant) {
    let mut admission = Admission::new(CAPACITY, 1_000, clock::now());
    let now = clock::now() + TICK;
    (0..50).for_each(|_| admission.measured(usage, TICK, now));
    (admission, now)
}

fn using(cpu_millicores: f64) -> Usage {
    Usage { cpu_millicores, participants: 100, ..Usage::default() }
}

fn decided(admission: &mut Admission<usize>, now: Instant) -> Vec<(usize, Verdict)> {
    std::iter::from_fn(|| admission.poll(now)).collect()
}

#[test]
fn rush_waits_in_order_and_the_rest_is_refused_at_once() {
    let (mut admission, now) = node(using(100.0));
    let verdicts: Vec<_> = (0..1_500).map(|join| admission.join(join, now)).collect();
    let count = |verdict| verdicts.iter().filter(|it| **it == verdict).count();
    assert_eq!([Some(Verdict::Admitted), None, Some(Verdict::Refused)].map(count), [10, 150, 1_340]);
    let later: Vec<_> = (1..=15).flat_map(|tick| decided(&mut admission, now + TICK * tick)).collect();
    assert_eq!(later, (10..160).map(|join| (join, Verdict::Admitted)).collect::<Vec<_>>());
}

#[test]
fn people_whose_load_comes_late_do_not_overfill_the_node() {
    for (cpu, egress) in [(4.0, 0.0), (0.5, 4.0)] {
        let (mut admission, mut now) = node(Usage::default());
        let mut present = vec![0_usize; 8];
        for tick in 0..300 {
            now += TICK;
            let flowing = present[tick] as f64;
            let participants = present[tick + 7];
            admission.measured(
                Usage {
                    cpu_millicores: cpu * flowing,
                    media_millicores: 0.8 * cpu * flowing,
                    egress_mbps: egress * flowing,
                    participants,
                    ..Usage::default()
                },
                TICK,
                now,
            );

            let waited = decided(&mut admission, now).into_iter().map(|(_, verdict)| verdict);
            let verdicts = waited.chain((0..50).filter_map(|join| admission.join(join, now)));
            present.push(participants + verdicts.filter(|it| *it == Verdict::Admitted).count());
        }

        assert!((200..=if egress > 0.0 { 300 } else { 250 }).contains(&present[300]), "{} people", present[300]);
    }
}

#[test]
fn node_that_stays_overloaded_refuses_without_a_wait() {
    let (mut admission, now) = node(Usage { is_overloaded: true, ..using(100.0) });
    assert_eq!(admission.join(1, now), None);
    assert_eq!(decided(&mut admission, now + WAIT_MAX), [(1, Verdict::Refused)]);
    assert_eq!(admission.join(2, now + WAIT_MAX), Some(Verdict::Refused));
    admission.measured(using(100.0), TICK, now + WAIT_MAX);
    assert_eq!(admission.join(3, now + WAIT_MAX), Some(Verdict::Admitted));
}

#[test]
fn joins_wait_behind_resumes() {
    let (mut admission, now) = node(using(100.0));
    (0..500).for_each(|_| admission.resume(now));
    assert_eq!((admission.join(1, now), decided(&mut admission, now + TICK * 4)), (None, vec![]));
    assert_eq!(decided(&mut admission, now + TICK * 6), [(1, Verdict::Admitted)]);
}

#[test]
fn new_rooms_are_refused_before_latecomers() {
    let (mut admission, now) = node(using(820.0));
    assert_eq!((admission.refuses_rooms(), admission.join(1, now)), (true, Some(Verdict::Admitted)));
}

#[test]
fn silent_listeners_are_admitted_only_as_far_as_all_can_resume() {
    let verdicts = [4_200, 4_300].map(|participants| {
        let (mut admission, now) = node(Usage { participants, ..using(250.0) });
        admission.join(1, now)
    });
    assert_eq!(verdicts, [Some(Verdict::Admitted), None]);
}

#[test]
fn first_few_people_enter_a_node_that_is_busy_otherwise() {
    let (mut admission, now) = node(Usage { participants: 0, is_overloaded: true, ..using(1_000.0) });
    assert!(!admission.refuses_rooms());
    assert_eq!((0..50).filter(|join| admission.join(*join, now) == Some(Verdict::Admitted)).count(), PARTICIPANTS_MIN);
}

#[test]
fn cpu_of_refusals_keeps_nobody_out_but_that_of_media_does() {
    let verdicts = [100.0, 700.0].map(|media_millicores| {
        let (mut admission, now) = node(using(100.0));
        for _ in 0..50 {
            (0..50).for_each(|_| admission.count_refusal());
            admission.measured(Usage { media_millicores, ..using(1_000.0) }, TICK, now);
        }
        admission.join(1, now)
    });
    assert_eq!(verdicts, [Some(Verdict::Admitted), None]);
}

#[test]
fn joins_pause_while_media_wait_and_nobody_is_refused_for_it() {
    let (mut admission, now) = node(using(600.0));
    admission.measured(Usage { is_strained: true, ..using(1_000.0) }, TICK, now);
    assert!((0..20).all(|join| admission.join(join, now).is_none()));
    assert_eq!(decided(&mut admission, now + TICK), []);
    assert!(!admission.has_joins(now + TICK));

    admission.measured(using(600.0), TICK, now + TICK);
    let later: Vec<_> = (1..15).flat_map(|tick| decided(&mut admission, now + TICK * tick)).collect();
    assert_eq!(later, (0..20).map(|join| (join, Verdict::Admitted)).collect::<Vec<_>>());
}

#[test]
fn after_strain_joins_follow_the_real_cpu_instead_of_the_declared_one() {
    let now = clock::now();
    let at_once = [false, true].map(|is_strained| {
        let mut admission = Admission::new(Capacity { cpu_millicores: 64_000, ..CAPACITY }, 1_000, now);
        admission.measured(Usage { is_strained, ..using(100.0) }, TICK, now);
        admission.measured(using(100.0), TICK, now + TICK);
        (0..100).filter(|join| admission.join(*join, now + TICK) == Some(Verdict::Admitted)).count()
    });
    assert_eq!(at_once, [100, 12]);
}

#[test]
fn lasting_strain_delays_joins_by_two_seconds() {
    let (mut admission, now) = node(using(600.0));
    admission.measured(Usage { is_strained: true, ..using(600.0) }, TICK, now);
    assert_eq!(admission.join(1, now), None);
    assert_eq!(decided(&mut admission, now + TICK * 9), []);
    assert_eq!(decided(&mut admission, now + TICK * 10), [(1, Verdict::Admitted)]);
}
