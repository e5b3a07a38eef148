//! Tests of a hosted room, with a real replica store as its standby.

mod large_rooms;
mod replica;
mod stages;
mod subrooms;

use crate::continuity::wire::Message;
use crate::tests::{NoSigner, join, node_metadata, now, view, websocket};
use crate::*;
use prost::Message as _;
use starling_actor_types::blob::Blob;
use starling_actor_types::calendar::Calendar;
use starling_actor_types::encoding::{decode, encode};
use starling_actor_types::ids::Numbers;
use starling_cluster_types::member::MemberId;
use starling_media_types::codec::Channel;
use starling_media_types::id::{PeerId, RoomKey};
use starling_placement::Epoch;
use starling_protocol::livekit as lk;
use std::sync::Arc;
use std::time::{Duration, Instant};

struct Host {
    room: HostedRoom,
    standby: Replicas,
    /// Messages to the standby that it has not received yet.
    in_flight: Vec<Message>,
    /// All other effects.
    effects: Vec<RoomEffect>,
    now: Instant,
    requests: u64,
}

fn member(node: &str) -> MemberId {
    node_metadata(node).member
}

fn epoch(counter: u64) -> Epoch {
    Epoch { counter, decider: member("ND_me") }
}

impl Host {
    fn new() -> Self {
        Self::from(None, now(), 7)
    }

    fn from(document: Option<Document>, now: Instant, seed: u64) -> Self {
        Self::with(document, now, seed, |_| {})
    }

    fn with(document: Option<Document>, now: Instant, seed: u64, change: impl FnOnce(&mut RoomsConfig)) -> Self {
        Self::named("room", document, Calendar { at: now, unix_ms: 1_000_000 }, seed, change)
    }

    fn named(
        name: &str,
        document: Option<Document>,
        calendar: Calendar,
        seed: u64,
        change: impl FnOnce(&mut RoomsConfig),
    ) -> Self {
        let mut config = RoomsConfig::new(Arc::new(NoSigner));
        config.room.defaults.departure_timeout_s = 100_000;
        config.room.defaults.empty_timeout_s = 100_000;
        config.webhook_urls.set(vec!["hook".into()]);
        change(&mut config);

        let now = calendar.at;
        let mut state = RoomState::new(Arc::new(config), RoomKey(1), &name.into(), Numbers::default(), calendar, seed);
        if let Some(document) = document {
            state = state.restore(document);
        }

        let room = HostedRoom::new(state, member("ND_me"), epoch(1));
        let mut host =
            Self { room, standby: Replicas::default(), in_flight: Vec::new(), effects: Vec::new(), now, requests: 0 };
        host.input(RoomInput::View(Arc::new(view(&["ND_me", "ND_standby"]))));
        host.replicate();
        host
    }

    fn input(&mut self, input: RoomInput) {
        self.room.handle(input, self.now);
        while let Some(effect) = self.room.poll_effect() {
            match effect {
                RoomEffect::Replicate { message, .. } if message.is_for_replica_store() => {
                    self.in_flight.push(*message)
                }
                RoomEffect::AwaitSession { request, id, answer, .. } => {
                    self.room.handle(RoomInput::Applied { request, id, answer }, self.now)
                }
                other => self.effects.push(other),
            }
        }
    }

    /// Delivers the messages between host and standby, in their encoding on a link.
    fn replicate(&mut self) {
        while !self.in_flight.is_empty() {
            for message in std::mem::take(&mut self.in_flight) {
                self.standby.receive(&member("ND_me"), decode(&encode(&message).unwrap()).unwrap(), self.now).unwrap();
            }
            for effect in self.standby.take_effects() {
                if let ReplicaEffect::Send { message, .. } = effect {
                    self.input(RoomInput::Replication { from: member("ND_standby"), message: Box::new(message) });
                }
            }
        }
    }

    fn request(&mut self) -> RequestId {
        self.requests += 1;
        self.requests
    }

    fn join_with(&mut self, join: Join) -> RequestId {
        let request = self.request();
        self.input(RoomInput::Join { join: Box::new(join), websocket: websocket(request) });
        request
    }

    /// Joins with an open data channel, and returns the sid.
    fn join(&mut self, identity: &str) -> String {
        self.connect(join("room", identity))
    }

    fn connect(&mut self, join: Join) -> String {
        let identity = join.claims.sub.clone();
        let request = self.join_with(join);
        self.replicate();
        let Some(RoomReply::Session(Ok(first))) = self.reply(request) else { panic!("{identity} has not joined") };
        let sid = first.joined_sid().unwrap();
        self.endpoint(&sid, FromEndpoint::ChannelOpened { channel: Channel::Reliable, peer: PeerId(request) });
        sid
    }

    fn endpoint(&mut self, sid: &str, message: FromEndpoint) {
        self.input(RoomInput::From { sid: sid.into(), message: Box::new(message) });
    }

    fn call(&mut self, call: RoomCall) -> RequestId {
        let request = self.request();
        let attempt =
            Attempt { id: format!("{:?} {request}", self.room.room().key()), epoch: None, repeats_after_ms: None };
        self.input(RoomInput::Call { request, attempt, call, is_node_full: false });
        request
    }

    fn send(&mut self, sid: &str, channel: Channel, sequence: u32, nonce: Vec<u8>) {
        let user = lk::UserPacket { nonce, ..Default::default() };
        let packet = lk::DataPacket { sequence, value: Some(lk::data_packet::Value::User(user)), ..Default::default() };
        self.input(RoomInput::Data { sid: sid.into(), channel, payload: packet.encode_to_vec().into(), credit: None });
    }

    fn pass(&mut self, time: Duration) {
        self.now += time;
        self.input(RoomInput::Timeout);
    }

    /// Removes the reply to a request from the effects.
    fn reply(&mut self, number: RequestId) -> Option<RoomReply> {
        let at =
            self.effects.iter().position(|it| matches!(it, RoomEffect::Reply { request, .. } if *request == number))?;
        if let RoomEffect::Reply { reply, .. } = self.effects.remove(at) { Some(reply) } else { None }
    }

    fn count(&self, is_wanted: impl Fn(&RoomEffect) -> bool) -> usize {
        self.effects.iter().filter(|effect| is_wanted(effect)).count()
    }
}
