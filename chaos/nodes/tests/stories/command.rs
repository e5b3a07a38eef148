//! The command and its generated histories.

use std::process::Command;

fn run(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_starling-node-sim")).args(arguments).output().expect("a process");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    printed
}

#[test]
fn a_seed_repeats_its_history_with_and_without_the_log() {
    let first = run(&["--seed=1"]);

    assert!(first.contains("fingerprint"), "{first}");
    assert_eq!(run(&["--seed=1", "--log=debug"]), first);
}

#[test]
fn generated_histories_keep_the_invariants() {
    assert_eq!(run(&["--from=44", "--seeds=2"]), "2 seeds from 44, 0 failed\n");

    // Cuts of links and in one direction, and nodes that return from a power loss before they are missed.
    for seed in ["33", "177", "205", "259", "325", "550"] {
        run(&["--seed", seed]);
    }
}

#[test]
fn histories_with_late_returns_keep_the_invariants() {
    // A paused host with people who have left since, a dial from before a cut, and a room that returns to a host that still closes it.
    for seed in ["809", "1428", "1608"] {
        run(&["--seed", seed]);
    }
}
