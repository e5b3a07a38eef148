//! Runs the real placement cores through generated days: bells, rooms that open empty and fill, limits of every size, names that return,
//! mixed capacities, and nodes and zones that come and go. Links are instant and lose nothing; `chaos/sim` has the faults of the protocol.
//!
//! - `timetable`: the rooms and node events of one seed
//! - `cluster`: the cores, their links and their gossip
//! - `load`: what rooms really cost, and what nodes measure
//! - `day`: plays a timetable
//! - `judge`: the invariants

#![expect(clippy::print_stdout, reason = "a command")]

mod cluster;
mod day;
mod judge;
mod load;
mod timetable;

use clap::Parser;
use judge::Counts;
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
struct Arguments {
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    from: u32,
    /// Number of seeds. With one, the loads and events are printed.
    #[arg(long, default_value_t = 5_000)]
    seeds: u32,
    /// A deliberate bug, which the checks have to find: no rooms move for balance.
    #[arg(long)]
    no_rebalance: bool,
}

fn main() -> ExitCode {
    let Arguments { from, seeds, no_rebalance } = Arguments::parse();
    let mut totals = Counts::new();
    let mut failed = 0;
    for seed in from..from.saturating_add(seeds) {
        match day::simulate(u64::from(seed), !no_rebalance, seeds == 1) {
            Ok(counts) => counts.into_iter().for_each(|(name, count)| *totals.entry(name).or_default() += count),
            Err(violation) => {
                failed += 1;
                println!("seed {seed}: {violation}");
            }
        }
    }

    println!("{seeds} seeds from {from}, {failed} failed: {totals:?}");
    ExitCode::from(u8::from(failed > 0))
}
