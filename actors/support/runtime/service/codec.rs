//! The bytes of requests and answers. A named one has the form of an enum variant with that name, so each request begins with a constant
//! *prefix*, by which the receiver finds its route without decoding it.

use super::request::{Format, Request};
use crate::encoding::{VERSION, WireError};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// MessagePack's marker of a map with one entry.
const ONE_ENTRY: u8 = 0x81;
/// MessagePack's nil: `None`, and the value of a request without fields.
const NIL: &[u8] = &[0xc0];

/// The bytes before the value of a request or an answer.
#[derive(Debug)]
pub(super) struct Prefix {
    pub(super) bytes: Vec<u8>,
    is_json: bool,
    /// A variant without fields is only its name.
    has_value: bool,
}

impl Prefix {
    pub(super) fn of_request<R: Request>() -> Self {
        Self::new(R::SERVICE.format, R::NAME, size_of::<R>() > 0)
    }

    fn of_answer<R: Request>() -> Self {
        let format = if R::SERVICE.format == Format::Json { Format::Json } else { Format::MessagePack };
        Self::new(format, R::ANSWER_NAME, true)
    }

    fn of_none<R: Request>() -> Option<Self> {
        R::NONE_NAME.map(|name| Self::new(Format::MessagePack, Some(name), false))
    }

    fn new(format: Format, name: Option<&str>, has_value: bool) -> Self {
        let is_json = format == Format::Json;
        let mut bytes = if is_json { Vec::new() } else { vec![VERSION] };
        let mut add = |name: &str, has_value: bool| {
            bytes.extend(has_value.then_some(ONE_ENTRY));
            rmp_serde::encode::write(&mut bytes, name).expect("a text can be written to memory");
        };

        if let Format::Grouped(group) = format {
            add(group, true);
            add("call", true);
        }
        if let Some(name) = name {
            add(name, has_value);
        }
        Self { bytes, is_json, has_value }
    }

    fn encode(self, value: &impl Serialize) -> Result<Bytes, WireError> {
        let mut bytes = self.bytes;
        if self.is_json {
            serde_json::to_writer(&mut bytes, value).map_err(malformed)?;
        } else if self.has_value {
            rmp_serde::encode::write_named(&mut bytes, value).map_err(malformed)?;
        }
        Ok(bytes.into())
    }

    fn decode<T: DeserializeOwned>(&self, body: &[u8]) -> Result<T, WireError> {
        let value = body.strip_prefix(&*self.bytes).ok_or_else(|| unknown(body))?;
        if self.is_json {
            return serde_json::from_slice(value).map_err(malformed);
        }
        rmp_serde::from_slice(if self.has_value { value } else { NIL }).map_err(malformed)
    }
}

fn malformed(error: impl ToString) -> WireError {
    WireError::Malformed(error.to_string())
}

/// The error for a body that has none of the expected prefixes.
pub(super) fn unknown(body: &[u8]) -> WireError {
    match body.first() {
        None => WireError::Empty,
        Some(&VERSION) => WireError::Malformed("it is of an unknown kind".into()),
        Some(&theirs) => WireError::Version { theirs },
    }
}

/// Whether a body on the topic of `R` is such a request.
#[must_use]
pub fn is_request<R: Request>(body: &[u8]) -> bool {
    body.starts_with(&Prefix::of_request::<R>().bytes)
}

/// Encodes a request. The link checks its size.
///
/// # Errors
/// [`WireError`] for a value that the format cannot express.
pub fn encode_request<R: Request>(request: &R) -> Result<Bytes, WireError> {
    Prefix::of_request::<R>().encode(request)
}

/// Decodes a request.
///
/// # Errors
/// [`WireError`] if the body is another request, or damaged.
pub fn decode_request<R: Request>(body: &[u8]) -> Result<R, WireError> {
    Prefix::of_request::<R>().decode(body)
}

/// Encodes the answer to `R`.
///
/// # Errors
/// As [`encode_request`].
pub fn encode_answer<R: Request>(answer: &R::Answer) -> Result<Bytes, WireError> {
    let prefix = Prefix::of_answer::<R>();
    let value_start = prefix.bytes.len();
    let body = prefix.encode(answer)?;
    match Prefix::of_none::<R>() {
        Some(none) if body[value_start..] == *NIL => Ok(none.bytes.into()),
        _ => Ok(body),
    }
}

/// Decodes the answer to `R`.
///
/// # Errors
/// As [`decode_request`].
pub fn decode_answer<R: Request>(body: &[u8]) -> Result<R::Answer, WireError> {
    let none = Prefix::of_none::<R>().filter(|none| none.bytes == body);
    none.unwrap_or_else(Prefix::of_answer::<R>).decode(body)
}
