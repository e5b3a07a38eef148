//! Participants who wait until a host admits them.

use crate::room::tests::locks::attribute;
use crate::room::tests::*;
use starling_meeting::Caller;

const ENTRY: &str = "starling.entry";

pub(super) fn ask(room: &mut Room, identity: &str, path: &str, body: &str) -> u16 {
    let from = Caller { identity: identity.into(), ..Caller::default() };
    room.state.meeting_request(&from, &path.into(), body.as_bytes(), room.now).unwrap().status
}

/// A room with a host and a guest who waits.
fn with_guest() -> (Room, String) {
    let mut room = Room::new();
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    assert_eq!(ask(&mut room, "host", "entry/mode", r#"{"mode":"waiting"}"#), 200);
    room.effects();
    let guest = room.try_join("guest", |_| {}).unwrap();
    let info = guest.response.participant.unwrap();
    assert_eq!(info.attributes.get(ENTRY).map(String::as_str), Some("waiting"));
    assert!(guest.response.other_participants.is_empty(), "who waits sees nobody");
    (room, guest.sid)
}

#[test]
fn who_waits_has_no_permissions_and_nobody_sees_it() {
    let (mut room, guest) = with_guest();
    let to_others = room.messages().into_iter().filter(|(sid, _)| *sid != guest);
    assert_eq!(to_others.count(), 0, "the others receive nothing about it");
    let member = &room.state.members[&guest];
    assert!(!member.permission.can_subscribe && !member.permission.can_publish && member.permission.hidden);
    assert_eq!(room.state.info().num_participants, 1);
    assert_eq!(ask(&mut room, "guest", "polls/list", "{}"), 403);
}

#[test]
fn admission_gives_the_permissions_of_the_token() {
    let (mut room, guest) = with_guest();
    assert_eq!(ask(&mut room, "host", "entry/admit", r#"{"identities":["guest"]}"#), 200);
    let messages = room.messages();
    let changed = messages.iter().any(|(sid, message)| {
        *sid == guest && matches!(message, ToEndpoint::PermissionChanged(permission) if permission.can_publish)
    });
    assert!(changed, "{messages:?}");

    let member = &room.state.members[&guest];
    assert!(
        member.permission.can_subscribe && !member.permission.hidden && !member.info.attributes.contains_key(ENTRY)
    );
    assert_eq!(room.state.info().num_participants, 2);

    // The participant returns with the same token, and is not asked again.
    room.state.handle_endpoint(&guest, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated }, room.now);
    assert_eq!(room.try_join("guest", |_| {}).unwrap().response.other_participants.len(), 1);
}

#[test]
fn messages_from_before_the_admission_are_not_replayed() {
    let (mut room, guest) = with_guest();
    let host = room.state.members.sid_of(&"host".into()).unwrap().clone();
    room.send(&host, &user(1, &[]));
    ask(&mut room, "host", "entry/admit", "{}");
    room.send(&host, &user(2, &[]));
    room.open_channel(&guest, Channel::Reliable);

    for states in [vec![], vec![lk::DataChannelReceiveState { publisher_sid: host, last_seq: 0 }]] {
        room.state.handle_endpoint(&guest, FromEndpoint::ReceiveStates(states), room.now);
    }
    let sequences: Vec<u32> = room.sent().iter().map(|(_, packet)| packet.sequence).collect();
    assert_eq!(sequences, [2, 2]);
}

#[test]
fn update_participant_with_permissions_admits() {
    let (mut room, guest) = with_guest();
    let permission = lk::ParticipantPermission { can_subscribe: true, ..Default::default() };
    room.state.grant(&"guest".into(), permission, room.now);
    assert!(!room.state.members[&guest].waits && !room.state.meeting.is_waiting(&"guest".into()));
}

#[test]
fn who_waits_does_not_fill_the_room() {
    let (mut room, _) = with_guest();
    room.state.create(&lk::CreateRoomRequest { max_participants: 2, ..Default::default() }, room.now);
    room.try_join("second host", |join| join.claims.video.room_admin = true).unwrap();
    let refused = ask(&mut room, "host", "entry/admit", "{}");
    assert_eq!(refused, 413, "the room is full now");
    let error = room.try_join("third host", |join| join.claims.video.room_admin = true).unwrap_err();
    assert!(matches!(error, JoinError::RoomFull { limit: 2 }), "{error}");
}

#[test]
fn who_waits_still_waits_at_the_next_host() {
    let (room, guest) = with_guest();
    let config = Arc::clone(&room.state.config);
    let calendar = room.state.calendar;
    let document = room.state.document();
    let state = RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8).restore(document);
    assert!(state.members[&guest].waits);
    let mut next = Room { state, now: room.now };
    assert_eq!(ask(&mut next, "host", "entry/admit", "{}"), 200);
    assert!(!next.state.members[&guest].waits && next.state.members[&guest].permission.can_publish);
}

#[test]
fn a_tag_opens_a_room_with_a_waiting_room() {
    let mut room = Room::new();
    let tags = [(ENTRY.to_owned(), "locked".to_owned())].into();
    room.state.create(&lk::CreateRoomRequest { name: "room".into(), tags, ..Default::default() }, room.now);
    let guest = room.try_join("guest", |_| {}).unwrap();
    assert_eq!(guest.response.participant.unwrap().attributes.get(ENTRY).map(String::as_str), Some("locked"));
}

#[test]
fn a_cohost_has_the_rights_of_a_host_also_with_its_first_token() {
    let mut room = Room::new();
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    let bob = room.join("bob");
    assert_eq!(ask(&mut room, "bob", "entry/state", "{}"), 403);
    assert_eq!(ask(&mut room, "host", "entry/cohost", r#"{"identity":"bob"}"#), 200);

    let messages = room.messages();
    assert!(messages.iter().any(|(sid, it)| *sid == bob && matches!(it, ToEndpoint::HostGranted { .. })));
    assert_eq!(ask(&mut room, "bob", "entry/state", "{}"), 200);

    let mut claims = crate::tests::join("room", "bob").claims;
    room.state.restore_role(&mut claims, room.now);
    assert!(claims.video.room_admin);
}

#[test]
fn the_main_room_stays_open_while_everybody_is_in_breakout_rooms() {
    let mut room = Room::new();
    let host = room.try_join("host", |join| join.claims.video.room_admin = true).unwrap().sid;
    let body = r#"{"id":"1","rooms":["Red"],"places":{"host":1},"minutes":60}"#;
    assert_eq!(ask(&mut room, "host", "breakouts/open", body), 200);
    assert!(room.effects().iter().any(|effect| matches!(effect, RoomEffect::Breakout(_))));

    room.state.handle_endpoint(&host, FromEndpoint::Left { reason: DisconnectReason::Migration }, room.now);
    room.pass(Duration::from_secs(1800));
    assert!(!room.state.closed);
    assert_eq!(ask(&mut room, "host", "breakouts/close", "{}"), 200, "the host asks from the breakout room");

    room.pass(Duration::from_secs(60));
    assert!(room.state.closed, "nobody came back");
}

#[test]
fn guests_wait_for_the_first_host_and_then_for_the_mode() {
    for (mode, afterwards) in [("open", ""), ("waiting", "waiting"), ("locked", "locked")] {
        let mut room = Room::new();
        let tags =
            serde_json::json!({ ENTRY: mode, "starling.wait_for_host": "true", "starling.locks": "chat, screen" });
        room.configure(serde_json::json!({ "tags": tags }));
        room.join("early");

        let mut room = super::change_tracker::restored(&room, room.state.document());
        assert_eq!(attribute(&room, "early", ENTRY), "host");
        let host = room.try_join("host", |join| join.claims.video.room_admin = true).unwrap().sid;
        room.handle(&host, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
        room.join("late");
        assert_eq!(["early", "late"].map(|who| attribute(&room, who, ENTRY)), [afterwards; 2]);
        assert_eq!(room.infos("early")[0].permission.as_ref().unwrap().can_subscribe, mode == "open");
        assert_eq!(attribute(&room, "early", "starling.locks"), "chat,screen");
    }
}

#[test]
fn wait_for_host_has_no_effect_once_a_host_is_there() {
    let mut room = Room::new();
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    assert_eq!(ask(&mut room, "host", "entry/mode", "{}"), 400);
    assert_eq!(ask(&mut room, "host", "entry/mode", r#"{"wait_for_host":true}"#), 200);
    room.join("guest");
    assert_eq!(attribute(&room, "guest", ENTRY), "");
}

#[test]
fn claiming_to_resume_does_not_pass_the_waiting_room() {
    let mut room = Room::new();
    let mut join = crate::tests::join("room", "guest");
    join.claims.room_config = Some(serde_json::json!({ "tags": { ENTRY: "waiting", "starling.locks": "chat" } }));
    join.parameters.participant_sid = "PA_abcdefghijkl".into();
    assert_eq!(room.state.rebuild(&join, room.now), None);
    // The token of a participant who had entered before all nodes restarted.
    crate::permission::into_grants(&crate::permission::from_grants(&join.claims.video), &mut join.claims.video);
    assert_eq!(room.state.rebuild(&join, room.now), Some(()));
    assert_eq!([ENTRY, "starling.locks"].map(|name| attribute(&room, "guest", name)), ["", "chat"]);
}

fn stranded(room: &mut Room, identity: &str) -> serde_json::Value {
    let from = Caller { identity: identity.into(), ..Caller::default() };
    let reply = room.state.meeting_request(&from, &"hosts/state".into(), b"{}", room.now).unwrap();
    serde_json::from_slice::<serde_json::Value>(&reply.body.bytes()).unwrap()["stranded"].take()
}

#[test]
fn guests_are_stranded_only_while_no_host_is_there() {
    let (mut room, _) = with_guest();
    assert_eq!(ask(&mut room, "host", "locks/state", "{}"), 200);
    assert_eq!(stranded(&mut room, "guest"), 0);
    let events = |room: &mut Room| {
        room.state.finish_input(room.now);
        let packets = room.state.log.messages().iter().filter_map(|message| message.payload.read().ok());
        let texts = packets.filter_map(|packet: lk::DataPacket| match packet.value {
            Some(lk::data_packet::Value::User(user)) => String::from_utf8(user.payload).ok(),
            _ => None,
        });
        texts.filter(|text| text.contains("stranded")).collect::<Vec<_>>()
    };

    let host = room.state.members.sid_of(&"host".into()).unwrap().clone();
    room.state.handle_endpoint(&host, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated }, room.now);
    assert_eq!(stranded(&mut room, "guest"), 1);
    assert_eq!(events(&mut room), [r#"{"event":{"stranded":1},"type":"hosts"}"#]);

    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    assert_eq!(stranded(&mut room, "guest"), 0);
    assert_eq!(events(&mut room).last().unwrap(), r#"{"event":{"stranded":0},"type":"hosts"}"#);
}
