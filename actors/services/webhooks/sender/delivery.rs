//! One attempt to deliver an event to a URL.

use super::queue::{Event, Failure};
use super::receiver::Receiver;
use super::signature::authorization;
use crate::callback::Callback;
use crate::config::Webhook;
use parking_lot::Mutex;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION, RETRY_AFTER, USER_AGENT};
use reqwest::redirect::Policy;
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode, Url};
use starling_protocol::keys::KeyRing;
use starling_runtime::clock;
use starling_runtime::live_setting::LiveSetting;
use starling_storage::{GuardedClient, UploadError};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for a handler to respond. LiveKit has no limit, and a shorter one would send a slow handler its events twice.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(300);
/// Longest pause that a receiver can request with `Retry-After`.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);
/// Requests to one URL at a time. A handler that takes 10 s still gets 25 events per second.
const REQUESTS_MAX: usize = 256;
const REDIRECTS_MAX: usize = 10;

/// HTTP client with the keys that sign the events.
#[derive(Debug)]
pub(super) struct DeliveryClient {
    client: reqwest::Result<Client>,
    /// For callbacks, and the webhooks that requests name.
    guarded: GuardedClient,
    callback_permits: Semaphore,
    keys: LiveSetting<KeyRing>,
    config: LiveSetting<Webhook>,
    /// By configured URL.
    permits: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// Result of one attempt. The texts are reasons for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    Accepted,
    /// Repeating the event would not help.
    Refused(String),
    Failed(Failure, String),
}

impl DeliveryClient {
    pub(super) fn new(config: LiveSetting<Webhook>, keys: LiveSetting<KeyRing>, guarded: GuardedClient) -> Self {
        // Header names are written as LiveKit writes them: some receivers look them up by exact name.
        let client = starling_http_client::http_client().connect_timeout(CONNECT_TIMEOUT).timeout(RESPONSE_TIMEOUT);
        let client = client.redirect(Policy::none()).http1_title_case_headers().build();
        Self {
            client,
            guarded,
            callback_permits: Semaphore::new(REQUESTS_MAX),
            keys,
            config,
            permits: Mutex::default(),
        }
    }

    /// Limits the requests to a configured URL. Those that requests name are too many for a list.
    fn permits(&self, url: &str) -> Option<Arc<Semaphore>> {
        let config = self.config.get();
        let mut permits = self.permits.lock();
        permits.retain(|url, _| config.urls.contains(url));
        let is_configured = config.urls.iter().any(|configured| configured == url);
        let new = || Arc::new(Semaphore::new(REQUESTS_MAX));
        is_configured.then(|| Arc::clone(permits.entry(url.to_owned()).or_insert_with(new)))
    }

    pub(super) async fn attempt(&self, Receiver { url, api_key }: &Receiver, event: &Event) -> Attempt {
        let Ok(first) = Url::parse(url) else { return Attempt::Refused("the URL is invalid".into()) };
        if let Some(callback) = &event.callback {
            return self.attempt_callback(first, callback).await;
        }

        let body = &event.body;
        let _permit = match self.permits(url) {
            Some(permits) => permits.acquire_owned().await.ok(),
            None => None,
        };
        let token = self.keys.get().secret(api_key).and_then(|secret| authorization(body, api_key, secret, now_s()));
        let Some(token) = token else { return Attempt::Refused(format!("this node has no API key {api_key:?}")) };

        let client = match &self.client {
            Ok(client) => client,
            Err(error) => return Attempt::Refused(format!("cannot create an HTTP client: {error}")),
        };
        let is_trusted = event.trusted_urls.contains(url);

        follow(&first, |target| {
            let url = without_credentials(target.clone());
            let request = if is_trusted {
                client.post(url)
            } else {
                self.guarded.request(Method::POST, url).map_err(|error| error.to_string())?.timeout(RESPONSE_TIMEOUT)
            };
            let request = request.body(body.clone());
            let request = request.header(CONTENT_TYPE, "application/webhook+json").header(USER_AGENT, "LiveKit");
            Ok(if gets_token(&first, target) { request.header(AUTHORIZATION, &token) } else { request })
        })
        .await
    }

    async fn attempt_callback(&self, mut first: Url, callback: &Callback) -> Attempt {
        let _permit = self.callback_permits.acquire().await;
        if !callback.query.is_empty() {
            let own = first.query().map(|own| format!("{own}&")).unwrap_or_default();
            first.set_query(Some(&(own + &callback.query)));
        }

        follow(&first, |target| {
            let method = if callback.body.is_some() { Method::POST } else { Method::GET };
            let mut request = self.guarded.request(method, target.clone()).map_err(|error| error.to_string())?;
            if let Some((content_type, body)) = &callback.body {
                request = request.header(CONTENT_TYPE, content_type).body(body.clone());
            }

            if let Some(bearer) = &callback.bearer
                && gets_token(&first, target)
            {
                request = request.bearer_auth(bearer);
            }

            Ok(request.timeout(RESPONSE_TIMEOUT))
        })
        .await
    }
}

