//! The binary format of a segment, little-endian: records with a header of 16 bytes and a payload.
//!
//! ```text
//! magic u16 │ payload length u16 │ kind u16 │ track u16 │ µs since the segment began u32 │ CRC-32 u32 │ payload
//! ```
//!
//! The checksum covers header and payload, and starts from the segment's random *salt*. A participant cannot know the salt, so bytes
//! in its packets never pass as a record when a reader searches for the next intact one. A *beacon* is a record that contains the
//! [`SegmentHeader`] with the salt; its own checksum uses none. Beacons stand at the start of a segment and every 64 KiB.

use std::fmt;
use std::str::FromStr;

/// Longest payload of a record in bytes. Every datagram and event fits, and the search for the next intact record stays short.
pub const PAYLOAD_BYTES_MAX: usize = 8192;

pub(super) const HEADER_BYTES: usize = 16;
const CHECKED_BYTES: usize = 12;
const MAGIC: [u8; 2] = [0x9e, 0x5b];
const VERSION: u32 = 1;
const BEACON_BYTES: usize = 24;

/// Record types; a reader skips unknown ones.
pub(super) mod kind {
    pub(in crate::log) const BEACON: u16 = 0;
    pub(in crate::log) const RTP: u16 = 1;
    pub(in crate::log) const REPORT: u16 = 2;
    pub(in crate::log) const EVENT: u16 = 3;
}

/// One encoded record.
#[derive(Clone, Copy, Debug)]
pub(super) struct RawRecord<'a> {
    pub(super) kind: u16,
    pub(super) track: u16,
    pub(super) elapsed_us: u32,
    pub(super) payload: &'a [u8],
}

impl<'a> RawRecord<'a> {
    /// Appends the encoded record to a segment.
    pub(super) fn append(&self, salt: u32, out: &mut Vec<u8>) {
        let length = u16::try_from(self.payload.len()).unwrap_or(u16::MAX);
        debug_assert!(self.payload.len() <= PAYLOAD_BYTES_MAX, "LogWriter must check payload lengths");
        let mut checked = [0; CHECKED_BYTES];
        checked[..2].copy_from_slice(&MAGIC);
        checked[2..4].copy_from_slice(&length.to_le_bytes());
        checked[4..6].copy_from_slice(&self.kind.to_le_bytes());
        checked[6..8].copy_from_slice(&self.track.to_le_bytes());
        checked[8..].copy_from_slice(&self.elapsed_us.to_le_bytes());
        out.extend_from_slice(&checked);
        out.extend_from_slice(&checksum(salt, &checked, self.payload).to_le_bytes());
        out.extend_from_slice(self.payload);
    }

    /// The record at the start of `bytes`; `None` when it is incomplete or its checksum is wrong.
    pub(super) fn read(bytes: &'a [u8], salt: u32) -> Option<Self> {
        let (header, rest) = bytes.split_first_chunk::<HEADER_BYTES>()?;
        let (checked, crc) = header.split_at(CHECKED_BYTES);
        let word = |at: usize| u16::from_le_bytes([header[at], header[at + 1]]);
        let length = usize::from(word(2));
        if header[..2] != MAGIC || length > PAYLOAD_BYTES_MAX {
            return None;
        }

        let payload = rest.get(..length)?;
        let record = Self { kind: word(4), track: word(6), elapsed_us: long(checked, 8), payload };
        let salt = if record.kind == kind::BEACON { 0 } else { salt };
        (checksum(salt, checked, payload) == long(crc, 0)).then_some(record)
    }

    pub(super) const fn length(&self) -> usize {
        HEADER_BYTES + self.payload.len()
    }
}

/// Offset of the next magic number, where a record may start.
pub(super) fn next_magic(bytes: &[u8]) -> Option<usize> {
    bytes.windows(MAGIC.len()).position(|window| window == MAGIC)
}

/// The header of a segment, repeated in each beacon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentHeader {
    /// Epoch and number.
    pub name: SegmentName,
    /// Start of the segment in microseconds since 1970.
    pub started_unix_us: u64,
    pub(crate) salt: u32,
}

impl SegmentHeader {
    pub(super) fn append_beacon(&self, elapsed_us: u32, out: &mut Vec<u8>) {
        let mut payload = [0; BEACON_BYTES];
        payload[..4].copy_from_slice(&VERSION.to_le_bytes());
        payload[4..8].copy_from_slice(&self.name.epoch.to_le_bytes());
        payload[8..12].copy_from_slice(&self.name.number.to_le_bytes());
        payload[12..16].copy_from_slice(&self.salt.to_le_bytes());
        payload[16..].copy_from_slice(&self.started_unix_us.to_le_bytes());
        RawRecord { kind: kind::BEACON, track: 0, elapsed_us, payload: &payload }.append(0, out);
    }

    /// The header in a beacon; `None` for other records and unknown format versions.
    pub(super) fn from_beacon(record: &RawRecord<'_>) -> Option<Self> {
        let payload: &[u8; BEACON_BYTES] = record.payload.try_into().ok()?;
        if record.kind != kind::BEACON || long(payload, 0) != VERSION {
            return None;
        }
        Some(Self {
            name: SegmentName { epoch: long(payload, 4), number: long(payload, 8) },
            started_unix_us: u64::from(long(payload, 16)) | u64::from(long(payload, 20)) << 32,
            salt: long(payload, 12),
        })
    }
}

/// Name of a segment: `seg-{epoch}-{number}.rlog`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentName {
    /// Epoch of the recorder that wrote the segment.
    pub epoch: u32,
    /// Index of the segment in its epoch, from 0.
    pub number: u32,
}

impl fmt::Display for SegmentName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "seg-{}-{}.rlog", self.epoch, self.number)
    }
}

/// A file name that is not of the form `seg-{epoch}-{number}.rlog`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("file name is not of the form seg-EPOCH-NUMBER.rlog")]
pub struct InvalidSegmentName;

impl FromStr for SegmentName {
    type Err = InvalidSegmentName;

    fn from_str(name: &str) -> Result<Self, InvalidSegmentName> {
        let numbers =
            name.strip_prefix("seg-").and_then(|name| name.strip_suffix(".rlog")).ok_or(InvalidSegmentName)?;
        let (epoch, number) = numbers.split_once('-').ok_or(InvalidSegmentName)?;
        let parse = |text: &str| text.parse().map_err(|_| InvalidSegmentName);
        Ok(Self { epoch: parse(epoch)?, number: parse(number)? })
    }
}

fn checksum(salt: u32, header: &[u8], payload: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(salt);
    hasher.update(header);
    hasher.update(payload);
    hasher.finalize()
}

/// The little-endian `u32` at offset `at`. Callers pass constant offsets that are in range.
fn long(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_name_round_trips_and_other_names_are_refused() {
        let name = SegmentName { epoch: 3, number: 12 };
        assert_eq!(name.to_string(), "seg-3-12.rlog");
        assert_eq!(name.to_string().parse(), Ok(name));
        for other in ["seg-3.rlog", "seg-3-x.rlog", "seg-3-4.rlog.part", "../seg-1-1.rlog", ""] {
            assert_eq!(other.parse::<SegmentName>(), Err(InvalidSegmentName), "{other}");
        }
    }
}
