//! Methods of the server API that are more than one call for a room.

use crate::joins::check_room_name;
use crate::room_calls::CallFailure;
use crate::rooms::Rooms;
use starling_placement::{Epoch, RoomHints};
use starling_protocol::livekit as lk;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{CallRefusal, JoinError, RoomAnswer, RoomCall, RoomSettings};
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;

impl Rooms {
    /// Creates a room on the best node. If the room exists, the given settings replace its own.
    ///
    /// # Errors
    /// [`JoinError`] if no node can host the room, or its host does not answer.
    pub async fn create_room(&self, mut request: lk::CreateRoomRequest) -> Result<lk::Room, JoinError> {
        check_room_name(&request.name)?;
        if let Some(preset) = self.preset(&request.room_preset)? {
            request = RoomSettings::of_request(&request).with_preset(preset.clone()).into_request(request);
        }

        let hints = RoomHints { max_participants: request.max_participants, region: self.region(), is_return: false };
        // Nodes of 0.3.0 require an epoch. Each attempt sets the one that placement has named.
        let epoch = Epoch { counter: 0, decider: self.node.me.clone() };
        let call = RoomCall::Create { request: Blob::of(&request), epoch };
        let unavailable = |reason: String| JoinError::Unavailable { reason: reason.into() };
        match self.route_call(RoomName::from_ref(&request.name), call, &hints).await {
            Ok(RoomAnswer::Refused(CallRefusal::OtherRealm)) => Err(JoinError::OtherRealm),
            Ok(answer) => answer.message().ok_or_else(|| unavailable("the room did not start".into())),
            Err(CallFailure::Placement(error)) => Err(error),
            Err(failure) => Err(unavailable(Unavailable::from(failure).reason)),
        }
    }

    /// Removes a participant with reason `PARTICIPANT_REMOVED` and revokes its tokens; returns whether it was in the room.
    ///
    /// # Errors
    /// [`Unavailable`] if the room does not answer.
    pub async fn remove_participant(
        &self,
        room: &RoomName,
        identity: &ParticipantIdentity,
    ) -> Result<bool, Unavailable> {
        Ok(self.call(room, RoomCall::RemoveParticipant { identity: identity.to_owned() }).await?.is_done())
    }

    /// Closes a room with reason `ROOM_DELETED` and revokes its participants' tokens; returns whether the room existed.
    ///
    /// # Errors
    /// [`Unavailable`] if the room does not answer.
    pub async fn delete_room(&self, room: &RoomName) -> Result<bool, Unavailable> {
        Ok(self.call(room, RoomCall::Delete).await?.is_done())
    }

    /// Waits until the withdrawn links are stored, so that they survive a restart of all nodes.
    ///
    /// # Errors
    /// [`Unavailable`] if the storage fails.
    pub async fn store_withdrawn_links(&self) -> Result<(), Unavailable> {
        let reason = "the withdrawal is not stored yet, so a restart of all nodes would undo it";
        self.revocations().store_links().await.then_some(()).ok_or_else(|| Unavailable::new(reason))
    }
}
