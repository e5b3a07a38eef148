//! The standing of a token's holder, by which the nodes judge requests with that token. Only indexes answer, because each request asks.

use crate::room::RoomState;
use crate::state::member::Member;
use starling_actor_types::standing::{Participation, Standing, TokenHolder};
use starling_meeting::{Caller, MeetingError, Reply, TokenFacts};
use starling_protocol::ParticipantIdentity;

impl RoomState {
    /// Answers [`starling_meeting::method::InternalMethod::Standing`].
    pub(super) fn standing(&self, body: &[u8]) -> Reply {
        let who = match self.holder(body) {
            Ok(who) => who,
            Err(error) => return Reply::refusal(error),
        };

        let participation = self.participation(&who);
        let is_removed = participation == Participation::Removed;
        let here = self.members.devices(who.person()).map(Member::caller);
        let mut devices = here.chain(self.meeting.away_devices(who.person())).chain(self.meeting.away(&who.identity));
        Reply::json(&Standing {
            participation,
            is_cohost: !is_removed && self.meeting.is_cohost(&who),
            is_host_by_token: devices.any(|device| device.is_host_by_token()),
            person: who.person().to_owned(),
            devices: self.members.devices(who.person()).map(|member| member.identity().clone()).collect(),
            breakout_room: if is_removed { 0 } else { self.meeting.breakout_room_of(&who) },
            room_sid: self.room.sid.clone(),
            realm: self.realm(),
            started_ms: self.room.creation_time_ms,
        })
    }

    /// The identity in a request for a standing, unless the answer is the same wherever its device is.
    pub(super) fn undecided_holder(&self, body: &[u8]) -> Option<ParticipantIdentity> {
        let who = self.holder(body).ok()?;
        let is_decided = matches!(self.participation(&who), Participation::Removed | Participation::Present);
        (!is_decided).then_some(who.identity)
    }

    fn holder(&self, body: &[u8]) -> Result<Caller, MeetingError> {
        let TokenHolder { identity, person, issued_ms } =
            serde_json::from_slice(body).map_err(|error| MeetingError::Body(error.to_string()))?;

        // A request about a target names only its identity.
        let account = if person.is_empty() || person == identity { self.account_of(&identity) } else { person };
        let token = TokenFacts { account, issued_ms: Some(issued_ms), ..TokenFacts::default() };
        Ok(Caller { identity, token, ..Caller::default() })
    }

    /// The account of a device that is or was in the meeting; empty without one.
    pub(super) fn account_of(&self, identity: &ParticipantIdentity) -> String {
        match self.members.by_identity(identity) {
            Some(member) => member.endpoint.token().account,
            None => self.attendances.account_of(identity).into(),
        }
    }

    fn participation(&self, who: &Caller) -> Participation {
        let identity = &who.identity;
        let member = self.members.by_identity(identity);
        if self.meeting.exclusion(who, member.is_some()).is_some() {
            return Participation::Removed;
        }

        match member {
            Some(member) if member.waits => Participation::Waiting,
            Some(_) => Participation::Present,
            None if self.meeting.away(identity).is_some() => Participation::Present,
            None if self.meeting.has_place(identity) && self.room.reservations.contains(identity) => {
                Participation::Present
            }
            None if self.attendances.participants().contains_key(identity) => Participation::Left,
            None => Participation::Absent,
        }
    }
}
