//! Webhooks arrive in order and once, although their receiver or their node fails.

use crate::site::{Site, story, until};
use serde_json::json;
use starling_chaos::testbed::{Behaviour, Signal, WebhookReceiver};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

const ONE_ROOM: [&str; 2] = ["room_started", "room_finished"];

async fn start(site: &mut Site, behaviour: Behaviour) -> WebhookReceiver {
    let receiver = site.receive_webhooks().expect("a receiver");
    receiver.behave(behaviour);
    site.start_cluster().await;
    receiver
}

/// The events of a room, in the order of their arrival.
fn events(receiver: &WebhookReceiver, room: &str) -> Vec<String> {
    receiver.accepted().into_iter().filter(|webhook| webhook.room == room).map(|webhook| webhook.event).collect()
}

/// Waits for these events, and then for any that would follow them.
async fn expect_events(receiver: &WebhookReceiver, room: &str, expected: &[&str]) {
    until("all events arrive", async || events(receiver, room).len() >= expected.len()).await;
    sleep(Duration::from_secs(2)).await;

    let ids: BTreeSet<String> = receiver.accepted().into_iter().map(|webhook| webhook.id).collect();
    assert_eq!(events(receiver, room), expected);
    assert_eq!(ids.len(), receiver.accepted().len());
}

async fn await_refusal(receiver: &WebhookReceiver) {
    let before = receiver.refused();
    until("an event is refused", async || receiver.refused() > before).await;
}

#[test]
fn events_outlast_their_host_and_two_minutes_without_a_receiver() {
    story(3, async |site| {
        let receiver = start(site, WebhookReceiver::DOWN).await;
        site.create_room_at(1, "talk").await;
        site.join("talk", &["ada"]).await;
        site.standby(0, "talk").await;
        site.signal(1, Signal::Kill);
        until("another node hosts the room", async || site.host(0, "talk").await.is_some_and(|host| host != 1)).await;
        site.hear_each_other().await;
        site.bots.leave("ada");

        site.stop_health_checks();
        sleep(Duration::from_secs(120)).await;
        receiver.behave(WebhookReceiver::UP);
        let ada = ["participant_joined", "track_published", "track_unpublished", "participant_left"];
        expect_events(&receiver, "talk", &[&["room_started"], &ada[..], &["room_finished"]].concat()).await;
    });
}

#[test]
fn events_of_a_closed_room_survive_its_node() {
    story(2, async |site| {
        let receiver = start(site, WebhookReceiver::DOWN).await;
        site.create_room_at(1, "talk").await;
        site.delete_room(0, "talk").await;
        site.signal(1, Signal::Kill);

        receiver.behave(WebhookReceiver::UP);
        expect_events(&receiver, "talk", &ONE_ROOM).await;
    });
}

#[test]
fn a_slow_receiver_gets_each_event_once() {
    story(1, async |site| {
        let receiver = start(site, |_| (200, Duration::from_secs(12))).await;
        site.create_room(0, "talk").await;
        site.delete_room(0, "talk").await;

        expect_events(&receiver, "talk", &ONE_ROOM).await;
    });
}

#[test]
fn an_event_that_always_fails_lets_later_ones_pass() {
    story(1, async |site| {
        let receiver =
            start(site, |webhook| (if webhook.event == "room_started" { 500 } else { 200 }, Duration::ZERO)).await;
        site.create_room(0, "talk").await;
        site.delete_room(0, "talk").await;
        expect_events(&receiver, "talk", &["room_finished"]).await;

        receiver.behave(WebhookReceiver::UP);
        expect_events(&receiver, "talk", &["room_finished", "room_started"]).await;
    });
}

#[test]
fn events_arrive_once_although_their_node_restarts() {
    for nodes in [1, 2] {
        story(nodes, async |site| {
            let receiver = start(site, WebhookReceiver::DOWN).await;
            site.create_room_at(0, "talk").await;
            site.delete_room(0, "talk").await;
            for _ in 0..2 {
                site.terminate(0).await;
                receiver.behave(WebhookReceiver::UP);
                site.start_again(0).await;
                expect_events(&receiver, "talk", &ONE_ROOM).await;
            }
        });
    }
}

#[test]
fn events_arrive_once_after_the_end_of_all_nodes() {
    story(2, async |site| {
        let receiver = start(site, WebhookReceiver::DOWN).await;
        site.create_room_at(0, "talk").await;
        site.delete_room(0, "talk").await;
        sleep(Duration::from_secs(2)).await;
        site.signal(0, Signal::Kill);
        site.signal(1, Signal::Kill);

        receiver.behave(WebhookReceiver::UP);
        site.start_again(1).await;
        expect_events(&receiver, "talk", &ONE_ROOM).await;
        site.start_again(0).await;
        site.agree().await;
        expect_events(&receiver, "talk", &ONE_ROOM).await;
    });
}

/// A room on the second node ends, and a new one with its name opens on `host` while `room_finished` is refused.
fn successor_waits(host: usize, loses_first_host: bool) {
    story(3, async |site| {
        let receiver =
            start(site, |webhook| (if webhook.event == "room_finished" { 503 } else { 200 }, Duration::ZERO)).await;
        let old = site.create_room_at(1, "talk").await;
        site.delete_room(0, "talk").await;
        await_refusal(&receiver).await;
        if loses_first_host {
            site.signal(1, Signal::Kill);
            // A former host keeps the room's document for 10 s, and cannot tell whether the lost host had closed the room.
            until("the name is free", async || site.try_call(0, "CreateRoom", json!({ "name": "talk" })).await.is_ok())
                .await;
        }

        let new = site.create_room_at(host, "talk").await;
        await_refusal(&receiver).await;
        receiver.behave(WebhookReceiver::UP);
        expect_events(&receiver, "talk", &["room_started", "room_finished", "room_started"]).await;
        let sids: Vec<String> = receiver.accepted().into_iter().map(|webhook| webhook.room_sid).collect();
        assert_eq!(sids, [old.clone(), old, new]);
    });
}

#[test]
fn a_room_follows_its_predecessor_on_the_same_node() {
    successor_waits(1, false);
}

#[test]
fn a_room_follows_its_predecessor_on_another_node() {
    successor_waits(2, false);
}

#[test]
fn a_room_follows_its_predecessor_on_a_lost_node() {
    successor_waits(2, true);
}
