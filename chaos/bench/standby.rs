//! The standby benchmark: CPU time and traffic of nodes that replicate their sessions, so that a standby can continue
//! the connections of a node that died. Three complete nodes run with and without standbys in turn, under the same
//! load.

#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::process_usage::{self, usage};
use crate::results::{append, median};
use clap::Args;
use starling_chaos::bot::{BotOptions, MediaKind};
use starling_chaos::testbed::http_client::request;
use starling_chaos::testbed::{RealMachines, Testbed, TestbedOptions};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Number of nodes: a host, its standby, and the witness of both.
const NODES: usize = 3;
/// Participants of each room.
const ROOM_PARTICIPANTS: usize = 4;
/// Time limit for forming the cluster, for connecting all participants, and for each HTTP request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Pause between two joins.
const JOIN_PAUSE: Duration = Duration::from_millis(40);
/// Time between the last join and the measurement, so that data sent once per session do not count.
const WARM_UP: Duration = Duration::from_secs(6);
/// Longest time since the last packet of a track that counts as received, milliseconds.
const RECENT_MS: u64 = 400;
/// Interval between checks of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Options of the standby benchmark.
#[derive(Args, Debug)]
pub(crate) struct StandbyArguments {
    /// Binary of the nodes.
    #[arg(long)]
    starling: PathBuf,
    /// Number of participants, each with a camera and a microphone.
    #[arg(long = "people", default_value_t = 60)]
    participants: usize,
    /// Length of each round in seconds. Nodes renew the checkpoint of a session after some thousand packets, with these
    /// participants about once a minute; shorter rounds would miss that.
    #[arg(long, default_value_t = 100)]
    seconds: u64,
    /// Number of rounds with standbys, and again without.
    #[arg(long, default_value_t = 1)]
    rounds: usize,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Results of a round. Rates are per second.
#[derive(Clone, Copy, Debug, Default)]
struct Round {
    /// CPU time of all nodes, milliseconds per second.
    cpu_ms: f64,
    /// Bytes sent to standbys.
    sent_bytes: f64,
    /// Session checkpoints sent to standbys.
    checkpoints: f64,
    /// Sessions whose connections a standby could continue.
    protected_sessions: f64,
}

/// Runs all rounds and prints the results.
pub(crate) fn run(arguments: &StandbyArguments) -> Result<(), Box<dyn Error>> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut with = Vec::new();
    let mut without = Vec::new();
    for _ in 0..arguments.rounds.max(1) {
        with.push(runtime.block_on(round(arguments, true))?);
        without.push(runtime.block_on(round(arguments, false))?);
    }

    let participants = arguments.participants as f64;
    let each =
        |rounds: &[Round], pick: fn(&Round) -> f64| median(rounds.iter().map(pick).collect()).unwrap_or_default();
    let cpu = [&with, &without].map(|rounds| each(rounds, |round| round.cpu_ms));
    let line = format!(
        "\nStandbys of {participants} participants with camera and microphone on {NODES} nodes, medians of {} rounds: {:.0} of them could continue on another \
         node; {:.0} bytes/s and {:.2} messages/s sent for each. All nodes together took {:.1} % of a core with standbys and {:.1} % without: \
         {:.2} ×. {}; load average {}.",
        with.len(),
        each(&with, |round| round.protected_sessions),
        each(&with, |round| round.sent_bytes) / participants,
        each(&with, |round| round.checkpoints) / participants,
        cpu[0] / 10.0,
        cpu[1] / 10.0,
        cpu[0] / cpu[1],
        process_usage::machine(),
        process_usage::load_average(),
    );
    println!("{line}");
    append(arguments.output.as_deref(), &format!("{line}\n"))?;

    Ok(())
}

async fn round(arguments: &StandbyArguments, takeover: bool) -> Result<Round, Box<dyn Error>> {
    let folder = std::env::temp_dir().join(format!("starling-standby-{}", std::process::id()));
    let result = measure(arguments, takeover, &folder).await;
    // Ignore errors: nodes may still write into the folder while they end.
    let _ = std::fs::remove_dir_all(&folder);
    result
}

async fn measure(arguments: &StandbyArguments, takeover: bool, folder: &Path) -> Result<Round, Box<dyn Error>> {
    let settings = vec![format!("cluster.takeover={takeover}")];
    let options = TestbedOptions { folder: folder.to_owned(), nodes: NODES, settings };
    let mut testbed = Testbed::open(options, RealMachines::new(&arguments.starling)?)?;
    testbed.start_all(TIMEOUT).await?;

    for number in 0..arguments.participants {
        let identity = identity(number);
        let room = format!("standby-{}", number / ROOM_PARTICIPANTS);
        testbed.bots.join(BotOptions {
            identity,
            room,
            tracks: &[MediaKind::Audio, MediaKind::Video],
            is_migratable: true,
        });
        sleep(JOIN_PAUSE).await;
    }

    await_media(&testbed, arguments.participants).await?;
    sleep(WARM_UP).await;
    let before = read_counters(&testbed).await?;
    let start = Instant::now();
    sleep(Duration::from_secs(arguments.seconds)).await;

    let after = read_counters(&testbed).await?;
    let seconds = start.elapsed().as_secs_f64();
    (0..arguments.participants).for_each(|number| testbed.bots.leave(&identity(number)));
    testbed.stop(TIMEOUT).await;

    Ok(Round {
        cpu_ms: (after.cpu_ms - before.cpu_ms) / seconds,
        sent_bytes: (after.sent_bytes - before.sent_bytes) / seconds,
        checkpoints: (after.checkpoints - before.checkpoints) / seconds,
        protected_sessions: after.protected_sessions,
    })
}

fn identity(number: usize) -> String {
    format!("person-{number}")
}

/// Waits until every participant receives media from another one.
async fn await_media(testbed: &Testbed, participants: usize) -> Result<(), Box<dyn Error>> {
    let start = Instant::now();
    loop {
        let now_ms = testbed.clock.now_ms();
        let mut receiving = 0;
        testbed
            .bots
            .for_each_log(|log| receiving += usize::from(log.recent_publishers(now_ms, RECENT_MS).next().is_some()));

        if receiving == participants {
            return Ok(());
        }
        if start.elapsed() > TIMEOUT {
            return Err(
                format!("only {receiving} of {participants} participants receive media within {TIMEOUT:?}").into()
            );
        }

        sleep(POLL_INTERVAL).await;
    }
}

/// Sums of the CPU time and the counters of all nodes since their start.
async fn read_counters(testbed: &Testbed) -> Result<Round, Box<dyn Error>> {
    let mut all = Round::default();
    for node in &testbed.nodes {
        let metrics = request(&node.http(), "/metrics", None, TIMEOUT).await?;
        let sum = |name: &str| -> f64 {
            let values = metrics.lines().filter_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
            values.sum()
        };
        all.cpu_ms += node.pid().map_or(0.0, |pid| usage(pid).cpu_ns as f64 / 1e6);
        all.sent_bytes += sum("starling_spares_sent_bytes_total ");
        all.checkpoints += sum("starling_spares_sent_total ");
        all.protected_sessions += sum("starling_spares_kept ");
    }

    Ok(all)
}
