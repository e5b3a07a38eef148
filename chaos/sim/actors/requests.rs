//! Requests of clients and of the server API to a simulated room, as inputs of its core.

use super::Replica;
use super::outputs::{Answer, Output};
use super::room::{Caller, Room};
use prost::Message as _;
use starling_actor_types::blob::Blob;
use starling_media_types::codec::{Channel, Codec, Kind};
use starling_protocol::join::{Dialect, JoinParameters};
use starling_protocol::livekit as lk;
use starling_protocol::subroom::public_name;
use starling_protocol::token::{Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{
    Attempt, FromEndpoint, Join, MergeSource, RoomCall, RoomInput, Routing, TrackFacts, TrackRecord, WebSocket,
};
use std::time::Instant;

/// A request to a room.
#[derive(Clone, Debug)]
pub(crate) enum RoomRequest {
    /// A client joins.
    Join {
        /// The participant's unique identity.
        identity: ParticipantIdentity,
        /// The way through a large room.
        routing: Box<Routing>,
        /// Number for the answer.
        number: u64,
    },
    /// A client resumes its session.
    Resume {
        /// The participant's unique identity.
        identity: ParticipantIdentity,
        /// `PA_…` of the session.
        sid: String,
        /// `TR_…` of its tracks.
        tracks: Vec<String>,
        /// The way through a large room.
        routing: Box<Routing>,
        /// Number for the answer.
        number: u64,
    },
    /// A client's data channel opened.
    Open {
        /// `PA_…` of the session.
        sid: String,
        /// The last message received from each sender, after a resume.
        has: Option<Vec<(String, u32)>>,
        /// Whether the client has a new connection.
        is_new: bool,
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
        identity: ParticipantIdentity,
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
    /// Handles a request.
    pub(crate) fn request(&mut self, request: RoomRequest, now: Instant) {
        match request {
            RoomRequest::Join { identity, routing, number } => {
                self.join(&identity, None, *routing, Caller::Join { number }, now)
            }
            RoomRequest::Resume { identity, sid, tracks, routing, number } => {
                self.join(
                    &identity,
                    Some(&sid),
                    *routing,
                    Caller::Resume { number, sid: sid.clone(), tracks, is_rebuilt: false },
                    now,
                );
            }
            RoomRequest::Open { sid, has, is_new } => self.open(&sid, has, is_new, now),
            RoomRequest::Publish { sid, track, number } => self.publish(&sid, track, number, now),
            RoomRequest::SetMetadata { identity, metadata, number } => {
                let request = lk::UpdateParticipantRequest {
                    identity: identity.into(),
                    metadata: metadata.to_string(),
                    ..Default::default()
                };
                self.change(RoomCall::UpdateParticipant(request), number, now);
            }
            RoomRequest::SetRoomMetadata { metadata, number } => self.change(
                RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest {
                    room: String::new(),
                    metadata: metadata.to_string(),
                }),
                number,
                now,
            ),
            RoomRequest::Call { attempt, call, number } => {
                let request = self.register(Caller::Call { number });
                self.core.handle(RoomInput::Call { request, attempt, call, is_node_full: false }, now);
            }
            RoomRequest::SendMessage { sid, sequence } => {
                let payload = reliable_message(sequence).into();
                self.core.handle(RoomInput::Data { sid, channel: Channel::Reliable, payload, credit: None }, now);
            }
            RoomRequest::Merge { source, replica, number } => {
                let request = self.register(Caller::Change { number });
                self.core.handle(RoomInput::Merge { request, document: replica.document, source }, now);
            }
        }

        self.perform(now);
    }

    /// A client's WebSocket closed.
    pub(crate) fn client_lost(&mut self, sid: &str, now: Instant) {
        if let Some(session) = self.sessions.get_mut(sid) {
            session.lost_at.get_or_insert(now);
            let websocket = session.websocket;
            self.send_to_room(sid, FromEndpoint::WebSocketClosed { websocket }, now);
        }
        self.perform(now);
    }

    /// A client is connected: the end of its previous WebSocket must be ignored.
    pub(crate) fn client_connected(&mut self, sid: &str, now: Instant) {
        let websocket = self.websocket(self.numbers.next());
        if let Some(session) = self.sessions.get_mut(sid) {
            session.lost_at = None;
            session.websocket = websocket.number;
            self.input(RoomInput::WebSocketAttached { sid: sid.into(), websocket }, now);
        }
    }

    /// A client leaves the room.
    pub(crate) fn client_left(&mut self, sid: &str, now: Instant) {
        self.send_to_room(sid, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated }, now);
        self.perform(now);
    }

    fn join(&mut self, identity: &str, resumes: Option<&str>, routing: Routing, caller: Caller, now: Instant) {
        let join = Box::new(join(&public_name(self.core.room().name()).into(), identity, resumes, routing));
        let number = self.register(caller);
        self.core.handle(RoomInput::Join { join, websocket: self.websocket(number) }, now);
    }

    fn websocket(&self, number: u64) -> WebSocket {
        WebSocket { number, signal_node: self.me.node_id.clone() }
    }

    fn change(&mut self, call: RoomCall, number: u64, now: Instant) {
        let attempt = Attempt { id: format!("change {number}"), epoch: None, repeats_after_ms: None };
        let request = self.register(Caller::Change { number });
        self.core.handle(RoomInput::Call { request, attempt, call, is_node_full: false }, now);
    }

    /// A returning client sends its tracks. Those that its record lacks were published at another node, and are added.
    pub(super) fn sync_tracks(&mut self, sid: &str, tracks: Vec<String>, is_rebuilt: bool, now: Instant) {
        let recorded = self.sessions.get(sid).into_iter().flat_map(|session| &session.record.tracks);
        let known: Vec<String> =
            recorded.filter_map(|track| Some(track.info.read::<lk::TrackInfo>().ok()?.sid)).collect();
        let unknown = tracks.into_iter().filter(|track| !known.contains(track));
        let tracks: Vec<TrackFacts> = unknown.map(|track| self.facts(sid, track)).collect();
        if !tracks.is_empty() {
            self.record_tracks(sid, &tracks, now);
        }
        if is_rebuilt || !tracks.is_empty() {
            self.send_to_room(sid, FromEndpoint::Rebuilt { tracks }, now);
        }
    }

    fn open(&mut self, sid: &str, has: Option<Vec<(String, u32)>>, is_new: bool, now: Instant) {
        let Some(session) = self.sessions.get_mut(sid) else { return };
        if is_new {
            session.peer = self.numbers.peer();
        }

        let peer = session.peer;
        self.send_to_room(sid, FromEndpoint::Connected, now);
        if let Some(has) = has {
            let state = |(publisher_sid, last_seq)| lk::DataChannelReceiveState { publisher_sid, last_seq };
            self.send_to_room(sid, FromEndpoint::ReceiveStates(has.into_iter().map(state).collect()), now);
        }

        self.send_to_room(sid, FromEndpoint::ChannelOpened { channel: Channel::Reliable, peer }, now);
    }

    fn publish(&mut self, sid: &str, track: String, number: u64, now: Instant) {
        let facts = self.facts(sid, track.clone());
        self.send_to_room(sid, FromEndpoint::TrackChanged(Box::new(facts.clone())), now);
        self.record_tracks(sid, &[facts], now);

        let answers = match self.sessions.get_mut(sid) {
            Some(session) => session.output_commit.push((number, Answer::Published { track })),
            None => vec![(number, Answer::NotThere)],
        };
        self.outputs.extend(answers.into_iter().map(|(number, answer)| Output::Answer {
            number,
            answer,
            is_acknowledged: false,
        }));
    }

    /// Adds tracks to a session's record. Further responses to the client wait until the change is acknowledged.
    fn record_tracks(&mut self, sid: &str, tracks: &[TrackFacts], now: Instant) {
        let Some(session) = self.sessions.get_mut(sid) else { return };
        session.record.tracks.extend(tracks.iter().map(track_record));
        session.published.extend(tracks.iter().map(|track| (track.info.sid.clone(), track.key)));
        session.record_number += 1;

        let number = session.record_number;
        let record = Box::new(session.record.clone());
        if self.core.replicates() {
            session.output_commit.wait_for(number, now);
        }
        self.send_to_room(sid, FromEndpoint::Record { number, record }, now);
    }

    fn facts(&self, sid: &str, track: String) -> TrackFacts {
        let info = lk::TrackInfo { sid: track, mime_type: Codec::Opus.mime(), ..Default::default() };
        let codecs = vec![(Codec::Opus, String::new())];
        TrackFacts { key: self.numbers.track(), kind: Kind::Audio, publisher_sid: sid.into(), info, codecs }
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
fn reliable_message(sequence: u32) -> Vec<u8> {
    let user = lk::UserPacket { payload: b"chat".to_vec(), ..Default::default() };
    let value = Some(lk::data_packet::Value::User(user));
    lk::DataPacket { sequence, value, ..Default::default() }.encode_to_vec()
}

fn join(room: &RoomName, identity: &str, resumes: Option<&str>, routing: Routing) -> Join {
    let video = VideoGrants { room_join: true, room: room.clone(), ..Default::default() };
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
        routing,
    }
}
