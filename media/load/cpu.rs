//! CPU of the servers under test, read once a second.
#![expect(clippy::disallowed_methods, reason = "CPU time is divided by real time")]

use crate::api::{Api, http_url};
use crate::error::Error;
use crate::figures::NodeCpu;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

/// Unit of the CPU times in `/proc/PID/stat`, seconds.
const TICK_SECONDS: f64 = 0.01;

/// A server process whose CPU time is read instead of the load in Starling's admin API.
#[derive(Clone, Debug)]
pub enum CpuSource {
    /// A process on this machine.
    Process(u32),
    /// URL of Prometheus metrics with `process_cpu_seconds_total`.
    Metrics(String),
}

/// CPU time of a process.
struct Reading {
    at: Instant,
    seconds: f64,
    /// Its `cores` are not known yet.
    node: NodeCpu,
}

impl CpuSource {
    async fn read(&self, api: &Api) -> Result<Reading, Error> {
        let (name, seconds, capacity) = match self {
            Self::Process(pid) => {
                let file = |name: &str| std::fs::read_to_string(format!("/proc/{pid}/{name}")).ok();
                let seconds = file("stat").as_deref().and_then(process_seconds);
                let seconds =
                    seconds.ok_or_else(|| Error::Flag(format!("--server-pid {pid} is no process on this machine")))?;
                (format!("process {pid}"), seconds, file("status").as_deref().and_then(allowed_cores))
            }
            Self::Metrics(url) => {
                let url = http_url("--metrics-url", url)?;
                let page = api.page(&url).await?;
                let value = |line: &str| line.strip_prefix("process_cpu_seconds_total ")?.trim().parse().ok();
                let seconds = String::from_utf8_lossy(&page).lines().find_map(value);
                let seconds = seconds
                    .ok_or_else(|| Error::Flag(format!("--metrics-url {url} has no process_cpu_seconds_total")))?;
                (url, seconds, None)
            }
        };
        Ok(Reading { at: Instant::now(), seconds, node: NodeCpu { name, cores: 0.0, capacity } })
    }
}

/// Sum of `utime` and `stime`, fields 14 and 15. The name before them may contain spaces and parentheses.
fn process_seconds(stat: &str) -> Option<f64> {
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).map(|field| field.parse::<f64>().ok());
    Some((fields.next()?? + fields.next()??) * TICK_SECONDS)
}

/// Cores in the affinity mask of `/proc/PID/status`.
fn allowed_cores(status: &str) -> Option<f64> {
    let mask = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed:"))?;
    Some(mask.chars().filter_map(|digit| digit.to_digit(16)).map(u32::count_ones).sum::<u32>().into())
}

/// Starts a task that ends with its receiver. The value is empty while any server's CPU is unknown. The text explains why it will stay so.
pub(crate) async fn watch_cpu(
    api: Arc<Api>,
    sources: Vec<CpuSource>,
) -> Result<(watch::Receiver<Vec<NodeCpu>>, Option<String>), Error> {
    let mut before = read_all(&sources, &api).await?;
    let no_members = api.members().await.err();
    let note = if sources.is_empty() { no_members.as_ref() } else { None };
    let note = note.map(|error| format!("The servers' CPU is unknown without --metrics-url or --server-pid: {error}"));
    let has_members = no_members.is_none();
    let (sender, receiver) = watch::channel(Vec::new());

    tokio::spawn(async move {
        let mut ticks = interval(Duration::from_secs(1));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();

        while !sender.is_closed() {
            ticks.tick().await;
            let readings = read_all(&sources, &api).await.unwrap_or_default();
            let rate = |(now, then): (&Reading, &Reading)| {
                let cores = (now.seconds - then.seconds) / (now.at - then.at).as_secs_f64();
                // The counter of a restarted server falls.
                (cores >= 0.0).then(|| NodeCpu { cores, ..now.node.clone() })
            };

            if !sources.is_empty() {
                sender.send_replace(readings.iter().zip(&before).map(rate).collect::<Option<_>>().unwrap_or_default());
            }

            before = readings;
            let members = if has_members { api.members().await.unwrap_or_default() } else { Vec::new() };
            if sources.is_empty() {
                sender.send_replace(members);
            }
        }
    });

    Ok((receiver, note))
}

async fn read_all(sources: &[CpuSource], api: &Api) -> Result<Vec<Reading>, Error> {
    futures_util::future::try_join_all(sources.iter().map(|source| source.read(api))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_and_cores_are_read_from_proc() {
        assert_eq!(process_seconds("7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 150 50 9 9 20 0 1"), Some(2.0));
        assert_eq!(allowed_cores("Name:\ta\nCpus_allowed:\t01,0000000d\nCpus_allowed_list:\t0,2-3,32\n"), Some(4.0));
    }
}
