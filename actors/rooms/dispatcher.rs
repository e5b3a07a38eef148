//! Dispatcher of other nodes' messages about placement, replicas, migrations, checkpoints, backhauls and webhook events.

use crate::actors::RoomActors;
use crate::continuity::checkpoint::wire::CHECKPOINT;
use crate::continuity::migration::wire::MIGRATION;
use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::continuity::replication::send::REPLICATION;
use crate::continuity::{checkpoint, migration};
use crate::placement::PLACEMENT;
use crate::placement::message::PlacementMessage;
use crate::room::subrooms::{self, SUBROOMS};
use crate::session::Admission;
use bytes::Bytes;
use starling_backhaul::BACKHAUL;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{IncomingMessage, Unreadable};
use starling_placement::Message;
use starling_runtime::node_calls::{Reply, answer, count_dropped};
use starling_webhooks::{WEBHOOK, WEBHOOK_TABLE};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

/// Calls from other nodes that are served at a time; further ones are refused.
const CALLS_MAX: usize = 1_024;
/// Placement messages that may wait in the placement actor's mailbox; further ones are dropped and counted.
const PLACEMENT_WAITING_MAX: usize = 8_192;
/// Replication messages that may wait in the replica store's mailbox; further ones are dropped and counted. The sender
/// notices the gap.
const REPLICATION_WAITING_MAX: usize = 4_096;

/// Reason with which nodes of all versions refuse a call beyond their limit. The caller may send it again.
pub const OVERLOADED: &str = "too many calls wait";

/// Passes each message to the actor or service that handles it.
#[derive(Debug)]
pub struct Dispatcher {
    actors: RoomActors,
    // Numbers of messages from other nodes that wait or are being served.
    placement: Arc<AtomicUsize>,
    calls: Arc<AtomicUsize>,
    replication: Arc<AtomicUsize>,
}

impl Dispatcher {
    /// A dispatcher without waiting messages.
    #[must_use]
    pub fn new(actors: RoomActors) -> Self {
        let (placement, calls, replication) = Default::default();
        Self { actors, placement, calls, replication }
    }

    /// Handles a message. Never waits for an actor, since that would delay all other messages.
    pub fn dispatch(&self, inbound: IncomingMessage) {
        let context = &self.actors.context;
        let IncomingMessage { from, topic, body, reply } = inbound;
        match (topic, reply) {
            (PLACEMENT, None) => self.placement(from, &body),
            (SUBROOMS, None) => subrooms::receive(context, from, &body),
            (REPLICATION, reply) => self.replication(from, body, reply),
            (CHECKPOINT, None) => checkpoint::receive(context, &from, &body),
            (CHECKPOINT, reply) => answer(reply, checkpoint::serve(context, &from, &body)),
            (WEBHOOK_TABLE, reply) => context.webhooks.serve_table(IncomingMessage { from, topic, body, reply }),
            (WEBHOOK, None) => context.webhooks.receive(&from, &body),
            (WEBHOOK, Some(reply)) => drop(tokio::spawn(context.webhooks.serve(&body, reply))),
            (BACKHAUL, None) => context.backhauls.receive(&from, &body),
            (BACKHAUL, reply) => answer(reply, context.backhauls.serve(&from, &body)),
            (MIGRATION, None) => migration::receive(context, &from, &body),
            (MIGRATION, Some(reply)) => self.migration_call(from, body, reply),
            (topic, reply) => {
                count_dropped("topic");
                tracing::debug!(%from, topic = topic.0, "dropped a message with an unknown topic");
                answer(reply, Err(Unreadable { why: format!("unknown topic {}", topic.0) }));
            }
        }
    }

    /// Accepts a call, or refuses it because too many are being served.
    pub fn admit_call(&self, reply: Reply) -> Option<(Reply, Admission)> {
        let Some(admission) = Admission::take(&self.calls, CALLS_MAX) else {
            count_dropped("overload");
            answer(Some(reply), Err(Unreadable { why: OVERLOADED.into() }));
            return None;
        };
        Some((reply, admission))
    }

    fn placement(&self, from: MemberId, body: &[u8]) {
        let message = match Message::decode(body) {
            Ok(message) => Box::new(message),
            Err(error) => {
                count_dropped("unreadable");
                tracing::debug!(%from, %error, "dropped an unreadable placement message");
                return;
            }
        };

        let Some(admission) = Admission::take(&self.placement, PLACEMENT_WAITING_MAX) else {
            count_dropped("overload");
            return;
        };

        // The placement actor runs as long as the rooms.
        let _ = self.actors.placement.cast(PlacementMessage::Received { from, message, admission });
    }

    fn replication(&self, from: MemberId, body: Bytes, reply: Option<Reply>) {
        let Some(admission) = Admission::take(&self.replication, REPLICATION_WAITING_MAX) else {
            count_dropped("overload");
            answer(reply, Err(Unreadable { why: "too many replication messages wait".into() }));
            return;
        };

        // The replica store runs as long as the rooms.
        let _ = self.actors.replica_store().cast(match reply {
            None => ReplicaStoreMessage::Received { from, body, admission },
            Some(reply) => ReplicaStoreMessage::Request { from, body, reply, admission },
        });
    }

    fn migration_call(&self, from: MemberId, body: Bytes, reply: Reply) {
        let Some((reply, admission)) = self.admit_call(reply) else { return };
        let context = Arc::clone(&self.actors.context);
        tokio::spawn(async move {
            answer(Some(reply), migration::serve(&context, from, &body).await);
            drop(admission);
        });
    }
}
