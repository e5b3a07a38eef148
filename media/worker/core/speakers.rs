//! Active speakers of the rooms, from the audio levels of their tracks.

use super::peer::SubscriptionRef;
use super::room_audio::RoomAudio;
use super::state::WorkerCore;
use crate::command::MediaEvent;
use crate::forward::speaker::{SpeakerMeter, Speech};
use crate::id::{RoomKey, TrackKey};
use std::collections::BTreeSet;
use std::time::Instant;

/// Milliseconds of audio assumed per packet: libwebrtc's default frame.
const AUDIO_PACKET_MS: u32 = 20;
/// Audio tracks metered in one room; further ones never count as speaking.
const METERS_MAX: usize = 1024;

fn has_peers(by_room: &BTreeSet<(RoomKey, usize)>, room: RoomKey) -> bool {
    by_room.range((room, 0)..=(room, usize::MAX)).next().is_some()
}

impl WorkerCore {
    /// Records the audio level of one packet.
    pub(super) fn record_audio_level(&mut self, now: Instant, room: RoomKey, track: TrackKey, level: u8) {
        let mut due = None;
        let audio = self.rooms.entry(room).or_insert_with(|| {
            let audio = RoomAudio::new(now);
            due = Some(audio.due());
            audio
        });

        if audio.meters.len() < METERS_MAX || audio.meters.contains_key(&track) {
            let meter = || SpeakerMeter::with_threshold(self.config.speech, now);
            audio.meters.entry(track).or_insert_with(meter).observe(level, AUDIO_PACKET_MS, now);
        }

        if let Some(due) = due {
            self.wake_by(due);
        }
    }

    /// Sends due speaker updates. Returns the time of the next one.
    pub(super) fn update_speakers(&mut self, now: Instant) -> Option<Instant> {
        let mut events = Vec::new();
        let mut speaking = Vec::new();
        for (room, audio) in &mut self.rooms {
            let remote_speakers = audio.remote_speakers.values().flatten().copied();
            let Some(levels) = audio.reporter.poll(now, &mut audio.meters, remote_speakers) else { continue };
            speaking.extend(levels.iter().map(|level| level.track));
            match self.cascade.home_worker_of(*room) {
                Some(home) => self.cascade.send_speaker_levels(home, *room, levels),
                None => events.push(MediaEvent::Speakers { room: *room, levels }),
            }
        }

        for event in events {
            self.push_replaceable(event);
        }
        for track in speaking {
            self.record_speech(now, track);
        }

        self.rooms.retain(|room, audio| !audio.is_idle() || has_peers(&self.by_room, *room));
        self.rooms.values().map(|audio| audio.reporter.due()).min()
    }

    /// Records at all tracks of a speaking peer that it speaks. Other workers receive this with the track's bit rates. Does
    /// nothing if the peer belongs to another worker.
    fn record_speech(&mut self, now: Instant, track: TrackKey) {
        let track = self.track_by_key.get(&track).and_then(|track| self.tracks.get(*track));
        let Some(publisher) = track.and_then(|track| track.publisher) else { return };
        for track in &self.peers[publisher].published {
            let speech = &mut self.tracks[*track].speech;
            *speech = Some(Speech::extend(*speech, now));
        }
    }

    /// Returns the speech of the active speaker among the publishers of these tracks.
    pub(super) fn active_speaker(&self, now: Instant, subscriptions: &[SubscriptionRef]) -> Option<Speech> {
        let speeches = subscriptions.iter().filter_map(|subscription| self.tracks.get(subscription.track)?.speech);
        speeches.max_by_key(|speech| speech.rank(now))
    }

    /// Removes the audio level of a track that has ended.
    pub(super) fn remove_meter(&mut self, track: TrackKey) {
        for audio in self.rooms.values_mut() {
            audio.meters.remove(&track);
        }
    }

    /// Removes a room's audio levels if its last peer has left.
    pub(super) fn remove_room_if_empty(&mut self, room: RoomKey) {
        if has_peers(&self.by_room, room) {
            return;
        }

        match self.cascade.home_worker_of(room) {
            Some(_) => {
                let spoke = self.rooms.remove(&room).is_some_and(|audio| audio.reporter.spoke());
                self.cascade.remove_room(room, spoke);
            }
            // This is the room's home worker, and other workers may still have speakers.
            None => {
                if self.rooms.get(&room).is_some_and(|audio| audio.remote_speakers.is_empty()) {
                    self.rooms.remove(&room);
                }
            }
        }
    }
}
