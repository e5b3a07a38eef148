//! PDFs of the application's Office documents. They are made after `create` has answered, from the stored document.

use super::meeting::{Added, Content, Document, Meeting, Stage};
use super::service::BigBlueButton;
use starling_backoff::Backoff;
use starling_objects::{ConversionError, is_office_document};

/// Attempts while a node or the storage fails. Full queues do not count.
const ATTEMPTS: u32 = 8;
const BACKOFF: Backoff = Backoff::from_secs(1, 4);

impl Meeting {
    /// The content that the room gets for a document; `None` until an Office document has been converted.
    pub(super) fn slides_of(&self, id: &str) -> Option<&Content> {
        match self.documents.get(id)? {
            Document { content: Content::File(_), name, .. } if is_office_document(name) => self.conversions.0.get(id),
            document => Some(&document.content),
        }
    }
}

impl BigBlueButton {
    /// Converts a stored document if it needs that, and records its PDF or the reason why it has none.
    pub(super) async fn convert_document(&self, meeting: &str, id: &str) {
        let mut failures = 0;
        while let Some(meeting) = self.get(meeting).filter(|it| it.stage == Stage::Open && it.slides_of(id).is_none()) {
            let Some(Document { content: Content::File(file), name, .. }) = meeting.documents.get(id) else { return };
            let result = self.rooms.objects().convert_file(file, meeting.new_file(name)).await;
            failures += u32::from(matches!(result, Err(ConversionError::Unavailable(_))));
            let content = match result {
                Ok(pdf) => Content::File(pdf.id),
                Err(error @ ConversionError::Failed(_)) => Content::Problem(error.to_string()),
                Err(ConversionError::Busy | ConversionError::Unavailable(_)) if failures < ATTEMPTS => {
                    tokio::time::sleep(BACKOFF.pause(failures)).await;
                    continue;
                }
                // The presenter's page tries again, and explains a failure in the presenter's language.
                Err(error) => {
                    tracing::warn!(room = meeting.room().as_str(), name, %error, "slides of an application not converted");
                    Content::File(file.clone())
                }
            };
            return self.save(Meeting { conversions: Added([(id.to_owned(), content)].into()), ..meeting }).await;
        }
    }
}
