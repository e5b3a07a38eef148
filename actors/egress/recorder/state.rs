//! State machine of a recorder: from the room's participants and tracks it derives subscriptions and log events.

use crate::recorder::loss::LossDetector;
use starling_live::Demand;
use starling_media::codec::{Codec, Kind, Payload, SendSection};
use starling_media::id::TrackKey;
use starling_protocol::livekit::TrackSource;
use starling_recording::log::Event;
use starling_recording::{Codec as LogCodec, Source};
use starling_room_logic::{Roster, RosterParticipant, Selection, TrackFacts};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Codecs that can be recorded, with the payload types of the recorder's subscriptions. RED is not among them: lost packets are
/// retransmitted, so that its redundancy has no use.
const PAYLOADS: [(u8, Codec, LogCodec); 8] = [
    (111, Codec::Opus, LogCodec::Opus),
    (96, Codec::Vp8, LogCodec::Vp8),
    (98, Codec::Vp9, LogCodec::Vp9),
    (102, Codec::H264, LogCodec::H264),
    (104, Codec::Av1, LogCodec::Av1),
    (116, Codec::H265, LogCodec::H265),
    (0, Codec::Pcmu, LogCodec::Pcmu),
    (8, Codec::Pcma, LogCodec::Pcma),
];
/// Distance from a track's SSRC to that of its retransmissions. The recorder never requests any, but a subscription needs the SSRC.
const RTX_SSRC: u32 = 1 << 31;
/// Longest time between two requests for a key frame. Players can seek only to key frames.
const KEY_FRAME_INTERVAL: Duration = Duration::from_secs(10);

/// Time between two requests while the composer of a stream waits for a key frame.
const DEMANDED_KEY_FRAME_INTERVAL: Duration = Duration::from_millis(500);

/// A recorded track.
#[derive(Debug)]
struct Track {
    participant: String,
    key: TrackKey,
    kind: Kind,
    source: Source,
    ssrc: u32,
    is_muted: bool,
    /// Number in the log, and codec; `None` before the track is in the log.
    number: Option<(u16, LogCodec)>,
    loss: LossDetector,
    key_frame_requested_at: Duration,
    /// Video was unmuted, and cannot be decoded until the next key frame.
    needs_key_frame: bool,
    facts: TrackFacts,
}

/// Participants and tracks, as in the log.
#[derive(Debug)]
pub(crate) struct RecorderState {
    selection: Selection,
    /// Sids of participants.
    participants: Vec<String>,
    /// By sid.
    tracks: BTreeMap<String, Track>,
    /// Sids of selected tracks that are not recorded, because they are encrypted, with the sids of their participants.
    encrypted: BTreeMap<String, String>,
    /// Sids of tracks, by the SSRC of the recorder's subscription.
    by_ssrc: BTreeMap<u32, String>,
    /// Track numbers assigned so far.
    numbers: u16,
    /// SSRCs assigned so far. None is used again, so that late packets of an earlier subscription are ignored.
    ssrcs: u32,
    /// Whether the tracks are stored, which needs their best layers and regular key frames.
    has_file: bool,
    demand: Demand,
    /// Packets written.
    pub packets: u64,
}

/// Consequences of a changed roster.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Changes {
    /// Events for the log.
    pub events: Vec<Event>,
    /// The new subscriptions, if they have changed.
    pub sections: Option<Vec<SendSection>>,
}

impl RecorderState {
    pub(crate) fn new(selection: Selection, has_file: bool) -> Self {
        let participants = Vec::new();
        let tracks = BTreeMap::new();
        let by_ssrc = BTreeMap::new();
        let encrypted = BTreeMap::new();
        Self {
            selection,
            participants,
            tracks,
            encrypted,
            by_ssrc,
            numbers: 0,
            ssrcs: 0,
            has_file,
            demand: Demand::default(),
            packets: 0,
        }
    }

