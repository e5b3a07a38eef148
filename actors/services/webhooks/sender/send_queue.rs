//! The task that sends one queue.

use super::delivery::{Attempt, loggable, now_s};
use super::queue::{Entry, Failure, ORDER_POLL_INTERVAL, Queue, Step};
use super::{QueueKey, WebhookSender};
use crate::attempts::Progress;
use crate::queue::{EarlierEvents, OrderQuery};
use starling_cluster::member::MemberId;
use starling_runtime::clock;
use std::sync::Arc;
use tracing::Instrument;

/// Age at which a failed event is given up, in seconds.
const AGE_MAX_S: i64 = 3_600;

impl WebhookSender {
    /// Sends a queue until it is empty.
    pub(super) async fn send_queue(self: Arc<Self>, key: QueueKey) {
        let url = loggable(&key.receiver.url);
        let mut awaited_nodes = Vec::new();
        while let Some(step) = self.next(&key) {
            // Other nodes may have sent the events of a process that stood still.
            let pause = self.webhooks.reach.get().recovers_at();
            match pause.map_or(step, Step::WaitUntil) {
                Step::WaitUntil(at) => tokio::time::sleep_until(at.into()).await,
                Step::Send(entry) if entry.is_inherited => self.ask_previous_host(&key, &entry).await,
                Step::Send(entry) => {
                    if self.is_in_order(&key, &entry, &mut awaited_nodes).await {
                        let event = &entry.event.name;
                        let id = &entry.event.id;
                        let span = tracing::warn_span!("webhook", url, room = key.room_name.as_str(), event, id);
                        self.send(&key, &entry).instrument(span).await;
                    }
                }
            }
        }
    }

    /// The next step of a queue. An empty queue is removed.
    fn next(&self, key: &QueueKey) -> Option<Step> {
        let mut queues = self.queues.lock();
        let step = queues.get_mut(key)?.next(clock::now());
        if step.is_none() {
            queues.remove(key);
        }
        step
    }

    fn change<T>(&self, key: &QueueKey, change: impl FnOnce(&mut Queue) -> Option<T>) -> Option<T> {
        self.queues.lock().get_mut(key).and_then(change)
    }

    /// Finds out whether an event that a room has brought along still has to be sent.
    async fn ask_previous_host(&self, key: &QueueKey, entry: &Entry) {
        let id = &entry.event.id;
        let url = &key.receiver.url;
        match self.webhooks.progress_of(&key.room_name, id, url).await {
            Progress::UnderWay => tokio::time::sleep(ORDER_POLL_INTERVAL).await,
            Progress::Taken => {
                if let Some(done) = self.change(key, |queue| queue.discard(id)) {
                    self.report_done(&done, url);
                }
            }
            Progress::Unsent => {
                if let Some(queue) = self.queues.lock().get_mut(key) {
                    queue.found_unsent(entry.room);
                }
            }
        }
    }

    /// Whether an event may be sent: no other node has events of an earlier room with this name, or of an earlier stage.
    async fn is_in_order(&self, key: &QueueKey, entry: &Entry, awaited_nodes: &mut Vec<MemberId>) -> bool {
        if !entry.awaits_other_nodes {
            return true;
        }

        let room_name = key.room_name.clone();
        let url = key.receiver.url.clone();
        let (created_ms, stage) = entry.event.rank();
        let query = OrderQuery { room_name, url, created_ms, stage, at_ms: entry.event.at_ms, event_id: None };
        let earlier = match self.is_expired(entry) {
            true => EarlierEvents::None,
            false => self.webhooks.earlier_events(&query, awaited_nodes).await,
        };

        self.change(key, |queue| queue.other_nodes_answered(&entry.event.id, earlier, clock::now()).then_some(()))
            .is_some()
    }

    async fn send(self: &Arc<Self>, key: &QueueKey, entry: &Entry) {
        let id = &entry.event.id;
        let url = &key.receiver.url;
        let done = if entry.event.urls.contains(url) {
            let Some(attempt) = self.attempt(key, entry).await else { return };
            match attempt {
                Attempt::Accepted => {
                    if entry.failures > 0 {
                        tracing::info!(failures = entry.failures, "a webhook was delivered after failed attempts");
                    }
                    count("delivered");
                    self.change(key, |queue| queue.taken(id))
                }
                Attempt::Refused(reason) => {
                    tracing::warn!(reason, "a webhook was refused and is not repeated");
                    count("refused");
                    self.change(key, |queue| queue.taken(id))
                }
                Attempt::Failed(_, reason) if self.is_expired(entry) => {
                    tracing::warn!(reason, "a webhook was not delivered within an hour");
                    count("expired");
                    self.change(key, |queue| queue.discard(id))
                }
                Attempt::Failed(failure, reason) => return self.failed(key, entry, failure, &reason),
            }
        } else {
            self.change(key, |queue| queue.discard(id))
        };

        if let Some(done) = done {
            self.report_done(&done, url);
        }
    }

    /// Makes one request, unless the event has left the queue meanwhile.
    async fn attempt(&self, key: &QueueKey, entry: &Entry) -> Option<Attempt> {
        let id = &entry.event.id;
        let url = &key.receiver.url;
        self.change(key, |queue| queue.contains(id).then(|| self.webhooks.attempts.lock().begin(id, url)))?;

        let attempt = self.client.attempt(&key.receiver, &entry.event).await;
        self.webhooks.attempts.lock().finish(id, url, !matches!(attempt, Attempt::Failed(..)));
        Some(attempt)
    }

    fn failed(self: &Arc<Self>, key: &QueueKey, entry: &Entry, failure: Failure, reason: &str) {
        if entry.failures == 0 {
            tracing::warn!(reason, "a webhook failed and will be repeated");
        }

        let Some(aside) = self.change(key, |queue| queue.failed(&entry.event.id, failure, clock::now())) else {
            return;
        };

        if !key.is_aside {
            tracing::warn!(reason, "the receiver keeps failing on one webhook: later events no longer wait for it");
        }
        self.add(&QueueKey { is_aside: true, ..key.clone() }, aside);
    }

    /// After a long power cut, the receiver may start later than this node.
    fn is_expired(&self, entry: &Entry) -> bool {
        now_s() - entry.event.created_at.max(self.started_s) > AGE_MAX_S
    }
}

fn count(result: &'static str) {
    metrics::counter!("starling_webhooks_sent_total", "result" => result).increment(1);
}
