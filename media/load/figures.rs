//! Figures of a period, and the judgement of their quality.

use crate::plan::Plan;
use serde::Serialize;
use starling_crowd::{Counts, Histogram, Sample};
use std::collections::BTreeMap;
use std::time::Duration;

/// Lowest acceptable shares of the expected tracks, and of the frames in the size of their tiles; percent.
const TRACKS_MIN: f64 = 99.0;
const FRAMES_MIN: f64 = 90.0;
/// A generator is overloaded if a thread is busy for more percent of the time, or if 5 % of its turns are later than these milliseconds.
const BUSY_MAX: f64 = 95.0;
const LATENESS_MAX_MS: f64 = 50.0;
/// Microphones and cameras skip what is overdue by more milliseconds, so the servers get less load than planned.
const CATCH_UP_MS: f64 = 200.0;
/// Nodes whose CPU is listed; further ones count only in the sum.
const NODES_MAX: usize = 1_024;

/// CPU of one server process in one second.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NodeCpu {
    pub(crate) name: String,
    pub(crate) cores: f64,
    /// Cores that the process may use, if they are known.
    pub(crate) capacity: Option<f64>,
}

/// Mean and highest value of a series.
#[derive(Clone, Copy, Debug, Default)]
struct Series {
    sum: f64,
    count: u32,
    peak: f64,
}

impl Series {
    fn add(&mut self, value: f64) {
        *self = Self { sum: self.sum + value, count: self.count + 1, peak: self.peak.max(value) };
    }

    fn mean(self) -> Option<f64> {
        ratio(self.sum, self.count.into())
    }
}

fn ratio(part: f64, whole: f64) -> Option<f64> {
    (whole > 0.0).then(|| part / whole)
}

fn percent(part: u64, whole: u64) -> Option<f64> {
    ratio(100.0 * part as f64, whole as f64)
}

/// Measurements of all generators and servers since the previous tick, about a second ago.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tick {
    pub(crate) length: Duration,
    pub(crate) sample: Sample,
    /// Empty if the CPU is unknown.
    pub(crate) nodes: Vec<NodeCpu>,
}

/// Sum of consecutive ticks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Period {
    pub(crate) length: Duration,
    pub(crate) counts: Counts,
    connected: u64,
    silent_tracks: u64,
    tracks: Series,
    busy: Series,
    cores: Series,
    capacity: Option<f64>,
    nodes: BTreeMap<String, Series>,
}

impl Period {
    pub(crate) fn of(tick: &Tick) -> Self {
        let mut period = Self::default();
        period.add(tick);
        period
    }

    pub(crate) fn add(&mut self, Tick { length, sample, nodes }: &Tick) {
        self.length += *length;
        self.counts.add(&sample.counts);
        self.connected = sample.connected;
        self.silent_tracks = sample.silent_tracks;
        self.tracks.add(sample.tracks as f64);
        self.busy.add(sample.busy_permille as f64 / 10.0);

        if !nodes.is_empty() {
            self.cores.add(nodes.iter().map(|node| node.cores).sum());
            self.capacity = nodes.iter().map(|node| node.capacity).sum();
        }

        for node in nodes {
            if self.nodes.len() < NODES_MAX || self.nodes.contains_key(&node.name) {
                self.nodes.entry(node.name.clone()).or_default().add(node.cores);
            }
        }
    }
}

/// Percentiles in milliseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Percentiles {
    pub(crate) p50: f64,
    pub(crate) p95: f64,
    pub(crate) p99: f64,
}

impl Percentiles {
    fn of(values: &Histogram) -> Option<Self> {
        Some(Self {
            p50: values.percentile_ms(0.5)?,
            p95: values.percentile_ms(0.95)?,
            p99: values.percentile_ms(0.99)?,
        })
    }
}

/// Loss and delay of sound or of video.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct MediaFigures {
    pub(crate) packets: u64,
    pub(crate) loss_percent: Option<f64>,
    pub(crate) delay_ms: Option<Percentiles>,
}

impl MediaFigures {
    fn audio(counts: &Counts) -> Self {
        Self::new(counts.audio_received, counts.audio_lost, &counts.audio_delay)
    }

