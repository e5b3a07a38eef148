//! The first pass over a log: collects participants, tracks, clocks and gaps.

use super::track_writer::STILL_US_MIN;
use crate::clock::{ParticipantClock, TrackClock, TrackTimings, track_clocks};
use crate::codec::{Codec, Source};
use crate::frame_index::FrameIndex;
use crate::log::{Content, Event, Record, SegmentHeader};
use crate::manifest::{
    DURATION_US_MAX, Gap, GapReason, LayoutChange, Manifest, Participant, Pause, Segment, Span, SpeakerChange, Track,
};
use crate::rtp::{RtpPacket, Unwrapper};
use std::collections::{BTreeMap, BTreeSet};

/// Epoch of the recorder, and number of the track in it.
pub(crate) type TrackKey = (u32, u16);

/// State of the pass. Segments must be added in the order in which they were written.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogScan {
    manifest: Option<Manifest>,
    /// Epoch of the current segment, and its start on the recording's clock.
    epoch: u32,
    segment_us: i64,
    /// Time of the last record.
    last_us: i64,
    /// Time at which the last recorder ended in order.
    closed_us: i64,
    /// Whether a damaged range follows the last record.
    is_damaged: bool,
    /// Whether the last record says that the recording was paused.
    is_paused: bool,
    pauses: Pauses,
    /// Participants who have not left, by sid.
    present: BTreeMap<String, PresentParticipant>,
    tracks: BTreeMap<TrackKey, ScannedTrack>,
    tile_layers: BTreeSet<TrackKey>,
    clocks: BTreeMap<(u32, String), ScannedClock>,
}

/// Index of a participant in the manifest, and the last epoch and time in which the participant was present.
#[derive(Clone, Debug)]
struct PresentParticipant {
    index: usize,
    epoch: u32,
    until_us: i64,
}

/// Total length of the pauses before each epoch in microseconds. An epoch without an entry has the value of the epoch before it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pauses(BTreeMap<u32, i64>);

impl Pauses {
    /// Start of a segment on the recording's clock.
    pub(crate) fn segment_us(&self, header: &SegmentHeader, started_unix_us: u64) -> i64 {
        let since = header.started_unix_us.wrapping_sub(started_unix_us).cast_signed();
        let paused_us = self.0.range(..=header.name.epoch).next_back().map_or(0, |(_, paused_us)| *paused_us);
        since.clamp(-DURATION_US_MAX, DURATION_US_MAX) - paused_us
    }
}

#[derive(Clone, Debug)]
struct ScannedTrack {
    track: Track,
    unwrapper: Unwrapper,
    times: TrackTimings,
    muted_since: Option<i64>,
    /// Whether the track's span has its end.
    has_ended: bool,
    first_packet_us: Option<i64>,
}

#[derive(Clone, Debug, Default)]
struct ScannedClock {
    clock: ParticipantClock,
    round_trip_us: Option<i64>,
}

/// Result of the first pass, and input of the second one.
#[derive(Debug)]
pub(crate) struct ScanResult {
    /// Complete except for the tracks, which the second pass adds.
    pub(crate) manifest: Manifest,
    pub(crate) tracks: BTreeMap<TrackKey, (Track, TrackClock)>,
    /// The tracks that are a smaller layer of another one.
    pub(crate) tile_layers: BTreeSet<TrackKey>,
    pub(crate) pauses: Pauses,
}

