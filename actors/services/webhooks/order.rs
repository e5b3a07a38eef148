//! Order of events between rooms with the same name. Before a new room's first event is sent, all nodes are asked whether they
//! still have events of an earlier room. In a large room, `room_finished` and the first event of each subroom and of each returning
//! participant wait in the same way. A room's new host also asks what became of the events that the room has brought along.

use crate::attempts::Progress;
use crate::queue::{EarlierEvents, OrderQuery, RoomStage, WebhookMessage};
use crate::service::Webhooks;
use crate::state::Phase;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_protocol::RoomName;
use starling_runtime::node_calls::{call_all, call_any_node, other_nodes};
use starling_runtime::requests;
use starling_runtime::service::{CallRejection, Handler, Service, Topic};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::oneshot;

/// Time for a node to answer. A frozen node delays each `room_started` by this time, until it counts as dead.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

const ORDER: Service = Service::new("order of webhooks", Topic(0x0700));

requests! {
    ORDER;
    OrderQuery() -> OrderAnswer;
}

/// The answer to an [`OrderQuery`].
#[derive(Debug, Serialize, Deserialize)]
pub struct OrderAnswer {
    /// Events that the node is sending.
    earlier: EarlierEvents,
    /// Nodes for which it keeps a copy of such events.
    copies_of: BTreeSet<MemberId>,
    /// The delivery of [`OrderQuery::event_id`].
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
        call_any_node(&*self.cluster, self, node, query.clone(), QUERY_TIMEOUT).await.ok()
    }

    /// Looks at the table, then at the sender's queues: in the order in which events of a lost node pass through them.
    fn start_query(&self, query: OrderQuery) -> (BTreeSet<MemberId>, oneshot::Receiver<EarlierEvents>) {
        let before_ms = query.created_ms.saturating_add(i64::from(query.stage == RoomStage::Finished));
        let _no_adoption_meanwhile = self.outbox();
        let table = self.registry.table();
        let stored =
            table.waiting().filter(|(_, it)| it.room_name == query.room_name && it.event.room_created_ms < before_ms);
        let copies_of = stored.map(|(entry, _)| entry.sender.clone()).collect();

        let (reply, earlier) = oneshot::channel();
        self.queue.push(WebhookMessage::Query { query, reply });
        (copies_of, earlier)
    }
}

impl Handler<OrderQuery> for Webhooks {
    async fn handle(&self, _: &MemberId, query: OrderQuery) -> Result<OrderAnswer, CallRejection> {
        let request = query.event_id.clone().map(|id| (id, query.url.clone()));
        let (copies_of, earlier) = self.start_query(query);

        // After its reply, the sender begins no request for a room that has left.
        let earlier = earlier.await.unwrap_or_default();
        let progress = request.map(|(id, url)| self.attempts.lock().progress(&id, &url)).unwrap_or_default();
        Ok(OrderAnswer { earlier, copies_of, progress })
    }
}
