//! Encodes records and decides when they are written to files. [`LogWriter`] is a pure state machine without clock and files.
//!
//! The caller executes [`LogWriter::next_step`] until it returns `None`, after each input and at [`LogWriter::deadline`]. When a step
//! fails, the caller reports it by [`LogWriter::failed`] and writes nothing more to that segment.

use super::format::{RawRecord, kind};
use super::room_state::RoomState;
use super::{Event, PAYLOAD_BYTES_MAX, SegmentHeader, SegmentName};
use std::time::Duration;

/// Buffered bytes that trigger a write.
const WRITE_BYTES: usize = 64 * 1024;
/// Longest time that a record stays buffered; a killed process loses no more than this.
const WRITE_AFTER: Duration = Duration::from_millis(250);
/// Longest time between a write and its sync; a power failure loses no more than this.
const SYNC_AFTER: Duration = Duration::from_secs(1);
/// Length of a segment. Closed segments are copied to other nodes or a bucket.
const SEGMENT_AFTER: Duration = Duration::from_secs(10);
/// Segment size that ends a segment early, so that readers can load a segment into memory.
pub const SEGMENT_BYTES_MAX: usize = 32 << 20;
/// Distance between two beacons.
const BEACON_AFTER_BYTES: usize = 64 * 1024;
/// Pause after a failed step before the next segment starts.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// One run of a recorder.
#[derive(Clone, Copy, Debug)]
pub struct Epoch {
    /// Number of the epoch, greater than that of every earlier epoch of the same recording.
    pub number: u32,
    /// Time at which the writer's `now` is zero, in microseconds since 1970.
    pub started_unix_us: u64,
    /// Random number for the checksums, unknown to participants.
    pub salt: u32,
}

/// A record exceeds [`PAYLOAD_BYTES_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("record of {length} bytes exceeds the limit of {PAYLOAD_BYTES_MAX} bytes")]
pub struct RecordTooLong {
    /// Length of the payload.
    pub length: usize,
}

/// The next file operation.
#[derive(Debug, PartialEq, Eq)]
pub enum Step<'a> {
    /// Create the segment's file.
    Open(SegmentName),
    /// Append bytes to the file.
    Write(&'a [u8]),
    /// Sync the file to the disk.
    Sync,
    /// Close the file: the segment is complete.
    Close(SegmentName),
}

/// Encodes records and decides when they are written.
#[derive(Debug)]
pub struct LogWriter {
    epoch: Epoch,
    next_segment: u32,
    segment: Option<Segment>,
    room_state: RoomState,
    /// Encoded records that have not been written yet, and their number.
    buffer: Vec<u8>,
    buffered_records: u64,
    /// Bytes that the last [`Step::Write`] borrows. `writing_records` counts their records until the next call confirms the write.
    writing: Vec<u8>,
    writing_records: u64,
    lost_records: u64,
    retry_at: Duration,
    is_finished: bool,
}

#[derive(Debug)]
struct Segment {
    header: SegmentHeader,
    started: Duration,
    opened: bool,
    bytes: usize,
    /// Segment size at which the next beacon is due.
    beacon_at: usize,
    oldest_waiting: Option<Duration>,
    oldest_unsynced: Option<Duration>,
}

impl LogWriter {
    /// Starts an epoch. No file is created before the first record.
    #[must_use]
    pub fn new(epoch: Epoch) -> Self {
        Self {
            epoch,
            next_segment: 0,
            segment: None,
            room_state: RoomState::default(),
            buffer: Vec::new(),
            buffered_records: 0,
            writing: Vec::new(),
            writing_records: 0,
            lost_records: 0,
            retry_at: Duration::ZERO,
            is_finished: false,
        }
    }

    /// Adds a decrypted RTP packet, including its header, of a published track.
    ///
    /// # Errors
    /// When the packet is longer than [`PAYLOAD_BYTES_MAX`].
    pub fn rtp(&mut self, track: u16, packet: &[u8], now: Duration) -> Result<(), RecordTooLong> {
        check_length(packet.len())?;
        self.append(kind::RTP, track, packet, now);
        Ok(())
    }

    /// Adds the two clocks of a track's sender report: NTP time as in RTCP (32.32 seconds since 1900) and RTP timestamp.
    pub fn sender_report(&mut self, track: u16, ntp: u64, timestamp: u32, now: Duration) {
        let mut payload = [0; 12];
        payload[..8].copy_from_slice(&ntp.to_le_bytes());
        payload[8..].copy_from_slice(&timestamp.to_le_bytes());
        self.append(kind::REPORT, track, &payload, now);
    }

    /// Adds an event.
    ///
    /// # Errors
    /// When the encoded event is longer than [`PAYLOAD_BYTES_MAX`]; the event is not recorded then.
    pub fn event(&mut self, event: &Event, now: Duration) -> Result<(), RecordTooLong> {
        let text = encode(event);
        check_length(text.len())?;
        // Start the segment before the event is applied to the room state; otherwise the new segment would contain the event twice.
        self.begin_segment(now);
        self.room_state.apply(event);
        self.append(kind::EVENT, 0, &text, now);
        Ok(())
    }

