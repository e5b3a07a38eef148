//! Tests of the egress state machine, without disks and recorders.

use crate::config::Retention;
use crate::effect::EgressEffect;
use crate::nodes::selection::replica_nodes;
use crate::recording::{Composed, ComposedFile, Stage};
use crate::state::EgressState;
use crate::store::disk::DiskUsage;
use starling_cluster::View;
use starling_cluster::member::{BootId, MemberId, NodeMetadata, Role};
use starling_jobs::Reach;
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

pub(crate) const S: i64 = 1_000_000_000;
pub(crate) const ROOM: RoomKey = RoomKey(7);

pub(crate) fn info(id: &str) -> lk::EgressInfo {
    lk::EgressInfo { egress_id: id.into(), room_name: "room".into(), ..Default::default() }
}

/// Carries out all effects successfully; returns them as text.
pub(crate) fn drive(state: &mut EgressState, now_ns: i64) -> Vec<String> {
    let mut seen = Vec::new();
    while let Some(effect) = state.poll_effect() {
        match effect {
            EgressEffect::StartRecorder { id, epoch, log_node, .. } => {
                state.recorder_started(&id, Ok(()), now_ns);
                let at = log_node.map(|log_node| format!(" at {}", log_node.node_id)).unwrap_or_default();
                seen.push(format!("start {epoch}{at}"));
            }
            EgressEffect::FinishRecorder { id, .. } => {
                state.recorder_finished(&id, now_ns);
                seen.push("finish".into());
            }
            EgressEffect::UpdateLayout { id } => seen.push(format!("layout {id}")),
            EgressEffect::Compose { id } => seen.push(format!("compose {id}")),
            EgressEffect::EncodeEarly { id, to } => seen.push(format!("encode {id} early at {}", to.node_id)),
            EgressEffect::Deliver { id } => seen.push(format!("deliver {id}")),
            EgressEffect::OfferComposition { id, to } => seen.push(format!("offer {id} to {}", to.node_id)),
            EgressEffect::SendResult { id, to } => seen.push(format!("result {id} to {}", to.node_id)),
            EgressEffect::RequestStatus { id } => seen.push(format!("status {id}")),
            EgressEffect::DeleteCapture { id } => seen.push(format!("delete capture {id}")),
            EgressEffect::DeleteRecording { id } => seen.push(format!("delete {id}")),
            EgressEffect::SearchNodes { id } => seen.push(format!("search {id}")),
            EgressEffect::RefreshRemoteLog { id, to } => seen.push(format!("log {id} at {}", to.node_id)),
            EgressEffect::TransferRecording { id, to } => seen.push(format!("transfer {id} to {}", to.node_id)),
            EgressEffect::Save { .. }
            | EgressEffect::UpdateRoom { .. }
            | EgressEffect::UpdateLink { .. }
            | EgressEffect::StopStream { .. }
            | EgressEffect::FinishCuts { .. }
            | EgressEffect::SendWebhook { .. } => {}
        }
    }

    seen
}

pub(crate) fn status(state: &EgressState, id: &str) -> EgressStatus {
    state.recordings()[id].egress.status()
}

pub(crate) fn composed() -> Composed {
    Composed {
        files: vec![ComposedFile { name: "room.mp4".into(), bytes: 5, upload: None }],
        duration_ns: S,
        ..Composed::default()
    }
}

#[test]
fn recording_is_captured_and_composed() {
    let mut state = EgressState::default();
    state.set_slots(1);
    state.record(ROOM, 0, info("a"), false, 0, 100 * S);
    assert_eq!(drive(&mut state, 100 * S), ["start 100"]);
    assert_eq!(status(&state, "a"), EgressStatus::EgressActive);

    state.stop("a", 110 * S);
    assert_eq!(status(&state, "a"), EgressStatus::EgressEnding);
    assert_eq!(drive(&mut state, 111 * S), ["finish", "compose a"]);

    state.composed("a", Ok(composed()), 120 * S);
    assert_eq!(status(&state, "a"), EgressStatus::EgressComplete);
    let egress = &state.recordings()["a"].egress;
    assert_eq!((egress.started_at, egress.ended_at), (100 * S, 110 * S));
    assert_eq!(egress.file_results[0].location, "/recordings/a");
    assert_eq!(drive(&mut state, 121 * S), Vec::<String>::new());
}

