//! Active speakers, connection quality, and streams that congestion control has paused.

use crate::endpoint::message::ToEndpoint;
use crate::room::RoomState;
use crate::signal::{Message, SharedEncoding};
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::{Quality, SpeakerLevel};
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

impl RoomState {
    /// Handles the current speakers from the media plane.
    pub(crate) fn speakers(&mut self, levels: &[SpeakerLevel]) {
        let mut loudest: BTreeMap<String, f32> = BTreeMap::new();
        for level in levels {
            let Some((sid, _)) = self.members.track_by_key(level.track) else { continue };
            let stepped = (level.level * LEVEL_STEPS).ceil() / LEVEL_STEPS;
            let entry = loudest.entry(sid.clone()).or_insert(stepped);
            *entry = entry.max(stepped);
        }
        loudest.extend(self.speakers.simulated.keys().map(|sid| (sid.clone(), 1.0)));

        self.send_speaker_changes(loudest);
    }

    /// Simulates speech for a client.
    pub(crate) fn simulate_speaker(&mut self, sid: &str, seconds: u32, now: Instant) {
        let length = Duration::from_secs(seconds.into()).min(SIMULATED_SPEECH_MAX);
        self.speakers.simulated.insert(sid.into(), now + length);
        let mut speaking = self.speakers.current.clone();
        speaking.insert(sid.into(), 1.0);
        self.send_speaker_changes(speaking);
    }

    pub(crate) fn end_simulated_speakers(&mut self, now: Instant) {
        let due: Vec<String> =
            self.speakers.simulated.iter().filter(|(_, at)| **at <= now).map(|(sid, _)| sid.clone()).collect();
        if due.is_empty() {
            return;
        }
        let mut speaking = self.speakers.current.clone();
        for sid in due {
            self.speakers.simulated.remove(&sid);
            speaking.remove(&sid);
        }
        self.send_speaker_changes(speaking);
    }

    /// Schedules a full speaker update for a client that resumed or migrated. It may have missed the end of a speech.
    pub(crate) fn schedule_speaker_resync(&mut self, sid: &str, now: Instant) {
        self.speakers.resyncs.insert((now + SPEAKERS_RESYNC_DELAY, sid.into()));
    }

    /// Sends due clients the state of every publisher that they are subscribed to, and their own.
    pub(crate) fn resync_speakers(&mut self, now: Instant) {
        let due: Vec<String> = self.speakers.resyncs.extract_if(.., |(at, _)| *at <= now).map(|(_, sid)| sid).collect();
        for sid in due {
            let Some(member) = self.members.get(&sid) else { continue };
            let publishers: BTreeSet<&String> = member.subscribed.values().map(|track| &track.publisher).collect();
            let previous = |speaker: &String| {
                let level = member.sent.speakers.get(speaker).copied();
                lk::SpeakerInfo { sid: speaker.clone(), level: level.unwrap_or_default(), active: level.is_some() }
            };
            let speakers: Vec<lk::SpeakerInfo> = publishers.into_iter().chain([&sid]).map(previous).collect();
            let message = Message::SpeakersChanged(lk::SpeakersChanged { speakers });
            self.to(&sid, ToEndpoint::Signal(message));
        }
    }

