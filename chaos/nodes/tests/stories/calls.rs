//! Calls of the server API that wait for a client, while nodes are overloaded or fail.

use crate::site::{PATIENCE, Site, story, until};
use serde_json::{Value, json};
use starling_chaos::bot::BotEvent;
use starling_chaos::testbed::Signal;
use starling_chaos::testbed::http_client::{HttpError, call_room_service};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// The calls that a host lets wait at a time; it tells the other nodes to repeat further ones.
const WAITING_MAX: usize = 1_024;

/// Calls a bot through node 0. It answers with the method's name after the wait.
fn call(site: &Site, room: &str, method: &str, wait: Duration) -> JoinHandle<Result<Value, HttpError>> {
    let node = site.nodes[0].http();
    let body = json!({
        "room": room,
        "destination_identity": room,
        "method": method,
        "payload": wait.as_millis().to_string(),
        "response_timeout_ms": 80_000,
    });
    tokio::spawn(async move { call_room_service(&node, "PerformRpc", &body, PATIENCE).await })
}

/// The methods that were called at the bots, sorted.
fn arrived(site: &Site) -> Vec<String> {
    let mut methods = Vec::new();
    site.bots.for_each_log(|log| {
        for (_, event) in &log.events {
            if let BotEvent::Called { method } = event {
                methods.push(method.clone());
            }
        }
    });
    methods.sort();
    methods
}

fn is_unavailable(error: &HttpError) -> bool {
    matches!(error, HttpError::Status { status: 503, .. })
}

/// Opens a room at node 1, with a bot of the same name.
async fn open(site: &mut Site, room: &str) {
    site.create_room_at(1, room).await;
    site.join(room, &[room]).await;
}

#[test]
fn waiting_calls_refuse_no_join() {
    story(2, async |site| {
        site.start_cluster().await;
        site.operate(0, "nodes/n1/cordon", json!({})).await;
        let rooms = ["first", "second"];
        for room in rooms {
            open(site, room).await;
        }

        let mut calls = Vec::new();
        for number in 0..1_100 {
            let method = format!("{number:04}");
            let answer = call(site, rooms[number % 2], &method, Duration::from_secs(12));
            calls.push((method, answer));
            sleep(Duration::from_millis(1)).await;
        }
        until("the host is full", async || arrived(site).len() == WAITING_MAX).await;

        site.join("other", &["ada", "bob", "cy", "dan"]).await;
        site.bots.for_each_log(|log| {
            let is_refused = log.events.iter().any(|(_, event)| matches!(event, BotEvent::Refused { .. }));
            assert!(!is_refused, "{}: {:?}", log.identity, log.events);
        });
        assert!(calls.iter().all(|(_, answer)| !answer.is_finished()), "the guests have joined while all calls wait");

        let mut answered = Vec::new();
        for (method, answer) in calls {
            match answer.await.unwrap() {
                Ok(answer) => {
                    assert_eq!(answer["payload"], method);
                    answered.push(method);
                }
                Err(error) => assert!(is_unavailable(&error), "{error}"),
            }
        }
        assert_eq!(answered.len(), WAITING_MAX);
        assert_eq!(answered, arrived(site));
    });
}

#[test]
fn a_waiting_call_outlasts_a_pause_of_the_only_node_that_can_host_its_room() {
    // The longer pause counts as a death.
    for (pause_ms, is_answered) in [(2_500, true), (8_000, false)] {
        story(2, async |site| {
            site.start_cluster().await;
            site.operate(0, "nodes/n1/cordon", json!({})).await;
            // One of them has its directory at the other node.
            let rooms = ["a", "b", "c", "d"];
            for room in rooms {
                open(site, room).await;
            }

            let calls = rooms.map(|room| call(site, room, room, Duration::from_secs(4)));
            until("the calls arrive", async || arrived(site) == rooms).await;
            site.signal(1, Signal::Pause);
            sleep(Duration::from_millis(pause_ms)).await;
            site.signal(1, Signal::Continue);

            for (room, answer) in rooms.into_iter().zip(calls) {
                match answer.await.unwrap() {
                    Ok(answer) => assert_eq!(answer["payload"], room),
                    Err(error) => assert!(!is_answered && is_unavailable(&error), "{error}"),
                }
            }
            assert_eq!(arrived(site), rooms);
        });
    }
}

#[test]
fn a_call_that_has_waited_long_is_answered_at_the_next_host() {
    for host_dies in [false, true] {
        story(3, async |site| {
            site.start_cluster().await;
            open(site, "talk").await;
            site.standby(0, "talk").await;

            let long = call(site, "talk", "long", Duration::from_secs(34));
            sleep(Duration::from_secs(31)).await;
            call(site, "talk", "short", Duration::ZERO).await.unwrap().unwrap();
            if host_dies {
                site.signal(1, Signal::Kill);
            } else {
                site.move_room(0, "talk", 2).await;
            }

            assert_eq!(long.await.unwrap().unwrap()["payload"], "long");
            assert_eq!(arrived(site), ["long", "short"]);
        });
    }
}