impl LogScan {
    /// Starts a segment.
    pub(crate) fn segment(&mut self, header: &SegmentHeader, bytes: u64) {
        let manifest = self.manifest.get_or_insert_with(|| Manifest::new(header.started_unix_us));
        self.segment_us = self.pauses.segment_us(header, manifest.started_unix_us);
        let epoch = header.name.epoch;
        let number = header.name.number;
        let reason = match manifest.segments.last() {
            Some(last) if last.epoch != epoch && self.is_paused => {
                let length_us = (self.segment_us - self.last_us).max(0);
                manifest.pauses.push(Pause { at_us: self.last_us, length_us });
                let paused_us = manifest.pauses.iter().map(|pause| pause.length_us).sum();
                self.pauses.0.insert(epoch, paused_us);
                self.segment_us -= length_us;
                None
            }
            Some(last) if last.epoch != epoch => Some(GapReason::NoRecorder),
            Some(last) if last.number + 1 != number => Some(GapReason::Lost),
            None if number > 0 => Some(GapReason::Lost),
            _ => None,
        };

        let span = Span { from_us: self.last_us.max(self.closed_us), to_us: self.segment_us };
        // After a move, the former host may have recorded until after the start of this segment.
        let reason = reason.filter(|reason| *reason != GapReason::NoRecorder || span.from_us <= span.to_us);
        manifest.gaps.extend(reason.map(|reason| Gap { span, reason }));

        if self.epoch != epoch {
            let present = self.present.values_mut().filter(|participant| participant.epoch == self.epoch);
            present.for_each(|participant| participant.until_us = self.last_us);
            let ended_us = self.last_us.max(self.closed_us);
            self.tracks.values_mut().for_each(|scanned| scanned.end(ended_us));
        }

        self.epoch = epoch;
        self.is_paused = false;
        manifest.segments.push(Segment { epoch, number, bytes, from_us: self.segment_us, damaged: Vec::new() });
    }

    /// Adds a damaged byte range of the current segment.
    pub(crate) fn damaged(&mut self, from: usize, to: usize) {
        if let Some(segment) = self.manifest.as_mut().and_then(|manifest| manifest.segments.last_mut()) {
            segment.damaged.push((from as u64, to as u64));
            self.is_damaged = true;
        }
    }

    /// Adds a record of the current segment.
    pub(crate) fn record(&mut self, record: &Record<'_>) {
        let now_us = self.segment_us + record.elapsed.as_micros() as i64;
        if std::mem::take(&mut self.is_damaged) {
            self.gap(now_us, GapReason::Damaged);
        }

        match &record.content {
            Content::Rtp(bytes) => {
                let scanned = self.tracks.get_mut(&(self.epoch, record.track));
                if let Some((scanned, packet)) = scanned.zip(RtpPacket::parse(bytes).ok()) {
                    let (_, timestamp) = scanned.unwrapper.packet(&packet, now_us);
                    scanned.times.packet(timestamp, now_us);
                    scanned.first_packet_us.get_or_insert(now_us);
                }
            }
            Content::SenderReport { ntp, timestamp } => self.sender_report(record.track, *ntp, *timestamp, now_us),
            Content::Event(Event::Closed) => {
                self.closed_us = now_us;
                return;
            }
            Content::Event(event) => self.event(event, now_us),
        }

        self.last_us = self.last_us.max(now_us);
    }

    /// Ends the pass; `None` when there was no segment.
    pub(crate) fn finish(self) -> Option<ScanResult> {
        let Self { manifest, last_us, closed_us, epoch, present, mut tracks, tile_layers, clocks, pauses, .. } = self;
        let mut manifest = manifest?;
        manifest.logged_until_us = (!self.is_paused).then_some(last_us.max(closed_us));

        // A still screen or a muted track sends nothing, but belongs to the recording.
        let has_silent_track = closed_us - last_us >= STILL_US_MIN && tracks.values().any(|scanned| !scanned.has_ended);
        let last_us = if has_silent_track { closed_us } else { last_us };
        manifest.duration_us = last_us;

        for participant in present.into_values() {
            // A participant who is absent from the last epoch left between the epochs.
            let to_us = if participant.epoch == epoch { last_us } else { participant.until_us };
            manifest.participants[participant.index].span.to_us = to_us;
        }

        for scanned in tracks.values_mut() {
            scanned.end(last_us);
        }
        continue_silent_tracks(&mut tracks);

        let mut track_clocks_by_key = BTreeMap::new();
        for ((epoch, participant), ScannedClock { round_trip_us, .. }) in &clocks {
            let is_own = |track: &Track| track.epoch == *epoch && track.participant == *participant;
            let (keys, times): (Vec<_>, Vec<_>) = tracks
                .iter()
                .filter(|(_, scanned)| is_own(&scanned.track))
                .map(|(key, scanned)| (*key, &scanned.times))
                .unzip();
            track_clocks_by_key.extend(keys.into_iter().zip(track_clocks(&times, round_trip_us.unwrap_or(0))));
        }

        let tracks = tracks
            .into_iter()
            .filter_map(|(key, scanned)| Some((key, (scanned.track, track_clocks_by_key.remove(&key)?))));
        Some(ScanResult { manifest, tracks: tracks.collect(), tile_layers, pauses })
    }