#[test]
fn room_receives_the_error_of_a_recording_that_cannot_start() {
    let mut state = EgressState::default();
    state.record(ROOM, 0, info("a"), false, 0, S);
    assert!(matches!(state.poll_effect(), Some(EgressEffect::SendWebhook { event: "egress_started", .. })));
    assert!(matches!(state.poll_effect(), Some(EgressEffect::StartRecorder { .. })));

    state.recorder_started("a", Err("no data_dir".into()), S);
    let update = std::iter::from_fn(|| state.poll_effect()).find_map(|effect| match effect {
        EgressEffect::UpdateRoom { room, info, .. } => Some((room, info.status(), info.error)),
        _ => None,
    });
    assert_eq!(update, Some((ROOM, EgressStatus::EgressFailed, "no data_dir".into())));

    state.room_closed(ROOM, false, 2 * S);
    assert_eq!(drive(&mut state, 2 * S), Vec::<String>::new(), "the recording has ended before its room");
}

#[test]
fn failed_recorder_is_replaced_at_once_five_times_and_then_each_second() {
    let mut state = EgressState::default();
    state.record(ROOM, 0, info("a"), false, 0, 100 * S);
    drive(&mut state, 100 * S);

    for epoch in 101..=105 {
        state.recorder_failed("a", 100 * S);
        assert_eq!(drive(&mut state, 100 * S), [format!("start {epoch}")]);
    }

    state.recorder_failed("a", 100 * S);
    assert_eq!(drive(&mut state, 100 * S), Vec::<String>::new());
    state.tick(101 * S);
    assert_eq!(drive(&mut state, 101 * S), ["start 106"]);
}

#[test]
fn recording_moves_with_its_room_and_returns() {
    let mut state = EgressState::default();
    state.set_slots(1);
    state.record(ROOM, 0, info("a"), false, 0, 100 * S);
    drive(&mut state, 100 * S);
    state.room_closed(ROOM, true, 105 * S);
    assert_eq!(drive(&mut state, 105 * S), ["finish"]);
    assert_eq!((state.recordings()["a"].stage, status(&state, "a")), (Stage::MovedAway, EgressStatus::EgressActive));

    let moved = state.recordings()["a"].egress.clone();
    state.record(RoomKey(8), 1, moved, false, 0, 120 * S);
    assert_eq!(drive(&mut state, 120 * S), ["start 120"]);

    state.room_closed(ROOM, false, 121 * S);
    assert_eq!(status(&state, "a"), EgressStatus::EgressActive, "the room's earlier instance does not end it");
    state.room_closed(RoomKey(8), false, 130 * S);
    assert_eq!(drive(&mut state, 130 * S), ["finish", "compose a"]);
}

#[test]
fn recorders_on_hosts_that_follow_within_a_second_have_different_epochs() {
    let mut last_epoch = 0;
    for (now_s, expected) in [(100, 100), (100, 101), (101, 102), (90, 103)] {
        let mut state = EgressState::default();
        state.record(ROOM, 0, info("a"), false, last_epoch, now_s * S);
        state.recorder_started("a", Ok(()), now_s * S);
        for effect in std::iter::from_fn(|| state.poll_effect()) {
            if let EgressEffect::UpdateRoom { epoch, .. } = effect {
                last_epoch = epoch;
            }
        }
        assert_eq!(last_epoch, expected);
    }
}

#[test]
fn room_that_returns_before_the_recorder_ends_gets_a_new_recorder() {
    let mut state = EgressState::default();
    state.record(ROOM, 0, info("a"), false, 0, 100 * S);
    drive(&mut state, 100 * S);
    state.room_closed(ROOM, true, 105 * S);
    state.record(RoomKey(8), 0, info("a"), false, 0, 105 * S);
    assert_eq!(drive(&mut state, 105 * S), ["finish", "start 105"]);
}

