//! Requests of clients, participants' actors and the server API to a simulated room.

use super::Replica;
use super::outputs::{Answer, Output};
use super::room::{Held, Present, Room};
use crate::calls::wire::{Attempt, RoomCall};
use crate::participant::OutputCommit;
use crate::participant::message::Restored;
use crate::replication::TrackRecord;
use crate::room::{FromParticipant, MergeSource};
use crate::session::Join;
use crate::track::TrackFacts;
use bytes::Bytes;
use prost::Message as _;
use starling_media::codec::{Channel, Codec, Kind};
use starling_protocol::join::{Dialect, JoinParameters};
use starling_protocol::livekit as lk;
use starling_protocol::token::{Claims, VideoGrants};
use starling_runtime::blob::Blob;
use std::time::Instant;

/// A request to a room.
#[derive(Clone, Debug)]
pub enum RoomRequest {
    /// A client joins.
    Join {
        /// The participant's unique identity.
        identity: String,
        /// Number for the answer.
        number: u64,
    },
    /// A client resumes its session.
    Resume {
        /// The participant's unique identity.
        identity: String,
        /// `PA_…` of the session.
        sid: String,
        /// `TR_…` of its tracks.
        tracks: Vec<String>,
        /// Number for the answer.
        number: u64,
    },
    /// A client's data channel opened.
    Open {
        /// `PA_…` of the session.
        sid: String,
        /// The last message received from each sender, after a resume.
        has: Option<Vec<(String, u32)>>,
    },
    /// A participant publishes a track.
    Publish {
        /// `PA_…` of the session.
        sid: String,
        /// `TR_…`.
        track: String,
        /// Number for the answer.
        number: u64,
    },
    /// The server API changes a participant's metadata.
    SetMetadata {
        /// The participant's identity.
        identity: String,
        /// The new metadata.
        metadata: u64,
        /// Number for the answer.
        number: u64,
    },
    /// The server API changes the room's metadata.
    SetRoomMetadata {
        /// The new metadata.
        metadata: u64,
        /// Number for the answer.
        number: u64,
    },
    /// An attempt to deliver a call of the server API.
    Call {
        /// The attempt.
        attempt: Attempt,
        /// The call.
        call: RoomCall,
        /// Number for the reply.
        number: u64,
    },
    /// A participant sends a reliable message.
    SendMessage {
        /// `PA_…` of the session.
        sid: String,
        /// The sequence number, starting with 1.
        sequence: u32,
    },
    /// Merges another host's document.
    Merge {
        /// The other host.
        source: MergeSource,
        /// The other host's document.
        replica: Replica,
        /// Number for the answer.
        number: u64,
    },
}

impl Room {
    /// Handles a request, or queues it while the room is frozen.
    pub fn request(&mut self, request: RoomRequest, now: Instant) {
        if let Some(request) = self.hold_back(request) {
            self.serve(request, now);
        }
        self.finish(now);
    }

    /// A client's WebSocket closed.
    pub fn client_lost(&mut self, sid: &str, now: Instant) {
        if let Some(present) = self.present.get_mut(sid) {
            present.lost_at.get_or_insert(now);
            // Simulated clients have one WebSocket at a time.
            let websocket = self.state.members.get(sid).map_or(0, |member| member.websocket);
            self.state.handle_participant(sid, FromParticipant::WebSocketClosed { websocket }, now);
        }
        self.finish(now);
    }

    /// A client is connected: the end of its previous WebSocket must be ignored.
    pub fn client_connected(&mut self, sid: &str) {
        if let Some(present) = self.present.get_mut(sid) {
            present.lost_at = None;
        }
        if let Some(member) = self.state.members.get_mut(sid) {
            member.websocket_closed = false;
        }
    }

    /// A client leaves the room.
    pub fn client_left(&mut self, sid: &str, now: Instant) {
        let reason = lk::DisconnectReason::ClientInitiated;
        self.state.handle_participant(sid, FromParticipant::Left { reason }, now);
        self.finish(now);
    }

