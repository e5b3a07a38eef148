//! Viewers beyond `room.listed_max`.

use super::*;
use crate::room::audience::{ACTIVE_LISTED_KEPT, ACTIVE_LISTED_MAX, UPDATE_HEAD_START};
use crate::room::tests::entry::ask;
use crate::room::updates::LARGE_ROOM_PARTICIPANTS;
use crate::state::delayed_data::DELAYED_BYTES_MAX;
use crate::state::updates::{LISTING_INTERVAL, UPDATE_BATCH_INTERVAL};

/// A room whose participants are named by their numbers, and have joined in that order.
fn room_of(listed_max: usize, people: usize) -> (Room, Vec<String>) {
    let mut room = Room::with(|config| config.room.listed_max = listed_max);
    let join = |number: usize| {
        room.now += Duration::from_millis(1);
        room.try_join(&number.to_string(), |join| join.claims.video.can_update_own_metadata = Some(true)).unwrap().sid
    };
    let sids: Vec<String> = (0..people).map(join).collect();
    room.pass(UPDATE_BATCH_INTERVAL);
    room.open(&sids[0]);
    (room, sids)
}

fn identities<'a>(infos: impl IntoIterator<Item = &'a lk::ParticipantInfo>) -> Vec<&'a str> {
    let mut identities: Vec<_> = infos.into_iter().map(|info| info.identity.as_str()).collect();
    identities.sort_unstable();
    identities
}

fn listed(room: &Room) -> Vec<&str> {
    identities(room.state.members.listed().map(|member| &member.info))
}

/// The identities in the updates to one participant; with a minus if the client is to remove them.
fn updates(messages: &[(String, ToEndpoint)], sid: &str) -> Vec<String> {
    let infos = messages.iter().filter(|(to, _)| to == sid).flat_map(|(_, message)| match message {
        ToEndpoint::Signal(Message::Update(update)) => update.participants.as_slice(),
        _ => &[],
    });
    infos
        .map(|info| format!("{}{}", if info.state() == State::Disconnected { "-" } else { "" }, info.identity))
        .collect()
}

fn say(room: &mut Room, sid: &str, packet: &lk::DataPacket) {
    room.state.data_from(sid, Channel::Reliable, &packet.encode_to_vec().into(), room.now);
}

fn raise_hand(room: &mut Room, sid: &str) {
    let request =
        lk::UpdateParticipantMetadata { attributes: [("hand".into(), "up".into())].into(), ..Default::default() };
    room.state.handle_endpoint(sid, FromEndpoint::UpdateMetadata(Box::new(request)), room.now);
}

const LEFT: FromEndpoint = FromEndpoint::Left { reason: DisconnectReason::ClientInitiated };

#[test]
fn audience_is_counted_and_reported_but_not_listed() {
    let (mut room, sids) = room_of(2, 3);
    let Joined { sid, response } = room.try_join("late", |_| {}).unwrap();
    assert_eq!(identities(&response.other_participants), ["0", "1"]);
    assert_eq!(response.room.unwrap().num_participants, 4);
    let messages = room.handle(&sid, FromEndpoint::Connected);
    assert_eq!((updates(&messages, &sid), messages.len()), (vec!["late".into()], 1));
    room.state.finish_input(room.now);
    assert_eq!(room.state.report(room.now).unwrap().participants.len(), 4);
    assert!(updates(&room.handle(&sid, LEFT), &sids[0]).is_empty());
}

#[test]
fn resuming_viewer_receives_the_listed_participants_and_itself() {
    let (mut room, _) = room_of(1, 3);
    let resumed = room.resume(&crate::tests::join("room", "2")).unwrap();
    let messages: Vec<_> = resumed.updates.into_iter().map(|it| (String::new(), ToEndpoint::Signal(it))).collect();
    assert_eq!(updates(&messages, ""), ["0", "2"]);
}

