//! The XML body in which BigBlueButton's `create` and `insertDocument` carry slides.
//!
//! A body may have 70 MB. This is a crate of its own so that every build can optimise it.

mod content;

use content::ContentDecoder;
use html_escape::decode_html_entities;
use quick_xml::events::{BytesRef, BytesStart, Event};
use std::borrow::Cow;

/// Documents of a meeting.
pub const DOCUMENTS_MAX: usize = 40;
/// Elements of a body.
const ELEMENTS_MAX: usize = 10_000;
/// Tags, texts and references of a body. Some applications end each line of base64 with a reference.
const EVENTS_MAX: usize = 2_500_000;
/// Bytes of all start tags with their attributes.
const TAG_BYTES_MAX: usize = 1_000_000;
const DEPTH_MAX: usize = 8;

/// A `document` element.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Offer {
    /// The name of the file.
    pub name: Option<String>,
    /// The address from which the document is to be fetched.
    pub url: Option<String>,
    /// The embedded document; `None` if the element is empty or not base64.
    pub content: Option<Vec<u8>>,
    /// Whether the meeting begins with this document.
    pub is_current: bool,
}

/// Reasons for which a body is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum SlidesError {
    /// The body is malformed.
    #[error("the body is not valid XML: {0}")]
    Xml(String),
    /// Entities could expand without limit.
    #[error("the body must not have a DOCTYPE or entities")]
    DocType,
    /// The start tags are too many or too long.
    #[error("the body exceeds the limit of {ELEMENTS_MAX} elements with {TAG_BYTES_MAX} bytes of names and attributes")]
    Elements,
    /// The body has too many parts.
    #[error("the body exceeds the limit of {EVENTS_MAX} tags, texts and references")]
    Events,
    /// The body or the meeting has too many documents.
    #[error("a meeting may have {DOCUMENTS_MAX} documents")]
    Documents,
}

impl From<quick_xml::Error> for SlidesError {
    fn from(error: quick_xml::Error) -> Self {
        Self::Xml(error.to_string())
    }
}

/// The documents of a body, which may be empty.
///
/// # Errors
/// [`SlidesError`] with the defect or the limit.
pub fn read_offers(body: &[u8]) -> Result<Vec<Offer>, SlidesError> {
    let body = text_of(body);
    let mut reader = quick_xml::Reader::from_str(&body);
    reader.config_mut().expand_empty_elements = true;

    let mut documents = Documents::default();
    for _ in 0..EVENTS_MAX {
        match reader.read_event()? {
            Event::DocType(_) => return Err(SlidesError::DocType),
            Event::Start(element) => documents.start(&element)?,
            Event::End(_) => documents.end(),
            Event::Text(text) => documents.text(&text)?,
            Event::CData(text) => documents.text(&text)?,
            Event::GeneralRef(reference) => documents.text(character(&reference).encode_utf8(&mut [0; 4]))?,
            Event::Eof => return documents.finish(),
            _ => {}
        }
    }
    Err(SlidesError::Events)
}

/// The state of a body that is being read.
#[derive(Debug, Default)]
struct Documents {
    offers: Vec<(Offer, ContentDecoder)>,
    is_in_document: bool,
    depth: usize,
    elements: usize,
    tag_bytes: usize,
}

impl Documents {
    fn start(&mut self, element: &BytesStart<'_>) -> Result<(), SlidesError> {
        self.elements += 1;
        self.tag_bytes += element.len();
        if self.elements > ELEMENTS_MAX || self.tag_bytes > TAG_BYTES_MAX {
            return Err(SlidesError::Elements);
        }

        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(SlidesError::Xml(format!("it has more than {DEPTH_MAX} levels")));
        }

        self.is_in_document = element.local_name().as_ref() == "document";
        if self.is_in_document {
            self.offers.push((offer(element)?, ContentDecoder::default()));
        }
        if self.offers.len() > DOCUMENTS_MAX { Err(SlidesError::Documents) } else { Ok(()) }
    }

    fn end(&mut self) {
        self.depth = self.depth.saturating_sub(1);
        self.is_in_document = false;
    }

    fn text(&mut self, text: &str) -> Result<(), SlidesError> {
        if self.is_in_document
            && let Some((_, decoder)) = self.offers.last_mut()
        {
            decoder.push(text.as_bytes());
        } else if self.depth == 0 && !text.trim_ascii().is_empty() {
            return Err(SlidesError::Xml("it has text outside of its elements, or is not UTF-8".into()));
        }
        Ok(())
    }

    fn finish(self) -> Result<Vec<Offer>, SlidesError> {
        if self.depth > 0 {
            return Err(SlidesError::Xml("it is incomplete".into()));
        }
        Ok(self.offers.into_iter().map(|(offer, decoder)| Offer { content: decoder.finish(), ..offer }).collect())
    }
}

/// The character of a numeric reference. None of XML's named entities is base64 or whitespace, so `&` stands for all of them.
fn character(reference: &BytesRef<'_>) -> char {
    reference.resolve_char_ref().ok().flatten().unwrap_or('&')
}

fn offer(element: &BytesStart<'_>) -> Result<Offer, quick_xml::Error> {
    let mut offer = Offer::default();
    for attribute in element.attributes().with_checks(false) {
        let attribute = attribute?;
        // Moodle does not escape the ampersands of an address.
        let value = || {
            let text = decode_html_entities(&attribute.value).into_owned();
            (!text.is_empty()).then_some(text)
        };
        match attribute.key.as_ref() {
            "name" | "filename" => offer.name = value().or(offer.name),
            "url" => offer.url = value(),
            "current" => offer.is_current = value().is_some_and(|flag| flag.eq_ignore_ascii_case("true")),
            _ => {}
        }
    }
    Ok(offer)
}

/// Bytes that are not UTF-8 count as ISO 8859-1, the only other encoding in which applications write these bodies.
fn text_of(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(bytes) {
        return text.into();
    }

    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn body_has_documents_but_no_entities() {
        let body = "\u{feff}<?xml version='1.0'?>\r\n<modules><module><document url='http://a/?b=1&c=2&amp;d'/>\
                    <document name='a'>YW\r\n&#13;&#x4a;j</document></module></modules>";
        let offers = read_offers(body.as_bytes()).unwrap();
        assert_eq!(offers[0].url.as_deref(), Some("http://a/?b=1&c=2&d"));
        assert_eq!(offers[1].content.as_deref(), Some(&b"abc"[..]));
        assert_eq!(read_offers(b"<document name='\xdcbung.pdf'/>").unwrap()[0].name.as_deref(), Some("Übung.pdf"));
        let mixed = read_offers(b"\xef\xbb\xbf<a><document name='\xdc'/><document name='\xc3\x9c'/></a>").unwrap();
        assert_eq!([mixed[0].name.as_deref(), mixed[1].name.as_deref()], [Some("Ü"); 2]);

        let entities = "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>";
        for wrong in [entities, "<modules>", "{}", &"<document/>".repeat(41), &"<a>".repeat(9)] {
            assert!(read_offers(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }
}
