//! The receiving half of an RTMP server, without I/O: bytes go in, events and replies come out.
//!
//! `chunk` reassembles messages, `amf` reads and writes their values, `session` answers the commands of a publisher, `enhanced` picks
//! one of its tracks of each kind, and `h264` turns its pictures into RTP payloads.

mod amf;
mod chunk;
mod enhanced;
pub mod fuzz;
pub mod h264;
mod session;

pub use session::{Event, Media, MediaKind, Metadata, Session};

/// Reasons for which a connection is closed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RtmpError {
    /// The bytes do not follow the protocol.
    #[error("invalid RTMP: {0}")]
    Malformed(&'static str),
    /// A size or a count is too large.
    #[error("RTMP {what} exceeds the limit of {limit}")]
    Limit {
        /// The size or count.
        what: &'static str,
        /// Its limit.
        limit: usize,
    },
    /// The sender wants something other than to publish H.264.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
}

fn within(what: &'static str, value: usize, limit: usize) -> Result<usize, RtmpError> {
    if value <= limit { Ok(value) } else { Err(RtmpError::Limit { what, limit }) }
}

/// Removes the first `count` bytes and returns them.
fn take<'a>(bytes: &mut &'a [u8], count: usize) -> Option<&'a [u8]> {
    bytes.split_off(..count)
}

/// Removes a big-endian number of up to four bytes.
fn take_number(bytes: &mut &[u8], count: usize) -> Option<u32> {
    Some(take(bytes, count)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
}

#[cfg(test)]
mod tests;
