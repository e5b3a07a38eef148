//! A root and one subroom, which exchange their messages without delay.

use super::*;
use crate::input::ImportedSession;
use starling_media_types::codec::{Codec, Kind};
use starling_media_types::credit::SenderWindow;
use starling_media_types::id::TrackKey;
use starling_media_types::measurement::SpeakerLevel;
use starling_meeting::Caller;

struct Parts {
    root: Host,
    subroom: Host,
    subroom_node: MemberId,
    /// Sids of the host of the meeting, who is in the root, and of a participant in the subroom.
    ada: String,
    bob: String,
}

fn part(name: &str, document: Option<Document>, now: Instant, seed: u64) -> Host {
    Host::named(name, document, now, seed, |config| {
        (config.room.subroom_size, config.room.listed_max, config.room.microphones_max) = (2, 2, 1);
    })
}

/// A join that finds the root's node full.
fn overflowing(identity: &str) -> Join {
    let mut join = join("room", identity);
    let full = Some(JoinError::NodeFull { what: "participants".into(), limit: 1 });
    join.routing.surroundings = Surroundings { full, has_other_nodes: true, ..Surroundings::default() };
    join
}

fn resuming(identity: &str, sid: &str) -> Join {
    let mut join = join("room", identity);
    (join.parameters.reconnect, join.parameters.participant_sid) = (true, sid.into());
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
        let source = lk::TrackSource::Microphone as i32;
        let info = lk::TrackInfo { sid: format!("TR_{key}"), source, ..Default::default() };
        let codecs = vec![(Codec::Opus, String::new())];
        let facts = TrackFacts { key: TrackKey(key), kind: Kind::Audio, publisher_sid: sid.into(), info, codecs };
        self.endpoint(sid, FromEndpoint::TrackChanged(Box::new(facts)));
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
            self.root.answer(RoomCall::Meeting { from, path: path.into(), body: body.as_bytes().to_vec().into() });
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
    let (window, value) = (SenderWindow::default(), Some(lk::data_packet::Value::User(lk::UserPacket::default())));
    let payload = lk::DataPacket { sequence: 1, value, ..Default::default() }.encode_to_vec().into();
    host.input(RoomInput::Data {
        sid: sid.into(),
        channel: Channel::Reliable,
        payload,
        credit: Some(window.take(100)),
    });
    window
}

#[test]
fn sender_waits_until_the_receivers_of_another_part_take_its_message() {
    let mut parts = Parts::new();
    let window = send_with_credit(&mut parts.root, &parts.ada);
    parts.pass(Duration::from_secs(2));
    assert_eq!((parts.subroom.deliveries(), window.is_unused()), (1, false));
    parts.subroom.effects.clear();
    parts.settle();
    assert!(window.is_unused());
}

#[test]
fn lost_link_frees_the_sender_and_its_message_arrives_once() {
    let mut parts = Parts::new();
    let window = send_with_credit(&mut parts.subroom, &parts.bob);
    assert!(!window.is_unused());
    for _ in 0..2 {
        parts.break_link();
        assert!(window.is_unused());
        parts.settle();
        assert_eq!(parts.root.deliveries(), 1);
    }
}

