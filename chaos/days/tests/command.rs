//! The first days, and a deliberate bug that they have to find.

use std::process::{Command, Output};

fn simulate(arguments: &[&str]) -> (bool, String) {
    let Output { status, stdout, .. } =
        Command::new(env!("CARGO_BIN_EXE_starling-day-sim")).args(arguments).output().expect("the simulation starts");
    (status.success(), String::from_utf8_lossy(&stdout).into_owned())
}

#[test]
fn generated_days_keep_the_invariants() {
    let (has_passed, output) = simulate(&["--seeds", "8"]);
    assert!(has_passed, "{output}");
    for event in ["rooms opened", "moves for balance", "moves of drains", "even in time"] {
        assert!(output.contains(event), "no {event}: {output}");
    }
}

#[test]
fn days_without_moves_for_balance_stay_uneven() {
    let (has_passed, output) = simulate(&["--seeds", "3", "--no-rebalance"]);
    assert!(!has_passed && output.contains("moves would have helped"), "{output}");
}
