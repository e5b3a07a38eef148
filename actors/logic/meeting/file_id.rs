//! The ids by which chat messages and whiteboards refer to chat files.

const PREFIX: &[u8] = b"FI_";
const BYTES_MAX: usize = 64;

/// Whether a text has the form of a chat file's id.
pub(crate) fn is_file_id(id: &[u8]) -> bool {
    id.len() <= BYTES_MAX && id.strip_prefix(PREFIX).is_some_and(|it| it.iter().all(u8::is_ascii_alphanumeric))
}
