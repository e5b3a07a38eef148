//! A meeting in virtual time, seen by one viewer: publishers, the node's allocation, probes and pacing, the viewer's line,
//! and the viewer.

use super::line::Line;
use super::receiver::Screen;
use super::source::{LAYERS, Source, VideoPacket};
use crate::bwe::{BandwidthEstimator, PACING_INTERVAL, Pacer, PacketId};
use crate::command::Preference;
use crate::downtrack::LayerTarget;
use crate::forward::allocation::{Budget, Demand, allocate};
use crate::forward::layer::{SourceLayers, options};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

pub(super) const CAMERA: [f64; LAYERS] = [150_000.0, 500_000.0, 1_700_000.0];
const ALLOCATION_INTERVAL: u64 = 200;
/// Size and interval of an Opus packet at 32 kbit/s, and the interval of a silent participant's packets (DTX).
const AUDIO_BYTES: usize = 120;
const AUDIO_INTERVAL: u64 = 20;
const SILENCE_INTERVAL: u64 = 400;

/// Transport-wide numbers with their arrival times.
type Feedback = Vec<(u16, Option<i64>)>;

#[derive(Clone, Copy, Debug)]
enum Content {
    Audio,
    Video { number: u64, packet: VideoPacket },
    Probe,
}

#[derive(Debug)]
struct Track {
    source: Source,
    preference: Preference,
    prominent: bool,
    target: Option<usize>,
    /// Highest temporal layer that is sent.
    temporal: u8,
    current: Option<usize>,
    /// Layer before forwarding stopped until the next key frame.
    before: Option<usize>,
    /// Packets sent so far, by number, with the time of the last copy.
    sent: Vec<(VideoPacket, u64)>,
    key_requested: u64,
    screen: Screen,
}

/// Results of a part of a run.
#[derive(Clone, Debug)]
pub(super) struct Report {
    pub(super) switches: usize,
    pub(super) frozen_ms: u64,
    pub(super) longest_freeze_ms: u64,
    /// 95th percentile and maximum of the queue's delay.
    pub(super) queue_ms: (u32, u32),
    pub(super) audio_lost: f64,
    /// Layers on the viewer's screen at the end.
    pub(super) layers: Vec<usize>,
}

pub(super) struct Meeting {
    start: Instant,
    /// Milliseconds since the start.
    pub(super) now: u64,
    random: SmallRng,
    pub(super) line: Line,
    /// Milliseconds between two transport-wide feedbacks. libwebrtc adapts it to the viewer's own bit rate.
    feedback_interval: u64,
    /// Time from which probes have packets to send.
    pub(super) probes_from: u64,
    pub(super) bwe: BandwidthEstimator,
    pacer: Pacer<VideoPacket>,
    tracks: Vec<Track>,
    talkers: usize,
    sequence: u16,
    packets: BTreeMap<u64, (u16, Content)>,
    next_id: u64,
    arriving: VecDeque<(u64, u64)>,
    arrivals: BTreeMap<u64, i64>,
    /// First and next transport-wide number of the feedback.
    reported: u64,
    feedback: VecDeque<(u64, Feedback)>,
    requests: VecDeque<(u64, usize, Vec<u64>, bool)>,
    repair_budget: f64,
    audio: (Vec<u64>, Vec<u64>),
    pub(super) switches: Vec<(u64, usize, usize)>,
    pub(super) log: Vec<String>,
}

