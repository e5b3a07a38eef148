//! The state machine of a live composition. Its output clock never waits: each tick takes what is there.
//!
//! Times are microseconds since its start. The stream runs [`DELAY_US`] behind the room, in which time packets are retransmitted,
//! decoders start, and names are drawn.

use crate::compositor::{Card, Compositor};
use crate::decoding::Decoding;
use crate::feed::{Demand, Feed, Record};
use crate::mixer::{Mixer, SAMPLE_RATE};
use crate::picture::{Fitting, Picture, Size};
use crate::scene::{Published, Room};
use crate::track::Receiver;
use starling_recording::Codec;
use starling_recording::compose::{Channel, Composition};
use starling_recording::depacketize::{Frame, video_parameters};
use starling_recording::log::Event;
use starling_recording::matroska::pipe::encoded_header;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

pub(crate) const DELAY_US: i64 = 500_000;
/// Time in which a new recorder confirms the tracks. It does so with their first packets, which for video follow a key frame.
const EPOCH_GRACE_US: i64 = 3_000_000;
/// Shortest time between two decoders of a track, so that one which cannot be decoded costs little.
const RESTART_US_MIN: i64 = 1_000_000;
/// Identities that keep their channel when they join again.
const HEARD_MAX: usize = 10_000;

/// Number of a decoder.
pub(crate) type DecoderId = u64;

#[derive(Debug)]
pub(crate) enum Input {
    Feed(Feed),
    /// A picture in the decoder's size or stereo samples, with their time on the decoder's timeline.
    Decoded {
        decoder: DecoderId,
        at_us: i64,
        bytes: Vec<u8>,
    },
    DecoderEnded(DecoderId),
    CardDrawn(Card, Vec<u8>),
    /// [`Composer::deadline_us`] has come.
    Tick,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Effect {
    /// Start a decoder for pictures, or without a fitting for audio, and write the header to it.
    StartDecoder {
        decoder: DecoderId,
        fitting: Option<Fitting>,
        header: Vec<u8>,
    },
    Decode {
        decoder: DecoderId,
        bytes: Vec<u8>,
    },
    /// Let the decoder finish what it has.
    StopDecoder(DecoderId),
    DrawCard(Card),
    Encode {
        at_ms: u64,
        picture: Arc<Picture>,
        pcm: Vec<u8>,
    },
}

#[derive(Debug)]
struct Track {
    receiver: Receiver,
    channel: Channel,
    decoder: Option<DecoderId>,
    may_restart_at_us: i64,
}

impl Track {
    const fn fitting(&self, size: Size) -> Fitting {
        Fitting { size, rotation: self.receiver.rotation }
    }
}

#[derive(Debug)]
pub(crate) struct Composer {
    composition: Composition,
    room: Room,
    /// By sid.
    tracks: BTreeMap<String, Track>,
    /// Also those that were stopped and have not ended.
    decoders: BTreeMap<DecoderId, (Decoding, Channel)>,
    decoders_started: DecoderId,
    /// The tracks to decode, with the size of their tile.
    wanted: BTreeMap<String, Option<Size>>,
    heard: Vec<String>,
    compositor: Compositor,
    mixer: Mixer,
    epoch: u64,
    grace_ends_us: Option<i64>,
    is_changed: bool,
    frames: i64,
    effects: VecDeque<Effect>,
}

impl Composer {
    pub(crate) fn new(composition: Composition) -> Self {
        Self {
            room: Room::new(composition.layout),
            compositor: Compositor::new(composition.canvas),
            composition,
            tracks: BTreeMap::new(),
            decoders: BTreeMap::new(),
            decoders_started: 0,
            wanted: BTreeMap::new(),
            heard: Vec::new(),
            mixer: Mixer::default(),
            epoch: 0,
            grace_ends_us: None,
            is_changed: false,
            frames: 0,
            effects: VecDeque::new(),
        }
    }

    pub(crate) fn poll_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// Time of the next frame.
    pub(crate) fn deadline_us(&self) -> i64 {
        self.frames * 1_000_000 / i64::from(self.composition.encoding.frame_rate())
    }

