//! Data between participants.

use super::*;
use crate::state::reorder_buffer::{RELAYED_WAIT, REORDER_MESSAGES_MAX, REORDER_WAIT};

#[test]
fn data_carries_true_sender_and_reaches_only_destinations() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    let carol = room.join("carol");
    for sid in [&alice, &bob, &carol] {
        room.open(sid);
    }

    let all = room.send(&alice, &user(1, &[]));
    assert_eq!(all[0].0, 2);
    assert_eq!((all[0].1.participant_sid.as_str(), all[0].1.participant_identity.as_str()), (&*alice, "alice"));

    let Some(lk::data_packet::Value::User(inner)) = &all[0].1.value else { panic!("a user packet") };
    assert_eq!(crate::legacy::sender(inner), alice);
    assert_eq!(room.send(&alice, &user(2, &["carol"]))[0].0, 1);
    assert!(room.send(&alice, &user(2, &[])).is_empty(), "the same sequence again");
}

#[test]
fn overtaken_message_is_awaited_for_limited_time() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.open(&bob);

    let sequences = |sent: Vec<(usize, lk::DataPacket)>| -> Vec<u32> {
        sent.into_iter().map(|(_, packet)| packet.sequence).collect()
    };
    assert_eq!(sequences(room.send(&alice, &user(5, &[]))), [5], "the first sequence number is unknown");
    assert!(room.send(&alice, &user(8, &[])).is_empty() && room.send(&alice, &user(7, &[])).is_empty());
    assert_eq!(sequences(room.send(&alice, &user(6, &[]))), [6, 7, 8]);
    assert!(room.send(&alice, &user(10, &[])).is_empty());

    room.pass(REORDER_WAIT);
    assert_eq!(sequences(room.sent()), [10]);
    assert!(room.send(&alice, &user(9, &[])).is_empty(), "receivers would drop a late message");

    let many = 12..12 + REORDER_MESSAGES_MAX as u32;
    let sent: Vec<u32> = many.clone().flat_map(|sequence| sequences(room.send(&alice, &user(sequence, &[])))).collect();
    assert_eq!(sent, many.collect::<Vec<_>>(), "a full buffer does not wait");
    assert!(room.send(&alice, &user(1_000, &[])).is_empty());

    room.state.remove(&alice, DisconnectReason::ClientInitiated, room.now);
    assert_eq!(sequences(room.sent()), [1_000], "leaving flushes the buffer");
}

#[test]
fn message_that_a_busy_former_host_relays_is_awaited() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.open(&bob);
    room.send(&alice, &user(1, &[]));

    let session = crate::ImportedSession {
        sid: alice.clone(),
        data_peer: PeerId(99),
        open_channels: Vec::new(),
        is_rescued: false,
    };
    room.state.sessions_imported(vec![session], room.now);

    assert!(room.send(&alice, &user(3, &[])).is_empty());
    room.pass(Duration::from_secs(2));
    let sent = room.send(&alice, &user(2, &[]));
    assert_eq!(sent.iter().map(|(_, packet)| packet.sequence).collect::<Vec<_>>(), [2, 3]);
    assert!(room.send(&alice, &user(5, &[])).is_empty());

    room.pass(RELAYED_WAIT);
    assert_eq!(room.sent().len(), 1, "a lost message holds the others back no longer");
}

#[test]
fn resumed_client_does_not_overtake_its_messages_at_the_former_host() {
    let mut room = Room::new();
    let alice = room.join("alice");
    room.send(&alice, &user(1, &[]));

    let config = Arc::clone(&room.state.config);
    let calendar = room.state.calendar;
    room.state = RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8)
        .arrive(room.state.document());
    room.send(&alice, &user(3, &[]));
    room.pass(Duration::from_secs(2));
    room.send(&alice, &user(2, &[]));
    assert_eq!(room.state.log.messages().iter().map(|it| it.sequence).collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn data_without_permission_and_garbage_are_dropped() {
    let mut room = Room::new();
    let bob = room.join("bob");
    room.open(&bob);

    let mute = room.try_join("mute", |join| join.claims.video.can_publish_data = Some(false)).unwrap().sid;
    let alice = room.join("alice");
    assert!(room.send(&mute, &user(1, &[])).is_empty());

    let metrics = lk::DataPacket {
        value: Some(lk::data_packet::Value::Metrics(lk::MetricsBatch::default())),
        ..Default::default()
    };
    assert!(room.send(&alice, &metrics).is_empty());

    let observer = room.try_join("observer", |join| join.claims.video.can_subscribe_metrics = Some(true)).unwrap().sid;
    room.effects();
    room.open(&observer);
    assert_eq!(room.send(&alice, &metrics).len(), 1, "only the observer may receive metrics");

    let transcription = lk::DataPacket {
        value: Some(lk::data_packet::Value::Transcription(lk::Transcription::default())),
        ..Default::default()
    };
    assert!(room.send(&alice, &transcription).is_empty(), "only agents transcribe");

    room.state.data_from(&alice, Channel::Reliable, &Bytes::from_static(&[255; 40]), room.now);
    assert!(room.sent().is_empty());
}

#[test]
fn messages_of_a_hidden_participant_have_no_identity() {
    let mut room = Room::new();
    let bob = room.join("bob");
    room.open(&bob);
    let hidden = room.try_join("hidden", |join| join.claims.video.hidden = true).unwrap().sid;
    let sent = room.send(&hidden, &user(1, &[]));
    assert_eq!(sent[0].1.participant_identity, "");
}

#[test]
fn repeated_nonce_is_dropped() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.open(&bob);

    let mut packet = user(0, &[]);
    if let Some(lk::data_packet::Value::User(user)) = &mut packet.value {
        user.nonce = vec![1; 16];
    }
    assert_eq!(room.send(&alice, &packet).len(), 1);
    assert!(room.send(&alice, &packet).is_empty());
}

#[test]
fn joining_client_gets_the_reliable_messages_since_its_join() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.send(&alice, &user(1, &[]));
    room.pass(Duration::from_secs(3));
    room.send(&alice, &user(2, &[]));
    room.send(&alice, &user(3, &[]));
    room.open_channel(&bob, Channel::Reliable);

    let sequences: Vec<u32> = room.sent().iter().map(|(_, packet)| packet.sequence).collect();
    assert_eq!(sequences, [1, 2, 3]);
    let states = vec![lk::DataChannelReceiveState { publisher_sid: alice.clone(), last_seq: 2 }];
    room.state.handle_endpoint(&bob, FromEndpoint::ReceiveStates(states), room.now);

    let sequences: Vec<u32> = room.sent().iter().map(|(_, packet)| packet.sequence).collect();
    assert_eq!(sequences, [3]);
    assert_eq!(room.resume(&crate::tests::join("room", "alice")).unwrap().response.last_message_seq, 3);
}
