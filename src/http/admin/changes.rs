//! Requests of the admin API that change something. Any node accepts them for the whole cluster, repeating one is
//! harmless, and the journal records each with the user's name.

use super::answer::{Answer, COMMON, answer};
use super::body::{
    Done, DrainBody, DrainRequest, Empty, ForgottenBody, MoveRequest, MovedBody, RecordingBody, RolesBody, RolesRequest,
};
use super::change_request::{ChangeRequest, node_facts};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use crate::http::transcripts::repeat_transcript;
use crate::http::watch::find;
use starling_cluster::member::Member;
use starling_egress::EgressFilter;
use starling_node::{Cordon, Drain, DrainPlan, Forget, ForgetOutcome, OperatorError, SetRoles, Undrain};
use starling_protocol::id::NodeId;
use starling_protocol::livekit as lk;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::RecordingControl;
use starling_runtime::journal::EventFacts;
use starling_runtime::node_calls::ids;
use std::sync::Arc;
use std::time::Duration;

/// Moves the rooms of a node to other nodes. Its WebSockets stay until it stops. Another request restarts the time
/// limit.
#[utoipa::path(post, path = "/nodes/{node}/drain", tag = "act", request_body = DrainRequest,
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = DrainBody), (status = "default", description = COMMON)))]
pub(super) async fn drain(change: ChangeRequest<DrainRequest>) -> Answer {
    let deadline = change.body.deadline_s.map_or(change.state.drain_deadline, Duration::from_secs);
    let plan = DrainPlan { deadline, notice: None, keeps_websockets: false, is_scale_in: change.body.scale_in };
    answer(change.call_node(Drain(plan), "drain").await?)
}

/// Cancels a drain: the node accepts rooms again, and keeps those that have not moved.
#[utoipa::path(post, path = "/nodes/{node}/undrain", tag = "act", request_body = Empty,
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = DrainBody), (status = "default", description = COMMON)))]
pub(super) async fn undrain(change: ChangeRequest<Empty>) -> Answer {
    answer(change.call_node(Undrain, "undrain").await?)
}

/// Keeps a node from accepting new rooms; its rooms stay.
#[utoipa::path(post, path = "/nodes/{node}/cordon", tag = "act", request_body = Empty,
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = DrainBody), (status = "default", description = COMMON)))]
pub(super) async fn cordon(change: ChangeRequest<Empty>) -> Answer {
    answer(change.call_node(Cordon(true), "cordon").await?)
}

/// Lets a cordoned node accept new rooms again.
#[utoipa::path(post, path = "/nodes/{node}/uncordon", tag = "act", request_body = Empty,
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = DrainBody), (status = "default", description = COMMON)))]
pub(super) async fn uncordon(change: ChangeRequest<Empty>) -> Answer {
    answer(change.call_node(Cordon(false), "uncordon").await?)
}

/// Sets the roles of a node until its process ends. Without the role `room` it gets no new rooms; its rooms stay.
#[utoipa::path(post, path = "/nodes/{node}/roles", tag = "act", request_body = RolesRequest,
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = RolesBody), (status = "default", description = COMMON)))]
pub(super) async fn roles(change: ChangeRequest<RolesRequest>) -> Answer {
    let roles = change.body.roles.clone().ok_or_else(|| Refusal::Body("roles are missing".into()))?;
    let wanted = roles.iter().map(|role| (*role).into()).collect();
    let names = roles.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(", ");
    change.call_node(SetRoles(wanted), &format!("roles {names}")).await?;
    answer(RolesBody { node_id: change.target.clone(), roles })
}

/// Removes a node that is dead or has left from the list of members of every living node. A living node is refused.
#[utoipa::path(post, path = "/nodes/{node}/forget", tag = "act", request_body = Empty,
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = ForgottenBody), (status = "default", description = COMMON)))]
pub(super) async fn forget(change: ChangeRequest<Empty>) -> Answer {
    let missing = forget_everywhere(&change.state, &change.target).await?;
    change.record("forget", node_facts(&change.target));
    answer(ForgottenBody { node_id: change.target.clone(), missing })
}

