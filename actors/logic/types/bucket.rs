//! A bucket that a recording is uploaded to, as LiveKit's requests describe it.

use prost::Message as _;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::storage_config::Provider;
use std::fmt;
use url::{Host, Url};

/// Largest description of a bucket, bytes. The key of a Google service account has 2,400.
const BYTES_MAX: usize = 16_384;
/// Region that is tried first if a request names none.
const DEFAULT_REGION: &str = "us-east-1";

/// Errors in the description of a bucket. They name fields, and never their values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// A provider or an option of LiveKit that Starling does not have.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// A field, and the rule that its value breaks.
    #[error("{0} must be {1}")]
    Invalid(&'static str, &'static str),
}

/// A valid description of a bucket, with its credentials. `Debug` and `Display` show only its name.
#[derive(Clone, PartialEq)]
pub struct Bucket(Service);

/// The provider of a bucket, with its settings.
#[derive(Clone, PartialEq)]
#[expect(missing_debug_implementations, reason = "it has credentials")]
pub enum Service {
    /// Amazon S3, or a server with its API.
    S3(lk::S3Upload),
    /// Google Cloud Storage.
    Google(lk::GcpUpload),
    /// Azure Blob Storage.
    Azure(lk::AzureBlobUpload),
}

impl Bucket {
    /// Checks a description. No value that passes can break a URL or a header.
    ///
    /// # Errors
    /// [`BucketError`] for the first wrong field.
    pub fn new(provider: Provider) -> Result<Self, BucketError> {
        let config = lk::StorageConfig { provider: Some(provider.clone()) };
        require(config.encoded_len() <= BYTES_MAX, "the description of a bucket", "at most 16,384 bytes")?;
        let bucket = Self(match provider {
            Provider::S3(s3) => check_s3(&s3).map(|()| Service::S3(s3))?,
            Provider::Gcp(google) => check_google(&google).map(|()| Service::Google(google))?,
            Provider::Azure(azure) => check_azure(&azure).map(|()| Service::Azure(azure))?,
            Provider::AliOss(_) => return Err(BucketError::Unsupported("aliOSS, other than by s3 with its endpoint,")),
        });

        let is_proxy = bucket.proxy().is_none_or(|proxy| server_url(&proxy.url).is_some());
        require(is_proxy, "proxy.url", URL_RULE)?;
        require(Url::parse(&bucket.url()).is_ok(), "bucket", "a name that can be part of a URL")?;
        Ok(bucket)
    }

    /// The provider and its settings.
    #[must_use]
    pub fn service(&self) -> &Service {
        &self.0
    }

    /// The proxy through which the bucket is reached.
    #[must_use]
    pub fn proxy(&self) -> Option<&lk::ProxyConfig> {
        let proxy = match &self.0 {
            Service::S3(s3) => s3.proxy.as_ref(),
            Service::Google(google) => google.proxy.as_ref(),
            Service::Azure(_) => None,
        };
        proxy.filter(|proxy| **proxy != lk::ProxyConfig::default())
    }

    /// The server to which a node connects: the proxy, or the bucket's own.
    #[must_use]
    pub fn first_hop(&self) -> Option<Url> {
        server_url(&self.proxy().map_or_else(|| self.url(), |proxy| proxy.url.clone()))
    }

    /// Whether the description names a server instead of the provider's.
    #[must_use]
    pub fn names_server(&self) -> bool {
        let has_endpoint = match &self.0 {
            Service::S3(s3) => !s3.endpoint.is_empty(),
            Service::Google(google) => google_endpoint(google).is_some(),
            Service::Azure(_) => false,
        };
        has_endpoint || self.proxy().is_some()
    }

    /// Whether the description has credentials. Otherwise the node uses those of its environment.
    #[must_use]
    pub fn has_credentials(&self) -> bool {
        match &self.0 {
            Service::S3(s3) => !s3.access_key.is_empty(),
            Service::Google(google) => !google.credentials.is_empty(),
            Service::Azure(azure) => !azure.account_key.is_empty(),
        }
    }

    /// The same bucket in the region that Amazon has named; `None` if the description has a region.
    #[must_use]
    pub fn in_region(&self, region: &str) -> Option<Self> {
        let Service::S3(s3) = &self.0 else { return None };
        let moved = Provider::S3(lk::S3Upload { region: region.into(), ..s3.clone() });
        if s3.region.is_empty() { Self::new(moved).ok() } else { None }
    }

