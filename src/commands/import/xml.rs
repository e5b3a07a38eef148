//! Reads an XML file element by element, so that a `shapes.svg` with a term of drawings needs little memory.

use super::folders::at;
use crate::commands::error::AnyError;
use crate::commands::output::with_causes;
use quick_xml::Reader;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesRef, BytesStart, Event};
use starling_protocol::text_file::EncodingError;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;

const FILE_BYTES_MAX: u64 = 512 << 20;
const DEPTH_MAX: usize = 100;

/// An element that has ended.
#[derive(Debug)]
pub(super) struct Element {
    /// The names from the root to this element, such as `recording/playback/duration`.
    pub(super) path: String,
    attributes: BTreeMap<String, String>,
    text: String,
}

impl Element {
    pub(super) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// By its name without a namespace; empty if it is missing.
    pub(super) fn attribute(&self, name: &str) -> &str {
        self.attributes.get(name).map_or("", String::as_str)
    }

    pub(super) fn text(&self) -> &str {
        self.text.trim()
    }
}

/// Passes each element of a file to `visit`, children before their parent.
pub(super) fn read(path: &Path, visit: impl FnMut(Element)) -> Result<(), AnyError> {
    read_elements(path, visit).map_err(|error| at(path, &error).into())
}

fn read_elements(path: &Path, mut visit: impl FnMut(Element)) -> Result<(), AnyError> {
    if path.metadata()?.len() > FILE_BYTES_MAX {
        return Err(format!("the file exceeds the limit of {FILE_BYTES_MAX} bytes").into());
    }

    let mut reader = Reader::from_reader(BufReader::new(File::open(path)?));
    reader.config_mut().expand_empty_elements = true;
    let mut buffer = Vec::new();
    let mut open: Vec<Element> = Vec::new();
    loop {
        buffer.clear();
        let text = match reader.read_event_into(&mut buffer).map_err(explain)? {
            Event::Start(_) if open.len() == DEPTH_MAX => return Err(format!("more than {DEPTH_MAX} levels").into()),
            Event::Start(start) => {
                open.push(element(open.last(), &start)?);
                continue;
            }
            Event::End(_) => {
                open.pop().into_iter().for_each(&mut visit);
                continue;
            }
            Event::Text(text) => text.to_string(),
            Event::CData(text) => text.to_string(),
            Event::GeneralRef(reference) => resolve(&reference)?,
            Event::Eof if open.is_empty() => return Ok(()),
            Event::Eof => return Err("the file is cut off".into()),
            _ => continue,
        };

        // The blanks between the children of a large element would add up.
        if let Some(element) = open.last_mut().filter(|it| !it.text.is_empty() || !text.trim().is_empty()) {
            element.text.push_str(&text);
        }
    }
}

fn explain(error: quick_xml::Error) -> AnyError {
    match error {
        quick_xml::Error::Encoding(_) => EncodingError::NotText.into(),
        other => with_causes(&other).into(),
    }
}

fn element(parent: Option<&Element>, start: &BytesStart<'_>) -> Result<Element, AnyError> {
    let name = start.local_name().as_ref().to_owned();
    let mut attributes = BTreeMap::new();
    for attribute in start.attributes() {
        let attribute = attribute?;
        let value = quick_xml::escape::unescape(&attribute.value)?.into_owned();
        attributes.insert(attribute.key.local_name().as_ref().to_owned(), value);
    }

    let path = parent.map_or_else(|| name.clone(), |parent| format!("{}/{name}", parent.path));
    Ok(Element { path, attributes, text: String::new() })
}

fn resolve(reference: &BytesRef<'_>) -> Result<String, AnyError> {
    if let Some(letter) = reference.resolve_char_ref()? {
        return Ok(letter.into());
    }
    let name: &str = reference;
    Ok(resolve_predefined_entity(name).map_or_else(|| format!("&{name};"), str::to_owned))
}
