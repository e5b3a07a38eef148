//! The offboarding of a user, which ends the logins and gives the meetings to somebody else, and its reversal.

use super::answer::{Answer, COMMON, answer};
use super::body::Empty;
use super::change_request::ChangeRequest;
use crate::http::meetings::presence::{demote_link_hosts, visits_of};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use serde::{Deserialize, Serialize};
use starling_access::{Alias, email_name};
use starling_audit::AuditAction;
use starling_protocol::RoomName;
use starling_runtime::journal::EventFacts;
use starling_stored_meetings::{StoredMeeting, StoredMeetings};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// Length of a user's name, bytes. OpenID Connect allows ids of 255.
const NAME_BYTES_MAX: usize = 270;

/// Request to offboard a user.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct OffboardingRequest {
    /// The user who gets the meetings, in the same forms as in the path. Needed if there are any.
    to: Option<String>,
    /// The user's address at the provider, by which owners may have named the user as a co-owner.
    email: Option<String>,
    /// Accept `openid:ID` for an account that no stored meeting names.
    force: bool,
    /// Only list what would change.
    dry_run: bool,
}

/// The result of an offboarding.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Offboarding {
    /// The account whose logins have ended, such as `password:ada`.
    pub account: String,
    /// The account that has received the meetings.
    pub to: Option<String>,
    /// Rooms of the meetings that have changed their owner.
    pub transferred: Vec<String>,
    /// Rooms of the meetings of which the user is no longer a co-owner.
    pub co_owner_removed: Vec<String>,
    /// Running rooms from which the user was removed.
    pub disconnected: BTreeSet<String>,
    /// The access that the user still has or may have, each with the remedy.
    pub remaining: Vec<String>,
}

/// Ends the logins of a user on all nodes and refuses new ones, gives the user's meetings to another one, and removes the user from
/// running meetings and as a co-owner.
#[utoipa::path(post, path = "/users/{user}/offboard", tag = "act", request_body = OffboardingRequest,
    params(("user" = String, Path, description = "A name in meetings.users or admin.users, password:NAME, or openid:ID")),
    responses((status = 200, body = Offboarding), (status = "default", description = COMMON)))]
pub(super) async fn offboard(change: ChangeRequest<OffboardingRequest>) -> Answer {
    let state = &*change.state;
    let request = &change.body;
    let stored = state.stored_meetings().await?;
    let account = find_account(state, stored, &change.target, request.force)?;

    let to = request.to.as_deref().map(|name| find_successor(state, stored, name, request.force)).transpose()?;
    if to.as_ref() == Some(&account) {
        return Err(Refusal::Body(format!("to must be another user than {account}")));
    }

    let transferred = rooms_where(stored, |meeting| meeting.owner() == Some(&account));
    if to.is_none() && !transferred.is_empty() {
        return Err(Refusal::Body(format!(
            "{account} owns {} meetings: name their new owner with `to` (--to)",
            transferred.len()
        )));
    }
    if let Some(email) = &request.email
        && !email.contains('@')
    {
        return Err(Refusal::Body("email must be an email address".into()));
    }

    let names: BTreeSet<String> =
        request.email.as_deref().map(email_name).into_iter().chain([account.clone()]).collect();
    let co_owner_removed = rooms_where(stored, |meeting| !meeting.co_owners().is_disjoint(&names));

    if !request.dry_run {
        // The logins end first, so that the user cannot create further meetings or join again.
        state.end_logins(&account).await?;
        stored.offboard(&account, &names, to.as_deref()).await;
        stored.store().await?;

        change.record("offboard user", EventFacts::default());
        for room in &transferred {
            let event = change.event(AuditAction::OwnersChanged).detail("new owner");
            state.audit(event.room(room).object(to.as_deref().unwrap_or_default()));
        }

        for room in &co_owner_removed {
            let event = change.event(AuditAction::OwnersChanged).detail("co-owner removed");
            state.audit(event.room(room).object(&account));
        }
    }

    let mut remaining = remaining_access(&account, request);
    let disconnected = disconnect(state, &account, request.dry_run, &mut remaining).await;
    if !request.dry_run {
        if let Err(error) = demote_link_hosts(state, |_| true).await {
            remaining.push(format!("hosts who have entered by the user's links ({error}): repeat the request"));
        }

        for room in &disconnected {
            state.audit(change.event(AuditAction::Removed).detail("offboarded").room(room).object(&account));
        }
    }

    answer(Offboarding {
        account,
        to,
        transferred: transferred.into_iter().map(String::from).collect(),
        co_owner_removed: co_owner_removed.into_iter().map(String::from).collect(),
        disconnected,
        remaining,
    })
}

/// The result of a readmission.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Readmission {
    /// The account that can log in again.
    pub account: String,
}

