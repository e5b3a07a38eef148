//! Persons with several devices: removals, bans, roles, and their standing.

use crate::calls::wire::CallRefusal;
use crate::permission::{COHOST_ATTRIBUTE, HOST_ATTRIBUTE, LOCKS_ATTRIBUTE, MUTED_ATTRIBUTE, VIEWER_ATTRIBUTE};
use crate::room::tests::change_tracker::restored;
use crate::room::tests::entry::ask;
use crate::room::tests::locks::attribute;
use crate::room::tests::*;
use serde_json::{Value, json};
use starling_actor_types::standing::{Participation, Standing, TokenHolder};
use starling_meeting::{BANS_MAX, BreakoutEffect, Caller, REVOKED_MAX, TokenFacts};
use starling_protocol::token::VideoGrants;

/// The room's time at its start.
const START_MS: i64 = 1_000_000;

/// The join of a device such as `bob-phone`, whose account is `app:bob`. Ada is a host.
fn device(identity: &str, issued_ms: i64) -> Join {
    let user = identity.split('-').next().unwrap();
    let mut join = crate::tests::join("room", identity);
    join.claims.video = VideoGrants::of_meeting_page("room".into(), user == "ada");
    join.claims.account = format!("app:{user}");
    join.claims.issued_ms = issued_ms;
    join
}

fn open(room: &mut Room, join: Join) -> Result<String, JoinError> {
    let identity = join.claims.sub.clone();
    room.state.open_session(join, &websocket(0), room.now)?;
    room.state.finish_input(room.now);
    Ok(room.state.members.sid_of(&identity).unwrap().clone())
}

fn meeting(devices: &[&str]) -> Room {
    let mut room = Room::new();
    for identity in ["ada"].iter().chain(devices) {
        open(&mut room, device(identity, START_MS)).unwrap();
    }
    room.effects();
    room
}

fn remove(room: &mut Room, identity: &str) {
    let sid = room.state.members.sid_of(&identity.into()).unwrap().clone();
    room.state.remove(&sid, DisconnectReason::ParticipantRemoved, room.now);
}

fn standing(room: &Room, join: &Join) -> Standing {
    let body = json!(TokenHolder::of(&join.claims)).to_string();
    serde_json::from_slice(&room.state.standing(body.as_bytes()).body.bytes()).unwrap()
}

/// The reply to a participant, or without an identity to a node.
fn reply(room: &mut Room, identity: &str, path: &str, body: &str) -> Value {
    let from = Caller { identity: identity.into(), is_host: identity.is_empty(), ..Caller::default() };
    let reply = room.state.meeting_request(&from, &path.into(), body.as_bytes(), room.now).unwrap();
    serde_json::from_slice(&reply.body.bytes()).unwrap()
}

fn share_rules(main: &mut Room, breakout: &mut Room) {
    let copy = reply(main, "", "read-rules", "").to_string();
    reply(breakout, "", "inherit-rules", &copy);
}

#[test]
fn removal_ends_all_devices_and_their_tokens_for_good() {
    let mut room = meeting(&["bob-laptop"]);
    // The node that has issued this token is a minute ahead.
    let ahead = device("bob-phone", START_MS + 60_000);
    open(&mut room, ahead.clone()).unwrap();
    remove(&mut room, "bob-laptop");
    assert!(room.infos("bob-phone").is_empty());

    let mut room = restored(&room, room.state.document());
    let later = device("bob-phone", START_MS + 60_001);
    assert_eq!(standing(&room, &later).participation, Participation::Left);

    open(&mut room, later.clone()).unwrap();
    assert_eq!(standing(&room, &later).participation, Participation::Present);

    for mut old in [ahead, device("bob-unused", START_MS)] {
        assert_eq!(standing(&room, &old).participation, Participation::Removed);
        assert_eq!(room.state.validate(&old), Err(JoinError::TokenRevoked));
        old.parameters.reconnect = true;
        assert_eq!(room.state.route_join(&mut old, room.now).err(), Some(JoinError::TokenRevoked));
    }
}

#[test]
fn token_of_an_application_stays_valid_after_a_removal() {
    let mut room = meeting(&[]);
    room.join("bob");
    remove(&mut room, "bob");
    assert!(room.try_join("bob", |_| {}).is_ok());
}

