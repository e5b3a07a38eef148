//! Past meetings: one page for each time that a stored meeting took place, which its owner can share or delete.

pub(super) mod bodies;
pub(super) mod deletion;
mod page;
pub(super) mod sessions;
mod sharing;

use crate::http::assets;
use crate::http::state::HttpState;
use axum::Router;
use axum::routing::{delete, get, post};
use std::sync::Arc;

pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/p/{room}/{id}", get(assets::past))
        .route("/p/{room}/{id}/{link}", get(assets::past))
        .route("/meet/past", get(page::list))
        .route("/meet/past/{room}/{id}", get(page::read).delete(deletion::delete_session))
        .route("/meet/past/{room}/{id}/files/{file}", get(page::download))
        .route("/meet/past/{room}/{id}/link", post(sharing::share).delete(sharing::unshare))
        .route("/meet/recordings/{id}", delete(deletion::delete_recording))
}
