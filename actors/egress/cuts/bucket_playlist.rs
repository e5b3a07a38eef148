//! The playlists of segments in a bucket.
//!
//! All segments but the last of an egress have the same length, and a name that follows from their number. A new composing node can
//! therefore list those of earlier ones without reading the bucket.

use starling_room_logic::cuts::SegmentNames;
use starling_room_logic::file_name::rfc_3339;
use std::fmt::Write;

/// Segments in the live playlist, as in LiveKit.
const LIVE_SEGMENTS: u64 = 5;

#[derive(Clone, Debug)]
pub(super) struct BucketPlaylist {
    pub names: SegmentNames,
    pub segment_ms: u32,
    /// Segments of earlier composing nodes.
    pub earlier: u64,
    /// Start of the first segment, and of this node's first one, nanoseconds since the epoch.
    pub starts_ns: [i64; 2],
    /// Lengths of this node's segments.
    pub durations_ms: Vec<u32>,
}

impl BucketPlaylist {
    pub(super) fn count(&self) -> u64 {
        self.earlier + self.durations_ms.len() as u64
    }

    /// The name of a segment in the bucket.
    pub(super) fn path(&self, number: u64) -> String {
        format!("{}{}", self.names.folder, self.names.segment(number, self.segment_ms))
    }

    /// The playlist with all segments, or the live one.
    pub(super) fn text(&self, is_live: bool, is_ended: bool) -> String {
        let first = if is_live { self.count().saturating_sub(LIVE_SEGMENTS) } else { 0 };
        let kind = match (is_live, self.earlier) {
            (false, _) => "#EXT-X-PLAYLIST-TYPE:EVENT\n",
            (true, earlier) if (1..first).contains(&earlier) => "#EXT-X-DISCONTINUITY-SEQUENCE:1\n",
            (true, _) => "",
        };

        let target_s = self.segment_ms.div_ceil(1_000);
        let mut text = format!(
            "#EXTM3U\n#EXT-X-VERSION:4\n{kind}#EXT-X-TARGETDURATION:{target_s}\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
        );

        let durations = (0..self.earlier).map(|_| self.segment_ms).chain(self.durations_ms.iter().copied());
        for (number, ms) in (0_u64..).zip(durations).filter(|(number, _)| *number >= first) {
            if number > 0 && number == self.earlier {
                text += "#EXT-X-DISCONTINUITY\n";
            }
            let (start_ns, place) =
                number.checked_sub(self.earlier).map_or((self.starts_ns[0], number), |own| (self.starts_ns[1], own));
            let at_ns = start_ns.saturating_add_unsigned(place * u64::from(self.segment_ms) * 1_000_000);
            let _ = writeln!(text, "#EXT-X-PROGRAM-DATE-TIME:{}", rfc_3339(at_ns));
            let uri = escaped(&self.names.segment(number, self.segment_ms));
            let _ = writeln!(text, "#EXTINF:{}.{:03},\n{uri}", ms / 1_000, ms % 1_000);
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
        let playlist = BucketPlaylist {
            names,
            segment_ms: 4_000,
            earlier: 6,
            starts_ns: [0, 30_001_000_000],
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
    }
}