    fn video(counts: &Counts) -> Self {
        let received = counts.packets_received.saturating_sub(counts.audio_received);
        Self::new(received, counts.packets_lost.saturating_sub(counts.audio_lost), &counts.video_delay)
    }

    fn new(packets: u64, lost: u64, delay: &Histogram) -> Self {
        Self { packets, loss_percent: percent(lost, packets + lost), delay_ms: Percentiles::of(delay) }
    }
}

/// Cores that one server process has used.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct NodeFigures {
    pub(crate) name: String,
    pub(crate) cores: f64,
    pub(crate) peak_cores: f64,
}

/// Measurements of a number of people. A value that was not measured is `None`.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Figures {
    pub(crate) people: usize,
    pub(crate) rooms: usize,
    pub(crate) measured_seconds: f64,
    pub(crate) connected: u64,
    pub(crate) refused: u64,
    pub(crate) dropped: u64,
    pub(crate) rejoined: u64,
    pub(crate) resumed: u64,
    pub(crate) moved: u64,
    pub(crate) reasons: BTreeMap<String, u64>,
    pub(crate) join_ms: Option<Percentiles>,
    pub(crate) tracks_percent: Option<f64>,
    pub(crate) loss_percent: Option<f64>,
    pub(crate) repaired_percent: Option<f64>,
    pub(crate) delay_ms: Option<Percentiles>,
    pub(crate) audio: MediaFigures,
    pub(crate) video: MediaFigures,
    /// Sound from the first join on, and not only during the measurement.
    pub(crate) audio_with_joins: MediaFigures,
    pub(crate) silent_tracks: u64,
    /// Shares of the received frames by layer, from the lowest.
    pub(crate) layers_percent: [Option<f64>; 3],
    /// Frames in the size of their tiles, as a share of those that the tiles need.
    pub(crate) frames_percent: Option<f64>,
    pub(crate) key_frames: u64,
    pub(crate) chat_received: u64,
    pub(crate) chat_lost: u64,
    pub(crate) chat_delay_ms: Option<Percentiles>,
    pub(crate) received_mbps: f64,
    pub(crate) sent_mbps: f64,
    pub(crate) packets_per_second: f64,
    pub(crate) server_cores: Option<f64>,
    pub(crate) server_capacity_cores: Option<f64>,
    pub(crate) people_per_core: Option<f64>,
    pub(crate) nodes: Vec<NodeFigures>,
    pub(crate) generator_cores: f64,
    pub(crate) generator_busy_percent: f64,
    /// Signs that a generator could not keep up.
    pub(crate) generator_overload: Option<String>,
    /// A generator has skipped a larger share of its media than may be lost.
    pub(crate) generator_skipped: bool,
}

impl Figures {
    /// Joins and losses of sessions are those of `whole`, which includes the time before the measurement.
    pub(crate) fn new(plan: &Plan, people: usize, period: &Period, whole: &Counts) -> Self {
        let counts = &period.counts;
        let seconds = period.length.as_secs_f64();
        let rate = |count: u64| ratio(count as f64, seconds).unwrap_or(0.0);
        let node = |(name, cores): (&String, &Series)| {
            Some(NodeFigures { name: name.clone(), cores: cores.mean()?, peak_cores: cores.peak })
        };
        let packets = counts.packets_received + counts.packets_lost;

        Self {
            people,
            rooms: plan.rooms_of(people),
            measured_seconds: seconds,
            connected: period.connected,
            refused: whole.refused,
            dropped: whole.dropped,
            rejoined: whole.rejoined,
            resumed: whole.resumed,
            moved: whole.moved,
            reasons: whole.reasons.clone(),
            join_ms: Percentiles::of(&whole.join),
            tracks_percent: ratio(100.0 * period.tracks.mean().unwrap_or(0.0), plan.tracks_of(people) as f64),
            loss_percent: percent(counts.packets_lost, packets),
            repaired_percent: percent(counts.packets_repaired, packets),
            delay_ms: Percentiles::of(&counts.delay),
            audio: MediaFigures::audio(counts),
            video: MediaFigures::video(counts),
            audio_with_joins: MediaFigures::audio(whole),
            silent_tracks: period.silent_tracks,
            layers_percent: counts.frames.map(|frames| percent(frames, counts.frames.iter().sum())),
            frames_percent: percent(counts.frames_as_wanted * 1_000, counts.milliframes_wanted)
                .map(|share| share.min(100.0)),
            key_frames: counts.key_frames,
            chat_received: whole.chat_received,
            chat_lost: whole.chat_lost,
            chat_delay_ms: Percentiles::of(&whole.chat_delay),
            received_mbps: rate(counts.bytes_received) * 8e-6,
            sent_mbps: rate(counts.bytes_sent) * 8e-6,
            packets_per_second: rate(counts.packets_received),
            server_cores: period.cores.mean(),
            server_capacity_cores: period.capacity,
            people_per_core: period.cores.mean().and_then(|cores| ratio(period.connected as f64, cores)),
            nodes: period.nodes.iter().filter_map(node).collect(),
            generator_cores: rate(counts.cpu_us) / 1e6,
            generator_busy_percent: period.busy.mean().unwrap_or(0.0),
            generator_overload: overload(plan, period),
            generator_skipped: has_skipped(plan, counts),
        }
    }

