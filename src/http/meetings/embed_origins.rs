//! Which sites may show the meeting page in a frame, and control it.

use crate::config::Config;
use axum::http::{HeaderValue, header};
use axum::response::Response;

/// Sites of a developer's machine.
const LOOPBACK: [&str; 4] = ["http://localhost:*", "http://127.0.0.1:*", "https://localhost:*", "https://127.0.0.1:*"];
/// Place in the meeting page for the origins, which the page compares with the sender of each command.
const EMPTY_META: &str = "<meta name=\"embed-origins\" content=\"\"";

/// Sites that may control the meeting page in a frame. With `meetings.embed_origins`, browsers show it in frames of these sites only;
/// without the setting, in those of any site.
#[derive(Debug)]
pub(crate) struct EmbedOrigins {
    /// `content` of the page's element, with spaces between the origins.
    list: String,
    /// Value of `Content-Security-Policy`.
    policy: Option<HeaderValue>,
}

impl EmbedOrigins {
    pub(super) fn new(config: &Config) -> Self {
        let mut origins: Vec<&str> = config.meetings.embed_origins.iter().map(String::as_str).collect();
        if config.is_open_to_all() {
            origins.extend(LOOPBACK);
        }

        let list = origins.join(" ");

        // The configuration accepts only characters that are valid in a header.
        let policy = (!config.meetings.embed_origins.is_empty()).then(|| {
            HeaderValue::from_str(&format!("frame-ancestors 'self' {list}"))
                .unwrap_or_else(|_| HeaderValue::from_static("frame-ancestors 'self'"))
        });
        Self { list, policy }
    }

    /// The page with the origins.
    pub(crate) fn insert(&self, html: &str) -> String {
        html.replacen(EMPTY_META, &format!("<meta name=\"embed-origins\" content=\"{}\"", self.list), 1)
    }

    /// Has browsers refuse to show the page in frames of other sites, if the operator has chosen some.
    pub(crate) fn protect(&self, response: &mut Response) {
        if let Some(policy) = &self.policy {
            response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy.clone());
        }
    }
}
