//! The parts of a recording that its file lacks.

use starling_protocol::livekit as lk;
use starling_recording::manifest::{Gap, GapReason, Manifest, Span, Track};

/// Shortest gap that is named. The move of a room leaves a shorter one.
const NAMED_US_MIN: i64 = 500_000;
/// Shortest gap at either end. Its times may come from the clocks of two nodes.
const OUTER_US_MIN: i64 = 2_000_000;
/// Time after a pause in which the next recorder logs the tracks.
const RESUMED_US_MAX: i64 = 2_000_000;
const NAMED_MAX: usize = 10;

/// The gaps before and after the log, which only the recording's status shows.
pub(crate) fn outer_gaps(manifest: &Manifest, egress: &lk::EgressInfo) -> impl Iterator<Item = Gap> + use<> {
    let since_start_us = |unix_ns: i64| unix_ns / 1_000 - manifest.started_unix_us.cast_signed();
    let started_ns = egress.file_results.first().map(|file| file.started_at).filter(|at| *at > 0);
    let before = started_ns.map(|at| Span { from_us: since_start_us(at), to_us: 0 });
    let paused_us: i64 = manifest.pauses.iter().map(|pause| pause.length_us).sum();
    let after =
        manifest.logged_until_us.map(|from_us| Span { from_us, to_us: since_start_us(egress.ended_at) - paused_us });
    let spans = before.into_iter().chain(after).filter(|span| span.to_us - span.from_us >= OUTER_US_MIN);
    spans.map(|span| Gap { span, reason: GapReason::NotStored })
}

/// Texts for `EgressInfo.details`, such as "3.2 s missing at 0:41 (no recorder was running)".
pub(crate) fn described(gaps: &[Gap]) -> Vec<String> {
    let mut long = gaps.iter().filter(|gap| gap.span.to_us - gap.span.from_us >= NAMED_US_MIN);
    let text = |Gap { span, reason }: &Gap| format!("{} missing at {} ({reason})", length(*span), start(*span));
    let mut texts: Vec<String> = long.by_ref().take(NAMED_MAX).map(text).collect();
    texts.extend(Some(long.count()).filter(|count| *count > 0).map(|count| format!("further gaps: {count}")));
    texts
}

/// Texts about the videos that sent no picture, at all or for a while.
pub(crate) fn missing_pictures(manifest: &Manifest) -> impl Iterator<Item = String> {
    let text = |(sid, wait): &(String, Span)| {
        let is_earlier = |track: &Track| track.sid == *sid && track.span.from_us < wait.from_us;
        let is_held = manifest.tracks.iter().any(|track| is_earlier(track) && track.span.to_us >= wait.to_us);
        let follows_pause = manifest.pauses.iter().any(|pause| (pause.at_us - wait.from_us).abs() < RESUMED_US_MAX);
        let length = length(*wait);
        let start = start(*wait);
        match (is_held, follows_pause) {
            (false, _) => Some(format!("{sid} sent no picture for {length} at {start}")),
            (true, true) => {
                Some(format!("{sid} sent no picture for {length} after the pause at {start}, and may be outdated"))
            }
            // A still screen keeps its picture through a move.
            (true, false) => None,
        }
    };

    let blank = manifest.blank_tracks.iter().map(|sid| format!("{sid} sent no picture"));
    let waits = manifest.picture_waits.iter().filter(|(sid, _)| !manifest.blank_tracks.contains(sid));
    blank.chain(waits.filter_map(text).take(NAMED_MAX))
}

fn length(span: Span) -> String {
    format!("{:.1} s", (span.to_us - span.from_us) as f64 / 1e6)
}

fn start(span: Span) -> String {
    let at_s = span.from_us.max(0) / 1_000_000;
    format!("{}:{:02}", at_s / 60, at_s % 60)
}
