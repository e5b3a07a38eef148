//! Hashes of the settings that must be the same on all nodes, by which nodes compare them without sending secrets.

use super::Config;
use serde_json::{Value, json};
use starling_access::derived_keys::derive;
use std::collections::BTreeMap;

/// Settings, and sections whose settings are compared one by one.
const COMPARED: [&str; 16] = [
    "admin.users",
    "audit",
    "egress.public_hls",
    "egress.storage",
    "link_key",
    "meetings",
    "recording.keep",
    "recording.keep_capture",
    "report",
    "room",
    "scaling",
    "storage",
    "telephone.providers",
    "transcription.url",
    "upload",
    "webhook",
];

/// A hash for the name of each such setting.
pub(crate) fn fingerprints(config: &Config) -> BTreeMap<String, String> {
    let all = serde_json::to_value(config).unwrap_or_default();
    let mut values = BTreeMap::new();
    for name in COMPARED {
        match name.split('.').fold(&all, |section, key| &section[key]) {
            Value::Object(section) => {
                values.extend(section.iter().map(|(key, value)| (format!("{name}.{key}"), value.clone())))
            }
            value => drop(values.insert(name.to_owned(), value.clone())),
        }
    }

    // The JSON has no secrets.
    for (name, keys) in config.integrations.settings().into_iter().chain([("keys", &config.keys)]) {
        values.insert(name.into(), json!(BTreeMap::from_iter(keys.iter().map(|(key, secret)| (key, secret.reveal())))));
    }
    values.into_iter().map(|(name, value)| (name, derive(&value.to_string(), "setting").reveal().to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_compared_setting_exists() {
        let all = serde_json::to_value(Config::default()).unwrap();
        for name in COMPARED {
            assert!(all.pointer(&format!("/{}", name.replace('.', "/"))).is_some(), "{name}");
        }
    }
}
