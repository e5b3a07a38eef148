//! Requests of meeting pages, and their data in the room's document.

use crate::room::tests::*;
use starling_meeting::Caller;

fn caller(identity: &str) -> Caller {
    Caller { identity: identity.into(), ..Caller::default() }
}

#[test]
fn a_request_for_an_unknown_feature_is_refused_by_name() {
    let mut room = Room::new();
    room.join("ada");
    let reply = room.state.meeting_request(&caller("ada"), &"juggling/begin".into(), b"{}", room.now).unwrap();
    assert_eq!(reply.status, 404);
    assert_eq!(reply.body.bytes(), "no such method: juggling/begin");
}

#[test]
fn a_request_of_someone_who_is_not_in_the_room_has_no_reply() {
    let mut room = Room::new();
    room.join("ada");
    assert_eq!(room.state.meeting_request(&caller("eve"), &"polls/list".into(), b"{}", room.now), None);
}

#[test]
fn a_late_participant_has_the_chat_and_messages_of_the_server_api() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let chat = |id: &str, to: &[&str]| lk::DataPacket {
        destination_identities: to.iter().map(|&identity| identity.to_owned()).collect(),
        value: Some(lk::data_packet::Value::ChatMessage(lk::ChatMessage {
            id: id.into(),
            message: format!("message {id}"),
            ..Default::default()
        })),
        ..Default::default()
    };
    room.send(&ada, &chat("1", &[]));
    room.send(&ada, &chat("2", &["bob"]));
    room.state.observe_server_message(&chat("3", &[]), Channel::Reliable, room.now);
    room.join("late");

    let reply = room.state.meeting_request(&caller("late"), &"chat/history".into(), b"{}", room.now).unwrap();
    let json: serde_json::Value = serde_json::from_slice(&reply.body.bytes()).unwrap();
    let texts: Vec<_> = json["messages"].as_array().unwrap().iter().map(|message| &message["text"]).collect();
    assert_eq!(texts, ["message 1", "message 3"]);
    assert_eq!(json["messages"][0]["identity"], "ada");
}
