//! Meetings with end-to-end encryption.

use crate::permission::{KEY_CHECK_ATTRIBUTE, lacks_encryption};
use crate::room::tests::change_tracker::restored;
use crate::room::tests::entry::ask;
use crate::room::tests::locks::attribute;
use crate::room::tests::*;
use serde_json::json;

const KEY_CHECK: &str = "00112233445566778899aabbccddeeff";

fn encrypted() -> Room {
    let mut room = Room::new();
    room.configure(json!({ "tags": { "starling.key_check": KEY_CHECK } }));
    room.try_join("host", |join| join.claims.video.room_admin = true).unwrap();
    room
}

#[test]
fn everybody_gets_the_key_check_and_must_encrypt() {
    let mut room = encrypted();
    let joined = room.try_join("guest", |_| {}).unwrap().response.participant.unwrap();
    assert_eq!(joined.attributes[KEY_CHECK_ATTRIBUTE], KEY_CHECK);
    assert!(lacks_encryption(&joined, lk::encryption::Type::None as i32));
    assert!(!lacks_encryption(&joined, lk::encryption::Type::Gcm as i32));
}

#[test]
fn key_check_is_set_once_and_outlives_the_host() {
    let mut room = encrypted();
    for other in ["", "false", "ffeeddccbbaa99887766554433221100"] {
        room.configure(json!({ "tags": { "starling.key_check": other } }));
        assert_eq!(attribute(&room, "host", KEY_CHECK_ATTRIBUTE), KEY_CHECK, "{other}");
    }
    let document = room.state.document();
    assert_eq!(restored(&room, document).state.meeting.key_check(), Some(KEY_CHECK));
}

#[test]
fn requests_with_content_are_refused_for_hosts_too() {
    let mut room = encrypted();
    for path in ["polls/create", "questions/ask", "webinar/mode", "documents/update", "slides/add", "breakouts/message"]
    {
        assert_eq!(ask(&mut room, "host", path, "{}"), 403, "{path}");
    }
    assert_eq!(ask(&mut room, "host", "file-access", "{}"), 403);
    assert_eq!(ask(&mut room, "host", "chat/history", "{}"), 200);
}

#[test]
fn recording_is_refused_before_anybody_publishes() {
    let mut room = encrypted();
    let info = room.state.with_recordings(room.now, |it, cx| it.request(lk::EgressInfo::default(), cx)).unwrap();
    assert_eq!(info.status(), lk::EgressStatus::EgressFailed);
    assert!(info.error.contains("end-to-end encrypted"), "{}", info.error);
}