#[test]
fn admission_is_for_the_person_and_ends_with_a_removal() {
    let mut room = meeting(&[]);
    ask(&mut room, "ada", "entry/mode", r#"{"mode":"waiting"}"#);
    let waiting = ["bob-laptop", "bob-phone"].map(|identity| open(&mut room, device(identity, START_MS)).unwrap());
    assert_eq!(standing(&room, &device("bob-phone", START_MS)).participation, Participation::Waiting);

    ask(&mut room, "ada", "entry/admit", r#"{"identities":["bob-laptop"]}"#);
    let third = open(&mut room, device("bob-tablet", START_MS)).unwrap();
    assert!(waiting.iter().chain([&third]).all(|sid| !room.state.members[sid].waits));

    remove(&mut room, "bob-tablet");
    let mut invited = device("bob-new", START_MS + 1);
    invited.claims.video.invited = true;
    let sid = open(&mut room, invited).unwrap();
    assert!(room.state.members[&sid].waits);
}

#[test]
fn flood_of_removals_frees_neither_a_token_nor_a_ban() {
    let mut room = meeting(&["bob", "cem", "eve"]);
    remove(&mut room, "bob");
    assert_eq!(ask(&mut room, "ada", "entry/ban", r#"{"identity":"eve"}"#), 200);

    for number in 0..REVOKED_MAX + 10 {
        let token = TokenFacts { issued_ms: Some(START_MS), ..TokenFacts::default() };
        let guest = Caller { identity: format!("guest-{number}").into(), token, ..Caller::default() };
        room.state.meeting.remove(&guest, START_MS + 1_000);
    }

    assert_eq!(room.state.validate(&device("bob", START_MS)), Err(JoinError::TokenRevoked));
    assert_eq!(room.state.validate(&device("eve-new", START_MS + 2_000)), Err(JoinError::Banned));
    assert_eq!(room.state.validate(&device("cem", START_MS)), Ok(()), "participants keep their tokens");
    assert!(
        room.state.meeting.records().keys().filter(|key| key.starts_with("removals/")).count()
            <= REVOKED_MAX + BANS_MAX
    );
}

#[test]
fn cohost_token_counts_only_while_the_meeting_confirms_it() {
    let mut room = meeting(&["bob-laptop", "bob-phone"]);
    assert_eq!(ask(&mut room, "ada", "entry/cohost", r#"{"identity":"bob-laptop"}"#), 200);
    let mut refreshed = device("bob-phone", START_MS);
    refreshed.claims = room.state.members.by_identity(&"bob-phone".into()).unwrap().claims().clone();
    assert!(refreshed.claims.video.cohost && refreshed.claims.video.room_record);
    assert!(standing(&room, &refreshed).is_cohost);
    assert_eq!(attribute(&room, "bob-phone", COHOST_ATTRIBUTE), "true");
    assert_eq!(ask(&mut room, "bob-phone", "entry/ban", r#"{"identity":"ada"}"#), 403);
    assert_eq!(ask(&mut room, "bob-phone", "entry/demote", r#"{"identity":"ada"}"#), 409);

    let other_host = room.state.document();
    ask(&mut room, "ada", "locks/set", r#"{"locks":{"chat":true}}"#);
    assert_eq!(ask(&mut room, "ada", "entry/demote", r#"{"identity":"bob-phone"}"#), 200);

    let revoked = room.messages().into_iter().filter(|(_, message)| *message == ToEndpoint::HostRevoked);
    assert_eq!(revoked.count(), 2);
    assert_eq!([HOST_ATTRIBUTE, LOCKS_ATTRIBUTE].map(|name| attribute(&room, "bob-laptop", name)), ["", "chat"]);

    room.merge(other_host);
    assert!(!standing(&room, &refreshed).is_cohost);

    for mut room in [room, meeting(&[])] {
        open(&mut room, refreshed.clone()).unwrap();
        assert_eq!(ask(&mut room, "bob-phone", "entry/state", "{}"), 403);
    }
}

#[test]
fn claiming_to_resume_brings_no_role_into_the_next_meeting() {
    let mut room = Room::new();
    let mut join = device("bob", START_MS);
    crate::permission::grant_cohost(&mut join.claims.video, true);
    join.parameters.reconnect = true;
    join.parameters.participant_sid = "PA_abcdefghijkl".into();
    let sid = open(&mut room, join).unwrap();
    assert!(!room.state.members[&sid].is_host());
}

#[test]
fn locks_votes_and_stage_follow_the_person_and_hide_its_account() {
    let mut room = meeting(&["bob-laptop"]);
    ask(&mut room, "ada", "webinar/mode", r#"{"on":true}"#);
    ask(&mut room, "ada", "webinar/stage", r#"{"identity":"bob-laptop","on_stage":true}"#);
    ask(&mut room, "ada", "microphones/rule", r#"{"may_unmute":false,"identity":"bob-laptop"}"#);
    ask(&mut room, "ada", "locks/set", r#"{"locks":{"notes":true},"identity":"bob-laptop"}"#);
    ask(&mut room, "ada", "polls/create", r#"{"id":"a","question":"?","options":["a","b"]}"#);
    ask(&mut room, "ada", "questions/ask", r#"{"id":"q","text":"Why?"}"#);
    open(&mut room, device("bob-phone", START_MS)).unwrap();

    for identity in ["bob-laptop", "bob-phone"] {
        assert_eq!(ask(&mut room, identity, "polls/vote", r#"{"id":"a","choices":[0]}"#), 200);
        assert_eq!(ask(&mut room, identity, "questions/vote", r#"{"id":"q","voted":true}"#), 200);
    }

    let marks = [MUTED_ATTRIBUTE, LOCKS_ATTRIBUTE, VIEWER_ATTRIBUTE].map(|name| attribute(&room, "bob-phone", name));
    assert_eq!(marks, ["true", "notes", ""]);
    let paths = ["polls/list", "questions/list", "webinar/state", "attendance/state"];
    let seen = json!(paths.map(|path| reply(&mut room, "ada", path, "{}")));
    assert_eq!(seen[0]["polls"][0]["voters"], 1);
    assert_eq!(seen[1]["questions"][0]["votes"], 1);
    assert_eq!(seen[2]["stage"], json!(["bob-laptop", "bob-phone"]));
    assert!(!seen.to_string().contains("app:"), "{seen}");
    assert_eq!(room.state.report(room.now).unwrap().count_persons(), 2);
}

#[test]
fn lock_that_is_stored_for_an_identity_applies_to_its_device() {
    let mut room = meeting(&[]);
    room.join("bob");
    ask(&mut room, "ada", "locks/set", r#"{"locks":{"chat":true},"identity":"bob"}"#);
    open(&mut room, device("bob", START_MS)).unwrap();
    assert_eq!(attribute(&room, "bob", LOCKS_ATTRIBUTE), "chat");
}

#[test]
fn later_device_follows_its_group_and_shares_role_and_removal() {
    let mut main = meeting(&["bob-laptop"]);
    ask(&mut main, "ada", "breakouts/open", r#"{"id":"1","rooms":["Red","Blue"],"places":{"bob-laptop":2}}"#);
    let phone = device("bob-phone", START_MS);
    let sid = open(&mut main, phone.clone()).unwrap();
    main.effects();
    main.state.connected(&sid, main.now);

    let moved = BreakoutEffect::Move { identities: vec!["bob-phone".into()], from: 0, to: 2 };
    assert!(main.effects().iter().any(|effect| matches!(effect, RoomEffect::Breakout(it) if *it == moved)));
    main.state.remove(&sid, DisconnectReason::Migration, main.now);
    assert_eq!(standing(&main, &phone).participation, Participation::Present);
    assert_eq!(standing(&main, &phone).breakout_room, 2);

    let mut breakout = Room::new();
    open(&mut breakout, phone.clone()).unwrap();
    for (path, mark) in [("entry/cohost", "true"), ("entry/demote", "")] {
        assert_eq!(ask(&mut main, "ada", path, r#"{"identity":"bob-phone"}"#), 200);
        share_rules(&mut main, &mut breakout);
        assert_eq!(attribute(&breakout, "bob-phone", HOST_ATTRIBUTE), mark);
    }

    remove(&mut main, "bob-laptop");
    share_rules(&mut main, &mut breakout);
    assert!(breakout.infos("bob-phone").is_empty());
    assert_eq!(standing(&main, &phone).breakout_room, 0);
}

#[test]
fn attributes_grow_beyond_their_limit_on_no_path() {
    let large = |key: &str| [(key.to_owned(), "x".repeat(40_000))].into();
    let update = |key: &str| lk::UpdateParticipantRequest {
        identity: "bob".into(),
        attributes: large(key),
        ..Default::default()
    };

    let mut room = meeting(&["bob"]);
    for _ in 0..2 {
        room.state.update_participant(update("a"), room.now).unwrap();
    }

    let refusal = room.state.update_participant(update("b"), room.now).unwrap_err();
    assert_eq!(refusal, CallRefusal::AttributesTooLarge { bytes: 80_002, limit: 65_536 });

    let mut again = device("bob", START_MS);
    again.claims.omits_values = true;
    again.parameters.attributes = [("b".to_owned(), "x".repeat(40_000))].into();

    let too_long = Err(JoinError::ParticipantFieldTooLong { what: "attributes".into(), bytes: 80_002, limit: 65_536 });
    assert_eq!(open(&mut room, again.clone()), too_long);
    let sid = room.state.members.sid_of(&"bob".into()).unwrap().clone();
    room.state.remove(&sid, DisconnectReason::ClientInitiated, room.now);
    assert_eq!(open(&mut room, again), too_long);
}
