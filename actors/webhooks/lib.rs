//! Webhook events of rooms and recordings. A room keeps each event until the webhook sender of its host has delivered it. The room's
//! replicas have these events as well, so that the next host sends them if this one fails. When a room closes before all of
//! its events are delivered, another node keeps a copy, and sends them if this one leaves or fails. The same applies to the
//! events of recordings, which can outlast their room.

mod backup;
mod order;
mod queue;

pub use backup::COPIES_MAX;
pub use queue::{EarlierEvents, OrderQuery, RoomStage, WebhookMessage, WebhookQueue};

use crate::backup::WebhookBackups;
use backup::{BackupMessage, BackupState};
use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberId};
use starling_cluster::messaging::{ClusterHandle, Topic, Urgency};
use starling_core::PendingWebhook;
use starling_media_types::id::RoomKey;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::ids::Numbers;
use starling_runtime::live_setting::LiveSetting;
use starling_runtime::node_calls::count_dropped;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Topic of casts with a [`BackupMessage`], and of calls with an [`OrderQuery`].
pub const WEBHOOK: Topic = Topic(0x0700);

/// The webhook events of one node.
#[derive(Debug)]
pub struct Webhooks {
    /// Events on their way to the sender.
    pub queue: WebhookQueue,
    backups: WebhookBackups,
    cluster: Arc<dyn ClusterHandle>,
    me: MemberId,
    numbers: Numbers,
    urls: LiveSetting<Vec<String>>,
}

impl Webhooks {
    /// No events yet. `urls` receive every event.
    #[must_use]
    pub fn new(cluster: Arc<dyn ClusterHandle>, numbers: Numbers, urls: LiveSetting<Vec<String>>) -> Self {
        let me = cluster.view().borrow().me.clone();
        Self { queue: WebhookQueue::default(), backups: WebhookBackups::default(), cluster, me, numbers, urls }
    }

    /// Records that a URL has received an event of a closed room.
    pub fn delivered(&self, room: RoomKey, id: &str, url: &str) {
        if let Some(backup) = self.backups.state().delivered(room, id, url, &self.urls.get()) {
            self.send(&backup, &BackupMessage::Forget { room: room.0 });
        }
    }

    /// Sends an event of a recording whose room is not here any more, after those of the closed `room`.
    pub fn keep_recording_event(&self, recording: &str, room: Option<RoomKey>, event: PendingWebhook) {
        let room = room.unwrap_or_else(|| self.numbers.room());
        let mut state = self.backups.state();
        let room = state.recording_changed(recording, room, event.clone());
        self.back_up(&mut state, room);
        drop(state);
        self.queue.push(WebhookMessage::Send { room, event: Arc::new(event) });
    }

    /// Sends an event of a room that has ended with an earlier process.
    pub fn send_for_lost_room(&self, event: PendingWebhook) {
        let room = self.numbers.room();
        self.keep(room, vec![event.clone()]);
        self.queue.push(WebhookMessage::Send { room, event: Arc::new(event) });
    }

    /// Keeps the undelivered events of a closed room. The webhook sender has them already.
    pub fn keep(&self, room: RoomKey, events: Vec<PendingWebhook>) {
        if events.is_empty() {
            return;
        }
        let mut state = self.backups.state();
        state.closed(room, events);
        self.back_up(&mut state, room);
    }

    /// Sends the undelivered events of a closed room or a recording to the node that keeps the copy.
    fn back_up(&self, state: &mut BackupState, room: RoomKey) {
        let view = self.cluster.view();
        let view = view.borrow();
        let others: Vec<&MemberId> = view
            .living()
            .filter(|member| matches!(member.link, LinkState::Up | LinkState::Silent))
            .map(|member| &member.id)
            .collect();
        if let Some((backup, events)) = state.copy(room, &others) {
            self.send(&backup, &BackupMessage::Keep { room: room.0, events });
        }
    }

    /// Handles a message of another node.
    pub fn receive(&self, from: &MemberId, body: &[u8]) {
        match decode::<BackupMessage>(body) {
            Ok(message) => {
                if !self.backups.state().receive(from, message) {
                    count_dropped("overload");
                }
                // The sender may have left since, and no further change of the view would report that.
                let view = Arc::clone(&self.cluster.view().borrow());
                if view.living().all(|member| member.id != *from) {
                    self.view_changed(&view);
                }
            }
            Err(error) => {
                count_dropped("unreadable");
                tracing::debug!(%from, %error, "dropped an unreadable webhook message");
            }
        }
    }

    /// Sends the events that this node keeps for nodes that are no longer members.
    pub fn view_changed(&self, view: &View) {
        let living: BTreeSet<&MemberId> = view.living().map(|member| &member.id).collect();
        // The lock is held until the sender has the events, so that an `OrderQuery` finds them in one of both places.
        let mut state = self.backups.state();
        let lost: Vec<_> = state.take_lost(&living).into_iter().map(|events| (self.numbers.room(), events)).collect();
        for (room, events) in &lost {
            state.closed(*room, events.clone());
            for event in events {
                self.queue.push(WebhookMessage::Send { room: *room, event: Arc::new(event.clone()) });
            }
        }
        state.without_copy(&living).into_iter().for_each(|room| self.back_up(&mut state, room));
    }

    fn send(&self, to: &MemberId, message: &BackupMessage) {
        let sent = encode(message).map(|body| self.cluster.cast(to, WEBHOOK, Urgency::Needed, body));
        if !matches!(sent, Ok(Ok(()))) {
            tracing::debug!(%to, "cannot send a message about webhook events of a closed room");
        }
    }
}
