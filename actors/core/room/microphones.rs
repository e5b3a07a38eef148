//! The microphones that automatic subscription covers: those that spoke or were unmuted last. Each subscription takes a section in
//! the SDP of every client, even while the microphone is muted.

use crate::room::RoomState;
use crate::track::TrackFacts;
use starling_media_types::codec::Kind;
use starling_media_types::measurement::SpeakerLevel;
use starling_protocol::livekit as lk;
use std::time::{Duration, Instant};

/// Time after its last word for which a microphone keeps its place. Otherwise a crowd would cause a negotiation with each word.
pub(crate) const SPEAKER_KEPT: Duration = Duration::from_secs(5);

/// The last use of a microphone at this host.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MicrophoneUse {
    used_at: Option<Instant>,
    spoke_at: Option<Instant>,
}

fn is_microphone(track: &TrackFacts) -> bool {
    track.kind == Kind::Audio && track.info.source() == lk::TrackSource::Microphone
}

impl RoomState {
    /// Handles a track that was published or unmuted, before its subscriptions are updated.
    pub(super) fn microphone_opened(&mut self, track: &TrackFacts, is_new: bool, now: Instant) {
        if !is_microphone(track) {
            return;
        }
        let track_sid = &track.info.sid;
        if self.subroom.is_some() {
            // Until the root decides, the microphone displaces no other one.
            if is_new && !self.has_microphone_place(track_sid) {
                self.room.idle_microphones.insert(track_sid.clone());
            }
            return;
        }
        self.microphone_uses.entry(track_sid.clone()).or_default().used_at = Some(now);
        if is_new && !self.free_microphone_place(track_sid, !track.info.muted, now) {
            self.room.idle_microphones.insert(track_sid.clone());
        } else {
            self.cover_microphone(track_sid, now);
        }
    }

    /// Covers the microphones of the current speakers.
    pub(crate) fn microphones_spoke(&mut self, levels: &[SpeakerLevel], now: Instant) {
        let mut spoken = Vec::new();
        for (owner, track_sid) in levels.iter().filter_map(|level| self.members.track_by_key(level.track)) {
            let track = self.members.get(owner).and_then(|owner| owner.tracks().get(track_sid));
            if track.is_some_and(|track| is_microphone(&track.facts)) {
                self.microphone_uses
                    .insert(track_sid.clone(), MicrophoneUse { used_at: Some(now), spoke_at: Some(now) });
                spoken.push(track_sid.clone());
            }
        }
        spoken.iter().for_each(|track_sid| self.cover_microphone(track_sid, now));
    }

    /// Gives the place of a removed track to the microphone that was used last.
    pub(super) fn microphone_ended(&mut self, track_sid: &str) {
        self.microphone_uses.remove(track_sid);
        if self.closed
            || self.room.idle_microphones.is_empty()
            || self.room.idle_microphones.remove(track_sid)
            || self.subroom.is_some()
        {
            return;
        }
        let next =
            self.microphones(true).max_by_key(|track| self.microphone_rank(track)).map(|track| track.sid.clone());
        if let Some(next) = next.filter(|_| self.has_microphone_place(track_sid)) {
            self.set_microphone_idle(&next, false);
        }
    }

    fn cover_microphone(&mut self, track_sid: &str, now: Instant) {
        if self.room.idle_microphones.contains(track_sid) && self.free_microphone_place(track_sid, true, now) {
            self.set_microphone_idle(track_sid, false);
        }
    }

    /// Whether this microphone can be covered; with `displaces`, if necessary in place of a muted or silent one.
    fn free_microphone_place(&mut self, track_sid: &str, displaces: bool, now: Instant) -> bool {
        if self.has_microphone_place(track_sid) {
            return true;
        }
        let speaks = |track: &lk::TrackInfo| {
            let spoke_at = self.microphone_uses.get(&track.sid).and_then(|it| it.spoke_at);
            let is_speaking = self.members.publisher_of(&track.sid).is_some_and(|sid| self.speakers.is_speaking(sid));
            !track.muted && (is_speaking || spoke_at.is_some_and(|at| now < at + SPEAKER_KEPT))
        };
        let others = self.microphones(false).filter(|track| displaces && track.sid != track_sid && !speaks(track));
        let displaced = others.min_by_key(|track| self.microphone_rank(track)).map(|track| track.sid.clone());
        displaced.inspect(|displaced| self.set_microphone_idle(displaced, true)).is_some()
    }

    fn has_microphone_place(&self, track_sid: &str) -> bool {
        let limit = self.config.room.microphones_max;
        limit == 0 || self.microphones(false).filter(|track| track.sid != track_sid).count() < limit
    }

    /// The idle microphones, or the covered ones.
    fn microphones(&self, are_idle: bool) -> impl Iterator<Item = &lk::TrackInfo> {
        let tracks = self.members.publishers().flat_map(|owner| owner.tracks().values());
        let microphones = tracks.filter(|track| is_microphone(&track.facts)).map(|track| &track.facts.info);
        microphones.filter(move |track| self.room.idle_microphones.contains(&track.sid) == are_idle)
    }

    /// Muted microphones rank lowest, then those that were used longest ago.
    fn microphone_rank(&self, track: &lk::TrackInfo) -> (bool, Option<Instant>) {
        (!track.muted, self.microphone_uses.get(&track.sid).and_then(|it| it.used_at))
    }

    pub(super) fn set_microphone_idle(&mut self, track_sid: &str, is_idle: bool) {
        if is_idle {
            self.room.idle_microphones.insert(track_sid.into());
        } else {
            self.room.idle_microphones.remove(track_sid);
        }
        if let Some(owner) = self.members.publisher_of(track_sid).cloned() {
            self.reconcile_track(&owner, track_sid);
            if self.root.is_some() {
                self.sharing.touched.insert(owner);
            }
        }
    }
}
