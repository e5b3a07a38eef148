//! Sends LiveKit's webhooks: those of this node's rooms, and those of its recordings. Each room name has a queue for each
//! URL, so that a URL receives the events of a room in their order, and a slow one delays only itself.

mod delivery;
mod outbox;
mod queue;
mod receiver;
mod send_queue;
mod signature;
mod stored_events;

pub(crate) use receiver::{WebhookError, check_webhooks, is_https, url_problem};

use crate::config::Webhook;
use delivery::{DeliveryClient, loggable};
use queue::{Entry, Event, Queue};
use receiver::Receiver;
use starling_core::{PendingWebhook, webhook_room_name};
use starling_media::id::RoomKey;
use starling_protocol::keys::KeyRing;
use starling_protocol::{json, livekit as lk};
use starling_rooms::NodeContext;
use starling_runtime::clock;
use starling_runtime::live_setting::LiveSetting;
use starling_webhooks::{EarlierEvents, OrderQuery, WebhookMessage};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use stored_events::StoredEvents;

/// Interval at which a stopping node checks whether its events are sent.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    room_name: String,
    receiver: Receiver,
    /// The queue has the events that were set aside, which delay no others.
    is_aside: bool,
}

/// The webhook sender of this node.
#[derive(Debug)]
pub(crate) struct WebhookSender {
    client: DeliveryClient,
    /// Receivers of later events.
    pub(crate) config: LiveSetting<Webhook>,
    keys: LiveSetting<KeyRing>,
    context: Arc<NodeContext>,
    /// Each queue has a task, which removes it once it is empty.
    queues: Mutex<BTreeMap<QueueKey, Queue>>,
    stored: StoredEvents,
    /// Start of this process, seconds since the epoch.
    started_s: i64,
}

/// Sends events until the node stops.
pub(crate) fn start(config: Webhook, keys: LiveSetting<KeyRing>, context: Arc<NodeContext>) -> Arc<WebhookSender> {
    let (config, messages) = (LiveSetting::new(config), context.webhooks.queue.take_receiver());
    let client = DeliveryClient::new(config.clone(), keys.clone());
    let sender = Arc::new(WebhookSender {
        client,
        config,
        keys,
        context,
        queues: Mutex::default(),
        stored: StoredEvents::default(),
        started_s: delivery::now_s(),
    });
    if let Some(mut messages) = messages {
        let sender = Arc::clone(&sender);
        tokio::spawn(async move {
            sender.restore_events().await;
            while let Some(message) = messages.recv().await {
                sender.handle(message);
            }
        });
    }
    sender
}

impl WebhookSender {
    /// Waits until all events are sent, except those for receivers that fail.
    pub(crate) async fn flush(&self) {
        loop {
            tokio::time::sleep(FLUSH_POLL_INTERVAL).await;
            if !self.queues().values().any(Queue::is_flowing) {
                return;
            }
        }
    }

    fn handle(self: &Arc<Self>, message: WebhookMessage) {
        match message {
            WebhookMessage::Send { room, event } => self.add_event(room, &event),
            WebhookMessage::Stop { room_name, ids } => {
                self.stored.change(|outbox| ids.iter().for_each(|id| outbox.remove(id)));
                let mut queues = self.queues();
                let of_room = queues.iter_mut().filter(|(key, _)| key.room_name == room_name);
                of_room.for_each(|(_, queue)| queue.remove(&ids));
            }
            WebhookMessage::Query { query, reply } => drop(reply.send(self.earlier_events(&query))),
        }
    }

    fn queues(&self) -> MutexGuard<'_, BTreeMap<QueueKey, Queue>> {
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn earlier_events(&self, OrderQuery { room_name, url, created_ms, stage, at_ms }: &OrderQuery) -> EarlierEvents {
        let receiver = Receiver { url: url.clone(), api_key: String::new() };
        let queues = self.queues();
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
        if keys.secret(&config.api_key).is_some() {
            return (receiver::configured(config), config.api_key.clone());
        }
        // `start_warnings` names the missing key.
        (Vec::new(), keys.first().map_or("", |(key, _)| key).to_owned())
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
                return all_urls.for_each(|url| self.context.webhook_delivered(room, &pending.id, url));
            }
        };
        let wanted = configured.iter().filter(|_| config.filter_params.allows(&event.event)).cloned();
        let mut receivers: BTreeSet<Receiver> = wanted.chain(receiver::requested(&event, &default_key)).collect();
        let urls = receivers.iter().map(|receiver| receiver.url.clone()).collect();
        let room_name = webhook_room_name(&event).to_owned();
        let PendingWebhook { room_created_ms, follows_other_parts, at_ms, .. } = *pending;
        let lk::WebhookEvent { id, event: name, created_at, .. } = event;
        let entry = Entry::new(
            room,
            Arc::new(Event { id, name, created_at, room_created_ms, follows_other_parts, at_ms, body, urls }),
        );
        if entry.awaits_other_nodes {
            // Even if it is not sent, it keeps the room's events behind those of an earlier room.
            receivers.extend(configured.iter().cloned());
        }
        let unwanted = all_urls.filter(|url| receivers.iter().all(|receiver| receiver.url != **url));
        unwanted.for_each(|url| self.context.webhook_delivered(room, &pending.id, url));
        for receiver in receivers.into_iter().filter(|receiver| !pending.delivered.contains(&receiver.url)) {
            self.stored.change(|outbox| outbox.add(pending, &receiver.url));
            self.add(&QueueKey { room_name: room_name.clone(), receiver, is_aside: false }, entry.clone());
        }
    }

    /// Adds an event to a queue. The first one starts a task that sends the queue.
    fn add(self: &Arc<Self>, key: &QueueKey, entry: Entry) {
        let start = || {
            tokio::spawn(Arc::clone(self).send_queue(key.clone()));
            Queue::default()
        };
        let dropped = self.queues().entry(key.clone()).or_insert_with(start).push(entry);
        for entry in dropped {
            let (url, room) = (loggable(&key.receiver.url), &key.room_name);
            tracing::warn!(url, room, id = entry.event.id, "a webhook is dropped: too many wait for the receiver");
            metrics::counter!("starling_webhooks_dropped_total").increment(1);
            self.report_done(&entry, &key.receiver.url);
        }
    }

    /// Reports that an event needs no further attempt for a URL. URLs that a reload has added since do not get it, and must
    /// not keep it waiting.
    fn report_done(&self, Entry { room, event, .. }: &Entry, url: &str) {
        self.stored.change(|outbox| outbox.done(&event.id, url));
        self.context.webhook_delivered(*room, &event.id, url);
        let config = self.config.get();
        for added in config.urls.iter().filter(|other| *other != url && !event.urls.contains(*other)) {
            self.context.webhook_delivered(*room, &event.id, added);
        }
    }
}

/// An event with its body.
fn read(pending: &PendingWebhook) -> Result<(lk::WebhookEvent, Vec<u8>), String> {
    let event: lk::WebhookEvent = pending.event.read().map_err(|error| error.to_string())?;
    let body = json::to_string(&event).map_err(|error| error.to_string())?;
    Ok((event, body.into_bytes()))
}
