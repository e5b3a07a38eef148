//! Slides from the application: in the XML body of a call, or at an address. They become chat files of the meeting's room.

use super::failure::Failure;
use super::meeting::{Content, Document, Meeting};
use super::request::Request;
use super::service::BigBlueButton;
use super::settings::random_key;
use crate::web_address;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use percent_encoding::percent_decode_str;
use starling_objects::{ChatFile, FileBody, FileError, NewFile};
use starling_slides::{DOCUMENTS_MAX, Offer, SlidesError, read_offers};
use tokio::task::spawn_blocking;

const NAME_CHARS_MAX: usize = 120;

impl Meeting {
    /// A file that the meeting's application adds.
    pub(super) fn new_file(&self, name: &str) -> NewFile {
        NewFile {
            room: self.room(),
            identity: self.origin.application.as_str().into(),
            person: self.origin.application.clone(),
            is_host: true,
            meeting_start_ms: Some(0),
            name: name.into(),
            length: None,
        }
    }
}

impl From<SlidesError> for Failure {
    fn from(error: SlidesError) -> Self {
        Self::invalid(error.to_string())
    }
}

impl BigBlueButton {
    /// Adds the documents of a call, and returns their number. Those with an address are fetched later.
    pub(super) async fn add_documents(
        &self,
        meeting: &mut Meeting,
        request: &Request,
        body: Bytes,
    ) -> Result<usize, Failure> {
        // A body may have tens of megabytes.
        let mut offers = spawn_blocking(move || read_offers(&body)).await.map_err(Failure::unavailable)??;
        let name = request.get("preUploadedPresentationName").map(String::from);
        offers.extend(request.address("preUploadedPresentation")?.map(|url| Offer {
            name,
            url: Some(url),
            ..Offer::default()
        }));

        if meeting.documents.len() + offers.len() > DOCUMENTS_MAX {
            return Err(SlidesError::Documents.into());
        }

        let current = offers.iter().position(|it| it.is_current).or(meeting.documents.is_empty().then_some(0));
        let count = offers.len();
        self.check_addresses(offers.iter().filter_map(|it| web_address(it.url.as_ref()?)).map(String::from).collect())
            .await?;

        for (index, Offer { name, url, content, .. }) in offers.into_iter().enumerate() {
            let error = || Failure::invalid("the url of a document must have http or https, and up to 2000 bytes");
            let url = url.map(|url| web_address(&url).ok_or_else(error)).transpose()?;
            let last = url.as_ref().and_then(|url| url.path_segments()?.rfind(|segment| !segment.is_empty()));
            let name =
                name.unwrap_or_else(|| percent_decode_str(last.unwrap_or("slides.pdf")).decode_utf8_lossy().into());
            let name: String = name.chars().skip(name.chars().count().saturating_sub(NAME_CHARS_MAX)).collect();
            let content = match url {
                Some(url) => Content::Url(url.into()),
                None => self.store_embedded(meeting, &name, content).await?,
            };

            meeting.documents.insert(random_key(), Document { content, name, is_current: current == Some(index) });
        }

        Ok(count)
    }

    async fn store_embedded(&self, meeting: &Meeting, name: &str, bytes: Option<Vec<u8>>) -> Result<Content, Failure> {
        let Some(bytes) = bytes else {
            return Err(Failure::invalid(format!("{name}: a document needs a url, or its content in base64")));
        };
        let stored = self.store_file(meeting, name, stream::iter([Ok(bytes.into())]).boxed()).await;
        stored.map(|file| Content::File(file.id)).map_err(|error| match error {
            FileError::Storage | FileError::Unavailable(_) => Failure::unavailable(format!("{name}: {error}")),
            _ => Failure::invalid(format!("{name}: {error}")),
        })
    }

    pub(super) async fn store_file(
        &self,
        meeting: &Meeting,
        name: &str,
        mut body: FileBody,
    ) -> Result<ChatFile, FileError> {
        self.rooms.objects().store_file(meeting.new_file(name), &mut body, async { Ok(true) }).await
    }
}
