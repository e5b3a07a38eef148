//! `starling load-test`: its flags, its signals and its files.

use crate::commands::key_flags::{KeyFlags, NoKey};
use crate::commands::output::print;
use clap::Args;
use starling::config::duration::from_flag;
use starling_load_test::{Access, CpuSource, Options, Plan, Preset};
use std::error::Error;
use std::io::Write as _;
use std::net::SocketAddr;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Most people of `--until-limit` without `--people`, for each generator.
const SEARCH_PEOPLE: usize = 5_000;

#[derive(Args)]
pub(crate) struct LoadTest {
    /// URL of a node or a load balancer: ws://, wss://, http:// or https://. Repeat it to spread the people over several.
    #[arg(long, value_name = "URL", required = true, env = "STARLING_URL", value_delimiter = ',')]
    url: Vec<String>,
    #[command(flatten)]
    key: KeyFlags,
    #[command(flatten)]
    test: TestFlags,
    /// Generate a share of the people for the test that has this --listen address; all other flags of the test are set there.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "TestFlags")]
    follow: Option<String>,
    /// Threads for the people; by default up to one for each core.
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
}

#[derive(Args)]
struct TestFlags {
    /// Kind of the rooms.
    #[arg(long, value_enum, default_value_t = Preset::Meeting)]
    preset: Preset,
    /// People in all rooms together; by default the rooms have the preset's size. With --until-limit the most, by default 5000 for
    /// each generator.
    #[arg(long, value_name = "N")]
    people: Option<usize>,
    /// Rooms over which the people are spread evenly; by default the rooms have the preset's size.
    #[arg(long, value_name = "M")]
    rooms: Option<usize>,
    /// Length of the measurement, which begins when all have joined (60s). With --until-limit the longest time of the test (10m).
    #[arg(long, value_parser = from_flag)]
    duration: Option<Duration>,
    /// Joins per second.
    #[arg(long, value_name = "R", default_value_t = 20.0)]
    join_rate: f64,
    /// People of each room who publish, instead of the preset's number.
    #[arg(long, value_name = "N")]
    publishers: Option<usize>,
    /// Publishers of each room who speak. The other microphones are open and silent.
    #[arg(long, value_name = "N", default_value_t = 1)]
    speakers: usize,
    /// Heights of the tiles in which a person sees the cameras, such as 720,360,180; the last one repeats.
    #[arg(long, value_name = "HEIGHTS", value_delimiter = ',', value_parser = height)]
    tiles: Option<Vec<u16>>,
    /// Time between two chat messages of a room; 0 for no chat.
    #[arg(long, value_name = "DURATION", value_parser = from_flag, default_value = "10s")]
    chat_interval: Duration,
    /// Add people until quality falls, and print people per core.
    #[arg(long)]
    until_limit: bool,
    /// Length of each measurement of --until-limit.
    #[arg(long, value_name = "DURATION", value_parser = from_flag, default_value = "10s", requires = "until_limit")]
    step_time: Duration,
    /// Highest acceptable loss after retransmissions.
    #[arg(long, value_name = "PERCENT", default_value_t = 1.0, value_parser = percent)]
    max_loss: f64,
    /// Highest acceptable delay from sender to receiver, for 95 % of the packets.
    #[arg(long, value_name = "DURATION", value_parser = from_flag, default_value = "200ms")]
    max_delay: Duration,
    /// Run although other people are in the cluster.
    #[arg(long)]
    allow_busy: bool,
    /// Name the rooms PREFIX-1, PREFIX-2 and so on; by default the prefix is load-test and a random number.
    #[arg(long, value_name = "PREFIX")]
    room_prefix: Option<String>,
    /// Read a server's CPU from these Prometheus metrics, as LiveKit's server has them; repeatable.
    #[arg(long, value_name = "URL")]
    metrics_url: Vec<String>,
    /// Read the CPU of this server process on this machine; repeatable.
    #[arg(long, value_name = "PID")]
    server_pid: Vec<u32>,
    /// Share the test among so many generators, including this one; the others run with --follow.
    #[arg(long, value_name = "N", requires = "listen")]
    generators: Option<NonZero<usize>>,
    /// Address to which the other generators connect.
    #[arg(long, value_name = "IP:PORT", requires = "generators")]
    listen: Option<SocketAddr>,
    /// Write the result as JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a report with plots.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

fn height(text: &str) -> Result<u16, &'static str> {
    text.trim().trim_end_matches('p').parse().map_err(|_| "must be a height in pixels, such as 720 or 720p")
}

