//! The HTTP client for the buckets of applications. Whoever may record can name any server, so the client connects only to allowed
//! addresses, follows no redirect, and reads only short answers. Of an error it keeps the code: S3's texts repeat keys and tokens.

use http::StatusCode;
use http_body_util::{BodyExt as _, Limited};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use starling_runtime::address::{AddressRefused, AllowedAddresses};
use starling_runtime::bucket::Bucket;
use std::error::Error;
use std::net::SocketAddr;
use std::time::Duration;
use url::{Host, Url};

/// Longest answer that is read, bytes.
pub(crate) const ANSWER_BYTES_MAX: usize = 65_536;
/// Longest error code of a provider.
const CODE_BYTES_MAX: usize = 64;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit of a request: a part of 8 MiB at 0.5 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(140);
/// Time for which the check of a new request waits for DNS.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Reasons why an upload has failed. None has a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UploadError {
    /// The server's address is not allowed.
    #[error(transparent)]
    Address(#[from] AddressRefused),
    /// The server answered with an error or a redirect.
    #[error("the server answered {status}{}{}", mention(", ", .code), mention("; the bucket is in ", .region))]
    Answer {
        /// HTTP status.
        status: StatusCode,
        /// The provider's code, such as `NoSuchBucket`.
        code: Option<String>,
        /// The bucket's region, if the request was for another one.
        region: Option<String>,
    },
    /// No client can be made from the credentials.
    #[error("the credentials cannot be used")]
    Credentials,
    /// The server has answered the start of TLS with something else.
    #[error("the server does not speak HTTPS; an endpoint without it starts with http://")]
    NoTls,
    /// The server was not reached, or the file was not read.
    #[error("{0}")]
    Failed(String),
}

fn mention(before: &str, text: &Option<String>) -> String {
    text.as_ref().map(|text| format!("{before}{text}")).unwrap_or_default()
}

impl UploadError {
    /// Whether the same upload will fail again unless somebody changes the bucket or the configuration.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        match self {
            Self::Address(_) | Self::Credentials | Self::NoTls => true,
            // S3 reports a slow upload as 400, and a lost upload in parts as 404.
            Self::Answer { code: Some(code), .. } if ["RequestTimeout", "NoSuchUpload"].contains(&&**code) => false,
            Self::Answer { status, .. } => !status.is_server_error() && ![408, 409, 429].contains(&status.as_u16()),
            Self::Failed(_) => false,
        }
    }

    /// Finds the reason among the causes of an error. The innermost one has neither URLs nor answers.
    pub fn of(error: &(dyn Error + 'static)) -> Self {
        let causes = || std::iter::successors(Some(error), |&error| error.source());
        let known = causes().find_map(|cause| cause.downcast_ref::<Self>()).cloned();
        let text = causes().last().map(ToString::to_string).unwrap_or_default();
        // rustls's error is wrapped twice, so that only its text is left.
        known.unwrap_or(if text.contains("InvalidContentType") { Self::NoTls } else { Self::Failed(text) })
    }
}

/// Checks the present addresses of the server that a request names. A name that does not resolve passes: each connection is checked again.
///
/// # Errors
/// [`AddressRefused`] if no address is allowed.
pub async fn check_host(bucket: &Bucket, allowed: &AllowedAddresses) -> Result<(), AddressRefused> {
    let Some(url) = bucket.first_hop() else { return Ok(()) };
    if !bucket.names_server() {
        return Ok(());
    }
    check_url(&url, allowed).await
}

/// Like [`check_host`], for a URL.
///
/// # Errors
/// [`AddressRefused`] if no address is allowed.
pub async fn check_url(url: &Url, allowed: &AllowedAddresses) -> Result<(), AddressRefused> {
    check_literal(url, allowed)?;
    let Some(name) = url.domain() else { return Ok(()) };
    match tokio::time::timeout(LOOKUP_TIMEOUT, resolve(name, allowed)).await {
        Ok(Err(UploadError::Address(refused))) => Err(refused),
        _ => Ok(()),
    }
}

/// reqwest passes only names to its resolver.
fn check_literal(url: &Url, allowed: &AllowedAddresses) -> Result<(), AddressRefused> {
    match url.host() {
        Some(Host::Ipv4(address)) => allowed.check(address.into()),
        Some(Host::Ipv6(address)) => allowed.check(address.into()),
        _ => Ok(()),
    }
}

/// The allowed addresses of a name.
async fn resolve(name: &str, allowed: &AllowedAddresses) -> Result<Vec<SocketAddr>, UploadError> {
    let found = tokio::net::lookup_host((name, 0)).await;
    let mut found: Vec<SocketAddr> = found.map_err(|error| UploadError::Failed(format!("{name}: {error}")))?.collect();
    let refused = found.iter().find_map(|address| allowed.check(address.ip()).err());
    found.retain(|address| allowed.check(address.ip()).is_ok());
    match refused {
        Some(refused) if found.is_empty() => Err(refused.into()),
        _ => Ok(found),
    }
}

