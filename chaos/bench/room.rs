//! The room benchmark: CPU and memory of a complete node, as users run it, while clients meet in rooms. LiveKit's server and a
//! bare sending loop run in turn with it.

use crate::people::{People, Publishes};
use crate::process_usage::{self, usage};
use crate::results::{append, median};
use crate::room_floor;
use clap::Args;
use starling_chaos::bot::access_token;
use starling_chaos::testbed::Server;
use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time of sending before each measurement, in which congestion control reaches the full rate.
const WARM_UP: Duration = Duration::from_secs(6);
/// By default a node admits rooms for a link of 1 Gbit/s, and the largest scenario sends more over loopback.
const CAPACITY: &str = "--capacity=8000m,10Gbps";

/// Options of the room benchmark.
#[derive(Args, Debug)]
pub(crate) struct RoomArguments {
    /// Binary of the node.
    #[arg(long)]
    starling: PathBuf,
    /// Binary of LiveKit's server; it is left out by default.
    #[arg(long)]
    livekit: Option<PathBuf>,
    /// Binary of another version, which runs in turn with the node.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// A setting of the baseline, as KEY=VALUE. Without `--baseline`, the node is compared with itself.
    #[arg(long)]
    baseline_set: Vec<String>,
    /// Names of the scenarios to run; all by default.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Number of runs. The table has their medians.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Length of each measurement in seconds.
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// File to which the table is appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Rooms of equal size.
#[derive(Debug)]
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    description: &'static str,
    pub(crate) rooms: usize,
    /// Participants of each room.
    pub(crate) members: usize,
    /// The first members of each room publish.
    pub(crate) publishers: usize,
    pub(crate) publishes: Publishes,
    /// Bits per second of a simulated line to each member that does not publish.
    line_bps: Option<u32>,
}

