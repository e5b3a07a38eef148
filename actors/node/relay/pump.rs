//! Task that sends the frames of one direction of a relayed session from their queue to the link.

use crate::relay::Relay;
use crate::relay::frame_batcher::{FrameBatcher, SendOutcome};
use crate::relay::wire::Cast;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::CastError;
use starling_rooms::Successor;
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use tokio::sync::mpsc;

/// Item of the queue.
pub(crate) enum QueueItem {
    /// A signalling message.
    Frame(Blob),
    /// The session is closed.
    Close,
    /// The session continues at another host, or with the signal node's next process.
    Migrated(Box<Successor>),
}

/// Reason why the pump stopped, with the number of frames sent.
pub(crate) enum PumpEnd {
    /// The session was closed.
    Closed { frames: u64 },
    /// The session continues at `successor`.
    Migrated { frames: u64, successor: Box<Successor> },
    /// The sending end of the queue was dropped.
    QueueDropped { frames: u64 },
    /// The link accepts no frames.
    LinkFailed { frames: u64, error: CastError },
}

/// Sends frames until the queue ends or the link fails. `to_item` converts an item of the queue, `cast` wraps a batch
/// into a message.
pub(crate) async fn pump<T: Send>(
    relay: &Relay,
    to: &MemberId,
    queue: &mut mpsc::Receiver<T>,
    to_item: impl Fn(T) -> QueueItem,
    cast: impl Fn(u64, Vec<Blob>) -> Cast,
) -> PumpEnd {
    let mut batcher = FrameBatcher::default();
    loop {
        let Some(item) = queue.recv().await else { return PumpEnd::QueueDropped { frames: batcher.sent() } };
        let mut end = enqueue(&mut batcher, to_item(item));
        while end.is_none() && batcher.has_room() {
            let Ok(item) = queue.try_recv() else { break };
            end = enqueue(&mut batcher, to_item(item));
        }

        if let Err(error) = flush(relay, to, &mut batcher, &cast).await {
            return PumpEnd::LinkFailed { frames: batcher.sent(), error };
        }

        match end {
            Some(Some(successor)) => return PumpEnd::Migrated { frames: batcher.sent(), successor },
            Some(None) => return PumpEnd::Closed { frames: batcher.sent() },
            None => {}
        }
    }
}

/// Adds the item to the batch. Returns `Some` at the end of the session, with its successor if there is one.
fn enqueue(batcher: &mut FrameBatcher, item: QueueItem) -> Option<Option<Box<Successor>>> {
    match item {
        QueueItem::Frame(frame) => {
            batcher.push(frame);
            None
        }
        QueueItem::Close => Some(None),
        QueueItem::Migrated(successor) => Some(Some(successor)),
    }
}

/// Sends the whole batch. Waits while the link's window is full, but not forever.
async fn flush(
    relay: &Relay,
    to: &MemberId,
    batcher: &mut FrameBatcher,
    cast: impl Fn(u64, Vec<Blob>) -> Cast,
) -> Result<(), CastError> {
    while !batcher.is_empty() {
        let (first, frames) = batcher.batch();
        let result = relay.cast(to, &cast(first, frames));
        match batcher.record_result(result, clock::now()) {
            SendOutcome::Sent => {}
            SendOutcome::RetryAt(at) => {
                metrics::counter!("starling_relay_window_full_total").increment(1);
                tokio::time::sleep_until(at.into()).await;
            }
            SendOutcome::Failed(error) => return Err(error),
        }
    }

    Ok(())
}
