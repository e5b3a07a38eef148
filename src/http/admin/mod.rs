//! `/admin/api/v1`: the API of the admin page and of the command line. Every node answers for the whole cluster. One
//! list defines both the routes and their OpenAPI document.

mod answer;
pub mod api;
mod audit;
mod authentication;
mod backup;
mod body;
mod change_request;
mod changes;
mod consistency;
mod erasure;
mod imports;
pub(crate) mod live;
mod live_feed;
mod live_health;
mod login;
mod meetings;
mod object_search;
mod objects;
mod offboarding;
mod person_name;
mod person_search;
mod queries;
mod rebalance;
mod room_search;
pub(super) mod state;
mod stream;
mod telephone;
pub(super) mod titles;
mod whole_room;

use crate::http::clock;
use crate::http::refusal::Refusal;
use crate::http::response::{json, text};
use crate::http::state::HttpState;
use answer::COMMON;
use authentication::Monitor;
use axum::Router;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::{from_fn, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use serde_json::Value;
use starling_access::AdminAction;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use utoipa::OpenApi;
use utoipa::openapi::security::{
    ApiKey, ApiKeyValue, HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme,
};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

#[derive(OpenApi)]
#[openapi(info(
    title = "Starling administration",
    description = "API for the cluster and its rooms; every node gives the same answers. Bearer tokens are signed with an API key and have the claim `admin`: `monitor`, `viewer` or `operator`."
))]
struct Document;

/// OpenAPI document of the admin API, as JSON.
#[must_use]
pub fn openapi() -> Value {
    serde_json::to_value(api().into_openapi()).unwrap_or_default()
}

fn api() -> OpenApiRouter<Arc<HttpState>> {
    let mut described = Document::openapi();
    let components = described.components.get_or_insert_default();
    let bearer = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).bearer_format("JWT").build();
    components.add_security_scheme("token", SecurityScheme::Http(bearer));
    components.add_security_scheme(
        "login",
        SecurityScheme::ApiKey(ApiKey::Cookie(ApiKeyValue::new(authentication::COOKIE.name))),
    );

    let none: [String; 0] = [];
    described.security =
        Some(vec![SecurityRequirement::new("token", none.clone()), SecurityRequirement::new("login", none)]);

    let routes = OpenApiRouter::new()
        .routes(routes!(login::who_am_i, login::log_in, login::log_out))
        .routes(routes!(queries::cluster))
        .routes(routes!(queries::scaling))
        .routes(routes!(queries::rooms))
        .routes(routes!(queries::room))
        .routes(routes!(queries::quality))
        .routes(routes!(queries::trunks))
        .routes(routes!(telephone::telephone))
        .routes(routes!(queries::events))
        .routes(routes!(audit::audit))
        .routes(routes!(objects::recordings))
        .routes(routes!(objects::reports))
        .routes(routes!(objects::report))
        .routes(routes!(objects::connections))
        .routes(routes!(objects::delete_report))
        .routes(routes!(objects::files))
        .routes(routes!(objects::delete_file))
        .routes(routes!(erasure::erase_meeting))
        .routes(routes!(erasure::erase_person))
        .routes(routes!(backup::backup))
        .routes(routes!(backup::restore))
        .routes(routes!(imports::check))
        .routes(routes!(imports::import))
        .routes(routes!(consistency::storage))
        .routes(routes!(consistency::settings))
        .routes(routes!(meetings::meetings))
        .routes(routes!(meetings::delete_meeting))
        .routes(routes!(offboarding::offboard))
        .routes(routes!(offboarding::readmit))
        .routes(routes!(changes::record))
        .routes(routes!(stream::stream))
        .routes(routes!(stream::link))
        .routes(routes!(changes::stop_recording))
        .routes(routes!(changes::pause_recording))
        .routes(routes!(changes::resume_recording))
        .routes(routes!(changes::retry_recording))
        .routes(routes!(changes::transcribe_recording))
        .routes(routes!(changes::delete_recording))
        .routes(routes!(queries::actors))
        .routes(routes!(queries::actor))
        .routes(routes!(queries::load))
        .routes(routes!(queries::preview))
        .routes(routes!(live::live))
        .routes(routes!(queries::progress, changes::drain))
        .routes(routes!(changes::undrain))
        .routes(routes!(changes::cordon))
        .routes(routes!(changes::uncordon))
        .routes(routes!(changes::roles))
        .routes(routes!(changes::forget))
        .routes(routes!(changes::move_room))
        .routes(routes!(rebalance::preview_rebalance, rebalance::rebalance))
        .routes(routes!(changes::close_room))
        .routes(routes!(changes::remove_participant))
        .routes(routes!(document));
    OpenApiRouter::with_openapi(described).nest("/admin/api/v1", routes)
}

/// This OpenAPI document.
#[utoipa::path(get, path = "/openapi.json", tag = "look",
    responses((status = 200, description = "An OpenAPI 3.1 document"), (status = "default", description = COMMON)))]
async fn document(_: Monitor) -> Response {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(openapi);
    json(StatusCode::OK, &DOCUMENT)
}

/// Routes of the admin API.
pub(super) fn router() -> Router<Arc<HttpState>> {
    let (routes, _) = api().split_for_parts();
    routes.route("/admin/api/{*path}", any(unknown)).layer(from_fn(preflight)).layer(map_response(open_to_other_nodes))
}

/// Unknown paths below `/admin/api`; without this route they would return the admin page.
async fn unknown() -> Response {
    text(StatusCode::NOT_FOUND, "no such part of the admin API")
}

/// Allows requests from pages of other nodes: a page whose node has died continues here with its ticket. Browsers send
/// no cookies with them, because no response allows credentials.
async fn preflight(request: axum::extract::Request, next: axum::middleware::Next) -> Response {
    if request.method() == Method::OPTIONS {
        let allowed = [
            (header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, POST, DELETE")),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static("authorization, content-type")),
            (header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("600")),
        ];
        return (StatusCode::NO_CONTENT, allowed).into_response();
    }
    next.run(request).await
}

async fn open_to_other_nodes(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Checks that a request comes from an administrator who may see content; returns the user's name.
///
/// # Errors
/// [`Refusal`], as the admin API returns it.
pub(super) fn may_look(state: &HttpState, remote: SocketAddr, headers: &HeaderMap) -> Result<String, Refusal> {
    let administrator = authentication::authenticate(state, Some(remote.ip()), headers, clock::now_s())?;
    administrator.role.check(AdminAction::ViewContent)?;
    Ok(administrator.name)
}

/// Checks that a request comes from an operator, as for the admin API; returns the user's name.
///
/// # Errors
/// [`Refusal`], as the admin API returns it.
pub(super) fn may_operate(state: &HttpState, remote: SocketAddr, headers: &HeaderMap) -> Result<String, Refusal> {
    let administrator = authentication::authenticate(state, Some(remote.ip()), headers, clock::now_s())?;
    administrator.role.check(AdminAction::Change)?;
    Ok(administrator.name)
}

/// Security headers of the admin page: only its own scripts, and no frames. It may connect to other nodes.
pub(super) async fn protected(mut response: Response) -> Response {
    const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; \
        connect-src 'self' http: https: ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    let headers = response.headers_mut();
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_FRAME_OPTIONS, "DENY"),
        (header::REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }

    response
}
