//! The metadata and attributes in a refreshed token. Browsers send their token in the URL, which proxies such as nginx limit
//! to 8 kB, so the token leaves out large values. The room supplies them when the client joins again with it
//! (`room/omitted_values.rs`).

use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::collections::BTreeMap;

/// Bytes of JSON for the values. The token then has about 3.5 kB, which leaves room for the offer in a `join_request`.
const VALUES_BYTES_MAX: usize = 2_048;

/// Metadata and attributes of a refreshed token.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TokenValues {
    /// The participant's metadata.
    pub metadata: String,
    /// The participant's attributes.
    pub attributes: BTreeMap<String, String>,
    /// Whether some of the participant's values are missing.
    pub omits_values: bool,
}

impl TokenValues {
    /// As many of a participant's values as fit, the smallest first. They may always be as large as those of the token with
    /// which the client has joined, because that one has passed its proxies.
    pub fn of(info: &lk::ParticipantInfo, joined_with: &Claims) -> Self {
        let attributes = joined_with.attributes.iter().map(|(key, value)| json_bytes(Some(key), value));
        let mut free = VALUES_BYTES_MAX.max(json_bytes(None, &joined_with.metadata) + attributes.sum::<usize>());
        let all = info.attributes.iter().map(|(key, value)| (Some(key), value)).chain([(None, &info.metadata)]);
        let mut all: Vec<_> = all.map(|(key, value)| (json_bytes(key, value), key, value)).collect();
        all.sort_unstable();

        let mut values = Self::default();
        for (bytes, key, value) in all {
            let Some(rest) = free.checked_sub(bytes) else {
                values.omits_values = true;
                break;
            };
            free = rest;
            match key {
                Some(key) => drop(values.attributes.insert(key.clone(), value.clone())),
                None => values.metadata.clone_from(value),
            }
        }

        values
    }
}

/// Size of an attribute, or without a key of the metadata, with quotes and escapes.
fn json_bytes(key: Option<&String>, value: &str) -> usize {
    let bytes = |text: &str| serde_json::to_string(text).map_or(text.len(), |json| json.len() + 1);
    key.map_or(0, |key| bytes(key)) + bytes(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(metadata: &str, attributes: &[(&str, &str)]) -> lk::ParticipantInfo {
        let attributes = attributes.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        lk::ParticipantInfo { metadata: metadata.to_owned(), attributes, ..Default::default() }
    }

    #[test]
    fn only_the_values_that_do_not_fit_are_left_out() {
        let large = "x".repeat(50_000);
        let values = TokenValues::of(&info("small", &[("role", "host"), ("notes", &large)]), &Claims::default());
        let attributes = [("role".to_owned(), "host".to_owned())].into();
        assert_eq!(values, TokenValues { metadata: "small".into(), attributes, omits_values: true });
        assert!(!TokenValues::of(&info("small", &[("role", "host")]), &Claims::default()).omits_values);
    }

    #[test]
    fn escapes_count_towards_the_size() {
        assert!(!TokenValues::of(&info(&"x".repeat(1_500), &[]), &Claims::default()).omits_values);
        assert!(TokenValues::of(&info(&"\"".repeat(1_500), &[]), &Claims::default()).omits_values);
    }

    #[test]
    fn large_values_of_the_first_token_stay() {
        let first = Claims { metadata: "x".repeat(6_000), ..Claims::default() };
        assert_eq!(TokenValues::of(&info(&first.metadata, &[]), &first).metadata, first.metadata);
    }
}
