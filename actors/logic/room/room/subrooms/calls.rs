//! Calls of the server API in a large room. The root answers them, except those about a session, which it delegates to that session's
//! subroom.

use crate::calls::wire::{CallRefusal, RoomAnswer, RoomCall};
use crate::room::RoomState;
use starling_meeting::method::InternalMethod;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::subroom::name;

/// The participant whose session performs or answers a call.
fn session_of(call: &RoomCall) -> Option<ParticipantIdentity> {
    match call {
        RoomCall::MuteTrack(lk::MuteRoomTrackRequest { identity, .. })
        | RoomCall::UpdateParticipant(lk::UpdateParticipantRequest { identity, .. })
        | RoomCall::UpdateSubscriptions(lk::UpdateSubscriptionsRequest { identity, .. }) => Some(identity.into()),
        RoomCall::RemoveParticipant { identity }
        | RoomCall::Disconnect { identity }
        | RoomCall::MoveParticipant { identity, .. }
        | RoomCall::Participant { identity } => Some(identity.clone()),
        RoomCall::PerformRpc { request, .. } => {
            Some(request.read::<lk::PerformRpcRequest>().ok()?.destination_identity.into())
        }
        _ => None,
    }
}

impl RoomState {
    /// Whether the answer could be wrong, because a subroom has not attached since the root came to this host, or has yet to report
    /// the participant.
    pub(crate) fn lacks_members_for(&self, call: &RoomCall) -> bool {
        let Some(root) = self.part.role.root() else { return false };
        let identity = match call {
            RoomCall::Participants => return root.lacks_members(),
            RoomCall::MayWrite { identity } | RoomCall::ForwardParticipant { identity, .. } => Some(identity.clone()),
            RoomCall::Meeting { method, body, .. } if *method == InternalMethod::Standing => {
                self.undecided_holder(&body.bytes())
            }
            RoomCall::Meeting { from, .. } if !from.is_host => Some(from.identity.clone()),
            call => session_of(call),
        };

        // A call about a session follows the participant's ticket.
        let may_be_missing = |identity: &ParticipantIdentity| {
            root.lacks_members() || (root.admissions.contains_key(identity) && session_of(call).is_none())
        };
        (root.lacks_members() && root.awaits_until.is_some())
            || identity.is_some_and(|identity| !self.members.has_identity(&identity) && may_be_missing(&identity))
    }

    /// The answer to a call about a session in another part.
    pub(crate) fn delegation(&self, call: &RoomCall) -> Option<RoomAnswer> {
        let identity = self.is_large().then(|| session_of(call))??;
        let home = match self.members.by_identity(&identity) {
            Some(member) => &member.remote()?.home,
            // The client may have joined, and its subroom's report may be on its way.
            None => &self.part.role.root()?.admissions.get(&identity)?.subroom,
        };

        Some(match self.part.role.root() {
            Some(_) => RoomAnswer::Delegated(name(&self.room.name, home)),
            None => RoomAnswer::Refused(CallRefusal::NoParticipant),
        })
    }
}
