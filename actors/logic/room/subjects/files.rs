//! Access to the room's chat files. `starling_meeting` has the rules.

use crate::calls::wire::CallRefusal;
use crate::state::attendances::Attendances;
use crate::state::members::Members;
use starling_meeting::{Caller, FileRequest, Meeting, Presence, Reply};
use starling_protocol::ParticipantIdentity;

/// The parts of a room that show who is or was in it.
pub(crate) struct Files<'a> {
    pub members: &'a Members,
    pub meeting: &'a Meeting,
    pub attendances: &'a Attendances,
}

impl Files<'_> {
    /// Checks whether the holder of a token may download or upload a file.
    pub(crate) fn file_access(&self, from: &Caller, body: &[u8]) -> Reply {
        let (who, presence) = self.presence(from);
        self.meeting.file_access(&who, presence, body)
    }

    /// Whether a participant may upload a file. In a meeting, this includes participants who are reconnecting: the node that receives
    /// the file has checked the grants of their tokens.
    pub(crate) fn may_upload(&self, identity: &ParticipantIdentity) -> Result<bool, CallRefusal> {
        let from = Caller { identity: identity.clone(), may_write: true, ..Caller::default() };
        let (who, presence) = self.presence(&from);
        if !self.members.has_identity(identity) && (presence == Presence::Never || !self.meeting.has_page()) {
            return Err(CallRefusal::NoParticipant);
        }
        // The room has no record of the grants of a host who has left.
        let who = Caller { is_host: who.is_host || presence == Presence::Left, ..who };
        Ok(self.meeting.check_file(&who, presence, &FileRequest::default()).is_ok())
    }

    fn presence(&self, from: &Caller) -> (Caller, Presence) {
        if let Some(member) = self.members.by_identity(&from.identity) {
            return (member.caller(), Presence::Connected);
        }
        if let Some(away) = self.meeting.away(&from.identity) {
            return (Caller { may_write: from.may_write, ..away }, Presence::Connected);
        }

        let has_entered = self.attendances.participants().contains_key(&from.identity);
        let mut who = from.clone();
        who.token.account = self.attendances.account_of(&from.identity).into();
        (who, if has_entered { Presence::Left } else { Presence::Never })
    }
}
