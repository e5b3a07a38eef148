//! The decision for holders of access tokens.
//!
//! Tokens that applications sign have LiveKit's meaning. Tokens that Starling gives to people carry a role in one meeting: their host
//! grants apply once the holder has entered it, and cover the controls of the meeting page only.

use crate::action::{Action, Object, Recording};
use crate::caller::Caller;
use crate::denial::Denial;
use starling_actor_types::standing::Participation;
use starling_protocol::token::VideoGrants;

const ONLY_APPLICATIONS: Denial = Denial::Role("this needs an application's token, not one of the meeting page");

impl Caller {
    /// Decides whether the caller may do something.
    ///
    /// # Errors
    /// [`Denial`] with the reason.
    pub fn may(&self, action: Action, object: Object<'_>) -> Result<(), Denial> {
        if self.is_revoked || (self.must_have_entered() && !self.has_entered()) {
            return Err(Denial::Revoked);
        }
        if self.has_meeting_role() && self.participation() == Participation::Removed {
            return Err(Denial::Removed);
        }

        let grants = self.grants();
        check_grants(self, &grants, action, object)?;
        if self.has_meeting_role() {
            check_role(self, &grants, action, object)?;
        }

        match object {
            Object::Recording(recording) => check_recording(self, &grants, action, &recording),
            Object::File { uploaded_ms } if grants.meeting_page => check_file(self, uploaded_ms),
            _ => Ok(()),
        }
    }
}

/// LiveKit's rules, with the extension `onlyRoom`.
fn check_grants(caller: &Caller, grants: &VideoGrants, action: Action, object: Object<'_>) -> Result<(), Denial> {
    let room = match object {
        Object::Room(room) => room,
        _ => &grants.room,
    };
    let is_own_room = !room.is_empty() && grants.room == *room;
    let has_sip_grant = |name: &str| caller.claims.sip.as_ref().is_some_and(|sip| sip[name] == true);
    let for_room = |grant: &str| match object {
        Object::Room(room) => format!("{grant} for the room {room:?}"),
        _ => grant.to_owned(),
    };

    match action {
        Action::Join | Action::UseFiles => check_seat(caller, grants),
        Action::PublishByWhip => {
            check_seat(caller, grants)?;
            require(grants.can_publish != Some(false), || "canPublish".into())
        }
        Action::WatchByWhep => {
            check_seat(caller, grants)?;
            require(grants.can_subscribe != Some(false), || "canSubscribe".into())
        }
        Action::ReadLobby if grants.room_join => Ok(()),
        Action::UseRoom if grants.room_join || grants.room_admin => is_own_room.then_some(()).ok_or(Denial::NoRoom),
        Action::ReadLobby | Action::UseRoom => Err(Denial::Unauthorized),
        Action::RegisterAgent => {
            // The token of a job has the grant too. A worker receives tokens for all rooms.
            let is_for_one_room = grants.room_join || !grants.room.is_empty();
            require(grants.agent && !is_for_one_room, || "agent for all rooms".into())
        }
        Action::CreateRoom => require(grants.room_create && !grants.only_room, || "roomCreate for all rooms".into()),
        Action::ListRooms => require(grants.room_list, || "roomList".into()),
        Action::EndMeeting => require(grants.room_create && grants.applies_to(room), || "roomCreate".into()),
        Action::Moderate | Action::ModerateHost | Action::Administer => {
            require(grants.room_admin && is_own_room, || for_room("roomAdmin"))
        }
        Action::TransferInto => {
            require(!room.is_empty() && grants.destination_room == *room, || for_room("destinationRoom"))
        }
        // The next meeting in this room may have other hosts.
        Action::RevokeFutureTokens if grants.room_join => {
            Err(Denial::Role("a participant's token cannot revoke tokens that are not issued yet"))
        }
        Action::RevokeFutureTokens => Ok(()),
        Action::Record | Action::RecordWithOptions | Action::ReadRecording => {
            require(grants.room_record && grants.applies_to(room), || for_room("roomRecord"))
        }
        Action::RecordAsApplication => {
            require(grants.room_record && !grants.only_room, || "roomRecord for all rooms".into())
        }
        Action::ManageStreamKey | Action::ManageIngress => {
            let is_granted = grants.ingress_admin || (grants.only_room && grants.room_admin);
            require(is_granted && grants.applies_to(room), || "ingressAdmin".into())
        }
        Action::ManageSip => require(has_sip_grant("admin"), || "sip.admin".into()),
        Action::CallBySip => require(has_sip_grant("call"), || "sip.call".into()),
        Action::Invite | Action::InviteHost => {
            // With LiveKit, roomCreate applies to all rooms. A participant's token must not open other meetings, though.
            let creates = grants.room_create && (is_own_room || grants.room.is_empty());
            require(creates || (grants.room_admin && is_own_room), || "roomAdmin or roomCreate for this room".into())
        }
    }
}

