//! Keys that a configuration file may have: Starling's own, and those of LiveKit without effect.

use super::without_effect::{self, WITHOUT_EFFECT, Warning};
use super::yaml::{Node, Place, Section, Value, shown_key};
use serde_json::{Map, Value as Json};

/// LiveKit's older names of settings, which replace the newer ones unless they are 0.
pub const OLDER_KEYS: [(&str, &str); 3] = [
    ("room.max_metadata_size", "limit.max_metadata_size"),
    ("room.max_participant_identity_length", "limit.max_participant_identity_length"),
    ("room.max_room_name_length", "limit.max_room_name_length"),
];

/// Sections whose keys the operator chooses.
const FREE_SECTIONS: &[&str] = &[
    "keys",
    "integrations.bigbluebutton",
    "integrations.jitsi",
    "room.room_configurations",
    "scaling.pools",
    "egress.storage.s3.metadata",
];

/// Keys of LiveKit's egress service, and what to do instead. Those of `storage` are given without their provider.
const EGRESS_KEYS: [(&[&str], &str); 4] = [
    (&["s3", "gcp", "azure", "egress.s3", "egress.gcp", "egress.azure"], "move it into egress.storage"),
    (&["proxy_config"], "set the variable HTTPS_PROXY"),
    (&["max_retries", "max_retry_delay", "min_retry_delay"], "remove it, as uploads are retried for a day"),
    (&["backup", "aws_log_level"], "remove it, as the cluster keeps and reports what it cannot upload"),
];

/// An invalid key in a configuration file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// No setting has this key.
    #[error("{place}: unknown key {path:?}, did you mean {nearest:?}?")]
    Unknown {
        /// Place of the key.
        place: Place,
        /// Full path of the key.
        path: String,
        /// Path of the most similar key.
        nearest: String,
    },
    /// A setting of LiveKit's egress service has another place here, or none.
    #[error("{place}: {path:?} is not supported: {advice}")]
    Unsupported {
        /// Place of the key.
        place: Place,
        /// Full path of the key.
        path: String,
        /// What to do.
        advice: &'static str,
    },
    /// A section has a single value in place of keys.
    #[error("{place}: {path:?} must be a section with keys")]
    NotSection {
        /// Place of the section.
        place: Place,
        /// Path of the section.
        path: String,
    },
}

/// All leaves of the settings with their dotted paths. Lists, and sections with free keys, are leaves.
pub(super) fn leaves(settings: &Map<String, Json>) -> Vec<(String, &Json)> {
    let mut found = Vec::new();
    collect(settings, "", &mut found);
    found
}

fn collect<'a>(section: &'a Map<String, Json>, path: &str, found: &mut Vec<(String, &'a Json)>) {
    for (key, value) in section {
        let full = join(path, key);
        match value {
            Json::Object(inner) if !FREE_SECTIONS.contains(&full.as_str()) => collect(inner, &full, found),
            leaf => found.push((full, leaf)),
        }
    }
}

/// What the check of a file's keys has found.
#[derive(Default)]
pub(super) struct KeyCheck {
    pub(super) warnings: Vec<Warning>,
    pub(super) errors: Vec<KeyError>,
}

/// Checks every key of `file` against `known`, the default configuration. Afterwards `file` has only keys with an
/// effect.
pub(super) fn check(file: &mut Section, known: &Map<String, Json>) -> KeyCheck {
    let mut check = KeyCheck::default();
    rename_older(file);
    check.visit(file, known, known, "");
    check
}

