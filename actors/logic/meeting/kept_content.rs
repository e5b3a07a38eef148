//! The content that a room stores with its report, if its tags ask for that.

use crate::chat::{self, archive};
use crate::request::{Caller, MeetingError};
use crate::{Meeting, polls, questions};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use starling_actor_types::shared_content::SharedContent;

/// Key of the setting. Its prefix is that of locks, which breakout rooms inherit.
pub(crate) const KEEPS_CONTENT: &str = "locks/rules/keeps-content";

impl Meeting {
    /// The public chat, notes, whiteboard, polls and questions; `None` if they end with the room.
    pub fn kept_content(&self) -> Option<Box<SharedContent>> {
        if !self.keeps_content() {
            return None;
        }

        let whiteboard = self.documents.whiteboard(&self.records);
        let mut chat = chat::public_messages(&self.records, |id, author| self.is_message_deleted(id, author));
        for post in chat.iter_mut().filter(|post| !post.file.is_empty() && self.is_file_deleted(&post.file)) {
            post.file.clear();
        }

        Some(Box::new(SharedContent {
            changed_ms: self.records.all().values().map(|record| record.at_ms).max().unwrap_or_default(),
            chat,
            notes: self.documents.notes(&self.records),
            polls: polls::totals(&self.records),
            questions: questions::all(&self.records),
            pictures: self.pictures_on(&whiteboard),
            whiteboard: BASE64_STANDARD.encode(whiteboard),
            omitted_messages: archive::omitted(&self.records),
        }))
    }

    pub(crate) fn keeps_content(&self) -> bool {
        self.records.get(KEEPS_CONTENT) == Some(true) && self.key_check().is_none()
    }

    pub(crate) fn set_keeps_content(&mut self, keeps: bool, at_ms: i64) {
        self.records.put_apart(KEEPS_CONTENT, &keeps, at_ms);
        if !keeps {
            self.records.remove_prefix(archive::ALL);
            self.chat.archive.reset();
        }
        self.rules_changed(at_ms);
    }

    /// No request has the opposite effect: people decide what to write by the notice that they saw when they joined.
    pub(crate) fn discard_content(&mut self, caller: &Caller, now_ms: i64) -> Result<Value, MeetingError> {
        caller.require_host()?;
        self.set_keeps_content(false, now_ms);
        Ok(json!({}))
    }
}