fn check_seat(caller: &Caller, grants: &VideoGrants) -> Result<(), Denial> {
    if !grants.room_join {
        Err(Denial::Unauthorized)
    } else if caller.claims.identity().is_empty() {
        Err(Denial::NoIdentity)
    } else if grants.room.is_empty() {
        Err(Denial::NoRoom)
    } else {
        Ok(())
    }
}

fn require(is_granted: bool, grant: impl FnOnce() -> String) -> Result<(), Denial> {
    if is_granted { Ok(()) } else { Err(Denial::Grant(grant())) }
}

/// The further limits of a role in one meeting.
fn check_role(caller: &Caller, grants: &VideoGrants, action: Action, object: Object<'_>) -> Result<(), Denial> {
    let in_meeting = || match object {
        _ if !caller.has_entered() => Err(Denial::NotInMeeting),
        Object::Room(room) if *room != grants.room => Err(Denial::NotInMeeting),
        _ => Ok(()),
    };

    match action {
        Action::Join => check_breakout_room(caller, grants, object),
        // These sessions have no page that could wait or show a lock, and a viewer gets a new identity.
        Action::PublishByWhip | Action::WatchByWhep if grants.meeting_page => Err(ONLY_APPLICATIONS),
        Action::Administer | Action::RecordWithOptions | Action::RecordAsApplication => Err(ONLY_APPLICATIONS),
        Action::ManageIngress if !grants.ingress_admin => Err(ONLY_APPLICATIONS),
        Action::ModerateHost if grants.cohost => Err(Denial::Role("a co-host cannot remove or restrict a host")),
        // A host link would outlast the role.
        Action::InviteHost if grants.cohost => Err(Denial::Role("a co-host cannot create host links")),
        Action::Invite | Action::InviteHost if caller.is_preparing() => Ok(()),
        Action::Invite
        | Action::InviteHost
        | Action::EndMeeting
        | Action::Moderate
        | Action::ModerateHost
        | Action::Record
        | Action::ReadRecording
        | Action::ManageStreamKey => in_meeting(),
        // The room applies its own rules to these.
        Action::UseRoom | Action::UseFiles | Action::ReadLobby => Ok(()),
        // Only an application can have granted these.
        Action::PublishByWhip
        | Action::WatchByWhep
        | Action::RegisterAgent
        | Action::CreateRoom
        | Action::ListRooms
        | Action::TransferInto
        | Action::RevokeFutureTokens
        | Action::ManageIngress
        | Action::ManageSip
        | Action::CallBySip => Ok(()),
    }
}

fn check_breakout_room(caller: &Caller, grants: &VideoGrants, object: Object<'_>) -> Result<(), Denial> {
    let Object::BreakoutRoom { number, is_open } = object else { return Ok(()) };
    let belongs_there = caller.standing.as_ref().is_some_and(|standing| standing.breakout_room == number);
    // After the rooms have closed, the meeting moves a latecomer to the main room.
    if belongs_there || grants.room_admin || !is_open { Ok(()) } else { Err(Denial::OtherBreakoutRoom) }
}

/// A role opens no file of an earlier meeting in the same room. A token from before the upload is of a room that was lost and rebuilt.
fn check_file(caller: &Caller, uploaded_ms: i64) -> Result<(), Denial> {
    let started_ms = caller.standing.as_ref().map_or(i64::MAX, |standing| standing.started_ms);
    let is_of_this_meeting = uploaded_ms >= started_ms.min(caller.claims.issue_time_ms());
    if is_of_this_meeting { Ok(()) } else { Err(Denial::NotInMeeting) }
}

/// A token for one room opens no recording of another room, and a role none of another meeting in the same room.
fn check_recording(
    caller: &Caller,
    grants: &VideoGrants,
    action: Action,
    recording: &Recording<'_>,
) -> Result<(), Denial> {
    if !grants.only_room && !caller.has_meeting_role() {
        return Ok(());
    }

    let is_reading = action == Action::ReadRecording;
    if is_reading && recording.is_of_integration {
        return Err(Denial::Unauthorized);
    }
    if *recording.room != grants.room {
        return Err(Denial::OtherRecording);
    }

    let is_of_this_meeting = caller.has_entered()
        && caller.standing.as_ref().is_some_and(|standing| {
            if recording.is_of_breakout_room {
                recording.started_ms >= standing.started_ms
            } else {
                recording.room_sid == standing.room_sid
            }
        });

    // A host's token must not get around the owner's decisions.
    if is_reading && (recording.is_unshared || (recording.has_owner && !is_of_this_meeting)) {
        return Err(Denial::Unauthorized);
    }
    if caller.has_meeting_role() && !is_of_this_meeting {
        return Err(Denial::OtherRecording);
    }

    Ok(())
}

#[cfg(test)]
mod tests;
