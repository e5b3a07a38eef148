//! The meeting page for people without a token from an application: their logins, links to meetings, the exchange of
//! both for a token, and the meetings that users own.

mod aliases;
mod attendance;
pub(super) mod authors;
pub(super) mod breakouts;
mod claim;
pub(super) mod co_owners;
mod confirmation;
mod connection_check;
pub(crate) mod dial_in;
mod embed;
mod embed_origins;
mod invitation;
pub(super) mod jitsi;
mod join;
pub(crate) mod languages;
mod link_check;
pub(super) mod links;
mod live_preview;
pub(super) mod login;
mod logo;
mod openid;
mod own_meetings;
mod own_recordings;
mod ownership;
mod page_files;
mod past;
pub(super) mod presence;
pub(super) mod refusal;
pub(super) mod removal;
mod retention;
mod room;
pub(super) mod running;
mod running_streams;
mod session;
mod settings;
pub(super) mod state;
mod telephone;
#[cfg(test)]
mod typescript;
mod user_audit;
mod users;
pub(super) mod watch_link;
mod webinar;

use super::assets;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::from_fn;
use axum::routing::{get, patch, post};
use std::sync::Arc;

/// Largest body of a request, bytes.
const BODY_BYTES_MAX: usize = 16 * 1024;

/// Routes of the meeting page. All nodes have them, also with `meetings.access: off`.
pub(super) fn router() -> Router<Arc<HttpState>> {
    // A page that continues at this node has another origin. Its cookies count for nothing here.
    let for_tokens = Router::new()
        .route("/meet/links", post(links::create).options(preflight))
        .route("/meet/links/withdraw", post(links::withdraw).options(preflight))
        .route("/meet/telephone", post(telephone::describe).options(preflight))
        .route("/meet/telephone/call", post(telephone::call).options(preflight))
        .route("/meet/meetings/{room}/stream", get(watch_link::stream))
        .route("/meet/meetings/{room}/stream/nodes", get(watch_link::nodes))
        .layer(from_fn(open_to_pages));

    Router::new()
        .merge(for_tokens)
        .merge(past::router())
        .route("/m/{room}", get(assets::meet))
        .route("/m/{room}/{link}", get(assets::meet))
        .route("/meet/check", get(assets::meet).post(connection_check::begin))
        .route("/meet/embed.js", get(embed::script))
        .route("/meet/embed.d.ts", get(embed::types))
        .route("/meet/join", post(join::join))
        .route("/meet/languages/{file}", get(page_files::texts))
        .route("/meet/live", post(live_preview::before_join))
        .route("/meet/login", get(openid::begin))
        .route("/meet/login/callback", get(openid::complete))
        .route("/meet/logo", get(logo::logo))
        .route("/meet/manifest.json", get(page_files::manifest))
        .route("/meet/exists", get(own_meetings::exists))
        .route("/meet/meetings", get(own_meetings::list).post(own_meetings::create))
        .route("/meet/meetings/{room}", patch(own_meetings::change).delete(own_meetings::delete))
        .route("/meet/meetings/{room}/attendance", get(attendance::list))
        .route("/meet/meetings/{room}/calendar.ics", get(invitation::calendar))
        .route("/meet/recordings", get(own_recordings::list))
        .route("/meet/recordings/{id}/transcribe", post(own_recordings::transcribe))
        .route("/meet/session", get(session::session).post(login::log_in).delete(login::log_out))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .merge(room::router())
}
