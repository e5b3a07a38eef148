//! Webhook events at the end of a room.

use super::*;
use starling_webhooks::WebhookMessage;
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::pin::pin;

#[tokio::test(start_paused = true)]
async fn recording_events_sent_while_the_room_closes_are_all_delivered() {
    let node = Node::start(|config| config.webhook_urls.set(vec!["http://receiver.invalid".into()])).await;
    let _alice = node.join("room", "alice").await;
    let context = node.rooms.local();
    let room = *context.rooms().iter().next().unwrap().key();
    let mut sent = node.rooms.webhooks.queue.take_receiver().unwrap();

    // Each poll of the call is followed by an event, before the room's actor can run.
    let mut ids = Vec::new();
    let name = "room".into();
    let mut closing = pin!(node.rooms.delete_room(&name));
    let closed = poll_fn(|task| {
        let closed = closing.as_mut().poll(task);
        ids.push(format!("EV_{}", ids.len()));
        let egress = lk::EgressInfo { egress_id: "EG_1".into(), ..Default::default() };
        let event =
            lk::WebhookEvent { id: ids[ids.len() - 1].clone(), egress_info: Some(egress), ..Default::default() };
        context.send_recording_webhook(&event, BTreeSet::new(), Some(room));
        closed
    });
    assert!(closed.await.unwrap());

    settle().await;

    assert!(context.rooms().is_empty());
    let sent = std::iter::from_fn(|| sent.try_recv().ok()).filter_map(|message| match message {
        WebhookMessage::Send { event, .. } if ids.contains(&event.id) => Some(event.id.clone()),
        _ => None,
    });
    assert_eq!(sent.collect::<Vec<_>>(), ids);
}
