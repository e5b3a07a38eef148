//! Runs the real code of tables and objects on simulated disks that lose unsynced writes, tear, fill up, and come back empty or old.
//!
//! - `disk`, `database_files`, `object_files`: such a disk, as redb and object_store see it
//! - `network`: the nodes, their views and their calls
//! - `mistakes`: wrong clocks and settings
//! - `world`: the requests and faults of one seed
//! - `zones`: those of a cluster that loses one of three zones
//! - `promises`: what was acknowledged, and the checks of it

#![expect(clippy::print_stdout, reason = "a command")]

mod database_files;
mod disk;
mod mistakes;
mod network;
mod object_files;
mod promises;
mod world;
mod zones;

use clap::Parser;
use disk::Bug;
use std::process::ExitCode;
use world::{Counts, World};

#[derive(Parser)]
struct Arguments {
    /// The first seed; random by default.
    #[arg(long)]
    from: Option<u32>,
    /// Number of seeds. With one, each step is printed.
    #[arg(long, default_value_t = 1_000)]
    seeds: u64,
    /// A deliberate bug, which the checks have to find.
    #[arg(long)]
    bug: Option<Bug>,
    /// Keep everything forever, with right clocks and settings on all nodes.
    #[arg(long)]
    no_mistakes: bool,
    /// Simulate nodes in three zones, of which one is lost with its disks.
    #[arg(long)]
    zones: bool,
}

fn simulate(seed: u64, arguments: &Arguments) -> Result<Counts, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .map_err(|it| it.to_string())?;

    let is_verbose = arguments.seeds == 1;
    if arguments.zones {
        runtime.block_on(World::new(seed, 3..=7, arguments.bug, false).lose_zone(is_verbose))
    } else {
        runtime.block_on(World::new(seed, 1..=4, arguments.bug, !arguments.no_mistakes).run(is_verbose))
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let seeds = arguments.seeds;
    let from = u64::from(arguments.from.unwrap_or_else(rand::random));
    let mut totals = Counts::new();
    let mut failed = 0;
    for seed in from..from.saturating_add(seeds) {
        match simulate(seed, &arguments) {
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
