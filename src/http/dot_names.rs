//! Rooms and participants named `.` or `..`. Browsers and HTTP libraries remove such segments from a URL even when they are
//! percent-encoded, so clients write `$.` and `$..`. A name that begins with `$` is written with `%24`.

use axum::http::Uri;

/// Turns the protected segments of a path into the names.
pub(super) fn restore(uri: &mut Uri) {
    if uri.path().contains("/$.") && uri.path().contains("/admin/api/") {
        let path: Vec<_> =
            uri.path().split('/').map(|it| if matches!(it, "$." | "$..") { &it[1..] } else { it }).collect();
        if let Ok(restored) = format!("{}?{}", path.join("/"), uri.query().unwrap_or_default()).parse() {
            *uri = restored;
        }
    }
}
