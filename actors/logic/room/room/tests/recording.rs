//! Recordings: updates for recorders and clients, and continuation on the next host.

use super::change_tracker::restored;
use super::*;
use crate::recording::{RecordingControl, Roster};
use starling_protocol::livekit::{EgressStatus, egress_info};

/// The last roster that recorders received.
fn roster(effects: &[RoomEffect]) -> Option<&Roster> {
    effects.iter().rev().find_map(|effect| match effect {
        RoomEffect::Roster(roster) => Some(&**roster),
        _ => None,
    })
}

fn recorded(room: &mut Room) -> lk::EgressInfo {
    let info =
        room.state.with_recordings(room.now, |it, cx| it.start(lk::EgressInfo::default(), cx)).expect("a recording");
    let active = lk::EgressInfo { status: EgressStatus::EgressActive as i32, ..info };
    room.state.with_recordings(room.now, |it, _| it.reported(active.clone(), 0, 0));
    active
}

#[test]
fn recording_is_shown_to_clients_and_recorder_gets_roster() {
    let mut room = Room::new();
    let ada = room.join("ada");
    room.publish(&ada, 5, Kind::Video);
    room.state.finish_input(room.now);
    assert_eq!(roster(&room.effects()), None, "no recording");

    let info = recorded(&mut room);
    assert!(info.egress_id.starts_with("EG_") && info.room_name == "room");
    room.state.finish_input(room.now);

    let effects = room.effects();
    assert!(
        matches!(&effects[0], RoomEffect::Record { info: recording, is_paused: false, last_epoch: 0 } if recording.egress_id == info.egress_id)
    );

    let people = &roster(&effects).expect("a roster").participants;
    assert_eq!((people.len(), people[0].identity.as_str(), people[0].tracks.len()), (1, "ada", 1));
    let active = effects.iter().any(|effect| match effect {
        RoomEffect::To { message, .. } => matches!(&**message, ToEndpoint::Signal(Message::RoomUpdate(update)) if update.room.as_ref().is_some_and(|room| room.active_recording)),
        _ => false,
    });
    assert!(active, "clients see the recording");

    room.state.finish_input(room.now);
    assert_eq!(roster(&room.effects()), None, "nothing has changed");
    room.join("bob");
    room.state.finish_input(room.now);
    assert_eq!(roster(&room.effects()).expect("a roster").participants.len(), 2);

    assert!(room.order_recording(&info.egress_id, RecordingControl::Stop));
    assert!(!room.order_recording(&info.egress_id, RecordingControl::Stop));
    assert!(!room.state.info().active_recording);
}

#[test]
fn recording_continues_on_next_host() {
    let mut room = Room::new();
    room.join("ada");
    let info = recorded(&mut room);
    room.state.with_recordings(room.now, |it, _| it.reported(info.clone(), 0, 1_001));
    assert!(room.order_recording(&info.egress_id, RecordingControl::Pause));

    let calendar = Calendar { at: room.now, unix_ms: 2_000_000 };
    let config = Arc::clone(&room.state.config);
    let document = room.state.document();
    let mut there =
        RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8).restore(document);
    let effects: Vec<RoomEffect> = std::iter::from_fn(|| there.poll_effect()).collect();
    assert!(effects.iter().any(
        |effect| matches!(effect, RoomEffect::Record { info: recording, is_paused: true, last_epoch: 1_001 } if **recording == info)
    ));
}

