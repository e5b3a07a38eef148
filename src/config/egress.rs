//! The section `egress`: the servers that requests may name, and the default bucket in the format of LiveKit's egress service.

use super::error::ConfigError;
use super::section::cidr_errors;
use serde::{Deserialize, Serialize};
use starling_egress::{DeliveryConfig, VideoEncoder};
use starling_protocol::keys::Secret;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::storage_config::Provider;
use starling_runtime::address::{AllowedAddresses, DEVELOPMENT_BLOCKS};
use starling_runtime::bucket::Bucket;
use std::collections::BTreeMap;

/// The section `egress`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Egress {
    /// Private addresses, or blocks of them, that the destination of a request may have.
    pub allowed_networks: Vec<String>,
    /// The encoder of live streams.
    pub video_encoder: VideoEncoder,
    /// Whether the id of an egress is enough to watch its HLS.
    pub public_hls: bool,
    /// Uploads of recordings.
    pub storage: EgressStorage,
}

/// LiveKit's `storage`. At most one provider has settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EgressStorage {
    prefix: String,
    generate_presigned_url: bool,
    s3: S3,
    gcp: Google,
    azure: Azure,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct S3 {
    bucket: String,
    region: String,
    endpoint: String,
    force_path_style: bool,
    access_key: Secret,
    secret: Secret,
    session_token: Secret,
    metadata: BTreeMap<String, String>,
    tagging: String,
    content_disposition: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Google {
    bucket: String,
    credentials_json: Secret,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Azure {
    account_name: String,
    account_key: Secret,
    container_name: String,
}

impl EgressStorage {
    /// The providers that have settings.
    fn providers(&self) -> Vec<Provider> {
        let Self { s3, gcp, azure, .. } = self.clone();
        let providers = [
            (s3 != S3::default()).then(|| {
                Provider::S3(lk::S3Upload {
                    access_key: s3.access_key.reveal().into(),
                    secret: s3.secret.reveal().into(),
                    session_token: s3.session_token.reveal().into(),
                    region: s3.region,
                    endpoint: s3.endpoint,
                    bucket: s3.bucket,
                    force_path_style: s3.force_path_style,
                    metadata: s3.metadata.into_iter().collect(),
                    tagging: s3.tagging,
                    content_disposition: s3.content_disposition,
                    ..Default::default()
                })
            }),
            (gcp != Google::default()).then(|| {
                let credentials = gcp.credentials_json.reveal().into();
                Provider::Gcp(lk::GcpUpload { credentials, bucket: gcp.bucket, proxy: None })
            }),
            (azure != Azure::default()).then(|| {
                let Azure { account_name, account_key, container_name } = azure;
                let account_key = account_key.reveal().into();
                Provider::Azure(lk::AzureBlobUpload { account_name, account_key, container_name })
            }),
        ];
        providers.into_iter().flatten().collect()
    }
}

impl Egress {
    /// The settings of uploads. They are complete only if the configuration is valid.
    #[must_use]
    pub fn delivery(&self, is_development: bool) -> DeliveryConfig {
        let mut allowed = self.allowed_networks.clone();
        if is_development {
            allowed.extend(DEVELOPMENT_BLOCKS.map(str::to_owned));
        }

        DeliveryConfig {
            bucket: self.storage.providers().pop().and_then(|provider| Bucket::new(provider).ok()),
            allowed: AllowedAddresses::new(allowed),
            prefix: self.storage.prefix.clone(),
            signs_locations: self.storage.generate_presigned_url,
        }
    }

    pub(super) fn add_errors(&self, errors: &mut Vec<ConfigError>) {
        errors.extend(cidr_errors("egress.allowed_networks", &self.allowed_networks));
        let providers = self.storage.providers();
        let prefix = &self.storage.prefix;

        let mut refuse = |problem: String| errors.push(ConfigError::EgressStorage(problem));
        if providers.len() > 1 {
            refuse("only one of s3, gcp and azure can have settings".into());
        }
        if prefix.contains(char::is_control) || prefix.split('/').any(|part| matches!(part, "." | "..")) {
            refuse(format!("prefix is {prefix:?}, but must be a path without \".\", \"..\" and control characters"));
        }

        providers
            .into_iter()
            .filter_map(|provider| Bucket::new(provider).err())
            .for_each(|error| refuse(error.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Config, Sources, load};

    fn config(yaml: &str) -> Config {
        let loaded = load(&Sources { yaml: Some(format!("keys: {{key: secret}}\n{yaml}")), ..Sources::default() });
        assert!(loaded.errors.is_empty(), "{:?}", loaded.errors);
        loaded.config
    }

    #[test]
    fn the_storage_section_of_livekits_egress_names_the_default_bucket() {
        let config = config("storage:\n  s3: {bucket: films, access_key: HIDDEN, secret: HIDDEN, metadata: {team: a}}");
        assert_eq!((config.validate(), &*config.storage), (Ok(()), ""));
        assert_eq!(config.egress.delivery(false).bucket.unwrap().to_string(), "S3 bucket films");
        assert!(!format!("{config:?}{}", serde_json::to_string(&config).unwrap()).contains("HIDDEN"));
    }

    #[test]
    fn other_settings_of_livekits_egress_are_no_typos() {
        for (yaml, advice) in [("s3: {bucket: a}", "move it"), ("storage: {s3: {max_retries: 3}}", "retried for a day")]
        {
            let loaded = load(&Sources { yaml: Some(yaml.into()), ..Sources::default() });
            assert!(loaded.errors.iter().any(|error| error.to_string().contains(advice)), "{:?}", loaded.errors);
        }
    }

    #[test]
    fn wrong_settings_are_refused_with_their_cause() {
        for (section, cause) in [
            ("{allowed_networks: [minio]}", "egress.allowed_networks is \"minio\""),
            ("{storage: {s3: {region: eu-west-1}}}", "egress.storage: s3.bucket must be"),
            ("{storage: {s3: {bucket: a}, gcp: {bucket: b}}}", "only one of"),
            ("{storage: {prefix: ../a}}", "prefix is"),
        ] {
            let error = config(&format!("egress: {section}")).validate().unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
