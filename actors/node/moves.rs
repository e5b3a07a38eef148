//! Moves and forwards participants to other rooms. The destination reserves identity and place first, so that a participant
//! never leaves its room for one that refuses it.

use crate::rooms::Rooms;
use starling_placement::RoomHints;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::Kind;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_room_logic::{CallRefusal, JoinError, RoomAnswer, RoomCall};
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;

/// The way in which a participant enters another room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transfer {
    /// The participant leaves its room and joins the other one.
    Move,
    /// Like `Move`, between the rooms of one meeting: a session of the same identity there is the participant's former one.
    MoveInMeeting,
    /// The participant stays, and its tracks can be subscribed in the other room as well.
    Forward,
}

/// Reason why a participant was not moved or forwarded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// The participant is not in the room.
    #[error("participant does not exist")]
    NoParticipant,
    /// The destination could not be created.
    #[error(transparent)]
    Destination(#[from] JoinError),
    /// One of the rooms refused.
    #[error(transparent)]
    Refused(#[from] CallRefusal),
    /// One of the rooms did not answer.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// The destination's answer to the request for a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reservation {
    Made,
    RoomEnded,
}

impl Rooms {
    /// Moves participants to another room of their meeting, which is created if it does not exist. Those who have left are skipped.
    pub(crate) async fn move_participants(&self, from: &RoomName, to: &RoomName, identities: Vec<ParticipantIdentity>) {
        for identity in identities {
            match self.transfer(from, &identity, to, Transfer::MoveInMeeting).await {
                Ok(()) | Err(TransferError::NoParticipant) => {}
                Err(error) => {
                    tracing::warn!(room = to.as_str(), identity = identity.as_str(), %error, "a participant cannot move to this room")
                }
            }
        }
    }

    /// Moves or forwards a participant to another room, which is created if it does not exist.
    ///
    /// # Errors
    /// [`TransferError`]. The participant stays where it is, unless its room did not answer.
    pub async fn transfer(
        &self,
        from: &RoomName,
        identity: &ParticipantIdentity,
        to: &RoomName,
        how: Transfer,
    ) -> Result<(), TransferError> {
        let identity = identity.to_owned();
        let found = self.call(from, RoomCall::Participant { identity: identity.clone() }).await?;
        let participant: lk::ParticipantInfo = found.message().ok_or(TransferError::NoParticipant)?;
        let create = || self.open_destination(to, how);
        let mut destination = self.place_if_needed(to, how != Transfer::Forward, create).await?;
        let takes_place = how != Transfer::Forward && !matches!(participant.kind(), Kind::Agent | Kind::Egress);
        let moved = (how != Transfer::Forward).then(|| Blob::of(&participant));
        let mut reservation = self.reserve(&destination, &identity, takes_place, moved.clone()).await;
        if reservation == Ok(Reservation::RoomEnded) {
            // An empty room can reach its timeout between the two calls.
            destination = self.place_if_needed(to, how != Transfer::Forward, create).await?;
            reservation = self.reserve(&destination, &identity, takes_place, moved).await;
        }
        let is_reserved = match reservation {
            Ok(Reservation::RoomEnded) => return Err(Unavailable::new("the destination room has just ended").into()),
            Err(TransferError::Refused(CallRefusal::IdentityTaken)) if how == Transfer::MoveInMeeting => false,
            reservation => reservation? == Reservation::Made,
        };
        let call = match how {
            Transfer::Forward => {
                RoomCall::ForwardParticipant { identity: identity.clone(), room: destination.name.into() }
            }
            _ => RoomCall::MoveParticipant { identity: identity.clone(), room: Blob::of(&destination) },
        };

        // Without an answer the participant may be on its way, so the reservation stays until it expires.
        let error = match self.call(from, call).await? {
            RoomAnswer::Nothing | RoomAnswer::Refused(CallRefusal::NoParticipant) => TransferError::NoParticipant,
            RoomAnswer::Refused(refusal) => refusal.into(),
            _ => return Ok(()),
        };

        if is_reserved {
            // If this fails, the reservation expires.
            let _ = self.call(to, RoomCall::CancelReservation { identity }).await;
        }
        Err(error)
    }

    /// The destination, which is created if it does not exist. `CreateRoom` refuses a user's room, to which only its own people return.
    async fn open_destination(&self, to: &RoomName, how: Transfer) -> Result<lk::Room, JoinError> {
        match self.create_room(lk::CreateRoomRequest { name: to.to_string(), ..Default::default() }).await {
            Err(JoinError::OtherRealm) if how == Transfer::MoveInMeeting => {
                let answer = self.call(to, RoomCall::Room).await;
                let answer = answer.map_err(|error| JoinError::Unavailable { reason: error.reason.into() })?;
                answer.message().ok_or(JoinError::RoomNotFound)
            }
            created => created,
        }
    }

    async fn reserve(
        &self,
        room: &lk::Room,
        identity: &ParticipantIdentity,
        takes_place: bool,
        participant: Option<Blob>,
    ) -> Result<Reservation, TransferError> {
        let reserve = RoomCall::Reserve { identity: identity.clone(), takes_place, participant };
        match self.route_call(RoomName::from_ref(&room.name), reserve, &RoomHints::default()).await {
            Ok(RoomAnswer::Refused(refusal)) => Err(refusal.into()),
            Ok(RoomAnswer::Nothing) => Ok(Reservation::RoomEnded),
            Ok(_) => Ok(Reservation::Made),
            Err(failure) => Err(Unavailable::from(failure).into()),
        }
    }
}
