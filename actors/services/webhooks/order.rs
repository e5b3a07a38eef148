//! Order of events between rooms with the same name. Before a new room's first event is sent, all nodes are asked whether they
//! still have events of an earlier room. In a large room, `room_finished` and the first event of each subroom and of each returning
//! participant wait in the same way. A room's new host also asks what became of the events that the room has brought along.

use crate::attempts::Progress;
use crate::queue::{EarlierEvents, OrderQuery, RoomStage, WebhookMessage};
use crate::service::{WEBHOOK, Webhooks};
use crate::state::Phase;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, Unreadable};
use starling_protocol::RoomName;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::node_calls::{Reply, answer, call_all, other_nodes};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Time for a node to answer. A frozen node delays each `room_started` by this time, until it counts as dead.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default, Serialize, Deserialize)]
struct OrderAnswer {
    /// Events that the node is sending.
    earlier: EarlierEvents,
    /// Nodes for which it keeps a copy of such events.
    copies_of: BTreeSet<MemberId>,
    /// The delivery of [`OrderQuery::event_id`].
    #[serde(default)]
    progress: Progress,
}

impl Webhooks {
    /// Asks the cluster for events of earlier rooms. `awaited` has the nodes with such events from one call to the next, so
    /// that the others are asked only at the start and at the end of the wait.
    pub(crate) async fn earlier_events(&self, query: &OrderQuery, awaited: &mut Vec<MemberId>) -> EarlierEvents {
        if self.outbox().phase == Phase::Starting {
            // Events of earlier rooms may still be on their way from the disk or the bucket. If those fail, new events go first.
            let _ = self.registry.complete().await;
        }

        let living = other_nodes(&*self.cluster);
        if !awaited.is_empty() {
            let answers = call_all(awaited, |node| self.ask_node(node, query)).await;
            // A living node that had such events still has them if it does not answer in time.
            if answers.silent.iter().any(|node| living.contains(node))
                || answers.answered.iter().any(|(_, answer)| answer.earlier == EarlierEvents::Waiting)
            {
                return EarlierEvents::Waiting;
            }
        }

        let nodes: Vec<MemberId> = living.into_iter().chain([self.me.clone()]).collect();
        let answers = call_all(&nodes, |node| self.ask_node(node, query)).await;
        let answered = || answers.answered.iter();
        let with_events = answered().filter(|(_, answer)| answer.earlier != EarlierEvents::None);
        *awaited = with_events.map(|(node, _)| node.clone()).collect();

        // The events of a silent node are adopted once it counts as dead.
        let mut owners = answered().flat_map(|(_, answer)| &answer.copies_of);
        if owners.any(|owner| answered().all(|(node, _)| node != owner)) {
            return EarlierEvents::Waiting;
        }
        answered().map(|(_, answer)| answer.earlier).max().unwrap_or_default()
    }

    /// Asks the cluster whether an event has reached a receiver, or is on its way there.
    pub(crate) async fn progress_of(&self, room_name: &RoomName, id: &str, url: &str) -> Progress {
        let query = OrderQuery {
            room_name: room_name.clone(),
            url: url.to_owned(),
            created_ms: 0,
            stage: RoomStage::Started,
            at_ms: None,
            event_id: Some(id.to_owned()),
        };
        let nodes: Vec<MemberId> = other_nodes(&*self.cluster).into_iter().chain([self.me.clone()]).collect();
        let answers = call_all(&nodes, |node| self.ask_node(node, &query)).await;
        answers.answered.iter().map(|(_, answer)| answer.progress).max().unwrap_or_default()
    }

    /// `None` if the node is silent.
    async fn ask_node(&self, node: &MemberId, query: &OrderQuery) -> Option<OrderAnswer> {
        if *node == self.me {
            return Some(self.answer_order_query(query.clone()).await);
        }
        match self.cluster.call(node, WEBHOOK, encode(query).ok()?, QUERY_TIMEOUT).await {
            Ok(body) => Some(decode(&body).unwrap_or_default()),
            // Older nodes do not have this call.
            Err(CallError::Unreadable { .. }) => Some(OrderAnswer::default()),
            Err(_) => None,
        }
    }

    /// Looks at the copies, then at the sender's queues: in the order in which events of a lost node pass through them.
    fn answer_order_query(&self, query: OrderQuery) -> impl Future<Output = OrderAnswer> + use<> {
        let before_ms = query.created_ms.saturating_add(i64::from(query.stage == RoomStage::Finished));
        let outbox = self.outbox();
        let table = self.registry.table();
        let stored =
            table.waiting().filter(|(_, it)| it.room_name == query.room_name && it.event.room_created_ms < before_ms);
        let senders = stored.map(|(entry, _)| &entry.sender).chain(outbox.copies.senders(&query.room_name, before_ms));
        let copies_of = senders.cloned().collect();

        let attempts = Arc::clone(&self.attempts);
        let request = query.event_id.clone().map(|id| (id, query.url.clone()));
        let (reply, earlier) = oneshot::channel();
        self.queue.push(WebhookMessage::Query { query, reply });
        async move {
            // After its reply, the sender begins no request for a room that has left.
            let earlier = earlier.await.unwrap_or_default();
            let progress = request.map(|(id, url)| attempts.lock().progress(&id, &url)).unwrap_or_default();
            OrderAnswer { earlier, copies_of, progress }
        }
    }

    /// Answers the call of another node.
    pub fn serve(&self, body: &[u8], reply: Reply) -> impl Future<Output = ()> + use<> {
        let found = decode(body).map(|query| self.answer_order_query(query));
        async move {
            let body = match found {
                Ok(found) => encode(&found.await),
                Err(error) => Err(error),
            };
            answer(Some(reply), body.map_err(|error| Unreadable { why: error.to_string() }));
        }
    }
}
