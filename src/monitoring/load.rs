//! Load of this node, measured every second: CPU, outgoing media, rooms, participants and delays. [`LoadMeter`]
//! converts counters to rates; [`report`] reads the counters and publishes the load.
#![expect(clippy::disallowed_methods, reason = "the meter gets the system time")]

use crate::machine::capacity::cpu_millicores;
use crate::machine::cpu_time::{CpuTime, running_children_ms};
use crate::monitoring::media_metrics::{count_traffic, export_tracks};
use crate::turn::media_addresses;
use starling_cluster::Cluster;
use starling_cluster::member::{Capacity, Load, RecordingLoad};
use starling_ingress::Reservations;
use starling_media::command::{MediaCommand, WorkerLoad};
use starling_media::worker::MediaPlane;
use starling_node::Rooms;
use starling_telephone::Telephone;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::{MissedTickBehavior, interval, timeout};

/// Interval of the measurements.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time limit for the answer of a media worker; without an answer, its last values count.
const WORKER_TIMEOUT: Duration = Duration::from_millis(500);
/// The CPU load is rounded to multiples of this, so that an idle node has nothing new to publish. Gossip rounds it once
/// more, to `LOAD_CPU_STEP` of the crate `starling-cluster`.
const CPU_STEP_MILLICORES: u32 = 20;
/// The outgoing traffic is rounded to multiples of this.
const EGRESS_STEP_MBPS: u32 = 5;
/// Smallest step of the traffic in kilobits per second: the keepalives of an idle room stay below it.
const EGRESS_STEP_KBPS_MIN: u32 = 32;

/// Counters at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counters {
    cpu_ms: u64,
    /// CPU time of child processes, which are ffmpeg.
    children_cpu_ms: u64,
    bytes_out: u64,
}

/// Converts counters to rates.
#[derive(Debug)]
struct LoadMeter {
    at: Instant,
    counters: Counters,
    cpu_millicores: u32,
    ffmpeg_millicores: u32,
    egress_mbps: u32,
    egress_kbps: u32,
}

impl LoadMeter {
    fn new(counters: Counters, now: Instant) -> Self {
        Self { at: now, counters, cpu_millicores: 0, ffmpeg_millicores: 0, egress_mbps: 0, egress_kbps: 0 }
    }

    /// Measures the rates since the last call.
    fn measure(&mut self, counters: Counters, now: Instant) {
        let elapsed_ms = u64::try_from(now.saturating_duration_since(self.at).as_millis()).unwrap_or(u64::MAX).max(1);
        let cpu = counters.cpu_ms.saturating_sub(self.counters.cpu_ms).saturating_mul(1_000) / elapsed_ms;

        // A child that ends during a measurement is missing from it, and must not count twice in the next one.
        let counters =
            Counters { children_cpu_ms: counters.children_cpu_ms.max(self.counters.children_cpu_ms), ..counters };
        let ffmpeg = (counters.children_cpu_ms - self.counters.children_cpu_ms).saturating_mul(1_000) / elapsed_ms;
        let bits = counters.bytes_out.saturating_sub(self.counters.bytes_out).saturating_mul(8);
        let kbps = bits / elapsed_ms;

        *self = Self {
            at: now,
            counters,
            cpu_millicores: rounded(self.cpu_millicores, cpu, CPU_STEP_MILLICORES),
            ffmpeg_millicores: rounded(self.ffmpeg_millicores, ffmpeg, CPU_STEP_MILLICORES),
            egress_mbps: rounded(self.egress_mbps, kbps / 1_000, EGRESS_STEP_MBPS),
            egress_kbps: rounded(self.egress_kbps, kbps, kbps_step(kbps)),
        };
    }
}

/// Step to which traffic is rounded: an eighth to a quarter of it, so that steady traffic causes no gossip.
fn kbps_step(kbps: u64) -> u32 {
    let power = u32::try_from(kbps).unwrap_or(u32::MAX / 2).checked_next_power_of_two().unwrap_or(1 << 31);
    (power / 8).max(EGRESS_STEP_KBPS_MIN)
}

/// Rounds `value` to a multiple of `step`. The published value stays while the new one is within three quarters of a
/// step of it; a load between two steps would otherwise change it every second.
fn rounded(published: u32, value: u64, step: u32) -> u32 {
    let step = u64::from(step);
    if value.abs_diff(u64::from(published)) * 4 < step * 3 {
        return published;
    }
    u32::try_from((value + step / 2) / step * step).unwrap_or(u32::MAX)
}

