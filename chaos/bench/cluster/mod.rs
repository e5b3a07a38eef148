//! Benchmarks of large clusters: real nodes on this machine, and hundreds in a simulation. The simulation runs each layer
//! by itself, with the code of the nodes: membership and placement in virtual time, the gossip of metadata in real time.

mod membership;
mod metadata;
mod placement;
mod real;

use crate::process_usage;
use clap::Args;
use starling_chaos::fault_cost::percentile;
use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

/// Options of the benchmark with real nodes.
#[derive(Args, Debug)]
pub(crate) struct ClusterArguments {
    /// Binary of the nodes.
    #[arg(long)]
    starling: PathBuf,
    /// Sizes of the clusters, which run one after the other.
    #[arg(long, value_delimiter = ',', default_value = "10,100", value_parser = clap::value_parser!(u16).range(5..=500))]
    nodes: Vec<u16>,
}

/// Options of the simulation.
#[derive(Args, Debug)]
pub(crate) struct SimulationArguments {
    /// Size of the cluster.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u16).range(20..=1_000))]
    nodes: u16,
    /// Nodes that end and are replaced by new ones.
    #[arg(long, default_value_t = 1_000)]
    replaced: u16,
    /// Measures the gossip of metadata instead of membership and placement.
    #[arg(long, conflicts_with = "replaced")]
    metadata: bool,
}

/// Named results of one cluster.
type Column = Vec<(&'static str, String)>;

/// Runs the benchmark with real nodes and prints the results. The nodes' logs stay if it fails.
pub(crate) fn run(arguments: &ClusterArguments) -> Result<(), Box<dyn Error>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut columns = Vec::new();
    for nodes in &arguments.nodes {
        let folder = std::env::temp_dir().join(format!("starling-cluster-{}-{nodes}", std::process::id()));
        let column = runtime.block_on(real::measure(&arguments.starling, &folder, usize::from(*nodes)));
        let column = column.map_err(|error| format!("{error}; the logs are in {}", folder.display()))?;
        columns.push((format!("{nodes} nodes"), column));
        std::fs::remove_dir_all(&folder)?;
    }

    print_table(&columns);
    Ok(())
}

/// Runs the simulation and prints the results.
pub(crate) fn simulate(arguments: &SimulationArguments) -> Result<(), Box<dyn Error>> {
    let nodes = usize::from(arguments.nodes);
    let replaced = usize::from(arguments.replaced);
    if arguments.metadata {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        print_table(&[(
            format!("metadata of {nodes} nodes in one process"),
            runtime.block_on(metadata::measure(nodes))?,
        )]);
        return Ok(());
    }

    let mut cluster = membership::Cluster::start(nodes)?;
    let mut columns = Vec::new();
    for (title, replaced) in
        [(format!("{nodes} simulated nodes"), 0), (format!("after {replaced} were replaced"), replaced)]
    {
        cluster.replace(replaced)?;
        let mut column = cluster.measure()?;
        column.extend(placement::measure(&cluster.join()?)?);
        columns.push((title, column));
    }

    print_table(&columns);
    Ok(())
}

fn print_table(columns: &[(String, Column)]) {
    let titles: Vec<&str> = columns.iter().map(|(title, _)| title.as_str()).collect();
    println!("\n| | {} |\n|---|{}", titles.join(" | "), "---|".repeat(titles.len()));
    for (row, (name, _)) in columns.iter().take(1).flat_map(|(_, column)| column.iter().enumerate()) {
        let values: Vec<&str> = columns.iter().map(|(_, column)| column[row].1.as_str()).collect();
        println!("| {name} | {} |", values.join(" | "));
    }
    println!("\n{}; load average {}.", process_usage::machine(), process_usage::load_average());
}

/// Median and maximum of some times.
fn spread(times: &[Duration]) -> String {
    let mut micros: Vec<u64> = times.iter().map(|time| time.as_micros() as u64).collect();
    micros.sort_unstable();
    let [p50, longest] = [0.5, 1.0].map(|share| percentile(&micros, share).unwrap_or(0) as f64 / 1e3);
    format!("p50 {p50:.1} ms, at most {longest:.1} ms")
}

/// CPU time of a process so far.
fn cpu_time(pid: u32) -> Duration {
    Duration::from_nanos(process_usage::usage(pid).cpu_ns)
}
