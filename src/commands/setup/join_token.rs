//! The join token: one text with everything that a further machine of the cluster needs, including all keys.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use starling::config::{Config, Tls};
use starling_protocol::keys::{KeyRing, Secret};
use std::collections::BTreeMap;

/// Beginning of every token, with the version of its form.
const PREFIX: &str = "join1-";
/// Bytes of the hash at the end, by which an incompletely copied token is recognised.
const CHECK_BYTES: usize = 4;

/// Settings that all machines of a cluster share. Secret, so that it has no `Debug`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct JoinToken {
    cluster_name: String,
    /// One or two lines.
    cluster_key: String,
    seeds: Vec<String>,
    api_keys: BTreeMap<String, String>,
    domain: Vec<String>,
    email: String,
    /// Empty = the default.
    acme_url: String,
    storage: String,
    /// Variables of the service: the credentials of the storage.
    pub(crate) environment: BTreeMap<String, String>,
    /// Id and key for external account binding. Without them, the token has the form that older versions read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    external_account: Option<(String, String)>,
    /// YAML with the other settings that all nodes have in common. It follows the MessagePack, where older versions do not look.
    #[serde(skip)]
    pub(crate) shared_settings: String,
}

/// Reason why a token cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum JoinTokenError {
    #[error(
        "this is no join token: it has to begin with {PREFIX}, as `starling setup` prints it on a machine of the cluster"
    )]
    Other,
    #[error("the join token is incomplete or damaged: copy it from {PREFIX} to its end")]
    Damaged,
}

impl JoinToken {
    /// The token of a machine with this configuration, which other machines reach at `seeds`.
    pub(crate) fn new(config: &Config, mut seeds: Vec<String>, environment: BTreeMap<String, String>) -> Self {
        seeds.extend(config.cluster.seeds.iter().cloned());
        let mut known = std::collections::BTreeSet::new();
        seeds.retain(|seed| known.insert(seed.clone()));

        let acme_url = Some(&config.tls.acme_url).filter(|url| **url != Tls::default().acme_url);
        Self {
            cluster_name: config.cluster.name.clone(),
            cluster_key: config.cluster.key.reveal().to_owned(),
            seeds,
            api_keys: config.keys.iter().map(|(key, secret)| (key.to_owned(), secret.reveal().to_owned())).collect(),
            domain: config.tls.domain.clone(),
            email: config.tls.email.clone(),
            acme_url: acme_url.cloned().unwrap_or_default(),
            storage: config.storage.clone(),
            environment,
            shared_settings: String::new(),
            external_account: (!config.tls.eab_key_id.is_empty())
                .then(|| (config.tls.eab_key_id.clone(), config.tls.eab_hmac_key.reveal().to_owned())),
        }
    }

    /// Applies the settings, unless the configuration belongs to this cluster already.
    pub(crate) fn apply(&self, config: &mut Config) {
        if config.cluster.key.reveal() == self.cluster_key && !config.keys.is_empty() {
            return;
        }

        config.cluster.name.clone_from(&self.cluster_name);
        config.cluster.key = Secret::new(&self.cluster_key);
        config.cluster.seeds.clone_from(&self.seeds);
        config.keys = KeyRing::default();

        for (key, secret) in &self.api_keys {
            config.keys.extend(KeyRing::single(key, secret));
        }

        config.tls.domain.clone_from(&self.domain);
        config.tls.email.clone_from(&self.email);
        if !self.acme_url.is_empty() {
            config.tls.acme_url.clone_from(&self.acme_url);
        }

        if let Some((id, key)) = &self.external_account {
            config.tls.eab_key_id = id.clone();
            config.tls.eab_hmac_key = Secret::new(key);
        }
        config.storage.clone_from(&self.storage);
    }

