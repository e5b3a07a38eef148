//! Reads a segment, also a damaged one: returns all intact records and the byte ranges of the damage.

use super::format::{RawRecord, kind, next_magic};
use super::{Event, SegmentHeader};
use std::ops::Range;
use std::time::Duration;

/// The file has no intact beacon, so that its salt is unknown and no record can be verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("file is not a log segment: it has no intact beacon")]
pub struct NoBeacon;

/// An item of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item<'a> {
    /// An intact record.
    Record(Record<'a>),
    /// Bytes between intact records, or after the last one.
    Damaged(Range<usize>),
}

/// A decoded record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record<'a> {
    /// Time of the record since the start of the segment.
    pub elapsed: Duration,
    /// Number of the track; meaningful only for RTP packets and sender reports.
    pub track: u16,
    /// Contents.
    pub content: Content<'a>,
}

/// The contents of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content<'a> {
    /// An RTP packet.
    Rtp(&'a [u8]),
    /// The two clocks of a sender report: NTP time (32.32 seconds since 1900) and RTP timestamp.
    SenderReport {
        /// NTP time.
        ntp: u64,
        /// RTP timestamp.
        timestamp: u32,
    },
    /// An event of the room.
    Event(Event),
}

/// Iterates over the items of a segment.
#[derive(Clone, Debug)]
pub struct SegmentReader<'a> {
    bytes: &'a [u8],
    position: usize,
    header: SegmentHeader,
}

impl<'a> SegmentReader<'a> {
    /// Finds the first intact beacon and starts reading at the start of `bytes`.
    ///
    /// # Errors
    /// When there is no intact beacon.
    pub fn new(bytes: &'a [u8]) -> Result<Self, NoBeacon> {
        let mut position = 0;
        loop {
            let rest = bytes.get(position..).unwrap_or_default();
            position += next_magic(rest).ok_or(NoBeacon)?;
            // Only beacons can be verified before the salt is known.
            let record = RawRecord::read(&bytes[position..], 0);
            if let Some(header) = record.as_ref().and_then(SegmentHeader::from_beacon) {
                return Ok(Self { bytes, position: 0, header });
            }
            position += 1;
        }
    }

    /// The header of the segment.
    #[must_use]
    pub const fn header(&self) -> &SegmentHeader {
        &self.header
    }

    fn record(&self, position: usize) -> Option<RawRecord<'a>> {
        RawRecord::read(self.bytes.get(position..)?, self.header.salt)
    }

    /// Start of the next intact record, or the end of the segment.
    fn resync(&self, from: usize) -> usize {
        let mut position = from;
        while let Some(distance) = self.bytes.get(position..).and_then(next_magic) {
            position += distance;
            if self.record(position).is_some() {
                return position;
            }
            position += 1;
        }
        self.bytes.len()
    }
}

impl<'a> Iterator for SegmentReader<'a> {
    type Item = Item<'a>;

    fn next(&mut self) -> Option<Item<'a>> {
        while self.position < self.bytes.len() {
            let Some(raw) = self.record(self.position) else {
                let damaged = self.position..self.resync(self.position + 1);
                self.position = damaged.end;
                return Some(Item::Damaged(damaged));
            };

            self.position += raw.length();
            if let Some(content) = content(&raw) {
                let elapsed = Duration::from_micros(u64::from(raw.elapsed_us));
                return Some(Item::Record(Record { elapsed, track: raw.track, content }));
            }
        }

        None
    }
}

/// Decodes a record; `None` for beacons and for record types of later versions.
fn content<'a>(raw: &RawRecord<'a>) -> Option<Content<'a>> {
    match raw.kind {
        kind::RTP => Some(Content::Rtp(raw.payload)),
        kind::REPORT => {
            let (ntp, timestamp) = raw.payload.split_first_chunk::<8>()?;
            let timestamp = u32::from_le_bytes(timestamp.try_into().ok()?);
            Some(Content::SenderReport { ntp: u64::from_le_bytes(*ntp), timestamp })
        }
        kind::EVENT => serde_json::from_slice(raw.payload).ok().map(Content::Event),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Epoch, LogWriter, Step};
    use proptest::prelude::*;

    /// A segment that contains `packets`.
    fn segment(packets: &[Vec<u8>]) -> Vec<u8> {
        let mut writer = LogWriter::new(Epoch { number: 1, started_unix_us: 5, salt: 0xfeed });
        let mut bytes = Vec::new();
        for packet in packets {
            writer.rtp(7, packet, Duration::ZERO).unwrap();
        }

        writer.finish();
        while let Some(step) = writer.next_step(Duration::ZERO) {
            if let Step::Write(written) = step {
                bytes.extend_from_slice(written);
            }
        }

        bytes
    }

    /// The packets of a segment, and the start and end of each damaged range.
    fn packets(bytes: &[u8]) -> (Vec<Vec<u8>>, Vec<(usize, usize)>) {
        let mut packets = Vec::new();
        let mut damaged = Vec::new();
        for item in SegmentReader::new(bytes).unwrap() {
            match item {
                Item::Record(Record { content: Content::Rtp(packet), track: 7, .. }) => packets.push(packet.to_vec()),
                Item::Record(record) => panic!("{record:?}"),
                Item::Damaged(range) => damaged.push((range.start, range.end)),
            }
        }

        (packets, damaged)
    }

    #[test]
    fn packet_with_a_forged_record_inside_is_not_read_as_one() {
        let mut bait = Vec::new();
        RawRecord { kind: kind::RTP, track: 7, elapsed_us: 0, payload: b"forged" }.append(0, &mut bait);
        let mut bytes = segment(&[bait, b"next".to_vec()]);
        // Damage the record header of the first packet, which follows the beacon of 40 bytes.
        bytes[42] ^= 1;
        assert_eq!(packets(&bytes), (vec![b"next".to_vec()], vec![(40, 78)]));
    }

    #[test]
    fn segment_without_its_first_beacon_is_read_by_a_later_one() {
        let sent: Vec<Vec<u8>> = (0..100).map(|byte| vec![byte; 1000]).collect();
        let mut bytes = segment(&sent);
        bytes[..40].fill(0);
        assert_eq!(packets(&bytes), (sent, vec![(0, 40)]));
        assert_eq!(SegmentReader::new(&bytes[..500]).err(), Some(NoBeacon));
        assert_eq!(SegmentReader::new(&[]).err(), Some(NoBeacon));
    }

    proptest! {
            #[test]
            fn damage_loses_only_the_records_that_it_hits(
                sent in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..60), 1..30),
                flip in any::<proptest::sample::Index>(),
                cut in any::<proptest::sample::Index>(),
            ) {
                let whole = segment(&sent);
                prop_assert_eq!(packets(&whole), (sent.clone(), vec![]));

                let first = 40;
    let mut flipped = whole.clone();
                let at = first + flip.index(whole.len() - first);
                flipped[at] ^= 0x10;

                let (read, damaged) = packets(&flipped);
                prop_assert_eq!(read.len(), sent.len() - 1);
                prop_assert!(damaged.len() == 1 && (damaged[0].0..damaged[0].1).contains(&at));

                let end = first + cut.index(whole.len() - first);
                let (read, damaged) = packets(&whole[..end]);
                prop_assert_eq!(&read[..], &sent[..read.len()]);
                prop_assert!(damaged.iter().all(|(_, to)| *to == end));
            }
        }
}