    /// Share of the servers' cores that was used.
    pub(crate) fn server_load(&self) -> Option<f64> {
        ratio(self.server_cores?, self.server_capacity_cores?)
    }

    /// People who did not get or keep their session.
    pub(crate) fn session_faults(&self) -> Vec<String> {
        let counts = [
            ((self.people as u64).saturating_sub(self.connected), "not connected"),
            (self.refused, "refused"),
            (self.dropped, "dropped"),
            (self.rejoined, "back with new ids"),
        ];
        let faults = counts.into_iter().filter(|(count, _)| *count > 0);
        faults.map(|(count, what)| format!("{count} of {} people {what}", self.people)).collect()
    }

    /// Figures of media and chat that are beyond their limits.
    pub(crate) fn quality_faults(&self, plan: &Plan) -> Vec<String> {
        let max_loss = plan.max_loss;
        let max_delay = plan.max_delay.as_secs_f64() * 1e3;
        let tracks = self.tracks_percent.filter(|share| *share < TRACKS_MIN);
        let frames = self.frames_percent.filter(|share| *share < FRAMES_MIN);
        let loss = self.loss_percent.filter(|loss| *loss > max_loss);
        let delay = self.delay_ms.map(|delay| delay.p95).filter(|delay| *delay > max_delay);

        let faults = [
            tracks.map(|share| format!("{share:.1} % of the tracks arrive, less than {TRACKS_MIN} %")),
            frames.map(|share| {
                format!("{share:.1} % of the frames arrive in their tile's size, less than {FRAMES_MIN} %")
            }),
            loss.map(|loss| format!("loss is {loss:.2} %, more than {max_loss} %")),
            delay.map(|delay| format!("delay (p95) is {delay:.0} ms, more than {max_delay} ms")),
            self.generator_skipped.then(|| format!("the generator skipped more than {max_loss} % of its media")),
            (self.chat_lost > 0).then(|| format!("{} chat messages were lost", self.chat_lost)),
        ];
        faults.into_iter().flatten().collect()
    }
}

fn has_skipped(plan: &Plan, counts: &Counts) -> bool {
    counts.lateness.percentile_ms(1.0 - plan.max_loss / 100.0).is_some_and(|late| late > CATCH_UP_MS)
}

fn overload(plan: &Plan, period: &Period) -> Option<String> {
    let busy = period.busy.mean().filter(|busy| *busy > BUSY_MAX);
    let late = period.counts.lateness.percentile_ms(0.95).filter(|late| *late > LATENESS_MAX_MS);
    let drops = period.counts.socket_drops;
    let signs = [
        busy.map(|busy| format!("a thread was {busy:.0} % busy")),
        late.map(|late| format!("it ran {late:.0} ms late (p95)")),
        has_skipped(plan, &period.counts).then(|| "it skipped media".into()),
        (drops > 0).then(|| format!("its sockets dropped {drops} packets")),
    ];
    signs.into_iter().flatten().reduce(|first, second| format!("{first}, {second}"))
}