    /// Ends the epoch. The remaining steps write the buffer and close the segment.
    pub const fn finish(&mut self) {
        self.is_finished = true;
    }

    /// The next file operation that is due.
    pub fn next_step(&mut self, now: Duration) -> Option<Step<'_>> {
        self.writing_records = 0;
        let segment = self.segment.as_mut()?;
        if !segment.opened {
            segment.opened = true;
            return Some(Step::Open(segment.header.name));
        }

        let is_over = self.is_finished
            || segment.bytes >= SEGMENT_BYTES_MAX
            || now >= segment.started.saturating_add(SEGMENT_AFTER);
        let is_due = |since: Option<Duration>, after| since.is_some_and(|since| is_over || now >= since + after);
        if is_due(segment.oldest_waiting, WRITE_AFTER) || self.buffer.len() >= WRITE_BYTES {
            segment.oldest_waiting = None;
            segment.oldest_unsynced.get_or_insert(now);
            self.writing_records = std::mem::take(&mut self.buffered_records);
            std::mem::swap(&mut self.buffer, &mut self.writing);
            self.buffer.clear();
            return Some(Step::Write(&self.writing));
        }

        if is_due(segment.oldest_unsynced, SYNC_AFTER) {
            segment.oldest_unsynced = None;
            return Some(Step::Sync);
        }
        let name = segment.header.name;
        self.segment.take_if(|_| is_over).map(|_| Step::Close(name))
    }

    /// Time at which [`LogWriter::next_step`] must be called at the latest if no record is added before.
    #[must_use]
    pub fn deadline(&self) -> Option<Duration> {
        let segment = self.segment.as_ref()?;
        let write = segment.oldest_waiting.map(|since| since + WRITE_AFTER);
        let sync = segment.oldest_unsynced.map(|since| since + SYNC_AFTER);
        [write, sync, Some(segment.started + SEGMENT_AFTER)].into_iter().flatten().min()
    }

    /// Reports that a step failed. Its segment ends, the buffered records are lost, and a new segment starts after a second.
    pub fn failed(&mut self, now: Duration) {
        self.lost_records += std::mem::take(&mut self.buffered_records) + std::mem::take(&mut self.writing_records);
        self.buffer.clear();
        self.segment = None;
        self.retry_at = now + RETRY_AFTER;
    }

    /// Encodes a record into the buffer. The caller has checked its length.
    fn append(&mut self, kind: u16, track: u16, payload: &[u8], now: Duration) {
        self.begin_segment(now);
        let Some(segment) = &mut self.segment else {
            self.lost_records += 1;
            return;
        };

        let elapsed_us = segment.elapsed_us(now);
        let before = self.buffer.len();
        if segment.bytes >= segment.beacon_at {
            segment.beacon_at = segment.bytes + BEACON_AFTER_BYTES;
            segment.header.append_beacon(elapsed_us, &mut self.buffer);
        }

        RawRecord { kind, track, elapsed_us, payload }.append(self.epoch.salt, &mut self.buffer);
        segment.bytes += self.buffer.len() - before;
        segment.oldest_waiting.get_or_insert(now);
        self.buffered_records += 1;
    }

    /// Starts a segment with the room state, unless a segment is open or a failure was less than [`RETRY_AFTER`] ago.
    fn begin_segment(&mut self, now: Duration) {
        if self.segment.is_some() || now < self.retry_at {
            return;
        }

        let name = SegmentName { epoch: self.epoch.number, number: self.next_segment };
        let started_unix_us = self.epoch.started_unix_us + now.as_micros() as u64;
        self.next_segment += 1;

        self.segment = Some(Segment {
            header: SegmentHeader { name, started_unix_us, salt: self.epoch.salt },
            started: now,
            opened: false,
            bytes: 0,
            beacon_at: 0,
            oldest_waiting: None,
            oldest_unsynced: None,
        });

        let lost_records = std::mem::take(&mut self.lost_records);
        let missing = (lost_records > 0).then_some(Event::RecordsLost { records: lost_records });
        let events: Vec<Event> = missing.into_iter().chain(self.room_state.events()).collect();
        for event in &events {
            self.append(kind::EVENT, 0, &encode(event), now);
        }
    }
}

impl Segment {
    fn elapsed_us(&self, now: Duration) -> u32 {
        u32::try_from(now.saturating_sub(self.started).as_micros()).unwrap_or(u32::MAX)
    }
}

fn encode(event: &Event) -> Vec<u8> {
    // Serialization cannot fail: events contain only strings and numbers.
    serde_json::to_vec(event).unwrap_or_default()
}