    fn gap(&mut self, until_us: i64, reason: GapReason) {
        if let Some(manifest) = &mut self.manifest {
            manifest.gaps.push(Gap { span: Span { from_us: self.last_us, to_us: until_us }, reason });
        }
    }

    fn sender_report(&mut self, track: u16, ntp: u64, timestamp: u32, now_us: i64) {
        let Some(scanned) = self.tracks.get_mut(&(self.epoch, track)) else { return };
        let Some(timestamp) = scanned.unwrapper.report(timestamp, now_us) else { return };
        let clock = self.clocks.entry((self.epoch, scanned.track.participant.clone())).or_default();
        scanned.times.report(timestamp, clock.clock.report(ntp, now_us), now_us);
    }

    fn add_track(&mut self, number: u16, sid: &str, participant: &str, codec: Codec, source: Source, now_us: i64) {
        let epoch = self.epoch;
        self.clocks.entry((epoch, participant.to_owned())).or_default();
        self.tracks.entry((epoch, number)).or_insert_with(|| ScannedTrack {
            track: Track {
                sid: sid.to_owned(),
                epoch,
                number,
                participant: participant.to_owned(),
                codec,
                source,
                span: Span { from_us: now_us, to_us: now_us },
                muted: Vec::new(),
                lost_packets: 0,
                rotations: Vec::new(),
                still_from_us: None,
                frames: FrameIndex::default(),
            },
            unwrapper: Unwrapper::new(codec.clock_rate()),
            times: TrackTimings::new(codec.clock_rate()),
            muted_since: None,
            has_ended: false,
            first_packet_us: None,
        });
    }

    fn event(&mut self, event: &Event, now_us: i64) {
        let Some(manifest) = &mut self.manifest else { return };
        match event {
            Event::Joined { participant, identity, name, is_agent, kind } => {
                let present = self.present.entry(participant.clone()).or_insert_with(|| {
                    let identity = identity.clone();
                    let name = name.clone();
                    let span = Span { from_us: now_us, to_us: now_us };
                    let sid = participant.clone();
                    let is_agent = *is_agent;
                    let kind = *kind;
                    manifest.participants.push(Participant { sid, identity, name, is_agent, kind, span });
                    PresentParticipant { index: manifest.participants.len() - 1, epoch: self.epoch, until_us: now_us }
                });
                present.epoch = self.epoch;
            }
            Event::Left { participant } => {
                if let Some(present) = self.present.remove(participant) {
                    manifest.participants[present.index].span.to_us = now_us;
                }
                let own = self.tracks.values_mut().filter(|scanned| scanned.track.participant == *participant);
                own.for_each(|scanned| scanned.end(now_us));
            }
            Event::Published { track: number, sid, participant, codec, source } => {
                self.add_track(*number, sid, participant, *codec, *source, now_us);
            }
            Event::TileLayer { track: number, sid, participant, codec } => {
                self.add_track(*number, sid, participant, *codec, Source::Camera, now_us);
                self.tile_layers.insert((self.epoch, *number));
            }
            Event::Encrypted { sid, participant } => {
                manifest.encrypted_tracks.insert(sid.clone());
                if !participant.is_empty() {
                    manifest.encrypted_by.insert(sid.clone(), participant.clone());
                }
            }
            Event::Muted { track } => {
                if let Some(scanned) = self.tracks.get_mut(&(self.epoch, *track)) {
                    scanned.muted_since.get_or_insert(now_us);
                }
            }
            Event::Unmuted { track } => {
                if let Some(scanned) = self.tracks.get_mut(&(self.epoch, *track)) {
                    scanned.end_mute(now_us);
                }
            }
            Event::Unpublished { track } => {
                if let Some(scanned) = self.tracks.get_mut(&(self.epoch, *track)) {
                    scanned.end(now_us);
                }
            }
            Event::Speakers { participants } => add_speaker_change(manifest, participants, now_us),
            Event::LayoutChanged { layout } => {
                if manifest.layouts.last().is_none_or(|last| last.layout != *layout) {
                    manifest.layouts.push(LayoutChange { from_us: now_us, layout: *layout });
                }
            }
            Event::Language { language } => {
                if manifest.languages.last().is_none_or(|(_, last)| last != language) {
                    manifest.languages.push((now_us, language.clone()));
                }
            }
            Event::RoundTrip { participant, us } => {
                let clock = self.clocks.entry((self.epoch, participant.clone())).or_default();
                let us = i64::from(*us);
                clock.round_trip_us = Some(clock.round_trip_us.map_or(us, |known| known.min(us)));
            }
            Event::Paused => {
                self.is_paused = true;
                add_speaker_change(manifest, &[], now_us);
            }
            Event::Closed => {}
            Event::RecordsLost { .. } => self.gap(now_us, GapReason::NotWritten),
        }
    }
}

