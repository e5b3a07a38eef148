//! The co-owners in a request, and the check that all nodes honour them.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use futures_util::future::try_join_all;
use starling_access::{Directory, co_owner_names};
use starling_cluster::member::Member;
use starling_node::{NodeAnswer, NodeCall, Unavailable};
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
    let config = &state.meetings.config;
    let users = config.users.iter().map(|user| user.name.as_str()).collect();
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