impl Meeting {
    /// Creates a meeting of `people`, one of them the viewer, who asks for layers up to `spatial_max`.
    pub(super) fn new(people: usize, spatial_max: u8, line: Line, seed: u64) -> Self {
        let start = crate::downtrack::testing::start();
        let mut random = SmallRng::seed_from_u64(seed);
        let track = |index: usize| Track {
            source: Source::new(index, CAMERA, 0, &mut random),
            preference: Preference { spatial_max, ..Preference::default() },
            prominent: false,
            target: None,
            temporal: LayerTarget::ALL,
            current: None,
            before: None,
            sent: Vec::new(),
            key_requested: 0,
            screen: Screen::default(),
        };

        let tracks = (0..people - 1).map(track).collect();
        Self {
            start,
            now: 0,
            line,
            feedback_interval: if seed.is_multiple_of(2) { 100 } else { 50 },
            probes_from: 0,
            bwe: BandwidthEstimator::new(start),
            pacer: Pacer::default(),
            tracks,
            talkers: 2,
            sequence: 0,
            packets: BTreeMap::new(),
            next_id: 0,
            arriving: VecDeque::new(),
            arrivals: BTreeMap::new(),
            reported: 0,
            feedback: VecDeque::new(),
            requests: VecDeque::new(),
            repair_budget: 0.0,
            audio: (Vec::new(), Vec::new()),
            switches: Vec::new(),
            log: Vec::new(),
            random,
        }
    }

    /// Makes the first track a screen share with these bit rates.
    pub(super) fn share_screen(&mut self, rates: [f64; LAYERS]) {
        self.tracks[0].source = Source::new(0, rates, 0, &mut self.random);
        self.tracks[0].prominent = true;
        self.tracks[0].preference.spatial_max = 2;
    }

    /// Sets the priority of the first track, the active speaker's.
    pub(super) fn prefer_speaker(&mut self) {
        self.tracks[0].preference.priority = 1;
    }

    fn instant(&self) -> Instant {
        self.start + Duration::from_millis(self.now)
    }

    pub(super) fn run(&mut self, seconds: u64) {
        for _ in 0..seconds * 1_000 {
            self.step();
        }
    }

    fn step(&mut self) {
        self.now += 1;
        self.deliver();
        self.process_feedback();
        if self.now.is_multiple_of(ALLOCATION_INTERVAL) {
            self.allocate();
        }

        for speaker in 0..self.tracks.len() as u64 {
            let interval = if speaker < self.talkers as u64 { AUDIO_INTERVAL } else { SILENCE_INTERVAL };
            if (self.now + speaker * 7).is_multiple_of(interval) {
                self.audio.0.push(self.now);
                self.send(Content::Audio, AUDIO_BYTES, None);
            }
        }

        self.pacer.refill(self.bwe.pacing_bps(), self.instant());
        for index in 0..self.tracks.len() {
            for packet in self.tracks[index].source.advance(self.now, &mut self.random) {
                if self.pacer.is_open(self.bwe.allows_bursts(self.instant())) {
                    let before = self.next_id;
                    self.forward(packet);
                    self.pacer.spend(if self.next_id > before { packet.size } else { 0 });
                } else {
                    self.queue(packet);
                }
            }
        }

        if self.now.is_multiple_of(PACING_INTERVAL.as_millis() as u64) {
            while let Some(packet) = self.pacer.pop() {
                self.forward(packet);
            }
            self.probe();
        }
    }

    fn queue(&mut self, packet: VideoPacket) {
        let track = &self.tracks[packet.track];
        let target = track.target;
        if target == Some(packet.layer) && packet.key && packet.index == 0 && track.current != target {
            // The key frame replaces the frames of the former layer that have not begun.
            let mut kept = true;
            self.pacer.retain(|waiting| {
                kept &= waiting.track != packet.track || waiting.index > 0;
                kept || waiting.track != packet.track
            });
        }

        if target.is_some() && (track.current == Some(packet.layer) || target == Some(packet.layer)) {
            self.pacer.push(packet, packet.size);
        }
    }

    fn forward(&mut self, packet: VideoPacket) {
        let track = &mut self.tracks[packet.track];
        let Some(target) = track.target else { return };
        if track.current != Some(packet.layer) {
            if packet.layer != target || !packet.key || packet.index != 0 {
                return;
            }
            if let Some(before) = track.current.or(track.before).filter(|before| *before != packet.layer) {
                self.switches.push((self.now, before, packet.layer));
            }
            track.current = Some(packet.layer);
        }

        if packet.temporal > track.temporal {
            return;
        }

        let interval = match track.temporal {
            0 => 160,
            1 => 80,
            _ => 40,
        };

        let packet = VideoPacket { interval, ..packet };
        let number = track.sent.len() as u64;
        track.sent.push((packet, self.now));
        let id = PacketId { ssrc: packet.track as u32 + 1, sequence: number as u16, copy: 0 };
        self.send(Content::Video { number, packet }, packet.size, Some(id));
    }