    /// Sends each member the changes of its own state and of the publishers that it is subscribed to.
    fn send_speaker_changes(&mut self, speaking: BTreeMap<String, f32>) {
        let mut updates = Vec::new();
        for member in self.members.all() {
            let is_audible = |speaker: &&String| {
                let mut tracks = self.members.get(speaker).into_iter().flat_map(|speaker| speaker.tracks().keys());
                **speaker == member.info.sid || tracks.any(|track| member.subscribed.contains_key(track))
            };
            let audible = speaking.iter().filter(|(speaker, _)| is_audible(speaker));
            let (audible, sent): (BTreeMap<_, _>, _) =
                (audible.map(|(sid, level)| (sid.clone(), *level)).collect(), &member.sent.speakers);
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
        for (sid, audible, message) in updates {
            self.members.update_sent(&sid, |sent| sent.speakers = audible);
            self.to(&sid, ToEndpoint::Encoded(shared.encode(message)));
        }
        self.speakers.set(speaking);
    }

    /// Removes a participant that left. Clients remove it from their speakers by themselves.
    pub(crate) fn forget_speaker(&mut self, sid: &str) {
        self.speakers.simulated.remove(sid);

        if self.speakers.current.remove(sid).is_some() {
            for listener in self.members.select(|member| member.sent.speakers.contains_key(sid)) {
                self.members.update_sent(&listener, |sent| sent.speakers.retain(|speaker, _| speaker != sid));
            }
        }
    }

    pub(crate) fn set_quality(&mut self, sid: &str, quality: Quality, score: f32) {
        if let Some(member) = self.members.get_mut(sid) {
            member.quality = (quality, score);
        }
    }

    /// Sends each client the changed qualities of its own connection and of the publishers that it is subscribed to.
    pub(crate) fn send_quality_changes(&mut self) {
        let mut changes = Vec::new();
        for member in self.members.all() {
            let Some(session) = member.session() else { continue };
            let (sid, sent) = (&member.info.sid, &member.sent.qualities);
            let about: BTreeSet<&String> =
                member.subscribed.values().map(|track| &track.publisher).chain([sid]).collect();
            let updates = about.into_iter().filter_map(|other| {
                let (quality, score) = self.members.get(other)?.quality;
                let quality = wire_quality(quality, session.protocol, other == sid);
                (sent.get(other) != Some(&quality)).then(|| lk::ConnectionQualityInfo {
                    participant_sid: other.clone(),
                    quality,
                    score,
                })
            });
            let updates: Vec<_> = updates.collect();
            if !updates.is_empty() {
                let present = sent.iter().filter(|(other, _)| self.members.contains(other));
                let mut qualities: BTreeMap<_, _> = present.map(|(other, quality)| (other.clone(), *quality)).collect();
                qualities.extend(updates.iter().map(|update| (update.participant_sid.clone(), update.quality)));
                changes.push((
                    sid.clone(),
                    qualities,
                    Message::ConnectionQuality(lk::ConnectionQualityUpdate { updates }),
                ));
            }
        }
        let mut shared = SharedEncoding::default();
        for (sid, qualities, message) in changes {
            self.members.update_sent(&sid, |sent| sent.qualities = qualities);
            self.to(&sid, ToEndpoint::Encoded(shared.encode(message)));
        }
    }

    /// Informs a subscriber that congestion control paused or resumed a stream.
    pub(crate) fn stream_paused(&mut self, sid: &str, track: TrackKey, paused: bool) {
        let Some((publisher, track_sid)) = self.members.track_by_key(track) else { return };
        let state = if paused { lk::StreamState::Paused } else { lk::StreamState::Active } as i32;
        let stream_states =
            vec![lk::StreamStateInfo { participant_sid: publisher.clone(), track_sid: track_sid.clone(), state }];
        let update = Message::StreamStateUpdate(lk::StreamStateUpdate { stream_states });
        self.to(sid, ToEndpoint::Signal(update));
    }
}

/// Quality as LiveKit's protocol encodes it. LOST exists from version 11 on. Participants never receive it for
/// themselves: livekit-client joins again when its own connection is reported as lost for 10 s, although the message
/// arrived.
fn wire_quality(quality: Quality, protocol: i32, is_self: bool) -> i32 {
    let quality = match quality {
        Quality::Lost if is_self || protocol < 11 => lk::ConnectionQuality::Poor,
        Quality::Lost => lk::ConnectionQuality::Lost,
        Quality::Poor => lk::ConnectionQuality::Poor,
        Quality::Good => lk::ConnectionQuality::Good,
        Quality::Excellent => lk::ConnectionQuality::Excellent,
    };
    quality as i32
}
