//! Tests of the room's decisions by their effects.

mod agents;
mod attendance;
mod audience;
mod captions;
mod change_tracker;
mod data;
mod data_tracks;
mod encryption;
mod entry;
mod files;
mod forward;
mod idle_microphones;
mod limits;
mod live;
mod locks;
mod meeting;
mod merge;
mod microphones;
mod omitted_values;
mod people;
mod persons;
mod privacy;
mod quality;
mod recording;
mod recovery;
mod replay;
mod restore;
mod roster;
mod server_api;
mod subscription;
mod updates;
mod webhooks;
mod webinar;

use super::RoomState;
use crate::client::Join;
use crate::config::RoomsConfig;
use crate::continuity::document::Document;
use crate::effect::RoomEffect;
use crate::endpoint::message::{FromEndpoint, SessionStart, ToEndpoint};
use crate::error::JoinError;
use crate::signal::Message;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::tests::{NoSigner, websocket};
use crate::track::TrackFacts;
use bytes::Bytes;
use prost::Message as _;
use starling_actor_types::calendar::Calendar;
use starling_actor_types::ids::Numbers;
use starling_media_types::codec::{Channel, Codec, Kind};
use starling_media_types::id::{PeerId, RoomKey, TrackKey};
use starling_media_types::measurement::SpeakerLevel;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::participant_info::State;
use starling_protocol::token::Claims;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A room with virtual time.
struct Room {
    state: RoomState,
    now: Instant,
}

impl Room {
    fn new() -> Self {
        Self::with(|_| {})
    }

    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn with(change: impl FnOnce(&mut RoomsConfig)) -> Self {
        let now = Instant::now();
        let mut config = RoomsConfig::new(Arc::new(NoSigner));
        change(&mut config);
        let calendar = Calendar { at: now, unix_ms: 1_000_000 };
        let mut state = RoomState::new(Arc::new(config), RoomKey(1), &"room".into(), Numbers::default(), calendar, 7);
        state.room.start_is_unreported = false;
        Self { state, now }
    }

    fn try_join(&mut self, identity: &str, change: impl FnOnce(&mut Join)) -> Result<Joined, JoinError> {
        let mut join = crate::tests::join("room", identity);
        change(&mut join);
        let Some(Message::Join(response)) = self.state.join(&join, &websocket(0), self.now)?.message() else {
            panic!("no join")
        };
        self.started();
        Ok(Joined { sid: response.participant.clone().unwrap().sid, response })
    }

    /// Applies the room settings of the first token.
    fn configure(&mut self, settings: serde_json::Value) {
        self.state.configure(&Claims { room_config: Some(settings), ..Claims::default() }, self.now);
    }

    fn resume(&mut self, join: &Join) -> Option<Resumed> {
        let Some(Message::Reconnect(response)) = self.state.resume(join, &websocket(0), self.now)?.message() else {
            panic!("no resume")
        };
        let Some(RoomEffect::ResumeSession { sid, resume, .. }) = self.state.effects.pop_back() else {
            panic!("no effect")
        };

        Some(Resumed {
            sid,
            response,
            updates: resume.updates.iter().map(|update| update.message().unwrap()).collect(),
        })
    }

    /// Merges a document, and returns the sessions that start.
    fn merge(&mut self, document: Document) -> Vec<SessionStart> {
        self.started();
        self.state.merge(document, self.now);
        self.started()
    }

    /// Removes the effects that start sessions.
    fn started(&mut self) -> Vec<SessionStart> {
        let mut started = Vec::new();
        for effect in std::mem::take(&mut self.state.effects) {
            match effect {
                RoomEffect::StartSession(start) => started.push(*start),
                other => self.state.effects.push_back(other),
            }
        }
        started
    }

    fn infos(&self, identity: &str) -> Vec<lk::ParticipantInfo> {
        self.state.members.by_identity(&identity.into()).map(|member| member.info.clone()).into_iter().collect()
    }

    fn open_channel(&mut self, sid: &str, channel: Channel) {
        self.state.channel_opened(sid, channel, peer(sid), self.now);
    }

    /// Adds a participant and discards the effects.
    fn join(&mut self, identity: &str) -> String {
        let sid = self.try_join(identity, |_| {}).unwrap().sid;
        self.effects();
        sid
    }

    fn handle(&mut self, sid: &str, message: FromEndpoint) -> Vec<(String, ToEndpoint)> {
        self.state.handle_endpoint(sid, message, self.now);
        self.messages()
    }

    /// Takes the effects, with encoded messages decoded.
    fn effects(&mut self) -> Vec<RoomEffect> {
        let mut effects: Vec<_> = std::iter::from_fn(|| self.state.poll_effect()).collect();
        for effect in &mut effects {
            if let RoomEffect::To { message, .. } = effect
                && let ToEndpoint::Encoded(response) = &**message
            {
                **message = ToEndpoint::Signal(response.message().unwrap());
            }
        }
        effects
    }

    fn messages(&mut self) -> Vec<(String, ToEndpoint)> {
        let messages = self.effects().into_iter().filter_map(|effect| match effect {
            RoomEffect::To { sid, message } => Some((sid, *message)),
            _ => None,
        });
        messages.collect()
    }

    fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(at) = self.state.poll_timeout().filter(|at| *at <= end) {
            self.now = self.now.max(at);
            self.state.handle_timeout(self.now);
            if self.state.members.sids().is_empty() && self.state.poll_timeout().is_none() {
                break;
            }
        }
        self.now = end;
    }

    fn publish(&mut self, sid: &str, key: u64, kind: Kind) -> Vec<(String, ToEndpoint)> {
        let facts = facts(sid, key, kind);
        self.handle(sid, FromEndpoint::TrackChanged(Box::new(facts)))
    }

    fn open(&mut self, sid: &str) {
        self.open_channel(sid, Channel::Reliable);
        self.effects();
    }

    fn send(&mut self, sid: &str, packet: &lk::DataPacket) -> Vec<(usize, lk::DataPacket)> {
        self.state.data_from(sid, Channel::Reliable, &Bytes::from(packet.encode_to_vec()), self.now);
        self.sent()
    }

    /// Sent packets, each with its number of receivers.
    fn sent(&mut self) -> Vec<(usize, lk::DataPacket)> {
        let sent = self.effects().into_iter().filter_map(|effect| match effect {
            RoomEffect::SendData { peers, payload, .. } => {
                Some((peers.len(), lk::DataPacket::decode(payload).unwrap()))
            }
            _ => None,
        });
        sent.collect()
    }
}

#[derive(Debug)]
struct Joined {
    sid: String,
    response: lk::JoinResponse,
}

struct Resumed {
    sid: String,
    response: lk::ReconnectResponse,
    updates: Vec<Message>,
}

impl<S: AsRef<str>> std::ops::Index<S> for Members {
    type Output = Member;

    fn index(&self, sid: S) -> &Member {
        self.get(sid.as_ref()).unwrap()
    }
}

fn update(identity: &str) -> lk::UpdateParticipantRequest {
    lk::UpdateParticipantRequest { identity: identity.into(), ..Default::default() }
}

/// The peer of a participant's data channels.
fn peer(sid: &str) -> PeerId {
    PeerId(sid.bytes().fold(0, |hash, byte| hash.wrapping_mul(131).wrapping_add(byte.into())))
}

fn facts(publisher: &str, key: u64, kind: Kind) -> TrackFacts {
    let codec = if kind == Kind::Video { Codec::Vp8 } else { Codec::Opus };
    let info = lk::TrackInfo {
        sid: format!("TR_{key}"),
        r#type: if kind == Kind::Video { 1 } else { 0 },
        mime_type: codec.mime(),
        ..Default::default()
    };
    let codecs = vec![(codec, String::new())];
    TrackFacts { key: TrackKey(key), kind, publisher_sid: publisher.into(), info, codecs }
}

fn user(sequence: u32, to: &[&str]) -> lk::DataPacket {
    let mut user = lk::UserPacket { payload: b"hi".to_vec(), ..Default::default() };
    crate::legacy::stamp(&mut user, "PA_liar", &"liar".into());
    lk::DataPacket {
        sequence,
        participant_identity: "liar".into(),
        destination_identities: to.iter().map(|to| (*to).to_owned()).collect(),
        value: Some(lk::data_packet::Value::User(user)),
        ..Default::default()
    }
}

fn message_names(messages: &[(String, ToEndpoint)], sid: &str) -> Vec<&'static str> {
    messages
        .iter()
        .filter(|(to, _)| to == sid)
        .map(|(_, message)| match message {
            ToEndpoint::Signal(Message::Update(_)) => "update",
            ToEndpoint::Signal(Message::SubscriptionPermissionUpdate(_)) => "permission",
            ToEndpoint::Signal(Message::SubscriptionResponse(_)) => "refused",
            ToEndpoint::Signal(Message::TrackSubscribed(_)) => "track subscribed",
            ToEndpoint::Signal(Message::SpeakersChanged(_)) => "speakers",
            ToEndpoint::Signal(Message::RoomUpdate(_)) => "room",
            ToEndpoint::Signal(Message::SubscribedQualityUpdate(_)) => "quality wanted",
            ToEndpoint::Signal(Message::RequestResponse(_)) => "response",
            ToEndpoint::Signal(Message::ConnectionQuality(_)) => "connection",
            ToEndpoint::Signal(_) | ToEndpoint::Encoded(_) => "signal",
            ToEndpoint::Bundled { .. } => "bundled",
            ToEndpoint::Subscribe(_) => "subscribe",
            ToEndpoint::Unsubscribe { .. } => "unsubscribe",
            ToEndpoint::TrackChanged(_) => "changed",
            ToEndpoint::PermissionChanged(_) => "own permission",
            ToEndpoint::HostGranted { .. } => "host",
            ToEndpoint::HostRevoked => "guest",
            ToEndpoint::InfoChanged(_) => "own info",
            ToEndpoint::MuteTrack { .. } => "mute",
            ToEndpoint::Recorded { .. } => "recorded",
            ToEndpoint::ReplaceRecord(_) => "renewed",
            ToEndpoint::ClientReturning => "returning",
            ToEndpoint::ResumeElsewhere { .. } => "go to",
            ToEndpoint::MoveToRoom(_) => "move",
            ToEndpoint::Leave { .. } => "leave",
        })
        .collect()
}
