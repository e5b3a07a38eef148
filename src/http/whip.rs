//! WHIP and WHEP: an offer comes in a POST, and the answer names the session's resource, which a DELETE at any node ends.

use super::door::{self, Permitted, PublishByWhip, WatchByWhep};
use super::refusal::Refusal;
use super::response::{open_to_pages, text};
use super::rtc::{PeerMode, checked_join};
use super::state::HttpState;
use axum::Router;
use axum::extract::{ConnectInfo, DefaultBodyLimit, Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::middleware::{from_fn, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, delete, post};
use starling_ingress::{Answer, Ingress, IngressError};
use starling_protocol::ParticipantIdentity;
use starling_protocol::token::Claims;
use std::net::SocketAddr;
use std::sync::Arc;

/// Largest offer. That of a browser has about 10 kB.
const OFFER_BYTES_MAX: usize = 256 << 10;

pub(super) fn router() -> Router<Arc<HttpState>> {
    let empty = || async { StatusCode::NO_CONTENT };
    let open = |route: MethodRouter<Arc<HttpState>>| route.options(empty).get(empty);
    Router::new()
        .route("/whip", open(post(with_key)))
        .route("/whip/", open(post(with_key)))
        .route("/whip/{key}", open(post(with_key)))
        .route("/whip/v1", open(post(with_token)))
        .route("/whip/v1/{resource}", delete(stop).patch(trickle).get(session).options(empty))
        .route("/whep", open(post(watch)))
        .route("/whep/{participant}", open(post(watch)))
        .layer(DefaultBodyLimit::max(OFFER_BYTES_MAX))
        .layer(map_response(expose))
        .layer(from_fn(open_to_pages))
}

async fn expose(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST, PATCH, DELETE, GET, OPTIONS"));
    headers
        .insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("Location, Link, ETag, Retry-After"));
    headers.insert("accept-post", HeaderValue::from_static("application/sdp"));
    response
}

/// `POST /whip` with the stream key as the bearer token, or `POST /whip/{key}`.
async fn with_key(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    key: Option<Path<String>>,
    headers: HeaderMap,
    offer: String,
) -> Result<Response, Response> {
    let bearer = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split(' ').next_back());
    let key = key.map_or_else(|| bearer.unwrap_or_default().to_owned(), |key| key.0);
    let service = service(&state, &headers).await?;
    // A sender that hangs up meanwhile must not leave the ingress without an end.
    let answer = tokio::spawn(async move { service.whip_with_key(key.trim(), &offer, remote).await }).await;
    Ok(created(&state, &headers, answer.map_err(|_| Refusal::ShuttingDown.response())?))
}

/// `POST /whip/v1` with an access token.
async fn with_token(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    Permitted { caller, .. }: Permitted<PublishByWhip>,
    uri: Uri,
    headers: HeaderMap,
    offer: String,
) -> Result<Response, Response> {
    let claims = admitted(&state, caller.claims, remote, &uri, &headers).await.map_err(|refusal| refusal.response())?;
    Ok(created(&state, &headers, service(&state, &headers).await?.whip(claims, &offer, remote).await))
}

/// `POST /whep` or `/whep/{participant}` with an access token.
async fn watch(
    State(state): State<Arc<HttpState>>,
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    participant: Option<Path<String>>,
    Permitted { caller, .. }: Permitted<WatchByWhep>,
    uri: Uri,
    headers: HeaderMap,
    offer: String,
) -> Result<Response, Response> {
    let claims = admitted(&state, caller.claims, remote, &uri, &headers).await.map_err(|refusal| refusal.response())?;
    let identity = participant.map(|path| path.0).unwrap_or_default();
    Ok(created(
        &state,
        &headers,
        service(&state, &headers).await?.whep(claims, ParticipantIdentity::from_ref(&identity), &offer, remote).await,
    ))
}

/// Ends a WHIP or WHEP session.
async fn stop(State(state): State<Arc<HttpState>>, Path(resource): Path<String>) -> Response {
    match async { Ok(state.ingress.service()?.stop(&resource).await?) }.await {
        Ok(true) => text(StatusCode::OK, ""),
        Ok(false) => Refusal::Unknown("session").response(),
        Err(error) => refused(error),
    }
}