#[test]
fn room_that_returns_before_its_earlier_instance_closes_gets_a_new_recorder() {
    let mut state = EgressState::default();
    state.record(ROOM, 0, info("a"), false, 0, 100 * S);
    drive(&mut state, 100 * S);
    state.record(RoomKey(8), 0, info("a"), false, 0, 105 * S);
    state.room_closed(ROOM, true, 105 * S);
    assert_eq!(drive(&mut state, 105 * S), ["finish", "start 105"]);
}

#[test]
fn failed_composition_is_retried_after_all_others() {
    let mut state = EgressState::default();
    for (id, at) in [("b", 1), ("a", 2)] {
        state.record(ROOM, 0, info(id), false, 0, at * S);
        drive(&mut state, at * S);
    }

    state.stop("b", S);
    state.stop("a", 2 * S);
    assert_eq!(drive(&mut state, 3 * S), ["finish", "finish"], "without the role transcode nothing is composed");

    state.set_slots(1);
    assert_eq!(drive(&mut state, 3 * S), ["compose b"]);
    state.composed("b", Err("ffmpeg".into()), 4 * S);
    assert_eq!(drive(&mut state, 4 * S), ["compose a"]);

    state.composed("a", Ok(composed()), 5 * S);
    for _ in 0..2 {
        assert_eq!(drive(&mut state, 5 * S), ["compose b"]);
        state.composed("b", Err("ffmpeg".into()), 6 * S);
    }
    assert_eq!((drive(&mut state, 6 * S), status(&state, "b")), (vec![], EgressStatus::EgressFailed));
}

#[test]
fn restarted_node_composes_recordings_that_no_other_node_continued() {
    let mut before = EgressState::default();
    for id in ["a", "b"] {
        before.record(ROOM, 0, info(id), false, 0, S);
        drive(&mut before, S);
    }

    let saved: Vec<_> = before.recordings().values().cloned().collect();
    let saved: Vec<_> = saved
        .iter()
        .map(|recording| serde_json::from_slice(&serde_json::to_vec(recording).expect("JSON")).expect("entry"))
        .collect();
    let mut state = EgressState::default();
    state.set_slots(1);
    state.load(saved);
    [10, 20].into_iter().for_each(|second| state.follow_cluster(&reach(&[], second * S)));
    assert_eq!(drive(&mut state, 20 * S), Vec::<String>::new());

    state.follow_cluster(&reach(&[], 40 * S));
    assert_eq!(drive(&mut state, 40 * S), ["search a", "search b"]);
    state.search_finished("a", true, 41 * S);
    state.search_finished("b", false, 41 * S);
    assert_eq!(drive(&mut state, 41 * S), ["compose b"]);
}

#[test]
fn details_name_the_tracks_that_are_missing_from_the_file() {
    let sids = |sids: &[&str]| sids.iter().map(|sid| (*sid).to_owned()).collect::<BTreeSet<_>>();
    let details = |undecodable: &[&str], encrypted: &[&str]| {
        let mut state = EgressState::default();
        state.set_slots(1);
        state.record(ROOM, 0, info("a"), false, 0, S);
        drive(&mut state, S);
        state.stop("a", 2 * S);
        drive(&mut state, 2 * S);

        let undecodable_tracks = sids(undecodable);
        let encrypted_tracks = sids(encrypted);
        state.composed("a", Ok(Composed { undecodable_tracks, encrypted_tracks, ..composed() }), 3 * S);
        state.recordings()["a"].egress.details.clone()
    };
    assert_eq!(details(&[], &[]), "");
    assert_eq!(details(&[], &["TR_1", "TR_2"]), "TR_1, TR_2 left out because of end-to-end encryption");
    assert_eq!(
        details(&["TR_3"], &["TR_1"]),
        "parts of TR_3 could not be decoded and are left out; TR_1 left out because of end-to-end encryption"
    );
}

