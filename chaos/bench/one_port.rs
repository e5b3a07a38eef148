//! The cost of one UDP port for all media workers, beside a port for each. Both nodes run at the same time, each with its own
//! clients, so that changes in the machine's speed affect both alike.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::process_usage;
use crate::results::median;
use crate::room::{Measurement, SCENARIOS, Scenario, measure, start_starling};
use clap::Args;
use std::error::Error;
use std::net::UdpSocket;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Rounds in which the time of the steering program is measured, and the datagrams to each node in one round.
const PROBE_ROUNDS: usize = 200;
const PROBE_DATAGRAMS: usize = 100;
/// Share of lost packets above which a run compares nothing.
const LOSS_MAX: f64 = 0.05;

/// Options of the comparison.
#[derive(Args, Debug)]
pub(crate) struct OnePortArguments {
    /// Binary of the node.
    #[arg(long)]
    starling: PathBuf,
    /// Media workers of each node.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(2..=62))]
    workers: u16,
    /// Scenario of the room benchmark. In `pairs`, the node receives most for each packet that it sends.
    #[arg(long, default_value = "pairs")]
    scenario: String,
    /// Number of runs.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    runs: u16,
    /// Length of each measurement in seconds.
    #[arg(long, default_value_t = 15)]
    seconds: u64,
}

/// Runs the comparison.
pub(crate) fn run(arguments: &OnePortArguments) -> Result<(), Box<dyn Error>> {
    let scenario = SCENARIOS.iter().find(|scenario| scenario.name == arguments.scenario);
    let scenario = scenario.ok_or_else(|| format!("no scenario is called {:?}", arguments.scenario))?;
    let count = arguments.workers;
    println!("| CPU per packet that a client receives | one port | its steering | {count} ports | ratio | lost |");
    println!("|---|---|---|---|---|---|");

    let mut ratios = Vec::new();
    for run in 1..=arguments.runs {
        let ([one, range], steering_us) = measure_both(arguments, scenario)?;
        let lost = format!("{:.1} %, {:.1} %", one.loss * 100.0, range.loss * 100.0);
        if one.loss.max(range.loss) > LOSS_MAX {
            return Err(
                format!("the nodes lost {lost} of the packets; use a quiet machine or a smaller scenario").into()
            );
        }

        // The steering of one datagram for each packet: a node receives about that many in `pairs`, and fewer otherwise.
        let one_us = one.cpu_us;
        let range_us = range.cpu_us;
        let ratio = (one_us + steering_us) / range_us;
        println!("| run {run} | {one_us:.2} µs | {steering_us:.2} µs | {range_us:.2} µs | {ratio:.3} × | {lost} |");
        ratios.push(ratio);
    }

    println!("| median | | | | {:.3} × | |", median(ratios).unwrap_or_default());
    println!("\n{}; load average {}.", process_usage::machine(), process_usage::load_average());
    Ok(())
}

/// Returns the measurements with one port and with a range, and the time of the steering program in microseconds.
fn measure_both(arguments: &OnePortArguments, scenario: &Scenario) -> Result<([Measurement; 2], f64), Box<dyn Error>> {
    let count = arguments.workers;
    // Below the ports that the system chooses for the clients.
    let is_free = |first: &u16| (*first..=first + count).all(|port| UdpSocket::bind(("127.0.0.1", port)).is_ok());
    let first = (20_000..30_000).find(is_free).ok_or("no range of UDP ports is free")?;
    let start = |ports: String| {
        start_starling(&arguments.starling, &[format!("rtc.workers={count}"), format!("rtc.udp_port={ports}")])
    };
    let nodes = [start(first.to_string())?, start(format!("{}-{}", first + 1, first + count))?];
    let length = Duration::from_secs(arguments.seconds);

    let [one, range] = std::thread::scope(|scope| {
        let threads = nodes.each_ref().map(|node| {
            scope.spawn(move || measure(&node.url, node.pid(), scenario, length).map_err(|error| error.to_string()))
        });
        threads.map(|thread| thread.join().unwrap_or_else(|_| Err("a measurement panicked".to_owned())))
    });
    Ok(([one?, range?], steering_us([first, first + 1])?))
}

/// Returns how much longer the kernel takes to deliver a datagram to the first port than to the second. On loopback it steers in
/// the sender's system call, so the node's CPU time lacks this part. The program still has the routes of the clients that left.
fn steering_us(ports: [u16; 2]) -> std::io::Result<f64> {
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..PROBE_ROUNDS {
        let client = UdpSocket::bind("127.0.0.1:0")?;
        for (port, times) in ports.into_iter().zip(&mut times) {
            client.connect(("127.0.0.1", port))?;
            for _ in 0..PROBE_DATAGRAMS {
                let began = Instant::now();
                client.send(&[0x80; 100])?;
                times.push(began.elapsed());
            }
        }
    }

    // The lowest tenth are calls that woke no worker.
    let [one, range] = times.map(|mut times| {
        times.sort_unstable();
        times[times.len() / 10]
    });
    Ok(one.saturating_sub(range).as_secs_f64() * 1e6)
}
