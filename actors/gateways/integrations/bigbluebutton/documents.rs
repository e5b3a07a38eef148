//! Slides from the application: in the XML body of a call, or at an address. They become chat files of the meeting's room.

use super::failure::Failure;
use super::meeting::{Content, Document, Meeting};
use super::request::Request;
use super::service::BigBlueButton;
use super::settings::random_key;
use crate::web_address;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use percent_encoding::percent_decode_str;
use reqwest::Method;
use reqwest::header::LOCATION;
use starling_backoff::Backoff;
use starling_objects::{FileBody, FileError, NewFile};
use starling_slides::{DOCUMENTS_MAX, Offer, SlidesError, read_offers};
use std::time::Duration;
use tokio::task::spawn_blocking;

const NAME_CHARS_MAX: usize = 120;
const REDIRECTS_MAX: usize = 5;
const FETCH_TIMEOUT: Duration = Duration::from_secs(120);
const FETCH_ATTEMPTS: u32 = 4;
const BACKOFF: Backoff = Backoff::from_secs(1, 4);

impl From<SlidesError> for Failure {
    fn from(error: SlidesError) -> Self {
        Self::invalid(error.to_string())
    }
}

impl BigBlueButton {
    /// Adds the documents of a call, and returns their number. The coordinator fetches those with an address.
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
        self.store_file(meeting, name, stream::iter([Ok(bytes.into())]).boxed()).await.map_err(|error| match error {
            FileError::Storage | FileError::Unavailable(_) => Failure::unavailable(format!("{name}: {error}")),
            _ => Failure::invalid(format!("{name}: {error}")),
        })
    }

    async fn store_file(&self, meeting: &Meeting, name: &str, mut body: FileBody) -> Result<Content, FileError> {
        let new = NewFile {
            room: meeting.room(),
            identity: meeting.origin.application.as_str().into(),
            person: meeting.origin.application.clone(),
            is_host: true,
            meeting_start_ms: Some(0),
            name: name.into(),
            length: None,
        };
        Ok(Content::File(self.rooms.objects().store_file(new, &mut body, async { Ok(true) }).await?.id))
    }

    /// Has a document fetched by a node with free space. That is decided first, because Moodle's addresses work only twice.
    pub(super) async fn fetch_document(&self, meeting: &str, id: String) {
        let is_due = |it: &Meeting| matches!(it.documents.get(&id), Some(Document { content: Content::Url(_), .. }));
        while let Some(meeting) = self.get(meeting).filter(is_due) {
            if self.rooms.objects().has_room_for_file() || !self.delegate_fetch(&meeting, &id).await {
                return self.fetch_here(meeting, id).await;
            }
            tokio::time::sleep(FETCH_TIMEOUT).await;
        }
    }

    /// Fetches a document, and records its file or the reason why it has none.
    pub(super) async fn fetch_here(&self, mut meeting: Meeting, id: String) {
        let Some(Document { content: Content::Url(url), name, is_current }) = meeting.documents.remove(&id) else {
            return;
        };

        let mut failures = 0;
        let content = loop {
            match self.download(&meeting, &name, &url).await {
                Ok(content) => break content,
                Err(problem) if failures + 1 == FETCH_ATTEMPTS => {
                    tracing::warn!(
                        room = meeting.room().as_str(),
                        name,
                        problem,
                        "slides of an application not fetched"
                    );
                    break Content::Problem(problem.chars().take(NAME_CHARS_MAX).collect());
                }
                Err(_) => tokio::time::sleep(BACKOFF.pause(failures)).await,
            }
            failures += 1;
        };
        meeting.documents.insert(id, Document { content, name, is_current });
        self.save(meeting).await;
    }

    async fn download(&self, meeting: &Meeting, name: &str, url: &str) -> Result<Content, String> {
        let mut url = url::Url::parse(url).map_err(|error| error.to_string())?;
        for _ in 0..=REDIRECTS_MAX {
            let request = self.options.client.request(Method::GET, url.clone()).map_err(|error| error.to_string())?;
            let response = request.timeout(FETCH_TIMEOUT).send().await;
            let response =
                response.map_err(|error| starling_storage::UploadError::of(&error.without_url()).to_string())?;
            if response.status().is_success() {
                let body = response.bytes_stream().map_err(std::io::Error::other).boxed();
                return self.store_file(meeting, name, body).await.map_err(|error| error.to_string());
            }

            let location = if response.status().is_redirection() { response.headers().get(LOCATION) } else { None };
            let next = location.and_then(|location| url.join(location.to_str().ok()?).ok());
            url = next.ok_or_else(|| format!("the application answered {}", response.status()))?;
        }

        Err(format!("more than {REDIRECTS_MAX} redirects"))
    }
}
