//! The state of a recording's transcript, and the repetition of its missing parts.

use super::refusal::Refusal;
use super::state::HttpState;
use starling_egress::{EgressFilter, TranscriptError};
use starling_objects::TranscriptState;
use starling_protocol::livekit as lk;

/// The field `transcript` of a recording's status.
pub(super) fn transcript_state(state: &HttpState, info: &lk::EgressInfo) -> Option<TranscriptState> {
    if info.file_results.is_empty() {
        return None;
    }
    state.rooms().ok()?.egress().transcript_state(&info.egress_id)
}

/// Requests the missing parts of a transcript. The caller has checked the permission.
pub(super) async fn repeat_transcript(state: &HttpState, id: &str) -> Result<(), Refusal> {
    let filter = EgressFilter::of_id(id);
    state.rooms()?.recordings(&filter).await?.pop().ok_or(Refusal::Unknown("recording"))?;
    state.rooms()?.egress().repeat_transcript(id).await.map_err(|error| match error {
        TranscriptError::Unavailable(error) => error.into(),
        conflict => Refusal::InUse(conflict.to_string()),
    })
}
