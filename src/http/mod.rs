//! HTTP of a node: the table of all routes.

mod access;
pub(crate) mod admin;
mod agents;
mod assets;
mod attachments;
mod backlog;
mod bigbluebutton;
mod client_address;
pub mod clock;
mod cookies;
mod development;
mod door;
mod dot_names;
mod download;
mod egress;
mod egress_facts;
mod embedded;
mod encoding;
mod exposed;
mod files;
mod foreign_pages;
mod http2;
mod ingress_state;
mod json_body;
mod link_signer;
pub(crate) mod listen;
mod login_attempts;
mod logins;
pub(crate) mod meetings;
mod monitoring;
mod other_nodes;
mod passwords;
mod pasted_links;
mod plain_http;
mod proxy_protocol;
mod public_name;
mod recording_access;
mod recording_link;
pub(crate) mod redirect;
mod refusal;
mod request_body;
mod response;
pub(crate) mod rtc;
mod start_wait;
mod state;
mod transcript_files;
mod transcripts;
mod twirp;
mod watch;
mod whip;

#[cfg(test)]
mod tests;

pub use admin::{api as admin_api, openapi};
pub use state::HttpState;

use axum::Extension;
use axum::Router;
use axum::middleware::{from_fn_with_state, map_request_with_state};
use axum::routing::{any, get, post};
use rtc::PeerMode;
use std::sync::Arc;

/// Routes of the HTTP port.
pub fn router(state: Arc<HttpState>) -> Router {
    let pages = Router::new()
        .route("/admin", get(assets::admin))
        .route("/admin/", get(assets::admin))
        .route("/admin/{*path}", get(assets::admin))
        .layer(axum::middleware::map_response(admin::protected));

    let mut router = Router::new()
        .route("/", get(monitoring::health).layer(axum::middleware::from_fn(response::open_to_pages)))
        .route("/live", get(monitoring::live))
        .route("/livez", get(monitoring::live))
        .route("/ready", get(monitoring::ready))
        .route("/readyz", get(monitoring::ready))
        .route("/debug/rooms", get(monitoring::rooms))
        .merge(admin::router())
        .merge(egress::router())
        .merge(watch::router())
        .merge(transcript_files::router())
        .merge(attachments::router())
        .merge(whip::router())
        .merge(files::router())
        .route("/meet", get(assets::meet))
        .route("/meet/", get(assets::meet))
        .merge(meetings::router())
        .merge(bigbluebutton::router())
        .merge(other_nodes::router())
        .merge(pages)
        .route("/assets/{*path}", get(assets::file));

    // Clients whose URL ends with a slash send `//rtc`.
    for start in ["", "/"] {
        for (path, mode) in [("rtc", PeerMode::DualPeer), ("rtc/v1", PeerMode::SinglePeer)] {
            router = router
                .route(&format!("{start}/{path}"), any(rtc::open).layer(Extension(mode)))
                .route(&format!("{start}/{path}/validate"), any(rtc::validate).layer(Extension(mode)));
        }
        router = router.route(&format!("{start}/agent"), any(agents::connect)).merge(twirp::router(start));
    }

    if !state.integrations.jitsi.is_empty() {
        router = router.merge(meetings::jitsi::router());
    }

    if state.development {
        let shortcuts = Router::new()
            .route("/metrics", get(monitoring::metrics))
            .route("/meet/token", get(development::token_by_query).post(development::token_by_body))
            .route_layer(map_request_with_state(Arc::clone(&state), development::require_development_key));
        router = router.merge(shortcuts);
    }

    if state.test_switches {
        router = router
            .route("/debug/impair", post(development::impair))
            .route("/debug/crash", post(development::crash))
            .route("/debug/move", post(development::relocate));
    }

    router = router
        .layer(map_request_with_state(Arc::clone(&state), meetings::login::await_ended_logins))
        .layer(from_fn_with_state(Arc::clone(&state), plain_http::guard))
        .layer(from_fn_with_state(Arc::clone(&state), foreign_pages::guard));
    let replace_proxy = map_request_with_state(Arc::clone(&state), client_address::replace_proxy);
    let clean_links = from_fn_with_state(Arc::clone(&state), pasted_links::redirect);
    let prefix = state.path_prefix.clone();
    if prefix.is_empty() {
        return router.layer(replace_proxy).layer(clean_links).with_state(state);
    }

    // `nest` leaves out the slash after the prefix.
    router = router.route(&format!("{prefix}/"), get(monitoring::health));
    let router = router.layer(replace_proxy).with_state(state);

    // A proxy may leave the prefix in the path, or remove it.
    Router::new().nest(&prefix, router.clone()).merge(router).layer(clean_links)
}

/// Routes of the metrics port.
pub fn metrics_router(state: Arc<HttpState>) -> Router {
    Router::new().route("/metrics", get(monitoring::metrics)).with_state(state)
}