#[test]
fn hosts_cohosts_and_agents_are_listed_in_a_lecture() {
    let (mut room, sids) = room_of(0, 2);
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    room.try_join("agent", |join| join.claims.video.agent = true).unwrap();
    assert_eq!(ask(&mut room, "host", "entry/cohost", r#"{"identity":"1"}"#), 200);
    assert_eq!(listed(&room), ["1", "agent", "host"]);
    assert!(updates(&room.messages(), &sids[0]).contains(&"1".into()));
}

#[test]
fn viewer_is_listed_before_its_track_and_unlisted_off_stage() {
    let (mut room, sids) = room_of(0, LARGE_ROOM_PARTICIPANTS + 2);
    let messages = room.publish(&sids[1], 1, Kind::Video);
    assert_eq!(message_names(&messages, &sids[0]), ["update", "subscribe"]);
    let permission = Some(lk::ParticipantPermission { can_subscribe: true, ..Default::default() });
    room.state.update_participant(lk::UpdateParticipantRequest { permission, ..update("1") }, room.now).unwrap();
    let messages = room.messages();
    assert_eq!((updates(&messages, &sids[0]), updates(&messages, &sids[1])), (vec!["-1".into()], vec!["1".into()]));
    assert!(listed(&room).is_empty());
}

#[test]
fn free_place_goes_to_the_viewer_who_joined_first() {
    let (mut room, sids) = room_of(1, 4);
    room.handle(&sids[0], LEFT);
    room.state.finish_input(room.now);
    assert_eq!(updates(&room.messages(), &sids[3]), ["1"]);
    room.publish(&sids[1], 1, Kind::Audio);
    room.state.finish_input(room.now);
    assert_eq!(listed(&room), ["1", "2"], "a publisher takes no viewer's place");
}

#[test]
fn messages_follow_the_listing_of_their_sender_in_order() {
    let (mut room, sids) = room_of(0, LARGE_ROOM_PARTICIPANTS + 2);
    say(&mut room, &sids[1], &user(1, &[]));
    room.pass(Duration::ZERO);

    let effects = room.effects();
    assert!(effects.iter().all(|effect| matches!(effect, RoomEffect::To { .. })));
    assert_eq!(effects.len(), sids.len() - 1, "one update for each other participant");
    assert!(room.send(&sids[1], &user(2, &[])).is_empty());

    room.now += UPDATE_HEAD_START;
    let sent = room.send(&sids[1], &user(3, &[]));
    assert_eq!(sent.iter().map(|(_, packet)| packet.sequence).collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn resume_neither_doubles_a_waiting_message_nor_sends_it_before_the_listing() {
    let (mut room, sids) = room_of(0, LARGE_ROOM_PARTICIPANTS + 2);
    say(&mut room, &sids[1], &user(1, &[]));
    let state = lk::DataChannelReceiveState { publisher_sid: sids[1].clone(), last_seq: 0 };
    room.state.handle_endpoint(&sids[0], FromEndpoint::ReceiveStates(vec![state]), room.now);

    let receptions = |room: &mut Room| {
        let is_for_first = |effect: &&RoomEffect| matches!(effect, RoomEffect::SendData { peers, .. } if peers.contains(&peer(&sids[0])));
        room.effects().iter().filter(is_for_first).count()
    };
    assert_eq!(receptions(&mut room), 0);

    room.pass(UPDATE_HEAD_START);
    assert_eq!(receptions(&mut room), 1);
}

#[test]
fn many_senders_share_one_update_and_wait_for_a_bounded_time() {
    let (mut room, sids) = room_of(0, 100);
    say(&mut room, &sids[1], &user(1, &[]));
    room.pass(Duration::ZERO);
    room.effects();
    sids[2..].iter().for_each(|sid| say(&mut room, sid, &user(1, &[])));
    room.pass(LISTING_INTERVAL);

    let messages = room.messages();
    assert_eq!((message_names(&messages, &sids[0]), updates(&messages, &sids[0]).len()), (vec!["update"], 98));
    room.pass(UPDATE_HEAD_START);
    assert_eq!(room.sent().len(), 98);
}

#[test]
fn waiting_messages_are_bounded_and_are_sent_before_a_move() {
    let (mut room, sids) = room_of(0, LARGE_ROOM_PARTICIPANTS + 2);
    let large = lk::UserPacket { payload: vec![0; DELAYED_BYTES_MAX / 2], ..Default::default() };
    let packet = lk::DataPacket { value: Some(lk::data_packet::Value::User(large)), ..Default::default() };
    assert_eq!([(); 2].map(|()| room.send(&sids[1], &packet).len()), [0, 1]);
    room.state.flush_audience(room.now);
    let effects = room.effects();
    assert!(matches!(effects[..], [RoomEffect::To { .. }, .., RoomEffect::SendData { .. }]));
}

#[test]
fn senders_displace_idle_senders_but_no_raised_hand() {
    let (mut room, sids) = room_of(0, ACTIVE_LISTED_MAX + 3);
    raise_hand(&mut room, &sids[1]);
    for sid in &sids[2..] {
        room.now += Duration::from_millis(1);
        say(&mut room, sid, &user(1, &[]));
    }

    let last = sids.last().unwrap();
    assert!(!room.state.members[last].is_listed(), "all places are in use");
    assert_eq!(
        room.sent().last().map(|(_, packet)| &packet.participant_sid),
        Some(last),
        "its message is delivered all the same"
    );

    room.pass(ACTIVE_LISTED_KEPT);
    say(&mut room, &sids[2], &user(2, &[]));
    room.effects();
    say(&mut room, last, &user(2, &[]));
    room.pass(Duration::ZERO);
    assert_eq!(updates(&room.messages(), &sids[0]), ["-3".into(), (sids.len() - 1).to_string()]);
    assert_eq!(listed(&room).len(), ACTIVE_LISTED_MAX + 1);
    assert!(room.state.members[&sids[1]].is_listed() && room.state.is_consistent());
}

#[test]
fn hidden_sender_stays_unlisted_and_is_not_delayed() {
    let (mut room, _) = room_of(0, 1);
    let hidden = room.try_join("hidden", |join| join.claims.video.hidden = true).unwrap().sid;
    assert_eq!(room.send(&hidden, &user(1, &[])).len(), 1);
    assert!(listed(&room).is_empty());
}

#[test]
fn listing_continues_at_the_next_host() {
    let (mut room, sids) = room_of(1, 4);
    raise_hand(&mut room, &sids[2]);
    let mut next = Room::with(|config| config.room.listed_max = 1);
    next.state = next.state.restore(room.state.document());
    next.state.finish_input(next.now);
    assert_eq!(listed(&next), ["0", "2"]);
}
