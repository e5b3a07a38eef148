//! Messages that hosts have deleted. A record of each keeps its author from sending it again as an edit, and its file from being
//! downloaded.

use super::{FILE_ID, Message, PREFIX, StoredMessage, archive, key_end, key_of};
use crate::Meeting;
use crate::events::{ChatDeletion, Event};
use crate::records::digest;
use crate::request::{Caller, MeetingError, read};
use serde_json::{Value, json};
use starling_actor_types::shared_content::Post;
use starling_protocol::ParticipantIdentity;

/// Records of deleted messages, and as many of files. The oldest are dropped first.
const DELETED_MAX: usize = 1_000;
const MESSAGES: &str = "deleted/messages/";
const FILES: &str = "deleted/files/";

impl Meeting {
    /// Deletes a message. Pages also show messages that the history lacks, such as lossy ones, so all receive the event for these.
    pub(crate) fn delete_message(&mut self, caller: &Caller, body: &[u8], now_ms: i64) -> Result<Value, MeetingError> {
        caller.require_host()?;
        let deletion: ChatDeletion = read(body)?;
        if self.is_message_deleted(&deletion.id, &deletion.identity) {
            return Ok(json!({}));
        }

        let named = message_named(&deletion.id, &deletion.identity);
        let mut to = Vec::new();
        if let Some(key) = key_of(&self.records, &named)
            && let Some(StoredMessage { sender, message }) = self.records.get(&key)
        {
            if let Some(file) = self.own_file(&message) {
                self.records.mark(FILES, &digest(file.as_bytes()), DELETED_MAX, now_ms);
            }
            self.records.remove(&key);
            if !message.to.is_empty() {
                to = [message.to, vec![sender]].concat();
            }
        }

        self.delete_archived(&deletion, now_ms);
        self.records.mark(MESSAGES, &digest(key_end(&named).as_bytes()), DELETED_MAX, now_ms);
        self.send(to, &Event::ChatDeleted(deletion));
        Ok(json!({}))
    }

    fn delete_archived(&mut self, ChatDeletion { id, identity }: &ChatDeletion, now_ms: i64) {
        let Some(deleted) = self.chat.archive.take(&mut self.records, id, identity, |_| true, now_ms) else { return };
        let Post { file, at_ms, .. } = deleted.post;
        let is_earlier = |other: archive::Archived| other.post.file == file && other.post.at_ms < at_ms;
        if !file.is_empty() && !archive::messages(&self.records).any(is_earlier) {
            self.records.mark(FILES, &digest(file.as_bytes()), DELETED_MAX, now_ms);
        }
    }

    pub(crate) fn is_message_deleted(&self, id: &str, author: &ParticipantIdentity) -> bool {
        let key = || format!("{MESSAGES}{}", digest(key_end(&message_named(id, author)).as_bytes()));
        self.records.sizes(MESSAGES).next().is_some() && self.records.contains(&key())
    }

    pub(crate) fn is_file_deleted(&self, id: &str) -> bool {
        self.records.contains(&format!("{FILES}{}", digest(id.as_bytes())))
    }

    /// The file of a message, unless another participant has sent it first: a client can name any file in its message.
    fn own_file<'a>(&self, message: &'a Message) -> Option<&'a String> {
        let file = message.attributes.get(FILE_ID)?;
        let mut history = self.records.with_prefix::<StoredMessage>(PREFIX).map(|(_, stored)| stored.message);
        let first = history.find(|other| other.attributes.get(FILE_ID) == Some(file))?;
        (first.identity == message.identity).then_some(file)
    }
}

fn message_named(id: &str, author: &ParticipantIdentity) -> Message {
    Message { id: id.into(), identity: author.clone(), ..Message::default() }
}
