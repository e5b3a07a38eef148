//! Slides from the application: in the XML body of a call, or at an address. They become chat files of the meeting's room.

use super::failure::Failure;
use super::meeting::{Content, Document, Meeting};
use super::request::Request;
use super::service::BigBlueButton;
use super::settings::random_key;
use crate::web_address;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use html_escape::decode_html_entities;
use percent_encoding::percent_decode_str;
use quick_xml::events::{BytesStart, Event};
use reqwest::Method;
use reqwest::header::LOCATION;
use starling_backoff::Backoff;
use starling_objects::{FileBody, FileError, NewFile};
use std::time::Duration;

const DOCUMENTS_MAX: usize = 40;
/// Elements of a body.
const ELEMENTS_MAX: usize = 10_000;
/// Tags, texts and references of a body. Some applications end each line of base64 with a reference.
const EVENTS_MAX: usize = 2_500_000;
/// Bytes of all start tags with their attributes.
const TAG_BYTES_MAX: usize = 1_000_000;
const NAME_CHARS_MAX: usize = 120;
const REDIRECTS_MAX: usize = 5;
const FETCH_TIMEOUT: Duration = Duration::from_secs(120);
const FETCH_ATTEMPTS: u32 = 4;
const BACKOFF: Backoff = Backoff::from_secs(1, 4);

/// A `document` element.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Offer {
    pub(super) name: Option<String>,
    pub(super) url: Option<String>,
    pub(super) base64: Vec<u8>,
    pub(super) is_current: bool,
}

/// The documents of a body, which may be empty.
pub(super) fn read_offers(body: &[u8]) -> Result<Vec<Offer>, Failure> {
    let invalid = |error: &dyn std::fmt::Display| Failure::invalid(format!("the body is not valid XML: {error}"));
    let (mut reader, mut offers) = (quick_xml::Reader::from_reader(body), Vec::<Offer>::new());
    reader.config_mut().expand_empty_elements = true;
    let (mut depth, mut is_inside) = (0_usize, false);
    let mut elements = 0;
    let mut tag_bytes = 0;
    for _ in 0..EVENTS_MAX {
        let text = match reader.read_event().map_err(|error| invalid(&error))? {
            Event::DocType(_) => return Err(Failure::invalid("the body must not have a DOCTYPE or entities")),
            Event::Start(element) => {
                elements += 1;
                tag_bytes += element.len();
                if elements > ELEMENTS_MAX || tag_bytes > TAG_BYTES_MAX {
                    let limit = format!("{ELEMENTS_MAX} elements with {TAG_BYTES_MAX} bytes of names and attributes");
                    return Err(Failure::invalid(format!("the body exceeds the limit of {limit}")));
                }
                (depth, is_inside) = (depth + 1, element.local_name().as_ref() == b"document");
                offers.extend(is_inside.then(|| offer(&element)).transpose().map_err(|error| invalid(&error))?);
                check_count(offers.len())?;
                if depth > 8 {
                    return Err(invalid(&"it has more than 8 levels"));
                }
                continue;
            }
            Event::End(_) => {
                (depth, is_inside) = (depth.saturating_sub(1), false);
                continue;
            }
            Event::Text(text) => text.into_inner(),
            Event::CData(text) => text.into_inner(),
            Event::GeneralRef(name) => {
                decode_html_entities(&format!("&{};", String::from_utf8_lossy(&name))).as_bytes().to_vec().into()
            }
            Event::Eof if depth > 0 => return Err(invalid(&"it is incomplete")),
            Event::Eof => return Ok(offers),
            _ => continue,
        };
        if let Some(offer) = offers.last_mut().filter(|_| is_inside) {
            offer.base64.reserve(text.len());
            text.split(u8::is_ascii_whitespace).for_each(|line| offer.base64.extend_from_slice(line));
        } else if depth == 0 && !text.trim_ascii().is_empty() {
            return Err(invalid(&"it has text outside of its elements, or is not UTF-8"));
        }
    }
    Err(Failure::invalid(format!("the body exceeds the limit of {EVENTS_MAX} tags, texts and references")))
}

