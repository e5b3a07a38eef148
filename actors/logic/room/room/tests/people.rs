//! The search for participants.

use crate::room::tests::entry::ask;
use crate::room::tests::*;
use serde_json::{Value, json};
use starling_meeting::Caller;

const SEARCH: &str = "people/search";

fn search(room: &mut Room, identity: &str, body: &Value) -> Value {
    let from = Caller { identity: identity.into(), ..Caller::default() };
    let reply = room.state.meeting_request(&from, &SEARCH.into(), body.to_string().as_bytes(), room.now).unwrap();
    serde_json::from_slice(&reply.body.bytes()).unwrap()
}

fn identities(found: &Value) -> Vec<&str> {
    found["people"].as_array().unwrap().iter().map(|person| person["identity"].as_str().unwrap()).collect()
}

/// A host, one listed viewer, two in the audience, one hidden participant and one who waits.
fn lecture() -> Room {
    let mut room = Room::with(|config| config.room.listed_max = 1);
    room.try_join("host", |join| {
        join.claims.video.room_admin = true;
        join.claims.name = "Host".into();
    })
    .unwrap();

    for (identity, name) in [("listed", "Zoë"), ("b", "Émile B"), ("a", "émile A")] {
        room.try_join(identity, |join| join.claims.name = name.into()).unwrap();
    }

    room.try_join("hidden", |join| join.claims.video.hidden = true).unwrap();
    assert_eq!(ask(&mut room, "host", "entry/mode", r#"{"mode":"waiting"}"#), 200);
    room.try_join("waits", |_| {}).unwrap();
    room
}

#[test]
fn host_finds_the_audience_but_no_hidden_or_waiting_people() {
    let mut room = lecture();
    let all = search(&mut room, "host", &json!({}));
    assert_eq!(identities(&all), ["a", "b", "host", "listed"]);
    assert_eq!((&all["total"], &all["audience"]), (&json!(4), &json!(2)));
    assert_eq!(identities(&search(&mut room, "host", &json!({ "only_audience": true }))), ["a", "b"]);
    let second = search(&mut room, "host", &json!({ "text": " ÉMI ", "offset": 1, "limit": 1 }));
    assert_eq!((identities(&second), &second["matches"]), (vec!["b"], &json!(2)));
}

#[test]
fn guest_finds_listed_people_only_and_gets_the_total() {
    let all = search(&mut lecture(), "a", &json!({}));
    assert_eq!((identities(&all), &all["matches"], &all["total"]), (vec!["host", "listed"], &json!(2), &json!(4)));
}

#[test]
fn search_beyond_a_limit_or_a_role_is_refused() {
    let mut room = lecture();
    assert_eq!(ask(&mut room, "a", SEARCH, r#"{"only_audience":true}"#), 403);
    assert_eq!(ask(&mut room, "waits", SEARCH, "{}"), 403);
    assert_eq!(ask(&mut room, "host", SEARCH, r#"{"limit":51}"#), 413);
    assert_eq!(ask(&mut room, "host", SEARCH, &json!({ "text": "x".repeat(257) }).to_string()), 413);
    assert_eq!(ask(&mut room, "host", SEARCH, r#"{"text":3}"#), 400);
}

#[test]
fn names_are_found_with_and_without_their_accents() {
    let names = ["İpek Işık", "Jose\u{301}", "José", "Jürgen Straße", "Łukasz", "Nguyễn", "Zoë", "Ольга", "李"];
    let mut room = Room::new();
    for name in names {
        room.try_join(name, |_| {}).unwrap();
    }
    assert_eq!(identities(&search(&mut room, "Zoë", &json!({}))), names);

    let expected =
        [("ipek isik", 0..1), ("JOSÉ", 1..3), ("STRASSE", 3..4), ("luk", 4..5), ("nguyen", 5..6), ("zoe", 6..7)];
    for (text, found) in expected.into_iter().chain([("оль", 7..8), ("李", 8..9), ("li", 0..0)]) {
        assert_eq!(identities(&search(&mut room, "Zoë", &json!({ "text": text }))), names[found], "{text}");
    }
}