    /// Takes the current participants and tracks.
    pub(crate) fn update_roster(&mut self, roster: &Roster) -> Changes {
        let mut changes = Changes::default();
        let present: Vec<_> = roster.participants.iter().filter(|it| self.selection.includes_participant(it)).collect();
        let wanted: BTreeMap<&str, (&str, &TrackFacts)> = present
            .iter()
            .flat_map(|participant| participant.tracks.iter().map(|track| (*participant, track)))
            .filter(|(participant, track)| self.selection.includes_track(participant, track) && !track.is_encrypted())
            .map(|(participant, track)| (track.info.sid.as_str(), (participant.sid.as_str(), track)))
            .collect();

        // The same sid with another key is a track that was published again.
        let is_same = |sid: &str, track: &Track| wanted.get(sid).is_some_and(|(_, facts)| facts.key == track.key);
        let unpublished: Vec<String> =
            self.tracks.iter().filter(|(sid, track)| !is_same(sid, track)).map(|(sid, _)| sid.clone()).collect();
        let mut is_changed = !unpublished.is_empty();

        for sid in unpublished {
            let Some(track) = self.tracks.remove(&sid) else { continue };
            self.by_ssrc.remove(&track.ssrc);
            changes.events.extend(track.number.map(|(track, _)| Event::Unpublished { track }));
        }

        changes.events.extend(self.update_encrypted(&present));
        let left = self.participants.extract_if(.., |sid| !present.iter().any(|participant| participant.sid == *sid));
        changes.events.extend(left.map(|participant| Event::Left { participant }));

        for RosterParticipant { sid, identity, name, kind, .. } in present {
            if !self.participants.contains(sid) {
                self.participants.push(sid.clone());
                let participant = sid.clone();
                let identity = identity.clone();
                let name = name.clone();
                let is_agent = *kind == starling_protocol::livekit::participant_info::Kind::Agent as i32;
                let kind = *kind;
                changes.events.push(Event::Joined { participant, identity: identity.into(), name, is_agent, kind });
            }
        }

        for (sid, (participant, facts)) in wanted {
            match self.tracks.get_mut(sid) {
                Some(track) => {
                    changes.events.extend(track.mute(facts.info.muted));
                    track.facts.clone_from(facts);
                }
                None => {
                    is_changed = true;
                    self.add(participant, facts);
                    changes.events.extend(self.announce_screen(sid, facts));
                }
            }
        }

        let section = |track: &Track| send_section(track.key, track.kind, track.ssrc);
        changes.sections = is_changed.then(|| self.tracks.values().map(section).collect());
        changes
    }

    /// Returns an event for each selected track that is encrypted and was not before.
    fn update_encrypted(&mut self, present: &[&RosterParticipant]) -> Vec<Event> {
        let is_left_out = |participant: &RosterParticipant, track: &TrackFacts| {
            track.is_encrypted() && self.selection.includes_track(participant, track)
        };
        let tracks = present.iter().flat_map(|participant| {
            participant
                .tracks
                .iter()
                .filter(|track| is_left_out(participant, track))
                .map(|track| (track.info.sid.clone(), participant.sid.clone()))
        });

        let encrypted: BTreeMap<String, String> = tracks.collect();
        let added = encrypted.iter().filter(|(sid, _)| !self.encrypted.contains_key(*sid));
        let event = |(sid, participant): (&String, &String)| Event::Encrypted {
            sid: sid.clone(),
            participant: participant.clone(),
        };
        let added = added.map(event).collect();
        self.encrypted = encrypted;

        added
    }

    fn add(&mut self, participant: &str, facts: &TrackFacts) {
        self.ssrcs += 1;
        let track = Track {
            participant: participant.to_owned(),
            key: facts.key,
            kind: facts.kind,
            source: source(facts.info.source()),
            ssrc: self.ssrcs,
            is_muted: facts.info.muted,
            number: None,
            loss: LossDetector::default(),
            key_frame_requested_at: Duration::ZERO,
            needs_key_frame: false,
            facts: facts.clone(),
        };
        self.by_ssrc.insert(track.ssrc, facts.info.sid.clone());
        self.tracks.insert(facts.info.sid.clone(), track);
    }

    /// Other tracks enter the log with their first packet, but a still screen may never send one to this recorder.
    fn announce_screen(&mut self, sid: &str, facts: &TrackFacts) -> Vec<Event> {
        let payload =
            PAYLOADS.iter().find(|payload| facts.codecs.first().is_some_and(|(codec, _)| *codec == payload.1));
        match payload {
            Some(payload) if facts.info.source() == TrackSource::ScreenShare => {
                self.number(sid, payload.2).map(|(_, events)| events).unwrap_or_default()
            }
            _ => Vec::new(),
        }
    }

    /// Takes a packet. Returns the number of its track, and events that precede it in the log; `None` if its track is not recorded.
    pub(crate) fn on_packet(&mut self, ssrc: u32, pt: u8, sequence: u16, at: Duration) -> Option<(u16, Vec<Event>)> {
        let sid = self.by_ssrc.get(&ssrc)?;
        let track = self.tracks.get_mut(sid)?;
        let codec = log_codec(pt)?;
        track.loss.on_packet(sequence, at);
        self.packets += 1;

        if let Some((number, _)) = track.number.filter(|(_, known)| *known == codec) {
            return Some((number, Vec::new()));
        }

        self.number(&sid.clone(), codec)
    }

    /// Gives a track its next number in the log. Returns that with the events.
    fn number(&mut self, sid: &str, codec: LogCodec) -> Option<(u16, Vec<Event>)> {
        let number = self.next_number()?;
        let track = self.tracks.get_mut(sid)?;
        let before = track.number.replace((number, codec));
        let ended = before.map(|(track, _)| Event::Unpublished { track });
        let sid = sid.to_owned();
        let participant = track.participant.clone();
        let source = track.source;
        let published = Event::Published { track: number, sid, participant, codec, source };
        let muted = track.is_muted.then_some(Event::Muted { track: number });

        Some((number, ended.into_iter().chain([published]).chain(muted).collect()))
    }

