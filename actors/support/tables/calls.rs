//! Takes the calls about a table out of the messages of other nodes.

use starling_cluster::member::MemberId;
use starling_cluster::messaging::{IncomingMessage, MessageHandler, Topic};
use starling_runtime::node_calls::count_dropped;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Further calls are dropped, and their senders repeat them.
const WAITING_CALLS_MAX: usize = 1_024;

/// Calls of other nodes that wait for a service.
pub type Calls = mpsc::Receiver<IncomingMessage>;

#[derive(Debug)]
struct Diverter {
    topic: Topic,
    calls: mpsc::Sender<IncomingMessage>,
    rest: Arc<dyn MessageHandler>,
}

impl MessageHandler for Diverter {
    fn handle_message(&self, inbound: IncomingMessage) {
        if inbound.topic != self.topic {
            self.rest.handle_message(inbound);
        } else if self.calls.try_send(inbound).is_err() {
            count_dropped("overload");
        }
    }

    fn link_lost(&self, member: &MemberId) {
        self.rest.link_lost(member);
    }
}

/// Takes the messages of one topic out of those for `rest`.
#[must_use]
pub fn divert_calls(topic: Topic, rest: Arc<dyn MessageHandler>) -> (Arc<dyn MessageHandler>, Calls) {
    let (calls, receiver) = mpsc::channel(WAITING_CALLS_MAX);
    (Arc::new(Diverter { topic, calls, rest }), receiver)
}
