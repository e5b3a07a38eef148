//! Flags of the commands that sign tokens with an API key.

use clap::Args;
use rand::RngExt as _;
use starling::config::{DEV_KEY, DEV_SECRET, Sources, load, read_file};
use starling_protocol::keys::Secret;
use std::path::Path;

/// Configuration of the node on this machine, whose first API key signs if no other one is given. Only root can read it.
pub(crate) const NODE_FILE: &str = "/etc/starling/node.yaml";

/// An API key and its secret.
#[derive(Clone, Default, Args)]
pub(crate) struct KeyFlags {
    /// API key (or LIVEKIT_API_KEY).
    #[arg(long, env = "LIVEKIT_API_KEY")]
    pub(crate) api_key: Option<String>,
    /// API secret (or LIVEKIT_API_SECRET).
    #[arg(long, env = "LIVEKIT_API_SECRET", hide_env_values = true)]
    pub(crate) api_secret: Option<String>,
    /// Sign with devkey/secret, even if the variables hold another key.
    #[arg(long)]
    pub(crate) dev: bool,
}

/// The API key or its secret is missing.
#[derive(Debug, thiserror::Error)]
#[error(
    "no API key: give --api-key and --api-secret (LIVEKIT_API_KEY, LIVEKIT_API_SECRET), or --dev; root needs none on a machine \
     with {NODE_FILE}"
)]
pub(crate) struct NoKey;

impl KeyFlags {
    /// API key and secret. Without flags and variables they are those of the node on this machine; `None` if it has none.
    ///
    /// # Errors
    /// [`NoKey`] when only one of them is given.
    pub(crate) fn pair(&self) -> Result<Option<(String, Secret)>, NoKey> {
        match (self.dev, &self.api_key, &self.api_secret) {
            (true, _, _) => Ok(Some((DEV_KEY.to_owned(), Secret::new(DEV_SECRET)))),
            (false, Some(key), Some(secret)) => Ok(Some((key.clone(), Secret::new(secret)))),
            (false, None, None) => Ok(key_of_file(Path::new(NODE_FILE))),
            _ => Err(NoKey),
        }
    }
}

/// The first API key of a configuration file.
fn key_of_file(file: &Path) -> Option<(String, Secret)> {
    let loaded = load(&Sources { yaml: Some(read_file(file).ok()?), ..Sources::default() });
    loaded.config.keys.first().map(|(key, secret)| (key.to_owned(), secret.clone()))
}

/// A new API key and its secret.
pub(crate) fn new_api_key() -> (String, String) {
    let mut random = rand::rng();
    let mut text = |length: usize| -> String {
        (0..length).map(|_| char::from(random.sample(rand::distr::Alphanumeric))).collect()
    };
    (format!("API{}", text(12)), text(44))
}
