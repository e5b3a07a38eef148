//! PDFs of chat files that are Office documents. A node with LibreOffice reads the document, and stores the PDF as another chat file,
//! so requests that wait or go to another node hold only an id.

use crate::files::{ChatFile, FileError, NewFile};
use crate::service::Objects;
use crate::wire::{NODE_CALL_TIMEOUT, NodeCall, StorageAnswer, StorageCall};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::CallError;
use starling_office::{Format, Limits, Office, OfficeError};
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;
use starling_runtime::encoding;
use starling_runtime::node_calls::{RELAY, call_all, call_node, other_nodes, silent};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

const TIME_MAX: Duration = Duration::from_secs(60);
const MEMORY_MIB: u64 = 1_024;
/// Conversions that run or wait on one node.
const QUEUED_MAX: usize = 16;
/// Those of one person in one room, so that a guest cannot fill the queue.
const QUEUED_PER_SENDER_MAX: usize = 2;
/// Time for which a conversion waits for its turn.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// Time for another node to wait, to read the document, to convert it and to store the PDF.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);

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

impl From<Unavailable> for ConversionError {
    fn from(error: Unavailable) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl From<FileError> for ConversionError {
    fn from(error: FileError) -> Self {
        match error {
            FileError::NoStorage | FileError::Storage | FileError::Unavailable(_) => {
                Self::Unavailable(error.to_string())
            }
            _ => Self::Failed(error.to_string()),
        }
    }
}

/// Whether a file with this name can be converted.
#[must_use]
pub fn is_office_document(name: &str) -> bool {
    Format::of(name).is_some()
}

/// The conversions of this node, which run one after the other.
#[derive(Debug, Default)]
pub(crate) struct ConversionQueue {
    /// Room and person of each conversion.
    senders: Mutex<Vec<(RoomName, String)>>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// A place in the queue, which is free again when it is dropped.
struct Place<'a> {
    queue: &'a ConversionQueue,
    sender: (RoomName, String),
}

impl ConversionQueue {
    /// `None` if this node lacks LibreOffice.
    pub(crate) fn length(&self) -> Option<usize> {
        Office::find()?;
        Some(self.senders.lock().len())
    }

    fn enter(&self, new: &NewFile) -> Result<Place<'_>, ConversionError> {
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

impl Objects {
    /// Stores the PDF of a chat file, at any node that has LibreOffice. `new` has the sender, and the name of the document.
    ///
    /// # Errors
    /// [`ConversionError`].
    pub async fn convert_file(self: &Arc<Self>, id: &str, new: NewFile) -> Result<ChatFile, ConversionError> {
        let mut reason = match self.convert_here(id, new.clone()).await {
            Err(reason @ (ConversionError::Unsupported | ConversionError::Busy)) => reason,
            result => return result,
        };

        let nodes = other_nodes(&*self.cluster);
        let answers = call_all(&nodes, |node| self.queue_length_of(node)).await;
        let mut converters: Vec<_> =
            answers.answered.into_iter().filter_map(|(node, length)| Some((length?, node))).collect();
        converters.sort_by_key(|(length, _)| *length);

        let call = NodeCall::Storage { call: StorageCall::Convert { id: id.into(), new } };
        for (_, node) in converters {
            match call_node(&*self.cluster, &node, &call, CALL_TIMEOUT).await {
                Some(StorageAnswer::Converted(Err(ConversionError::Unsupported))) => {}
                Some(StorageAnswer::Converted(Err(ConversionError::Busy))) => reason = ConversionError::Busy,
                Some(StorageAnswer::Converted(result)) => return result,
                _ => reason = silent(&node).into(),
            }
        }

        match answers.silent.first() {
            Some(node) if reason == ConversionError::Unsupported => Err(silent(node).into()),
            _ => Err(reason),
        }
    }

    /// `None` if the node is silent, and `Some(None)` if it does not convert.
    async fn queue_length_of(&self, node: &MemberId) -> Option<Option<usize>> {
        let call = encoding::encode(&NodeCall::Storage { call: StorageCall::Conversions }).ok()?;
        match self.cluster.call(node, RELAY, call, NODE_CALL_TIMEOUT).await.map(|answer| encoding::decode(&answer)) {
            Ok(Ok(StorageAnswer::Conversions(length))) => Some(length),
            Ok(_) | Err(CallError::Unreadable { .. }) => Some(None),
            Err(_) => None,
        }
    }

    pub(crate) async fn convert_here(self: &Arc<Self>, id: &str, new: NewFile) -> Result<ChatFile, ConversionError> {
        let format = Format::of(&new.name).ok_or(ConversionError::NoDocument)?;
        let office = Office::find().ok_or(ConversionError::Unsupported)?;
        let _place = self.conversions.enter(&new)?;
        let turn = Arc::clone(&self.conversions.turn).lock_owned();
        let turn = timeout(WAIT_MAX, turn).await.map_err(|_| ConversionError::Busy)?;

        let document = self.read_document(&new.room, id).await?;
        let limits = Limits { time: TIME_MAX, memory_mib: MEMORY_MIB, pdf_bytes: self.config.uploads.bytes_max };
        let (sender, result) = oneshot::channel();
        // The thread has the turn, because it goes on after a cancelled request. A task of Tokio would delay the node's exit.
        let convert = move || sender.send((office.convert(format, document, limits), turn));
        let thread = std::thread::Builder::new().name("office".to_owned()).spawn(convert);
        thread.map_err(|error| ConversionError::Unavailable(error.to_string()))?;
        let (pdf, turn) = result.await.map_err(|error| ConversionError::Unavailable(error.to_string()))?;
        drop(turn);

        let outcome = if pdf.is_ok() { "converted" } else { "failed" };
        metrics::counter!("starling_documents_total", "result" => outcome).increment(1);
        let pdf = pdf.map_err(|error| {
            tracing::warn!(room = new.room.as_str(), file = id, %error, "a document was not converted");
            match error {
                OfficeError::Sandbox(_) => ConversionError::Unsupported,
                _ => ConversionError::Failed(error.to_string()),
            }
        })?;

        let stem = new.name.rsplit_once('.').map_or("", |(stem, _)| stem);
        let new = NewFile { name: format!("{stem}.pdf"), length: Some(pdf.len() as u64), ..new };
        let mut body = stream::iter([Ok(pdf.into())]).boxed();
        Ok(self.store_file(new, &mut body, async { Ok(true) }).await?)
    }

    async fn read_document(&self, room: &RoomName, id: &str) -> Result<Vec<u8>, Unavailable> {
        let unreadable = || Unavailable::new("the document cannot be read");
        let file = self.find_file(room, id).await?.ok_or_else(unreadable)?;
        let mut bytes = Vec::new();
        while (bytes.len() as u64) < file.bytes {
            let part = self.read_file(&file, bytes.len() as u64).await.filter(|part| !part.bytes.is_empty());
            bytes.extend_from_slice(&part.ok_or_else(unreadable)?.bytes);
        }
        Ok(bytes)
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
