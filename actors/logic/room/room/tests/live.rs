//! The signs "Live" and "Recording" of the meeting page.

use super::*;
use crate::recording::RecordingControl;
use serde_json::{Value, json};
use starling_meeting::Caller;
use starling_protocol::livekit::EgressStatus;

/// Starts an egress that becomes active with these results.
fn activate(room: &mut Room, results: Value) -> String {
    let started = room.state.with_recordings(room.now, |it, cx| it.start(lk::EgressInfo::default(), cx)).unwrap();
    let egress_id = started.egress_id;
    let status = EgressStatus::EgressActive as i32;
    let active = lk::EgressInfo { egress_id: egress_id.clone(), status, ..serde_json::from_value(results).unwrap() };
    room.state.with_recordings(room.now, |it, _| it.reported(active, 0, 0));
    room.state.finish_input(room.now);
    egress_id
}

/// Whether the room is live, and whether it is recorded.
fn signs(room: &mut Room) -> (bool, bool) {
    let ada = Caller { identity: "ada".into(), ..Caller::default() };
    let reply = room.state.meeting_request(&ada, &"live/state".into(), b"{}", room.now).unwrap();
    let state: Value = serde_json::from_slice(&reply.body.bytes()).unwrap();
    (state["live"] == true, state["recording"] == true)
}

#[test]
fn only_streams_are_live_and_files_and_images_are_recordings() {
    for (results, expected) in [
        (json!({"fileResults": [{}]}), (false, true)),
        (json!({"streamResults": [{}]}), (true, false)),
        (json!({"segmentResults": [{}]}), (true, false)),
        (json!({"imageResults": [{}]}), (false, true)),
        (json!({"fileResults": [{}], "streamResults": [{}]}), (true, true)),
        (json!({"fileResults": [{}], "streamResults": [{"status": "FAILED"}]}), (false, true)),
    ] {
        let mut room = Room::new();
        room.join("ada");
        let id = activate(&mut room, results.clone());
        assert_eq!(signs(&mut room), expected, "{results}");
        assert!(room.state.info().active_recording, "{results}");
        room.order_recording(&id, RecordingControl::Stop);
        assert_eq!(signs(&mut room), (false, false), "{results}");
    }
}

#[test]
fn changes_are_sent_only_in_rooms_with_streams() {
    let mut room = Room::new();
    room.join("ada");
    let sent = |room: &Room| room.state.log.messages().len();
    activate(&mut room, json!({"fileResults": [{}]}));
    assert_eq!(sent(&room), 0);

    let stream = activate(&mut room, json!({"streamResults": [{}]}));
    room.state.finish_input(room.now);
    assert_eq!(sent(&room), 1);

    room.order_recording(&stream, RecordingControl::Stop);
    room.state.finish_input(room.now);
    assert_eq!(sent(&room), 2);
}
