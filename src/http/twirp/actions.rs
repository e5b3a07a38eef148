//! The action of each method, which the policy has to allow before the body is read.

use super::error::TwirpError;
use starling_access::Action;
use starling_protocol::json::DESCRIPTORS;

/// A method that a newer definition adds gets the strictest action of its service.
///
/// # Errors
/// The method is unknown.
pub(super) fn of_method(service: &str, method: &str) -> Result<Action, TwirpError> {
    let unknown = || TwirpError::no_handler(&format!("/twirp/{service}/{method}"));
    let action = match (service, method) {
        ("starling.Egress", "PauseEgress" | "ResumeEgress") => return Ok(Action::Record),
        ("livekit.RoomService", "CreateRoom") => Action::CreateRoom,
        ("livekit.RoomService", "ListRooms") => Action::ListRooms,
        ("livekit.RoomService", "DeleteRoom") => Action::EndMeeting,
        (
            "livekit.RoomService",
            "ListParticipants" | "GetParticipant" | "RemoveParticipant" | "MutePublishedTrack" | "UpdateParticipant",
        ) => Action::Moderate,
        ("livekit.RoomService" | "livekit.AgentDispatchService", _) => Action::Administer,
        (
            "livekit.Egress",
            "StartRoomCompositeEgress" | "StopEgress" | "UpdateLayout" | "UpdateStream" | "ListEgress",
        ) => Action::Record,
        ("livekit.Egress", _) => Action::RecordWithOptions,
        ("livekit.Ingress", "CreateIngress" | "DeleteIngress" | "ListIngress") => Action::ManageStreamKey,
        ("livekit.Ingress", _) => Action::ManageIngress,
        ("livekit.SIP", "CreateSIPParticipant" | "TransferSIPParticipant") => Action::CallBySip,
        ("livekit.SIP", _) => Action::ManageSip,
        _ => return Err(unknown()),
    };

    let service = DESCRIPTORS.get_service_by_name(service).ok_or_else(unknown)?;
    let exists = service.methods().any(|known| known.name() == method);
    if exists { Ok(action) } else { Err(unknown()) }
}
