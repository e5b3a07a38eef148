//! Whether a user will be a viewer of a webinar. The meeting page asks before it opens the camera and the microphone.

use crate::http::state::HttpState;
use serde_json::Value;
use starling_meeting::Caller;
use starling_meeting::method::WebinarMethod;
use starling_node::{RoomAnswer, RoomCall};
use starling_protocol::RoomName;
use std::time::Duration;

/// Time for the room's answer. The page waits for it, and the room applies its rules at the join in any case.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(1);

/// `None` if the room does not exist or does not answer.
pub(super) async fn will_be_viewer(state: &HttpState, room: &RoomName, from: Caller) -> Option<bool> {
    let services = state.services().ok()?;
    let call = RoomCall::Meeting { from, method: WebinarMethod::Preview.into(), body: b"{}".to_vec().into() };
    let answer = tokio::time::timeout(PREVIEW_TIMEOUT, services.rooms.call(room, call)).await;
    let Ok(Ok(RoomAnswer::Meeting(reply))) = answer else { return None };
    serde_json::from_slice::<Value>(&reply.body.bytes()).ok()?["viewer"].as_bool()
}