/// Lets an offboarded user log in again. The user's meetings stay with their new owner.
#[utoipa::path(post, path = "/users/{user}/readmit", tag = "act",
    params(("user" = String, Path, description = "A name in meetings.users or admin.users, password:NAME, or openid:ID")),
    responses((status = 200, body = Readmission), (status = "default", description = COMMON)))]
pub(super) async fn readmit(change: ChangeRequest<Empty>) -> Answer {
    let state = &*change.state;
    let name = &change.target;
    state.logins().await?;

    let mut accounts = accounts_named(name);
    accounts.retain(|account| state.is_offboarded(Alias::of(account)));
    let account = match accounts.as_slice() {
        [account] => account.clone(),
        [] => return Err(Refusal::Unknown("offboarded user")),
        _ => return Err(ambiguous(name, &accounts)),
    };

    state.readmit(&account).await?;
    change.record("readmit user", EventFacts::default());
    answer(Readmission { account })
}

/// The accounts that a name can stand for.
fn accounts_named(name: &str) -> Vec<String> {
    match name.split_once(':') {
        Some(("password" | "openid", id)) if !id.is_empty() => vec![name.to_owned()],
        _ => vec![format!("password:{name}"), format!("openid:{name}")],
    }
}

fn ambiguous(name: &str, accounts: &[String]) -> Refusal {
    Refusal::Body(format!("{name:?} is ambiguous: write {}", accounts.join(" or ")))
}

fn rooms_where(stored: &StoredMeetings, is_wanted: impl Fn(&StoredMeeting) -> bool) -> Vec<RoomName> {
    stored.page("", usize::MAX, is_wanted).into_iter().map(|meeting| meeting.room).collect()
}

/// The account with this name. Nodes have no list of the provider's users, so they know only those that a meeting names.
fn find_account(state: &HttpState, stored: &StoredMeetings, name: &str, is_forced: bool) -> Result<String, Refusal> {
    if name.len() > NAME_BYTES_MAX {
        return Err(Refusal::Body(format!("a user's name has {} bytes, but may have {NAME_BYTES_MAX}", name.len())));
    }

    let mut candidates = accounts_named(name);
    let is_vouched_for = is_forced && candidates.len() == 1 && name.starts_with("openid:");
    candidates.retain(|account| is_vouched_for || is_configured(state, account) || stored.names(account));

    match candidates.as_slice() {
        [account] => Ok(account.clone()),
        [] => Err(Refusal::Body(format!(
            "no such user: neither the configuration nor a stored meeting has {name:?}; an account at the provider without meetings \
             needs the form openid:ID, and force"
        ))),
        _ => Err(ambiguous(name, &candidates)),
    }
}

/// The account with this name, if it can log in to the meeting page.
fn find_successor(state: &HttpState, stored: &StoredMeetings, name: &str, is_forced: bool) -> Result<String, Refusal> {
    let account = find_account(state, stored, name, is_forced)?;
    let config = &state.meetings.config;
    let can_log_in = match account.strip_prefix("password:") {
        Some(name) => state.meetings.has_user(name),
        None => !config.openid.issuer.is_empty(),
    };
    if !can_log_in || state.is_offboarded(Alias::of(&account)) {
        return Err(Refusal::Body(format!("to is {account}, who cannot log in to the meeting page")));
    }

    Ok(account)
}

/// Whether `meetings.users` or `admin.users` has the user of this account.
fn is_configured(state: &HttpState, account: &str) -> bool {
    let Some(name) = account.strip_prefix("password:") else { return false };
    state.meetings.has_user(name) || state.admin.config.get().users.iter().any(|user| user.name == name)
}

fn remaining_access(account: &str, request: &OffboardingRequest) -> Vec<String> {
    let mut remaining = vec![
        "guest links and PINs that the user has: `starling meeting withdraw ROOM` ends them".to_owned(),
        "stream keys that the user has seen: a host replaces them with *Reset key*".to_owned(),
    ];
    if account.starts_with("openid:") && request.email.is_none() {
        remaining.push("meetings that name the user as a co-owner by address: repeat with the email address".into());
    }
    remaining
}

/// Removes the user's devices from all running rooms, and returns these rooms. Failures go to `remaining`.
async fn disconnect(
    state: &HttpState,
    account: &str,
    is_dry_run: bool,
    remaining: &mut Vec<String>,
) -> BTreeSet<String> {
    let mut rooms = BTreeSet::new();
    let visits = match visits_of(state, account, |_| true).await {
        Ok(visits) => visits,
        Err(error) => {
            remaining.push(format!("running meetings, which could not be searched ({error}): repeat the request"));
            return rooms;
        }
    };

    for visit in visits {
        let removal = if is_dry_run { Ok(()) } else { visit.end(state).await };
        match removal {
            Ok(()) if visit.is_connected() => drop(rooms.insert(visit.room.into())),
            Ok(()) => {}
            Err(error) => remaining.push(format!("the running meeting {} ({error}): repeat the request", visit.room)),
        }
    }

    rooms
}
