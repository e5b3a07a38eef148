//! Keeps `segment_results` and `image_results` in step with the composing node.

use starling_protocol::livekit as lk;
use starling_streams::{CutStatus, CutsStatus, OutputState};
use std::collections::BTreeSet;

/// Consequences of the status of the cuts for their egress.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    /// An output takes the stream.
    pub is_live: bool,
    /// All outputs have failed for good.
    pub has_failed: bool,
    /// The present errors; empty without one.
    pub errors: String,
}

/// Copies numbers and locations into the results.
pub(crate) fn apply_status(egress: &mut lk::EgressInfo, cuts: &CutsStatus, now_ns: i64) -> Verdict {
    let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    let start = |started_at: &mut i64, is_live: bool| {
        *started_at = if *started_at == 0 && is_live { now_ns } else { *started_at }
    };
    let is_live = |status: &CutStatus| status.state == OutputState::Live;

    if let (Some(result), Some(status)) =
        (egress.segment_results.first_mut(), cuts.segments.as_ref().or(cuts.served.as_ref()))
    {
        result.segment_count = signed(status.count);
        result.size = signed(status.bytes);
        result.duration = signed(status.duration_ms).saturating_mul(1_000_000);
        start(&mut result.started_at, cuts.segments.iter().chain(&cuts.served).any(is_live));
        keep_or_replace(&mut result.playlist_location, &status.location);
        keep_or_replace(&mut result.live_playlist_location, &status.live_location);
    }

    for (result, status) in egress.image_results.iter_mut().zip(&cuts.images) {
        result.image_count = signed(status.count);
        start(&mut result.started_at, is_live(status));
    }

    keep_or_replace(&mut egress.manifest_location, &cuts.manifest_location);
    let all = || cuts.served.iter().chain(&cuts.segments).chain(&cuts.images);
    let errors = all().map(|status| status.error.as_str()).chain([cuts.loss.as_str()]);
    let errors: BTreeSet<&str> = errors.filter(|error| !error.is_empty()).collect();
    Verdict {
        is_live: all().any(is_live),
        has_failed: all().next().is_some() && all().all(|status| status.state == OutputState::Failed),
        errors: Vec::from_iter(errors).join("; "),
    }
}

fn keep_or_replace(location: &mut String, new: &str) {
    if !new.is_empty() {
        new.clone_into(location);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_bucket_does_not_end_the_served_stream() {
        let mut egress = lk::EgressInfo { segment_results: vec![lk::SegmentsInfo::default()], ..Default::default() };
        let failed = CutStatus { state: OutputState::Failed, error: "denied".into(), count: 2, ..CutStatus::default() };
        let mut cuts = CutsStatus { segments: Some(failed), ..CutsStatus::default() };
        assert!(apply_status(&mut egress, &cuts, 1).has_failed);

        cuts.served = Some(CutStatus { state: OutputState::Live, count: 9, ..CutStatus::default() });
        assert_eq!(
            apply_status(&mut egress, &cuts, 2),
            Verdict { is_live: true, has_failed: false, errors: "denied".into() }
        );
        assert_eq!((egress.segment_results[0].segment_count, egress.segment_results[0].started_at), (2, 2));
    }
}