    fn send(&mut self, content: Content, size: usize, id: Option<PacketId>) {
        self.sequence = self.sequence.wrapping_add(1);
        self.bwe.on_sent(self.sequence, size, id, self.instant());
        self.next_id += 1;
        self.packets.insert(self.next_id, (self.sequence, content));
        self.line.send(self.now, self.next_id, size);
        if matches!(content, Content::Audio) || id.is_some_and(|id| id.copy > 0) {
            self.pacer.spend(size);
        }
    }

    fn probe(&mut self) {
        let now = self.instant();
        let mut left = self.bwe.probe_bytes(now);
        let newest = self.tracks.iter().filter_map(|track| track.sent.last()).max_by_key(|sent| sent.1);
        let size = newest.map_or(255, |(packet, _)| packet.size);
        while left > 0 && self.now >= self.probes_from {
            self.send(Content::Probe, size, None);
            left = left.saturating_sub(size);
        }
    }

    fn deliver(&mut self) {
        for id in self.line.advance(self.now) {
            self.arriving.push_back((self.now + self.line.delay, id));
        }

        while let Some((_, id)) = self.arriving.pop_front_if(|(at, _)| *at <= self.now) {
            let Some((_, content)) = self.packets.get(&id).copied() else { continue };
            self.arrivals.insert(id, self.now as i64 * 1_000 + 5_000_000);
            match content {
                Content::Audio => self.audio.1.push(self.now),
                Content::Video { number, packet } => self.tracks[packet.track].screen.receive(self.now, number, packet),
                Content::Probe => {}
            }
        }

        if !self.now.is_multiple_of(self.feedback_interval) {
            return;
        }

        if let Some((&last, _)) = self.arrivals.last_key_value()
            && last > self.reported
        {
            let statuses = (self.reported + 1..=last).map(|id| (self.packets[&id].0, self.arrivals.get(&id).copied()));
            if !self.random.random_bool(self.line.loss) {
                self.feedback.push_back((self.now + self.line.delay, statuses.collect()));
            }
            self.reported = last;
            self.packets = self.packets.split_off(&last);
            self.arrivals = self.arrivals.split_off(&last);
        }
    }

    fn process_feedback(&mut self) {
        for index in 0..self.tracks.len() {
            let (asked, key) = self.tracks[index].screen.tick(self.now);
            if key || !asked.is_empty() {
                self.requests.push_back((self.now + self.line.delay, index, asked, key));
            }
        }

        while let Some((_, statuses)) = self.feedback.pop_front_if(|(at, _)| *at <= self.now) {
            let now = self.instant();
            let before = self.bwe.estimate_bps();
            self.bwe.on_feedback(statuses, now);

            let after = self.bwe.estimate_bps();
            if after != before {
                self.log.push(format!("{} ms: {} -> {} kbit/s", self.now, before / 1000, after / 1000));
            }
            if self.bwe.is_overloaded() {
                self.allocate();
            }

            while let Some(lost) = self.bwe.next_lost(now) {
                let track = lost.ssrc as usize - 1;
                let sent = self.tracks[track].sent.len() as u64;
                let number = sent - 1 - u64::from((sent as u16).wrapping_sub(1).wrapping_sub(lost.sequence));
                self.resend(track, number, lost.copy + 1);
            }
        }

        while let Some((_, track, numbers, key)) = self.requests.pop_front_if(|(at, ..)| *at <= self.now) {
            for number in numbers {
                self.resend(track, number, 1);
            }
            if key && let Some(layer) = self.tracks[track].current {
                self.tracks[track].source.request_key_frame(layer, self.now);
            }
        }
    }

