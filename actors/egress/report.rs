//! A recording as LiveKit's egress service would report it.

use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;

/// LiveKit's `error_code` of an aborted and of a failed recording: HTTP statuses.
const ABORTED_CODE: i32 = 412;
const FAILED_CODE: i32 = 500;

/// Adds the fields that follow from the stored ones and hides credentials, for the server API and webhooks.
#[must_use]
#[expect(deprecated, reason = "older applications read `file`")]
pub fn reported(mut info: lk::EgressInfo) -> lk::EgressInfo {
    starling_room_logic::hide_secrets(&mut info);
    let status = info.status();
    for file in &mut info.file_results {
        if file.ended_at == 0 && file.started_at > 0 && info.ended_at > 0 {
            file.ended_at = info.ended_at;
            file.duration = info.ended_at - file.started_at;
        }
    }

    info.result = info.file_results.first().cloned().map(lk::egress_info::Result::File).or(info.result);
    if info.file_results.is_empty() && !info.stream_results.is_empty() {
        info.result = Some(lk::egress_info::Result::Stream(lk::StreamInfoList { info: info.stream_results.clone() }));
    }
    if info.file_results.is_empty() && info.stream_results.is_empty() {
        info.result = info.segment_results.first().cloned().map(lk::egress_info::Result::Segments).or(info.result);
    }

    match status {
        // Applications take an end time as the sign that the file is ready.
        EgressStatus::EgressEnding => info.ended_at = 0,
        EgressStatus::EgressAborted => info.error_code = ABORTED_CODE,
        EgressStatus::EgressFailed => info.error_code = FAILED_CODE,
        _ => {}
    }

    info
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::EgressState;
    use crate::state::tests::{ROOM, S, composed, info};

    /// A recording that was requested at 1 s.
    fn requested() -> EgressState {
        let mut state = EgressState::default();
        let file_results = vec![lk::FileInfo { filename: "r.mp4".into(), ..Default::default() }];
        state.record(ROOM, 0, lk::EgressInfo { started_at: S, file_results, ..info("a") }, false, 0, S);
        state
    }

    #[test]
    #[expect(deprecated, reason = "older applications read `file`")]
    fn times_of_the_recording_and_its_file_follow_the_status() {
        let times = |state: &EgressState| {
            let info = reported(state.recordings()["a"].egress.clone());
            let file = info.file_results[0].clone();
            assert_eq!(info.result, Some(lk::egress_info::Result::File(file.clone())));
            [info.started_at, info.ended_at, file.started_at, file.ended_at].map(|ns| ns / S)
        };

        let mut state = requested();
        assert_eq!(times(&state), [1, 0, 0, 0]);
        state.recorder_started("a", Ok(()), 2 * S);
        assert_eq!(times(&state), [1, 0, 2, 0]);

        state.stop("a", 5 * S);
        state.recorder_finished("a", 5 * S);
        assert_eq!(times(&state), [1, 0, 2, 5]);

        state.composed("a", Ok(composed()), 6 * S);
        assert_eq!(times(&state), [1, 5, 2, 5]);
    }

    #[test]
    fn aborted_and_failed_recordings_have_an_error_code() {
        let mut aborted = requested();
        let mut failed = requested();
        aborted.stop("a", 2 * S);
        aborted.recorder_finished("a", 2 * S);
        failed.recorder_started("a", Err("no space".into()), 2 * S);
        assert_eq!(
            [aborted, failed].map(|state| reported(state.recordings()["a"].egress.clone()).error_code),
            [412, 500]
        );
    }
}