struct Resolver(AllowedAddresses);

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let allowed = self.0.clone();
        Box::pin(async move { Ok(Box::new(resolve(name.as_str(), &allowed).await?.into_iter()) as Addrs) })
    }
}

/// A client for other addresses that applications name. It connects only to allowed ones, and leaves redirects to its caller.
#[derive(Clone, Debug)]
pub struct GuardedClient {
    client: Result<reqwest::Client, UploadError>,
    allowed: AllowedAddresses,
}

impl GuardedClient {
    /// A client for these addresses.
    #[must_use]
    pub fn new(allowed: AllowedAddresses) -> Self {
        let builder = starling_http_client::http_client().redirect(reqwest::redirect::Policy::none()).no_proxy();
        // Moodle looks up headers by their exact names, and firewalls refuse requests without an agent.
        let builder = builder.http1_title_case_headers().user_agent("Starling").connect_timeout(CONNECT_TIMEOUT);
        let client = builder.dns_resolver(Resolver(allowed.clone())).build().map_err(|error| UploadError::of(&error));
        Self { client, allowed }
    }

    /// Like [`check_host`].
    ///
    /// # Errors
    /// [`AddressRefused`] if no address is allowed.
    pub async fn check(&self, url: &Url) -> Result<(), AddressRefused> {
        check_url(url, &self.allowed).await
    }

    /// Begins a request.
    ///
    /// # Errors
    /// [`UploadError`] if the URL has an IP address that is not allowed.
    pub fn request(&self, method: reqwest::Method, url: Url) -> Result<reqwest::RequestBuilder, UploadError> {
        check_literal(&url, &self.allowed)?;
        Ok(self.client.clone()?.request(method, url))
    }
}

/// A client for one bucket.
#[derive(Clone, Debug)]
pub(crate) struct DestinationClient(reqwest::Client);

impl DestinationClient {
    /// Without `allowed`, the bucket is the operator's own: any address will do, and so will the proxy of the environment.
    pub(crate) fn new(bucket: &Bucket, allowed: Option<&AllowedAddresses>) -> Result<Self, UploadError> {
        let builder = starling_http_client::http_client().redirect(reqwest::redirect::Policy::none());
        let mut builder = builder.connect_timeout(CONNECT_TIMEOUT).timeout(REQUEST_TIMEOUT);
        let first_hop = bucket.first_hop().ok_or(UploadError::Credentials)?;
        if let Some(allowed) = allowed {
            check_literal(&first_hop, allowed)?;
            builder = builder.no_proxy().dns_resolver(Resolver(allowed.clone()));
        }

        if let Some(settings) = bucket.proxy() {
            let proxy = reqwest::Proxy::all(first_hop).map_err(|error| UploadError::of(&error))?;
            let has_user = !settings.username.is_empty();
            builder =
                builder.proxy(if has_user { proxy.basic_auth(&settings.username, &settings.password) } else { proxy });
        }

        builder.build().map(Self).map_err(|error| UploadError::of(&error))
    }
}

impl HttpConnector for DestinationClient {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for DestinationClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = self.0.call(request).await?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map(|body| body.to_bytes());
        if head.status.is_success() {
            let body = body.map_err(|error| HttpError::new_boxed(HttpErrorKind::Interrupted, error))?;
            return Ok(HttpResponse::from_parts(head, body.into()));
        }

        let text = String::from_utf8_lossy(body.as_deref().unwrap_or_default());
        let header = head.headers.get("x-amz-bucket-region").and_then(|region| word(region.to_str().ok()?));
        let code = element(&text, "Code");
        let is_misdirected = head.status.is_redirection() || code.as_deref() == Some("AuthorizationHeaderMalformed");
        let region = if is_misdirected { header.or_else(|| element(&text, "Region")) } else { None };
        let error = UploadError::Answer { status: head.status, code, region };

        // object_store repeats a request that has failed with the kind `Request`.
        Err(HttpError::new(if error.is_refusal() { HttpErrorKind::Unknown } else { HttpErrorKind::Request }, error))
    }
}

/// The text of an XML element, if it is one short word.
fn element(xml: &str, name: &str) -> Option<String> {
    word(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0)
}

fn word(text: &str) -> Option<String> {
    let is_word = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    (is_word && (1..=CODE_BYTES_MAX).contains(&text.len())).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_name_is_checked_when_the_client_resolves_it() {
        let resolved = |allowed| Resolver(allowed).resolve("localhost".parse().unwrap());
        let error = resolved(AllowedAddresses::default()).await.err().unwrap();
        assert!(matches!(UploadError::of(&*error), UploadError::Address(_)), "{error}");
        let found: Vec<_> = resolved(AllowedAddresses::new(["127.0.0.1".into()])).await.unwrap().collect();
        assert!(!found.is_empty() && found.iter().all(SocketAddr::is_ipv4), "{found:?}");
    }
}
