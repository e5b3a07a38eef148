//! Refused calls.

use super::xml::Xml;
use starling_runtime::calls::Unavailable;

const UNAVAILABLE: &str = "unavailable";

/// A call's `messageKey`, which clients compare, and its `message`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub(super) key: String,
    pub(super) message: String,
}

impl Failure {
    pub(super) fn new(key: impl Into<String>, message: impl ToString) -> Self {
        Self { key: key.into(), message: message.to_string() }
    }

    /// A parameter or the body is invalid.
    pub fn invalid(message: impl ToString) -> Self {
        Self::new("validationError", message)
    }

    /// The cluster cannot answer now.
    pub fn unavailable(message: impl ToString) -> Self {
        Self::new(UNAVAILABLE, message)
    }

    /// The `messageKey`.
    #[must_use]
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Whether the call may succeed if it is repeated.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        self.key == UNAVAILABLE
    }

    /// The answer to the call.
    #[must_use]
    pub fn to_xml(&self) -> String {
        Xml::default().message(&self.key, &self.message).response("FAILED")
    }
}

impl From<Unavailable> for Failure {
    fn from(error: Unavailable) -> Self {
        Self::unavailable(error)
    }
}
