//! Webhook events of rooms and recordings. A room keeps each event until the webhook sender of its host has delivered it. The room's
//! replicas have these events as well, so that the next host sends them if this one fails. When a room closes before all of
//! its events are delivered, another node keeps a copy, and sends them if this one leaves or fails. The same applies to the
//! events of recordings, which can outlast their room.

pub(crate) mod backup;
pub(crate) mod order;
pub(crate) mod state;

pub use state::{EarlierEvents, OrderQuery, PendingWebhook, WebhookMessage, webhook_room_name};

use crate::node_context::NodeContext;
use crate::room::RoomMessage;
use backup::{BackupMessage, BackupState};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{Topic, Urgency};
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use starling_runtime::encoding::{decode, encode};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Topic of casts with a [`BackupMessage`], and of calls with an [`OrderQuery`].
pub(crate) const WEBHOOK: Topic = Topic(0x0700);

impl NodeContext {
    /// Reports that a URL has received an event, or that sending it there has failed for good.
    pub fn webhook_delivered(&self, room: RoomKey, id: &str, url: &str) {
        if let Some(entry) = self.rooms.get(&room) {
            let message = RoomMessage::WebhookDelivered { id: id.into(), url: url.into() };
            // A room that closes handles this message before its actor ends.
            let _ = entry.actor.cast(message);
        } else if let Some(backup) =
            self.webhook_backups.state().delivered(room, id, url, &self.config.webhook_urls.get())
        {
            send(self, &backup, &BackupMessage::Forget { room: room.0 });
        }
    }

    /// Sends an event of a recording to the configured URLs, and to those that its request names. `room` is the recorded
    /// room, if this node hosts or hosted it.
    pub fn send_recording_webhook(&self, event: &lk::WebhookEvent, requested: BTreeSet<String>, room: Option<RoomKey>) {
        if self.config.webhook_urls.get().is_empty() && requested.is_empty() {
            return;
        }
        let recording = event.egress_info.as_ref().map(|egress| egress.egress_id.clone()).unwrap_or_default();
        let (id, body) = (event.id.clone(), Blob::of(event));
        let event = PendingWebhook { id, event: body, requested, ..PendingWebhook::default() };
        match room.and_then(|room| self.rooms.get(&room)) {
            Some(entry) => {
                // A room that closes handles this message before its actor ends.
                let _ = entry.actor.cast(RoomMessage::RecordingWebhook { recording, event: Box::new(event) });
            }
            None => self.keep_recording_webhook(&recording, room, event),
        }
    }

    /// Sends an event of a recording whose room is not here any more, after those of the closed `room`.
    pub(crate) fn keep_recording_webhook(&self, recording: &str, room: Option<RoomKey>, event: PendingWebhook) {
        let room = room.unwrap_or_else(|| self.numbers.room());
        let mut state = self.webhook_backups.state();
        let room = state.recording_changed(recording, room, event.clone());
        self.back_up(&mut state, room);
        drop(state);
        self.webhook_queue.push(WebhookMessage::Send { room, event: Arc::new(event) });
    }

    /// Keeps the undelivered events of a closed room. The webhook sender has them already.
    pub(crate) fn keep_webhooks(&self, room: RoomKey, events: Vec<PendingWebhook>) {
        if events.is_empty() {
            return;
        }
        let mut state = self.webhook_backups.state();
        state.closed(room, events);
        self.back_up(&mut state, room);
    }

    /// Sends the undelivered events of a closed room or a recording to the node that keeps the copy.
    fn back_up(&self, state: &mut BackupState, room: RoomKey) {
        let view = self.cluster.view();
        let view = view.borrow();
        let others: Vec<&MemberId> = view.living().map(|member| &member.id).filter(|id| **id != self.me).collect();
        if let Some((backup, events)) = state.copy(room, &others) {
            send(self, &backup, &BackupMessage::Keep { room: room.0, events });
        }
    }
}

/// Handles a message of another node.
pub(crate) fn receive(context: &NodeContext, from: &MemberId, body: &[u8]) {
    match decode::<BackupMessage>(body) {
        Ok(message) => {
            if !context.webhook_backups.state().receive(from, message) {
                crate::dispatcher::count_dropped("overload");
            }
            // The sender may have left since, and no further change of the view would report that.
            let view = Arc::clone(&context.cluster.view().borrow());
            if view.living().all(|member| member.id != *from) {
                view_changed(context, &view);
            }
        }
        Err(error) => {
            crate::dispatcher::count_dropped("unreadable");
            tracing::debug!(%from, %error, "dropped an unreadable webhook message");
        }
    }
}

/// Sends the events that this node keeps for nodes that are no longer members.
pub(crate) fn view_changed(context: &NodeContext, view: &View) {
    let living: BTreeSet<&MemberId> = view.living().map(|member| &member.id).collect();
    // The lock is held until the sender has the events, so that an `OrderQuery` finds them in one of both places.
    let mut state = context.webhook_backups.state();
    let lost: Vec<_> = state.take_lost(&living).into_iter().map(|events| (context.numbers.room(), events)).collect();
    for (room, events) in &lost {
        state.closed(*room, events.clone());
        for event in events {
            context.webhook_queue.push(WebhookMessage::Send { room: *room, event: Arc::new(event.clone()) });
        }
    }
    lost.iter().for_each(|(room, _)| context.back_up(&mut state, *room));
}

fn send(context: &NodeContext, to: &MemberId, message: &BackupMessage) {
    let sent = encode(message).map(|body| context.cluster.cast(to, WEBHOOK, Urgency::Needed, body));
    if !matches!(sent, Ok(Ok(()))) {
        tracing::debug!(%to, "cannot send a message about webhook events of a closed room");
    }
}