pub(crate) fn member(name: &str) -> MemberId {
    MemberId { node_id: serde_json::from_value(name.into()).unwrap(), boot_id: BootId::after(None, 1) }
}

/// A cluster of this node and some others.
pub(crate) fn reach(others: &[MemberId], now_ns: i64) -> Reach {
    static START: LazyLock<Instant> = LazyLock::new(starling_runtime::clock::now);
    let me = member("ND_me");
    let members = others.iter().cloned().chain([me.clone()]).map(NodeMetadata::new);
    Reach::new(View::of_serving(me, members).into(), *START + Duration::from_nanos(now_ns.unsigned_abs()))
}

#[test]
fn waiting_recordings_are_offered_and_the_first_result_counts() {
    let mut origin = EgressState::default();
    for (id, at) in [("a", 1), ("b", 2), ("c", 3)] {
        origin.record(ROOM, 0, info(id), false, 0, at * S);
        drive(&mut origin, at * S);
        origin.stop(id, at * S);
        drive(&mut origin, at * S);
    }

    let one = member("ND_one");
    let two = member("ND_two");
    let both = BTreeSet::from([one.clone(), two.clone()]);
    origin.offer_compositions(&both);
    assert_eq!(drive(&mut origin, 4 * S), ["offer a to ND_one", "offer b to ND_two"]);

    origin.offer_answered("b", &two, false);
    origin.offer_compositions(&both);
    assert_eq!(drive(&mut origin, 4 * S), ["offer b to ND_two"], "a node that refused receives the offer again");

    // The first node is lost: its recording is offered to the second one once that is free.
    origin.follow_cluster(&reach(std::slice::from_ref(&two), 5 * S));
    origin.offer_compositions(&BTreeSet::from([two]));
    assert_eq!(drive(&mut origin, 5 * S), Vec::<String>::new());

    let mut worker = EgressState::default();
    assert!(!worker.accept_composition(origin.recordings()["b"].egress.clone(), one.clone()), "the node has no slots");
    worker.set_slots(1);
    assert!(worker.accept_composition(origin.recordings()["b"].egress.clone(), one.clone()));
    assert!(!worker.accept_composition(origin.recordings()["a"].egress.clone(), one.clone()), "the only slot is taken");
    assert_eq!(drive(&mut worker, 5 * S), ["compose b"]);

    worker.composed("b", Ok(composed()), 6 * S);
    worker.follow_cluster(&reach(std::slice::from_ref(&one), 6 * S));
    assert_eq!(drive(&mut worker, 6 * S), ["result b to ND_one"]);

    let result = worker.recordings()["b"].egress.clone();
    assert!(origin.composition_result(result.clone(), 7 * S));
    assert_eq!(status(&origin, "b"), EgressStatus::EgressComplete);

    let late = lk::EgressInfo { status: EgressStatus::EgressFailed as i32, ..result };
    assert!(origin.composition_result(late, 8 * S));
    assert_eq!(status(&origin, "b"), EgressStatus::EgressComplete, "the first result counts");

    worker.result_delivered("b");
    worker.follow_cluster(&reach(&[one], 9 * S));
    assert_eq!(drive(&mut worker, 9 * S), Vec::<String>::new());
}

#[test]
fn replica_is_composed_once_no_other_node_has_the_recording() {
    let mut state = EgressState::default();
    state.set_slots(1);
    let origin = member("ND_one");
    state.store_replica(info("a"), origin.clone());
    state.follow_cluster(&reach(&[origin], S));
    state.follow_cluster(&reach(&[], 2 * S));
    assert_eq!((drive(&mut state, 2 * S), state.has_original("a")), (vec![], false));

    state.follow_cluster(&reach(&[], 32 * S));
    assert_eq!(drive(&mut state, 32 * S), ["search a"]);
    state.search_finished("a", false, 33 * S);
    assert_eq!((drive(&mut state, 33 * S), state.has_original("a")), (vec!["compose a".to_owned()], true));
}

