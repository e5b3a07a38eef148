//! Data messages between the parts.

use super::*;
use crate::continuity::reliable_message::ReliableMessageBody;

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
fn call_does_not_repeat_a_message_that_a_subroom_has_brought() {
    let mut parts = Parts::new();
    let rival = parts.root.room.room().document();
    let attempt = Attempt { id: "call".into(), epoch: None, repeats_after_ms: None };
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
fn subroom_gets_the_messages_that_were_sent_to_its_former_host() {
    let mut parts = Parts::new();
    let outdated = parts.subroom.room.room().document();
    parts.subroom.send(&parts.bob, Channel::Reliable, 1, Vec::new());
    parts.settle();
    parts.subroom = part(parts.subroom.room.room().name(), Some(outdated), parts.subroom.now, 9);
    parts.settle();
    assert_eq!(parts.subroom.room.room().document().reliable_messages.len(), 1);
}

#[test]
fn messages_from_the_outage_of_a_subroom_reach_its_clients_once() {
    for is_imported in [true, false] {
        let mut parts = Parts::new();
        parts.root.answer(announcement());
        parts.settle();

        let name = parts.subroom.room.room().name().to_owned();
        let document = parts.subroom.room.room().document();
        parts.break_link();
        parts.root.answer(announcement());
        send_with_credit(&mut parts.root, &parts.ada);
        parts.root.pass(Duration::from_secs(3));
        parts.subroom = part(&name, Some(document), parts.root.now, 10);
        parts.settle();

        if is_imported {
            let session = ImportedSession {
                sid: parts.bob.clone(),
                data_peer: PeerId(1),
                open_channels: vec![0],
                is_rescued: true,
            };
            parts.subroom.input(RoomInput::SessionsImported { sessions: vec![session], late: Vec::new() });
        } else {
            let mut resume = resuming("bob", &parts.bob);
            resume.routing.ticket = Some(parts.root.ticket(resume.clone()));
            parts.subroom.join_with(resume);
            parts.settle();
            parts.subroom.endpoint(&parts.bob, FromEndpoint::ReceiveStates(Vec::new()));
            parts
                .subroom
                .endpoint(&parts.bob, FromEndpoint::ChannelOpened { channel: Channel::Reliable, peer: PeerId(1) });
        }

        parts.settle();
        // The empty report says that the first announcement has not arrived either.
        assert_eq!(parts.subroom.deliveries(), if is_imported { 2 } else { 3 }, "{is_imported}");
    }
}

#[test]
fn participant_that_got_a_late_message_gets_the_repeated_ones_after_it() {
    let mut parts = Parts::new();
    parts.subroom.send(&parts.bob, Channel::Reliable, 1, Vec::new());
    let delayed = parts.subroom.subroom_events(&member("ND_me"));
    parts.subroom.send(&parts.bob, Channel::Reliable, 2, Vec::new());

    for host in [&mut parts.root, &mut parts.subroom] {
        host.pass(Duration::from_secs(3));
    }

    parts.root.connect(join("room", "cy"));
    delayed.into_iter().for_each(|event| parts.root.input(RoomInput::Subroom(event)));
    parts.break_link();
    parts.settle();

    let receivers = parts.root.effects.iter().filter_map(|effect| match effect {
        RoomEffect::SendData { peers, .. } => Some(peers.len()),
        _ => None,
    });
    assert_eq!(receivers.collect::<Vec<_>>(), [2, 2]);
}

#[test]
fn message_that_waited_for_a_paused_node_keeps_its_time() {
    let mut parts = Parts::new();
    send_with_credit(&mut parts.subroom, &parts.bob);
    let delayed = parts.subroom.subroom_events(&member("ND_me"));
    parts.subroom.pass(Duration::from_secs(8));
    parts.root.now += Duration::from_secs(8);
    delayed.into_iter().for_each(|event| parts.root.input(RoomInput::Subroom(event)));
    parts.pass(Duration::from_secs(2));

    let [sent, received] =
        [&parts.subroom, &parts.root].map(|host| host.room.room().document().reliable_messages[0].at_ms);
    assert!((received - sent).abs() < 100, "{sent} {received}");
}

#[test]
fn rebuilt_session_gets_the_repeated_messages_that_it_has_not_reported() {
    for knows_sender in [true, false] {
        let mut parts = Parts::new();
        for sequence in [1, 2] {
            parts.subroom.send(&parts.bob, Channel::Reliable, sequence, Vec::new());
        }

        parts.subroom.pass(Duration::from_secs(3));
        parts.root.now = parts.subroom.now;
        parts.lose_root();
        parts.root.join_with(resuming("ada", &parts.ada));

        let state = lk::DataChannelReceiveState { publisher_sid: parts.bob.clone(), last_seq: 1 };
        parts
            .root
            .endpoint(&parts.ada, FromEndpoint::ReceiveStates(knows_sender.then_some(state).into_iter().collect()));
        parts.root.endpoint(&parts.ada, FromEndpoint::ChannelOpened { channel: Channel::Reliable, peer: PeerId(1) });
        parts.settle();
        assert_eq!(parts.root.deliveries(), if knows_sender { 1 } else { 2 });
    }
}

#[test]
fn restored_subroom_drops_a_repeated_message_that_has_left_its_log() {
    for has_successor in [true, false] {
        let mut parts = Parts::new();
        parts.root.send(&parts.ada, Channel::Reliable, 1, Vec::new());
        parts.settle();

        let mut document = parts.subroom.room.room().document();
        let first = document.reliable_messages.pop_front().unwrap();
        if has_successor {
            document.sessions.remove(&parts.ada);
            document.reliable_messages.push_back(ReliableMessageBody { sequence: 2, ..(*first).clone() }.into());
        }

        parts.subroom = part(parts.subroom.room.room().name(), Some(document), parts.subroom.now, 9);
        parts.settle();
        assert!(parts.subroom.room.room().document().reliable_messages.iter().all(|message| message.sequence != 1));
    }
}
