//! Uploads to a bucket of an application, in S3, Google Cloud Storage or Azure.

use crate::destination_client::{ANSWER_BYTES_MAX, DestinationClient, UploadError};
use crate::headers::{ascii_disposition, ascii_metadata};
use crate::store::Store;
use bytes::Bytes;
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::path::Path as ObjectPath;
use object_store::signer::Signer;
use object_store::{Attribute, ObjectStore, PutMultipartOptions, RetryConfig};
use starling_runtime::address::AllowedAddresses;
use starling_runtime::bucket::{Bucket, Service, region};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Repetitions of a single request, so that one lost part does not cost the whole upload. The caller repeats uploads.
const RETRIES_MAX: usize = 2;
/// Validity of a presigned location: the longest that S3 accepts.
const SIGNED_FOR: Duration = Duration::from_secs(7 * 24 * 3_600);

/// A bucket, and the rules for uploads to it.
#[derive(Clone, Debug)]
pub struct Destination {
    /// The bucket.
    pub bucket: Bucket,
    /// The addresses that its server may have; `None` for a bucket of the configuration.
    pub allowed: Option<AllowedAddresses>,
    /// Folder before all keys.
    pub prefix: String,
    /// Whether locations are presigned URLs.
    pub signs_locations: bool,
}

/// The content of an object.
#[derive(Clone, Debug)]
pub enum Content<'a> {
    /// A file of this node.
    File(&'a Path),
    /// Bytes in memory.
    Bytes(Bytes),
}

impl Destination {
    /// Uploads an object, and returns its location. An existing object is replaced.
    ///
    /// # Errors
    /// [`UploadError`].
    pub async fn put(
        &self,
        name: &str,
        content: Content<'_>,
        content_type: &'static str,
    ) -> Result<String, UploadError> {
        let key = self.key(name);
        let result = self.put_into(&self.bucket, &key, content.clone(), content_type).await;
        if let Err(UploadError::Answer { region: Some(region), .. }) = &result
            && let Some(bucket) = self.bucket.in_region(region)
        {
            return self.put_into(&bucket, &key, content, content_type).await;
        }
        result
    }

    /// Reads an object, or about its first `bytes_max` bytes. Many applications allow only uploads.
    ///
    /// # Errors
    /// [`UploadError`], which is a refusal if the object does not exist.
    pub async fn read(&self, name: &str, bytes_max: usize) -> Result<Vec<u8>, UploadError> {
        let key = self.key(name);
        let result = self.read_from(&self.bucket, &key, bytes_max).await;
        if let Err(UploadError::Answer { region: Some(region), .. }) = &result
            && let Some(bucket) = self.bucket.in_region(region)
        {
            return self.read_from(&bucket, &key, bytes_max).await;
        }
        result
    }

    /// The URL of an object, which is the same for all credentials and spellings of its name.
    #[must_use]
    pub fn url(&self, name: &str) -> String {
        location(&self.bucket, &self.key(name))
    }

    fn key(&self, name: &str) -> String {
        let parts = self.prefix.split('/').chain(name.split('/')).filter(|part| !part.is_empty());
        parts.collect::<Vec<_>>().join("/")
    }

    async fn read_from(&self, bucket: &Bucket, key: &str, bytes_max: usize) -> Result<Vec<u8>, UploadError> {
        let client = DestinationClient::new(bucket, self.allowed.as_ref())?;
        let (store, _) = open(bucket, client).map_err(|_| UploadError::Credentials)?;
        let mut bytes = Vec::new();
        for _ in 0..bytes_max.div_ceil(ANSWER_BYTES_MAX) {
            let part = store.read(key, bytes.len() as u64, ANSWER_BYTES_MAX).await;
            let Some(part) = part.map_err(|error| UploadError::of(&error))? else { break };
            bytes.extend_from_slice(&part.bytes);
            if bytes.len() as u64 >= part.length {
                break;
            }
        }

        Ok(bytes)
    }

    async fn put_into(
        &self,
        bucket: &Bucket,
        key: &str,
        content: Content<'_>,
        content_type: &'static str,
    ) -> Result<String, UploadError> {
        let client = DestinationClient::new(bucket, self.allowed.as_ref())?;
        let (store, signer) = open(bucket, client).map_err(|_| UploadError::Credentials)?;
        let uploaded: object_store::Result<String> = async {
            let mut upload = store.upload_with(key, options(bucket, content_type))?;
            match content {
                Content::File(path) => upload.finish_with_file(path, drop).await?,
                Content::Bytes(bytes) => {
                    upload.write(bytes).await?;
                    upload.finish().await?;
                }
            }

            if !self.signs_locations {
                return Ok(location(bucket, key));
            }
            Ok(signer.signed_url(http::Method::GET, &ObjectPath::parse(key)?, SIGNED_FOR).await?.into())
        }
        .await;
        uploaded.map_err(|error| UploadError::of(&error))
    }
}

