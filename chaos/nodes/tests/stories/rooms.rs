//! Rooms that end, and people who leave, while nodes fail and rooms move.

use crate::site::{PATIENCE, name, story, until};
use serde_json::json;
use starling_chaos::fault::{Fault, Migration, Partition};
use starling_chaos::testbed::Signal;
use starling_chaos::testbed::http_client::{call_room_service, request};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

#[test]
fn a_room_deleted_after_a_move_stays_deleted_when_its_host_dies() {
    story(3, async |site| {
        site.start_cluster().await;
        let mut sids = Vec::new();
        let rooms: Vec<String> = (0..12).map(|number| format!("room-{number}")).collect();
        for room in &rooms {
            sids.push(site.create_room_at(2, room).await);
        }
        for room in &rooms {
            site.delete_room(0, room).await;
        }

        site.signal(2, Signal::Kill);
        for room in &rooms {
            assert!(!sids.contains(&site.create_room(0, room).await), "{room} has returned");
        }
    });
}

#[test]
fn a_standby_that_has_missed_the_end_of_a_room_does_not_revive_it() {
    story(3, async |site| {
        site.start_cluster().await;
        site.create_room_at(0, "talk").await;
        let standby = site.standby(0, "talk").await;
        sleep(Duration::from_secs(1)).await;
        site.signal(standby, Signal::Pause);
        site.await_state(0, standby, "dead").await;
        site.delete_room(0, "talk").await;

        site.signal(standby, Signal::Continue);
        site.agree().await;
        sleep(Duration::from_secs(15)).await;
        site.signal(0, Signal::Kill);
        site.await_state(standby, 0, "dead").await;
        sleep(Duration::from_secs(5)).await;
        assert_eq!(site.host(standby, "talk").await, None);
    });
}

#[test]
fn a_participant_who_leaves_during_a_move_is_gone_at_once() {
    story(2, async |site| {
        site.start_cluster().await;
        site.create_room_at(0, "talk").await;
        site.join("talk", &["ada"]).await;

        for delay_ms in (0..12).step_by(2) {
            let guest = format!("guest-{delay_ms}");
            site.join("talk", &[&guest]).await;
            let target = 1 - site.host(0, "talk").await.unwrap();
            let migration = Migration { rooms: vec!["talk".into()], to: target };
            Fault::from(migration).inject(0, site).await.unwrap();
            sleep(Duration::from_millis(delay_ms)).await;
            site.bots.leave(&guest);

            let left_ms = site.clock.now_ms();
            until("the guest is gone", async || {
                let room = site.room(0, "talk").await;
                room["host"] == name(target) && room["participants"].as_array().unwrap().len() == 1
            })
            .await;
            assert!(site.clock.now_ms() - left_ms < 3_000, "{guest} stayed for {} ms", site.clock.now_ms() - left_ms);
        }
    });
}

#[test]
fn a_new_cluster_creates_rooms_through_each_node_that_is_ready() {
    story(3, async |site| {
        site.start_with_seeds(0, &[], true).unwrap();
        for node in 0..3 {
            site.start_again(node).await;
            for number in 0..6 {
                let asked_ms = site.clock.now_ms();
                site.create_room(number % (node + 1), &format!("room-{node}-{number}")).await;
                assert!(site.clock.now_ms() - asked_ms < 1_000);
            }
        }
    });
}

#[test]
fn a_room_whose_host_does_not_answer_is_unavailable_on_every_route() {
    story(2, async |site| {
        site.start_cluster().await;
        site.create_room_at(1, "silent").await;
        Fault::from(Partition::Links(1)).inject(0, site).await.unwrap();

        let methods = "ListRooms DeleteRoom ListParticipants GetParticipant RemoveParticipant MoveParticipant ForwardParticipant \
            MutePublishedTrack UpdateParticipant UpdateSubscriptions SendData PerformRpc UpdateRoomMetadata";
        let paths = methods.split(' ').map(|method| format!("/twirp/livekit.RoomService/{method}"));
        let dispatches =
            ["Create", "Delete", "List"].map(|verb| format!("/twirp/livekit.AgentDispatchService/{verb}Dispatch"));
        let others = ["/twirp/livekit.Egress/ListEgress", "/meet/room/polls/list"].map(str::to_owned);

        let mut requests = JoinSet::new();
        for path in paths.chain(dispatches).chain(others) {
            let node = site.nodes[0].http();
            let body = json!({"room": "silent", "room_name": "silent", "names": ["silent"], "identity": "ada", "muted": true,
                "destination_identity": "ada", "destination_room": "other"});
            requests
                .spawn(async move { format!("{:?} at {path}", request(&node, &path, Some(&body), PATIENCE).await) });
        }

        let mut answers = requests.join_all().await;
        answers.retain(|answer| !answer.starts_with("Err(Status { status: 503"));
        assert_eq!(answers, [""; 0]);
    });
}

/// The twelve names have every combination of directory node and standby.
#[test]
fn rooms_wait_for_a_standby_that_pauses_as_their_host_dies() {
    for pause_ms in [600, 1_200, 2_000] {
        story(3, async |site| {
            site.start_cluster().await;
            let mut rooms = Vec::new();
            for room in (0..12).map(|number| format!("room-{number}")) {
                let sid = site.create_room_at(0, &room).await;
                site.standby(0, &room).await;
                rooms.push((room, sid));
            }
            // Until the former hosts have dropped their documents.
            sleep(Duration::from_secs(12)).await;

            site.signal(0, Signal::Kill);
            site.signal(1, Signal::Pause);
            let mut requests = JoinSet::new();
            for (room, sid) in rooms {
                let http = site.nodes[2].http();
                requests.spawn(async move {
                    let found = call_room_service(&http, "CreateRoom", &json!({ "name": room }), PATIENCE).await;
                    assert_eq!(found.unwrap()["sid"], sid, "{room} after a pause of {pause_ms} ms");
                });
            }

            sleep(Duration::from_millis(pause_ms)).await;
            site.signal(1, Signal::Continue);
            requests.join_all().await;
        });
    }
}