/// `GET /whip/v1/{resource}`: no content while the session exists (RFC 9725, section 4.1).
async fn session(State(state): State<Arc<HttpState>>, Path(resource): Path<String>) -> Result<StatusCode, Response> {
    let service = state.ingress.service().map_err(refused)?;
    let exists = service.has_session(&resource).await.map_err(|error| refused(error.into()))?;
    if exists { Ok(StatusCode::NO_CONTENT) } else { Err(Refusal::Unknown("session").response()) }
}

/// Accepts trickled candidates.
/// A client's candidates are not needed, because its ICE checks show its addresses.
async fn trickle(
    state: State<Arc<HttpState>>,
    resource: Path<String>,
    headers: HeaderMap,
) -> Result<StatusCode, Response> {
    let found = session(state, resource).await?;
    if headers.get(header::IF_MATCH).is_some_and(|tag| tag == "*" || tag == "\"*\"") {
        return Err(text(StatusCode::UNPROCESSABLE_ENTITY, "an ICE restart is not supported: start a new session"));
    }
    Ok(found)
}

/// The claims with the settings of their meeting, as for a join over a WebSocket.
async fn admitted(
    state: &HttpState,
    claims: Claims,
    remote: SocketAddr,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<Claims, Refusal> {
    let mut join = checked_join(PeerMode::DualPeer, claims, uri, headers, remote, &state.limits.get())?;
    // These protocols have no resumes, which would skip some of the meeting's rules.
    join.parameters.reconnect = false;
    door::joins::admit(state, &mut join).await?;
    Ok(join.claims)
}

async fn service(state: &HttpState, headers: &HeaderMap) -> Result<Arc<Ingress>, Response> {
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next());
    if !content_type.is_some_and(|name| name.trim().eq_ignore_ascii_case("application/sdp")) {
        return Err(text(StatusCode::UNSUPPORTED_MEDIA_TYPE, "content-type must be application/sdp"));
    }
    state.services_after_start().await.map_err(|refusal| refusal.response())?;
    state.ingress.service().cloned().map_err(refused)
}

fn created(state: &HttpState, headers: &HeaderMap, answer: Result<Answer, IngressError>) -> Response {
    let Answer { sdp, resource, ice_servers } = match answer {
        Ok(answer) => answer,
        Err(error) => return refused(error),
    };

    // ffmpeg cannot resolve a relative location.
    let location = format!("{}/whip/v1/{resource}", super::access::page_url(state, headers));
    let fields = [
        (header::CONTENT_TYPE, "application/sdp".to_owned()),
        (header::LOCATION, location),
        (header::ETAG, format!("\"{resource}\"")),
    ];

    let mut response = (StatusCode::CREATED, fields, sdp).into_response();
    for (server, url) in ice_servers.iter().flat_map(|server| server.urls.iter().map(move |url| (server, url))) {
        let login = format!(
            "; username={:?}; credential={:?}; credential-type=\"password\"",
            server.username, server.credential
        );
        let link = format!("<{url}>; rel=\"ice-server\"{}", if server.username.is_empty() { "" } else { &login });
        if let Ok(link) = HeaderValue::try_from(link) {
            response.headers_mut().append(header::LINK, link);
        }
    }

    response
}

fn refused(error: IngressError) -> Response {
    let status = match error {
        IngressError::Join(error) => return Refusal::from(error).response(),
        IngressError::Unavailable(error) => return Refusal::from(error).response(),
        IngressError::Invalid(_) => StatusCode::BAD_REQUEST,
        IngressError::Unknown | IngressError::Key => StatusCode::UNAUTHORIZED,
        IngressError::NotReady(_) => {
            return ([(header::RETRY_AFTER, "2")], text(StatusCode::CONFLICT, error.to_string())).into_response();
        }
        IngressError::TooMany { .. } => StatusCode::TOO_MANY_REQUESTS,
    };
    text(status, error.to_string())
}