impl ScannedTrack {
    fn end(&mut self, now_us: i64) {
        if !std::mem::replace(&mut self.has_ended, true) {
            self.track.span.to_us = now_us;
            self.end_mute(now_us);
        }
    }

    fn end_mute(&mut self, now_us: i64) {
        if let Some(from_us) = self.muted_since.take() {
            self.track.muted.push(Span { from_us, to_us: now_us });
        }
    }
}

/// A still screen sends nothing to the recorder that follows a move or a pause. Its earlier piece then lasts until the next packet.
fn continue_silent_tracks(tracks: &mut BTreeMap<TrackKey, ScannedTrack>) {
    let mut pieces: Vec<&mut ScannedTrack> = tracks.values_mut().collect();
    pieces.sort_by(|one, other| one.track.sid.cmp(&other.track.sid));
    for index in (1..pieces.len()).rev() {
        let [earlier, later] = &mut pieces[index - 1..=index] else { continue };
        if earlier.track.sid == later.track.sid && later.track.source == Source::ScreenShare {
            let until_us = later.first_packet_us.unwrap_or(later.track.span.to_us);
            earlier.track.span.to_us = earlier.track.span.to_us.max(until_us);
            earlier.track.muted.extend(later.track.muted.iter().filter(|muted| muted.from_us < until_us));
        }
    }
}

fn add_speaker_change(manifest: &mut Manifest, participants: &[String], now_us: i64) {
    if manifest.speakers.last().is_none_or(|last| last.participants != participants) {
        manifest.speakers.push(SpeakerChange { from_us: now_us, participants: participants.to_vec() });
    }
}

#[cfg(test)]
mod tests {
    use crate::codec::{Codec, Source};
    use crate::log::{Epoch, Event, LogFolder};
    use crate::manifest::Pause;
    use crate::remux::{SEGMENTS_FOLDER, remux};
    use crate::testing::TemporaryFolder;
    use std::collections::BTreeSet;
    use std::time::Duration;

    const MS: Duration = Duration::from_millis(1);

