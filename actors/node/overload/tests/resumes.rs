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
fn a_turn_has_eight_resumes_for_each_core() {
    let at_once = [100, 1_000, 4_000].map(|millicores| {
        let mut resumes = Resumes::new(millicores);
        (0..100).filter(|resume| resumes.resume(*resume, clock::now()) == Some(Verdict::Admitted)).count()
    });
    assert_eq!(at_once, [2, 8, 32]);
}

#[test]
fn a_crowd_resumes_in_order_and_a_late_turn_is_no_larger() {
    let now = clock::now();
    let mut resumes = Resumes::new(250);
    let verdicts: Vec<_> = (0..5).map(|resume| resumes.resume(resume, now)).collect();
    assert_eq!(verdicts, [Some(Verdict::Admitted), Some(Verdict::Admitted), None, None, None]);

    let later = now + WAIT_MAX / 2;
    assert_eq!(next_turn(&mut resumes, later), [(2, Verdict::Admitted), (3, Verdict::Admitted)]);
    assert_eq!(next_turn(&mut resumes, later), [(4, Verdict::Admitted)]);
    assert!(!resumes.is_idle());
    assert_eq!(next_turn(&mut resumes, later), []);
    assert!(resumes.is_idle());
}

#[test]
fn no_work_is_spent_on_clients_that_are_about_to_give_up() {
    let now = clock::now();
    let mut resumes = Resumes::new(250);
    for resume in 0..5 {
        resumes.resume(resume, now);
    }
    resumes.resume(5, now + WAIT_MAX / 2);

    let expected = [(2, Verdict::Refused), (3, Verdict::Refused), (4, Verdict::Refused), (5, Verdict::Admitted)];
    assert_eq!(next_turn(&mut resumes, now + WAIT_MAX), expected);
}

#[test]
fn the_queue_is_bounded() {
    let now = clock::now();
    let mut resumes = Resumes::new(1_000);
    let refused = (0..10_000).filter(|resume| resumes.resume(*resume, now) == Some(Verdict::Refused)).count();
    assert_eq!((resumes.waiting(), refused), (WAITING_MAX, 10_000 - 8 - WAITING_MAX));
}
