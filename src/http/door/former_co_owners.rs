//! Host tokens of users who were co-owners of a meeting and no longer are.

use crate::http::state::HttpState;
use starling_access::AccessMode;
use starling_erasure::meeting_of;
use starling_protocol::limits::TOKEN_LEEWAY_SECONDS;
use starling_protocol::token::Claims;
use starling_stored_meetings::StoredMeeting;

/// Whether a host's token dates from a co-ownership that has ended. Unused host tokens up to `unused_hosts_ms` have been withdrawn.
pub(super) fn is_token_of_former(state: &HttpState, claims: &Claims, unused_hosts_ms: i64) -> bool {
    let grants = &claims.video;
    let issued_ms = claims.issue_time_ms();
    let is_older_host = grants.meeting_page && grants.room_admin && !grants.cohost && issued_ms <= unused_hosts_ms;
    if !is_older_host || are_all_users_hosts(state) {
        return false;
    }

    // A withdrawal of all links sets that date too.
    let is_before_change = |it: &StoredMeeting| issued_ms <= it.co_owners_changed_ms() + TOKEN_LEEWAY_SECONDS * 1_000;
    let meeting = state.meetings.stored.get().and_then(|stored| stored.get(&meeting_of(&grants.room)));
    meeting.is_some_and(|meeting| is_before_change(&meeting) && meeting.is_former_co_owner(&claims.account))
}

/// Whether a user is a host of every meeting, and so loses nothing with a co-ownership.
pub(crate) fn are_all_users_hosts(state: &HttpState) -> bool {
    let config = &state.meetings.config;
    AccessMode::from(config.access).makes_all_users_hosts(config.private)
}
