//! Active speakers of the room.

use crate::endpoint::message::ToEndpoint;
use crate::signal::{Message, SharedEncoding};
use crate::state::members::Members;
use crate::subjects::context::Outgoing;
use starling_media_types::measurement::SpeakerLevel;
use starling_protocol::livekit as lk;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Steps of the audio level that clients receive (LiveKit's quantisation). Smaller changes are not sent.
const LEVEL_STEPS: f32 = 8.0;
/// Delay after a resume before the client receives the state of all speakers. By then the media plane has detected
/// them.
const SPEAKERS_RESYNC_DELAY: Duration = Duration::from_secs(2);
/// Maximum duration of simulated speech.
const SIMULATED_SPEECH_MAX: Duration = Duration::from_secs(60);

/// Active speakers of the room.
#[derive(Debug, Default)]
pub(crate) struct Speakers {
    current: BTreeMap<String, f32>,
    /// Participants that began or ceased to speak since their attendance was counted.
    changed: BTreeSet<String>,
    simulated: BTreeMap<String, Instant>,
    /// Clients whose speaker state may be outdated after a resume or migration, with the time at which they receive all
    /// states.
    resyncs: BTreeSet<(Instant, String)>,
}

impl Speakers {
    /// Handles the current speakers from the media plane.
    pub(crate) fn measured(&mut self, members: &mut Members, levels: &[SpeakerLevel]) -> Outgoing {
        let mut loudest: BTreeMap<String, f32> = BTreeMap::new();
        for level in levels {
            let Some((sid, _)) = members.track_by_key(level.track) else { continue };
            let stepped = (level.level * LEVEL_STEPS).ceil() / LEVEL_STEPS;
            let entry = loudest.entry(sid.clone()).or_insert(stepped);
            *entry = entry.max(stepped);
        }
        loudest.extend(self.simulated.keys().map(|sid| (sid.clone(), 1.0)));

        self.changes(members, loudest)
    }

    /// Simulates speech for a client.
    pub(crate) fn simulate(&mut self, members: &mut Members, sid: &str, seconds: u32, now: Instant) -> Outgoing {
        let length = Duration::from_secs(seconds.into()).min(SIMULATED_SPEECH_MAX);
        self.simulated.insert(sid.into(), now + length);
        let mut speaking = self.current.clone();
        speaking.insert(sid.into(), 1.0);
        self.changes(members, speaking)
    }

    pub(crate) fn end_simulated(&mut self, members: &mut Members, now: Instant) -> Outgoing {
        let due: Vec<String> =
            self.simulated.iter().filter(|(_, at)| **at <= now).map(|(sid, _)| sid.clone()).collect();
        if due.is_empty() {
            return Vec::new();
        }

        let mut speaking = self.current.clone();
        for sid in due {
            self.simulated.remove(&sid);
            speaking.remove(&sid);
        }
        self.changes(members, speaking)
    }

    /// Schedules a full speaker update for a client that resumed or migrated. It may have missed the end of a speech.
    pub(crate) fn schedule_resync(&mut self, sid: &str, now: Instant) {
        self.resyncs.insert((now + SPEAKERS_RESYNC_DELAY, sid.into()));
    }

    /// Sends due clients the state of every publisher that they are subscribed to, and their own.
    pub(crate) fn resync(&mut self, members: &Members, now: Instant) -> Outgoing {
        let mut outgoing = Vec::new();
        for (_, sid) in self.resyncs.extract_if(.., |(at, _)| *at <= now) {
            let Some(member) = members.get(&sid) else { continue };
            let publishers: BTreeSet<&String> = member.subscribed.values().map(|track| &track.publisher).collect();
            let previous = |speaker: &String| {
                let level = member.sent.speakers.get(speaker).copied();
                lk::SpeakerInfo { sid: speaker.clone(), level: level.unwrap_or_default(), active: level.is_some() }
            };
            let speakers: Vec<lk::SpeakerInfo> = publishers.into_iter().chain([&sid]).map(previous).collect();
            let message = Message::SpeakersChanged(lk::SpeakersChanged { speakers });
            outgoing.push((sid, ToEndpoint::Signal(message)));
        }

        outgoing
    }

    /// Sends each member the changes of its own state and of the publishers that it is subscribed to.
    fn changes(&mut self, members: &mut Members, speaking: BTreeMap<String, f32>) -> Outgoing {
        let mut updates = Vec::new();
        for member in members.all() {
            let is_audible = |speaker: &&String| {
                let mut tracks = members.get(speaker).into_iter().flat_map(|speaker| speaker.tracks().keys());
                **speaker == member.info.sid || tracks.any(|track| member.subscribed.contains_key(track))
            };
            let audible = speaking.iter().filter(|(speaker, _)| is_audible(speaker));
            let audible: BTreeMap<_, _> = audible.map(|(sid, level)| (sid.clone(), *level)).collect();
            let sent = &member.sent.speakers;
            let changed = audible.iter().filter(|(speaker, level)| sent.get(*speaker) != Some(level));
            let changed = changed.map(|(sid, level)| lk::SpeakerInfo { sid: sid.clone(), level: *level, active: true });
            let silent = sent.keys().filter(|speaker| !audible.contains_key(*speaker));
            let silent = silent.map(|sid| lk::SpeakerInfo { sid: sid.clone(), level: 0.0, active: false });
            let speakers: Vec<lk::SpeakerInfo> = changed.chain(silent).collect();
            if !speakers.is_empty() {
                updates.push((
                    member.info.sid.clone(),
                    audible,
                    Message::SpeakersChanged(lk::SpeakersChanged { speakers }),
                ));
            }
        }

        let mut shared = SharedEncoding::default();
        let mut outgoing = Vec::new();
        for (sid, audible, message) in updates {
            members.update_sent(&sid, |sent| sent.speakers = audible);
            outgoing.push((sid, ToEndpoint::Encoded(shared.encode(message))));
        }

        self.set(speaking);
        outgoing
    }

    /// Removes a participant that left. Clients remove it from their speakers by themselves.
    pub(crate) fn forget(&mut self, members: &mut Members, sid: &str) {
        self.simulated.remove(sid);

        if self.current.remove(sid).is_some() {
            for listener in members.select(|member| member.sent.speakers.contains_key(sid)) {
                members.update_sent(&listener, |sent| sent.speakers.retain(|speaker, _| speaker != sid));
            }
        }
    }

    pub(crate) fn take_changed(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.changed)
    }

    /// Replaces the current speakers.
    fn set(&mut self, speaking: BTreeMap<String, f32>) {
        let all = self.current.keys().chain(speaking.keys());
        self.changed.extend(all.filter(|sid| self.current.contains_key(*sid) != speaking.contains_key(*sid)).cloned());
        self.current = speaking;
    }

    /// Whether a participant is speaking.
    pub(crate) fn is_speaking(&self, sid: &str) -> bool {
        self.current.contains_key(sid)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.simulated.values().chain(self.resyncs.first().map(|(at, _)| at)).copied().min()
    }
}
