//! A few seeds of the simulation, and its deliberate bugs.

#![cfg(test)]

use std::process::Command;

fn simulate(arguments: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_starling-disk-sim")).args(arguments.split(' ')).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn nothing_acknowledged_is_lost_and_nothing_deleted_returns() {
    let output = simulate("--from 0 --seeds 12");
    assert!(output.starts_with("12 seeds from 0, 0 failed"), "{output}");
}

fn assert_passes<const N: usize>(seeds: [u32; N]) {
    for seed in seeds {
        let output = simulate(&format!("--from {seed} --seeds 1 --no-mistakes"));
        assert!(output.contains(", 0 failed"), "{output}");
    }
}

#[test]
fn node_that_has_missed_an_erasure_does_not_leave_the_person_in_the_bucket() {
    assert_passes([2_063_645_169, 3_513_557_854]);
}

#[test]
fn node_that_leaves_the_view_for_a_moment_gets_the_changes_of_that_moment() {
    assert_passes([2_156_115_428, 2_156_115_582]);
}

#[test]
fn node_that_has_missed_a_deletion_does_not_leave_the_object_in_the_bucket() {
    assert_passes([3_835_481_146]);
}

#[test]
fn missing_copy_that_a_failed_transfer_discovers_is_replaced() {
    assert_passes([920_350_861]);
}

fn assert_passes_with_mistakes(seed: u32) {
    let output = simulate(&format!("--from {seed} --seeds 1"));
    assert!(output.contains(", 0 failed"), "{output}");
}

#[test]
fn retention_goes_on_once_a_slow_clock_is_corrected() {
    assert_passes_with_mistakes(3_434_504_245);
}

#[test]
fn drain_during_the_change_to_a_bucket_keeps_the_latest_version_of_a_report() {
    assert_passes_with_mistakes(1_084_531_175);
}

#[test]
fn drain_keeps_a_version_of_a_report_that_a_slow_clock_has_dated_too_early() {
    assert_passes_with_mistakes(1_000_294_124);
}

#[test]
fn good_copy_replaces_a_damaged_one_of_the_same_length_in_the_bucket() {
    assert_passes_with_mistakes(1_000_285_754);
}

#[test]
fn loss_of_a_zone_loses_nothing_acknowledged() {
    let output = simulate("--zones --from 0 --seeds 12");
    assert!(output.starts_with("12 seeds from 0, 0 failed"), "{output}");
}

#[test]
fn version_of_a_report_that_is_lost_with_its_zone_hides_no_earlier_one() {
    let output = simulate("--zones --from 305 --seeds 1");
    assert!(output.contains(", 0 failed"), "{output}");
}

#[test]
fn loss_of_a_zone_loses_objects_if_nodes_ignore_zones() {
    let is_lost = |seed| simulate(&format!("--zones --from {seed} --seeds 1 --bug no-zones")).contains("is lost");
    assert!((0..50).any(is_lost));
}

#[test]
fn each_check_finds_its_deliberate_bug() {
    for (bug, verdict) in [
        ("no-sync", "is lost"),
        ("forgotten-deletions", "has returned"),
        ("no-copies", "too few copies"),
        ("lone-retention", "is lost"),
        ("trusted-clock", "is lost"),
        ("no-votes", "outlasts its retention"),
    ] {
        assert!(
            (0..200).any(|seed| simulate(&format!("--from {seed} --seeds 1 --bug {bug}")).contains(verdict)),
            "{bug}"
        );
    }
}
