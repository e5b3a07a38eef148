//! API keys and their secrets.

use crate::limits::API_KEYS_MAX;
use crate::text_file::without_mark;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// A secret text, which `Debug` and serialization replace by `***`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a secret.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The secret text, for signing and verifying only.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// True if empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("***")
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str("***")
    }
}

impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self)
    }
}

/// Reasons why a list of API keys is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyRingError {
    /// A line is not `key: secret`.
    #[error("line {line} of the API keys is not \"key: secret\"")]
    Line {
        /// Line number, from 1.
        line: usize,
    },
    /// A key or secret is empty.
    #[error("API key {key:?} is empty or has an empty secret")]
    Empty {
        /// The key.
        key: String,
    },
    /// A key occurs twice.
    #[error("API key {key:?} occurs twice")]
    Twice {
        /// The key.
        key: String,
    },
    /// More keys than the limit.
    #[error("{count} API keys, at most {API_KEYS_MAX} are allowed")]
    TooMany {
        /// Number found.
        count: usize,
    },
}

/// The API keys that this node accepts, with their secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KeyRing {
    keys: BTreeMap<String, Secret>,
    /// The key that signs all links; empty = none was chosen.
    #[serde(skip)]
    pub link_key: String,
}

impl std::fmt::Debug for KeyRing {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "KeyRing({} keys)", self.keys.len())
    }
}

impl KeyRing {
    /// A ring with one key.
    #[must_use]
    pub fn single(key: impl Into<String>, secret: impl Into<String>) -> Self {
        Self { keys: BTreeMap::from([(key.into(), Secret::new(secret))]), ..Self::default() }
    }

    /// Parses `key: secret` lines, as in LiveKit's `--keys` and key files. Keys and secrets are the texts as written,
    /// without quotes around them. As in YAML, `#` begins a comment at the start of a line or after a space.
    ///
    /// # Errors
    /// [`KeyRingError`], which names the line or key.
    pub fn parse(text: &str) -> Result<Self, KeyRingError> {
        let mut keys = BTreeMap::new();
        for (index, line) in without_mark(text).lines().enumerate() {
            let line = line.trim();
            // YAML documents may begin with `---`.
            if line.is_empty() || line.starts_with('#') || line == "---" {
                continue;
            }

            let (key, secret) = line.split_once(':').ok_or(KeyRingError::Line { line: index + 1 })?;
            let key = scalar(key).to_owned();
            if keys.insert(key.clone(), Secret::new(scalar(secret))).is_some() {
                return Err(KeyRingError::Twice { key });
            }
        }

        let ring = Self { keys, ..Self::default() };
        ring.validate()?;
        Ok(ring)
    }

    /// Adds the keys of `other`, whose secrets replace those of the same keys.
    pub fn extend(&mut self, other: Self) {
        self.keys.extend(other.keys);
    }

    /// Checks keys that were read from a configuration file.
    ///
    /// # Errors
    /// [`KeyRingError`] for empty entries or too many.
    pub fn validate(&self) -> Result<(), KeyRingError> {
        if self.keys.len() > API_KEYS_MAX {
            return Err(KeyRingError::TooMany { count: self.keys.len() });
        }
        match self.keys.iter().find(|(key, secret)| key.is_empty() || secret.is_empty()) {
            // In YAML, `{key:secret}` without a space is a key without a value.
            Some((key, _)) => Err(KeyRingError::Empty { key: key.split(':').next().unwrap_or_default().to_owned() }),
            None => Ok(()),
        }
    }

    /// The secret of a key.
    #[must_use]
    pub fn secret(&self, key: &str) -> Option<&Secret> {
        self.keys.get(key)
    }

    /// The first key in alphabetical order. The node signs its own tokens with it.
    #[must_use]
    pub fn first(&self) -> Option<(&str, &Secret)> {
        self.keys.iter().next().map(|(key, secret)| (key.as_str(), secret))
    }

    /// The secret for a new link: that of the chosen key, or else of the request's, or else of the first one.
    #[must_use]
    pub fn for_link(&self, request_key: Option<&str>) -> Option<&Secret> {
        self.secret(&self.link_key).or_else(|| self.secret(request_key?)).or_else(|| Some(self.first()?.1))
    }

    /// All keys in alphabetical order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Secret)> {
        self.keys.iter().map(|(key, secret)| (key.as_str(), secret))
    }

    /// Number of keys.
    #[must_use]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// True if empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }
}

/// A key or secret without its quotes and without the comment after it.
fn scalar(text: &str) -> &str {
    let text = text.trim();
    let is_comment = |rest: &str| rest.trim_start().is_empty() || rest.trim_start().starts_with('#');
    let quoted = ['"', '\''].into_iter().find_map(|quote| {
        let (inside, rest) = text.strip_prefix(quote)?.split_once(quote)?;
        is_comment(rest).then_some(inside)
    });
    let comment = text.match_indices('#').find(|(index, _)| text[..*index].ends_with([' ', '\t']));
    quoted.unwrap_or_else(|| comment.map_or(text, |(index, _)| text[..index].trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_lines_are_parsed_and_comments_skipped() {
        let ring = KeyRing::parse("# ours\nalpha: one\n\n\"beta\": 'two:with colon'\n").expect("lines");
        assert_eq!(ring.len(), 2);
        assert_eq!(ring.secret("alpha").map(Secret::reveal), Some("one"));
        assert_eq!(ring.secret("beta").map(Secret::reveal), Some("two:with colon"));
        assert_eq!(ring.first().map(|(key, _)| key), Some("alpha"));
    }

    #[test]
    fn keys_and_secrets_are_the_texts_as_written() {
        let cases = [
            ("1e10", "1e10"),
            ("0x1f", "0x1f"),
            ("01234567890123456789012345678901", "01234567890123456789012345678901"),
            ("null", "null"),
            ("a#b", "a#b"),
            ("abc  # of ada", "abc"),
            ("'a #b' # of ada", "a #b"),
            ("\"it's\"", "it's"),
            ("\"half", "\"half"),
        ];

        for (written, secret) in cases {
            for text in [format!("key: {written}"), format!("\u{feff}---\r\nkey: {written}\r\n")] {
                let ring = KeyRing::parse(&text).expect(written);
                assert_eq!(ring.secret("key").map(Secret::reveal), Some(secret), "{text}");
            }
        }

        assert!(KeyRing::parse("1e10: one").expect("a key").secret("1e10").is_some());
    }

    #[test]
    fn errors_name_the_line_without_the_secret() {
        let cases = [
            ("alpha: one\nnonsense", "line 2 of the API keys is not \"key: secret\""),
            ("alpha:", "API key \"alpha\" is empty or has an empty secret"),
            (": one", "API key \"\" is empty or has an empty secret"),
            ("a: one\na: two", "API key \"a\" occurs twice"),
        ];
        for (text, message) in cases {
            assert_eq!(KeyRing::parse(text).unwrap_err().to_string(), message);
        }
    }

    #[test]
    fn a_secret_is_never_printed() {
        let ring = KeyRing::single("key", "hush");
        assert!(!format!("{ring:?}").contains("hush"));
        assert!(!serde_json::to_string(&ring).expect("json").contains("hush"));
    }
}
