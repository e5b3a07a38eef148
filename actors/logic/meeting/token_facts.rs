//! The claims of a token that tell a meeting which person holds it.

use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;
use starling_protocol::token::Claims;

/// The claims of a device's token that the meeting needs beside its [`crate::Caller`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TokenFacts {
    /// The login or the application's user; empty if the device is a person of its own.
    pub account: String,
    /// Unix time in milliseconds at which Starling issued the token; `None` for a token that an application has signed.
    pub issued_ms: Option<i64>,
    /// Whether the host's grants come from another host.
    pub is_cohost: bool,
    /// Whether the token allows recording.
    pub may_record: bool,
    /// See [`Claims::link_author`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_author: Option<u64>,
}

impl TokenFacts {
    /// The facts of a token.
    pub fn of(claims: &Claims) -> Self {
        let is_page_token = claims.video.meeting_page;
        Self {
            account: if is_page_token { claims.account.clone() } else { String::new() },
            issued_ms: is_page_token.then(|| claims.issue_time_ms()),
            is_cohost: claims.video.cohost,
            may_record: claims.video.room_record,
            link_author: claims.link_author,
        }
    }

    /// Whether all facts have their defaults.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The person of the device with this identity.
    pub(crate) fn person<'a>(&'a self, identity: &'a ParticipantIdentity) -> &'a str {
        if self.account.is_empty() { identity } else { &self.account }
    }
}
