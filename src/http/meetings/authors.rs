//! The users whose host links and links to recordings are valid for a meeting. Such a link signs its author, and ends with the
//! author's rights.

use super::login::login_behind;
use crate::http::door::former_co_owners::are_all_users_hosts;
use crate::http::state::HttpState;
use starling_access::Alias;
use starling_meeting::breakouts::main_room_or_self;
use starling_protocol::RoomName;
use starling_protocol::token::Claims;
use std::collections::BTreeSet;

/// The possible authors of a room's links.
#[derive(Debug, Default)]
pub(crate) struct Authors {
    /// Users who are hosts by their login.
    pub(crate) entitled: BTreeSet<Alias>,
    /// These users, and others whose links count as withdrawn.
    pub(super) known: BTreeSet<Alias>,
}

impl Authors {
    pub(crate) fn of(state: &HttpState, room: &RoomName) -> Self {
        let users = state.meetings.users.get();
        let users = users.iter().map(|user| Alias::of(&format!("password:{}", user.name)));
        let mut known: BTreeSet<Alias> = users.collect();
        let mut entitled = if are_all_users_hosts(state) { known.clone() } else { BTreeSet::new() };

        let meeting = state.meetings.stored.get().and_then(|stored| stored.get(&main_room_or_self(room)));
        if let Some(meeting) = meeting {
            known.extend(meeting.accounts());
            entitled.extend(meeting.accounts().filter(|account| meeting.is_held_by_alias(*account)));
            for removed in meeting.holder_names().filter(|name| state.meetings.is_removed_user(name)) {
                entitled.remove(&Alias::of(removed));
            }
        }

        entitled.retain(|account| !state.is_offboarded(*account));
        Self { entitled, known }
    }
}

/// The user on whose rights the role of a host rests: the host's own login, or the author of the host's link.
pub(crate) fn author_behind(state: &HttpState, claims: &Claims) -> Option<Alias> {
    let login = login_behind(claims).map(|account| Alias::of(&account));
    let entitled_login = login.filter(|login| Authors::of(state, &claims.video.room).entitled.contains(login));
    entitled_login.or(claims.link_author.map(Alias::from))
}

/// Whether the holder is a host by a link whose author has lost the right to it.
pub(crate) fn has_lost_author(state: &HttpState, claims: &Claims) -> bool {
    // A node that has not read its tables yet knows no authors, and must not demote the hosts that reconnect to it.
    let has_meetings = state.meetings.stored.get().is_some_and(|stored| stored.is_complete());

    claims.link_author.is_some()
        && claims.video.room_admin
        && !claims.video.cohost
        && has_meetings
        && author_behind(state, claims)
            .is_some_and(|author| !Authors::of(state, &claims.video.room).entitled.contains(&author))
}
