//! The delay and CPU that a backhaul adds. One process has the publisher's and the subscribers' media plane, and is measured beside a
//! process with one plane for both.

use crate::process_usage;
use crate::run::{Forwarder, Setting, measure};
use clap::Args;
use std::io;

/// Options of the comparison.
#[derive(Args, Debug)]
pub(crate) struct BackhaulArguments {
    /// Number of subscribers. With one, the difference in CPU is the cost of one packet on a backhaul, at both ends together.
    #[arg(long, default_value_t = 1)]
    subscribers: usize,
    /// Packets per second from the publisher.
    #[arg(long, value_delimiter = ',', default_value = "150,2000")]
    rates: Vec<u64>,
    /// Length of each measurement in seconds.
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
}

/// Runs the comparison.
pub(crate) fn run(arguments: &BackhaulArguments) -> io::Result<()> {
    let BackhaulArguments { subscribers, seconds, ref rates } = *arguments;
    let setting = Setting { rates, decrypting_subscribers: subscribers, seconds, stop_at_loss: false };
    let direct = measure(Forwarder::Starling, subscribers, setting)?;
    let backhauled = measure(Forwarder::StarlingBackhaul, subscribers, setting)?;
    println!("| packets/s | path | delay p50 | delay p99 | CPU per packet that a client receives | lost |");
    println!("|---|---|---|---|---|---|");

    for (path, window) in direct.iter().zip(&backhauled).flat_map(|(one, other)| [("one node", one), ("trunk", other)])
    {
        let rate = window.rate;
        let p50 = window.delay_p50_us;
        let p99 = window.delay_p99_us;
        let cpu = window.cpu_us_per_packet;
        println!("| {rate} | {path} | {p50:.0} µs | {p99:.0} µs | {cpu:.2} µs | {:.2} % |", window.loss * 100.0);
    }

    println!("\n{}; load average {}.", process_usage::machine(), process_usage::load_average());
    Ok(())
}