/// LiveKit's messages have no endpoint for Azure, which national clouds and emulators need.
fn azure_endpoint() -> Option<String> {
    std::env::var("AZURE_STORAGE_ENDPOINT")
        .ok()
        .filter(|url| url::Url::parse(url).is_ok() && url.parse::<http::Uri>().is_ok())
}

fn location(bucket: &Bucket, key: &str) -> String {
    match (bucket.service(), azure_endpoint()) {
        (Service::Azure(azure), Some(url)) => format!("{}/{}/{key}", url.trim_end_matches('/'), azure.container_name),
        _ => bucket.location(key),
    }
}

/// Creates the provider's client. Credentials of the environment get a client of their own, since they may come from a metadata
/// service, whose address `client` refuses.
fn open(bucket: &Bucket, client: DestinationClient) -> object_store::Result<(Store, Box<dyn Signer>)> {
    fn both(store: impl ObjectStore + Signer + Clone) -> (Store, Box<dyn Signer>) {
        (Store::of(store.clone()), Box::new(store))
    }

    let retry = RetryConfig { max_retries: RETRIES_MAX, ..RetryConfig::default() };
    Ok(match bucket.service() {
        Service::S3(s3) => {
            // In the virtual-hosted style, object_store takes the endpoint as it is.
            let builder = AmazonS3Builder::new().with_endpoint(bucket.url()).with_virtual_hosted_style_request(true);
            let builder = builder.with_bucket_name(&s3.bucket).with_region(region(s3));
            let builder = if bucket.has_credentials() {
                let builder = builder.with_access_key_id(&s3.access_key).with_secret_access_key(&s3.secret);
                if s3.session_token.is_empty() { builder } else { builder.with_token(&s3.session_token) }
            } else {
                let own = AmazonS3Builder::from_env().with_bucket_name(&s3.bucket).build()?;
                builder.with_credentials(own.credentials().clone())
            };
            both(builder.with_retry(retry).with_http_connector(client).build()?)
        }
        Service::Google(google) => {
            let builder = GoogleCloudStorageBuilder::new().with_bucket_name(&google.bucket).with_retry(retry);
            if bucket.has_credentials() {
                both(builder.with_service_account_key(&google.credentials).with_http_connector(client).build()?)
            } else {
                let own = GoogleCloudStorageBuilder::from_env().with_bucket_name(&google.bucket).build()?;
                let store = builder.with_credentials(own.credentials().clone()).with_http_connector(client).build()?;
                (Store::of(store), Box::new(own))
            }
        }
        Service::Azure(azure) => {
            let named = |builder: MicrosoftAzureBuilder| {
                builder.with_account(&azure.account_name).with_container_name(&azure.container_name)
            };

            let mut builder = named(MicrosoftAzureBuilder::new());
            if let Some(endpoint) = azure_endpoint() {
                builder = builder.with_endpoint(endpoint);
            }

            let builder = if bucket.has_credentials() {
                builder.with_access_key(&azure.account_key)
            } else {
                builder.with_credentials(named(MicrosoftAzureBuilder::from_env()).build()?.credentials().clone())
            };
            both(builder.with_retry(retry).with_http_connector(client).build()?)
        }
    })
}

/// The type of an object, and the headers that a request names for S3.
fn options(bucket: &Bucket, content_type: &'static str) -> PutMultipartOptions {
    let mut options = PutMultipartOptions::default();
    options.attributes.insert(Attribute::ContentType, content_type.into());

    // Playlists and the latest image are replaced, and Google would serve an old version for an hour.
    if matches!(content_type, "application/x-mpegurl" | "image/jpeg") {
        options.attributes.insert(Attribute::CacheControl, "no-cache".into());
    }

    if let Service::S3(s3) = bucket.service() {
        let disposition = if s3.content_disposition.is_empty() { "inline" } else { &s3.content_disposition };
        options.attributes.insert(Attribute::ContentDisposition, ascii_disposition(disposition).into());
        for (key, value) in BTreeMap::from_iter(&s3.metadata) {
            options.attributes.insert(Attribute::Metadata(key.clone().into()), ascii_metadata(value).into());
        }
        url::form_urlencoded::parse(s3.tagging.as_bytes()).for_each(|(key, value)| options.tags.push(&key, &value));
    }

    options
}