    pub(crate) fn to_text(&self) -> String {
        // Texts, lists and maps are always serializable.
        let mut bytes = rmp_serde::to_vec(self).unwrap_or_default();
        bytes.extend(self.shared_settings.bytes());
        let hash = Sha256::digest(&bytes);
        bytes.extend(&hash[..CHECK_BYTES]);
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Parses a token; spaces and line breaks within it are ignored, because terminals add them.
    pub(crate) fn parse(text: &str) -> Result<Self, JoinTokenError> {
        let text: String = text.split_whitespace().collect();
        let encoded = text.strip_prefix(PREFIX).ok_or(JoinTokenError::Other)?;
        let bytes = URL_SAFE_NO_PAD.decode(encoded).map_err(|_| JoinTokenError::Damaged)?;
        let content = bytes.len().checked_sub(CHECK_BYTES).and_then(|length| bytes.split_at_checked(length));
        let (mut content, check) = content.ok_or(JoinTokenError::Damaged)?;
        if Sha256::digest(content)[..CHECK_BYTES] != *check {
            return Err(JoinTokenError::Damaged);
        }

        let token = rmp_serde::from_read(&mut content).map_err(|_| JoinTokenError::Damaged)?;
        Ok(Self { shared_settings: String::from_utf8(content.into()).map_err(|_| JoinTokenError::Damaged)?, ..token })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first() -> Config {
        let mut config = Config { keys: KeyRing::single("key", "secret"), ..Config::default() };
        config.cluster.key = Secret::new("a\nb");
        config.tls.domain = vec!["meet.example.org".into()];
        config.tls.email = "ada@example.org".into();
        config.storage = "s3://meetings/prod".into();
        config
    }

    #[test]
    fn token_configures_a_further_machine() {
        let first = first();
        let environment = BTreeMap::from([("AWS_REGION".to_owned(), "eu".to_owned())]);
        let text = JoinToken::new(&first, vec!["192.0.2.1:7946".into()], environment.clone()).to_text();
        let wrapped = format!(" {}\r\n{}\n", &text[..30], &text[30..]);
        let token = JoinToken::parse(&wrapped).expect("a token");
        assert_eq!(token.environment, environment);

        let mut second = Config::default();
        token.apply(&mut second);
        let mut expected = first;
        expected.cluster.seeds = vec!["192.0.2.1:7946".into()];
        assert!(second == expected);

        let third = JoinToken::new(&second, vec!["192.0.2.2:7946".into(), "192.0.2.1:7946".into()], environment);
        assert_eq!(third.seeds, ["192.0.2.2:7946", "192.0.2.1:7946"]);
        third.apply(&mut second);
        assert!(second == expected, "a machine of the cluster keeps its seeds");
    }

    #[test]
    fn external_account_reaches_the_file_of_a_further_machine() {
        let mut first = first();
        let mut second = Config::default();
        first.tls.eab_key_id = "kid".into();
        first.tls.eab_hmac_key = Secret::new("AQAB");
        let text = JoinToken::new(&first, Vec::new(), BTreeMap::new()).to_text();
        JoinToken::parse(&text).expect("a token").apply(&mut second);
        let yaml = Some(crate::commands::setup::settings::file_text(&second, "node.yaml"));
        let written = starling::config::load(&starling::config::Sources { yaml, ..Default::default() });
        assert_eq!(written.config.tls, first.tls);
    }

    #[test]
    fn damaged_tokens_are_refused() {
        let text = JoinToken::new(&first(), Vec::new(), BTreeMap::new()).to_text();
        for length in PREFIX.len()..text.len() {
            assert_eq!(JoinToken::parse(&text[..length]).err(), Some(JoinTokenError::Damaged));
        }
        let changed = text.replace(&text[40..41], if &text[40..41] == "A" { "B" } else { "A" });
        assert_eq!(JoinToken::parse(&changed).err(), Some(JoinTokenError::Damaged));
        for other in ["", "eyJhbGciOiJIUzI1NiJ9.e30.x", "join"] {
            assert_eq!(JoinToken::parse(other).err(), Some(JoinTokenError::Other));
        }
    }
}
