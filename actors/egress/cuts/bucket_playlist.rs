//! The playlists of segments in a bucket.
//!
//! All segments but the last of an encoder have the same length, and a name that follows from their number. A new composing node can
//! therefore list those of a lost one without reading the bucket.

use starling_room_logic::cuts::SegmentNames;
use starling_room_logic::file_name::rfc_3339;
use starling_streams::SegmentRun;
use std::fmt::Write;

/// Segments in the live playlist, as in LiveKit.
const LIVE_SEGMENTS: usize = 5;

#[derive(Clone, Debug)]
pub(super) struct BucketPlaylist {
    pub names: SegmentNames,
    pub segment_ms: u32,
    /// Segments of earlier composing nodes.
    pub earlier: Vec<SegmentRun>,
    /// Start of this node's first segment, nanoseconds since the epoch.
    pub start_ns: i64,
    /// Lengths of this node's segments.
    pub durations_ms: Vec<u32>,
}

/// One segment in a playlist.
struct Entry {
    start_ns: i64,
    duration_ms: u32,
    is_first_of_run: bool,
}

impl BucketPlaylist {
    pub(super) fn count(&self) -> u64 {
        self.earlier.iter().map(|run| run.count).sum::<u64>() + self.durations_ms.len() as u64
    }

    /// The name of a segment in the bucket.
    pub(super) fn path(&self, number: u64) -> String {
        format!("{}{}", self.names.folder, self.names.segment(number, self.segment_ms))
    }

    /// The runs of the earlier composing nodes and of this one.
    pub(super) fn runs(&self) -> Vec<SegmentRun> {
        let count = self.durations_ms.len() as u64;
        let own = self.durations_ms.last().map(|&last_ms| SegmentRun { start_ns: self.start_ns, count, last_ms });
        self.earlier.iter().copied().chain(own).collect()
    }

    fn entries(&self) -> Vec<Entry> {
        let entry = |start_ns: i64, place: u64, duration_ms| Entry {
            start_ns: start_ns.saturating_add_unsigned(place * u64::from(self.segment_ms) * 1_000_000),
            duration_ms,
            is_first_of_run: place == 0,
        };

        let mut entries = Vec::new();
        for run in &self.earlier {
            let duration_ms = |place| if place + 1 == run.count { run.last_ms } else { self.segment_ms };
            entries.extend((0..run.count).map(|place| entry(run.start_ns, place, duration_ms(place))));
        }
        entries.extend((0..).zip(&self.durations_ms).map(|(place, ms)| entry(self.start_ns, place, *ms)));
        entries
    }

    /// The playlist with all segments, or the live one.
    pub(super) fn text(&self, is_live: bool, is_ended: bool) -> String {
        let entries = self.entries();
        let first = if is_live { entries.len().saturating_sub(LIVE_SEGMENTS) } else { 0 };
        let kind = match entries[..first].iter().skip(1).filter(|entry| entry.is_first_of_run).count() {
            _ if !is_live => "#EXT-X-PLAYLIST-TYPE:EVENT\n".to_owned(),
            0 => String::new(),
            discontinuities => format!("#EXT-X-DISCONTINUITY-SEQUENCE:{discontinuities}\n"),
        };

        let target_s = self.segment_ms.div_ceil(1_000);
        let mut text = format!(
            "#EXTM3U\n#EXT-X-VERSION:4\n{kind}#EXT-X-TARGETDURATION:{target_s}\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
        );

        for (number, Entry { start_ns, duration_ms, is_first_of_run }) in (0_u64..).zip(entries).skip(first) {
            if number > 0 && is_first_of_run {
                text += "#EXT-X-DISCONTINUITY\n";
            }
            let _ = writeln!(text, "#EXT-X-PROGRAM-DATE-TIME:{}", rfc_3339(start_ns));
            let uri = escaped(&self.names.segment(number, self.segment_ms));
            let _ = writeln!(text, "#EXTINF:{}.{:03},\n{uri}", duration_ms / 1_000, duration_ms % 1_000);
        }

        text + if is_ended { "#EXT-X-ENDLIST\n" } else { "" }
    }
}

/// A name as a relative URI. Names of rooms may have any character.
fn escaped(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte);
    name.bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use starling_protocol::livekit as lk;
    use starling_room_logic::Plan;

    #[test]
    fn new_composing_node_lists_the_earlier_segments_too() {
        let request = json!({"roomComposite": {"roomName": "r", "segmentOutputs": [{"filenamePrefix": "a/#b"}]}});
        let info: lk::EgressInfo = serde_json::from_value(request).unwrap();
        let names = Plan::of_request(info.request.as_ref()).unwrap().cuts.segments.unwrap().names(&info);
        let mut playlist = BucketPlaylist {
            names,
            segment_ms: 4_000,
            earlier: vec![SegmentRun { start_ns: 0, count: 6, last_ms: 4_000 }],
            start_ns: 30_001_000_000,
            durations_ms: vec![1_500],
        };

        let all = playlist.text(false, true);
        let live = playlist.text(true, false);
        assert!(
            all.ends_with("_00005.ts\n#EXT-X-DISCONTINUITY\n#EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:30.001Z\n#EXTINF:1.500,\n%23b_00006.ts\n#EXT-X-ENDLIST\n"),
            "{all}"
        );
        assert_eq!([&all, &live].map(|text| text.matches("#EXTINF").count()), [7, 5]);
        assert!(live.contains("MEDIA-SEQUENCE:2\n") && playlist.path(6) == "a/#b_00006.ts");

        playlist.earlier = playlist.runs();
        playlist.durations_ms = vec![4_000; 5];
        let all = playlist.text(false, false);
        assert!(all.contains("#EXTINF:1.500,\n%23b_00006.ts\n#EXT-X-DISCONTINUITY\n"), "{all}");
        assert_eq!(all.matches("#EXT-X-DISCONTINUITY\n").count(), 2);
        assert!(playlist.text(true, false).contains("DISCONTINUITY-SEQUENCE:1\n"));
    }
}