    pub(crate) fn demand(&self) -> Demand {
        let sizes: BTreeMap<_, _> =
            self.wanted.iter().filter_map(|(sid, size)| Some((sid.clone(), (*size)?))).collect();
        let lacks_key = |(sid, size): &(&String, &Size)| {
            let track = self.tracks.get(*sid).filter(|track| !track.receiver.holds_frames());
            track
                .is_some_and(|track| track.receiver.awaits_key || self.fitting_of(track) != Some(track.fitting(**size)))
        };
        let key_frames = sizes.iter().filter(lacks_key).map(|(sid, _)| sid.clone()).collect();
        let blank = sizes.keys().filter(|sid| !self.compositor.has_picture(sid)).cloned().collect();
        Demand { sizes, key_frames, blank, late_sound_s: self.mixer.late_s() }
    }

    fn fitting_of(&self, track: &Track) -> Option<Fitting> {
        self.decoders.get(&track.decoder?)?.0.fitting
    }

    pub(crate) fn handle(&mut self, input: Input, now_us: i64) {
        match input {
            Input::Feed(feed) => self.feed(feed, now_us),
            Input::Decoded { decoder, at_us, bytes } => self.decoded(decoder, at_us, bytes),
            Input::DecoderEnded(decoder) => {
                self.decoders.remove(&decoder);
                self.tracks.values_mut().for_each(|track| _ = track.decoder.take_if(|own| *own == decoder));
            }
            Input::CardDrawn(card, bytes) => self.compositor.card_drawn(&card, bytes),
            Input::Tick => {
                if self.grace_ends_us.take_if(|end| *end <= now_us).is_some() {
                    self.room.forget_earlier_epochs();
                    self.is_changed = true;
                }
                self.advance(now_us);
                self.output(now_us);
            }
        }
    }

    fn feed(&mut self, feed: Feed, now_us: i64) {
        if feed.epoch < self.epoch {
            return;
        }

        if feed.epoch > self.epoch {
            self.epoch = feed.epoch;
            self.grace_ends_us = Some(now_us + EPOCH_GRACE_US);
            self.room.begin_epoch(feed.epoch);
        }

        for record in feed.records {
            match record {
                Record::Rtp { track, packet } => {
                    self.receiver(track).into_iter().for_each(|it| it.packet(&packet, now_us))
                }
                Record::SenderReport { track, ntp, timestamp } => {
                    self.receiver(track).into_iter().for_each(|it| it.report(ntp, timestamp, now_us));
                }
                Record::Event(event) => {
                    if let Event::Published { sid, participant, codec, .. } = &event {
                        self.add_track(sid, participant, *codec);
                    }
                    self.room.apply(event, now_us);
                    self.is_changed = true;
                }
            }
        }

        self.advance(now_us);
    }

    fn receiver(&mut self, number: u16) -> Option<&mut Receiver> {
        Some(&mut self.tracks.get_mut(self.room.sid_of(number)?)?.receiver)
    }

    /// A track that an earlier recorder has sent keeps its decoder and its clock.
    fn add_track(&mut self, sid: &str, participant: &str, codec: Codec) {
        let publisher = if codec.is_video() { None } else { self.room.person(participant) };
        let channel = publisher.map_or(Channel::Both, |person| {
            let publisher = (person.identity.as_str(), person.kind, person.is_agent);
            self.composition.audio_mixing.channel(sid, publisher, &mut self.heard)
        });
        self.heard.truncate(HEARD_MAX);

        let earlier = self.tracks.remove(sid);
        let decoder = earlier.as_ref().and_then(|track| track.decoder);
        let receiver = earlier.map(|track| track.receiver).filter(|receiver| receiver.codec == codec);
        let receiver = receiver.map_or_else(|| Receiver::new(codec), Receiver::continued);
        self.tracks.insert(sid.to_owned(), Track { receiver, channel, decoder, may_restart_at_us: 0 });
    }

    /// Plans the scene, and passes complete frames to the decoders.
    fn advance(&mut self, now_us: i64) {
        if self.room.follow_speaker(now_us) | std::mem::take(&mut self.is_changed) {
            self.plan(now_us);
        }

        let transit = |(sid, published): (&String, &'_ Published)| {
            Some((published.participant.clone(), self.tracks.get(sid)?.receiver.clock.sound_transit_us()?))
        };
        let transits: BTreeMap<String, i64> = self.room.tracks.iter().filter_map(transit).collect();

        let mut due = Vec::new();
        for (sid, Track { receiver, .. }) in &mut self.tracks {
            let transit = self.room.tracks.get(sid).and_then(|it| transits.get(&it.participant)).copied();
            let frames = receiver.take_frames(now_us, transit.is_some());
            if !self.wanted.contains_key(sid) {
                continue;
            }

            for frame in frames {
                let timestamp_us = receiver.to_us(frame.timestamp);
                let clock = &mut receiver.clock;
                let is_video = receiver.codec.is_video();
                let at_us =
                    if is_video { clock.picture_at_us(timestamp_us, transit) } else { clock.sound_at_us(timestamp_us) };
                due.push((sid.clone(), frame, at_us + DELAY_US));
            }
        }

        due.into_iter().for_each(|(sid, frame, due_us)| self.decode(&sid, &frame, due_us, now_us));
    }

