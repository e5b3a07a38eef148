//! Rooms and sessions restored on another node.

use super::change_tracker::restored;
use super::*;
use crate::continuity::document::{ParticipantRecord, TrackRecord};
use crate::room::join::REBUILD_AGE;
use starling_actor_types::blob::Blob;

/// Alice publishes a track that Bob is subscribed to. The record of Alice's actor matches.
fn meeting() -> (Room, String, String) {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.publish(&alice, 1, Kind::Video);
    room.handle(&alice, own(&room, &alice, &[facts(&alice, 1, Kind::Video)]));
    room.open(&alice);
    room.open(&bob);
    (room, alice, bob)
}

fn own(room: &Room, sid: &str, tracks: &[TrackFacts]) -> FromEndpoint {
    let tracks = tracks.iter().map(|facts| TrackRecord {
        info: Blob::of(&facts.info),
        request: Blob::default(),
        kind: facts.kind,
        is_announced: true,
        codecs: facts.codecs.clone(),
    });

    let record =
        ParticipantRecord { tracks: tracks.collect(), ..room.state.members[sid].session().unwrap().record.clone() };
    FromEndpoint::Record { number: 1, record: Box::new(record) }
}

pub(super) fn back(identity: &str, sid: &str) -> Join {
    let mut join = crate::tests::join("room", identity);
    join.parameters.reconnect = true;
    join.parameters.participant_sid = sid.into();
    join
}

#[test]
fn firefox_resumes_a_restored_session_only_with_its_connections() {
    let (mut room, alice, bob) = meeting();
    room.state.members.session_mut(&alice).unwrap().record.keeps_dtls_session = true;
    let mut join = back("alice", &alice);
    join.parameters.client.browser = "Firefox".into();

    let document = room.state.document();
    assert!(room.resume(&join).is_some());
    let mut room = restored(&room, document);
    assert!(room.resume(&join).is_none(), "it has to join again");
    assert!(room.state.awaits_connections(&"alice".into(), &alice) && room.state.awaits_any_connections());
    assert!(
        !room.state.awaits_connections(&"bob".into(), &alice) && !room.state.awaits_connections(&"bob".into(), &bob)
    );

    let data_peer = starling_media_types::id::PeerId(1);
    let imported = crate::ImportedSession { sid: alice, data_peer, open_channels: Vec::new(), is_rescued: false };
    room.state.sessions_imported(vec![imported], room.now);
    assert!(!room.state.awaits_any_connections());
    assert!(room.resume(&join).is_some());
}

#[test]
fn room_is_pinned_while_it_has_a_whip_session() {
    let (mut room, ..) = meeting();
    assert!(!room.state.is_pinned());
    room.try_join("obs", |join| join.parameters.client.other_sdks = crate::WHIP_CLIENT.into()).unwrap();
    let sid = room.state.members.sid_of(&"obs".into()).unwrap().clone();
    assert!(room.state.is_pinned());
    room.state.members.remove(&sid);
    assert!(!room.state.is_pinned());
}

#[test]
fn participants_who_would_notice_a_move_are_counted() {
    let (mut room, alice, bob) = meeting();
    assert_eq!(room.state.noticing_count(), 2, "an unknown SDK resumes");
    room.state.members.session_mut(&alice).unwrap().record.supports_migration = true;
    room.state.members.session_mut(&bob).unwrap().record.keeps_dtls_session = true;
    assert_eq!(room.state.noticing_count(), 1);
    let document = room.state.document();
    assert_eq!(restored(&room, document).state.noticing_count(), 1);
    room.state.members.remove(&bob);
    assert_eq!(room.state.noticing_count(), 0);
}

