//! Fills the window from which nodes serve a stream.

use crate::hls::Window;
use starling_protocol::livekit as lk;
use starling_streams::{CutStatus, Cutter, Fragment, HlsRun, OutputState};
use tokio::sync::watch;

/// The run that starts now. No segment is shorter than a second, so the age of the egress exceeds all earlier sequence numbers, also
/// those that the host has not learned of. The margin is for the clocks of the nodes.
pub(super) fn next_run(egress: &lk::EgressInfo, segment_ms: u32, now_ms: i64) -> HlsRun {
    let was_live = egress.segment_results.first().is_some_and(|result| result.started_at > 0);
    let discontinuities = if was_live { egress.retry_count.unsigned_abs() + 1 } else { 0 };
    let age_s = u64::try_from((now_ms - egress.started_at / 1_000_000) / 1_000).unwrap_or(0);
    let first_sequence = if was_live { age_s + 2 * u64::from(discontinuities) } else { 0 };
    HlsRun { id: now_ms, discontinuities, first_sequence, segment_ms, ..HlsRun::default() }
}

/// Runs until the stream ends.
pub(super) async fn serve(
    cutter: Cutter,
    frame_rate: u32,
    window: &watch::Sender<Window>,
    status: &watch::Sender<CutStatus>,
) -> Result<(), String> {
    // Reported with each segment, since the host stores and replicates each change.
    let mut sums = CutStatus { state: OutputState::Live, ..status.borrow().clone() };
    let take = |fragment| match fragment {
        Fragment::Init(bytes) => window.send_modify(|window| window.run.init = bytes.into()),
        Fragment::Part { bytes, frames, is_independent } => window.send_modify(|window| {
            window.append(bytes, frames, is_independent, frame_rate);
            let Some(part) = window.parts.back() else { return };
            if part.index == 0 {
                status.send_replace(sums.clone());
                sums.count += 1;
            }
            sums.bytes += part.bytes.len() as u64;
            sums.duration_ms += (part.start_us + part.duration_us) / 1_000 - part.start_us / 1_000;
        }),
    };

    let result = cutter.parts(take).await;
    status.send_replace(sums);
    result
}
