//! The public chat, notes, whiteboard, polls and questions of a room, as they were at its end.

use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeSet;

/// The content of one room. It has no private messages, and names no voters.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct SharedContent {
    /// Unix time of the room's last change, milliseconds. It is the first field, so the later of two copies is the greater one.
    pub changed_ms: i64,
    /// Oldest first.
    pub chat: Vec<Post>,
    /// Plain text.
    pub notes: String,
    /// Oldest first.
    pub polls: Vec<PollResult>,
    /// Questions of a webinar, oldest first.
    pub questions: Vec<Post>,
    /// A Yjs update in base64; empty for a blank whiteboard.
    pub whiteboard: String,
    /// Ids of the chat files on the whiteboard.
    pub pictures: BTreeSet<String>,
    /// Number of the public messages for which the room had no space.
    pub omitted_messages: usize,
}

/// A chat message or a question.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Post {
    /// Unix time, milliseconds.
    pub at_ms: i64,
    /// Identity of the author; empty for the server.
    pub identity: ParticipantIdentity,
    /// Name of the author.
    pub name: String,
    /// Plain text.
    pub text: String,
    /// Id of the message's chat file; empty for none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub file: String,
}

/// A poll with its totals.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct PollResult {
    /// Plain text.
    pub question: String,
    /// Each option with its votes.
    pub options: Vec<(String, usize)>,
    /// Number of people who voted.
    pub voters: usize,
}

impl SharedContent {
    /// Identities of the authors of messages and questions.
    pub fn authors(&self) -> impl Iterator<Item = &ParticipantIdentity> {
        self.chat.iter().chain(&self.questions).map(|post| &post.identity)
    }

    /// Ids of the chat files in the messages and on the whiteboard.
    pub fn files(&self) -> impl Iterator<Item = &String> {
        self.chat.iter().map(|post| &post.file).filter(|file| !file.is_empty()).chain(&self.pictures)
    }

    /// Removes the whiteboard and the references to chat files.
    pub fn keep_only_text(&mut self) {
        self.whiteboard.clear();
        self.pictures.clear();
        self.chat.iter_mut().for_each(|post| post.file.clear());
    }

    /// Removes the messages and questions of some authors.
    pub fn erase(&mut self, is_erased: impl Fn(&ParticipantIdentity) -> bool) {
        self.chat.retain(|post| !is_erased(&post.identity));
        self.questions.retain(|post| !is_erased(&post.identity));
    }
}