/// Sends a request, and sends it again to the targets of redirects. `request` may refuse a target.
async fn follow(first: &Url, request: impl Fn(&Url) -> Result<RequestBuilder, String>) -> Attempt {
    let mut target = first.clone();
    for _ in 0..=REDIRECTS_MAX {
        let response = match request(&target) {
            Ok(request) => request.send().await,
            Err(reason) => return Attempt::Refused(reason),
        };
        match response.map(|response| (redirect(&response), response)) {
            Ok((Some(next), _)) => target = next,
            Ok((None, response)) => return judge(response.status(), retry_after(&response)),
            Err(error) => return judge_error(error),
        }
    }

    Attempt::Refused(format!("more than {REDIRECTS_MAX} redirects"))
}

/// The signature occupies the Authorization header, to which the HTTP client would add a second one.
fn without_credentials(mut url: Url) -> Url {
    // Both fail only for URLs that cannot have credentials.
    let _ = (url.set_username(""), url.set_password(None));
    url
}

/// A URL for the log: without credentials and query, which may hold secrets.
pub(super) fn loggable(url: &str) -> String {
    let Ok(mut url) = Url::parse(url).map(without_credentials) else { return "(invalid)".into() };
    url.set_query(None);
    url.into()
}

/// Target of a redirect that asks for the same request. After 302 and 303, a POST would reach a login page or a result page.
fn redirect(response: &Response) -> Option<Url> {
    let location = response.headers().get(LOCATION)?;
    if !matches!(response.status().as_u16(), 301 | 307 | 308) {
        return None;
    }
    response.url().join(location.to_str().ok()?).ok()
}

/// As in LiveKit, the signature follows redirects to the same host and its subdomains. It never goes from HTTPS to HTTP.
fn gets_token(first: &Url, target: &Url) -> bool {
    let prefix = target.host_str().zip(first.host_str()).and_then(|(target, first)| target.strip_suffix(first));
    prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
        && (first.scheme() == "http" || target.scheme() == "https")
}

fn retry_after(response: &Response) -> Option<Duration> {
    let seconds = response.headers().get(RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds).min(RETRY_AFTER_MAX))
}

fn judge(status: StatusCode, retry_after: Option<Duration>) -> Attempt {
    let reason = format!("status {status}");
    match status.as_u16() {
        200..300 => Attempt::Accepted,
        429 | 503 => Attempt::Failed(Failure::Unavailable(retry_after), reason),
        408 | 500.. => Attempt::Failed(Failure::Error, reason),
        _ => Attempt::Refused(reason),
    }
}

fn judge_error(error: reqwest::Error) -> Attempt {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source());
    let reason = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
    if error.is_builder() || matches!(UploadError::of(&error), UploadError::Address(_)) {
        Attempt::Refused(reason)
    } else if error.is_connect() {
        Attempt::Failed(Failure::Unavailable(None), reason)
    } else {
        Attempt::Failed(if error.is_timeout() { Failure::Timeout } else { Failure::Error }, reason)
    }
}

/// Seconds since the epoch.
pub(super) fn now_s() -> i64 {
    clock::calendar().unix_ms / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_of_the_request_end_the_attempts() {
        let statuses = |is_wanted: fn(&Attempt) -> bool| -> Vec<u16> {
            let all = [200, 204, 302, 400, 401, 404, 408, 413, 429, 500, 502, 503].into_iter();
            all.filter(|status| is_wanted(&judge(StatusCode::from_u16(*status).unwrap(), None))).collect()
        };
        assert_eq!(statuses(|it| *it == Attempt::Accepted), [200, 204]);
        assert_eq!(statuses(|it| matches!(it, Attempt::Refused(_))), [302, 400, 401, 404, 413]);
        assert_eq!(statuses(|it| matches!(it, Attempt::Failed(Failure::Error, _))), [408, 500, 502]);
        assert_eq!(statuses(|it| matches!(it, Attempt::Failed(Failure::Unavailable(_), _))), [429, 503]);
    }

    #[test]
    fn signature_follows_redirects_within_the_domain() {
        for (first, target, expected) in [
            ("http://a.example/x", "https://a.example/x/", true),
            ("https://a.example", "https://www.a.example", true),
            ("https://a.example", "https://nota.example", false),
            ("https://a.example", "http://a.example", false),
        ] {
            assert_eq!(gets_token(&first.parse().unwrap(), &target.parse().unwrap()), expected, "{target}");
        }
    }

    #[test]
    fn log_has_no_secrets_of_the_url() {
        assert_eq!(loggable("https://user:secret@a.example/x?key=secret"), "https://a.example/x");
    }
}