#[test]
fn recording_of_encrypted_tracks_alone_is_refused() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let record = |room: &mut Room| {
        let request = lk::RoomCompositeEgressRequest { room_name: "room".into(), ..Default::default() };
        let request = Some(egress_info::Request::RoomComposite(request));
        let info = lk::EgressInfo { request, ..Default::default() };
        let info = room.state.with_recordings(room.now, |it, cx| it.request(info, cx)).expect("a status");
        (info.status(), info.error)
    };
    assert_eq!(record(&mut room).0, EgressStatus::EgressStarting, "nothing is published");

    let mut camera = facts(&ada, 5, Kind::Video);
    camera.info.encryption = lk::encryption::Type::Gcm as i32;
    let sid = camera.info.sid.clone();
    room.state.track_changed(&ada, camera, room.now);
    room.effects();

    let (status, error) = record(&mut room);
    assert!(status == EgressStatus::EgressFailed && error.contains(&sid), "{error}");
    assert!(!room.effects().iter().any(|effect| matches!(effect, RoomEffect::Record { .. })));

    room.publish(&ada, 6, Kind::Audio);
    assert_eq!(record(&mut room).0, EgressStatus::EgressStarting);
}

#[test]
fn configured_recording_starts_with_first_participant() {
    let started = |egress: serde_json::Value| {
        let mut room = Room::new();
        room.configure(serde_json::json!({ "egress": egress }));
        room.try_join("ada", |_| {}).unwrap();
        room.try_join("bob", |_| {}).unwrap();
        let recorded = room.effects().into_iter().filter_map(|effect| match effect {
            RoomEffect::Record { info, .. } => Some(info.request.expect("a request")),
            _ => None,
        });
        recorded.collect::<Vec<_>>()
    };

    let request = |layout: &str| {
        let room_name = "room".to_owned();
        let layout = layout.to_owned();
        egress_info::Request::RoomComposite(lk::RoomCompositeEgressRequest { room_name, layout, ..Default::default() })
    };

    assert_eq!(
        started(serde_json::json!({ "room": { "roomName": "other", "layout": "speaker" } })),
        [request("speaker")]
    );
    assert_eq!(started(serde_json::json!({ "room": {} })), [request("")]);

    for nothing in [
        serde_json::json!({ "room": { "layout": "pyramid" } }),
        serde_json::json!({ "room": { "customBaseUrl": "https://example.org" } }),
        serde_json::json!({ "room": 5, "tracks": {} }),
        serde_json::json!({ "room": null }),
    ] {
        assert_eq!(started(nothing), []);
    }
}

#[test]
fn paused_recording_is_not_shown_to_clients() {
    let mut room = Room::new();
    room.join("ada");
    let id = recorded(&mut room).egress_id;
    assert!(room.state.info().active_recording);

    for is_paused in [true, false] {
        room.effects();
        for _ in 0..2 {
            assert!(
                room.order_recording(&id, if is_paused { RecordingControl::Pause } else { RecordingControl::Resume })
            );
        }

        let order = if is_paused { RecordingControl::Pause } else { RecordingControl::Resume };
        let is_expected =
            |effect: &RoomEffect| matches!(effect, RoomEffect::OrderRecording { order: sent, .. } if *sent == order);
        let orders = room.effects().into_iter().filter(is_expected);
        assert_eq!((orders.count(), room.state.info().active_recording), (1, !is_paused));
    }

    assert!(!room.order_recording("EG_x", RecordingControl::Pause));
}

#[test]
fn second_of_two_racing_stream_updates_is_refused() {
    let mut room = Room::new();
    let request = serde_json::json!({ "roomComposite": { "streamOutputs": [{ "urls": ["rtmp://a/live/k"] }] } });
    let before =
        room.state.with_recordings(room.now, |it, cx| it.start(serde_json::from_value(request).unwrap(), cx)).unwrap();
    let add = |room: &mut Room| {
        let change = crate::StreamChange { add: vec!["rtmp://b/live/k".into()], remove: Vec::new() };
        room.state
            .with_recordings(room.now, |it, cx| it.order(&before.egress_id, RecordingControl::UpdateStream(change), cx))
    };
    assert_eq!(add(&mut room), Ok(true));

    room.state.with_recordings(room.now, |it, _| it.reported(before.clone(), 0, 0));
    assert_eq!(add(&mut room), Err(crate::CallRefusal::StreamChanged), "an earlier status does not undo the update");
    let mut stored: lk::EgressInfo = room.state.document().room.recordings[&before.egress_id].read().unwrap();
    assert_eq!(stored.stream_results.len(), 2, "the next host has the new destination");

    crate::streams::end_stream(&mut stored, &"rtmp://b/live/k".parse().unwrap(), Some("refused".into()), 1);
    room.state.with_recordings(room.now, |it, _| it.reported(stored, 1, 0));
    assert_eq!(add(&mut room), Ok(true), "the destination has failed");
}

