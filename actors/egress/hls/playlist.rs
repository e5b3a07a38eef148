//! The media playlist of a window, for low-latency HLS (draft-pantos-hls-rfc8216bis).

use super::window::Window;
use starling_room_logic::file_name::rfc_3339;
use std::fmt::Write;

/// Segments in a playlist, and the latest ones whose parts are listed too.
const SEGMENTS_LISTED: usize = 7;
const SEGMENTS_WITH_PARTS: usize = 3;
/// A part has half a second. Players stay three parts behind.
const LOW_LATENCY: &str =
    "#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=1.61\n#EXT-X-PART-INF:PART-TARGET=0.535";

/// `None` before the first whole segment, since players refuse a playlist without one.
pub(super) fn playlist(window: &Window) -> Option<String> {
    let run = &window.run;
    let segments = window.segments();
    let segments = &segments[segments.len().saturating_sub(SEGMENTS_LISTED)..];
    let first = segments.first().filter(|(_, is_whole)| *is_whole)?.0[0].sequence;
    let starts_run = first == run.first_sequence && run.discontinuities > 0;
    let id = run.id;
    let target_s = run.segment_ms.div_ceil(1_000);
    let earlier = run.discontinuities - u32::from(starts_run);

    let mut text = format!(
        "#EXTM3U\n#EXT-X-VERSION:6\n#EXT-X-TARGETDURATION:{target_s}\n{LOW_LATENCY}\n#EXT-X-MEDIA-SEQUENCE:{first}\n\
         #EXT-X-DISCONTINUITY-SEQUENCE:{earlier}\n{}#EXT-X-MAP:URI=\"init-{id}-0.mp4\"\n",
        if starts_run { "#EXT-X-DISCONTINUITY\n" } else { "" }
    );

    for (position, (parts, is_whole)) in segments.iter().enumerate() {
        let start_ns = (id * 1_000).saturating_add_unsigned(parts[0].start_us).saturating_mul(1_000);
        let _ = writeln!(text, "#EXT-X-PROGRAM-DATE-TIME:{}", rfc_3339(start_ns));
        if position + SEGMENTS_WITH_PARTS >= segments.len() {
            for part in parts.iter() {
                let length = seconds(part.duration_us);
                let flag = if part.is_independent { ",INDEPENDENT=YES" } else { "" };
                let _ = writeln!(text, "#EXT-X-PART:DURATION={length},URI=\"part-{id}-{}.m4s\"{flag}", part.number);
            }
        }

        if *is_whole {
            let length = seconds(parts.iter().map(|part| part.duration_us).sum());
            let _ = writeln!(text, "#EXTINF:{length},\nsegment-{id}-{}.m4s", parts[0].sequence);
        }
    }

    let hint = format!("#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"part-{id}-{}.m4s\"\n", window.next_number());
    Some(text + if window.is_ended { "#EXT-X-ENDLIST\n" } else { &hint })
}

fn seconds(us: u64) -> String {
    format!("{}.{:06}", us / 1_000_000, us % 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hls::window::tests::window;

    #[test]
    fn playlist_has_parts_a_hint_and_an_end() {
        assert_eq!(playlist(&window(7, 0, 4, 1)), None);
        let mut window = window(7, 0, 5, 1);
        let text = playlist(&window).unwrap();
        assert!(
            text.contains("#EXTINF:2.000000,\nsegment-7-0.m4s\n#EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:02.007Z\n")
        );
        assert!(text.ends_with("part-7-4.m4s\",INDEPENDENT=YES\n#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"part-7-5.m4s\"\n"));
        window.is_ended = true;
        assert!(playlist(&window).unwrap().ends_with("#EXTINF:0.500000,\nsegment-7-1.m4s\n#EXT-X-ENDLIST\n"));
    }

    #[test]
    fn discontinuity_is_counted_once_its_segment_has_left() {
        let [early, late] = [5, 41].map(|parts| playlist(&window(7, 40, parts, 1)).unwrap());
        assert!(early.contains("SEQUENCE:40\n#EXT-X-DISCONTINUITY-SEQUENCE:0\n#EXT-X-DISCONTINUITY\n"), "{early}");
        assert!(late.contains("SEQUENCE:44\n#EXT-X-DISCONTINUITY-SEQUENCE:1\n#EXT-X-MAP"), "{late}");
    }
}
