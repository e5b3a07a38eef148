//! Sends LiveKit's webhooks: those of this node's rooms, and those of its recordings. Each room name has a queue for each
//! URL, so that a URL receives the events of a room in their order, and a slow one delays only itself.

mod delivery;
mod queue;
mod receiver;
mod send_queue;
mod signature;

pub use receiver::{WebhookError, check_webhooks, is_https, url_problem};

use crate::callback::Callback;
use crate::config::Webhook;
use crate::queue::{EarlierEvents, OrderQuery, WebhookMessage};
use crate::service::Webhooks;
use crate::table::State;
use delivery::{DeliveryClient, loggable};
use parking_lot::Mutex;
use queue::{Entry, Event, Queue};
use receiver::Receiver;
use starling_media_types::id::RoomKey;
use starling_protocol::RoomName;
use starling_protocol::keys::KeyRing;
use starling_protocol::{json, livekit as lk};
use starling_room_logic::{PendingWebhook, webhook_room_name};
use starling_runtime::clock;
use starling_runtime::live_setting::LiveSetting;
use starling_storage::GuardedClient;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

/// Interval at which a stopping node checks whether its events are sent.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    room_name: RoomName,
    receiver: Receiver,
    /// The queue has the events that were set aside, which delay no others.
    is_aside: bool,
}

/// Tells a room that an event needs no further attempt. The texts are the event's id and the URL.
type ReportToRoom = Box<dyn Fn(RoomKey, &str, &str) + Send + Sync>;

/// The webhook sender of this node.
pub struct WebhookSender {
    client: DeliveryClient,
    /// Receivers of later events.
    pub config: LiveSetting<Webhook>,
    /// URLs in the operator's presets of rooms.
    preset_urls: BTreeSet<String>,
    keys: LiveSetting<KeyRing>,
    webhooks: Arc<Webhooks>,
    report_to_room: ReportToRoom,
    /// Each queue has a task, which removes it once it is empty.
    queues: Mutex<BTreeMap<QueueKey, Queue>>,
    table_task: JoinHandle<()>,
    /// Start of this process, seconds since the epoch.
    started_s: i64,
}

impl std::fmt::Debug for WebhookSender {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("WebhookSender").finish_non_exhaustive()
    }
}

impl WebhookSender {
    /// Sends events until the node stops.
    pub fn start(
        config: Webhook,
        preset_urls: BTreeSet<String>,
        keys: LiveSetting<KeyRing>,
        guarded: GuardedClient,
        webhooks: Arc<Webhooks>,
        report_to_room: ReportToRoom,
    ) -> Arc<Self> {
        let config = LiveSetting::new(config);
        let messages = webhooks.queue.take_receiver();
        let sender = Arc::new(Self {
            client: DeliveryClient::new(config.clone(), keys.clone(), guarded),
            config,
            preset_urls,
            keys,
            webhooks: Arc::clone(&webhooks),
            report_to_room,
            queues: Mutex::default(),
            table_task: tokio::spawn(async move { webhooks.run().await }),
            started_s: delivery::now_s(),
        });

        if let Some(mut messages) = messages {
            let sender = Arc::clone(&sender);
            tokio::spawn(async move {
                while let Some(message) = messages.recv().await {
                    sender.handle(message);
                }
            });
        }

        sender
    }

    /// Stores the undelivered events, and closes the table. Returns whether they are stored.
    pub async fn stop(&self) -> bool {
        self.webhooks.prepare_to_stop().await;
        let is_stored = self.webhooks.registry.store().await;
        self.table_task.abort();
        is_stored
    }

    /// Waits until all events are sent, except those for receivers that fail.
    pub async fn flush(&self) {
        loop {
            tokio::time::sleep(FLUSH_POLL_INTERVAL).await;
            if !self.queues.lock().values().any(Queue::is_flowing) {
                return;
            }
        }
    }

    fn handle(self: &Arc<Self>, message: WebhookMessage) {
        match message {
            WebhookMessage::Send { room, event } => self.add_event(room, &event),
            WebhookMessage::Stop { room_name, ids } => {
                ids.iter().for_each(|id| self.webhooks.outbox().end(id, State::HandedOver));
                self.webhooks.has_changed.notify_one();
                let mut queues = self.queues.lock();
                let of_room = queues.iter_mut().filter(|(key, _)| key.room_name == room_name);
                of_room.for_each(|(_, queue)| queue.remove(&ids));
            }
            WebhookMessage::Discard(ids) => self.discard(&ids),
            WebhookMessage::RoomClosed(room) => {
                self.webhooks.outbox().room_closed(room);
                self.webhooks.has_changed.notify_one();
            }
            WebhookMessage::RoomEnded { room, reply } => {
                self.webhooks.publish_events_of(room);
                let _ = reply.send(());
            }
            WebhookMessage::Query { query, reply } => drop(reply.send(self.earlier_events(&query))),
        }
    }

    fn discard(&self, ids: &BTreeSet<String>) {
        let mut discarded = Vec::new();
        for (key, queue) in self.queues.lock().iter_mut() {
            discarded.extend(queue.discard_all(ids).into_iter().map(|entry| (entry, key.receiver.url.clone())));
        }
        for (entry, url) in discarded {
            self.report_done(&entry, &url);
        }
    }

