//! The section `integrations`: the applications that use the interfaces of BigBlueButton and Jitsi.

use super::ConfigError;
use serde::{Deserialize, Serialize};
use starling_protocol::keys::{KeyRing, Secret};
use std::collections::BTreeSet;

/// The section `integrations`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Integrations {
    /// Shared secrets for BigBlueButton's API, by a name to which the application's meetings and recordings belong; empty = off.
    pub bigbluebutton: KeyRing,
    /// Secrets of Jitsi's tokens, by application id; empty = Jitsi's links are off.
    pub jitsi: KeyRing,
    /// New and imported recordings of BigBlueButton's API start protected: a link from the application opens the player once, in one browser.
    pub protect_recordings: bool,
    /// The player of those recordings offers no download.
    pub hide_downloads: bool,
}

impl Integrations {
    /// Each setting with its name.
    #[must_use]
    pub fn settings(&self) -> [(&'static str, &KeyRing); 2] {
        [("integrations.bigbluebutton", &self.bigbluebutton), ("integrations.jitsi", &self.jitsi)]
    }

    /// Turns both interfaces on, for development mode. Libraries for tokens refuse shorter secrets.
    pub fn add_development_secrets(&mut self) {
        for (secrets, name) in [(&mut self.bigbluebutton, "bigbluebutton"), (&mut self.jitsi, "jitsi")] {
            if secrets.is_empty() {
                *secrets = KeyRing::single("dev", format!("{:0<64}", format!("development-secret-for-{name}-")));
            }
        }
    }

    /// An application with the secret of another one, or with that of an API key, would have their rights.
    pub(super) fn add_errors(&self, keys: &KeyRing, errors: &mut Vec<ConfigError>) {
        let mut used: BTreeSet<&str> = keys.iter().map(|(_, secret)| Secret::reveal(secret)).collect();
        for (name, secrets) in self.settings() {
            let wrong = secrets
                .iter()
                .filter(|(key, secret)| key.is_empty() || secret.is_empty() || !used.insert(secret.reveal()));
            errors.extend(wrong.map(|(key, _)| ConfigError::Bounds {
                name,
                value: format!("wrong at {:?}", key.split(':').next().unwrap_or_default()),
                bounds: "pairs of \"name: secret\", each with a secret that no other application and no API key has",
            }));
        }
    }
}
