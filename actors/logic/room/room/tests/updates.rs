//! Number and size of participant updates.

use super::*;
use crate::room::updates::LARGE_ROOM_PARTICIPANTS;
use crate::signal::UPDATE_BYTES_MAX;
use crate::state::updates::UPDATE_BATCH_INTERVAL;

/// Participants without tracks in a large room.
const LISTENERS: usize = 500;

fn updates(messages: &[(String, ToEndpoint)], sid: &str) -> Vec<Vec<lk::ParticipantInfo>> {
    let updates = messages.iter().filter(|(to, _)| to == sid).filter_map(|(_, message)| match message {
        ToEndpoint::Signal(Message::Update(update)) => Some(update.participants.clone()),
        _ => None,
    });
    updates.collect()
}

fn count(messages: &[(String, ToEndpoint)]) -> usize {
    messages.iter().filter(|(_, message)| matches!(message, ToEndpoint::Signal(Message::Update(_)))).count()
}

/// A large room that has sent all updates of its joins.
fn large_room(listeners: usize) -> (Room, String) {
    let mut room = Room::new();
    let first = room.join("first");
    for number in 0..listeners {
        room.join(&format!("listener {number}"));
    }
    room.pass(UPDATE_BATCH_INTERVAL);
    room.effects();
    (room, first)
}

#[test]
fn join_in_large_room_costs_each_participant_one_update() {
    let (mut room, first) = large_room(LISTENERS - 2);
    let newcomer = room.try_join("newcomer", |_| {}).unwrap();
    assert_eq!(newcomer.response.other_participants.len(), LISTENERS - 1, "the join response is complete");

    room.state.handle_endpoint(&newcomer.sid, FromEndpoint::Connected, room.now);
    let messages = room.messages();
    assert_eq!(count(&messages), 1, "only the newcomer is informed");
    assert_eq!(updates(&messages, &newcomer.sid).len(), 1);

    room.pass(UPDATE_BATCH_INTERVAL);
    let messages = room.messages();
    assert_eq!(count(&messages), LISTENERS - 1, "one for each other participant");

    let received = updates(&messages, &first);
    assert_eq!(received.len(), 1);
    assert_eq!(received[0].len(), 1, "only changed participants");
    assert_eq!((&received[0][0].sid, received[0][0].state), (&newcomer.sid, State::Active as i32));
}

#[test]
fn hundreds_of_joins_cost_each_participant_few_messages() {
    let mut room = Room::new();
    let first = room.join("first");
    let mut received = Vec::new();
    for number in 0..LISTENERS {
        room.try_join(&format!("listener {number}"), |_| {}).unwrap();
        received.extend(updates(&room.messages(), &first));
        room.pass(Duration::from_millis(10));
        received.extend(updates(&room.messages(), &first));
    }

    room.pass(UPDATE_BATCH_INTERVAL);
    received.extend(updates(&room.messages(), &first));
    assert!(received.len() <= LARGE_ROOM_PARTICIPANTS + 3, "{} messages", received.len());
    assert_eq!(received.iter().map(Vec::len).sum::<usize>(), LISTENERS, "each participant is named once");
}

#[test]
fn publisher_in_large_room_is_announced_at_once() {
    let (mut room, first) = large_room(100);
    let singer = room.try_join("singer", |_| {}).unwrap().sid;
    assert_eq!(count(&room.messages()), 0);

    let messages = room.publish(&singer, 1, Kind::Audio);
    let received = updates(&messages, &first);
    assert_eq!((received.len(), received[0].len(), received[0][0].tracks.len()), (1, 1, 1));
    assert!(received[0][0].is_publisher);

    let messages = room.handle(&singer, FromEndpoint::TrackUnpublished { track_sid: "TR_1".into() });
    assert_eq!(updates(&messages, &first).len(), 1, "the end of publishing is urgent too");
    room.pass(UPDATE_BATCH_INTERVAL);
    assert_eq!(count(&room.messages()), 0, "no update is repeated");
}

