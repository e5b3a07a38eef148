//! Grants of a token that calls of the server API need.

use super::error::{Code, TwirpError};
use starling_protocol::token::{Claims, VideoGrants};

fn check(is_granted: bool, missing: &str) -> Result<(), TwirpError> {
    let error = || TwirpError::new(Code::Unauthenticated, format!("permissions denied: the token needs {missing}"));
    if is_granted { Ok(()) } else { Err(error()) }
}

/// Whether the token may create any room.
pub(super) fn may_create(grants: &VideoGrants) -> Result<(), TwirpError> {
    check(grants.room_create && !grants.only_room, "the grant roomCreate for all rooms")
}

/// Whether the token may close this room.
pub(super) fn may_close(grants: &VideoGrants, room: &str) -> Result<(), TwirpError> {
    check(grants.room_create && grants.applies_to(room), "the grant roomCreate")
}

pub(super) fn may_list(grants: &VideoGrants) -> Result<(), TwirpError> {
    check(grants.room_list, "the grant roomList")
}

pub(crate) fn may_record(grants: &VideoGrants) -> Result<(), TwirpError> {
    check(grants.room_record, "the grant roomRecord")
}

/// Whether the token may record this room.
pub(crate) fn may_record_room(grants: &VideoGrants, room: &str) -> Result<(), TwirpError> {
    check(grants.room_record && grants.applies_to(room), &format!("the grant roomRecord for the room {room:?}"))
}

/// Whether the token may move participants of this room to another one.
pub(super) fn may_move(grants: &VideoGrants, room: &str, destination: &str) -> Result<(), TwirpError> {
    may_administer(grants, room)?;
    let is_granted = !destination.is_empty() && grants.destination_room == destination;
    check(is_granted, &format!("the grant destinationRoom for the room {destination:?}"))
}

/// Whether the token may administer this room.
pub(super) fn may_administer(grants: &VideoGrants, room: &str) -> Result<(), TwirpError> {
    let is_granted = grants.room_admin && !room.is_empty() && grants.room == room;
    check(is_granted, &format!("the grant roomAdmin for the room {room:?}"))
}

/// Whether the token may manage the ingresses of this room. The host of a meeting may for that meeting.
pub(super) fn may_manage_ingress(grants: &VideoGrants, room: &str) -> Result<(), TwirpError> {
    let is_granted = grants.ingress_admin || grants.only_room && grants.room_admin;
    check(is_granted && grants.applies_to(room), "the grant ingressAdmin")
}

/// Whether the token has `sip.admin` or `sip.call`.
pub(super) fn may_use_sip(claims: &Claims, grant: &str) -> Result<(), TwirpError> {
    check(claims.sip.as_ref().is_some_and(|sip| sip[grant] == true), &format!("the grant sip.{grant}"))
}
