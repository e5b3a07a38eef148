//! `starling-node-sim`: runs generated histories of whole nodes, and judges them by the invariants of the chaos tests.
#![expect(clippy::print_stdout, reason = "a command")]

use clap::Parser;
use starling_chaos::history::History;
use starling_chaos::invariant::judge;
use starling_chaos::report::{Judged, page};
use starling_chaos::run::run;
use starling_node_sim::generator::generate;
use starling_node_sim::{SimulatedMachines, simulate, start_log};
use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicU64, Ordering};

/// Violations of one invariant that are printed.
const PRINTED_MAX: usize = 3;

/// Runs generated histories of whole nodes in virtual time, and judges them.
#[derive(Parser)]
struct Arguments {
    /// The first seed; random by default.
    #[arg(long)]
    from: Option<u32>,
    /// Number of seeds. Each runs in a process of its own, one for each core at a time.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// Run only this seed, and print its steps.
    #[arg(long, conflicts_with_all = ["from", "seeds"])]
    seed: Option<u64>,
    /// Write the nodes' log to standard error, with a filter such as info,starling_rooms=debug.
    #[arg(long, requires = "seed", value_name = "FILTER")]
    log: Option<String>,
    /// Write report.html and history.json to this folder.
    #[arg(long, requires = "seed", value_name = "FOLDER")]
    output: Option<PathBuf>,
}

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let arguments = Arguments::parse();
    let holds = match arguments.seed {
        Some(seed) => run_seed(seed, &arguments)?,
        None => run_campaign(arguments.from.unwrap_or_else(rand::random).into(), arguments.seeds)?,
    };
    Ok(if holds { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns whether all invariants hold.
fn run_seed(seed: u64, arguments: &Arguments) -> Result<bool, Box<dyn Error>> {
    arguments.log.as_deref().map(start_log).transpose()?;
    let history: History = simulate(seed, async |folder| {
        let options = generate(seed, folder);
        println!("seed {seed}: {}, {:?}", options.scenario, options.size);
        let history = run(&options, SimulatedMachines::default(), |line| println!("{line}")).await;
        println!(
            "fingerprint {:016x} after {} ms",
            starling_kernel::fingerprint(),
            starling_kernel::elapsed().as_millis()
        );
        history
    })?;

    let verdicts = judge(&history);
    for verdict in &verdicts {
        verdict.broken.iter().take(PRINTED_MAX).for_each(|why| println!("broken: {}: {why}", verdict.name));
    }

    let judged = [Judged { history, verdicts }];
    if let Some(folder) = &arguments.output {
        std::fs::create_dir_all(folder)?;
        std::fs::write(folder.join("history.json"), serde_json::to_vec(&judged[0].history)?)?;
        std::fs::write(folder.join("report.html"), page(&judged))?;
    }
    Ok(judged[0].broken() == 0)
}

/// Prints the seeds that fail. Returns whether none did.
fn run_campaign(from: u64, seeds: u64) -> io::Result<bool> {
    let program = std::env::current_exe()?;
    let started = AtomicU64::new(0);
    let failed = AtomicU64::new(0);
    let work = || -> io::Result<()> {
        while let number = started.fetch_add(1, Ordering::Relaxed)
            && number < seeds
        {
            let output = Command::new(&program).arg(format!("--seed={}", from + number)).output()?;
            if !output.status.success() {
                failed.fetch_add(1, Ordering::Relaxed);
                println!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
            }
        }
        Ok(())
    };

    let cores = std::thread::available_parallelism()?.get();
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a worker only starts processes"))
    })?;

    let failed = failed.into_inner();
    println!("{seeds} seeds from {from}, {failed} failed");
    Ok(failed == 0)
}
