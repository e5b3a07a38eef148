//! A root and one subroom, which exchange their messages without delay.

mod failures;
mod messages;
mod participants;

use super::*;
use crate::continuity::document::TrackRecord;
use crate::input::ImportedSession;
use starling_media_types::codec::{Codec, Kind};
use starling_media_types::credit::SenderWindow;
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::SpeakerLevel;
use starling_meeting::Caller;
use std::cell::OnceCell;

struct Parts {
    root: Host,
    subroom: Host,
    subroom_node: MemberId,
    /// Sids of the host of the meeting, who is in the root, and of a participant in the subroom.
    ada: String,
    bob: String,
}

fn part(name: &str, document: Option<Document>, now: Instant, seed: u64) -> Host {
    thread_local! {
        /// The clock of all parts, so that a restored part does not go back in time.
        static CLOCK: OnceCell<Calendar> = const { OnceCell::new() };
    }

    let unix_ms = CLOCK.with(|clock| clock.get_or_init(|| Calendar { at: now, unix_ms: 1_000_000 }).unix_ms(now));
    Host::named(name, document, Calendar { at: now, unix_ms }, seed, |config| {
        config.room.subroom_size = 2;
        config.room.listed_max = 2;
        config.room.microphones_max = 1;
    })
}

/// A join that finds the root's node full.
fn overflowing(identity: &str) -> Join {
    let mut join = join("room", identity);
    let full = Some(JoinError::NodeFull { what: "participants".into(), limit: 1 });
    join.routing.surroundings = Surroundings { full, has_other_nodes: true, ..Surroundings::default() };
    join
}

fn microphone(sid: &str, key: u64) -> TrackFacts {
    let source = lk::TrackSource::Microphone as i32;
    let info = lk::TrackInfo { sid: format!("TR_{key}"), source, ..Default::default() };
    let codecs = vec![(Codec::Opus, String::new())];
    TrackFacts { key: TrackKey(key), kind: Kind::Audio, publisher_sid: sid.into(), info, codecs }
}

fn resuming(identity: &str, sid: &str) -> Join {
    let mut join = join("room", identity);
    join.parameters.reconnect = true;
    join.parameters.participant_sid = sid.into();
    join
}

impl Host {
    fn ticket(&mut self, join: Join) -> Ticket {
        let request = self.join_with(join);
        self.replicate();
        let Some(RoomReply::Subroom(ticket)) = self.reply(request) else { panic!("no ticket") };
        ticket
    }

    fn answer(&mut self, call: RoomCall) -> RoomAnswer {
        let request = self.call(call);
        self.replicate();
        let Some(RoomReply::Call(HostReply::Answered(answer))) = self.reply(request) else { panic!("no answer") };
        answer
    }

    fn info(&mut self) -> lk::Room {
        self.answer(RoomCall::Room).message().unwrap()
    }

    /// Removes the messages to a session from the effects.
    fn sent_to(&mut self, to: &str) -> Vec<ToEndpoint> {
        let sent = self.effects.extract_if(.., |it| matches!(it, RoomEffect::To { sid, .. } if sid == to));
        sent.filter_map(|it| if let RoomEffect::To { message, .. } = it { Some(*message) } else { None }).collect()
    }

    fn signals_to(&mut self, to: &str) -> Vec<signal::Message> {
        let signals = self.sent_to(to).into_iter().filter_map(|message| match message {
            ToEndpoint::Encoded(response) => response.message(),
            ToEndpoint::Signal(message) => Some(message),
            _ => None,
        });
        signals.collect()
    }

    /// The updates that a session was sent about an identity.
    fn updates_to(&mut self, to: &str, about: &str) -> Vec<lk::ParticipantInfo> {
        let updates = self.signals_to(to).into_iter().flat_map(|message| match message {
            signal::Message::Update(update) => update.participants,
            _ => Vec::new(),
        });
        updates.filter(|info| info.identity == about).collect()
    }

    fn open_microphone(&mut self, sid: &str, key: u64) {
        self.endpoint(sid, FromEndpoint::TrackChanged(Box::new(microphone(sid, key))));
    }

    /// Whether the last message to a session about a track subscribes it.
    fn was_subscribed(&mut self, to: &str, track: &str) -> Option<bool> {
        self.sent_to(to).into_iter().rev().find_map(|message| match message {
            ToEndpoint::Subscribe(facts) if facts.info.sid == track => Some(true),
            ToEndpoint::Unsubscribe { track_sid } if track_sid == track => Some(false),
            _ => None,
        })
    }