    /// A number in the log that is not used yet.
    pub(super) fn next_number(&mut self) -> Option<u16> {
        let number = self.numbers;
        self.numbers = number.checked_add(1)?;
        Some(number)
    }

    /// The videos other than screens, each with its sid and that of its participant.
    pub(super) fn cameras(&self) -> impl Iterator<Item = (&str, &str, &TrackFacts)> {
        let cameras = self.tracks.iter().filter(|(_, it)| it.kind == Kind::Video && it.source != Source::ScreenShare);
        cameras.map(|(sid, track)| (sid.as_str(), track.participant.as_str(), &track.facts))
    }

    /// The number of tiles that a composition would show: one for each screen, and for each participant who has sent anything.
    pub(super) fn pictures(&self) -> usize {
        let sending = || self.tracks.values().filter(|track| track.number.is_some() || !track.is_muted);
        let people: BTreeSet<&str> = sending().map(|track| track.participant.as_str()).collect();
        people.len() + sending().filter(|track| track.source == Source::ScreenShare).count()
    }

    pub(super) fn key_frame_requested_at(&self, sid: &str) -> Option<Duration> {
        self.tracks.get(sid).map(|track| track.key_frame_requested_at)
    }

    /// The sid of a packet's track, and its codec.
    pub(crate) fn source_of(&self, ssrc: u32, pt: u8) -> Option<(&str, LogCodec)> {
        Some((self.by_ssrc.get(&ssrc)?, log_codec(pt)?))
    }

    /// Number of the track with this SSRC; `None` before its first packet.
    pub(crate) fn track_number(&self, ssrc: u32) -> Option<u16> {
        let track = self.tracks.get(self.by_ssrc.get(&ssrc)?)?;
        track.number.map(|(number, _)| number)
    }

    /// SSRCs of tracks for which a key frame must be requested now.
    pub(crate) fn take_key_frame_requests(&mut self, now: Duration) -> Vec<u32> {
        let mut needed = Vec::new();
        for (sid, track) in self.tracks.iter_mut().filter(|(_, track)| track.kind == Kind::Video && !track.is_muted) {
            let age = now.saturating_sub(track.key_frame_requested_at);
            let is_demanded = self.demand.key_frames.contains(sid) && age >= DEMANDED_KEY_FRAME_INTERVAL;
            let is_old = is_demanded || self.has_file && age >= KEY_FRAME_INTERVAL;
            if track.loss.take_loss(now) | std::mem::take(&mut track.needs_key_frame) || is_old {
                track.key_frame_requested_at = now;
                needed.push(track.ssrc);
            }
        }

        needed
    }

    pub(crate) fn set_demand(&mut self, demand: Demand) {
        self.demand = demand;
    }

    /// The layer of each video that fits its tile in the stream; none if a file needs the best.
    pub(crate) fn wanted_layers(&self) -> impl Iterator<Item = (TrackKey, u8)> {
        let videos = self.tracks.iter().filter(|(_, track)| track.kind == Kind::Video && !self.has_file);
        videos.map(|(sid, track)| {
            (
                track.key,
                self.demand.sizes.get(sid).map_or(0, |size| track.facts.layer_for_size(size.width, size.height)),
            )
        })
    }

    pub(crate) fn has_participant(&self, participant: &str) -> bool {
        self.participants.iter().any(|sid| sid == participant)
    }

    /// Numbers of participants and tracks.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (self.participants.len(), self.tracks.len())
    }
}

impl Track {
    fn mute(&mut self, muted: bool) -> Option<Event> {
        if std::mem::replace(&mut self.is_muted, muted) == muted {
            return None;
        }
        self.needs_key_frame = !muted;
        let (track, _) = self.number?;
        Some(if muted { Event::Muted { track } } else { Event::Unmuted { track } })
    }
}

/// The subscription to a track.
pub(super) fn send_section(track: TrackKey, kind: Kind, ssrc: u32) -> SendSection {
    let payloads = PAYLOADS.iter().filter(|payload| payload.1.kind() == kind);
    let payload = |&(pt, codec, _): &(u8, Codec, LogCodec)| Payload {
        pt,
        rtx_pt: None,
        codec,
        fmtp: String::new(),
        nack: false,
        transport_cc: false,
    };

    SendSection {
        mid: String::new(),
        track,
        kind,
        ssrc,
        rtx_ssrc: ssrc | RTX_SSRC,
        payloads: payloads.map(payload).collect(),
        may_build_red: false,
        playout_delay: None,
        strips_trailers: false,
    }
}

/// The codec of a payload type of the recorder's subscriptions.
pub(super) fn log_codec(pt: u8) -> Option<LogCodec> {
    PAYLOADS.iter().find(|payload| payload.0 == pt).map(|payload| payload.2)
}

fn source(source: TrackSource) -> Source {
    match source {
        TrackSource::Camera => Source::Camera,
        TrackSource::Microphone => Source::Microphone,
        TrackSource::ScreenShare => Source::ScreenShare,
        TrackSource::ScreenShareAudio => Source::ScreenShareAudio,
        TrackSource::Unknown => Source::Unknown,
    }
}