fn percent(text: &str) -> Result<f64, &'static str> {
    text.trim_end_matches('%').trim().parse().map_err(|_| "must be a percentage such as 1 or 0.5%")
}

impl TestFlags {
    fn plan(&self) -> Plan {
        let people = match self.rooms {
            None if self.until_limit => SEARCH_PEOPLE.saturating_mul(self.generators.map_or(1, NonZero::get)),
            rooms => self.preset.room_size().saturating_mul(rooms.unwrap_or(1).max(1)),
        };
        Plan {
            preset: self.preset,
            people: self.people.unwrap_or(people),
            rooms: self.rooms,
            publishers: self.publishers.unwrap_or(self.preset.publishers()),
            speakers: self.speakers,
            tiles: self.tiles.clone().unwrap_or_else(|| self.preset.tiles().into()),
            chat_interval: self.chat_interval,
            join_rate: self.join_rate,
            duration: self.duration.unwrap_or(Duration::from_secs(if self.until_limit { 600 } else { 60 })),
            until_limit: self.until_limit,
            step_time: self.step_time,
            max_loss: self.max_loss,
            max_delay: self.max_delay,
            room_prefix: self.room_prefix.clone().unwrap_or_else(|| format!("load-test-{:08x}", rand::random::<u32>())),
        }
    }
}

/// Runs the test. The result is an error unless the test has passed.
pub(crate) fn run(arguments: &LoadTest) -> Result<(), Box<dyn Error + Send + Sync>> {
    let LoadTest { test, threads, .. } = arguments;
    let (key, secret) = arguments.key.pair()?.ok_or(NoKey)?;
    let access = Access::new(&arguments.url, key, secret)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let stop = runtime.block_on(async { stop_signal() })?;

    if let Some(leader) = &arguments.follow {
        progress(&format!("following {leader}, which reports for all generators"));
        runtime.block_on(starling_load_test::follow(access, leader, *threads, stop))?;
        progress("the leader has ended the test");
        return Ok(());
    }

    let plan = test.plan();
    plan.check()?;
    if test.json.is_some() && test.json == test.html {
        return Err("--json and --html name the same file".into());
    }

    // A wrong path must not cost a whole test.
    [&test.json, &test.html].into_iter().flatten().try_for_each(|path| check_writable(path))?;
    let processes = test.server_pid.iter().copied().map(CpuSource::Process);
    let cpu = processes.chain(test.metrics_url.iter().cloned().map(CpuSource::Metrics)).collect();
    let options =
        Options { allow_busy: test.allow_busy, threads: *threads, cpu, generators: test.generators.zip(test.listen) };
    let report = runtime.block_on(starling_load_test::run(access, plan, options, stop, progress))?;
    let json = serde_json::to_string(&report)?;
    let json = test.json.iter().try_for_each(|path| write(path, &json));
    let html = test.html.iter().try_for_each(|path| write(path, &starling_load_test::page(&report)));

    print!("\n{report}");
    json.and(html)?;
    match report.failures() {
        [] => Ok(()),
        failures => Err(format!("the load test failed: {}", failures.join("; ")).into()),
    }
}

/// A closed terminal must not end the test before its rooms are deleted, so errors are ignored.
fn progress(line: &str) {
    drop(writeln!(std::io::stderr(), "{line}"));
}

/// Completes at the first SIGINT, SIGTERM or SIGHUP. Under `nohup`, SIGHUP stays ignored.
fn stop_signal() -> std::io::Result<impl Future<Output = ()>> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let third = if ignored.is_some_and(|mask| mask & 1 == 0) { SignalKind::hangup() } else { SignalKind::terminate() };
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(third)?;

    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    })
}

/// An earlier result stays until there is a new one.
fn check_writable(path: &Path) -> Result<(), String> {
    let is_new = !path.exists();
    let opened = std::fs::File::options().append(true).create(true).open(path);
    let checked = opened.and_then(|_| if is_new { std::fs::remove_file(path) } else { Ok(()) });
    checked.map_err(|error| format!("cannot write {}: {error}", path.display()))
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    std::fs::write(path, text).map_err(|error| format!("cannot write {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heights_and_percentages_may_have_their_unit() {
        assert_eq!([height("720p"), height(" 180")], [Ok(720), Ok(180)]);
        assert_eq!([percent("0.5%"), percent("2")], [Ok(0.5), Ok(2.0)]);
        assert!(height("hd").is_err() && percent("%").is_err());
    }
}
