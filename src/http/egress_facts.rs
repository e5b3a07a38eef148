//! Facts about a recording or stream, as the pages show them.

use serde::Serialize;
use starling_protocol::livekit::{EgressInfo, EgressStatus};
use starling_room_logic::Plan;

pub(super) const NS_PER_S: i64 = 1_000_000_000;

/// The progress of a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) enum RecordingState {
    Recording,
    Preparing,
    Ready,
    Failed,
}

/// A recording that is starting has no start yet.
pub(super) fn started_ns(info: &EgressInfo) -> i64 {
    if info.started_at > 0 { info.started_at } else { info.updated_at }
}

pub(super) fn duration_s(info: &EgressInfo) -> Option<i64> {
    let file = info.file_results.first().filter(|file| !file.location.is_empty());
    file.map(|file| (file.duration + NS_PER_S / 2) / NS_PER_S)
}

pub(super) fn status(info: &EgressInfo) -> RecordingState {
    match info.status() {
        EgressStatus::EgressStarting | EgressStatus::EgressActive => RecordingState::Recording,
        EgressStatus::EgressEnding => RecordingState::Preparing,
        EgressStatus::EgressComplete | EgressStatus::EgressLimitReached if duration_s(info).is_some() => {
            RecordingState::Ready
        }
        _ => RecordingState::Failed,
    }
}

/// Whether every node serves this egress as HLS.
pub(crate) fn is_served(info: &EgressInfo) -> bool {
    Plan::of_request(info.request.as_ref()).is_ok_and(|plan| plan.cuts.is_served())
}
