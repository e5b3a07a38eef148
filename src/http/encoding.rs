//! Selects among the forms in which the build has compressed a file, by `Accept-Encoding` (RFC 9110 §12.5.3).

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, header};
use flate2::bufread::GzDecoder;
use std::io::{self, Read};

/// Bytes that are decompressed at a time, so that a large file neither blocks a thread nor is held in memory.
const CHUNK_BYTES: u64 = 64 * 1024;

/// Whether the client accepts this content coding.
pub(super) fn accepts(headers: &HeaderMap, coding: &str) -> bool {
    let lines = headers.get_all(header::ACCEPT_ENCODING).into_iter().filter_map(|line| line.to_str().ok());
    let items = lines.flat_map(|line| line.split(',')).map(|item| item.split_once(';').unwrap_or((item, "")));
    let items: Vec<(&str, &str)> = items.collect();
    let find = |name: &str| items.iter().find(|(item, _)| item.trim().eq_ignore_ascii_case(name));
    let is_zero = |weight: &str| weight.split_once('=').is_some_and(|(_, value)| value.trim().parse() == Ok(0.0));
    find(coding).or_else(|| find("*")).is_some_and(|(_, weight)| !is_zero(weight))
}

/// The content of a gzip file with its length, which the file's last four bytes have (RFC 1952 §2.3.1).
pub(super) fn decompressed(gzip: &'static [u8]) -> (u32, Body) {
    let mut decoder = GzDecoder::new(gzip);
    let chunks = std::iter::from_fn(move || {
        let mut chunk = Vec::new();
        let read: io::Result<usize> = decoder.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk);
        read.map(|length| (length > 0).then(|| Bytes::from(chunk))).transpose()
    });
    let length = gzip.last_chunk().copied().map_or(0, u32::from_le_bytes);
    (length, Body::from_stream(futures_util::stream::iter(chunks)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_and_wildcards_are_respected() {
        for (line, expected) in [
            ("gzip, deflate, br, zstd", [true, true]),
            ("GZIP;q=0.5", [false, true]),
            ("br; q=0.0, *", [false, true]),
            ("*;q=0, br", [true, false]),
            ("identity", [false, false]),
            ("", [false, false]),
        ] {
            let headers = HeaderMap::from_iter([(header::ACCEPT_ENCODING, line.parse().unwrap())]);
            assert_eq!(["br", "gzip"].map(|coding| accepts(&headers, coding)), expected, "{line}");
        }
    }
}
