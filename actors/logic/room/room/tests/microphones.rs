//! Participants that hosts keep muted.

use crate::permission::MUTED_ATTRIBUTE;
use crate::room::tests::entry::ask;
use crate::room::tests::*;

const RULE: &str = "microphones/rule";

fn muted(room: &Room) -> Vec<&str> {
    let infos = room.state.members.participants().map(|member| &member.info);
    let marked = infos.filter(|info| info.attributes.contains_key(MUTED_ATTRIBUTE));
    let mut identities: Vec<_> = marked.map(|info| info.identity.as_str()).collect();
    identities.sort_unstable();
    identities
}

fn muted_room() -> Room {
    let mut room = Room::new();
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    room.join("bob");
    assert_eq!(ask(&mut room, "host", RULE, r#"{"may_unmute":false}"#), 200);
    room.join("cem");
    room
}

#[test]
fn the_rule_applies_to_late_joiners_but_not_to_hosts() {
    let mut room = muted_room();
    assert_eq!(muted(&room), ["bob", "cem"]);
    ask(&mut room, "host", "entry/cohost", r#"{"identity":"bob"}"#);
    assert_eq!(muted(&room), ["cem"]);
}

#[test]
fn an_exception_outlives_a_rejoin_and_ends_with_the_next_rule() {
    let mut room = muted_room();
    ask(&mut room, "host", RULE, r#"{"may_unmute":true,"identity":"bob"}"#);
    room.join("bob");
    assert_eq!(muted(&room), ["cem"]);
    ask(&mut room, "host", RULE, r#"{"may_unmute":false}"#);
    assert_eq!(muted(&room), ["bob", "cem"]);
}

#[test]
fn refused_requests_change_nothing() {
    let mut room = muted_room();
    assert_eq!(ask(&mut room, "bob", RULE, r#"{"may_unmute":true}"#), 403);
    assert_eq!(ask(&mut room, "host", RULE, "{}"), 400);
    assert_eq!(ask(&mut room, "host", RULE, r#"{"may_unmute":true,"identity":"dan"}"#), 404);
    assert_eq!(ask(&mut room, "host", RULE, r#"{"may_unmute":false,"identity":"host"}"#), 409);
    assert_eq!(muted(&room), ["bob", "cem"]);
}