    /// The URL below which requests name objects.
    #[must_use]
    pub fn url(&self) -> String {
        match &self.0 {
            Service::S3(s3) => s3_url(s3, &format!("s3.{}.amazonaws.com", region(s3))),
            Service::Google(google) => match google_endpoint(google) {
                Some(endpoint) => format!("{}/{}", endpoint.trim_end_matches('/'), google.bucket),
                None => format!("https://storage.googleapis.com/{}", google.bucket),
            },
            Service::Azure(azure) => {
                format!("https://{}.blob.core.windows.net/{}", azure.account_name, azure.container_name)
            }
        }
    }

    /// The address of an object as LiveKit reports it: Amazon's has no region, and the key is not percent-encoded.
    #[must_use]
    pub fn location(&self, key: &str) -> String {
        match &self.0 {
            Service::S3(s3) => format!("{}/{key}", s3_url(s3, "s3.amazonaws.com")),
            Service::Google(google) if google_endpoint(google).is_none() => {
                format!("https://{}.storage.googleapis.com/{key}", google.bucket)
            }
            _ => format!("{}/{key}", self.url()),
        }
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Service::S3(s3) => write!(formatter, "S3 bucket {}", s3.bucket),
            Service::Google(google) => write!(formatter, "Google bucket {}", google.bucket),
            Service::Azure(azure) => write!(formatter, "Azure container {}", azure.container_name),
        }
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// The region for which requests are signed.
#[must_use]
pub fn region(s3: &lk::S3Upload) -> &str {
    if s3.region.is_empty() { DEFAULT_REGION } else { &s3.region }
}

/// As in Amazon's SDKs, the bucket is part of the path if it cannot be a label of the host's name.
fn s3_url(s3: &lk::S3Upload, default_host: &str) -> String {
    let Some(url) = server_url(if s3.endpoint.is_empty() { default_host } else { &s3.endpoint }) else {
        return String::new();
    };

    let is_label = s3.bucket.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
    let server = url.as_str().trim_end_matches('/');
    if !s3.force_path_style && is_label && matches!(url.host(), Some(Host::Domain(_))) {
        server.replacen("://", &format!("://{}.", s3.bucket), 1)
    } else {
        format!("{server}/{}", s3.bucket)
    }
}

const URL_RULE: &str = "a URL such as https://s3.example.org:9000, without a user or a query";
const NAME_RULE: &str = "1 to 255 letters, digits, '-', '_', '.' and ':', with a letter or digit first";
const HEADER_RULE: &str = "free of line breaks and other control characters";

/// Reads the URL of a server. Without a scheme it is HTTPS.
fn server_url(text: &str) -> Option<Url> {
    let url = if text.contains("://") { Url::parse(text) } else { Url::parse(&format!("https://{text}")) };
    url.ok().filter(|url| matches!(url.scheme(), "http" | "https") && has_only(text, "-._:/[]~"))
}

/// The server that the key of a service account names instead of Google's, as emulators use it.
fn google_endpoint(google: &lk::GcpUpload) -> Option<String> {
    let key: serde_json::Value = serde_json::from_str(&google.credentials).ok()?;
    Some(key["gcs_base_url"].as_str()?.to_owned())
}

fn has_only(text: &str, punctuation: &str) -> bool {
    text.chars().all(|letter| letter.is_ascii_alphanumeric() || punctuation.contains(letter))
}

fn is_name(text: &str) -> bool {
    text.len() <= 255 && text.starts_with(|first: char| first.is_ascii_alphanumeric()) && has_only(text, "-_.:")
}

fn require(is_met: bool, field: &'static str, rule: &'static str) -> Result<(), BucketError> {
    if is_met { Ok(()) } else { Err(BucketError::Invalid(field, rule)) }
}

fn check_s3(s3: &lk::S3Upload) -> Result<(), BucketError> {
    if !s3.assume_role_arn.is_empty() || !s3.assume_role_external_id.is_empty() {
        return Err(BucketError::Unsupported("s3.assume_role_arn"));
    }

    require(!s3.bucket.is_empty(), "s3.bucket", "given")?;
    require(is_name(&s3.bucket), "s3.bucket", NAME_RULE)?;
    require(has_only(&s3.region, "-_"), "s3.region", "a name such as eu-central-1")?;
    require(s3.endpoint.is_empty() || server_url(&s3.endpoint).is_some(), "s3.endpoint", URL_RULE)?;

    let has_key = !s3.access_key.is_empty();
    require(has_key != s3.secret.is_empty(), "s3.access_key and s3.secret", "given together")?;
    require(has_key || s3.session_token.is_empty(), "s3.session_token", "given with s3.access_key")?;

    require(
        s3.metadata.keys().all(|key| is_name(key) && !key.contains(':')),
        "a key of s3.metadata",
        "a header's name",
    )?;

    let headers = [
        ("s3.access_key", &s3.access_key),
        ("s3.session_token", &s3.session_token),
        ("s3.content_disposition", &s3.content_disposition),
    ];

    let metadata = s3.metadata.values().map(|value| ("a value of s3.metadata", value));
    let mut values = headers.into_iter().chain(metadata);
    values.try_for_each(|(field, value)| require(!value.contains(char::is_control), field, HEADER_RULE))
}

fn check_google(google: &lk::GcpUpload) -> Result<(), BucketError> {
    require(is_name(&google.bucket), "gcp.bucket", NAME_RULE)?;
    let key: serde_json::Value = serde_json::from_str(&google.credentials).unwrap_or_default();
    let is_key = ["private_key", "private_key_id", "client_email"].iter().all(|field| key[field].is_string());
    require(google.credentials.is_empty() || is_key, "gcp.credentials", "the JSON key of a service account")?;
    let is_url = |text: String| text.contains("://") && server_url(&text).is_some();
    require(google_endpoint(google).is_none_or(is_url), "gcs_base_url in gcp.credentials", URL_RULE)
}

fn check_azure(azure: &lk::AzureBlobUpload) -> Result<(), BucketError> {
    let is_account = (3..=24).contains(&azure.account_name.len()) && has_only(&azure.account_name, "");
    require(is_account, "azure.account_name", "3 to 24 letters and digits")?;
    require(is_name(&azure.container_name), "azure.container_name", NAME_RULE)?;
    let is_base64 = has_only(&azure.account_key, "+/=") && azure.account_key.len().is_multiple_of(4);
    require(is_base64, "azure.account_key", "the account's key in Base64")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn s3(change: impl FnOnce(&mut lk::S3Upload)) -> Result<Bucket, BucketError> {
        let mut s3 = lk::S3Upload { bucket: "films".into(), ..Default::default() };
        change(&mut s3);
        Bucket::new(Provider::S3(s3))
    }

    #[test]
    fn locations_are_livekits() {
        for (endpoint, force_path_style, url, location) in [
            ("", false, "https://films.s3.us-east-1.amazonaws.com", "https://films.s3.amazonaws.com/a/b.ogg"),
            ("", true, "https://s3.us-east-1.amazonaws.com/films", "https://s3.amazonaws.com/films/a/b.ogg"),
            ("http://minio:9000/", true, "http://minio:9000/films", "http://minio:9000/films/a/b.ogg"),
            ("s3.example.org", false, "https://films.s3.example.org", "https://films.s3.example.org/a/b.ogg"),
            ("http://0x7f.1:9", false, "http://127.0.0.1:9/films", "http://127.0.0.1:9/films/a/b.ogg"),
        ] {
            let bucket = s3(|s3| {
                s3.endpoint = endpoint.into();
                s3.force_path_style = force_path_style;
            })
            .unwrap();
            assert_eq!([bucket.url(), bucket.location("a/b.ogg")], [url, location]);
        }

        let google = Bucket::new(Provider::Gcp(lk::GcpUpload { bucket: "films".into(), ..Default::default() }));
        assert_eq!(google.unwrap().location("b.mp4"), "https://films.storage.googleapis.com/b.mp4");
        let azure =
            lk::AzureBlobUpload { account_name: "acme".into(), container_name: "films".into(), ..Default::default() };
        assert_eq!(
            Bucket::new(Provider::Azure(azure)).unwrap().location("b"),
            "https://acme.blob.core.windows.net/films/b"
        );
    }

    #[test]
    fn values_that_would_break_a_request_are_refused_by_field() {
        type Change = fn(&mut lk::S3Upload);

        let changes: [(Change, &str); 9] = [
            (|s3| s3.bucket.clear(), "s3.bucket"),
            (|s3| s3.bucket = "a/../b".into(), "s3.bucket"),
            (|s3| s3.bucket = "xn--a".into(), "bucket must be a name"),
            (|s3| s3.region = "a.example/".into(), "s3.region"),
            (|s3| s3.endpoint = "https://ada:hidden@a.example".into(), "s3.endpoint"),
            (|s3| s3.endpoint = "file:///etc".into(), "s3.endpoint"),
            (|s3| s3.secret = "hidden".into(), "given together"),
            (|s3| s3.metadata = [("a".into(), "hidden\r\nHost: b".into())].into(), "a value of s3.metadata"),
            (|s3| s3.tagging = "x".repeat(BYTES_MAX), "16,384"),
        ];

        for (change, field) in changes {
            let error = s3(change).unwrap_err().to_string();
            assert!(error.contains(field) && !error.contains("hidden"), "{error}");
        }
    }
}
