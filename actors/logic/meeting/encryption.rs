//! Meetings with end-to-end encryption. Their pages share a key that no node has, so features that need the content at the server are off.

use crate::Meeting;
use crate::method::{
    BreakoutsMethod, DocumentsMethod, Method, PollsMethod, QuestionsMethod, SlidesMethod, WebinarMethod,
};
use crate::request::MeetingError;

/// Prefix of the record whose key ends with the key check. Its own prefix is that of locks, which breakout rooms and subrooms copy.
pub(crate) const ENCRYPTED: &str = "locks/rules/encrypted-";
/// Length of a key check, hexadecimal digits.
pub const KEY_CHECK_DIGITS: usize = 32;

/// The features that are off, each with the request that it needs.
const REQUESTS: [(&str, Method); 6] = [
    ("polls", Method::Polls(PollsMethod::Create)),
    ("questions", Method::Questions(QuestionsMethod::Ask)),
    ("webinars", Method::Webinar(WebinarMethod::Mode)),
    ("notes and whiteboard", Method::Documents(DocumentsMethod::Update)),
    ("stored slides", Method::Slides(SlidesMethod::Add)),
    ("messages to breakout rooms", Method::Breakouts(BreakoutsMethod::Message)),
];

/// Whether a text has the form of a key check: a value that pages derive from the key, and by which they recognise a wrong key.
pub fn is_key_check(text: &str) -> bool {
    text.len() == KEY_CHECK_DIGITS && text.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}

impl Meeting {
    /// The key check of an encrypted meeting.
    pub fn key_check(&self) -> Option<&str> {
        self.records.sizes(ENCRYPTED).next().and_then(|(key, _)| key.strip_prefix(ENCRYPTED))
    }

    /// Makes the meeting an encrypted one. Returns `false` for an invalid value, and for another key than its present one.
    pub(crate) fn configure_encryption(&mut self, key_check: &str, at_ms: i64) -> bool {
        if let Some(present) = self.key_check() {
            return present == key_check;
        }
        if !is_key_check(key_check) {
            return false;
        }

        self.records.put_apart(&format!("{ENCRYPTED}{key_check}"), &true, at_ms);
        self.rules_changed(at_ms);
        true
    }

    /// Refuses a request that would give the server content of an encrypted meeting.
    pub(crate) fn require_no_content(&self, method: &Method) -> Result<(), MeetingError> {
        match REQUESTS.into_iter().find(|(_, request)| request == method) {
            Some((feature, _)) => self.require_unencrypted(feature),
            None => Ok(()),
        }
    }

    pub(crate) fn require_unencrypted(&self, feature: &'static str) -> Result<(), MeetingError> {
        if self.key_check().is_some() { Err(MeetingError::Encrypted(feature)) } else { Ok(()) }
    }
}
