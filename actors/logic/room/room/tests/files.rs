//! Access to chat files.

use crate::room::tests::entry::ask;
use crate::room::tests::*;
use serde_json::json;
use starling_meeting::Caller;

/// Statuses of a download and of an upload.
fn access(room: &mut Room, identity: &str, is_page_token: bool) -> [u16; 2] {
    room.state.finish_input(room.now);
    let from = Caller { identity: identity.into(), may_write: true, ..Caller::default() };
    [Some("FI_a"), None].map(|id| {
        let body = json!({ "id": id, "is_page_token": is_page_token }).to_string();
        room.state.meeting_request(&from, &"file-access".into(), body.as_bytes(), room.now).unwrap().status
    })
}

fn meeting() -> Room {
    let mut room = Room::new();
    room.try_join("host", |join| {
        join.claims.video.room_admin = true;
        join.claims.video.only_room = true;
    })
    .unwrap();
    room
}

#[test]
fn only_people_in_the_meeting_have_its_files() {
    let mut room = meeting();
    let [reconnects, removed, away] = ["reconnects", "removed", "away"].map(|who| room.join(who));
    assert_eq!(access(&mut room, "stranger", true), [403, 403]);
    assert_eq!(access(&mut room, "application", false)[0], 200);

    ask(&mut room, "host", "breakouts/open", r#"{"id":"1","rooms":["Red"],"places":{"away":1}}"#);
    room.state.remove(&away, DisconnectReason::Migration, room.now);
    room.state.remove(&reconnects, DisconnectReason::ClientInitiated, room.now);
    room.state.remove(&removed, DisconnectReason::ParticipantRemoved, room.now);
    assert_eq!(
        ["reconnects", "away", "removed"].map(|who| access(&mut room, who, true)),
        [[200; 2], [200; 2], [403; 2]]
    );
    assert_eq!(room.state.files().may_upload(&"reconnects".into()), Ok(true));

    ask(&mut room, "host", "entry/mode", r#"{"mode":"waiting"}"#);
    room.join("waits");
    room.join("denied");
    ask(&mut room, "host", "entry/refuse", r#"{"identities":["denied"]}"#);

    for who in ["waits", "denied", "application"] {
        assert_eq!(access(&mut room, who, false), [403, 403], "{who}");
    }

    ask(&mut room, "host", "entry/admit", "{}");
    ask(&mut room, "host", "locks/set", r#"{"locks":{"chat":true}}"#);
    assert_eq!(access(&mut room, "waits", true), [200, 403]);
}

#[test]
fn file_ends_with_the_message_of_its_first_sender() {
    let mut room = meeting();
    for sender in ["ada", "bob"] {
        let header = lk::data_stream::Header {
            stream_id: "1".into(),
            topic: "lk.chat".into(),
            attributes: [("file.id".into(), "FI_a".into())].into(),
            inline_content: Some("plan.pdf".into()),
            ..Default::default()
        };
        let sid = room.join(sender);
        room.send(&sid, &lk::DataPacket { value: Some(lk::data_packet::Value::StreamHeader(header)), ..user(0, &[]) });
    }

    for (author, status) in [("bob", 200), ("ada", 410)] {
        ask(&mut room, "host", "chat/delete", &json!({ "id": "1", "identity": author }).to_string());
        assert_eq!(access(&mut room, "host", true)[0], status);
    }
}

#[test]
fn host_uploads_slides_but_no_chat_file_where_the_chat_is_off() {
    let mut room = meeting();
    room.configure(json!({ "tags": { "starling.disabled": "chat" } }));
    let statuses = ["slides", "chat"]
        .map(|used_for| ask(&mut room, "host", "file-access", &json!({ "used_for": used_for }).to_string()));
    assert_eq!(statuses, [200, 403]);
}
