//! Creates the client of a bucket. object_store needs root certificates for that, even if it will use only plain HTTP.

use http::header::CONTENT_RANGE;
use http::{StatusCode, Uri};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use object_store::{ClientConfigKey, ClientOptions};

/// Settings that become part of each request's URL or headers. object_store panics at the first request if they cannot.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum InvalidSetting {
    #[error("AWS_ENDPOINT_URL must be a URL such as https://s3.example.org:9000, without spaces")]
    Endpoint,
    #[error("{0} has a space, a line break or another character that is not allowed in it")]
    Characters(&'static str),
}

/// The bucket needs HTTPS, and no server can be verified.
#[derive(Debug, thiserror::Error)]
#[error(
    "it needs HTTPS, but this machine has no root certificates: install ca-certificates, or name a PEM file in SSL_CERT_FILE"
)]
struct NoRootCertificates;

/// Creates the client, without the root certificates of the machine if it has none and the bucket needs none.
pub(crate) fn build(builder: AmazonS3Builder) -> Result<AmazonS3, Box<dyn std::error::Error + Send + Sync>> {
    check(&builder)?;
    let builder = builder.with_http_connector(RangeStatusConnector);
    if let Ok(client) = builder.clone().build() {
        return Ok(client);
    }
    let needs_https = needs_https(&builder);
    // Any other cause of the failure occurs again.
    let client = builder.with_config(Key::Client(ClientConfigKey::NoSystemCertificates), "true").build()?;
    if needs_https { Err(NoRootCertificates.into()) } else { Ok(client) }
}

/// Whether the bucket, or the service that issues its credentials, is reached by HTTPS.
fn needs_https(builder: &AmazonS3Builder) -> bool {
    let value = |key| builder.get_config_value(&key);
    let endpoint = value(Key::S3Endpoint).or_else(|| value(Key::Endpoint));
    let uses_sts = value(Key::AccessKeyId).is_none() && value(Key::WebIdentityTokenFile).is_some();
    uses_sts || !endpoint.is_some_and(|url| url.to_ascii_lowercase().starts_with("http://"))
}

fn check(builder: &AmazonS3Builder) -> Result<(), InvalidSetting> {
    let value = |key| builder.get_config_value(&key);
    let is_url = |text: &str| {
        text.parse::<Uri>()
            .is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")) && url.host() != Some(""))
    };
    if value(Key::S3Endpoint).or_else(|| value(Key::Endpoint)).is_some_and(|url| !is_url(&url)) {
        return Err(InvalidSetting::Endpoint);
    }

    let in_url: fn(char) -> bool = |letter| letter.is_ascii_alphanumeric() || "-._:".contains(letter);
    let in_header: fn(char) -> bool = |letter| !letter.is_control();
    let settings = [
        (Key::Bucket, "the name of the bucket", in_url),
        (Key::Region, "AWS_REGION", in_url),
        (Key::AccessKeyId, "AWS_ACCESS_KEY_ID", in_header),
        (Key::Token, "AWS_SESSION_TOKEN", in_header),
    ];

    let wrong =
        settings.into_iter().find(|(key, _, is_allowed)| !value(*key).unwrap_or_default().chars().all(is_allowed));
    wrong.map_or(Ok(()), |(_, name, _)| Err(InvalidSetting::Characters(name)))
}

/// Creates a [`RangeStatusClient`].
#[derive(Debug)]
struct RangeStatusConnector;

impl HttpConnector for RangeStatusConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(RangeStatusClient(ReqwestConnector::default().connect(options)?)))
    }
}

/// Gives a response with a range the status 206. rclone's S3 server sends 200, which object_store refuses.
#[derive(Debug)]
struct RangeStatusClient(HttpClient);

#[async_trait::async_trait]
impl HttpService for RangeStatusClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut response = self.0.execute(request).await?;
        if response.status() == StatusCode::OK && response.headers().contains_key(CONTENT_RANGE) {
            *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        }
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_no_request_can_carry_are_refused() {
        let checked = |key, value: &str| check(&AmazonS3Builder::new().with_config(key, value));
        for url in ["127.0.0.1:9000", "localhost:9000", "s3.example.org", "http://a:1 ", "ftp://a", "http://:1", ""] {
            assert_eq!(checked(Key::Endpoint, url), Err(InvalidSetting::Endpoint), "{url:?}");
        }
        for url in ["http://[::1]:9000", "https://s3.example.org/", "HTTPS://s3.example.org/path"] {
            assert_eq!(checked(Key::Endpoint, url), Ok(()), "{url:?}");
        }
        assert_eq!(checked(Key::Region, "eu central"), Err(InvalidSetting::Characters("AWS_REGION")));
        assert_eq!(checked(Key::AccessKeyId, "key\n"), Err(InvalidSetting::Characters("AWS_ACCESS_KEY_ID")));
        assert!(checked(Key::Bucket, "a b").is_err() && checked(Key::Bucket, "tenant:a.b-c_D").is_ok());
    }
}
