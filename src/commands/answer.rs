//! An answer of the admin API. `--json` prints all of it, also the fields that only a newer node knows.

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::ops::Deref;

#[derive(Debug)]
pub(crate) struct Answer<T> {
    pub(crate) body: T,
    pub(crate) json: Value,
}

impl<T> Deref for Answer<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.body
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Answer<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        Ok(Self { body: T::deserialize(&json).map_err(D::Error::custom)?, json })
    }
}

impl<T> Serialize for Answer<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

/// One page of a list.
#[derive(Deserialize)]
pub(crate) struct Page<T> {
    #[serde(
        alias = "audit",
        alias = "events",
        alias = "files",
        alias = "meetings",
        alias = "recordings",
        alias = "reports"
    )]
    pub(crate) items: Vec<T>,
    /// The parameter `after` of the next page.
    pub(crate) next: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use starling::http::admin_api::MovedBody;

    #[test]
    fn unknown_fields_are_kept_and_missing_ones_named() {
        let newer = json!({"room": "a", "host": "one", "epoch": 2, "zone": "z"});
        let answer = Answer::<MovedBody>::deserialize(&newer).unwrap();
        assert_eq!((answer.host.as_str(), json!(answer)), ("one", newer));

        let error = Answer::<MovedBody>::deserialize(json!({"room": "a"})).unwrap_err();
        assert_eq!(error.to_string(), "missing field `host`");
    }
}
