//! Viewers and the stage of a webinar.

use crate::permission::{LOCKS_ATTRIBUTE, MUTED_ATTRIBUTE, VIEWER_ATTRIBUTE};
use crate::room::tests::entry::ask;
use crate::room::tests::locks::attribute;
use crate::room::tests::*;
use starling_meeting::{Caller, TagSource};

const VIEWER: [&str; 3] = ["true", "true", "screen,camera,notes,whiteboard"];
const FREE: [&str; 3] = ["", "", ""];

fn marks(room: &Room, identity: &str) -> [String; 3] {
    [VIEWER_ATTRIBUTE, MUTED_ATTRIBUTE, LOCKS_ATTRIBUTE].map(|name| attribute(room, identity, name))
}

fn stage(room: &mut Room, by: &str, identity: &str, on_stage: bool) -> u16 {
    ask(room, by, "webinar/stage", &format!(r#"{{"identity":"{identity}","on_stage":{on_stage}}}"#))
}

fn webinar() -> Room {
    let mut room = Room::new();
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    room.join("bob");
    assert_eq!(marks(&room, "bob"), FREE);
    assert_eq!(ask(&mut room, "host", "webinar/mode", r#"{"on":true}"#), 200);
    room
}

#[test]
fn everybody_but_hosts_and_encoders_is_a_viewer_until_the_end() {
    let mut room = webinar();
    room.join("late");
    room.try_join("obs", |join| join.claims.kind = "ingress".into()).unwrap();
    assert_eq!(["bob", "late", "host", "obs"].map(|identity| marks(&room, identity)), [VIEWER, VIEWER, FREE, FREE]);
    ask(&mut room, "host", "webinar/mode", r#"{"on":false}"#);
    assert_eq!(marks(&room, "bob"), FREE);
}

#[test]
fn place_on_stage_outlives_a_rejoin_and_keeps_other_locks() {
    let mut room = webinar();
    ask(&mut room, "host", "locks/set", r#"{"locks":{"chat":true}}"#);
    assert_eq!(stage(&mut room, "host", "bob", true), 200);
    ask(&mut room, "host", "webinar/mode", r#"{"on":true}"#);
    room.join("bob");
    assert_eq!(marks(&room, "bob"), ["", "", "chat"]);
    assert_eq!(stage(&mut room, "host", "bob", false), 200);
    assert_eq!(marks(&room, "bob"), ["true", "true", "chat,screen,camera,notes,whiteboard"]);
}

#[test]
fn viewer_is_freed_by_no_own_request_and_no_exception() {
    let mut room = webinar();
    assert_eq!(stage(&mut room, "bob", "bob", true), 403);
    assert_eq!(ask(&mut room, "bob", "webinar/mode", r#"{"on":false}"#), 403);
    assert_eq!(stage(&mut room, "host", "absent", true), 404);
    ask(&mut room, "host", "locks/set", r#"{"locks":{"camera":false},"identity":"bob"}"#);
    ask(&mut room, "host", "microphones/rule", r#"{"may_unmute":true,"identity":"bob"}"#);
    assert_eq!(marks(&room, "bob"), VIEWER);
}

#[test]
fn full_stage_refuses_until_a_speaker_has_left() {
    let mut room = webinar();
    let sids: Vec<String> = (0..100).map(|n| room.try_join(&n.to_string(), |_| {}).unwrap().sid).collect();
    assert!((0..100).all(|n| stage(&mut room, "host", &n.to_string(), true) == 200));
    assert_eq!(stage(&mut room, "host", "bob", true), 413);
    room.handle(&sids[0], FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    assert_eq!(stage(&mut room, "host", "bob", true), 200);
}

#[test]
fn tag_starts_a_webinar_that_pages_see_before_they_join() {
    let mut room = Room::new();
    for flag in ["true", "false"] {
        room.state.configure_meeting(&[("starling.webinar".into(), flag.into())].into(), TagSource::Token);
    }

    for (is_host, expected) in [(false, r#"{"viewer":true}"#), (true, r#"{"viewer":false}"#)] {
        let from = Caller { identity: "bob".into(), is_host, ..Caller::default() };
        let reply = room.state.meeting_request(&from, &"webinar/preview".into(), b"{}", room.now).unwrap();
        assert_eq!(reply.body.bytes(), expected.as_bytes());
    }

    room.join("bob");
    assert_eq!(marks(&room, "bob"), VIEWER);
}
