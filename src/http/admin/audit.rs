//! Search in the audit trail.
#![expect(missing_docs, reason = "a comment is a description in the OpenAPI document, which plain fields do without")]

use super::answer::{Answer, COMMON, answer};
use super::authentication::Viewer;
use super::object_search::{PAGE_DEFAULT, page_size};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::{Query, State};
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use starling_audit::{AuditAction, AuditEntry, AuditFilter};
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct AuditQuery {
    /// Only with this text in any field, in any case
    search: Option<String>,
    /// Only of exactly this actor; `ada` also finds `password:ada` and `admin:ada`
    actor: Option<String>,
    /// Only with this action
    #[param(inline)]
    action: Option<AuditAction>,
    /// Only of exactly this room and its breakout rooms
    room: Option<String>,
    /// Only from this time on, milliseconds since the epoch
    since_ms: Option<i64>,
    /// Only before this time
    before_ms: Option<i64>,
    /// `next` of the previous page
    after: Option<String>,
    /// Entries on a page: 100 by default, at most 1000
    limit: Option<usize>,
}

/// A page of the audit trail.
#[derive(Debug, Serialize, ToSchema)]
struct AuditBody {
    audit: Vec<AuditEntryBody>,
    /// `after` for the next page; null on the last one.
    next: Option<String>,
}

/// One event, or several equal ones. A text that does not apply is empty, and an erased one is `(erased)`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuditEntryBody {
    pub id: String,
    /// Time of the first event, milliseconds since the epoch.
    pub time_ms: i64,
    /// Time of the last event.
    pub last_ms: i64,
    /// Number of events.
    pub count: u64,
    /// One of the values of the parameter `action`.
    pub action: String,
    /// An account such as `password:ada`, `admin:NAME`, `key:KEY`, an identity, or the kind of a link.
    pub actor: String,
    pub room: String,
    /// The person, recording or node that the action concerned.
    pub object: String,
    pub detail: String,
    /// IP address of the client.
    pub address: String,
}

impl AuditEntryBody {
    fn of(entry: AuditEntry) -> Self {
        let AuditEntry { id, time_ms, last_ms, count, action, actor, room, object, detail, address } = entry;
        Self { id, time_ms, last_ms, count, action, actor, room, object, detail, address }
    }
}

/// The audit trail, the newest entries first: logins, roles, removals, links, operators' changes and the use of recordings.
#[utoipa::path(get, path = "/audit", tag = "look", params(AuditQuery),
    responses((status = 200, body = AuditBody), (status = "default", description = COMMON)))]
pub(super) async fn audit(_: Viewer, State(state): State<Arc<HttpState>>, uri: Uri) -> Answer {
    let Query(query) = Query::<AuditQuery>::try_from_uri(&uri).map_err(|error| Refusal::Query(error.body_text()))?;
    let limit = page_size(query.limit.unwrap_or(PAGE_DEFAULT))?;
    let after = query.after.filter(|after| !after.is_empty());
    if after.as_ref().is_some_and(|after| !after.bytes().all(|byte| byte.is_ascii_hexdigit())) {
        return Err(Refusal::Query("after must be the `next` of a page".into()));
    }

    let filter = AuditFilter {
        text: query.search.unwrap_or_default().trim().to_lowercase(),
        actor: query.actor,
        action: query.action.map(AuditAction::name),
        room: query.room,
        period: query.since_ms.unwrap_or(i64::MIN)..query.before_ms.unwrap_or(i64::MAX),
    };

    let found = state.audit_trail.search(&filter, after, limit + 1).await?;

    let next = (found.len() > limit).then(|| found[limit - 1].id.clone());
    answer(AuditBody { audit: found.into_iter().take(limit).map(AuditEntryBody::of).collect(), next })
}