impl KeyCheck {
    /// Checks the keys of one section, and of the sections in it.
    fn visit(&mut self, file: &mut Section, known: &Map<String, Json>, all: &Map<String, Json>, path: &str) {
        file.retain(|name, node| {
            let full = join(path, name);
            if !known.contains_key(name) && without_effect::row_of(&full).is_some() {
                self.warnings.extend(without_effect::warnings(&full, node));
                return false;
            }

            let short = if path.starts_with("egress.storage.") { name } else { &full };
            if let Some((_, advice)) = EGRESS_KEYS.iter().find(|(keys, _)| keys.contains(&short.as_str())) {
                self.errors.push(KeyError::Unsupported { place: node.place.clone(), path: full, advice });
                return false;
            }

            let Some(expected) = known.get(name) else {
                let beside = known.keys().map(|key| join(path, key));
                let place = node.place.clone();
                let nearest = nearest(&full, beside, all);
                self.errors.push(KeyError::Unknown { place, path: shown_key(&full).to_owned(), nearest });
                return false;
            };
            if is_unset(node, expected) {
                return false;
            }

            match (expected, &mut node.value) {
                (Json::Object(_), _) if FREE_SECTIONS.contains(&full.as_str()) => true,
                (Json::Object(expected), Value::Section(section)) => {
                    self.visit(section, expected, all, &full);
                    true
                }
                // Each entry of such a list is a section.
                (Json::Array(expected), Value::List(entries)) => {
                    let expected = expected.first().and_then(Json::as_object);
                    for (expected, entry) in entries.iter_mut().filter_map(|entry| Some((expected?, entry))) {
                        if let Value::Section(section) = &mut entry.value {
                            self.visit(section, expected, all, &format!("{full}[]"));
                        }
                    }
                    true
                }
                (Json::Object(_), _) => {
                    self.errors.push(KeyError::NotSection { place: node.place.clone(), path: full });
                    false
                }
                _ => true,
            }
        });
    }
}

/// Whether a key has no value, as in `region:`, and keeps its default. A secret may be the text `null`.
fn is_unset(node: &Node, expected: &Json) -> bool {
    let is_secret = expected.as_str() == Some("***");
    node.is_null() && (!is_secret || matches!(&node.value, Value::Plain(text) if text.is_empty()))
}

fn rename_older(file: &mut Section) {
    // In LiveKit's egress service `storage` is a section. If both are given, the key check refuses that one.
    let has_own =
        file.get("egress").is_some_and(|it| matches!(&it.value, Value::Section(keys) if keys.contains_key("storage")));
    if !has_own
        && file.get("storage").is_some_and(|storage| matches!(storage.value, Value::Section(_)))
        && let Some(storage) = file.remove("storage")
    {
        set(file, "egress.storage", storage);
    }

    for (older, newer) in OLDER_KEYS {
        let inner = |file: &mut Section, path: &str| {
            let (section, key) = path.split_once('.')?;
            let Value::Section(section) = &mut file.get_mut(section)?.value else { return None };
            section.remove(key)
        };
        let Some(value) = inner(file, older) else { continue };
        if !matches!(&value.value, Value::Plain(text) if text == "0" || text.is_empty()) {
            set(file, newer, value);
        }
    }
}

/// Sets the value at a dotted path. Sections that are missing are added, and single values in their place replaced.
pub(super) fn set(section: &mut Section, path: &str, node: Node) {
    let Some((name, rest)) = path.split_once('.') else {
        section.insert(path.to_owned(), node);
        return;
    };

    let place = node.place.clone();
    let below = section.entry(name.to_owned()).or_insert_with(|| Node { place, value: Value::Section(Section::new()) });
    if !matches!(below.value, Value::Section(_)) {
        below.value = Value::Section(Section::new());
    }
    if let Value::Section(inner) = &mut below.value {
        set(inner, rest, node);
    }
}

/// The most similar key: one with the same name in another section, otherwise the one with the smallest edit distance.
/// `beside` has the paths of the keys in the same section.
pub(super) fn nearest(full: &str, beside: impl Iterator<Item = String>, known: &Map<String, Json>) -> String {
    let name = |path: &str| path.rsplit('.').next().unwrap_or_default().to_owned();
    let similarity = |candidate: &String| {
        let distance = strsim::damerau_levenshtein(full, candidate);
        (if name(candidate) == name(full) { 1 } else { distance }, distance)
    };
    let own = beside.chain(leaves(known).into_iter().map(|(path, _)| path));
    let without_effect = WITHOUT_EFFECT.iter().map(|row| row.setting.to_owned());
    let of_pools = full.starts_with("scaling.").then(super::scaling::pool_keys).unwrap_or_default();
    own.chain(without_effect).chain(of_pools).min_by_key(similarity).unwrap_or_default()
}

fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
