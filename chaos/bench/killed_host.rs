//! The benchmark of a killed host: the silence that each listener of one large room hears. The room has one speaker, and its
//! WebSockets end at all of three complete nodes.
//!
//! A thousand listeners fill their thread, and their silence includes the time in which they wait for each other. Real clients do
//! not, so the speaker and a few *probes*, further listeners, run on a thread of their own.

use crate::process_usage;
use crate::results::append;
use clap::Args;
use starling_chaos::bot::{BotOptions, BotPool, GAP_MS, LoadBalancer, MediaKind};
use starling_chaos::fault_cost::percentile;
use starling_chaos::testbed::{RealMachines, Signal, Testbed, TestbedOptions};
use starling_crowd::allow_open_files;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time limit for forming the cluster, and for the sound to reach all listeners.
const TIMEOUT: Duration = Duration::from_secs(40);
/// Pause between two joins.
const JOIN_PAUSE: Duration = Duration::from_millis(25);
/// Time before the kill, in which the standby gets all sessions, and after it, in which clients resume.
const SETTLE: Duration = Duration::from_secs(10);
/// Longest time since the last packet of a track that counts as received, milliseconds.
const RECENT_MS: u64 = 400;
/// Chat interval of listeners. At the usual one, a thousand of them would receive 200,000 messages per second.
const NO_CHAT: Duration = Duration::from_secs(24 * 3_600);

/// Listeners do not decode longer participant updates. The speaker's are shorter.
const ROSTER_BYTES: usize = 4 << 10;

/// Listeners on the speaker's thread.
const PROBES: u16 = 12;

/// Options of the benchmark.
#[derive(Args, Debug)]
pub(crate) struct KilledHostArguments {
    /// Binary of the nodes.
    #[arg(long)]
    starling: PathBuf,
    /// Number of listeners.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u16).range(1..=60_000))]
    listeners: u16,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Runs the benchmark and prints the results. The nodes' logs stay if it fails.
pub(crate) fn run(arguments: &KilledHostArguments) -> Result<(), Box<dyn Error>> {
    allow_open_files(2 * usize::from(arguments.listeners) + 1_000)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let folder = std::env::temp_dir().join(format!("starling-killed-host-{}", std::process::id()));
    let line = runtime.block_on(measure(arguments, &folder));
    let line = line.map_err(|error| format!("{error}; the logs are in {}", folder.display()))?;
    println!("{line}");
    append(arguments.output.as_deref(), &format!("{line}\n"))?;

    // Ignore errors: nodes may still write into the folder while they end.
    let _ = std::fs::remove_dir_all(&folder);
    Ok(())
}

async fn measure(arguments: &KilledHostArguments, folder: &Path) -> Result<String, Box<dyn Error>> {
    let listeners = arguments.listeners;
    let options = TestbedOptions { folder: folder.into(), nodes: 3, settings: Vec::new() };
    let mut testbed = Testbed::open(options, RealMachines::new(&arguments.starling)?)?;
    testbed.start_all(TIMEOUT).await?;

    let bot = |identity, tracks| BotOptions { identity, room: "hall".into(), tracks, is_migratable: true };
    let urls = testbed.nodes.iter().map(|node| (node.name.clone(), format!("ws://{}", node.http())));
    let mut probes = BotPool::start(testbed.clock, Arc::new(LoadBalancer::new(urls)))?;
    probes.set_chat_interval(NO_CHAT);
    probes.join(bot("speaker".into(), &[MediaKind::Audio]));
    testbed.bots.set_chat_interval(NO_CHAT);
    testbed.bots.skip_updates_above(ROSTER_BYTES);

    for number in 0..listeners {
        sleep(JOIN_PAUSE).await;
        testbed.bots.join(bot(format!("listener-{number}"), &[]));
    }

    (0..PROBES).for_each(|number| probes.join(bot(format!("probe-{number}"), &[])));
    await_sound(&testbed, &probes, listeners + PROBES, "before the kill").await?;
    let reports = testbed.request_reports().await;
    let room = reports.iter().flat_map(|report| &report.rooms).next().ok_or("no node lists the room")?;
    let host = testbed.nodes.iter().position(|node| node.name == room.host).ok_or("the room has an unknown host")?;
    sleep(SETTLE).await;

    let killed_ms = testbed.clock.now_ms();
    testbed.unresponsive.insert(host);
    testbed.nodes[host].signal(Signal::Kill);
    sleep(SETTLE).await;
    await_sound(&testbed, &probes, listeners + PROBES, "after the kill").await?;

    Ok(format!(
        "\nKilled host of one speaker and {listeners} listeners, longest silence of each listener (0 below {GAP_MS} ms). Probes: {}. \
         Listeners that share a thread: {}. {}; load average {}.",
        silences(&probes, killed_ms),
        silences(&testbed.bots, killed_ms),
        process_usage::machine(),
        process_usage::load_average(),
    ))
}

/// Percentiles of the listeners' longest silences since the kill.
fn silences(bots: &BotPool, killed_ms: u64) -> String {
    let mut silences = Vec::new();
    bots.for_each_log(|log| {
        let gaps = log.tracks.values().flat_map(|track| &track.gaps).filter(|gap| gap.to_ms >= killed_ms);
        silences.extend(log.is_listener.then(|| gaps.map(|gap| gap.length_ms()).max().unwrap_or(0)));
    });
    silences.sort_unstable();
    let [p50, longest] = [0.5, 1.0].map(|share| percentile(&silences, share).unwrap_or(0));
    format!("p50 {p50} ms, at most {longest} ms")
}

/// Waits until all listeners receive the speaker.
async fn await_sound(testbed: &Testbed, probes: &BotPool, listeners: u16, when: &str) -> Result<(), String> {
    let mut receiving = 0;
    let all = timeout(TIMEOUT, async {
        while receiving < listeners {
            sleep(Duration::from_millis(RECENT_MS)).await;
            let now_ms = testbed.clock.now_ms();
            receiving = 0;
            for bots in [&testbed.bots, probes] {
                bots.for_each_log(|log| {
                    receiving +=
                        u16::from(log.is_listener && log.recent_publishers(now_ms, RECENT_MS).next().is_some());
                });
            }
        }
    });
    let result = all.await;

    result.map_err(|_| format!("only {receiving} of {listeners} listeners receive sound {when}, within {TIMEOUT:?}"))
}
