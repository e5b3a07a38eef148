//! Reasons for which a request is refused.

use serde::{Deserialize, Serialize};
use starling_runtime::calls::Unavailable;
use starling_sip::Status;

/// Reasons for which a request is refused. None has a PIN or a password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TelephoneError {
    /// A field is wrong or not supported.
    #[error("{0}")]
    Invalid(String),
    /// No such trunk, rule or call.
    #[error("{0} does not exist")]
    Unknown(String),
    /// The same rule exists.
    #[error("the dispatch rule already exists as {0}")]
    Exists(String),
    /// The configuration or the call's state does not allow it.
    #[error("{0}")]
    NotReady(String),
    /// A limit is reached.
    #[error("{0}")]
    Full(String),
    /// The other side has refused a call or a transfer.
    #[error("sip status: {0}")]
    Sip(Status),
    /// A node or the storage does not answer.
    #[error("{0}")]
    Unavailable(String),
}

impl From<Unavailable> for TelephoneError {
    fn from(error: Unavailable) -> Self {
        Self::Unavailable(error.to_string())
    }
}

pub(crate) type Result<T> = std::result::Result<T, TelephoneError>;

pub(crate) fn invalid(text: impl ToString) -> TelephoneError {
    TelephoneError::Invalid(text.to_string())
}

pub(crate) fn require(is_valid: bool, rule: &str) -> Result<()> {
    if is_valid { Ok(()) } else { Err(invalid(rule)) }
}