/// Removes a node from the lists of all living members; returns those that may still list it.
async fn forget_everywhere(state: &HttpState, name: &str) -> Result<Vec<String>, Refusal> {
    let node = NodeId::try_from(name.to_owned()).map_err(|_| Refusal::Unknown("node"))?;
    let services = state.services()?;
    let view = Arc::clone(&services.view.borrow());
    if view.members.get(&node).is_some_and(Member::is_alive) {
        return Err(OperatorError::Alive { node, by: view.me.node_id.clone() }.into());
    }

    let answers = services.operator.call_each(&ids(view.living()), |_| Forget { node: node.clone() }).await;
    if let Some((by, _)) = answers.answered.iter().find(|(_, outcome)| *outcome == ForgetOutcome::Alive) {
        return Err(OperatorError::Alive { node, by: by.node_id.clone() }.into());
    }

    let was_listed = answers.answered.iter().any(|(_, outcome)| *outcome == ForgetOutcome::Done);
    if was_listed { Ok(answers.missing()) } else { Err(Refusal::Unknown("node")) }
}

/// Moves a room to the given node, or to the best one. A room that is already there stays. The name of a large room
/// moves its root, and the name of one of its `parts` moves that subroom.
#[utoipa::path(post, path = "/rooms/{room}/move", tag = "act", request_body = MoveRequest,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = MovedBody), (status = "default", description = COMMON)))]
pub(super) async fn move_room(change: ChangeRequest<MoveRequest>) -> Answer {
    let room = change.target.clone();
    let moved = change.state.rooms()?.move_room(RoomName::from_ref(&room), change.body.to.as_deref()).await?;
    let host = moved.host.to_string();
    change.record("move", EventFacts { room: Some(room.as_str().into()), ..node_facts(&host) });
    answer(MovedBody { room, host, epoch: moved.epoch })
}

/// Closes a room and disconnects its participants.
#[utoipa::path(post, path = "/rooms/{room}/close", tag = "act", request_body = Empty,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn close_room(change: ChangeRequest<Empty>) -> Answer {
    change.state.end_meeting_in(RoomName::from_ref(&change.target)).await?;
    if !change.state.rooms()?.delete_room(RoomName::from_ref(&change.target)).await? {
        return Err(Refusal::Unknown("room"));
    }
    change.record("close room", EventFacts { room: Some(change.target.as_str().into()), ..EventFacts::default() });
    answer(Done { done: "closed".into() })
}

/// Removes a participant from a room.
#[utoipa::path(post, path = "/rooms/{room}/participants/{identity}/remove", tag = "act", request_body = Empty,
    params(("room" = String, Path, description = "Room name"), ("identity" = String, Path, description = "Identity of the participant")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn remove_participant(change: ChangeRequest<Empty, (String, String)>) -> Answer {
    let (room, identity) = change.target.clone();
    if !change
        .state
        .services()?
        .rooms
        .remove_participant(RoomName::from_ref(&room), ParticipantIdentity::from_ref(&identity))
        .await?
    {
        return Err(Refusal::Unknown("participant"));
    }
    let facts = EventFacts { room: Some(room.into()), why: Some(identity), ..EventFacts::default() };
    change.record("remove participant", facts);
    answer(Done { done: "removed".into() })
}

/// Starts to record a room, with all participants in a grid. If the room is already being recorded that way, returns
/// that recording. LiveKit's egress API has more options.
#[utoipa::path(post, path = "/rooms/{room}/record", tag = "act", request_body = Empty,
    params(("room" = String, Path, description = "Room name")),
    responses((status = 200, body = RecordingBody), (status = "default", description = COMMON)))]