    fn earlier_events(
        &self,
        OrderQuery { room_name, url, created_ms, stage, at_ms, .. }: &OrderQuery,
    ) -> EarlierEvents {
        let receiver = Receiver { url: url.clone(), api_key: String::new() };
        let queues = self.queues.lock();
        let from = queues.range(QueueKey { room_name: room_name.clone(), receiver, is_aside: false }..);
        let of_url = from.take_while(|(key, _)| key.room_name == *room_name && key.receiver.url == *url);
        let in_order = of_url.filter(|(key, _)| !key.is_aside);
        in_order
            .map(|(_, queue)| queue.earlier_than((*created_ms, *stage), *at_ms, clock::now()))
            .max()
            .unwrap_or_default()
    }

    /// The receivers of the configuration, and the key that signs the events for those that a request names without one.
    fn configured(&self, config: &Webhook) -> (Vec<Receiver>, String) {
        let keys = self.keys.get();
        let key = match keys.first() {
            Some((first, _)) if keys.secret(&config.api_key).is_none() => first,
            _ => &config.api_key,
        };
        (receiver::configured(config, key), key.to_owned())
    }

    fn add_event(self: &Arc<Self>, room: RoomKey, pending: &PendingWebhook) {
        let config = self.config.get();
        let (configured, default_key) = self.configured(&config);
        let all_urls = configured.iter().map(|receiver| &receiver.url).chain(&pending.requested);
        let (event, body) = match read(pending) {
            Ok(read) => read,
            Err(error) => {
                tracing::warn!(id = pending.id, error, "a webhook is dropped: it cannot be written as JSON");
                metrics::counter!("starling_webhooks_dropped_total").increment(1);
                self.webhooks.outbox().end(&pending.id, State::Done);
                return all_urls.for_each(|url| (self.report_to_room)(room, &pending.id, url));
            }
        };

        let callback = Callback::of(&event);
        let mut receivers = BTreeSet::new();
        if callback.is_none() && config.filter_params.allows(&event.event) {
            receivers.extend(configured.iter().cloned());
        }

        receivers.extend(receiver::requested(&event, &default_key));
        receivers.extend(callback.as_ref().map(|it| Receiver { url: it.url.clone(), api_key: String::new() }));
        let urls = receivers.iter().map(|receiver| receiver.url.clone()).collect();
        let trusted_urls = config.urls.iter().chain(&self.preset_urls).cloned().collect();
        let room_name = webhook_room_name(&event).to_owned();
        let PendingWebhook { room_created_ms, follows_other_parts, at_ms, .. } = *pending;
        let lk::WebhookEvent { id, event: name, created_at, .. } = event;

        let mut entry = Entry::new(
            room,
            Arc::new(Event {
                id,
                name,
                created_at,
                room_created_ms,
                follows_other_parts,
                at_ms,
                body,
                callback,
                urls,
                trusted_urls,
            }),
        );

        entry.is_inherited = pending.is_inherited;
        if entry.awaits_other_nodes {
            // Even if it is not sent, it keeps the room's events behind those of an earlier room.
            receivers.extend(configured.iter().cloned());
        }

        let unwanted = all_urls.filter(|url| receivers.iter().all(|receiver| receiver.url != **url));
        unwanted.for_each(|url| (self.report_to_room)(room, &pending.id, url));
        receivers.retain(|receiver| !pending.delivered.contains(&receiver.url));

        let urls = receivers.iter().map(|receiver| receiver.url.clone()).collect();
        let now = clock::now();
        let now_ms = clock::calendar().unix_ms;
        let stored = PendingWebhook { is_inherited: false, ..pending.clone() };
        self.webhooks.outbox().add(room, room_name.as_str().into(), stored, urls, now, now_ms);

        for receiver in receivers {
            self.add(&QueueKey { room_name: room_name.as_str().into(), receiver, is_aside: false }, entry.clone());
        }
    }

    /// Adds an event to a queue. The first one starts a task that sends the queue.
    fn add(self: &Arc<Self>, key: &QueueKey, entry: Entry) {
        let start = || {
            tokio::spawn(Arc::clone(self).send_queue(key.clone()));
            Queue::default()
        };
        let dropped = self.queues.lock().entry(key.clone()).or_insert_with(start).push(entry);
        for entry in dropped {
            let url = loggable(&key.receiver.url);
            let room = &key.room_name;
            tracing::warn!(
                url,
                room = room.as_str(),
                id = entry.event.id,
                "a webhook is dropped: too many wait for the receiver"
            );
            metrics::counter!("starling_webhooks_dropped_total").increment(1);
            self.report_done(&entry, &key.receiver.url);
        }
    }

    /// Reports that an event needs no further attempt for a URL. URLs that a reload has added since do not get it, and must
    /// not keep it waiting.
    fn report_done(&self, Entry { room, event, .. }: &Entry, url: &str) {
        self.webhooks.outbox().delivered(&event.id, url);
        self.webhooks.has_changed.notify_one();
        (self.report_to_room)(*room, &event.id, url);
        let config = self.config.get();
        for added in config.urls.iter().filter(|other| *other != url && !event.urls.contains(*other)) {
            (self.report_to_room)(*room, &event.id, added);
        }
    }
}

/// An event with its body.
fn read(pending: &PendingWebhook) -> Result<(lk::WebhookEvent, Vec<u8>), String> {
    let event: lk::WebhookEvent = pending.event.read().map_err(|error| error.to_string())?;
    let body = json::to_string(&event).map_err(|error| error.to_string())?;
    Ok((event, body.into_bytes()))
}