    fn rename(&mut self, identity: &str, name: &str) {
        let request =
            lk::UpdateParticipantRequest { identity: identity.into(), name: name.into(), ..Default::default() };
        assert!(self.answer(RoomCall::UpdateParticipant(request)).is_done());
    }

    fn deliveries(&self) -> usize {
        self.count(|effect| matches!(effect, RoomEffect::SendData { .. }))
    }

    /// Removes the effects for the other part, and returns the events that they cause there and here.
    fn subroom_events(&mut self, from: &MemberId) -> Vec<SubroomEvent> {
        let is_meant = |it: &mut RoomEffect| matches!(it, RoomEffect::ToPart { .. } | RoomEffect::LocateRoot { .. });
        let events = self.effects.extract_if(.., is_meant).map(|effect| match effect {
            RoomEffect::ToPart { message, .. } => SubroomEvent::Message { from: from.clone(), message },
            _ => SubroomEvent::RootLocated(Some(member("ND_me"))),
        });
        events.collect()
    }
}

impl Parts {
    fn new() -> Self {
        let mut root = part("room", None, now(), 7);
        let mut host = join("room", "ada");
        host.claims.video.room_admin = true;
        let ada = root.connect(host);
        let subroom = part(&root.ticket(overflowing("bob")).subroom, None, root.now, 8);
        let mut parts = Self { root, subroom, subroom_node: member("ND_me"), ada, bob: String::new() };
        parts.settle();
        parts.bob = parts.join_subroom("bob");
        parts
    }

    fn join_subroom(&mut self, identity: &str) -> String {
        let mut join = join("room", identity);
        join.routing.ticket = Some(self.root.ticket(overflowing(identity)));
        let sid = self.subroom.connect(join);
        self.settle();
        sid
    }

    /// Lets 100 ms pass, in which the parts exchange their messages.
    fn settle(&mut self) {
        self.pass(Duration::from_millis(100));
    }

    fn pass(&mut self, time: Duration) {
        const STEP: Duration = Duration::from_millis(10);

        for _ in 0..time.as_millis() / STEP.as_millis() {
            for host in [&mut self.root, &mut self.subroom] {
                host.pass(STEP);
                host.replicate();
            }

            let events = self.subroom.subroom_events(&self.subroom_node);
            for event in events.into_iter().chain(self.root.subroom_events(&member("ND_me"))) {
                let is_for_root =
                    matches!(&event, SubroomEvent::Message { message, .. } if message.receiver() == "room");
                if is_for_root { &mut self.root } else { &mut self.subroom }.input(RoomInput::Subroom(event));
            }
        }
    }

    /// Ends the attachment, with the messages that are on their way.
    fn break_link(&mut self) {
        for host in [&mut self.root, &mut self.subroom] {
            host.subroom_events(&member("ND_me"));
            host.input(RoomInput::SendFailed { to: member("ND_me"), failure: Failure::NoLink });
        }
    }

    /// Replaces the root by one without a document.
    fn lose_root(&mut self) {
        self.break_link();
        self.root = part("room", None, self.root.now, 9);
    }

    fn ask_meeting(&mut self, path: &str, body: &str) {
        let from = Caller { identity: "ada".into(), ..Caller::default() };
        let answer =
            self.root.answer(RoomCall::Meeting { from, method: path.into(), body: body.as_bytes().to_vec().into() });
        assert!(matches!(&answer, RoomAnswer::Meeting(reply) if reply.status == 200), "{answer:?}");
        self.settle();
    }
}

fn announcement() -> RoomCall {
    let value = Some(lk::data_packet::Value::User(lk::UserPacket::default()));
    RoomCall::SendData { packet: Blob::of(&lk::DataPacket { value, ..Default::default() }), channel: 0 }
}

/// Sends a reliable message that uses a window of its own.
fn send_with_credit(host: &mut Host, sid: &str) -> SenderWindow {
    let window = SenderWindow::default();
    let value = Some(lk::data_packet::Value::User(lk::UserPacket::default()));
    let payload = lk::DataPacket { sequence: 1, value, ..Default::default() }.encode_to_vec().into();
    host.input(RoomInput::Data {
        sid: sid.into(),
        channel: Channel::Reliable,
        payload,
        credit: Some(window.take(100)),
    });

    window
}