pub(super) async fn record(change: ChangeRequest<Empty>) -> Answer {
    let request = lk::RoomCompositeEgressRequest { room_name: change.target.clone(), ..Default::default() };
    let request = lk::egress_info::Request::RoomComposite(request);
    let rooms = change.state.rooms()?;
    let of_room = EgressFilter { room: change.target.as_str().into(), active: true, ..EgressFilter::default() };

    // Stopped recordings are listed as active until their file is composed.
    let is_same = |info: &lk::EgressInfo| {
        info.request.as_ref() == Some(&request) && info.status() < lk::EgressStatus::EgressEnding
    };
    if let Some(same) = rooms.recordings(&of_room).await?.into_iter().find(is_same) {
        return answer(RecordingBody::of(same));
    }

    let info = rooms.record_once(request).await?;
    change.record("record", EventFacts { room: Some(change.target.as_str().into()), ..EventFacts::default() });
    answer(RecordingBody::of(info))
}

/// Stops a recording; its file is composed afterwards.
#[utoipa::path(post, path = "/recordings/{id}/stop", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the recording")),
    responses((status = 200, body = RecordingBody), (status = "default", description = COMMON)))]
pub(super) async fn stop_recording(change: ChangeRequest<Empty>) -> Answer {
    answer(control(change, RecordingControl::Stop, "stop recording").await?)
}

/// Pauses a recording; its file leaves out the paused time.
#[utoipa::path(post, path = "/recordings/{id}/pause", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the recording")),
    responses((status = 200, body = RecordingBody), (status = "default", description = COMMON)))]
pub(super) async fn pause_recording(change: ChangeRequest<Empty>) -> Answer {
    answer(control(change, RecordingControl::Pause, "pause recording").await?)
}

/// Resumes a paused recording.
#[utoipa::path(post, path = "/recordings/{id}/resume", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the recording")),
    responses((status = 200, body = RecordingBody), (status = "default", description = COMMON)))]
pub(super) async fn resume_recording(change: ChangeRequest<Empty>) -> Answer {
    answer(control(change, RecordingControl::Resume, "resume recording").await?)
}

async fn control(
    change: ChangeRequest<Empty>,
    order: RecordingControl,
    action: &str,
) -> Result<RecordingBody, Refusal> {
    let info = change.state.rooms()?.control_recording(&change.target, order).await?;
    change.record(action, EventFacts { room: Some(info.room_name.as_str().into()), ..EventFacts::default() });
    Ok(RecordingBody::of(info))
}

/// Composes a recording again after its composition has failed.
#[utoipa::path(post, path = "/recordings/{id}/retry", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the recording")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn retry_recording(change: ChangeRequest<Empty>) -> Answer {
    change.state.rooms()?.egress().retry_recording(&change.target).await?;
    change.record("retry recording", EventFacts { why: Some(change.target.clone()), ..EventFacts::default() });
    answer(Done { done: "queued".into() })
}

/// Transcribes the parts that the transcript of a recording lacks, or a recording without a transcript.
#[utoipa::path(post, path = "/recordings/{id}/transcribe", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the recording")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn transcribe_recording(change: ChangeRequest<Empty>) -> Answer {
    repeat_transcript(&change.state, &change.target).await?;
    change.record("transcribe recording", EventFacts { why: Some(change.target.clone()), ..EventFacts::default() });
    answer(Done { done: "queued".into() })
}

/// Deletes a finished recording on every reachable node.
#[utoipa::path(post, path = "/recordings/{id}/delete", tag = "act", request_body = Empty,
    params(("id" = String, Path, description = "Id of the recording")),
    responses((status = 200, body = Done), (status = "default", description = COMMON)))]
pub(super) async fn delete_recording(change: ChangeRequest<Empty>) -> Answer {
    let rooms = change.state.rooms()?;
    let room = find(rooms, &change.target).await?.map(|info| info.room_name);
    rooms.egress().delete_recording(&change.target).await?;
    change.record(
        "delete recording",
        EventFacts { room: room.map(RoomName::from), why: Some(change.target.clone()), ..EventFacts::default() },
    );
    answer(Done { done: "deleted".into() })
}
