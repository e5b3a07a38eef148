//! Asks the ACME server when to renew a certificate (RFC 9773). The request of instant-acme is not used: it needs an account,
//! which a node may lack, and discards a window without `Retry-After`.

use crate::files::unix_time;
use crate::renewal::Advice;
use http::header::RETRY_AFTER;
use instant_acme::CertificateIdentifier;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use reqwest::{Client, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Longest accepted response, bytes.
const BODY_BYTES_MAX: usize = 64 * 1024;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RenewalInfo {
    suggested_window: Window,
    #[serde(rename = "explanationURL")]
    explanation_url: Option<String>,
}

/// Times in the format of RFC 3339.
#[derive(Deserialize)]
struct Window {
    start: String,
    end: String,
}

impl Window {
    /// Start and end as Unix times.
    fn times(&self) -> Result<(Duration, Duration), InfoError> {
        let time = |text: &str| text.parse().ok().map(since_epoch);
        time(&self.start).zip(time(&self.end)).filter(|(start, end)| start <= end).ok_or(InfoError::Window)
    }
}

/// Reason why there is no window.
#[derive(Debug, thiserror::Error)]
enum InfoError {
    #[error(transparent)]
    Http(#[from] reqwest::Error),
    #[error("the response has more than {BODY_BYTES_MAX} bytes")]
    TooLong,
    #[error("the response is invalid")]
    Json(#[from] serde_json::Error),
    #[error("the window has an invalid time, or ends before its start")]
    Window,
}

/// Requests the window of a certificate from the server with this directory, and logs the result.
pub(crate) async fn fetch(directory: &str, certificate: &CertificateIdentifier<'_>) -> Advice {
    let mut retry_after = None;
    request(directory, certificate, &mut retry_after).await.unwrap_or_else(|error| {
        let error = crate::acme::with_causes(&error);
        tracing::warn!(error, "the certificate authority gave no renewal window; the time of the renewal stays");
        Advice::Failed { retry_after }
    })
}

/// Sets `retry_after` also if the request fails.
async fn request(
    directory: &str,
    certificate: &CertificateIdentifier<'_>,
    retry_after: &mut Option<Duration>,
) -> Result<Advice, InfoError> {
    let client = crate::acme::client()?;
    let Directory { renewal_info } = json(get(&client, directory).await?).await?;
    let Some(base) = renewal_info else { return Ok(Advice::Unsupported) };
    let response = get(&client, &format!("{}/{certificate}", base.trim_end_matches('/'))).await?;
    *retry_after = response.headers().get(RETRY_AFTER).and_then(|value| pause(value.to_str().ok()?, unix_time()));
    let RenewalInfo { suggested_window: window, explanation_url } = json(response).await?;
    let (start, end) = window.times()?;
    tracing::info!(window.start, window.end, explanation_url, "the certificate authority suggests a renewal window");
    Ok(Advice::Window { start, end, retry_after: *retry_after })
}

/// RFC 8555 §6.1 requires a user agent.
async fn get(client: &Client, url: &str) -> reqwest::Result<Response> {
    client.get(url).header(http::header::USER_AGENT, concat!("starling/", env!("CARGO_PKG_VERSION"))).send().await
}

async fn json<T: DeserializeOwned>(response: Response) -> Result<T, InfoError> {
    let mut response = response.error_for_status()?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > BODY_BYTES_MAX {
            return Err(InfoError::TooLong);
        }
        body.extend(chunk);
    }
    Ok(serde_json::from_slice(&body)?)
}

/// The value of `Retry-After`, which has seconds or a date (RFC 9110 §10.2.3).
fn pause(value: &str, now: Duration) -> Option<Duration> {
    let until_date = || Some(since_epoch(DateTimeParser::new().parse_timestamp(value).ok()?).saturating_sub(now));
    value.parse().ok().map(Duration::from_secs).or_else(until_date)
}

fn since_epoch(time: Timestamp) -> Duration {
    Duration::from_secs(time.as_second().try_into().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_has_seconds_or_a_date() {
        let now = Duration::from_secs(1_700_000_000);
        for (value, seconds) in [
            ("21600", Some(21_600)),
            ("Tue, 14 Nov 2023 22:15:00 GMT", Some(100)),
            ("Tue, 14 Nov 2023 00:00:00 GMT", Some(0)),
            ("-1", None),
            ("soon", None),
        ] {
            assert_eq!(pause(value, now), seconds.map(Duration::from_secs), "{value}");
        }
    }

    #[test]
    fn window_has_two_times_in_order() {
        let times = |start: &str, end: &str| Window { start: start.to_owned(), end: end.to_owned() }.times().ok();
        let expected = (Duration::from_secs(1_700_000_000), Duration::from_secs(1_700_000_100));
        assert_eq!(times("2023-11-14T22:13:20.5Z", "2023-11-14T23:15:00+01:00"), Some(expected));
        assert_eq!(times("2023-11-15T00:00:00Z", "2023-11-14T00:00:00Z"), None);
        assert_eq!(times("2023-11-14", "2023-11-15"), None);
    }
}