fn offer(element: &BytesStart<'_>) -> Result<Offer, quick_xml::Error> {
    let mut offer = Offer::default();
    for attribute in element.attributes().with_checks(false) {
        let attribute = attribute?;
        // Moodle does not escape the ampersands of an address.
        let value = Some(decode_html_entities(&String::from_utf8_lossy(&attribute.value)).into_owned())
            .filter(|value| !value.is_empty());
        match attribute.key.as_ref() {
            b"name" | b"filename" => offer.name = value.or(offer.name),
            b"url" => offer.url = value,
            b"current" => offer.is_current = value.is_some_and(|flag| flag.eq_ignore_ascii_case("true")),
            _ => {}
        }
    }
    Ok(offer)
}

fn check_count(count: usize) -> Result<(), Failure> {
    let error = || Failure::invalid(format!("a meeting may have {DOCUMENTS_MAX} documents"));
    (count <= DOCUMENTS_MAX).then_some(()).ok_or_else(error)
}

impl BigBlueButton {
    /// Adds the documents of a call, and returns their number. The supervisor fetches those with an address.
    pub(super) async fn add_documents(
        &self,
        meeting: &mut Meeting,
        request: &Request,
        body: Bytes,
    ) -> Result<usize, Failure> {
        let mut offers = blocking(move || read_offers(&body)).await?;
        let name = request.get("preUploadedPresentationName").map(String::from);
        offers.extend(request.address("preUploadedPresentation")?.map(|url| Offer {
            name,
            url: Some(url),
            ..Offer::default()
        }));
        check_count(meeting.documents.len() + offers.len())?;
        let current = offers.iter().position(|it| it.is_current).or(meeting.documents.is_empty().then_some(0));
        let count = offers.len();
        self.check_addresses(offers.iter().filter_map(|it| web_address(it.url.as_ref()?)).map(String::from).collect())
            .await?;
        for (index, Offer { name, url, base64, .. }) in offers.into_iter().enumerate() {
            let error = || Failure::invalid("the url of a document must have http or https, and up to 2000 bytes");
            let url = url.map(|url| web_address(&url).ok_or_else(error)).transpose()?;
            let last = url.as_ref().and_then(|url| url.path_segments()?.rfind(|segment| !segment.is_empty()));
            let name =
                name.unwrap_or_else(|| percent_decode_str(last.unwrap_or("slides.pdf")).decode_utf8_lossy().into());
            let name: String = name.chars().skip(name.chars().count().saturating_sub(NAME_CHARS_MAX)).collect();
            let content = match url {
                Some(url) => Content::Url(url.into()),
                None => self.store_embedded(meeting, &name, base64).await?,
            };
            meeting.documents.insert(random_key(), Document { content, name, is_current: current == Some(index) });
        }
        Ok(count)
    }

    async fn store_embedded(&self, meeting: &Meeting, name: &str, base64: Vec<u8>) -> Result<Content, Failure> {
        let error = Failure::invalid(format!("{name}: a document needs a url, or its content in base64"));
        let bytes =
            blocking(move || BASE64_STANDARD.decode(base64).ok().filter(|it| !it.is_empty()).ok_or(error)).await?;
        self.store_file(meeting, name, stream::iter([Ok(bytes.into())]).boxed()).await.map_err(|error| match error {
            FileError::Storage | FileError::Unavailable(_) => Failure::unavailable(format!("{name}: {error}")),
            _ => Failure::invalid(format!("{name}: {error}")),
        })
    }

    async fn store_file(&self, meeting: &Meeting, name: &str, mut body: FileBody) -> Result<Content, FileError> {
        let new = NewFile {
            room: meeting.room(),
            identity: meeting.origin.application.clone(),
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
                    tracing::warn!(room = meeting.room(), name, problem, "slides of an application not fetched");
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
            let location = response.headers().get(LOCATION).filter(|_| response.status().is_redirection());
            let next = location.and_then(|location| url.join(location.to_str().ok()?).ok());
            url = next.ok_or_else(|| format!("the application answered {}", response.status()))?;
        }
        Err(format!("more than {REDIRECTS_MAX} redirects"))
    }
}

/// A body may have tens of megabytes.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Failure> + Send + 'static) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await.map_err(Failure::unavailable)?
}
