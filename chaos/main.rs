//! `starling-chaos`: runs scenarios on real nodes, judges them and writes the report.
#![expect(clippy::print_stdout, reason = "a command-line tool writes to standard output")]

mod cameras;
mod publisher;

use clap::{Args, Parser, Subcommand};
use starling_chaos::fault::Fault;
use starling_chaos::invariant::judge;
use starling_chaos::plan::Size;
use starling_chaos::report::{Judged, page};
use starling_chaos::run::{RunOptions, run};
use starling_chaos::scenario::{SCENARIOS, Scenario};
use starling_chaos::testbed::{LinkDelay, Namespaces, RealMachines};
use std::error::Error;
use std::io::Read as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// The nodes' allocator: with a slower one, a thousand bots would distort the measurement.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
#[command(
    name = "starling-chaos",
    about = "Injects faults into clusters of real nodes and judges the effects on their rooms"
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs scenarios and judges them.
    Run(Run),
    /// Runs the simulation, `starling-sim`, which has to be built beside this tool.
    #[command(disable_help_flag = true)]
    Sim {
        /// Arguments of `starling-sim`.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
    /// Lists the scenarios.
    Scenarios,
    /// Adds latency between a network namespace and its bridge, until standard input ends.
    Delay {
        /// This machine's end of the namespace's veth cable.
        #[arg(long)]
        cable: String,
        /// Bridge of the cable.
        #[arg(long)]
        bridge: String,
        /// Additional latency in each direction.
        #[arg(long)]
        milliseconds: u64,
        /// Addresses whose traffic with each other is not delayed.
        #[arg(long)]
        near: Vec<std::net::Ipv4Addr>,
    },
    /// Publishes prepared simulcast from files until it is ended.
    Publish(publisher::Publish),
    /// Fills a room with participants that publish a tiny camera, until standard input ends.
    Cameras(cameras::Cameras),
}

#[derive(Args)]
struct Run {
    /// Scenarios, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "mixed")]
    scenario: Vec<String>,
    /// Number of nodes.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Number of rooms.
    #[arg(long, default_value_t = 4)]
    rooms: usize,
    /// Bots in each room.
    #[arg(long, default_value_t = 3)]
    people: usize,
    /// Seed of the fault plan.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Runs of each scenario, each on a new cluster and with the next seed.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// Duration of the faults over all scenarios and runs, seconds.
    #[arg(long, default_value_t = 60)]
    duration: u64,
    /// Factor by which time limits are extended on a busy machine.
    #[arg(long, default_value_t = 1.0)]
    slack: f64,
    /// Path of the `starling` binary.
    #[arg(long, env = "STARLING_BINARY", default_value = "target/release/starling")]
    binary: PathBuf,
    /// Folder for the report, the histories and the nodes' logs.
    #[arg(long, default_value = "target/chaos")]
    output: PathBuf,
    /// Use only loopback addresses: no partitions, no packet loss.
    #[arg(long)]
    loopback: bool,
}

fn main() -> Result<ExitCode, Box<dyn Error>> {
    match Arguments::parse().command {
        Command::Run(arguments) => play(&arguments),
        Command::Sim { words } => {
            let simulation = std::env::current_exe()?.with_file_name("starling-sim");
            let why = format!("{} is missing: cargo build --release -p starling-sim", simulation.display());
            let status = std::process::Command::new(simulation).args(words).status().map_err(|_| why)?;
            Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
        Command::Scenarios => {
            SCENARIOS.iter().for_each(|scenario| println!("{:8} {}", scenario.name, scenario.about));
            Ok(ExitCode::SUCCESS)
        }
        Command::Delay { cable, bridge, milliseconds, near } => {
            let _delay = LinkDelay::start(&cable, &bridge, Duration::from_millis(milliseconds), near)?;
            println!("{milliseconds} ms each way on {cable}");
            std::io::stdin().read_to_end(&mut Vec::new())?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Cameras(arguments) => cameras::run(&arguments).map(|()| ExitCode::SUCCESS),
        Command::Publish(arguments) => match publisher::run(&arguments) {
            Ok(()) => Ok(ExitCode::SUCCESS),
            Err(error) => Err(error),
        },
    }
}

fn find(name: &str) -> Result<Scenario, String> {
    let names = || SCENARIOS.iter().map(|scenario| scenario.name).collect::<Vec<_>>().join(", ");
    SCENARIOS
        .iter()
        .find(|scenario| scenario.name == name)
        .copied()
        .ok_or_else(|| format!("no scenario {name}; the scenarios are {}", names()))
}

/// Runs the scenarios and writes the report. The exit code is a failure if a promise was broken.
fn play(arguments: &Run) -> Result<ExitCode, Box<dyn Error>> {
    let missing = if arguments.loopback { Some("--loopback is set") } else { Namespaces::missing() };
    if let Some(why) = missing {
        println!("running without partitions and packet loss: {why}");
    }

    let scenarios: Vec<Scenario> = arguments.scenario.iter().map(|name| find(name)).collect::<Result<_, _>>()?;
    let size = Size {
        nodes: arguments.nodes.max(1),
        rooms: arguments.rooms.max(1),
        bots_per_room: arguments.people,
        duration_ms: arguments.duration * 1_000 / (scenarios.len().max(1) as u64 * arguments.runs),
        has_network: missing.is_none(),
    };

    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut runs: Vec<Judged> = Vec::new();
    let seeds = (0..arguments.runs).map(|run| arguments.seed.wrapping_add(run));
    for (scenario, seed) in scenarios.into_iter().flat_map(|scenario| seeds.clone().map(move |seed| (scenario, seed))) {
        println!("\n{} (seed {seed}): {}", scenario.name, scenario.about);
        let folder = std::path::absolute(&arguments.output)?.join(format!("{}-{seed}", scenario.name));

        // Files of an earlier run would count for this one.
        let _ = std::fs::remove_dir_all(&folder);
        let steps = scenario.plan(seed, size);
        let mut machines = RealMachines::new(&arguments.binary)?;
        if size.has_network {
            machines.add_network(size.nodes)?;
        }
        if steps.iter().any(|step| matches!(step.fault, Fault::ClockJump(_))) {
            machines.add_clocks();
        }

        let scenario = scenario.name.to_owned();
        let options = RunOptions { scenario, seed, steps, size, slack: arguments.slack, settings: Vec::new(), folder };
        let history = runtime.block_on(run(&options, machines, |line| println!("{line}")))?;
        std::fs::write(options.folder.join("history.json"), serde_json::to_vec(&history)?)?;

        let verdicts = judge(&history);
        for verdict in verdicts.iter().filter(|verdict| !verdict.broken.is_empty()) {
            println!("broken: {} ({})", verdict.name, verdict.promise);
            verdict.broken.iter().take(5).for_each(|why| println!("  {why}"));
        }
        runs.push(Judged { history, verdicts });
        std::fs::write(arguments.output.join("report.html"), page(&runs))?;
    }

    let verdicts: Vec<_> = runs.iter().flat_map(|run| &run.verdicts).collect();
    let summary = serde_json::json!({ "left_out": missing, "verdicts": verdicts });
    std::fs::write(arguments.output.join("verdicts.json"), summary.to_string())?;

    let broken: usize = runs.iter().map(Judged::broken).sum();
    println!(
        "\n{} runs, {broken} promises broken; the report is {}",
        runs.len(),
        arguments.output.join("report.html").display()
    );

    Ok(if broken == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
