//! The queue between the links and the routes. Messages wait in it until all services have registered.

use super::routes::Routes;
use starling_cluster::View;
use starling_cluster::limits::{BODY_BYTES_MAX, WINDOW_MESSAGES};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallRejection, IncomingMessage, MessageHandler};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

/// Messages that may wait: the windows of eight full links.
const MESSAGES_MAX: usize = 8 * WINDOW_MESSAGES;
/// Bytes that may wait: eight messages of the largest size.
const BYTES_MAX: usize = 8 * BODY_BYTES_MAX;

#[derive(Debug)]
enum Item {
    /// A message, with its place and its bytes in the limits.
    Message(IncomingMessage, [OwnedSemaphorePermit; 2]),
    LinkLost(MemberId),
}

/// The links' end of the queue.
#[derive(Debug)]
struct Entrance {
    sender: mpsc::UnboundedSender<Item>,
    messages: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
}

impl Entrance {
    fn reserve(&self, bytes: usize) -> Option<[OwnedSemaphorePermit; 2]> {
        let place = Arc::clone(&self.messages).try_acquire_owned().ok()?;
        let bytes = Arc::clone(&self.bytes).try_acquire_many_owned(bytes.try_into().ok()?).ok()?;
        Some([place, bytes])
    }
}

impl MessageHandler for Entrance {
    /// Beyond the limits, calls are rejected and casts dropped: sessions notice the gap, and placement repeats its messages.
    fn handle_message(&self, message: IncomingMessage) {
        if let Some(space) = self.reserve(message.body.len()) {
            // Sending fails only after the runtime has begun to stop.
            let _ = self.sender.send(Item::Message(message, space));
            return;
        }

        metrics::counter!("starling_actors_inbox_dropped_total").increment(1);
        if let Some(reply) = message.reply {
            let _ = reply.send(Err(CallRejection::Busy));
        }
    }

    fn link_lost(&self, member: &MemberId) {
        let _ = self.sender.send(Item::LinkLost(member.clone()));
    }
}

/// The messages of other nodes that are not dispatched yet.
#[derive(Debug)]
pub struct Inbox(mpsc::UnboundedReceiver<Item>);

impl Inbox {
    /// An empty inbox, and the handler through which the cluster fills it.
    #[must_use]
    pub fn open() -> (Self, Arc<dyn MessageHandler>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let messages = Arc::new(Semaphore::new(MESSAGES_MAX));
        let bytes = Arc::new(Semaphore::new(BYTES_MAX));
        (Self(receiver), Arc::new(Entrance { sender, messages, bytes }))
    }

    /// Dispatches the messages until the cluster has ended.
    pub async fn serve(mut self, routes: Arc<Routes>, mut views: watch::Receiver<Arc<View>>) {
        views.mark_changed();
        loop {
            tokio::select! {
                biased;
                Ok(()) = views.changed() => {
                    let view = Arc::clone(&views.borrow_and_update());
                    routes.view_changed(&view);
                }
                item = self.0.recv() => match item {
                    Some(Item::Message(message, _space)) => dispatch(&routes, message),
                    Some(Item::LinkLost(member)) => routes.link_lost(&member),
                    None => return,
                },
            }
        }
    }
}

/// A handler that panics loses its message, but does not end the other services.
fn dispatch(routes: &Routes, message: IncomingMessage) {
    if let Ok(Some(work)) = catch_unwind(AssertUnwindSafe(|| routes.dispatch(message))) {
        tokio::spawn(work);
    }
}