/// Subjects of started recordings, and the number of stopped ones.
fn started_and_stopped(room: &mut Room) -> (Vec<String>, usize) {
    room.state.finish_input(room.now);
    let mut started = Vec::new();
    let mut ended = 0;
    for effect in room.effects() {
        match effect {
            RoomEffect::Record { info, .. } => started.push(match info.request {
                Some(egress_info::Request::Participant(request)) => request.identity,
                Some(egress_info::Request::Track(request)) => request.track_id,
                other => panic!("{other:?}"),
            }),
            RoomEffect::OrderRecording { order: RecordingControl::Stop, .. } => ended += 1,
            _ => {}
        }
    }

    (started, ended)
}

#[test]
fn automatic_egress_ends_with_its_participant_or_track() {
    let mut room = Room::new();
    let egress =
        serde_json::json!({ "egress": { "participant": { "fileOutputs": [] }, "tracks": { "filepath": "a/" } } });
    room.configure(egress);

    let ada = room.join("ada");
    assert_eq!(started_and_stopped(&mut room), (vec![], 0), "nothing is published");
    let publish = |room: &mut Room, key, kind| {
        let track = facts(&ada, key, kind);
        room.state.track_changed(&ada, track.clone(), room.now);
        track.info.sid
    };

    let microphone = publish(&mut room, 5, Kind::Audio);
    assert_eq!(started_and_stopped(&mut room), (vec!["ada".into(), microphone.clone()], 0));
    let camera = publish(&mut room, 6, Kind::Video);
    assert_eq!(started_and_stopped(&mut room), (vec![camera], 0));

    room.state.track_unpublished(&ada, &microphone, room.now);
    assert_eq!(started_and_stopped(&mut room), (vec![], 1));
    room.state.remove(&ada, lk::DisconnectReason::ClientInitiated, room.now);
    assert_eq!(started_and_stopped(&mut room), (vec![], 2), "the other track and the participant");
}

impl Room {
    pub(super) fn order_recording(&mut self, id: &str, order: RecordingControl) -> bool {
        self.state.with_recordings(self.now, |it, cx| it.order(id, order, cx)).unwrap()
    }
}

/// Id, pause and last epoch of the recordings that a merge continues.
fn merged(room: &mut Room, other: &Room) -> Vec<(String, bool, u32)> {
    room.effects();
    room.merge(other.state.document());
    let started = room.effects().into_iter().filter_map(|effect| match effect {
        RoomEffect::Record { info, is_paused, last_epoch } => Some((info.egress_id, is_paused, last_epoch)),
        _ => None,
    });
    started.collect()
}

#[test]
fn merge_continues_the_recordings_of_the_other_host_once() {
    let mut other = Room::new();
    other.join("ada");
    let mut room = restored(&other, other.state.document());
    let info = recorded(&mut other);
    other.state.with_recordings(other.now, |it, _| it.reported(info.clone(), 0, 3));
    other.state.with_recordings(other.now, |it, cx| it.order(&info.egress_id, RecordingControl::Pause, cx)).unwrap();

    assert_eq!(merged(&mut room, &other), [(info.egress_id, true, 3)]);
    assert_eq!(merged(&mut room, &other), []);
}

#[test]
fn a_stopped_recording_outlasts_neither_a_failover_nor_the_merge() {
    let mut other = Room::new();
    other.join("ada");
    let id = recorded(&mut other).egress_id;
    let mut room = restored(&other, other.state.document());
    room.state.with_recordings(room.now, |it, cx| it.order(&id, RecordingControl::Stop, cx)).unwrap();
    let mut room = restored(&room, room.state.document());

    assert_eq!(merged(&mut room, &other), []);
}
