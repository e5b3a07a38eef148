//! The co-owners in a request, the check that all nodes honour them, and the end of their role.

use super::presence::{demote_link_hosts, running_room, visits_of};
use super::removal::end_unused_host_tokens;
use super::user_audit::UserAudit;
use crate::audit::AuditAction;
use crate::erasure::meeting_of;
use crate::http::door::former_co_owners::are_all_users_hosts;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use futures_util::future::try_join_all;
use starling_access::{Directory, co_owner_names};
use starling_cluster::member::Member;
use starling_node::{NodeAnswer, NodeCall, Unavailable};
use starling_stored_meetings::StoredMeeting;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A setting of exactly those versions that have co-owners and changes of the owner.
pub(crate) const PRIVATE_SETTING: &str = "meetings.private";

/// The co-owners that a request names, unless they are the present ones.
pub(super) async fn changed_co_owners(
    state: &HttpState,
    typed: Option<Vec<String>>,
    present: &BTreeSet<String>,
) -> Result<Option<BTreeSet<String>>, Refusal> {
    let Some(typed) = typed else { return Ok(None) };
    let users = state.meetings.users.get();
    let users = users.iter().map(|user| user.name.as_str()).collect();
    let directory = Directory { users, has_provider: state.meetings.provider.is_some() };
    let names = co_owner_names(&typed, present, &directory).map_err(|error| Refusal::Body(error.to_string()))?;
    if names == *present {
        return Ok(None);
    }

    // A released node gives co-owners no rights, so their removal needs nothing from it.
    if !names.is_subset(present) {
        require_ownership(state, "co-owners").await?;
    }
    Ok(Some(names))
}

/// Fails while the cluster has a node that would ignore co-owners and new owners.
pub(crate) async fn require_ownership(state: &HttpState, feature: &str) -> Result<(), Refusal> {
    let view = Arc::clone(&state.services()?.view.borrow());
    let checks: Vec<_> = view.living().map(|member| check_node(state, member, feature)).collect();
    try_join_all(checks).await.map(drop)
}

async fn check_node(state: &HttpState, member: &Member, feature: &str) -> Result<(), Refusal> {
    let node = member.id.node_id.as_str();
    let outdated = || Refusal::InUse(format!("node {node} needs an upgrade for {feature}"));
    if member.predates_catalog() {
        return Err(outdated());
    }

    match state.services()?.rooms.call_node(node, NodeCall::Settings).await {
        Ok(NodeAnswer::Settings(settings)) if settings.contains_key(PRIVATE_SETTING) => Ok(()),
        Ok(_) => Err(outdated()),
        Err(error) => Err(Unavailable::new(format!("node {node} has not confirmed its version: {error}")).into()),
    }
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
