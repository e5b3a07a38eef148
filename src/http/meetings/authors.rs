//! The facts from which [`starling_access::authors`] decides whose links are valid.

use super::login::login_behind;
use crate::http::door::former_co_owners::are_all_users_hosts;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_access::Alias;
use starling_access::authors::{Candidates, required_author};
use starling_meeting::breakouts::main_room_or_self;
use starling_protocol::RoomName;
use starling_protocol::token::Claims;
use starling_stored_meetings::{Share, StoredMeeting};
use std::collections::BTreeSet;

/// The users who are hosts of a room by their login.
pub(crate) fn entitled_authors(state: &HttpState, room: &RoomName) -> BTreeSet<Alias> {
    let mut candidates = Candidates { are_all_users_hosts: are_all_users_hosts(state), ..Candidates::default() };
    if candidates.are_all_users_hosts {
        candidates.configured = configured_users(state);
    }

    if let Some(meeting) = stored_meeting(state, room) {
        let removed = meeting.holder_names().filter(|name| state.meetings.is_removed_user(name));
        candidates.removed = removed.map(Alias::of).collect();
        candidates.holders = meeting.accounts().filter(|account| meeting.is_held_by_alias(*account)).collect();
    }
    candidates.entitled(|account| state.is_offboarded(account))
}

/// These users, and others whose links count as withdrawn.
pub(super) fn possible_authors(state: &HttpState, room: &RoomName) -> BTreeSet<Alias> {
    let mut authors = configured_users(state);
    if let Some(meeting) = stored_meeting(state, room) {
        authors.extend(meeting.accounts());
    }
    authors
}

/// Whether a shared page counts: its author must not have lost the right to it, for example by a removal from `meetings.users`.
pub(crate) fn is_valid_share(state: &HttpState, meeting: &StoredMeeting, share: &Share) -> bool {
    share.author.is_none_or(|author| entitled_authors(state, &meeting.room).contains(&Alias::from(author)))
}

fn configured_users(state: &HttpState) -> BTreeSet<Alias> {
    let users = state.meetings.users.get();
    users.iter().map(|user| Alias::of(&format!("password:{}", user.name))).collect()
}

fn stored_meeting(state: &HttpState, room: &RoomName) -> Option<StoredMeeting> {
    state.meetings.stored.get()?.get(&main_room_or_self(room))
}

/// The user on whose rights the role of a host rests: the host's own login, or the author of the host's link.
pub(crate) fn author_behind(state: &HttpState, claims: &Claims) -> Option<Alias> {
    let login = login_behind(claims).map(|account| Alias::of(&account));
    let entitled_login = login.filter(|login| entitled_authors(state, &claims.video.room).contains(login));
    entitled_login.or(claims.link_author.map(Alias::from))
}

/// Whether the holder is a host by a link whose author has lost the right to it.
///
/// # Errors
/// [`Refusal`] until this node has read the meetings.
pub(crate) async fn has_lost_author(state: &HttpState, claims: &Claims) -> Result<bool, Refusal> {
    let Some(author) = required_author(claims) else { return Ok(false) };
    state.stored_meetings().await?;
    state.logins().await?;
    Ok(!entitled_authors(state, &claims.video.room).contains(&author))
}
