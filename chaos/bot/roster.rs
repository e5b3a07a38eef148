//! The other participants and their tracks, as one session of a bot has received them.

use super::bot_log::{BotEvent, BotLog, source};
use starling_client::{MediaKind, RemoteTrack};
use starling_protocol::livekit::signal_response::Message as Response;
use starling_protocol::livekit::{ParticipantInfo, TrackType, participant_info::State};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Roster {
    sids: BTreeSet<String>,
    /// Keys of [`BotLog::tracks`] by track sid.
    sources: BTreeMap<String, String>,
    /// Track sids by SSRC.
    tracks: BTreeMap<u32, String>,
}

impl Roster {
    /// Logs the changes that a message announces to the participant `own_sid`.
    pub(super) fn handle_signal(&mut self, message: &Response, own_sid: &str, log: &mut BotLog, now_ms: u64) {
        let participants = match message {
            Response::Join(join) => &join.other_participants,
            Response::Update(update) => &update.participants,
            _ => return,
        };
        participants.iter().filter(|other| other.sid != own_sid).for_each(|other| self.update(other, log, now_ms));
    }

    fn update(&mut self, participant: &ParticipantInfo, log: &mut BotLog, now_ms: u64) {
        let identity = participant.identity.clone();
        let sid = participant.sid.clone();
        if participant.state == State::Disconnected as i32 {
            if self.sids.remove(&sid) {
                log.note(now_ms, BotEvent::ParticipantLeft { identity, sid });
            }
            return;
        }

        if self.sids.insert(sid.clone()) {
            log.note(now_ms, BotEvent::ParticipantJoined { identity: identity.clone(), sid });
        }

        for track in &participant.tracks {
            let kind = if track.r#type == TrackType::Video as i32 { MediaKind::Video } else { MediaKind::Audio };
            if self.sources.insert(track.sid.clone(), source(&identity, kind)).is_none() {
                log.note(now_ms, BotEvent::TrackPublished { identity: identity.clone(), track: track.sid.clone() });
            }
        }
    }

    /// Adds the tracks of an answer.
    pub(super) fn add_tracks(&mut self, tracks: &[RemoteTrack]) {
        self.tracks.extend(tracks.iter().map(|track| (track.ssrc, track.sid.clone())));
    }

    /// Key of an SSRC's track in [`BotLog::tracks`].
    pub(super) fn source(&self, ssrc: u32) -> Option<&str> {
        self.sources.get(self.tracks.get(&ssrc)?).map(String::as_str)
    }
}