/// Delay to publish. A longer delay replaces the published one at once; otherwise the published one falls by half at
/// most. A single long delay thus stays visible for some seconds, and changes the load only a few times.
fn decayed(published_ms: u32, lag: Duration) -> u32 {
    u32::try_from(lag.as_millis()).unwrap_or(u32::MAX).max(published_ms / 2)
}

/// Measures and publishes the load, and protects the node from overload, until the task is aborted.
pub(crate) async fn report(
    cluster: Cluster,
    rooms: Rooms,
    media: MediaPlane,
    ingress: Arc<Reservations>,
    telephone: Arc<Telephone>,
    capacity: Capacity,
) {
    metrics::gauge!("starling_node_capacity_cpu_millicores").set(f64::from(capacity.cpu_millicores));
    metrics::gauge!("starling_node_capacity_egress_mbps").set(f64::from(capacity.egress_mbps));
    let overload = rooms.monitor_overload(capacity, cpu_millicores);
    tokio::join!(overload, publish(&cluster, &rooms, &media, &ingress, &telephone));
}

async fn publish(
    cluster: &Cluster,
    rooms_here: &Rooms,
    media: &MediaPlane,
    ingress: &Reservations,
    telephone: &Telephone,
) {
    let mut workers = vec![WorkerLoad::default(); media.worker_count()];
    let mut meter = LoadMeter::new(read(media, &mut workers, true).await, Instant::now());
    let mut load = Load::default();
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.reset();

    loop {
        ticks.tick().await;
        let recordings = rooms_here.recording_load();
        let reserved = recordings.stream_millicores.saturating_add(ingress.report());
        let has_children = recordings.composing > 0 || recordings.assisting > 0 || reserved > 0;
        meter.measure(read(media, &mut workers, has_children).await, Instant::now());

        let (rooms, participants) = rooms_here.counts();
        let media_lag = workers.iter().map(|worker| worker.lag).max().unwrap_or_default();
        let control_lag = rooms_here.take_control_lag();
        load = Load {
            // Placement must leave the CPU of streams out and in alone, which unlike a composition cannot wait.
            cpu_millicores: meter.cpu_millicores.saturating_add(reserved),
            egress_mbps: meter.egress_mbps,
            egress_kbps: meter.egress_kbps,
            rooms,
            participants,
            control_lag_ms: decayed(load.control_lag_ms, control_lag),
            media_lag_ms: decayed(load.media_lag_ms, media_lag),
            recordings: RecordingLoad {
                ffmpeg_millicores: meter.ffmpeg_millicores.saturating_sub(reserved),
                ..recordings
            },
            noticing_participants: rooms_here.noticing_participants(),
            refused_rooms: rooms_here.refused_rooms(),
            shedding: rooms_here.shedding_level(),
            calls: telephone.call_count() as u32,
        };

        export(&load, rooms_here.subroom_count(), control_lag, media_lag, &workers);
        rooms_here.record_load(&load);
        cluster.set_load(load);
        cluster.set_media(media_addresses(media));
    }
}

fn export(load: &Load, subrooms: u32, control: Duration, media: Duration, workers: &[WorkerLoad]) {
    // A large room counts at its root, so that the sum over all nodes is the number of rooms.
    let rooms = load.rooms.saturating_sub(subrooms);
    metrics::gauge!("starling_node_cpu_millicores").set(f64::from(load.cpu_millicores));
    metrics::gauge!("starling_node_ffmpeg_cpu_millicores").set(f64::from(load.recordings.ffmpeg_millicores));
    metrics::gauge!("starling_node_egress_mbps").set(f64::from(load.egress_mbps));
    metrics::gauge!("starling_node_rooms").set(f64::from(rooms));
    metrics::gauge!("starling_node_subrooms").set(f64::from(subrooms));
    metrics::gauge!("starling_node_participants").set(f64::from(load.participants));
    metrics::gauge!("starling_node_telephone_calls").set(f64::from(load.calls));
    metrics::gauge!("starling_node_shedding_level").set(f64::from(load.shedding));

    for (of, lag) in [("control", control), ("media", media)] {
        metrics::gauge!("starling_node_lag_seconds", "of" => of).set(lag.as_secs_f64());
        metrics::histogram!("starling_node_lag_distribution_seconds", "of" => of).record(lag.as_secs_f64());
    }

    let RecordingLoad { capturing, waiting, composing, work_minutes, .. } = load.recordings;
    metrics::gauge!("starling_recordings_work_seconds").set(f64::from(work_minutes) * 60.0);
    for (stage, count) in [("recording", capturing), ("waiting", waiting), ("composing", composing)] {
        metrics::gauge!("starling_recordings", "stage" => stage).set(f64::from(count));
    }

    // Names that LiveKit's dashboards use.
    metrics::gauge!("livekit_room_total").set(f64::from(rooms));
    metrics::gauge!("livekit_participant_total").set(f64::from(load.participants));
    export_tracks(workers);
}