    pub(super) fn serve(&mut self, request: RoomRequest, now: Instant) {
        match request {
            RoomRequest::Join { identity, number } => self.join(&identity, number, now),
            RoomRequest::Resume { identity, sid, tracks, number } => self.resume(&identity, &sid, tracks, number, now),
            RoomRequest::Open { sid, has } => self.open(&sid, has, now),
            RoomRequest::Publish { sid, track, number } => self.publish(&sid, track, number, now),
            RoomRequest::SetMetadata { identity, metadata, number } => {
                let metadata = Some(metadata.to_string());
                let done = self.state.update_participant(&identity, None, metadata, Vec::new(), None, now);
                self.answers.push(Held::Answer(number, done.map_or(Answer::NotThere, |_| Answer::Done)));
            }
            RoomRequest::SetRoomMetadata { metadata, number } => {
                self.state.update_room_metadata(metadata.to_string());
                self.answers.push(Held::Answer(number, Answer::Done));
            }
            RoomRequest::Call { attempt, call, number } => self.call(&attempt, call, number, now),
            RoomRequest::SendMessage { sid, sequence } => {
                self.state.data_from(&sid, Channel::Reliable, &Bytes::from(reliable_message(sequence)), now);
            }
            RoomRequest::Merge { source, replica, number } => {
                let restored = self.state.merge_from(source, *replica.document, now);
                self.add_participants(restored, now);
                self.answers.push(Held::Answer(number, Answer::Done));
            }
        }
    }

    fn join(&mut self, identity: &str, number: u64, now: Instant) {
        let join = join(&self.state.room.name, identity, None);
        self.state.configure(None, now);
        let answer = match self.state.join(&join, now) {
            Ok(joined) => {
                let record = self.state.members.get(&joined.sid).map(|member| member.own.clone());
                let record = record.unwrap_or_default();
                let present =
                    Present { gate: OutputCommit::default(), record_number: 0, record, is_away: false, lost_at: None };
                self.present.insert(joined.sid.clone(), present);
                Answer::Joined { sid: joined.sid }
            }
            Err(_) => Answer::Refused,
        };
        self.answers.push(Held::Answer(number, answer));
    }

    fn resume(&mut self, identity: &str, sid: &str, tracks: Vec<String>, number: u64, now: Instant) {
        let join = join(&self.state.room.name, identity, Some(sid));
        let mut resumed = self.state.resume(&join, now);
        let mut is_rebuilt = false;
        if resumed.is_none()
            && let Some(rebuilt) = self.state.rebuild(&join, now)
        {
            is_rebuilt = true;
            self.add_participants(vec![rebuilt], now);
            resumed = self.state.resume(&join, now);
        }
        let Some((present, found)) = resumed.and_then(|found| Some((self.present.get_mut(&found.sid)?, found))) else {
            self.outputs.push(Output::Answer { number, answer: Answer::Refused, is_acknowledged: false });
            return;
        };
        present.lost_at = None;
        let last_sequence = found.response.last_message_seq;
        present.is_away = false;
        self.answers.push(Held::Answer(number, Answer::Resumed { sid: sid.to_owned(), last_sequence, is_rebuilt }));
        self.sync_tracks(sid, tracks, is_rebuilt, now);
    }

    /// A returning client sends its tracks. Those that its record lacks were published at another node, and are added.
    fn sync_tracks(&mut self, sid: &str, tracks: Vec<String>, is_rebuilt: bool, now: Instant) {
        let known = self.state.members.get(sid).map(|member| member.tracks.keys().cloned().collect::<Vec<_>>());
        let known = known.unwrap_or_default();
        let unknown = tracks.into_iter().filter(|track| !known.contains(track));
        let tracks: Vec<TrackFacts> = unknown.map(|track| self.facts(sid, track)).collect();
        if !tracks.is_empty() {
            self.record(sid, |record| record.tracks.extend(tracks.iter().map(track_record)), now);
        }
        if is_rebuilt || !tracks.is_empty() {
            self.state.handle_participant(sid, FromParticipant::Rebuilt { tracks }, now);
        }
    }