/// A cluster of this node in the zone `a`, and of others with their zones. All store recordings.
fn reach_in_zones(others: &[(&str, &str)]) -> Reach {
    let metadata = |(name, zone): &(&str, &str)| NodeMetadata {
        zone: (*zone).into(),
        roles: [Role::Room, Role::Record].into(),
        ..NodeMetadata::new(member(name))
    };
    let members = others.iter().chain(&[("ND_me", "a")]).map(metadata);
    Reach::new(View::of_serving(member("ND_me"), members).into(), starling_runtime::clock::now())
}

#[test]
fn replicas_go_to_other_zones_first() {
    let reach = reach_in_zones(&[("ND_1", "a"), ("ND_2", "a"), ("ND_3", "b"), ("ND_4", "c")]);
    for room in 0..50 {
        let nodes = replica_nodes(&reach, &room.to_string().as_str().into());
        let is_near: Vec<bool> = nodes.iter().map(|node| reach.view().zone_of(node) == "a").collect();
        assert_eq!(is_near, [false, false, true, true], "room {room}");
    }
}

#[test]
fn segments_in_one_zone_are_sent_again_when_another_zone_returns() {
    let mut state = EgressState::default();
    state.record(ROOM, 0, info("a"), false, 0, S);
    drive(&mut state, S);
    state.stop("a", S);
    drive(&mut state, S);

    state.replicated("a", S, member("ND_near"));
    state.follow_cluster(&reach_in_zones(&[("ND_near", "a")]));
    assert_eq!(state.unreplicated(), []);

    let two_zones = reach_in_zones(&[("ND_near", "a"), ("ND_far", "b")]);
    state.follow_cluster(&two_zones);
    assert_eq!(state.unreplicated().len(), 1);

    state.replicated("a", S, member("ND_far"));
    state.follow_cluster(&two_zones);
    assert_eq!(state.unreplicated(), []);
}

#[test]
fn segments_are_sent_again_to_a_node_that_has_restarted() {
    let mut state = EgressState::default();
    let before = member("ND_other");
    state.record(ROOM, 0, info("a"), false, 0, S);
    drive(&mut state, S);
    state.stop("a", S);
    drive(&mut state, S);
    state.replicated("a", S, before.clone());
    assert_eq!(state.unreplicated(), []);

    state.follow_cluster(&reach(&[MemberId { boot_id: BootId::after(None, 2), ..before }], 2 * S));
    assert_eq!(state.unreplicated().len(), 1);
}

#[test]
fn moved_recording_that_no_node_has_is_composed_by_its_former_host() {
    let mut state = EgressState::default();
    state.set_slots(1);
    state.record(ROOM, 0, info("a"), false, 0, S);
    drive(&mut state, S);
    state.room_closed(ROOM, true, S);
    drive(&mut state, S);
    state.follow_cluster(&reach(&[], S));

    for (at, is_elsewhere, expected) in [(51, true, &["search a"][..]), (101, false, &["search a", "compose a"])] {
        state.follow_cluster(&reach(&[], at * S));
        state.search_finished("a", is_elsewhere, at * S);
        assert_eq!(drive(&mut state, at * S), expected);
    }
}

/// Recordings that were composed at these times.
fn finished(at: &[(&str, i64)]) -> EgressState {
    let mut state = EgressState::default();
    state.set_slots(1);
    for (id, at) in at {
        state.record(ROOM, 0, info(id), false, 0, at * S);
        drive(&mut state, at * S);
        state.stop(id, at * S);
        drive(&mut state, at * S);
        state.composed(id, Ok(composed()), at * S);
        state.archived(id, at * S);
        drive(&mut state, at * S);
    }

    state
}

#[test]
fn recording_leaves_the_service_with_its_segments() {
    let mut state = finished(&[("a", 100), ("b", 150)]);
    let retention = Retention { capture: Duration::from_secs(10), recording: Duration::from_secs(60), bytes: 0 };
    let mut at = |at: i64| {
        state.apply_retention(&retention, &BTreeMap::new(), at * S);
        drive(&mut state, at * S)
    };
    assert_eq!(at(109), Vec::<String>::new());
    assert_eq!(at(110), ["delete capture a"]);
    assert_eq!(at(159), Vec::<String>::new());
    assert_eq!(at(160), ["delete capture b"]);

    state.capture_deleted("a", true);
    state.capture_deleted("b", false);
    assert!(state.recordings().keys().eq(["b"]));
}

