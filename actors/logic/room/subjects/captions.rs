//! Captions by the operator's endpoint: the microphones that need them, and their messages. Readers and language are records of the
//! meeting, from which the next host derives the rest.

use crate::recording::RosterParticipant;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::track::TrackFacts;
use starling_media_types::codec::Kind;
use starling_meeting::Meeting;
use starling_meeting::room_replies::CaptionState;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::data_stream::header::ContentHeader;
use starling_protocol::livekit::data_stream::{Chunk, Header, TextHeader, Trailer};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Topic of the transcriptions of LiveKit Agents.
const TOPIC: &str = "lk.transcription";
/// Time for which a speaker is left to the agent or client that has transcribed them.
const LEFT_TO_OTHERS: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Captions {
    /// `None` before this host's first input.
    pub state: Option<CaptionState>,
    pub is_failing: bool,
    /// Sids of the speakers whom others transcribe, with the time of the last text.
    left_to_others: BTreeMap<String, Instant>,
}

/// The sids of the readers who may hear the room.
pub(crate) fn readers<'a>(meeting: &'a Meeting, members: &'a Members) -> impl Iterator<Item = &'a str> {
    meeting.caption_readers().filter(|sid| members.get(sid).is_some_and(|it| it.permission.can_subscribe && !it.waits))
}

impl Captions {
    pub(crate) fn is_active(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.active)
    }

    /// Observes a participant's message. Returns whether one more speaker is left to others.
    pub(crate) fn observe(&mut self, members: &Members, packet: &lk::DataPacket, now: Instant) -> bool {
        let speaker = match &packet.value {
            // A text for some participants does not serve all readers.
            _ if !self.is_active() || !packet.destination_identities.is_empty() => return false,
            Some(Value::StreamHeader(header)) if header.topic == TOPIC => &packet.participant_identity,
            Some(Value::Transcription(it)) => &it.transcribed_participant_identity,
            _ => return false,
        };
        members
            .sid_of(ParticipantIdentity::from_ref(speaker))
            .is_some_and(|sid| self.left_to_others.insert(sid.clone(), now).is_none())
    }

    /// Returns whether a speaker is no longer left to others.
    pub(crate) fn expire(&mut self, now: Instant) -> bool {
        self.left_to_others.extract_if(.., |_, at| *at + LEFT_TO_OTHERS <= now).count() > 0
    }

    /// Captions must not reveal the speech of a participant who lets only some others subscribe.
    pub(crate) fn covers(&self, speaker: &Member) -> bool {
        speaker.audience.all_participants && !self.left_to_others.contains_key(&speaker.info.sid)
    }

    /// The participants who need captions, each with one microphone.
    pub(crate) fn microphones(&self, members: &Members, all: &[RosterParticipant]) -> Vec<RosterParticipant> {
        let is_speech = |it: &&TrackFacts| {
            it.kind == Kind::Audio && it.info.source() != lk::TrackSource::ScreenShareAudio && !it.is_encrypted()
        };
        let with_microphone = |it: &RosterParticipant| {
            let tracks = it.tracks.iter().filter(is_speech);
            let track = tracks.min_by_key(|it| (it.info.muted, it.info.source() != lk::TrackSource::Microphone))?;
            self.covers(members.get(&it.sid)?).then(|| RosterParticipant { tracks: vec![track.clone()], ..it.clone() })
        };
        all.iter().filter_map(with_microphone).collect()
    }
}

/// A caption as a text stream in the speaker's name.
pub(crate) fn stream(id: &str, speaker: &str, track: &str, text: String, timestamp: i64) -> [lk::DataPacket; 3] {
    let attributes = [("lk.segment_id", id), ("lk.transcribed_track_id", track), ("lk.transcription_final", "true")];
    let header = Header {
        stream_id: id.into(),
        timestamp,
        topic: TOPIC.into(),
        mime_type: "text/plain".into(),
        total_length: Some(text.len() as u64),
        attributes: attributes.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
        content_header: Some(ContentHeader::TextHeader(TextHeader { generated: true, ..Default::default() })),
        ..Default::default()
    };

    let chunk = Chunk { stream_id: id.into(), content: text.into_bytes(), ..Default::default() };
    let trailer = Trailer { stream_id: id.into(), ..Default::default() };
    [Value::StreamHeader(header), Value::StreamChunk(chunk), Value::StreamTrailer(trailer)]
        .map(|value| lk::DataPacket { participant_identity: speaker.into(), value: Some(value), ..Default::default() })
}
