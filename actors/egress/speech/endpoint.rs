//! The client of an OpenAI-compatible endpoint for transcriptions. It logs neither URLs nor bodies: both may have the key.

use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{StatusCode, Url, redirect};
use starling_backoff::Backoff;
use starling_protocol::keys::Secret;
use starling_runtime::clock;
use starling_speech::{Failure, SAMPLES_PER_MS, request};
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

const RETRIES: Backoff = Backoff::from_millis(500, 15_000);
/// Longest answer. Some servers add the time of each word.
const ANSWER_BYTES_MAX: usize = 256 * 1024;

/// Settings of the endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TranscriptionConfig {
    /// The URL that ends with `/audio/transcriptions`.
    pub url: Url,
    /// Bearer token, or Azure's `api-key`; empty = none.
    pub api_key: Secret,
    /// Name of the model.
    pub model: String,
    /// The language unless a host chooses one; empty = the endpoint detects it.
    pub language: String,
    /// Requests of this node at a time.
    pub requests_max: usize,
    /// Time for one piece of speech, with all retries.
    pub timeout: Duration,
}

/// A failed request.
struct Setback {
    failure: Failure,
    cause: String,
    retry_after: Duration,
}

impl Setback {
    fn new(failure: Failure, cause: &(impl ToString + ?Sized)) -> Self {
        Self { failure, cause: cause.to_string(), retry_after: Duration::ZERO }
    }
}

impl From<reqwest::Error> for Setback {
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        Self::new(
            Failure::Unavailable,
            std::iter::successors(error.source(), |&it| it.source()).last().unwrap_or(&error),
        )
    }
}

#[derive(Debug)]
pub(crate) struct Endpoint {
    pub config: TranscriptionConfig,
    client: reqwest::Client,
    slots: Semaphore,
    /// Only the first failure of a series is logged.
    is_failing: AtomicBool,
}

impl Endpoint {
    pub(crate) fn new(config: TranscriptionConfig) -> reqwest::Result<Self> {
        // A redirect would send the sound to a server that the operator has not named.
        let client = starling_http_client::http_client().redirect(redirect::Policy::none()).build()?;
        Ok(Self { client, slots: Semaphore::new(config.requests_max), config, is_failing: AtomicBool::new(false) })
    }

    /// The text of some speech. While the endpoint is unavailable, the request is repeated within `limit` and the configured timeout.
    pub(crate) async fn transcribe(&self, samples: &[i16], language: &str, limit: Duration) -> Result<String, Failure> {
        let deadline = clock::now() + limit.min(self.config.timeout);
        let mut failures = 0;
        let language = if language.is_empty() { &self.config.language } else { language };
        loop {
            let result = tokio::time::timeout_at(deadline.into(), self.post(samples, language)).await;
            let result = result.unwrap_or_else(|_| Err(Setback::new(Failure::Timeout, "no answer in time")));
            self.report(result.as_ref().err());

            let Err(Setback { failure, retry_after, .. }) = result else { return result.map_err(|it| it.failure) };
            failures += 1;
            let pause = RETRIES.pause(failures).max(retry_after);
            if failure != Failure::Unavailable || pause >= deadline.saturating_duration_since(clock::now()) {
                return Err(failure);
            }

            tokio::time::sleep(pause).await;
        }
    }

    async fn post(&self, samples: &[i16], language: &str) -> Result<String, Setback> {
        let _slot = self.slots.acquire().await;
        let boundary = format!("{:032x}", rand::random::<u128>());
        let TranscriptionConfig { url, api_key, model, .. } = &self.config;
        let post = self.client.post(url.clone()).body(request::body(&boundary, model, language, samples));
        let post = post.header(CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"));
        let post = match url.query() {
            _ if api_key.is_empty() => post,
            // Only Azure's URLs have a query.
            Some(_) => post.header("api-key", api_key.reveal()),
            None => post.bearer_auth(api_key.reveal()),
        };

        let mut response = post.send().await?;
        let status = response.status();
        if status.is_server_error() || matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT) {
            let seconds = response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse().ok());
            let retry_after = Duration::from_secs(seconds.unwrap_or(0));
            return Err(Setback { retry_after, ..Setback::new(Failure::Unavailable, &status) });
        } else if !status.is_success() {
            return Err(Setback::new(Failure::Refused, &status));
        }

        metrics::counter!("starling_transcription_sound_milliseconds_total")
            .increment((samples.len() / SAMPLES_PER_MS) as u64);
        let mut answer = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            answer.extend_from_slice(&chunk);
            if answer.len() > ANSWER_BYTES_MAX {
                return Err(Setback::new(Failure::Invalid, "the answer is too long"));
            }
        }

        request::text(&answer, samples.len()).map_err(|it| Setback::new(it, "no JSON with a text that fits the sound"))
    }

    fn report(&self, setback: Option<&Setback>) {
        let result = match setback.map(|it| it.failure) {
            None => "done",
            Some(Failure::Timeout) => "timeout",
            Some(Failure::Refused) => "refused",
            Some(Failure::Invalid) => "invalid",
            Some(_) => "unavailable",
        };
        metrics::counter!("starling_transcription_requests_total", "result" => result).increment(1);

        match (self.is_failing.swap(setback.is_some(), Ordering::Relaxed), setback) {
            (false, Some(Setback { cause, .. })) => tracing::warn!(cause, "requests to transcription.url fail"),
            (true, None) => tracing::info!("requests to transcription.url succeed again"),
            _ => {}
        }
    }
}