#[test]
fn recording_is_not_deleted_while_it_is_composed() {
    let mut busy = EgressState::default();
    busy.set_slots(1);
    assert!(busy.accept_composition(info("b"), member("ND_one")) && !busy.delete("b"));
    busy.composed("b", Ok(composed()), S);
    busy.result_delivered("b");
    assert!(busy.delete("b"));
    assert_eq!(drive(&mut busy, S), ["compose b", "delete b"]);
}

#[test]
fn disk_limit_deletes_segments_before_the_oldest_recording() {
    let disk_usage = ["a", "b"].map(|id| (id.to_owned(), DiskUsage { capture: 10, result: 3 }));
    let cleaned = |bytes| {
        let mut state = finished(&[("b", 100), ("a", 150)]);
        let retention = Retention { bytes, ..Retention::default() };
        let excess = state.apply_retention(&retention, &BTreeMap::from(disk_usage.clone()), 200 * S);
        (drive(&mut state, 200 * S).join(", "), excess)
    };
    assert_eq!(cleaned(26), (String::new(), 0));
    assert_eq!(cleaned(16), ("delete capture b".into(), 0));
    assert_eq!(cleaned(5), ("delete capture b, delete capture a".into(), 1));
}

#[test]
fn running_and_moved_recordings_are_kept_until_they_end() {
    let retention = Retention { capture: Duration::from_secs(10), recording: Duration::from_secs(60), bytes: 1 };
    let disk_usage = BTreeMap::from([("a".to_owned(), DiskUsage { capture: 10, result: 0 })]);
    let mut state = EgressState::default();
    state.record(ROOM, 0, info("a"), false, 0, 100 * S);
    drive(&mut state, 100 * S);
    state.apply_retention(&retention, &disk_usage, 1_000 * S);
    assert_eq!(drive(&mut state, 1_000 * S), Vec::<String>::new(), "the recording is being captured");

    state.room_closed(ROOM, true, 1_000 * S);
    drive(&mut state, 1_000 * S);
    let at = |state: &mut EgressState, at: i64| {
        state.apply_retention(&retention, &disk_usage, at * S);
        drive(state, at * S)
    };
    assert_eq!(at(&mut state, 1_100), ["status a"]);

    let running = state.recordings()["a"].egress.clone();
    state.status_received("a", Some(running.clone()));
    assert_eq!(at(&mut state, 1_200), ["status a"], "the recording still runs on the other node");

    let complete = lk::EgressInfo { status: EgressStatus::EgressComplete as i32, updated_at: 1_200 * S, ..running };
    state.status_received("a", Some(complete));
    state.archived("a", 1_200 * S);
    assert_eq!(at(&mut state, 1_205), ["delete capture a"], "the disk limit is exceeded");
}

#[test]
fn replica_of_a_stopped_recording_is_not_active_although_its_host_is_lost() {
    let mut state = EgressState::default();
    let host = member("ND_host");
    let paused = lk::EgressInfo { status: EgressStatus::EgressActive as i32, details: "paused".into(), ..info("a") };
    state.set_slots(1);
    state.store_replica(paused.clone(), host.clone());
    assert!(state.stop_copy("a", 5 * S));

    // The host sent this status before the stop.
    state.store_replica(paused, host);
    assert_eq!(
        (status(&state, "a"), state.recordings()["a"].egress.details.as_str()),
        (EgressStatus::EgressEnding, "")
    );

    [6, 36].into_iter().for_each(|second| state.follow_cluster(&reach(&[], second * S)));
    state.search_finished("a", false, 36 * S);
    assert_eq!(drive(&mut state, 36 * S), ["search a", "compose a"]);
    assert_eq!(state.recordings()["a"].egress.ended_at, 5 * S);
}
