//! The co-owners in a request, and the end of their role.

use super::presence::{demote_link_hosts, running_room, visits_of};
use super::removal::end_unused_host_tokens;
use super::user_audit::UserAudit;
use crate::http::door::former_co_owners::are_all_users_hosts;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_access::{Directory, co_owner_names};
use starling_audit::AuditAction;
use starling_erasure::meeting_of;
use starling_stored_meetings::StoredMeeting;
use std::collections::BTreeSet;

/// The co-owners that a request names, unless they are the present ones.
pub(super) fn changed_co_owners(
    state: &HttpState,
    typed: Option<Vec<String>>,
    present: &BTreeSet<String>,
) -> Result<Option<BTreeSet<String>>, Refusal> {
    let Some(typed) = typed else { return Ok(None) };
    let users = state.meetings.users.get();
    let users = users.iter().map(|user| user.name.as_str()).collect();
    let directory = Directory { users, has_provider: state.meetings.provider.is_some() };
    let names = co_owner_names(&typed, present, &directory).map_err(|error| Refusal::Body(error.to_string()))?;
    Ok((names != *present).then_some(names))
}

/// Ends the role of the hosts who are no longer co-owners of a meeting, and disconnects them.
pub(super) async fn end_roles_of_former(
    state: &HttpState,
    meeting: &StoredMeeting,
    audit: &UserAudit,
) -> Result<(), Refusal> {
    end_unused_host_tokens(state, &meeting.room).await?;
    if are_all_users_hosts(state) {
        return Ok(());
    }

    let report = running_room(state, meeting.room.clone()).await?.report;
    let hosts = report.into_iter().flat_map(|report| report.participants).filter(|stay| stay.was_host);
    let accounts: BTreeSet<String> = hosts.map(|stay| stay.account).collect();
    for account in accounts.iter().filter(|account| meeting.is_former_co_owner(account)) {
        for visit in visits_of(state, account, |room| meeting_of(&room.into()) == meeting.room).await? {
            visit.end(state).await?;
            if visit.is_connected() {
                audit.record_with(AuditAction::Removed, &visit.room, account, "no longer a co-owner");
            }
        }
    }

    demote_link_hosts(state, |room| meeting_of(&room.into()) == meeting.room).await
}