pub(crate) const SCENARIOS: [Scenario; 9] = [
    Scenario {
        name: "webinar",
        description: "camera and microphone of one → 59",
        rooms: 1,
        members: 60,
        publishers: 1,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "calls",
        description: "15 rooms of 6, microphones",
        rooms: 15,
        members: 6,
        publishers: 6,
        publishes: Publishes { camera: false, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "meetings",
        description: "10 rooms of 5, cameras and microphones",
        rooms: 10,
        members: 5,
        publishers: 5,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "pairs",
        description: "40 rooms of 2, cameras and microphones",
        rooms: 40,
        members: 2,
        publishers: 2,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "small",
        description: "one room of 4, cameras and microphones",
        rooms: 1,
        members: 4,
        publishers: 4,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "hall",
        description: "one room of 400, three microphones",
        rooms: 1,
        members: 400,
        publishers: 3,
        publishes: Publishes { camera: false, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "lecture",
        description: "camera and microphone of one → 499",
        rooms: 1,
        members: 500,
        publishers: 1,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "core",
        description: "18 rooms, camera and microphone of one → 59",
        rooms: 18,
        members: 60,
        publishers: 1,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: None,
    },
    Scenario {
        name: "paced",
        description: "10 rooms, camera and microphone of one → 9 on lines of 1.8 Mbit/s",
        rooms: 10,
        members: 10,
        publishers: 1,
        publishes: Publishes { camera: true, microphone: true },
        line_bps: Some(1_800_000),
    },
];

/// Result of one run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Measurement {
    /// CPU time per packet that a client received, in microseconds.
    pub(crate) cpu_us: f64,
    /// Share of the packets that did not arrive; negative if repetitions arrived.
    pub(crate) loss: f64,
    memory_mb: f64,
    /// CPU time per second.
    cores: f64,
}

/// Results of all runs of one scenario.
#[derive(Debug, Default)]
struct Runs {
    starling: Vec<Measurement>,
    livekit: Vec<Measurement>,
    baseline: Vec<Measurement>,
    /// CPU time of the bare loop per datagram, in microseconds.
    floor: Vec<f64>,
}

/// Runs the benchmark.
pub(crate) fn run(arguments: &RoomArguments) -> Result<(), Box<dyn Error>> {
    let is_wanted =
        |scenario: &&Scenario| arguments.only.is_empty() || arguments.only.iter().any(|name| name == scenario.name);
    if let Some(unknown) = arguments.only.iter().find(|name| SCENARIOS.iter().all(|scenario| scenario.name != **name)) {
        let names: Vec<&str> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
        return Err(format!("no scenario is called {unknown:?}; there are {}", names.join(", ")).into());
    }

    let length = Duration::from_secs(arguments.seconds);
    let mut table = String::from(
        "\n| CPU per packet that a client receives | Starling | LiveKit | bare loop with GSO | Starling : loop | Starling : LiveKit | \
         lost, Starling and LiveKit | memory | cores of Starling | baseline | Starling : baseline |\n|---|---|---|---|---|---|---|---|---|---|---|\n",
    );
    for scenario in SCENARIOS.iter().filter(is_wanted) {
        table.push_str(&row(scenario, &measure_in_turn(arguments, scenario, length)?));
    }

    write!(table, "\n{}; load average {}.", process_usage::machine(), process_usage::load_average())?;
    println!("{table}");
    append(arguments.output.as_deref(), &format!("{table}\n"))?;
    Ok(())
}

/// Measures the servers one after the other, several times. The loop runs before and after the node, because the speed of
/// a shared machine changes.
fn measure_in_turn(arguments: &RoomArguments, scenario: &Scenario, length: Duration) -> Result<Runs, Box<dyn Error>> {
    let mut runs = Runs::default();
    for _ in 0..arguments.runs.max(1) {
        let before = room_floor::measure(scenario, length / 2)?;
        runs.starling.push(measure_starling(&arguments.starling, &[], scenario, length)?);
        runs.floor.push(before.midpoint(room_floor::measure(scenario, length / 2)?));

        if arguments.baseline.is_some() || !arguments.baseline_set.is_empty() {
            let binary = arguments.baseline.as_ref().unwrap_or(&arguments.starling);
            runs.baseline.push(measure_starling(binary, &arguments.baseline_set, scenario, length)?);
        }

        if let Some(binary) = &arguments.livekit {
            let server = Server::livekit(binary)?;
            runs.livekit.push(measure(&server.url, server.pid(), scenario, length)?);
        }
    }

    Ok(runs)
}

fn measure_starling(
    binary: &Path,
    settings: &[String],
    scenario: &Scenario,
    length: Duration,
) -> Result<Measurement, Box<dyn Error>> {
    let node = start_starling(binary, settings)?;
    measure(&node.url, node.pid(), scenario, length)
}

pub(crate) fn start_starling(binary: &Path, settings: &[String]) -> std::io::Result<Server> {
    let settings = settings.iter().flat_map(|setting| ["--set", setting]);
    Server::starling(binary, &settings.chain(["--set=logging.level=warn", CAPACITY]).collect::<Vec<_>>())
}

pub(crate) fn measure(
    url: &str,
    pid: u32,
    scenario: &Scenario,
    length: Duration,
) -> Result<Measurement, Box<dyn Error>> {
    let mut people = People::start(url, scenario.rooms * scenario.members)?;
    for room in 0..scenario.rooms {
        for member in 0..scenario.members {
            let (publishes, line_bps) = if member < scenario.publishers {
                (scenario.publishes, None)
            } else {
                (Publishes::default(), scenario.line_bps)
            };
            let identity = format!("person-{member}");
            let token = access_token(&identity, &format!("{}-{room}", scenario.name));
            people.add(identity, token, publishes, line_bps);
        }
    }

    people.run_until_connected()?;
    people.run_for(WARM_UP)?;
    let before = usage(pid);
    let counts = people.run_for(length)?;
    let after = usage(pid);
    let sent = counts.packets_sent;
    let received = counts.packets_received;
    let expected = (sent * (scenario.members as u64 - 1)).max(1) as f64;

    Ok(Measurement {
        cpu_us: (after.cpu_ns - before.cpu_ns) as f64 / 1_000.0 / received.max(1) as f64,
        loss: 1.0 - received as f64 / expected,
        cores: (after.cpu_ns - before.cpu_ns) as f64 / length.as_nanos() as f64,
        memory_mb: after.rss_kb as f64 / 1_000.0,
    })
}

/// A row of the table, with medians. Ratios are those of the single runs, because the speed of a shared machine changes.
fn row(scenario: &Scenario, runs: &Runs) -> String {
    let Runs { starling, livekit, baseline, floor } = runs;
    let of = |runs: &[Measurement], field: fn(&Measurement) -> f64| median(runs.iter().map(field).collect());
    let ratio = |others: Vec<f64>| median(starling.iter().zip(others).map(|(run, other)| run.cpu_us / other).collect());
    let text = |value: Option<f64>, digits: usize, unit: &str| {
        value.map_or("–".into(), |value| format!("{value:.digits$}{unit}"))
    };
    let us = |value| text(value, 1, " µs");
    let percent = |runs: &[Measurement]| text(of(runs, |run| run.loss * 100.0), 1, " %");
    let memory = |runs: &[Measurement]| text(of(runs, |run| run.memory_mb), 0, " MB");

    format!(
        "| {} | {} | {} | {} | {} | {} | {}, {} | {}, {} | {} | {} | {} |\n",
        scenario.description,
        us(of(starling, |run| run.cpu_us)),
        us(of(livekit, |run| run.cpu_us)),
        us(median(floor.clone())),
        text(ratio(floor.clone()), 2, " ×"),
        text(ratio(livekit.iter().map(|run| run.cpu_us).collect()), 2, " ×"),
        percent(starling),
        percent(livekit),
        memory(starling),
        memory(livekit),
        text(of(starling, |run| run.cores), 2, ""),
        us(of(baseline, |run| run.cpu_us)),
        text(ratio(baseline.iter().map(|run| run.cpu_us).collect()), 2, " ×"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_compare_runs_and_not_medians() {
        let run = |cpu_us| Measurement { cpu_us, loss: 0.0, memory_mb: 50.0, cores: 0.5 };
        let starling = vec![run(4.0), run(8.0), run(6.0)];
        let text = row(&SCENARIOS[0], &Runs { starling, floor: vec![2.0, 4.0, 3.0], ..Runs::default() });
        assert!(text.contains("| 6.0 µs | – | 3.0 µs | 2.00 × | – | 0.0 %, – | 50 MB, – |"), "{text}");
    }
}
