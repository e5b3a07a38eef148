//! The command line of `starling-sim`.
#![expect(clippy::print_stdout, reason = "command line output")]

use crate::bug::Bug;
use crate::campaign::{Campaign, Failure, shrink, summary};
use crate::fencing::{FencingReport, ReusedIndex, simulate_fencing};
use crate::plan::Plan;
use rand::RngExt;
use std::time::Instant;

const USAGE: &str =
    "usage: sim --seeds N [--from M | --from random] [--threads T] [--once | --twice-one-in N] | --seed N [--tell]
       | --connections N: the fencing of SRTP indices, one short history per seed
       --crowded, --balanced, --scaled, --usual, --applications, --subrooms, --jobs: only such plans; --bug NAME: with a deliberate bug; --long: the complete story";

/// Failures whose stories are printed.
const STORIES_MAX: usize = 3;
/// Random first seeds are below this, so that they are short enough to type.
const RANDOM_START_MAX: u64 = 1_000_000_000_000;

/// Runs the command; returns whether all histories succeeded.
#[must_use]
pub fn command(arguments: &[String]) -> bool {
    run_command(arguments).unwrap_or_else(|why| {
        println!("{why}");
        false
    })
}

fn run_command(arguments: &[String]) -> Result<bool, String> {
    let value = |name: &str| arguments.iter().position(|word| word == name).and_then(|place| arguments.get(place + 1));
    let number = |name: &str| {
        let read = |word: &String| word.parse().map_err(|_| format!("{name} {word}: not a number"));
        value(name).map(read).transpose()
    };
    let has = |name: &str| arguments.iter().any(|word| word == name);

    if let Some(seeds) = number("--connections")? {
        return Ok(connections(seeds));
    }

    let bug = value("--bug").map(|name| name.parse::<Bug>()).transpose()?;
    let plan: fn(u64) -> Plan = match (has("--crowded"), has("--balanced"), has("--usual")) {
        (true, ..) => Plan::crowded,
        (_, true, _) => Plan::balanced,
        (_, _, true) => Plan::of_seed,
        _ if has("--subrooms") => Plan::with_subrooms,
        _ if has("--jobs") => Plan::with_jobs,
        _ if has("--scaled") => Plan::scaled,
        _ if has("--applications") => Plan::with_applications,
        _ => Plan::mixed,
    };

    if let Some(seed) = number("--seed")? {
        return Ok(one(seed, &Plan { bug, trace: has("--tell"), ..plan(seed) }, has("--long")));
    }

    let count = number("--seeds")?.ok_or(USAGE)?;
    let threads = number("--threads")?.and_then(|threads| usize::try_from(threads).ok()).unwrap_or(2);
    let twice_one_in = if has("--once") { 0 } else { number("--twice-one-in")?.unwrap_or(1) };
    let from = match value("--from").map(String::as_str) {
        Some("random") => rand::rng().random_range(0..RANDOM_START_MAX),
        _ => number("--from")?.unwrap_or(0),
    };
    from.checked_add(count).ok_or("the last seed exceeds 2^64")?;
    println!("{count} seeds from {from}");

    Ok(many(&Campaign { from, count, threads, twice_one_in, bug, plan, failed: |failure| println!("{failure}") }))
}

fn many(campaign: &Campaign) -> bool {
    let outcome = campaign.run();
    println!("{}", summary(&outcome));
    let broken = outcome.failures.iter().filter(|failure| failure.violation.is_some());
    for Failure { seed, .. } in broken.take(STORIES_MAX) {
        print_story(*seed, &Plan { bug: campaign.bug, ..(campaign.plan)(*seed) }, false);
    }
    println!("{} seeds, {} failed", campaign.count, outcome.failures.len());
    outcome.failures.is_empty()
}

#[expect(clippy::disallowed_methods, reason = "the start time does not matter")]
fn connections(seeds: u64) -> bool {
    let mut text = FencingReport::default();
    let start = Instant::now();
    let mut failed = 0;
    for seed in 0..seeds {
        match simulate_fencing(seed, None, start) {
            Ok(report) => text.add(report),
            Err(ReusedIndex { index, at_ms }) => {
                failed += 1;
                println!("seed {seed}: index {index} encrypts a second packet after {at_ms} ms");
            }
        }
    }

    let FencingReport { packets, takeovers, beside, stopped, reconnects } = text;
    println!(
        "{packets} packets; another node took over the connections {takeovers} times, {beside} of them beside a living host"
    );
    println!("{stopped} steps without a permitted index; all clients reconnected {reconnects} times");
    println!("{seeds} seeds, {failed} failed");

    failed == 0
}

fn one(seed: u64, plan: &Plan, long: bool) -> bool {
    match crate::run(seed, plan) {
        Ok(report) => {
            println!("{report:#?}");
            true
        }
        Err(violation) => {
            println!("seed {seed}: {violation}");
            if !plan.trace {
                print_story(seed, plan, long);
            }
            false
        }
    }
}

fn print_story(seed: u64, plan: &Plan, long: bool) {
    let with_story = Plan { story: true, ..plan.clone() };
    let found = if long { crate::run(seed, &with_story).err().map(|it| (with_story, it)) } else { shrink(seed, plan) };
    let Some((plan, violation)) = found else { return };

    let mishaps = plan.faults + plan.moves + plan.migration_faults;
    println!("\nthe story of seed {seed}, without {} of its {mishaps} faults and moves,", plan.skipped.len());
    println!("{} nodes, {} rooms, {} clients:", plan.nodes, plan.rooms, plan.clients);
    for line in &violation.story {
        println!("{line}");
    }

    println!("{violation}");
}
