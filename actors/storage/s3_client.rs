//! Creates the client of a bucket. object_store needs root certificates for that, even if it will use only plain HTTP.

use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};

/// The bucket needs HTTPS, and no server can be verified.
#[derive(Debug, thiserror::Error)]
#[error(
    "it needs HTTPS, but this machine has no root certificates: install ca-certificates, or name a PEM file in SSL_CERT_FILE"
)]
struct NoRootCertificates;

/// Creates the client, without the root certificates of the machine if it has none and the bucket needs none.
pub(crate) fn build(builder: AmazonS3Builder) -> Result<AmazonS3, Box<dyn std::error::Error + Send + Sync>> {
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