#[test]
fn restored_room_keeps_ids_and_sends_no_updates() {
    let (mut room, alice, bob) = meeting();
    room.state.update_room_metadata("locked".into());
    let before = room.state.document();
    let mut room = restored(&room, before.clone());
    let messages = room.messages();
    assert!(
        message_names(&messages, &alice).iter().chain(&message_names(&messages, &bob)).all(|name| *name == "subscribe"),
        "{messages:?}"
    );
    assert_eq!(message_names(&messages, &bob), ["subscribe"]);

    let after = room.state.document();
    assert_eq!(after.room, before.room);
    assert_eq!(
        after.sessions.keys().collect::<Vec<_>>(),
        [&alice, &bob].into_iter().collect::<std::collections::BTreeSet<_>>().into_iter().collect::<Vec<_>>()
    );

    assert_eq!(
        (room.state.info().num_participants, room.state.connected_count()),
        (2, 0),
        "disconnected participants count for clients"
    );

    let found = room.resume(&back("alice", &alice)).expect("the record is restored");
    assert_eq!(found.sid, alice);
    let Some(Message::Update(update)) = found.updates.first() else { panic!("participants first") };

    let own = update.participants.iter().find(|info| info.sid == alice).unwrap();
    assert_eq!(own.tracks[0].sid, "TR_1");
    assert!(room.state.members[&bob].awaits_resume() && !room.state.members[&alice].awaits_resume());

    room.resume(&back("alice", &alice)).expect("the session exists");
    assert_eq!(room.state.connected_count(), 1);
    room.join("carol");
    assert_eq!(room.state.connected_count(), 2);

    room.handle(&alice, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    assert_eq!(room.state.connected_count(), 1);
}

#[test]
fn resumed_client_gets_missed_messages_exactly_once() {
    let (mut room, alice, bob) = meeting();
    for sequence in 1..=3 {
        room.send(&alice, &user(sequence, &[]));
    }

    room.pass(Duration::from_secs(5));
    let mut room = restored(&room, room.state.document());
    assert_eq!(room.resume(&back("alice", &alice)).unwrap().response.last_message_seq, 3);

    room.open(&alice);
    room.resume(&back("bob", &bob)).unwrap();
    let states = vec![lk::DataChannelReceiveState { publisher_sid: alice.clone(), last_seq: 1 }];
    room.state.handle_endpoint(&bob, FromEndpoint::ReceiveStates(states), room.now);
    assert!(room.sent().is_empty(), "the channel is not open yet");
    assert!(room.send(&alice, &user(3, &[])).is_empty(), "the client repeats a known message");
    assert!(room.send(&alice, &user(4, &[])).is_empty());

    room.state.send_data(&user(0, &[]), Channel::Reliable, room.now);
    room.effects();
    room.open_channel(&bob, Channel::Reliable);

    let sequences = |room: &mut Room| room.sent().iter().map(|(_, packet)| packet.sequence).collect::<Vec<_>>();
    assert_eq!(sequences(&mut room), [2, 3, 4, 2]);
    assert_eq!(room.send(&alice, &user(5, &[])).len(), 1, "later messages are sent as usual");

    room.open_channel(&bob, Channel::Reliable);
    assert!(sequences(&mut room).is_empty());
}

#[test]
fn newcomer_of_restored_room_gets_only_later_messages() {
    let (mut room, alice, _) = meeting();
    room.send(&alice, &user(1, &[]));
    let mut room = restored(&room, room.state.document());
    let carol = room.join("carol");
    room.send(&alice, &user(2, &[]));
    room.open_channel(&carol, Channel::Reliable);
    let sequences: Vec<u32> = room.sent().iter().map(|(_, packet)| packet.sequence).collect();
    assert_eq!(sequences, [2]);
}

#[test]
fn restored_room_closes_when_no_client_resumes() {
    let (room, alice, bob) = meeting();
    let mut room = restored(&room, room.state.document());
    room.effects();
    let left = || FromEndpoint::Left { reason: DisconnectReason::ConnectionTimeout };
    let messages = room.handle(&alice, left());
    assert_eq!(message_names(&messages, &bob), ["unsubscribe", "update"]);
    room.handle(&bob, left());
    room.pass(Duration::from_secs(21));
    assert!(room.state.closed);
}

#[test]
fn young_room_rebuilds_unknown_session_with_its_tracks() {
    let mut room = Room::new();
    let bob = room.join("bob");
    let sid = "PA_abcdefghijkl";
    room.state.rebuild(&back("alice", sid), room.now).expect("the room is young");

    let rebuilt = room.started().remove(0);
    assert!(rebuilt.origin == crate::endpoint::message::SessionOrigin::Rebuilt && rebuilt.info.sid == sid);
    assert!(room.messages().is_empty(), "hidden until its tracks are known");

    let tracks = vec![facts(sid, 7, Kind::Video), facts(sid, 8, Kind::Audio)];
    let messages = room.handle(sid, FromEndpoint::Rebuilt { tracks });
    assert_eq!(message_names(&messages, &bob), ["update", "subscribe", "subscribe"]);
    assert!(room.resume(&back("alice", sid)).is_some());
    assert!(room.state.rebuild(&back("alice", "PA_mnopqrstuvwx"), room.now).is_none(), "the identity is taken");
    assert!(room.state.rebuild(&back("carol", sid), room.now).is_none(), "the sid is taken");
    assert!(room.state.rebuild(&back("carol", "PA_short"), room.now).is_none(), "not a valid sid");

    room.state.remove(sid, lk::DisconnectReason::ParticipantRemoved, room.now);
    assert!(room.state.rebuild(&back("alice", sid), room.now).is_none(), "the session was removed");
    let now = room.now + REBUILD_AGE;
    assert!(room.state.rebuild(&back("carol", "PA_mnopqrstuvwx"), now).is_none(), "the room is too old");
}

#[test]
fn resumed_client_learns_who_has_left_meanwhile() {
    let mut room = Room::new();
    let [alice, bob, carol] = ["alice", "bob", "carol"].map(|identity| room.join(identity));
    for sid in [&bob, &carol] {
        room.state.remove(sid, lk::DisconnectReason::ClientInitiated, room.now);
    }
    room.now += Duration::from_secs(1);
    let returned = room.join("carol");

    let mut departed = |identity, sid| {
        let updates = room.resume(&back(identity, sid)).unwrap().updates.into_iter();
        let infos =
            updates.flat_map(|it| if let Message::Update(update) = it { update.participants } else { Vec::new() });
        Vec::from_iter(infos.filter(|info| info.state() == State::Disconnected).map(|info| info.sid))
    };
    assert_eq!(departed("alice", &alice), [bob]);
    assert!(departed("carol", &returned).is_empty(), "she has joined later");
}

#[test]
fn removed_caller_that_resumes_is_not_asked_to_join_again() {
    let mut room = Room::new();
    let sid = room.join("caller");
    room.state.remove(&sid, lk::DisconnectReason::ParticipantRemoved, room.now);

    let mut join = back("caller", &sid);
    join.claims.kind = "sip".into();
    let answer = room.state.open_session(join, &websocket(0), room.now).unwrap().message();
    let Some(Message::Leave(leave)) = answer else { panic!("{answer:?}") };
    assert_eq!(leave.action(), lk::leave_request::Action::Disconnect);
}

#[test]
fn rebuilt_session_replaces_an_earlier_one_of_an_outdated_replica() {
    let (room, alice, bob) = meeting();
    let config = Arc::clone(&room.state.config);
    let calendar = Calendar { at: room.now, unix_ms: 2_000_000 };
    let mut there = RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8)
        .restore(room.state.document());
    there.rebuild(&back("alice", "PA_abcdefghijkl"), room.now).expect("no client has the earlier session");
    assert_eq!([alice.as_str(), &bob, "PA_abcdefghijkl"].map(|sid| there.members.contains(sid)), [false, true, true]);
}

