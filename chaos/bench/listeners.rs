//! The listeners benchmark: CPU of one more join, and memory, while a room in which nobody publishes grows to thousands.
//!
//! The room fills as fast as the server allows. Only the last joins before each size are measured. They have the same pace
//! at all sizes, because joins that follow each other closely share a batch of updates.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::join::{ParticipantTask, connect};
use crate::process_usage::{self, usage};
use crate::results::append;
use clap::Args;
use starling_chaos::bot::access_token;
use starling_chaos::testbed::Server;
use starling_client::{Dialer, Rosters};
use starling_crowd::allow_open_files;
use starling_protocol::livekit::{ParticipantUpdate, participant_info::State};
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

type Failure = Box<dyn Error + Send + Sync>;

/// Time in which a server sends all updates about a join: those about participants after up to 3 s, the room's after 5 s.
const SETTLE: Duration = Duration::from_millis(5_500);
/// Interval of pings and quality updates. Measurements last a multiple of it, so that their idle CPU is comparable.
const PERIOD: Duration = Duration::from_secs(5);
/// Unfinished joins at most. A slower server lowers the pace.
const JOINS_AT_ONCE: usize = 16;
/// Time limit of a join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// Room size at which all listeners share a room.
const ONE_ROOM: usize = usize::MAX;
/// Listeners in each of the small rooms.
const SMALL_ROOM: usize = 4;
/// A node reserves capacity for the media of each room, which these rooms do not have.
const CAPACITY: &str = "--capacity=64000m,100Gbps";

