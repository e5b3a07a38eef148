//! The way of a group's work from its breakout room to the main room.

use super::*;
use crate::{BreakoutEffect, MeetingEffect};
use starling_actor_types::encoding::encode;
use starling_protocol::livekit as lk;
use yrs::{Doc, Text as _, Transact as _};

const ROOM: &str = "class/breakout-1";
const PICTURE: &str = "FI_6b36e8a0abcdefghijkl";

fn person(identity: &str) -> Caller {
    Caller { identity: identity.into(), is_host: identity == "host", may_write: true, ..Caller::default() }
}

/// The reply, or the status of a refusal.
fn ask(meeting: &mut Meeting, identity: &str, path: &str, body: &Value) -> Value {
    let reply = meeting.handle_request(&person(identity), &path.into(), body.to_string().as_bytes(), 1_000);
    read(reply.body.as_ref()).unwrap_or(json!(reply.status))
}

fn say(room: &mut Meeting, text: &str, to: &[&str]) {
    let message = lk::ChatMessage { id: text.into(), message: text.into(), ..Default::default() };
    let packet = lk::DataPacket {
        participant_identity: "ana".into(),
        destination_identities: to.iter().map(|identity| (*identity).into()).collect(),
        value: Some(lk::data_packet::Value::ChatMessage(message)),
        ..Default::default()
    };
    room.observe(&person("ana"), &packet, 1_000);
}

/// A main room whose breakout rooms have closed, and the one that Ana has just left.
fn closed() -> (Meeting, Meeting) {
    let mut main = Meeting::default();
    let mut room = Meeting::default();
    ask(&mut main, "host", "breakouts/open", &json!({ "id": "1", "rooms": ["Red"] }));
    ask(&mut room, "", "inherit-rules", &ask(&mut main, "", "read-rules", &json!({})));
    room.enter(&person("ana"), 1_000).unwrap();

    let doc = Doc::new();
    let text = doc.get_or_insert_text("text");
    let mut transaction = doc.transact_mut();
    text.push(&mut transaction, &json!({ "id": PICTURE }).to_string());

    let update = BASE64_STANDARD.encode(transaction.encode_update_v1());
    ask(&mut room, "ana", "documents/update", &json!({ "document": "whiteboard", "update": update }));
    say(&mut room, "public", &[]);
    say(&mut room, "private", &["ben"]);
    ask(&mut main, "host", "breakouts/close", &json!({}));
    ask(&mut room, "", "inherit-rules", &ask(&mut main, "", "read-rules", &json!({})));
    room.leave(&"ana".into(), 1_000);

    (main, room)
}

fn next_copy(room: &mut Meeting) -> Option<Blob> {
    room.handle_timeout(room.next_handover_ms()?);
    std::iter::from_fn(|| room.poll_effect()).find_map(|effect| match effect {
        MeetingEffect::Breakout(BreakoutEffect::HandOver { work }) => Some(work),
        _ => None,
    })
}

fn listed(main: &mut Meeting, identity: &str) -> Value {
    ask(main, identity, "breakouts/state", &json!({}))["work"].take()
}

#[test]
fn members_and_hosts_read_the_work_after_both_hosts_have_died() {
    let (mut main, mut room) = closed();
    next_copy(&mut room).expect("a copy, which gets lost");
    let mut room = Meeting::restore(room.records().clone());
    assert!(room.has_breakouts(), "the empty room stays open");

    let reply = main.handle_request(&person(ROOM), &"keep-work".into(), next_copy(&mut room).unwrap().as_ref(), 1_000);
    room.handle_request(&person(""), &"work-kept".into(), reply.body.as_ref(), 1_000);
    assert!(!room.has_breakouts());

    let mut main = Meeting::restore(main.records().clone());
    let group = listed(&mut main, "ana")[0].take();
    assert_eq!((&group["name"], &group["parts"]), (&json!("Red"), &json!(["chat", "whiteboard"])));

    let chat = json!({ "id": group["id"], "part": "chat" });
    for identity in ["ana", "host"] {
        let messages = ask(&mut main, identity, "breakouts/work", &chat)["messages"].take();
        assert_eq!((&messages[0]["text"], &messages[1]), (&json!("public"), &Value::Null));
        assert_eq!(ask(&mut main, identity, "find-picture", &json!(PICTURE)), 1);
    }

    assert_eq!(listed(&mut main, "cem"), json!([]));
    assert_eq!(ask(&mut main, "cem", "breakouts/work", &chat), 404);
    assert_eq!(ask(&mut main, "cem", "find-picture", &json!(PICTURE)), 404);
}

#[test]
fn empty_room_stays_open_while_its_main_room_confirms_the_round() {
    let mut main = Meeting::default();
    let mut room = Meeting::default();
    ask(&mut main, "host", "breakouts/open", &json!({ "id": "1", "rooms": ["Red"] }));
    let rules = ask(&mut main, "", "read-rules", &json!({})).to_string();
    let confirm = |room: &mut Meeting, now_ms| {
        room.handle_request(&person(""), &"inherit-rules".into(), rules.as_bytes(), now_ms);
    };
    confirm(&mut room, 1_000);
    room.enter(&person("ana"), 1_000).unwrap();
    room.leave(&"ana".into(), 1_000);

    for minute in 1..=60 {
        room.handle_timeout(minute * 60_000);
        assert!(room.has_breakouts(), "minute {minute}");
        confirm(&mut room, minute * 60_000);
    }
    room.handle_timeout(room.poll_timeout().unwrap());
    assert!(!room.has_breakouts(), "the main room has gone");
}

#[test]
fn attempts_end_if_the_main_room_never_answers() {
    let (_, mut room) = closed();
    assert_eq!(std::iter::from_fn(|| next_copy(&mut room)).take(100).count(), 21);
    assert!(!room.has_breakouts());
}

#[test]
fn full_meeting_drops_the_largest_part_and_lists_it() {
    let mut main = Meeting::default();
    let keep = |main: &mut Meeting, opened_at_ms, version, bytes| {
        let parts = [("whiteboard".into(), vec![0; bytes].into())].into();
        let work = Work { round: Round { opened_at_ms, rooms: vec!["Red".into()] }, version, parts, ..Work::default() };
        main.keep_work(&ROOM.into(), &encode(&work).unwrap(), 1_000).unwrap();
    };
    keep(&mut main, 1, 2, BYTES_MAX / 3);
    keep(&mut main, 1, 1, BYTES_MAX);
    keep(&mut main, 2, 1, BYTES_MAX * 3 / 4);

    let groups = listed(&mut main, "host");
    assert_eq!((&groups[0]["dropped"], &groups[1]["dropped"]), (&json!([]), &json!(["whiteboard"])));
    (3..300).for_each(|round| keep(&mut main, round, 1, 1));
    assert_eq!(main.records().len(), 2 * GROUPS_MAX);
}
