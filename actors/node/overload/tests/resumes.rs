//! The queue of resumes.

use crate::overload::admission::{Verdict, WAIT_MAX};
use crate::overload::resumes::{Resumes, WAITING_MAX};
use starling_runtime::clock;
use std::time::Instant;

fn next_turn(resumes: &mut Resumes<usize>, now: Instant) -> Vec<(usize, Verdict)> {
    resumes.begin_turn();
    std::iter::from_fn(|| resumes.poll(now)).collect()
}

#[test]
fn a_turn_grows_with_the_cores() {
    let at_once = [10, 1_000, 4_000].map(|millicores| {
        let mut resumes = Resumes::new(millicores);
        (0..1_000).filter(|resume| resumes.resume(*resume, clock::now()) == Some(Verdict::Admitted)).count()
    });
    assert_eq!(at_once, [8, 128, 512]);
}

#[test]
fn a_crowd_resumes_in_order_and_a_late_turn_is_no_larger() {
    let now = clock::now();
    let mut resumes = Resumes::new(10);
    let waiting: Vec<_> = (0..20).filter(|resume| resumes.resume(*resume, now).is_none()).collect();
    assert_eq!(waiting, Vec::from_iter(8..20));

    let later = now + WAIT_MAX / 2;
    for turn in [8..16, 16..20] {
        assert_eq!(next_turn(&mut resumes, later), turn.map(|resume| (resume, Verdict::Admitted)).collect::<Vec<_>>());
    }
    assert!(!resumes.is_idle());
    assert_eq!(next_turn(&mut resumes, later), []);
    assert!(resumes.is_idle());
}

#[test]
fn no_work_is_spent_on_clients_that_are_about_to_give_up() {
    let now = clock::now();
    let mut resumes = Resumes::new(10);
    for resume in 0..10 {
        resumes.resume(resume, now);
    }
    resumes.resume(10, now + WAIT_MAX / 2);

    let expected = [(8, Verdict::Refused), (9, Verdict::Refused), (10, Verdict::Admitted)];
    assert_eq!(next_turn(&mut resumes, now + WAIT_MAX), expected);
}

#[test]
fn the_queue_is_bounded() {
    let now = clock::now();
    let mut resumes = Resumes::new(1_000);
    let refused = (0..10_000).filter(|resume| resumes.resume(*resume, now) == Some(Verdict::Refused)).count();
    assert_eq!((resumes.waiting(), refused), (WAITING_MAX, 10_000 - 128 - WAITING_MAX));
}
