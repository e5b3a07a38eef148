//! `livekit.Egress`, and the extension `starling.Egress` that pauses recordings.

use super::call::Call;
use super::error::{Code, TwirpError};
use crate::http::door::recordings::recording_facts;
use crate::http::state::HttpState;
use axum::response::Response;
use starling_access::{Action, Caller, Object};
use starling_audit::{AuditAction, AuditEvent};
use starling_egress::{EgressFilter, reported, requested_webhooks};
use starling_node::Rooms;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_room_logic::{Plan, RecordingControl, StreamChange};
use starling_webhooks::check_webhooks;

/// `PauseEgress` and `ResumeEgress`, with the messages of `StopEgress`.
pub(super) async fn pause(rooms: &Rooms, caller: &Caller, method: &str, call: &Call) -> Result<Response, TwirpError> {
    let order = match method {
        "PauseEgress" => RecordingControl::Pause,
        "ResumeEgress" => RecordingControl::Resume,
        _ => return Err(TwirpError::no_handler(&format!("/twirp/starling.Egress/{method}"))),
    };
    let request: lk::StopEgressRequest = call.read()?;
    Ok(call.answer(&control(rooms, caller, &request.egress_id, order).await?))
}

/// Carries out a call.
pub(super) async fn serve(
    state: &HttpState,
    rooms: &Rooms,
    caller: &Caller,
    method: &str,
    call: &Call,
) -> Result<Response, TwirpError> {
    let info = match method {
        "StartEgress" => start(state, rooms, caller, Request::Egress(call.read()?)).await?,
        "StartRoomCompositeEgress" => start(state, rooms, caller, Request::RoomComposite(call.read()?)).await?,
        "StartParticipantEgress" => start(state, rooms, caller, Request::Participant(call.read()?)).await?,
        "StartTrackCompositeEgress" => start(state, rooms, caller, Request::TrackComposite(call.read()?)).await?,
        "StartTrackEgress" => start(state, rooms, caller, Request::Track(call.read()?)).await?,
        "StopEgress" => {
            let request: lk::StopEgressRequest = call.read()?;
            let grants = &caller.claims.video;
            // An application's meeting has one recording, which its hosts start and pause.
            let pauses = grants.only_room && state.application_of(&grants.room)?.is_some();
            let order = if pauses { RecordingControl::Pause } else { RecordingControl::Stop };
            control(rooms, caller, &request.egress_id, order).await?
        }
        "UpdateLayout" => {
            let lk::UpdateLayoutRequest { egress_id, layout } = call.read()?;
            control(rooms, caller, &egress_id, RecordingControl::UpdateLayout { layout }).await?
        }
        "UpdateStream" => {
            let request: lk::UpdateStreamRequest = call.read()?;
            let change = StreamChange { add: request.add_output_urls, remove: request.remove_output_urls };
            control(rooms, caller, &request.egress_id, RecordingControl::UpdateStream(change)).await?
        }
        "ListEgress" => return Ok(call.answer(&list(rooms, caller, call.read()?).await?)),
        _ => return Err(TwirpError::new(Code::Unimplemented, format!("{method} is not supported"))),
    };
    Ok(call.answer(&info))
}

async fn start(
    state: &HttpState,
    rooms: &Rooms,
    caller: &Caller,
    request: Request,
) -> Result<lk::EgressInfo, TwirpError> {
    let grants = &caller.claims.video;
    let room = room_of(&request);
    if grants.only_room
        && let Some(application) = state.application_of(&grants.room)?
    {
        let plain = lk::RoomCompositeEgressRequest { room_name: grants.room.to_string(), ..Default::default() };
        if request != Request::RoomComposite(plain) {
            let text = "this meeting allows only StartRoomCompositeEgress without options";
            return Err(TwirpError::new(Code::InvalidArgument, text));
        }
        return Ok(started(state, caller, application.record(&room.into()).await?));
    }

    let plan = Plan::of_request(Some(&request));
    let buckets = plan.as_ref().map(Plan::buckets).unwrap_or_default();
    let is_plain = buckets.is_empty() && is_offered_by_page(&request);
    caller.may(if is_plain { Action::Record } else { Action::RecordWithOptions }, Object::Room(&room.into()))?;

    if caller.may(Action::RecordAsApplication, Object::Room(&room.into())).is_err() {
        // The node would send requests to any URL that the host of a meeting names.
        if !requested_webhooks(&request).is_empty() {
            return Err(TwirpError::new(Code::InvalidArgument, "a token for one room cannot name webhooks"));
        }
        // The node's own credentials could overwrite the recordings of others.
        if buckets.iter().any(|bucket| !bucket.has_credentials()) {
            let text = "a token for one room must name the bucket's credentials";
            return Err(TwirpError::new(Code::InvalidArgument, text));
        }
    }

    check_webhooks(&request, &state.keys.get())?;
    Ok(started(state, caller, rooms.record(request).await?))
}

fn started(state: &HttpState, caller: &Caller, info: lk::EgressInfo) -> lk::EgressInfo {
    let event = AuditEvent::by(caller, AuditAction::RecordingStarted);
    state.audit(event.room(&info.room_name).object(&info.egress_id));
    reported(info)
}

/// The meeting page records or streams the whole room, and names no files.
fn is_offered_by_page(request: &Request) -> bool {
    let Request::RoomComposite(request) = request else { return false };
    request.output.is_none()
        && request.image_outputs.is_empty()
        && request.file_outputs.iter().all(|file| file.filepath.is_empty())
        && request.segment_outputs.iter().all(|segments| *segments == Default::default())
}

/// The room that a request records.
fn room_of(request: &Request) -> &str {
    match request {
        Request::RoomComposite(request) => &request.room_name,
        Request::Participant(request) => &request.room_name,
        Request::TrackComposite(request) => &request.room_name,
        Request::Track(request) => &request.room_name,
        Request::Egress(request) => &request.room_name,
        Request::Web(_) | Request::Replay(_) => "",
    }
}

async fn control(
    rooms: &Rooms,
    caller: &Caller,
    id: &str,
    order: RecordingControl,
) -> Result<lk::EgressInfo, TwirpError> {
    // A token for all rooms needs no search for the recording.
    if caller.may(Action::Record, Object::Room(&"".into())).is_err() {
        let found = rooms.recordings(&EgressFilter::of_id(id)).await?;
        let recording = found.into_iter().next().unwrap_or_default();
        caller.may(Action::Record, Object::Recording(recording_facts(&recording)))?;
    }
    Ok(reported(rooms.control_recording(id, order).await?))
}

async fn list(
    rooms: &Rooms,
    caller: &Caller,
    request: lk::ListEgressRequest,
) -> Result<lk::ListEgressResponse, TwirpError> {
    let lk::ListEgressRequest { room_name: room, egress_id: id, active, .. } = request;
    caller.may(Action::Record, Object::Room(RoomName::from_ref(&room)))?;

    let id = Some(id).filter(|id| !id.is_empty());
    let mut items = rooms.recordings(&EgressFilter { room: room.into(), id, active, skips_archive: false }).await?;
    items.retain(|info| caller.may(Action::Record, Object::Recording(recording_facts(info))).is_ok());
    Ok(lk::ListEgressResponse { items: items.into_iter().map(reported).collect(), next_page_token: None })
}
