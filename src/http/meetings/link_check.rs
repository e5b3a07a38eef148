//! The check of a link to a meeting: its signature, its issuer and its withdrawal.

use super::authors::{entitled_authors, possible_authors};
use super::refusal::MeetingRefusal;
use super::state::LINKS;
use crate::http::state::HttpState;
use starling_access::derived_keys::derive_all;
use starling_access::link::{Issuer, LinkError, MeetingLink};
use starling_integrations::jitsi;
use starling_protocol::{Realm, RoomName};

/// Checks a link, also whether it was withdrawn or its author has lost the right to it.
pub(super) fn check_link(
    state: &HttpState,
    room: &RoomName,
    link: &str,
    now: i64,
) -> Result<MeetingLink, MeetingRefusal> {
    let mut issuers = vec![Issuer::Cluster, Issuer::Host(Realm::Page)];
    issuers.extend(state.integrations.jitsi.iter().map(|(id, _)| Issuer::Host(jitsi::realm_of(id))));
    issuers.extend(possible_authors(state, room).into_iter().map(Issuer::User));

    let keys = derive_all(&state.keys.get(), LINKS);
    let link = MeetingLink::decode(link, room, &keys, &issuers, now).map_err(|error| match error {
        LinkError::Invalid => MeetingRefusal::LinkInvalid,
        LinkError::Expired => MeetingRefusal::LinkExpired,
    })?;

    let has_lost_author = link.issuer.author().is_some_and(|author| !entitled_authors(state, room).contains(&author));
    if has_lost_author || state.rooms()?.revocations().withdraws(room, &link.id(), link.created_at) {
        return Err(MeetingRefusal::LinkWithdrawn);
    }
    Ok(link)
}

/// The link of a series has no expiry of its own, and outlasts the table of withdrawals: its meeting decides.
pub(super) fn check_series(
    state: &HttpState,
    room: &RoomName,
    link: MeetingLink,
    now: i64,
) -> Result<MeetingLink, MeetingRefusal> {
    // Callers check again once the table is complete.
    let Some(stored) = state.meetings.stored.get().filter(|it| link.is_of_series() && it.is_complete()) else {
        return Ok(link);
    };
    match stored.get(room).filter(|meeting| link.created_at >= meeting.first_link_s()) {
        None => Err(MeetingRefusal::LinkWithdrawn),
        Some(meeting) if meeting.is_series_over(now) => Err(MeetingRefusal::LinkExpired),
        Some(_) => Ok(link),
    }
}
