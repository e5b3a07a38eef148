//! Downloads of whole files or byte ranges, read in parts from a node that has them.

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use starling_storage::{ObjectPart, disposition};
use std::future::Future;
use std::io;

/// A file that exists.
#[derive(Debug)]
pub(super) struct Download<'a> {
    /// File name, or a path whose last part is the file name.
    pub(super) name: &'a str,
    pub(super) length: u64,
    pub(super) content_type: &'static str,
    /// Whether browsers may show the file. Chat files are only ever saved, because they could be pages with scripts.
    pub(super) is_shown: bool,
}

impl Download<'_> {
    /// Response with the whole file or the requested range. `read` returns some bytes from an offset on.
    pub(super) fn answer<F>(
        &self,
        method: &Method,
        headers: &HeaderMap,
        read: impl Fn(u64) -> F + Send + 'static,
    ) -> Response
    where
        F: Future<Output = Option<ObjectPart>> + Send + 'static,
    {
        let wanted = headers.get(header::RANGE).and_then(|value| value.to_str().ok()).and_then(range_of);
        let Some((from, to)) = wanted.map_or(Some((0, self.length)), |range| range.within(self.length)) else {
            let whole = (header::CONTENT_RANGE, format!("bytes */{}", self.length));
            return (StatusCode::RANGE_NOT_SATISFIABLE, [whole]).into_response();
        };

        let body = match *method {
            Method::HEAD => Body::empty(),
            _ => Body::from_stream(stream::unfold((read, from), move |(read, at)| async move {
                if at >= to {
                    return None;
                }
                let part = read(at).await.filter(|part| !part.bytes.is_empty());
                let Some(part) = part else { return Some((Err(io::Error::other("the file is gone")), (read, to))) };
                let rest = usize::try_from(to - at).unwrap_or(usize::MAX);
                let bytes = part.bytes.slice(..part.bytes.len().min(rest));
                let next = at + bytes.len() as u64;
                Some((Ok(bytes), (read, next)))
            })),
        };

        let mut response = Response::new(body);
        if wanted.is_some() {
            *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        }

        let fixed = [
            (header::CONTENT_TYPE, self.content_type.to_owned()),
            (header::CONTENT_LENGTH, (to - from).to_string()),
            (header::ACCEPT_RANGES, "bytes".to_owned()),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
            (header::CONTENT_DISPOSITION, disposition(if self.is_shown { "inline" } else { "attachment" }, self.name)),
        ];

        // Only for chat files: with this policy, browsers cannot play a recording.
        let policy =
            (!self.is_shown).then(|| (header::CONTENT_SECURITY_POLICY, "default-src 'none'; sandbox".to_owned()));
        let last = to.saturating_sub(1);
        let ranged = wanted.map(|_| (header::CONTENT_RANGE, format!("bytes {from}-{last}/{}", self.length)));
        for (name, value) in fixed.into_iter().chain(policy).chain(ranged) {
            if let Ok(value) = HeaderValue::from_str(&value) {
                response.headers_mut().insert(name, value);
            }
        }

        response
    }
}

/// A range of bytes that a client requests (RFC 9110 §14.1.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ByteRange {
    /// From the first to the last position, or to the end.
    From(u64, Option<u64>),
    /// The last bytes of the file.
    Last(u64),
}

/// Reads a `Range` header. `None` if it is invalid or names several ranges: the client then receives the whole file.
fn range_of(text: &str) -> Option<ByteRange> {
    let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) => (first <= last).then_some(ByteRange::From(first, Some(last))),
        (Ok(first), Err(_)) if last.is_empty() => Some(ByteRange::From(first, None)),
        (Err(_), Ok(count)) if first.is_empty() => Some(ByteRange::Last(count)),
        _ => None,
    }
}

impl ByteRange {
    /// The first byte and the byte after the last one; `None` if the range is outside of the file.
    fn within(self, length: u64) -> Option<(u64, u64)> {
        let (from, to) = match self {
            Self::From(first, last) => (first, last.map_or(length, |last| last.saturating_add(1).min(length))),
            Self::Last(count) => (length.saturating_sub(count), length),
        };
        (from < to).then_some((from, to))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_is_limited_to_the_file() {
        let range = |text| range_of(text).map(|range| range.within(10));
        assert_eq!(range("bytes=2-4"), Some(Some((2, 5))));
        assert_eq!(range("bytes=2-"), Some(Some((2, 10))));
        assert_eq!(range("bytes=-3"), Some(Some((7, 10))));
        assert_eq!(range("bytes=2-99"), Some(Some((2, 10))));
        assert_eq!(range("bytes=10-"), Some(None));
    }

    #[test]
    fn invalid_and_multiple_ranges_give_the_whole_file() {
        for text in ["lines=1-2", "bytes=4-2", "bytes=0-1,4-5", "bytes=-", "bytes=+"] {
            assert_eq!(range_of(text), None, "{text}");
        }
    }
}