/// Options of the listeners benchmark.
#[derive(Args, Debug)]
pub(crate) struct ListenersArguments {
    /// Binary of the node.
    #[arg(long, required_unless_present_any = ["baseline", "livekit"])]
    starling: Option<PathBuf>,
    /// Binary of another version of the node.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// Binary of LiveKit's server.
    #[arg(long)]
    livekit: Option<PathBuf>,
    /// Numbers of listeners, in rising order.
    #[arg(long, value_delimiter = ',', default_value = "400,1000,2000,4000")]
    sizes: Vec<usize>,
    /// Measures only rooms of this size, or with 0 only one room. By default one room, and then the largest number in rooms of four.
    #[arg(long)]
    room_size: Option<usize>,
    /// Measured joins before each size.
    #[arg(long, default_value_t = 80, value_parser = clap::value_parser!(u16).range(1..))]
    joins: u16,
    /// Measured joins per second.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    pace: u32,
    /// File to which the table is appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Results at one size.
#[derive(Clone, Copy, Debug)]
struct Measurement {
    listeners: usize,
    join_ms: f64,
    /// Change of `join_ms` if only the idle CPU before the joins, or only that after them, were subtracted.
    error_ms: f64,
    /// Joins per second that the server has reached.
    pace: f64,
    memory_mb: f64,
    /// Memory beyond that of the empty server.
    listener_kb: f64,
    /// CPU time per second.
    idle_cores: f64,
}

/// Measures each server, and prints the table. A server that fails keeps its rows so far, and fails the run at the end.
pub(crate) fn run(arguments: &ListenersArguments) -> Result<(), Box<dyn Error>> {
    let sizes = arguments.sizes.as_slice();
    let joins = usize::from(arguments.joins);
    let largest = sizes.iter().try_fold(0, |before, size| (*size >= before + joins).then_some(*size));
    let largest =
        largest.ok_or(format!("each of --sizes must exceed the one before it by at least {joins} (--joins)"))?;
    allow_open_files(2 * largest + 1_000)?;
    str0m::crypto::from_feature_flags().install_process_default();

    let mut table = String::from(
        "\n| server | listeners | CPU for one more join | ratio to the first row | joins per second | memory | memory per listener | \
         idle, share of a core |\n|---|---|---|---|---|---|---|---|\n",
    );
    let mut failures = Vec::new();
    let servers =
        [("Starling", &arguments.starling), ("baseline", &arguments.baseline), ("LiveKit", &arguments.livekit)];
    let only_largest = [largest];

    let layouts = match arguments.room_size {
        None => vec![(ONE_ROOM, sizes), (SMALL_ROOM, &only_largest)],
        Some(0) => vec![(ONE_ROOM, sizes)],
        Some(room_size) => vec![(room_size, sizes)],
    };

    for (server, binary) in servers {
        let Some(binary) = binary else { continue };
        let mut first_ms = None;
        for &(room_size, sizes) in &layouts {
            let layout = if room_size == ONE_ROOM { String::new() } else { format!(" in rooms of {room_size}") };
            let result = measure(arguments, binary, server == "LiveKit", room_size, sizes, |measurement| {
                let row = row(server, &layout, measurement, *first_ms.get_or_insert(measurement.join_ms));
                eprint!("{row}");
                table.push_str(&row);
            });
            failures.extend(result.err().map(|error| format!("{server}{layout} failed: {error}. ")));
        }
    }

    let failures = failures.concat();
    let machine = process_usage::machine();
    let load = process_usage::load_average();
    write!(
        table,
        "\n{failures}The last {joins} joins before each size, without idle CPU, whose variation gives the ±. {machine}; load average {load}."
    )?;
    println!("{table}");
    append(arguments.output.as_deref(), &format!("{table}\n"))?;
    if failures.is_empty() { Ok(()) } else { Err(failures.into()) }
}

fn row(server: &str, layout: &str, measurement: Measurement, first_ms: f64) -> String {
    let Measurement { listeners, join_ms, error_ms, pace, memory_mb, listener_kb, idle_cores } = measurement;
    format!(
        "| {server} | {listeners}{layout} | {join_ms:.1} ± {error_ms:.1} ms | {:.1} × | {pace:.0} | {memory_mb:.0} MB | {listener_kb:.0} kB | {:.1} % |\n",
        join_ms / first_ms,
        idle_cores * 100.0
    )
}

/// Starts a server, and reports a measurement at each size.
fn measure(
    arguments: &ListenersArguments,
    binary: &Path,
    is_livekit: bool,
    room_size: usize,
    sizes: &[usize],
    mut report: impl FnMut(Measurement),
) -> Result<(), Box<dyn Error>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let server = if is_livekit {
        Server::livekit(binary)
    } else {
        // LiveKit lists every listener to all others, so the node has to do the same work.
        let list_all = format!("--set=room.listed_max={}", sizes.last().unwrap_or(&0));
        Server::starling(binary, &["--set=logging.level=warn", CAPACITY, &list_all])
    }?;

    let measured = runtime.block_on(async {
        let mut listeners = Listeners::start(&server.url, server.pid(), room_size).await?;
        for size in sizes {
            report(listeners.measure(*size, arguments.joins.into(), Duration::from_secs(1) / arguments.pace).await?);
        }
        Ok(())
    });
    measured.map_err(|error: Failure| error as Box<dyn Error>)
}

/// The listeners of one server. Only the first one decodes participant updates.
struct Listeners {
    url: String,
    pid: u32,
    room_size: usize,
    /// Memory of the server without listeners, kB.
    empty_kb: u64,
    tasks: Vec<ParticipantTask>,
    updates: UnboundedReceiver<ParticipantUpdate>,
    /// Identities that the first listener has received as active.
    roster: BTreeSet<String>,
}

impl Listeners {
    async fn start(url: &str, pid: u32, room_size: usize) -> Result<Self, Failure> {
        let empty_kb = usage(pid).rss_kb;
        let (sender, updates) = unbounded_channel();
        let signalling =
            timeout(JOIN_TIMEOUT, Dialer::default().join_with_two_peers(url, &token(0, room_size))).await??;
        let tasks = vec![connect(signalling, Some(sender)).await?];
        let roster = BTreeSet::from([identity(0)]);
        Ok(Self { url: url.into(), pid, room_size, empty_kb, tasks, updates, roster })
    }

