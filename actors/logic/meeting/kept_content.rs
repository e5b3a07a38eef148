//! The content that a room stores with its report, if its tags ask for that.

use crate::request::{Caller, MeetingError};
use crate::{Meeting, chat, polls, questions};
use serde_json::{Value, json};
use starling_actor_types::shared_content::SharedContent;

/// Key of the setting. Its prefix is that of locks, which breakout rooms inherit.
pub(crate) const KEEPS_CONTENT: &str = "locks/rules/keeps-content";

impl Meeting {
    /// The public chat, notes, polls and questions; `None` if they end with the room.
    pub fn kept_content(&self) -> Option<Box<SharedContent>> {
        let keeps = self.records.get::<bool>(KEEPS_CONTENT)? && self.key_check().is_none();
        keeps.then(|| {
            Box::new(SharedContent {
                changed_ms: self.records.all().values().map(|record| record.at_ms).max().unwrap_or_default(),
                chat: chat::public_messages(&self.records),
                notes: self.documents.notes(&self.records),
                polls: polls::totals(&self.records),
                questions: questions::all(&self.records),
            })
        })
    }

    pub(crate) fn set_keeps_content(&mut self, keeps: bool, at_ms: i64) {
        self.records.put_apart(KEEPS_CONTENT, &keeps, at_ms);
        self.rules_changed(at_ms);
    }

    /// No request has the opposite effect: people decide what to write by the notice that they saw when they joined.
    pub(crate) fn discard_content(&mut self, caller: &Caller, now_ms: i64) -> Result<Value, MeetingError> {
        caller.require_host()?;
        self.set_keeps_content(false, now_ms);
        Ok(json!({}))
    }
}