    /// Retransmits a packet at most once per round trip, within a quarter of the estimate.
    fn resend(&mut self, track: usize, number: u64, copy: u8) {
        let rtt = self.bwe.rtt().map_or(100, |rtt| rtt.as_millis() as u64);
        if self.tracks[track].current.is_none() {
            return;
        }
        let Some((packet, at)) = self.tracks[track].sent.get(number as usize) else { return };
        if self.now < *at + rtt * 9 / 10 || self.repair_budget < packet.size as f64 {
            return;
        }

        let packet = *packet;
        if self.tracks[track].current != Some(packet.layer) && self.bwe.is_congested(self.instant()) {
            return;
        }

        self.tracks[track].sent[number as usize].1 = self.now;
        self.repair_budget -= packet.size as f64;
        let id = PacketId { ssrc: track as u32 + 1, sequence: number as u16, copy };
        self.send(Content::Video { number, packet }, packet.size, Some(id));
    }

    fn allocate(&mut self) {
        let estimate_bps = self.bwe.estimate_bps();
        let share = estimate_bps as f64 / 8.0 * 0.25;
        self.repair_budget = (self.repair_budget + share * 0.2).min(share * 0.5);

        let mut demands = Vec::new();
        for track in &mut self.tracks {
            track.source.measure();
            let layers = SourceLayers { scalable: false, bitrates: track.source.bitrates(), temporal_layers: 3 };
            let options = options(&track.preference, &layers);
            let current = track.target.map(|layer| LayerTarget::simulcast(layer as u8, track.temporal));
            demands.push(Demand {
                options,
                current: current.and_then(|target| options.position(target)),
                was_paused: false,
                priority: track.preference.priority,
                prominent: track.prominent,
            });
        }

        let audio_bps = self.talkers as u64 * AUDIO_BYTES as u64 * 8 * 50;
        let budget = Budget { estimate_bps, audio_bps, may_pause: false, is_reduced: self.bwe.is_reduced() };
        let allocation = allocate(&budget, &demands);
        let is_overloaded = self.bwe.is_overloaded();
        self.bwe.set_need(allocation.need, self.instant());

        for ((track, demand), choice) in self.tracks.iter_mut().zip(&demands).zip(allocation.choices) {
            let target = choice.and_then(|choice| demand.options.get(choice)).map(|option| option.target);
            track.temporal = target.map_or(LayerTarget::ALL, |target| target.temporal);
            let choice = target.map(|target| usize::from(target.layer));
            if track.target != choice {
                track.target = choice;
                track.key_requested = 0;
            }

            if is_overloaded && track.current > track.target {
                track.before = track.current.take();
                self.pacer.retain(|waiting| waiting.track != track.source.track);
            }

            if let Some(target) = choice
                && track.current != choice
                && self.now >= track.key_requested + 500
            {
                track.key_requested = self.now;
                track.source.request_key_frame(target, self.now);
            }
        }
    }

    /// Reports what happened between two times in seconds.
    pub(super) fn report(&self, from: u64, to: u64) -> Report {
        let from = from * 1_000;
        let to = to * 1_000;
        let within = |at: &u64| (from..to).contains(at);

        let mut frozen: Vec<u64> = Vec::new();
        for track in &self.tracks {
            let mut screen = track.screen.clone();
            screen.finish(self.now);
            frozen.extend(screen.freezes.iter().filter(|(at, _)| within(at)).map(|(_, length)| *length));
        }

        let mut waits: Vec<u32> = self.line.waits.iter().filter(|(at, _)| within(at)).map(|(_, wait)| *wait).collect();
        waits.sort_unstable();
        let at = |share: usize| waits.get(waits.len() * share / 100).or(waits.last()).copied().unwrap_or(0);
        let sent = self.audio.0.iter().filter(|at| within(at)).count();
        let arrived = self.audio.1.iter().filter(|at| within(at)).count();

        Report {
            switches: self.switches.iter().filter(|(at, ..)| within(at)).count(),
            frozen_ms: frozen.iter().sum(),
            longest_freeze_ms: frozen.iter().copied().max().unwrap_or(0),
            queue_ms: (at(95), at(100)),
            audio_lost: 1.0 - (arrived as f64 / sent as f64).min(1.0),
            layers: self.tracks.iter().map(|track| track.screen.layer).collect(),
        }
    }
}
