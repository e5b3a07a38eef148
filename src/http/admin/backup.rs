//! Backup and restore.

use super::answer::{Answer, COMMON, answer};
use super::authentication::{Administrator, Operator};
use crate::backup::export::export;
use crate::backup::import::{Restored, import};
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::body::Body;
use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, TryStreamExt};
use starling_audit::{AuditAction, AuditEvent, admin_actor};
use starling_objects::PutError;
use starling_runtime::journal::{EventFacts, EventKind};
use starling_tables::ExportedTable;
use std::net::SocketAddr;
use std::sync::Arc;

const TAR: &str = "application/x-tar";

/// One archive with all stored meetings, withdrawn links, ended logins, ingresses, SIP trunks and rules, recordings, chat files, reports and the audit trail. Only for operators.
#[utoipa::path(get, path = "/backup", tag = "act",
    responses((status = 200, description = "A tar archive, whose last file names what it lacks"), (status = "default", description = COMMON)))]
pub(super) async fn backup(
    Operator(who): Operator,
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
) -> Result<Response, Refusal> {
    let keys = state.keys.get().iter().map(|(key, _)| key.to_owned()).collect();
    let archive = export(state.rooms()?.clone(), &tables(&state).await?, keys).await?;
    record(&state, who, remote, "backup")?;
    Ok(([(header::CONTENT_TYPE, TAR)], Body::from_stream(archive)).into_response())
}

/// Merges a backup into the cluster. The body is the archive, with the type `application/x-tar`.
#[utoipa::path(post, path = "/restore", tag = "act", request_body(content = String, content_type = "application/x-tar"),
    responses((status = 200, body = Restored), (status = "default", description = COMMON)))]
pub(super) async fn restore(
    Operator(who): Operator,
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Body,
) -> Answer {
    // A form of another site cannot send this type.
    if headers.get(header::CONTENT_TYPE).is_none_or(|it| it != TAR) {
        return Err(Refusal::Body(format!("content-type must be {TAR}")));
    }

    let input = body.into_data_stream().map_err(std::io::Error::other).boxed();
    match import(state.rooms()?.objects(), state.eraser()?, &tables(&state).await?, &state.keys.get(), input).await {
        Ok(restored) => record(&state, who, remote, "restore").and_then(|()| answer(restored)),
        Err(PutError::Body(error)) => Err(Refusal::Body(error.to_string())),
        Err(PutError::Storage(error)) => Err(error.into()),
    }
}

async fn tables(state: &HttpState) -> Result<[&dyn ExportedTable; 7], Refusal> {
    let ingress = state.ingress.service().map_err(|_| Refusal::Starting)?;
    let applications = state.bigbluebutton.get().ok_or(Refusal::Starting)?;
    Ok([
        state.rooms()?.revocations().table(),
        state.stored_meetings().await?.table(),
        state.logins().await?.table(),
        ingress.table(),
        applications.table(),
        state.telephone()?.routing().table(),
        state.audit_trail.table().await?,
    ])
}

fn record(state: &HttpState, who: Administrator, remote: SocketAddr, action: &str) -> Result<(), Refusal> {
    tracing::info!(who = who.name, action, "operator action accepted");
    state.audit(
        AuditEvent::new(admin_actor(&who.name), AuditAction::OperatorChange).detail(action).address(remote.ip()),
    );
    let facts = EventFacts { who: Some(who.name), action: Some(action.into()), ..EventFacts::default() };
    state.services().map(|services| services.rooms.journal().record(EventKind::Ordered, facts))
}