    fn plan(&mut self, now_us: i64) {
        let tiles = self.room.tiles(self.composition.canvas, self.composition.has_names);
        let videos = tiles.iter().filter_map(|tile| Some((tile.track.clone()?, Some(Size::of(tile.rect)))));
        self.wanted = videos.chain(self.room.voices().into_iter().map(|sid| (sid, None))).collect();
        self.effects.extend(self.compositor.plan(tiles, now_us + DELAY_US).into_iter().map(Effect::DrawCard));
        for (_, track) in self.tracks.iter_mut().filter(|(sid, _)| !self.wanted.contains_key(*sid)) {
            self.effects.extend(track.decoder.take().map(Effect::StopDecoder));
        }
        self.tracks.retain(|sid, _| self.room.tracks.contains_key(sid));
    }

    /// A decoder turns its video and scales it to its tile. It is replaced at the first key frame after either has changed.
    fn decode(&mut self, sid: &str, frame: &Frame, due_us: i64, now_us: i64) {
        let (Some(track), Some(&size)) = (self.tracks.get_mut(sid), self.wanted.get(sid)) else { return };
        let codec = track.receiver.codec;
        let fitting = size.map(|size| track.fitting(size));
        let decoding = track.decoder.and_then(|decoder| self.decoders.get(&decoder)).map(|(decoding, _)| decoding);
        let is_usable = decoding.is_some_and(|decoding| decoding.codec == codec && !decoding.is_stuck());

        let may_start = frame.key && now_us >= track.may_restart_at_us;
        if !is_usable || may_start && decoding.is_some_and(|decoding| decoding.fitting != fitting) {
            self.effects.extend(track.decoder.take().map(Effect::StopDecoder));
            let parameters = || codec.is_video().then(|| video_parameters(codec, &frame.data)).transpose().ok();
            let Some(parameters) = may_start.then(parameters).flatten() else { return };

            self.decoders_started += 1;
            let decoder = self.decoders_started;
            track.decoder = Some(decoder);
            track.may_restart_at_us = now_us + RESTART_US_MIN;
            self.decoders.insert(decoder, (Decoding::new(sid.to_owned(), codec, fitting), track.channel));
            let header = encoded_header(codec, parameters.as_ref());

            self.effects.push_back(Effect::StartDecoder { decoder, fitting, header });
        }

        if let Some((decoder, (decoding, _))) = track.decoder.and_then(|id| Some((id, self.decoders.get_mut(&id)?))) {
            self.effects.push_back(Effect::Decode { decoder, bytes: decoding.encode(frame, due_us) });
        }
    }

    fn decoded(&mut self, decoder: DecoderId, at_us: i64, bytes: Vec<u8>) {
        let Some((decoding, channel)) = self.decoders.get_mut(&decoder) else { return };
        let Some(due_us) = decoding.due_us(at_us) else { return };
        match decoding.fitting {
            None => self.mixer.add(due_us * SAMPLE_RATE / 1_000_000, &bytes, *channel),
            Some(Fitting { size, .. }) => {
                if let Some(picture) = Picture::new(size, bytes) {
                    self.compositor.add_picture(&decoding.track, due_us, picture);
                }
            }
        }
    }

    /// Encodes all frames that are due. Each has the picture that is nearest to its time.
    fn output(&mut self, now_us: i64) {
        let rate = i64::from(self.composition.encoding.frame_rate());
        while self.deadline_us() <= now_us {
            let at_us = self.deadline_us();
            self.frames += 1;
            let picture = self.compositor.draw(at_us + 500_000 / rate);
            let pcm = self.mixer.take(self.frames * SAMPLE_RATE / rate);
            self.effects.push_back(Effect::Encode { at_ms: (at_us.unsigned_abs() + 500) / 1_000, picture, pcm });
        }
    }
}

#[cfg(test)]
mod tests;