#[test]
fn rebuilt_session_reports_its_tracks_after_it_has_joined() {
    for connects_first in [false, true] {
        let mut room = Room::with(|config| config.webhook_urls.set(vec!["http://receiver.invalid".into()]));
        let sid = "PA_abcdefghijkl";
        room.state.rebuild(&back("alice", sid), room.now).unwrap();

        let mut steps = [FromEndpoint::Rebuilt { tracks: vec![facts(sid, 7, Kind::Video)] }, FromEndpoint::Connected];
        steps.rotate_left(connects_first.into());
        for step in steps {
            room.handle(sid, step);
        }

        let events = room.state.room.webhooks.iter().map(|it| it.event.read::<lk::WebhookEvent>().unwrap().event);
        assert_eq!(
            events.skip_while(|it| it == "room_started").collect::<Vec<_>>(),
            ["participant_joined", "track_published"]
        );
    }
}

#[test]
fn rebuilt_session_cannot_claim_track_of_another() {
    let (mut room, alice, bob) = meeting();
    let sid = "PA_abcdefghijkl";
    room.state.rebuild(&back("carol", sid), room.now).unwrap();
    room.effects();
    let messages = room.handle(sid, FromEndpoint::Rebuilt { tracks: vec![facts(sid, 1, Kind::Video)] });
    assert_eq!(message_names(&messages, &bob), ["update"]);
    assert!(room.state.members[&alice].tracks().contains_key("TR_1") && room.state.members[sid].tracks().is_empty());
}

#[test]
fn retired_room_sends_nothing_and_closes_with_last_participant() {
    let (mut room, alice, bob) = meeting();
    room.state.retire();
    let left = || FromEndpoint::Left { reason: DisconnectReason::Migration };
    assert!(room.handle(&alice, left()).is_empty() && !room.state.closed);
    assert!(room.resume(&back("bob", &bob)).is_none());
    room.handle(&bob, left());
    assert!(room.state.closed && room.state.take_changes().is_empty());
}
