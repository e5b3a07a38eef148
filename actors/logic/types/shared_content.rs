//! The public chat, notes, polls and questions of a room, as they were at its end.

use serde::{Deserialize, Serialize};
use starling_protocol::ParticipantIdentity;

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

    /// Removes the messages and questions of some authors.
    pub fn erase(&mut self, is_erased: impl Fn(&ParticipantIdentity) -> bool) {
        self.chat.retain(|post| !is_erased(&post.identity));
        self.questions.retain(|post| !is_erased(&post.identity));
    }
}