    async fn measure(&mut self, size: usize, joins: usize, pause: Duration) -> Result<Measurement, Failure> {
        self.grow(size - joins, Duration::ZERO).await?;
        sleep(SETTLE).await;
        let idle_before = self.idle_cores().await;
        let start = Instant::now();
        let before = usage(self.pid);
        let first = self.tasks.len();

        self.grow(size, pause).await?;
        let joins = (size - first) as f64;
        let took = start.elapsed();
        sleep_until(start + PERIOD.mul_f64((took + SETTLE).div_duration_f64(PERIOD).ceil())).await;

        let window = start.elapsed();
        let joined = usage(self.pid);
        let idle_after = self.idle_cores().await;
        let idle = usage(self.pid);
        self.check().await?;

        let idle_before = idle_before + idle_after * joins / size as f64;
        let idle_cores = idle_before.midpoint(idle_after);

        // On average, half of the new listeners were missing while the others joined.
        let idle_ns = idle_cores * (window.as_nanos() as f64 - took.as_nanos() as f64 * joins / 2.0 / size as f64);
        Ok(Measurement {
            listeners: size,
            join_ms: (joined.cpu_ns as f64 - before.cpu_ns as f64 - idle_ns) / joins / 1e6,
            error_ms: (idle_after - idle_cores).abs() * window.as_secs_f64() * 1e3 / joins,
            pace: joins / took.as_secs_f64(),
            memory_mb: idle.rss_kb as f64 / 1_000.0,
            listener_kb: idle.rss_kb.saturating_sub(self.empty_kb) as f64 / size as f64,
            idle_cores,
        })
    }

    /// CPU time per second over one [`PERIOD`].
    async fn idle_cores(&self) -> f64 {
        let start = Instant::now();
        let before = usage(self.pid);
        sleep(PERIOD).await;
        (usage(self.pid).cpu_ns as f64 - before.cpu_ns as f64) / start.elapsed().as_nanos() as f64
    }

    /// Adds listeners until there are `size`, and waits until they are connected.
    async fn grow(&mut self, size: usize, pause: Duration) -> Result<(), Failure> {
        let mut joins = JoinSet::new();
        let mut due = Instant::now();
        for number in self.tasks.len()..size {
            if joins.len() >= JOINS_AT_ONCE {
                self.tasks.extend(joins.join_next().await.transpose()?.transpose()?);
            }

            sleep_until(due).await;
            due += pause;
            let url = self.url.clone();
            let token = token(number, self.room_size);
            joins.spawn(async move {
                let dialer = Dialer { tls: None, rosters: Rosters::None };
                let join = async { connect(dialer.join_with_two_peers(&url, &token).await?, None).await };
                let joined = timeout(JOIN_TIMEOUT, join).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
                joined.map_err(|error| format!("{} cannot join: {error}", identity(number)))
            });
        }

        while let Some(joined) = joins.join_next().await {
            self.tasks.push(joined??);
        }
        Ok(())
    }

    /// Fails unless all listeners are still there, and the first one has received all those of its room.
    async fn check(&mut self) -> Result<(), Failure> {
        let size = self.tasks.len();
        if let Some(ended) = self.tasks.iter_mut().find(|task| task.is_finished()) {
            let reason = ended.await?.err().unwrap_or_else(|| "the server ended its session".into());
            return Err(format!("one of {size} listeners was dropped: {reason}").into());
        }

        for info in std::iter::from_fn(|| self.updates.try_recv().ok()).flat_map(|update| update.participants) {
            match info.state() {
                State::Active => drop(self.roster.insert(info.identity)),
                State::Disconnected => return Err(format!("{} of {size} has left", info.identity).into()),
                State::Joining | State::Joined => {}
            }
        }

        let known = self.roster.len();
        let expected = size.min(self.room_size);
        if known == expected {
            Ok(())
        } else {
            Err(format!("the first listener has {known} of {expected} in its roster").into())
        }
    }
}

fn identity(number: usize) -> String {
    format!("listener-{number}")
}

fn token(number: usize, room_size: usize) -> String {
    access_token(&identity(number), &format!("listeners-{}", number / room_size))
}