#[test]
fn guest_of_a_subroom_is_admitted_although_the_command_is_lost() {
    let mut parts = Parts::new();
    parts.ask_meeting("entry/mode", r#"{"mode":"waiting"}"#);
    let guest = parts.join_subroom("guest");
    assert_eq!((parts.root.info().num_participants, parts.root.updates_to(&parts.ada, "guest").len()), (2, 0));
    let (from, body) =
        (Caller { identity: "ada".into(), ..Caller::default() }, br#"{"identities":["guest"]}"#.to_vec());
    parts.root.answer(RoomCall::Meeting { from, path: "entry/admit".into(), body: body.into() });
    parts.break_link();
    parts.settle();
    let may_publish =
        |it: &ToEndpoint| matches!(it, ToEndpoint::PermissionChanged(permission) if permission.can_publish);
    assert!(parts.subroom.sent_to(&guest).iter().any(may_publish));
    assert_eq!(parts.root.info().num_participants, 3);
}

#[test]
fn frames_of_a_data_track_reach_a_subscriber_in_another_part() {
    let mut parts = Parts::new();
    let request = lk::PublishDataTrackRequest { pub_handle: 7, name: "place".into(), ..Default::default() };
    parts.subroom.endpoint(&parts.bob, FromEndpoint::PublishDataTrack(request));
    parts.root.endpoint(&parts.ada, FromEndpoint::ChannelOpened { channel: Channel::DataTrack, peer: PeerId(1) });
    parts.settle();
    let track_sid = parts.root.updates_to(&parts.ada, "bob").pop().unwrap().data_tracks.remove(0).sid;
    let updates = vec![lk::update_data_subscription::Update { track_sid, subscribe: true, options: None }];
    parts.root.endpoint(&parts.ada, FromEndpoint::UpdateDataSubscription(lk::UpdateDataSubscription { updates }));
    let Some(signal::Message::DataTrackSubscriberHandles(handles)) = parts.root.signals_to(&parts.ada).pop() else {
        panic!("no handles")
    };
    let payload = vec![0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0].into();
    parts.subroom.input(RoomInput::Data { sid: parts.bob.clone(), channel: Channel::DataTrack, payload, credit: None });
    parts.settle();
    let frames = parts.root.effects.iter().filter_map(|effect| match effect {
        RoomEffect::SendData { payload, .. } => Some(u32::from(u16::from_be_bytes([payload[2], payload[3]]))),
        _ => None,
    });
    assert_eq!(frames.collect::<Vec<_>>(), handles.sub_handles.into_keys().collect::<Vec<_>>());
    assert_eq!(parts.root.deliveries(), 1);
}

#[test]
fn free_place_of_a_viewer_goes_to_the_audience_of_a_subroom() {
    let mut parts = Parts::new();
    let viewer = parts.root.join("viewer");
    parts.settle();
    parts.join_subroom("late");
    assert_eq!(parts.root.updates_to(&parts.ada, "late"), []);
    parts.root.endpoint(&viewer, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    parts.settle();
    assert!(!parts.root.updates_to(&parts.ada, "late").is_empty());
    assert!(!parts.subroom.updates_to(&parts.bob, "late").is_empty());
}

#[test]
fn speaker_of_a_subroom_displaces_a_silent_microphone_in_all_parts() {
    let mut parts = Parts::new();
    let listener = parts.join_subroom("listener");
    parts.subroom.open_microphone(&parts.bob, 1);
    parts.pass(Duration::from_secs(6));
    parts.root.open_microphone(&parts.ada, 2);
    parts.pass(Duration::from_secs(6));
    assert_eq!(parts.subroom.was_subscribed(&listener, "TR_1"), Some(false));
    parts.subroom.input(RoomInput::Speakers(vec![SpeakerLevel { track: TrackKey(1), level: 0.5 }]));
    parts.pass(Duration::from_secs(1));
    assert_eq!(parts.subroom.was_subscribed(&listener, "TR_1"), Some(true));
    assert_eq!(parts.subroom.was_subscribed(&parts.bob, "TR_2"), Some(false));
    assert_eq!(parts.root.was_subscribed(&parts.ada, "TR_1"), Some(true));
}

#[test]
fn root_reports_the_departures_of_a_subroom_lost_with_its_standby() {
    let mut parts = Parts::new();
    parts.subroom.endpoint(&parts.bob, FromEndpoint::Connected);
    parts.settle();
    parts.break_link();
    let is_departure = |it: &RoomEffect| matches!(it, RoomEffect::Webhook(event) if event.event.read::<lk::WebhookEvent>().unwrap().event == "participant_left");
    parts.root.pass(Duration::from_secs(19));
    assert_eq!(parts.root.info().num_participants, 2);
    parts.root.pass(Duration::from_secs(2));
    let last = parts.root.updates_to(&parts.ada, "bob").pop().unwrap();
    assert_eq!(last.disconnect_reason(), lk::DisconnectReason::ConnectionTimeout);
    assert_eq!((parts.root.count(is_departure), parts.root.room.room().subrooms().len()), (1, 0));
}

#[test]
fn root_lost_with_its_standby_continues_from_a_subroom() {
    let mut parts = Parts::new();
    parts.root.answer(RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest {
        metadata: "agenda".into(),
        ..Default::default()
    }));
    parts.settle();
    let before = parts.root.info();
    parts.lose_root();
    parts.settle();
    let after = parts.root.info();
    assert_eq!((after.sid, after.metadata, after.num_participants), (before.sid, before.metadata, 1));
}

#[test]
fn root_that_lost_its_log_does_not_risk_a_repeated_call() {
    let mut parts = Parts::new();
    parts.lose_root();
    parts.settle();
    let (request, call) = (parts.root.request(), announcement());
    let attempt = Attempt { id: "call".into(), epoch: None, repeats_after_ms: Some(100) };
    parts.root.input(RoomInput::Call { request, attempt, call, is_node_full: false });
    assert!(matches!(parts.root.reply(request), Some(RoomReply::Call(HostReply::Forgotten))));
}

#[test]
fn call_does_not_repeat_a_message_that_a_subroom_has_brought() {
    let mut parts = Parts::new();
    let (rival, attempt) =
        (parts.root.room.room().document(), Attempt { id: "call".into(), epoch: None, repeats_after_ms: None });
    let call = || RoomInput::Call { request: 99, attempt: attempt.clone(), call: announcement(), is_node_full: false };
    parts.root.input(call());
    parts.settle();
    parts.root = part("room", Some(rival), parts.root.now, 9);
    parts.break_link();
    parts.settle();
    parts.root.input(call());
    parts.settle();
    assert!(matches!(parts.root.reply(99), Some(RoomReply::Call(HostReply::Answered(RoomAnswer::Done)))));
    assert_eq!(parts.root.room.room().document().reliable_messages.len(), 1);
}

#[test]
fn versions_do_not_fall_when_the_earlier_host_of_a_subroom_wins() {
    let mut parts = Parts::new();
    let state = parts.subroom.room.room();
    let standby = part(state.name(), Some(state.document()), parts.subroom.now, 9);
    let earlier = std::mem::replace(&mut parts.subroom, standby);
    parts.settle();
    parts.subroom = earlier;
    parts.break_link();
    parts.subroom.rename("bob", "Robert");
    parts.settle();
    let updates = parts.root.updates_to(&parts.ada, "bob");
    assert!(updates.is_sorted_by_key(|info| info.version), "{updates:?}");
    assert!(updates.last().is_some_and(|info| info.name == "Robert" && info.version >= 1_000), "{updates:?}");
}

#[test]
fn of_a_rebuilt_session_and_its_original_the_connected_one_stays() {
    for is_at_root in [false, true] {
        let mut parts = Parts::new();
        parts.lose_root();
        let websocket = parts.root.join_with(resuming("bob", &parts.bob));
        if !is_at_root {
            parts.root.endpoint(&parts.bob, FromEndpoint::WebSocketClosed { websocket });
        }
        parts.settle();
        let actions = [&mut parts.root, &mut parts.subroom].map(|host| {
            let sent = host.sent_to(&parts.bob).into_iter();
            sent.filter_map(|it| if let ToEndpoint::Leave { action, .. } = it { Some(action) } else { None })
                .next_back()
        });
        let resume = Some(lk::leave_request::Action::Resume);
        assert_eq!(actions, if is_at_root { [None, resume] } else { [resume, None] });
    }
}

#[test]
fn attachment_repeats_the_number_of_participants() {
    let mut parts = Parts::new();
    parts.pass(Duration::from_secs(5));
    parts.root.join("cy");
    parts.root.pass(Duration::from_secs(4));
    parts.break_link();
    parts.subroom.signals_to(&parts.bob);
    parts.settle();
    let is_current = |it: &signal::Message| matches!(it, signal::Message::RoomUpdate(lk::RoomUpdate { room: Some(room) }) if room.num_participants == 3);
    assert!(parts.subroom.signals_to(&parts.bob).iter().any(is_current));
}

#[test]
fn ticket_of_a_resume_names_the_last_host_of_the_subroom() {
    let mut parts = Parts::new();
    parts.break_link();
    assert_eq!(parts.root.ticket(resuming("bob", &parts.bob)).last_host, Some(member("ND_me")));
}

#[test]
fn tracks_of_a_moved_part_come_from_its_former_host_until_their_session_has_arrived() {
    let mut parts = Parts::new();
    parts.subroom.open_microphone(&parts.bob, 1);
    parts.settle();
    let (state, now, target) = (parts.subroom.room.room(), parts.subroom.now, member("ND_target"));
    let (config, calendar) = (Arc::new(RoomsConfig::new(Arc::new(NoSigner))), Calendar { at: now, unix_ms: 1_000_000 });
    let arrived =
        RoomState::new(config, RoomKey(2), state.name(), Numbers::default(), calendar, 9).arrive(state.document());
    parts.subroom.room = HostedRoom::new(arrived, target.clone(), epoch(2));
    parts.subroom_node = target.clone();
    let new_sources = |parts: &mut Parts| {
        parts.settle();
        [&mut parts.root, &mut parts.subroom].map(|host| {
            std::mem::take(&mut host.effects).into_iter().rev().find_map(|effect| match effect {
                RoomEffect::TrackSources(sources) => sources.get(&TrackKey(1)).cloned(),
                _ => None,
            })
        })
    };
    parts.subroom.effects.clear();
    assert_eq!(new_sources(&mut parts), [Some(member("ND_me")), None]);
    let session =
        ImportedSession { sid: parts.bob.clone(), data_peer: PeerId(1), open_channels: Vec::new(), is_rescued: false };
    parts.subroom.input(RoomInput::SessionsImported { sessions: vec![session], late: Vec::new() });
    assert_eq!(new_sources(&mut parts), [Some(target.clone()), Some(target)]);
}

#[test]
fn unknown_resume_restarts_a_subroom_that_does_not_attach() {
    let mut parts = Parts::new();
    parts.root = part("room", Some(parts.root.room.room().document()), parts.root.now, 9);
    parts.root.pass(Duration::from_secs(3));
    let mut resume = resuming("cy", "PA_cccccccccccc");
    let ticket = parts.root.ticket(resume.clone());
    parts.subroom = part(&ticket.subroom, None, parts.root.now, 10);
    resume.routing.ticket = Some(ticket);
    let request = parts.subroom.join_with(resume);
    parts.settle();
    assert!(matches!(parts.subroom.reply(request), Some(RoomReply::Session(Err(JoinError::Unavailable { .. })))));
    let request = parts.root.join_with(resuming("cy", "PA_cccccccccccc"));
    parts.settle();
    let Some(RoomReply::Session(Ok(first))) = parts.root.reply(request) else { panic!("the root still waits") };
    assert!(matches!(first.message(), Some(signal::Message::Reconnect(_))));
}

#[test]
fn resume_waits_for_subrooms_if_the_root_has_an_earlier_session() {
    let mut parts = Parts::new();
    let earlier = parts.root.join("cy");
    let outdated = parts.root.room.room().document();
    parts.root.endpoint(&earlier, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    parts.subroom.endpoint(&parts.bob, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    parts.settle();
    let mut join = join("room", "cy");
    join.routing.ticket = Some(parts.root.ticket(overflowing("cy")));
    parts.subroom.now += Duration::from_secs(1);
    let later = parts.subroom.connect(join);
    parts.root = part("room", Some(outdated), parts.subroom.now, 9);
    parts.break_link();
    let request = parts.root.join_with(resuming("cy", &later));
    parts.settle();
    assert!(matches!(parts.root.reply(request), Some(RoomReply::Subroom(ticket)) if !ticket.is_tentative));
}

#[test]
fn call_about_a_participant_with_a_ticket_is_not_refused() {
    let mut parts = Parts::new();
    let ticket = parts.root.ticket(overflowing("cy"));
    let answer = parts.root.answer(RoomCall::Participant { identity: "cy".into() });
    assert_eq!(answer, RoomAnswer::Delegated(ticket.subroom));
    let request = parts.root.call(RoomCall::MayWrite { identity: "cy".into() });
    assert!(matches!(parts.root.reply(request), Some(RoomReply::Call(HostReply::NotHere))));
    let answer = parts.root.answer(RoomCall::Participant { identity: "nobody".into() });
    assert_eq!(answer, RoomAnswer::Refused(CallRefusal::NoParticipant));
}

#[test]
fn metadata_set_after_the_loss_of_a_root_outlasts_an_attachment() {
    let mut parts = Parts::new();
    let sid = parts.root.info().sid;
    parts.lose_root();
    let request = lk::UpdateRoomMetadataRequest { metadata: "later".into(), ..Default::default() };
    parts.root.answer(RoomCall::UpdateMetadata(request));
    parts.settle();
    let info = parts.root.info();
    assert_eq!((info.sid, info.metadata.as_str()), (sid, "later"));
}

#[test]
fn subroom_gets_the_messages_that_were_sent_to_its_former_host() {
    let mut parts = Parts::new();
    let outdated = parts.subroom.room.room().document();
    parts.subroom.send(&parts.bob, Channel::Reliable, 1, Vec::new());
    parts.settle();
    parts.subroom = part(parts.subroom.room.room().name(), Some(outdated), parts.subroom.now, 9);
    parts.settle();
    assert_eq!(parts.subroom.room.room().document().reliable_messages.len(), 1);
}
