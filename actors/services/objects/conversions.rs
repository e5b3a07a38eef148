//! PDFs of chat files that are Office documents. A node with LibreOffice reads the document, and stores the PDF as another chat file,
//! so requests that wait or go to another node hold only an id.

use crate::chat_file::{ChatFile, NewFile};
use crate::conversion_queue::ConversionError;
use crate::files::FileError;
use crate::service::Objects;
use crate::wire::{Convert, CountConversions};
use futures_util::{StreamExt, stream};
use starling_office::{Format, Limits, Office, OfficeError};
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::{call_all, call_node, other_nodes, silent};
use starling_runtime::service::CallError;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

const TIME_MAX: Duration = Duration::from_secs(60);
const MEMORY_MIB: u64 = 1_024;
/// Time for which a conversion waits for its turn.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// Time for another node to wait, to read the document, to convert it and to store the PDF.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);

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
        let answers = call_all(&nodes, |node| async move { self.call(node, CountConversions).await.ok() }).await;
        let mut converters: Vec<_> =
            answers.answered.into_iter().filter_map(|(node, length)| Some((length?, node))).collect();
        converters.sort_by_key(|(length, _)| *length);

        let request = Convert { id: id.into(), new };
        for (_, node) in converters {
            match call_node(&*self.cluster, &node, &request, CALL_TIMEOUT).await {
                Ok(Some(Err(ConversionError::Unsupported))) => {}
                Ok(Some(Err(ConversionError::Busy))) | Err(CallError::Busy(_)) => reason = ConversionError::Busy,
                Ok(Some(result)) => return result,
                Ok(None) | Err(_) => reason = silent(&node).into(),
            }
        }

        match answers.silent.first() {
            Some(node) if reason == ConversionError::Unsupported => Err(silent(node).into()),
            _ => Err(reason),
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
