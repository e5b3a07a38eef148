//! The section `transcription`: the OpenAI-compatible endpoint that turns speech into text.

use super::duration;
use super::error::ConfigError;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use starling_egress::TranscriptionConfig;
use starling_meeting::is_language;
use starling_protocol::keys::Secret;
use std::time::Duration;

/// The section `transcription`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Transcription {
    /// The URL before `/audio/transcriptions`, for Azure followed by `?api-version=…`; empty = no sound leaves the cluster.
    pub url: String,
    /// Bearer token, or Azure's `api-key`; empty = none.
    pub api_key: Secret,
    /// Name of the model.
    pub model: String,
    /// The spoken language unless a host chooses one; empty = the endpoint detects it. whisper.cpp needs `auto` for that.
    pub language: String,
    /// Requests of one node at a time.
    pub requests_max: u16,
    /// Time for one piece of speech, with all retries.
    #[serde(with = "duration")]
    pub timeout: Duration,
}

impl Default for Transcription {
    fn default() -> Self {
        Self {
            url: String::new(),
            api_key: Secret::default(),
            model: "whisper-1".into(),
            language: String::new(),
            requests_max: 4,
            timeout: Duration::from_secs(120),
        }
    }
}

impl Transcription {
    /// `None` without a valid URL.
    #[must_use]
    pub fn endpoint(&self) -> Option<TranscriptionConfig> {
        let Self { url, api_key, model, language, requests_max, timeout } = self.clone();
        // URLs are shown with the configuration, so they must have no place for a key.
        let (base, version) = url.split_once("?api-version=").unwrap_or((&url, ""));
        let is_version = version.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if base.contains(['@', '?', '#']) || !base.contains("://") || !is_version {
            return None;
        }

        let base = base.trim_end_matches('/').trim_end_matches("/audio/transcriptions");
        let mut url = Url::parse(&format!("{base}/audio/transcriptions")).ok()?;
        if !matches!(url.scheme(), "http" | "https") {
            return None;
        }
        if !version.is_empty() {
            url.query_pairs_mut().append_pair("api-version", version);
        }

        Some(TranscriptionConfig { url, api_key, model, language, requests_max: requests_max.into(), timeout })
    }

    pub(super) fn add_errors(&self, errors: &mut Vec<ConfigError>) {
        let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
        let has_url = self.url.is_empty() || self.endpoint().is_some();
        let has_language = is_language(&self.language) || self.language == "auto";
        let checks = [
            (
                "transcription.url",
                has_url,
                "an http or https URL without credentials, and with no query but api-version",
            ),
            ("transcription.api_key", is_word(self.api_key.reveal()), "ASCII without spaces"),
            ("transcription.model", is_word(&self.model) && !self.model.is_empty(), "the name of a model"),
            ("transcription.language", has_language, "a code such as \"en\", \"auto\", or empty"),
            ("transcription.requests_max", self.requests_max > 0, "at least 1"),
            ("transcription.timeout", (1..=3_600).contains(&self.timeout.as_secs()), "from 1s to 1h"),
        ];
        let wrong = checks.into_iter().filter(|(_, is_valid, _)| !is_valid);

        errors.extend(wrong.map(|(name, _, bounds)| ConfigError::Bounds { name, value: "invalid".into(), bounds }));
    }
}
