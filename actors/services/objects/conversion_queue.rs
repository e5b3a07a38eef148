//! The documents that a node converts or has waiting, and the reasons for which it refuses one.

use crate::chat_file::NewFile;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_office::Office;
use starling_protocol::RoomName;
use std::sync::Arc;

/// Conversions that run or wait on one node.
const QUEUED_MAX: usize = 16;
/// Conversions of one person in one room, so that a guest cannot fill the queue.
const QUEUED_PER_SENDER_MAX: usize = 2;

/// Reasons for which a chat file has no PDF.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ConversionError {
    /// The extension is not one of a document.
    #[error("only Office and OpenDocument files are converted")]
    NoDocument,
    /// No node can run LibreOffice.
    #[error("this server does not convert Office files; export it as PDF")]
    Unsupported,
    /// The queues are full.
    #[error("too many documents are being converted; try again in a minute")]
    Busy,
    /// Another attempt would fail too.
    #[error("{0}; export it as PDF")]
    Failed(String),
    /// A node or the storage has failed.
    #[error("{0}")]
    Unavailable(String),
}

/// The conversions of this node, which run one after the other.
#[derive(Debug, Default)]
pub(crate) struct ConversionQueue {
    /// Room and person of each conversion.
    senders: Mutex<Vec<(RoomName, String)>>,
    pub(crate) turn: Arc<tokio::sync::Mutex<()>>,
}

/// A place in the queue, which is free again when it is dropped.
pub(crate) struct Place<'a> {
    queue: &'a ConversionQueue,
    sender: (RoomName, String),
}

impl ConversionQueue {
    /// `None` if this node lacks LibreOffice.
    pub(crate) fn length(&self) -> Option<usize> {
        Office::find()?;
        Some(self.senders.lock().len())
    }

    pub(crate) fn enter(&self, new: &NewFile) -> Result<Place<'_>, ConversionError> {
        let sender = (new.room.clone(), new.person.clone());
        let mut senders = self.senders.lock();
        if senders.len() >= QUEUED_MAX || senders.iter().filter(|it| **it == sender).count() >= QUEUED_PER_SENDER_MAX {
            return Err(ConversionError::Busy);
        }
        senders.push(sender.clone());
        Ok(Place { queue: self, sender })
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut senders = self.queue.senders.lock();
        if let Some(index) = senders.iter().position(|it| *it == self.sender) {
            senders.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_sender_cannot_fill_the_queue() {
        let queue = ConversionQueue::default();
        let enter = |person: usize| queue.enter(&NewFile { person: person.to_string(), ..NewFile::default() }).ok();

        let mut places: Vec<Place<'_>> = (0..QUEUED_MAX).filter_map(|_| enter(0)).collect();
        assert_eq!(places.len(), QUEUED_PER_SENDER_MAX);
        places.extend((1..100).filter_map(enter));
        assert_eq!(places.len(), QUEUED_MAX);

        places.swap_remove(0);
        assert!(enter(0).is_some());
    }
}