    fn open(&mut self, sid: &str, has: Option<Vec<(String, u32)>>, now: Instant) {
        self.state.handle_participant(sid, FromParticipant::Connected, now);
        if let Some(has) = has {
            let state = |(publisher_sid, last_seq)| lk::DataChannelReceiveState { publisher_sid, last_seq };
            let states = FromParticipant::ReceiveStates(has.into_iter().map(state).collect());
            self.state.handle_participant(sid, states, now);
        }
        self.state.channel_opened(sid, Channel::Reliable, now);
    }

    fn publish(&mut self, sid: &str, track: String, number: u64, now: Instant) {
        let facts = self.facts(sid, track.clone());
        if !self.present.contains_key(sid) {
            self.outputs.push(Output::Answer { number, answer: Answer::NotThere, is_acknowledged: false });
            return;
        }
        let record = track_record(&facts);
        self.state.handle_participant(sid, FromParticipant::TrackChanged(Box::new(facts)), now);
        self.record(sid, |own| own.tracks.push(record), now);
        let Some(present) = self.present.get_mut(sid) else { return };
        let answers = present.gate.push((number, Answer::Published { track })).into_iter();
        self.outputs.extend(answers.map(|(number, answer)| Output::Answer { number, answer, is_acknowledged: false }));
    }

    /// Changes a participant's record. Further responses to the client wait until the change is acknowledged.
    fn record(&mut self, sid: &str, change: impl FnOnce(&mut crate::replication::ParticipantRecord), now: Instant) {
        let replicates = self.replicator.replicates();
        let Some(present) = self.present.get_mut(sid) else { return };
        change(&mut present.record);
        present.record_number += 1;
        let (number, record) = (present.record_number, Box::new(present.record.clone()));
        if replicates {
            present.gate.wait_for(number, now);
        }
        self.state.handle_participant(sid, FromParticipant::Record { number, record }, now);
        self.answers.push(Held::Recorded { sid: sid.to_owned(), number });
    }

    fn facts(&self, sid: &str, track: String) -> TrackFacts {
        let info = lk::TrackInfo { sid: track, mime_type: Codec::Opus.mime(), ..Default::default() };
        let codecs = vec![(Codec::Opus, String::new())];
        TrackFacts { key: self.state.numbers.track(), kind: Kind::Audio, publisher_sid: sid.into(), info, codecs }
    }

    /// Adds the participants of a replica.
    pub(super) fn add_participants(&mut self, restored: Vec<Restored>, now: Instant) {
        for Restored { sid, record, .. } in restored {
            let present =
                Present { gate: OutputCommit::default(), record_number: 0, record, is_away: true, lost_at: Some(now) };
            self.present.insert(sid, present);
        }
    }
}

fn track_record(facts: &TrackFacts) -> TrackRecord {
    TrackRecord {
        info: Blob::of(&facts.info),
        request: Blob::default(),
        kind: facts.kind,
        is_announced: true,
        codecs: facts.codecs.clone(),
    }
}

/// An encoded reliable message.
pub(super) fn reliable_message(sequence: u32) -> Vec<u8> {
    let user = lk::UserPacket { payload: b"chat".to_vec(), ..Default::default() };
    let value = Some(lk::data_packet::Value::User(user));
    lk::DataPacket { sequence, value, ..Default::default() }.encode_to_vec()
}

fn join(room: &str, identity: &str, resumes: Option<&str>) -> Join {
    let video = VideoGrants { room_join: true, room: room.into(), ..Default::default() };
    Join {
        claims: Claims { sub: identity.into(), name: identity.into(), video, ..Default::default() },
        parameters: JoinParameters {
            dialect: Dialect::SinglePeer,
            client: lk::ClientInfo { protocol: 17, client_protocol: 2, ..Default::default() },
            auto_subscribe: true,
            reconnect: resumes.is_some(),
            participant_sid: resumes.unwrap_or_default().to_owned(),
            ..Default::default()
        },
        remote: ([127, 0, 0, 1], 1).into(),
        rejoins: false,
    }
}
