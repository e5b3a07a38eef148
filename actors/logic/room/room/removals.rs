//! Removals of persons with all their devices, and the refusal of their tokens. `starling_meeting` has the records.

use crate::endpoint::message::ToEndpoint;
use crate::error::JoinError;
use crate::room::RoomState;
use crate::room::entry::caller;
use crate::state::member::Member;
use starling_meeting::Caller;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::token::Claims;
use std::time::Instant;

impl RoomState {
    /// Refuses the token of a person who is removed, and one of another realm.
    pub(crate) fn check_exclusion(&self, claims: &Claims) -> Result<(), JoinError> {
        self.check_realm(claims)?;
        match self.meeting.exclusion(&caller(claims), self.members.has_identity(&claims.sub)) {
            Some(exclusion) => Err(exclusion.into()),
            None => Ok(()),
        }
    }

    /// Removes the person of a member from the meeting, and disconnects the person's other devices.
    pub(super) fn remove_person(&mut self, sid: &str, now: Instant) {
        let Some(who) = self.members.get(sid).map(Member::caller) else { return };
        self.meeting.remove(&who, self.calendar.unix_ms(now));
        self.expel(who.person(), Some(sid), now);
    }

    /// Disconnects the devices of a removed person, and ends their tokens.
    pub(super) fn expel(&mut self, person: &str, except: Option<&str>, now: Instant) {
        let others = self.members.devices(person).filter(|member| Some(member.info.sid.as_str()) != except);
        let others: Vec<(String, Caller)> = others.map(|member| (member.info.sid.clone(), member.caller())).collect();

        // Each device can have a later token than the first one.
        for (_, device) in &others {
            self.meeting.remove(device, self.calendar.unix_ms(now));
        }
        for (sid, _) in &others {
            self.evict(sid, now);
        }
    }

    /// Disconnects the sessions of persons that another room or host of the meeting has removed.
    pub(super) fn evict_excluded(&mut self, now: Instant) {
        let sids: Vec<String> = self.members.everybody().map(|member| member.info.sid.clone()).collect();
        for sid in sids {
            self.evict_if_excluded(&sid, now);
        }
    }

    /// Returns whether the member was disconnected.
    pub(super) fn evict_if_excluded(&mut self, sid: &str, now: Instant) -> bool {
        let exclusion = self.members.get(sid).and_then(|member| self.meeting.exclusion(&member.caller(), true));
        if exclusion.is_some() {
            self.evict(sid, now);
        }
        exclusion.is_some()
    }

    /// Disconnects a device for a removal that the meeting already has. A later token of its person stays valid.
    fn evict(&mut self, sid: &str, now: Instant) {
        let reason = DisconnectReason::ParticipantRemoved;
        self.to(sid, ToEndpoint::Leave { reason, action: Action::Disconnect });
        self.remove_member(sid, reason, now);
    }
}
