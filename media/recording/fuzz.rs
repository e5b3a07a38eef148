//! Entry points for fuzzers. No input may cause a panic, or output that exceeds the limits.

use crate::codec::{Codec, Source};
use crate::compose::{Canvas, Composition, Layout, scenes, speaker_subtitles};
use crate::depacketize::{Depacketizer, FRAME_BYTES_MAX, video_parameters};
use crate::log::{Content, Event, Item, Record, SegmentHeader, SegmentName, SegmentReader};
use crate::manifest::Manifest;
use crate::remux::scan::LogScan;
use crate::remux::track_writer::TrackWriter;
use crate::rtp::RtpPacket;
use std::time::Duration;

/// Reads `bytes` as a log segment.
pub fn fuzz_log(bytes: &[u8]) {
    let Ok(reader) = SegmentReader::new(bytes) else { return };
    let mut scan = LogScan::default();
    scan.segment(reader.header(), bytes.len() as u64);

    let mut until = 0;
    for item in reader {
        match item {
            Item::Record(record) => scan.record(&record),
            Item::Damaged(range) => {
                assert!(
                    until <= range.start && range.start < range.end && range.end <= bytes.len(),
                    "damaged ranges are in order"
                );
                until = range.end;
                scan.damaged(range.start, range.end);
            }
        }
    }

    assert!(scan.finish().is_some(), "a readable segment gives a scan result");
}

/// Reads `bytes` as a codec and a sequence of packets with losses.
pub fn fuzz_depacketize(bytes: &[u8]) {
    let Some((&first, rest)) = bytes.split_first() else { return };
    let codec = Codec::ALL[usize::from(first) % Codec::ALL.len()];
    let mut depacketizer = Depacketizer::new(codec);
    let mut frames = Vec::new();
    let mut timestamp = 0;
    for (flags, payload) in chunks(rest) {
        timestamp += i64::from(flags >> 4) * 960;
        if flags & 1 != 0 {
            depacketizer.lost();
        }
        let _ = depacketizer.packet(timestamp, flags & 2 != 0, payload, &mut frames);
    }

    for frame in frames {
        assert!(frame.data.len() <= FRAME_BYTES_MAX + 1024, "a frame exceeds its limit");
        let _ = video_parameters(codec, &frame.data);
    }
}

/// Reads `bytes` as the RTP packets and sender reports of a recording with one track of each codec.
pub fn fuzz_remux(bytes: &[u8]) {
    let mut scan = LogScan::default();
    scan.segment(&SegmentHeader { name: SegmentName { epoch: 1, number: 0 }, started_unix_us: 0, salt: 0 }, 0);
    for (track, codec) in (0..).zip(Codec::ALL) {
        let sid = String::new();
        let participant = String::new();
        let source = Source::Unknown;
        let content = Content::Event(Event::Published { track, sid, participant, codec, source });
        scan.record(&Record { elapsed: Duration::ZERO, track: 0, content });
    }

    let mut elapsed = Duration::ZERO;
    let records: Vec<_> = chunks(bytes)
        .map(|(flags, payload)| {
            elapsed += Duration::from_millis(1 << (flags >> 4));
            let track = u16::from(flags & 7);
            let content = match payload.first_chunk::<12>() {
                Some(report) if flags & 8 != 0 => {
                    let (ntp, timestamp) = report.split_at(8);
                    let number = |bytes: &[u8]| bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
                    Content::SenderReport { ntp: number(ntp), timestamp: number(timestamp) as u32 }
                }
                _ => Content::Rtp(payload),
            };
            Record { elapsed, track, content }
        })
        .collect();
    records.iter().for_each(|record| scan.record(record));

    let Some(scan) = scan.finish() else { return };
    for ((_, number), (track, clock)) in scan.tracks {
        let mut writer = TrackWriter::new(track.codec, clock);
        let mut written = 0;
        for record in records.iter().filter(|record| record.track == number) {
            if let Content::Rtp(bytes) = record.content
                && let Ok(packet) = RtpPacket::parse(bytes)
            {
                writer.packet(&packet, record.elapsed.as_micros() as i64);
                written += writer.take().len();
            }
        }

        written += writer.finish(track.span.to_us).map_or(0, |end| end.rest.len());
        // Generated silence is 50 packets per second, of 160 bytes in G.711 and a few in Opus; 4096 bytes cover the file's headers.
        let bytes_per_second = if matches!(track.codec, Codec::Pcmu | Codec::Pcma) { 10_000 } else { 2000 };
        let bound = 4096 + 64 * bytes.len() as u64 + bytes_per_second * (elapsed.as_secs() + 1);
        assert!(written as u64 <= bound, "{written} bytes of {} in {elapsed:?}", bytes.len());
    }
}

/// Reads `bytes` as a manifest, and plans scenes and subtitles from it.
pub fn fuzz_manifest(bytes: &[u8]) {
    let Ok(manifest) = Manifest::parse(bytes) else { return };
    for layout in Layout::ALL {
        let frames: i64 = scenes(&manifest, &Composition::new(layout, Canvas::DEFAULT))
            .iter()
            .map(|scene| scene.to - scene.from)
            .sum();
        assert!(frames >= 0, "a scene ends before it starts");
    }

    let _ = speaker_subtitles(&manifest);
    assert_eq!(Manifest::parse(&manifest.to_json()).ok(), Some(manifest), "a written manifest reads back unchanged");
}

/// Splits `bytes` into chunks of a flags byte, a length byte and a payload.
fn chunks(bytes: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let (&[flags, length], after) = rest.split_first_chunk::<2>()?;
        let (payload, after) = after.split_at(usize::from(length).min(after.len()));
        rest = after;
        Some((flags, payload))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn arbitrary_bytes_panic_in_no_entry_point(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
            fuzz_log(&bytes);
            fuzz_depacketize(&bytes);
            fuzz_remux(&bytes);
            fuzz_manifest(&bytes);
        }
    }
}