/// Reads the counters; `workers` has the last values of each worker.
async fn read(media: &MediaPlane, workers: &mut [WorkerLoad], has_children: bool) -> Counters {
    for (worker, last) in workers.iter_mut().enumerate() {
        if media.is_idle(worker) {
            last.lag = Duration::ZERO;
            continue;
        }

        let (reply, answer) = oneshot::channel();
        if media.send(worker, MediaCommand::Measure { reply }).is_ok()
            && let Ok(Ok(current)) = timeout(WORKER_TIMEOUT, answer).await
        {
            count_traffic(last, &current);
            *last = current;
        } else {
            // The worker is delayed by at least this time.
            last.lag = last.lag.max(WORKER_TIMEOUT);
        }
    }

    let CpuTime { own_ms, ended_children_ms } = CpuTime::of_process("self");
    let running_ms = if has_children { running_children_ms() } else { 0 };
    Counters {
        cpu_ms: own_ms,
        children_cpu_ms: ended_children_ms + running_ms,
        bytes_out: workers.iter().map(|worker| worker.bytes_sent).sum(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_rounded_to_steps() {
        let start = Instant::now();
        let mut meter = LoadMeter::new(Counters { cpu_ms: 1_000, bytes_out: 5_000_000, children_cpu_ms: 0 }, start);
        let second = Duration::from_secs(1);
        let mut measure = |counters, now| {
            meter.measure(counters, now);
            (meter.cpu_millicores, meter.egress_mbps, meter.egress_kbps)
        };
        let busy = Counters { cpu_ms: 1_750, bytes_out: 17_700_000, children_cpu_ms: 0 };

        assert_eq!(measure(busy, start + second), (760, 100, 98_304));
        let slow = Counters { cpu_ms: 1_755, bytes_out: busy.bytes_out + 50_000, children_cpu_ms: 0 };
        assert_eq!(measure(slow, start + second * 2), (0, 0, 384));

        // The counters of a restarted worker begin at zero.
        assert_eq!(
            measure(Counters { cpu_ms: 1_755, bytes_out: 0, children_cpu_ms: 0 }, start + second * 3),
            (0, 0, 0)
        );
    }

    #[test]
    fn child_that_is_missing_from_one_measurement_counts_once() {
        let start = Instant::now();
        let counters = |children_cpu_ms| Counters { children_cpu_ms, ..Counters::default() };
        let mut meter = LoadMeter::new(counters(60_000), start);
        let measured = [(1, 61_500), (2, 0), (3, 62_000)].map(|(second, children_cpu_ms)| {
            meter.measure(counters(children_cpu_ms), start + Duration::from_secs(second));
            (meter.cpu_millicores, meter.ffmpeg_millicores)
        });
        assert_eq!(measured, [(0, 1_500), (0, 0), (0, 500)]);
    }

    #[test]
    fn load_between_two_steps_does_not_alternate() {
        assert_eq!(rounded(0, 30, 50), 0);
        assert_eq!(rounded(0, 38, 50), 50);
        assert_eq!(rounded(50, 20, 50), 50);
        assert_eq!(rounded(50, 12, 50), 0);
        assert_eq!(rounded(50, 1_020, 50), 1_000);
    }

    #[test]
    fn long_delay_is_published_at_once_and_decays() {
        let published = [300, 0, 0, 200, 10].into_iter().scan(0, |published, ms| {
            *published = decayed(*published, Duration::from_millis(ms));
            Some(*published)
        });
        assert_eq!(published.collect::<Vec<_>>(), [300, 150, 75, 200, 100]);
    }
}