#[test]
fn short_visit_between_batches_is_sent_as_ended() {
    let (mut room, first) = large_room(100);
    let visitor = room.join("visitor");
    let witness = room.try_join("witness", |_| {}).unwrap();
    assert!(witness.response.other_participants.iter().any(|info| info.sid == visitor));

    room.handle(&visitor, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    room.pass(UPDATE_BATCH_INTERVAL);
    let messages = room.messages();
    let state = |sid: &str| {
        let received = updates(&messages, sid).concat();
        received.into_iter().filter(|info| info.sid == visitor).map(|info| info.state).collect::<Vec<_>>()
    };
    assert_eq!(state(&first), [State::Disconnected as i32]);
    assert_eq!(state(&witness.sid), [State::Disconnected as i32]);
}

#[test]
fn earlier_session_ends_before_next_of_same_identity() {
    let (mut room, first) = large_room(100);
    let old = room.state.members.sid_of(&"listener 7".into()).unwrap().to_owned();
    let new = room.try_join("listener 7", |_| {}).unwrap().sid;
    let messages = room.messages();
    assert_eq!(message_names(&messages, &old), ["leave"]);
    assert_eq!(count(&messages), 0);

    let sessions = |infos: &[lk::ParticipantInfo]| -> Vec<(String, i32)> {
        infos.iter().map(|info| (info.sid.clone(), info.state)).collect()
    };
    let expected = [(old, State::Disconnected as i32), (new.clone(), State::Joined as i32)];

    // An update of a publisher is sent at once, together with the end of its older session.
    let messages = room.publish(&new, 1, Kind::Audio);
    assert_eq!(sessions(&updates(&messages, &first)[0]), expected);
    assert_eq!(updates(&messages, &new).len(), 1);
    assert_eq!(updates(&messages, &new)[0].len(), 1, "no update about the own identity");

    // The same holds within a batch.
    let old = room.state.members.sid_of(&"listener 8".into()).unwrap().to_owned();
    let new = room.join("listener 8");
    room.pass(UPDATE_BATCH_INTERVAL);

    let messages = room.messages();
    let expected = [(old, State::Disconnected as i32), (new.clone(), State::Joined as i32)];
    assert_eq!(sessions(&updates(&messages, &first)[0]), expected);
    assert!(updates(&messages, &new).is_empty());
}

#[test]
fn oversized_batch_is_split() {
    let mut room = Room::new();
    let first = room.join("first");
    let fat = |join: &mut Join| join.claims.metadata = "m".repeat(50 * 1024);
    for number in 0..60 {
        room.try_join(&format!("fat {number}"), fat).unwrap();
    }

    room.effects();
    room.pass(UPDATE_BATCH_INTERVAL);
    let received = updates(&room.messages(), &first);
    assert!(received.len() > 1);

    for infos in received {
        assert!(infos.iter().map(prost::Message::encoded_len).sum::<usize>() <= UPDATE_BYTES_MAX);
    }
    let resumed = room.resume(&crate::tests::join("room", "first")).unwrap();
    assert!(resumed.updates.len() > 2, "updates for a resuming client are split too");
}

#[test]
fn hidden_participant_of_large_room_stays_hidden() {
    let (mut room, first) = large_room(100);
    let ghost = room.try_join("ghost", |join| join.claims.video.hidden = true).unwrap().sid;
    room.handle(&ghost, FromEndpoint::Connected);

    let visible = room.join("seen");
    let hidden = lk::ParticipantPermission { can_subscribe: true, hidden: true, ..Default::default() };
    room.state.grant(&"seen".into(), hidden, room.now);

    let received = updates(&room.messages(), &first).concat();
    assert_eq!(
        received.iter().map(|info| (&info.sid, info.state)).collect::<Vec<_>>(),
        [(&visible, State::Disconnected as i32)]
    );

    room.pass(UPDATE_BATCH_INTERVAL);
    assert_eq!(count(&room.messages()), 0);
}

#[test]
fn takeover_of_a_large_room_repeats_publishers_at_once_and_others_in_steps() {
    let (mut room, _) = large_room(100);
    let speaker = room.join("speaker");
    room.publish(&speaker, 1, Kind::Audio);
    room.pass(UPDATE_BATCH_INTERVAL);
    room.effects();

    let sids = room.state.members.select(|_| true);
    let rescued = |sid: &String| crate::ImportedSession {
        sid: sid.clone(),
        data_peer: peer(sid),
        open_channels: Vec::new(),
        is_rescued: true,
    };
    room.state.sessions_imported(sids.iter().map(rescued).collect(), room.now);

    let mut known_after = |time| {
        room.pass(time);
        let messages = room.messages();
        sids.iter().map(|sid| updates(&messages, sid).concat().len()).collect::<Vec<_>>()
    };
    assert_eq!(known_after(Duration::ZERO), vec![1; sids.len()]);

    let first = known_after(Duration::from_secs(1));
    let rest = known_after(Duration::from_secs(1));
    assert_eq!(first.iter().filter(|count| **count > 0).count(), 25);
    assert!(first.iter().zip(rest).all(|(first, rest)| first + rest == sids.len()));
}
