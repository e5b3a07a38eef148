//! Records of the room document that may have changed since they were last replicated.

use crate::calls::call_log::LoggedCall;
use crate::replication::record::{DOCUMENT_SESSIONS_MAX, RELIABLE_CACHE_BYTES};
use crate::replication::{Change, ReliableMessage, RoomRecord, SessionRecord};
use starling_runtime::blob::Blob;
use std::collections::{BTreeMap, BTreeSet};

/// Messages between two replications. Beyond the limit, the whole document is replicated.
pub(crate) const TRACKED_MESSAGES_MAX: usize = 1_024;

/// Records that may have changed, with their last replicated versions.
#[derive(Debug, Default)]
pub(crate) struct ChangeTracker {
    pub sids: BTreeSet<String>,
    pub room: bool,
    /// Reliable messages and used sequence numbers, in order.
    pub messages: Vec<Change>,
    /// Total size of the payloads.
    pub bytes: usize,
    /// Identities whose attendance changed.
    pub attendances: BTreeSet<String>,
    /// Whether the whole document has to be replicated.
    pub everything: bool,
    pub sent_room: RoomRecord,
    pub sent: BTreeMap<String, SessionRecord>,
}

impl ChangeTracker {
    /// Marks the record of a session.
    pub(crate) fn mark_session(&mut self, sid: &str) {
        if self.everything || self.sids.contains(sid) {
            return;
        }
        self.sids.insert(sid.into());
        self.everything = self.sids.len() > DOCUMENT_SESSIONS_MAX;
    }

    /// Marks the record of the room.
    pub(crate) fn mark_room(&mut self) {
        self.room = true;
    }

    /// Marks the attendance of an identity.
    pub(crate) fn mark_attendance(&mut self, identity: String) {
        self.attendances.insert(identity);
    }

    /// Marks the whole document.
    pub(crate) fn mark_everything(&mut self) {
        self.everything = true;
        self.messages = Vec::new();
        self.bytes = 0;
        self.sids.clear();
        self.attendances.clear();
    }

    /// Adds a reliable message.
    pub(crate) fn add_message(&mut self, message: ReliableMessage) {
        self.push(Change::ReliableMessage(Box::new(message)));
    }

    /// Adds the sequence number and nonce of a message that is not stored for replay.
    pub(crate) fn add_used_sequence(&mut self, sid: &str, sequence: u32, nonce: Blob) {
        if sequence > 0 || !nonce.is_empty() {
            self.push(Change::SequenceUsed { sid: sid.into(), sequence, nonce, call: None });
        }
    }

    /// Adds a change of the server API.
    pub(crate) fn add_call(&mut self, call: LoggedCall) {
        let call = Some(Box::new(call));
        self.push(Change::SequenceUsed { sid: String::new(), sequence: 0, nonce: Blob::default(), call });
    }

    pub(crate) fn push(&mut self, change: Change) {
        if let Change::ReliableMessage(message) = &change {
            self.bytes += message.payload.len();
        } else if let Change::SequenceUsed { call: Some(call), .. } = &change {
            self.bytes += call.answer.len();
        }
        if self.messages.len() >= TRACKED_MESSAGES_MAX || self.bytes > RELIABLE_CACHE_BYTES {
            self.mark_everything();
        }
        if !self.everything {
            self.messages.push(change);
        }
    }

    pub(crate) fn is_clean(&self) -> bool {
        !self.everything
            && !self.room
            && self.sids.is_empty()
            && self.messages.is_empty()
            && self.attendances.is_empty()
    }
}

impl ChangeTracker {
    /// Applies a message to the last replicated records, as followers do.
    pub(crate) fn apply_to_sent(&mut self, change: &Change) {
        let (sid, sequence, nonce) = match change {
            Change::ReliableMessage(message) => (&message.sender, message.sequence, &message.nonce),
            Change::SequenceUsed { sid, sequence, nonce, .. } => (sid, *sequence, nonce),
            _ => return,
        };
        if let Some(sent) = self.sent.get_mut(sid) {
            sent.record_message(sequence, nonce);
        }
    }
}
