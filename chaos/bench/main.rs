//! `starling-bench` measures the costs of Starling: CPU, memory and latency per forwarded packet beside a forwarder
//! built on str0m in the same run, the time of joins, and the load of recordings and standbys.
//!
//! `run` starts the forwarder and the load as separate processes, each pinned to its own core, and prints a table.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command-line tool prints its results")]

mod backhaul;
mod capture;
mod clips;
mod cluster;
mod compose;
mod compose_cases;
mod join;
mod killed_host;
mod listeners;
mod load;
mod load_client;
mod one_port;
mod people;
mod process_usage;
mod results;
mod room;
mod room_floor;
mod run;
mod sfu_starling;
mod sfu_str0m;
mod signalling;
mod standby;
mod stream;
mod table;
mod udp_batch;
#[cfg(feature = "webrtc")]
mod webrtc_client;

use clap::{Args, Parser, Subcommand};
use std::error::Error;
use std::net::SocketAddr;

#[derive(Parser)]
#[command(name = "starling-bench", about = "Measures forwarding, joins, recordings and standbys of Starling")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Measures CPU, memory, latency and loss of both forwarders, and prints a table.
    Run(run::RunArguments),
    /// Measures only the highest rate without loss of both forwarders on one core.
    Ramp(run::RunArguments),
    /// Measures how long clients take to join a node.
    Join(join::JoinArguments),
    /// Measures the CPU of one more join and the memory of each listener in rooms of thousands, beside LiveKit's server.
    Listeners(listeners::ListenersArguments),
    /// Measures the silence that the listeners of a large room hear when its host is killed.
    KilledHost(killed_host::KilledHostArguments),
    /// Measures the idle cost of a node, the time to create a room and to detect a killed node, in clusters of several sizes.
    Cluster(cluster::ClusterArguments),
    /// Measures the same in a simulated cluster of hundreds, before and after thousands of nodes have come and gone.
    SimulatedCluster(cluster::SimulationArguments),
    /// Measures the CPU and memory that a node needs to record many rooms at once, and checks the recordings for gaps.
    Capture(capture::CaptureArguments),
    /// Measures the cost and quality of compositions, and how much a live room on the same machine slows down meanwhile.
    Compose(compose::ComposeArguments),
    /// Measures the CPU of a live stream, beside one ffmpeg graph.
    Stream(stream::StreamArguments),
    /// Measures the CPU and traffic of standbys, which can continue the connections of a node that died.
    Standby(standby::StandbyArguments),
    /// Measures the CPU of a complete node per packet that clients receive, beside LiveKit's server and a bare loop of
    /// `sendmmsg`.
    Room(room::RoomArguments),
    /// Measures the CPU per packet of media workers that share one UDP port, beside workers with a port each.
    OnePort(one_port::OnePortArguments),
    /// Measures the delay and the CPU per packet that a backhaul between two nodes adds.
    #[command(name = "trunk")]
    Backhaul(backhaul::BackhaulArguments),
    /// Runs two media planes with a backhaul as a forwarder (started by `trunk`).
    SfuStarlingBackhaul(CoreArguments),
    /// Runs Starling's media plane as a forwarder (started by `run`).
    SfuStarling(CoreArguments),
    /// Runs a forwarder built on str0m (started by `run`).
    SfuStr0m(CoreArguments),
    /// Runs the publisher and the subscribers (started by `run`).
    Load(load::LoadArguments),
}

#[derive(Args)]
struct CoreArguments {
    /// CPU core to run on.
    #[arg(long)]
    core: Option<usize>,
}

fn main() -> Result<(), Box<dyn Error>> {
    match Arguments::parse().command {
        Command::Run(arguments) => run::run(&arguments)?,
        Command::Ramp(arguments) => run::ramp(&arguments)?,
        Command::Join(arguments) => join::run(&arguments)?,
        Command::Listeners(arguments) => listeners::run(&arguments)?,
        Command::KilledHost(arguments) => killed_host::run(&arguments)?,
        Command::Cluster(arguments) => cluster::run(&arguments)?,
        Command::SimulatedCluster(arguments) => cluster::simulate(&arguments)?,
        Command::Capture(arguments) => capture::run(&arguments)?,
        Command::Compose(arguments) => compose::run(&arguments)?,
        Command::Stream(arguments) => stream::run(&arguments)?,
        Command::Standby(arguments) => standby::run(&arguments)?,
        Command::Room(arguments) => room::run(&arguments)?,
        Command::OnePort(arguments) => one_port::run(&arguments)?,
        Command::SfuStarling(arguments) => {
            pin(arguments.core)?;
            sfu_starling::run(false, announce)?;
        }
        Command::Backhaul(arguments) => backhaul::run(&arguments)?,
        Command::SfuStarlingBackhaul(arguments) => {
            pin(arguments.core)?;
            sfu_starling::run(true, announce)?;
        }
        Command::SfuStr0m(arguments) => {
            pin(arguments.core)?;
            str0m::crypto::from_feature_flags().install_process_default();
            sfu_str0m::run(announce)?;
        }
        Command::Load(arguments) => {
            pin(arguments.core)?;
            str0m::crypto::from_feature_flags().install_process_default();
            load::run(&arguments, |window| {
                if let Ok(line) = serde_json::to_string(window) {
                    println!("{line}");
                }
            })?;
        }
    }

    Ok(())
}

fn pin(core: Option<usize>) -> std::io::Result<()> {
    core.map_or(Ok(()), udp_batch::pin)
}

fn announce(address: SocketAddr) {
    println!("{address}");
}
