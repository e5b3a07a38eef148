//! A report as JSON. Its last field is a checksum of the bytes before it, by which a version that the catalog does not know, as after a
//! crash, differs from a damaged one. Reports of older versions lack that field.

use bytes::Bytes;
use starling_actor_types::report::Report;

const FIELD: &str = r#","checksum":"#;

pub(crate) fn encode(report: &Report) -> Bytes {
    let mut json = serde_json::to_string(report).unwrap_or_default();
    json.pop();
    format!("{json}{FIELD}{}}}", crc32fast::hash(json.as_bytes())).into()
}

/// `None` if the report is damaged.
pub(crate) fn decode(bytes: &[u8]) -> Option<Report> {
    let report = serde_json::from_slice(bytes).ok()?;
    if matches_checksum(bytes) == Some(false) { None } else { Some(report) }
}

/// `None` without a checksum.
pub(crate) fn matches_checksum(bytes: &[u8]) -> Option<bool> {
    let (json, checksum) = str::from_utf8(bytes).ok()?.strip_suffix('}')?.rsplit_once(FIELD)?;
    Some(checksum.parse() == Ok(crc32fast::hash(json.as_bytes())))
}
