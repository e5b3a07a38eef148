//! The microphones that automatic subscription covers: those that spoke or were unmuted last. Each subscription takes a section in
//! the SDP of every client, even while the microphone is muted.

use crate::state::members::Members;
use crate::subjects::speakers::Speakers;
use crate::track::TrackFacts;
use starling_media_types::codec::Kind;
use starling_media_types::measurement::SpeakerLevel;
use starling_protocol::livekit as lk;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Time after its last word for which a microphone keeps its place. Otherwise a crowd would cause a negotiation with each word.
pub(crate) const SPEAKER_KEPT: Duration = Duration::from_secs(5);

/// The last use of a microphone at this host.
#[derive(Clone, Copy, Debug, Default)]
struct MicrophoneUse {
    used_at: Option<Instant>,
    spoke_at: Option<Instant>,
}

pub(crate) fn is_microphone(track: &TrackFacts) -> bool {
    track.kind == Kind::Audio && track.info.source() == lk::TrackSource::Microphone
}

/// The room's microphones, and which of them have one of its places.
pub(crate) struct Places<'a> {
    pub members: &'a Members,
    pub idle: &'a BTreeSet<String>,
    /// 0 = no limit.
    pub limit: usize,
}

impl Places<'_> {
    pub(crate) fn has_one_for(&self, track_sid: &str) -> bool {
        self.limit == 0 || self.microphones(false).filter(|track| track.sid != track_sid).count() < self.limit
    }

    /// The idle microphones, or the covered ones.
    fn microphones(&self, are_idle: bool) -> impl Iterator<Item = &lk::TrackInfo> {
        let tracks = self.members.publishers().flat_map(|owner| owner.tracks().values());
        let microphones = tracks.filter(|track| is_microphone(&track.facts)).map(|track| &track.facts.info);
        microphones.filter(move |track| self.idle.contains(&track.sid) == are_idle)
    }
}

/// Ranks microphones by their last use.
#[derive(Debug, Default)]
pub(crate) struct Microphones(BTreeMap<String, MicrophoneUse>);

impl Microphones {
    pub(crate) fn opened(&mut self, track_sid: &str, now: Instant) {
        self.0.entry(track_sid.into()).or_default().used_at = Some(now);
    }

    /// Returns the microphones among the current speakers' tracks.
    pub(crate) fn spoke(&mut self, members: &Members, levels: &[SpeakerLevel], now: Instant) -> Vec<String> {
        let keys = levels.iter().filter_map(|level| members.track_by_key(level.track));
        let tracks = keys.filter_map(|(owner, track_sid)| members.get(owner)?.tracks().get(track_sid));
        let spoken: Vec<String> =
            tracks.filter(|it| is_microphone(&it.facts)).map(|it| it.facts.info.sid.clone()).collect();
        self.0
            .extend(spoken.iter().map(|sid| (sid.clone(), MicrophoneUse { used_at: Some(now), spoke_at: Some(now) })));
        spoken
    }

    pub(crate) fn ended(&mut self, track_sid: &str) {
        self.0.remove(track_sid);
    }

    /// The idle microphone that gets the place of a removed track.
    pub(crate) fn successor(&self, places: &Places<'_>, removed: &str) -> Option<String> {
        let next = places.microphones(true).max_by_key(|track| self.rank(track))?;
        places.has_one_for(removed).then(|| next.sid.clone())
    }

    /// The muted or silent microphone that gives its place to this one.
    pub(crate) fn displaced_by(
        &self,
        track_sid: &str,
        places: &Places<'_>,
        speakers: &Speakers,
        now: Instant,
    ) -> Option<String> {
        let speaks = |track: &lk::TrackInfo| {
            let spoke_at = self.0.get(&track.sid).and_then(|it| it.spoke_at);
            let is_speaking = places.members.publisher_of(&track.sid).is_some_and(|sid| speakers.is_speaking(sid));
            !track.muted && (is_speaking || spoke_at.is_some_and(|at| now < at + SPEAKER_KEPT))
        };
        let others = places.microphones(false).filter(|track| track.sid != track_sid && !speaks(track));
        others.min_by_key(|track| self.rank(track)).map(|track| track.sid.clone())
    }

    /// Muted microphones rank lowest, then those that were used longest ago.
    fn rank(&self, track: &lk::TrackInfo) -> (bool, Option<Instant>) {
        (!track.muted, self.0.get(&track.sid).and_then(|it| it.used_at))
    }
}