const fn check_length(length: usize) -> Result<(), RecordTooLong> {
    if length > PAYLOAD_BYTES_MAX { Err(RecordTooLong { length }) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Content, Item, SegmentReader};

    const MS: Duration = Duration::from_millis(1);

    fn writer() -> LogWriter {
        LogWriter::new(Epoch { number: 2, started_unix_us: 1_000_000, salt: 77 })
    }

    /// Executes all due steps; returns their names, and appends the bytes of each segment to `files`.
    fn drive(writer: &mut LogWriter, now: Duration, files: &mut Vec<Vec<u8>>) -> Vec<String> {
        let mut steps = Vec::new();
        while let Some(step) = writer.next_step(now) {
            steps.push(match step {
                Step::Open(name) => {
                    files.push(Vec::new());
                    format!("open {name}")
                }
                Step::Write(bytes) => {
                    files.last_mut().unwrap().extend_from_slice(bytes);
                    "write".to_owned()
                }
                Step::Sync => "sync".to_owned(),
                Step::Close(name) => format!("close {name}"),
            });
        }

        steps
    }

    fn events(bytes: &[u8]) -> Vec<Event> {
        let items = SegmentReader::new(bytes).unwrap();
        let events = items.filter_map(|item| match item {
            Item::Record(record) => match record.content {
                Content::Event(event) => Some(event),
                Content::Rtp(_) | Content::SenderReport { .. } => None,
            },
            Item::Damaged(range) => panic!("damaged {range:?}"),
        });
        events.collect()
    }

    #[test]
    fn record_is_written_after_250_ms_and_synced_after_1_s() {
        let mut writer = writer();
        let mut files = Vec::new();
        assert_eq!(writer.deadline(), None);

        writer.rtp(1, &[0; 100], 5 * MS).unwrap();
        assert_eq!(drive(&mut writer, 5 * MS, &mut files), ["open seg-2-0.rlog"]);
        assert_eq!(writer.deadline(), Some(255 * MS));
        assert_eq!(drive(&mut writer, 255 * MS, &mut files), ["write"]);
        assert_eq!(writer.deadline(), Some(1255 * MS));
        assert_eq!(drive(&mut writer, 1255 * MS, &mut files), ["sync"]);

        writer.rtp(1, &[0; 100], 10_000 * MS).unwrap();
        assert_eq!(drive(&mut writer, 10_005 * MS, &mut files), ["write", "sync", "close seg-2-0.rlog"]);
        assert_eq!(writer.deadline(), None);

        writer.rtp(1, &[0; 100], 10_006 * MS).unwrap();
        writer.finish();
        let steps = drive(&mut writer, 10_007 * MS, &mut files);
        assert_eq!(steps, ["open seg-2-1.rlog", "write", "sync", "close seg-2-1.rlog"]);
    }

    #[test]
    fn full_buffer_is_written_at_once() {
        let mut writer = writer();
        let mut files = Vec::new();
        for _ in 0..9 {
            writer.rtp(1, &[0; PAYLOAD_BYTES_MAX], MS).unwrap();
        }
        assert_eq!(drive(&mut writer, MS, &mut files), ["open seg-2-0.rlog", "write"]);
        assert_eq!(writer.rtp(1, &[0; 9000], MS), Err(RecordTooLong { length: 9000 }));
    }

    #[test]
    fn new_segment_repeats_events_that_still_apply() {
        let mut writer = writer();
        let mut files = Vec::new();
        let joined = |name: &str| Event::Joined {
            participant: name.into(),
            identity: name.into(),
            name: name.into(),
            is_agent: false,
            kind: 0,
        };

        let published = |track, participant: &str| Event::Published {
            track,
            sid: format!("TR_{track}"),
            participant: participant.into(),
            codec: crate::Codec::Opus,
            source: crate::Source::Microphone,
        };

        let first = [joined("a"), joined("b"), published(1, "a"), published(2, "b"), Event::Muted { track: 2 }];
        for event in first.iter().chain(&[Event::Left { participant: "a".into() }]) {
            writer.event(event, MS).unwrap();
        }

        drive(&mut writer, 10_001 * MS, &mut files);
        writer.event(&Event::Unmuted { track: 2 }, 10_002 * MS).unwrap();
        writer.finish();
        drive(&mut writer, 10_002 * MS, &mut files);
        assert_eq!(events(&files[0]).len(), 6);

        let again = [joined("b"), published(2, "b"), Event::Muted { track: 2 }, Event::Unmuted { track: 2 }];
        assert_eq!(events(&files[1]), again);
    }

    #[test]
    fn failed_step_loses_buffered_records_and_reports_their_number() {
        let mut writer = writer();
        let mut files = Vec::new();
        writer.rtp(1, &[1; 10], MS).unwrap();
        drive(&mut writer, MS, &mut files);
        writer.failed(2 * MS);
        writer.rtp(1, &[2; 10], 3 * MS).unwrap();
        assert_eq!(writer.next_step(3 * MS), None);

        writer.rtp(1, &[3; 10], 1002 * MS).unwrap();
        writer.finish();
        assert_eq!(drive(&mut writer, 1002 * MS, &mut files)[0], "open seg-2-1.rlog");
        assert_eq!(events(&files[1]), [Event::RecordsLost { records: 2 }]);
    }
}