    /// Records one epoch of two seconds, in which the first participant speaks. `end` is the last event.
    fn record(folder: &TemporaryFolder, epoch: u32, started_s: u64, participants: &[&str], end: Option<Event>) {
        let started_unix_us = started_s * 1_000_000;
        let epoch = Epoch { number: epoch, started_unix_us, salt: 5 };
        let mut log = LogFolder::create(&folder.path().join(SEGMENTS_FOLDER), epoch).unwrap();
        let mut write_event = |event: &Event, now| log.writer().event(event, now).unwrap();
        for name in participants {
            let participant = (*name).to_owned();
            let identity = (*name).to_owned();
            let name = (*name).to_owned();
            write_event(&Event::Joined { participant, identity, name, is_agent: false, kind: 0 }, Duration::ZERO);
        }

        let sid = "TR_1".to_owned();
        let participant = participants[0].to_owned();
        let codec = Codec::Opus;
        let source = Source::Microphone;
        write_event(
            &Event::Published { track: 0, sid, participant: participant.clone(), codec, source },
            Duration::ZERO,
        );
        write_event(&Event::Speakers { participants: vec![participant] }, Duration::ZERO);

        for number in 0..=100_u16 {
            let mut packet = vec![0x80, 111];
            packet.extend(number.to_be_bytes());
            packet.extend((u32::from(number) * 960).to_be_bytes());
            packet.extend([0, 0, 0, 7, 0x78, 1, 2, 3]);
            log.writer().rtp(0, &packet, u32::from(number) * 20 * MS).unwrap();
        }

        end.iter().for_each(|event| log.writer().event(event, 2_000 * MS).unwrap());
        log.finish(2_000 * MS).unwrap();
    }

    #[test]
    fn pause_is_excluded_from_the_recording_and_is_no_gap() {
        let folder = TemporaryFolder::new();
        record(&folder, 1, 1_000, &["ada", "bob"], Some(Event::Paused));
        record(&folder, 2, 1_060, &["ada"], Some(Event::Paused));
        record(&folder, 5, 1_070, &["ada"], None);

        let manifest = remux(folder.path()).unwrap();
        assert_eq!((manifest.duration_us, manifest.gaps.len()), (6_000_000, 0));
        let pause = |at_us, length_us| Pause { at_us, length_us };
        assert_eq!(manifest.pauses, [pause(2_000_000, 58_000_000), pause(4_000_000, 8_000_000)]);

        let starts: Vec<i64> = manifest.tracks.iter().map(|track| track.span.from_us).collect();
        assert_eq!(starts, [0, 2_000_000, 4_000_000]);
        let ends: Vec<i64> = manifest.participants.iter().map(|participant| participant.span.to_us).collect();
        assert_eq!(ends, [6_000_000, 2_000_000], "a participant who leaves during a pause is present until the pause");

        let speakers: Vec<(i64, usize)> =
            manifest.speakers.iter().map(|speakers| (speakers.from_us, speakers.participants.len())).collect();
        assert_eq!(speakers, [(0, 1), (2_000_000, 0), (2_000_000, 1), (4_000_000, 0), (4_000_000, 1)]);
    }

    #[test]
    fn encrypted_track_is_named_once_in_the_manifest() {
        let folder = TemporaryFolder::new();
        let encrypted = Event::Encrypted { sid: "TR_2".to_owned(), participant: "ada".to_owned() };
        record(&folder, 1, 1_000, &["ada"], Some(encrypted.clone()));
        record(&folder, 2, 1_003, &["ada"], Some(encrypted));
        let manifest = remux(folder.path()).unwrap();
        assert_eq!(manifest.described_encrypted_tracks(), BTreeSet::from(["TR_2 (ada)".to_owned()]));
        assert_eq!((manifest.tracks.len(), manifest.encrypted_tracks), (2, BTreeSet::from(["TR_2".to_owned()])));
    }

    #[test]
    fn recorder_that_died_leaves_a_gap() {
        let folder = TemporaryFolder::new();
        record(&folder, 1, 1_000, &["ada"], None);
        record(&folder, 2, 1_003, &["ada"], None);
        let manifest = remux(folder.path()).unwrap();
        assert_eq!((manifest.duration_us, manifest.gaps.len(), manifest.pauses.len()), (5_000_000, 1, 0));
    }
}
