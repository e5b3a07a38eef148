//! Recent reliable messages, for participants that join or resume, and recent calls of the server API, with their changes for the
//! standby.

use crate::calls::call_log::{CallLog, LoggedCall};
use crate::continuity::document::{
    Change, RELIABLE_CACHE_BYTES, RELIABLE_TAIL_AGE, ReliableMessage, ReliableMessageBody, retain,
};
use starling_actor_types::blob::Blob;
use starling_actor_types::calendar::millis;
use std::collections::{BTreeMap, VecDeque};

/// Changes between two replications. Beyond the limit, the whole document is replicated.
pub(crate) const TRACKED_MESSAGES_MAX: usize = 1_024;

/// Recent messages and calls, oldest first.
#[derive(Debug, Default)]
pub(crate) struct MessageLog {
    messages: VecDeque<ReliableMessage>,
    bytes: usize,
    /// Unix time in milliseconds of the newest message that has been dropped from the list.
    dropped_ms: i64,
    calls: CallLog,
    /// Changes that are not replicated yet, and the size of their payloads.
    changes: Vec<Change>,
    change_bytes: usize,
    /// Whether no list of changes describes the log, so that followers need the whole document.
    is_rewritten: bool,
}

impl MessageLog {
    /// Restores the log of a room document. Times ahead of this node's clock are moved back to now.
    pub(crate) fn restore(mut messages: VecDeque<ReliableMessage>, calls: CallLog, now_ms: i64) -> Self {
        let ahead = messages.back().map_or(0, |newest| newest.at_ms.saturating_sub(now_ms)).max(0);
        for message in messages.iter_mut().filter(|_| ahead > 0) {
            message.antedate(ahead);
        }
        let bytes = messages.iter().map(|message| message.payload.len()).sum();
        let dropped_ms = messages.back().map_or(0, |newest| newest.at_ms - millis(RELIABLE_TAIL_AGE) - 1);
        Self { messages, bytes, dropped_ms, calls, is_rewritten: true, ..Self::default() }
    }

    pub(crate) fn messages(&self) -> &VecDeque<ReliableMessage> {
        &self.messages
    }

    pub(crate) fn calls(&self) -> &CallLog {
        &self.calls
    }

    /// Whether the message may have been delivered and dropped here before.
    pub(crate) fn may_have_expired(&self, message: &ReliableMessage) -> bool {
        message.at_ms <= self.dropped_ms
    }

    /// Adds a reliable message.
    pub(crate) fn keep(&mut self, message: ReliableMessage) {
        self.record(message.payload.len(), Change::ReliableMessage(Box::new(message.clone())));
        let dropped_ms = retain(&mut self.messages, &mut self.bytes, message);
        self.dropped_ms = self.dropped_ms.max(dropped_ms.unwrap_or_default());
    }

    /// Records sequence number and nonce of a message that is not kept, which takes less space than the sender's whole record.
    pub(crate) fn sequence_used(&mut self, sid: &str, sequence: u32, nonce: Blob) {
        if sequence > 0 || !nonce.is_empty() {
            self.record(0, Change::SequenceUsed { sid: sid.into(), sequence, nonce, call: None });
        }
    }

    /// Adds a call that changed the room.
    pub(crate) fn log_call(&mut self, call: LoggedCall) {
        self.calls.push(call.clone());
        let (bytes, call) = (call.answer.len(), Some(Box::new(call)));
        self.record(bytes, Change::SequenceUsed { sid: String::new(), sequence: 0, nonce: Blob::default(), call });
    }

    /// Notes that calls up to this time may be missing.
    pub(crate) fn forget_calls(&mut self, now_ms: i64) {
        self.calls = std::mem::take(&mut self.calls).restored(false, now_ms);
        self.is_rewritten = true;
    }

    /// Drops all messages.
    pub(crate) fn clear_messages(&mut self) {
        *self = Self { calls: std::mem::take(&mut self.calls), is_rewritten: true, ..Self::default() };
    }

    /// Adds messages and calls of another host of this room.
    pub(crate) fn merge(&mut self, messages: Vec<ReliableMessage>, calls: CallLog, now_ms: i64) {
        self.is_rewritten = true;
        self.calls.merge(calls, now_ms);
        if !messages.is_empty() {
            let mut all: Vec<ReliableMessage> =
                std::mem::take(&mut self.messages).into_iter().chain(messages).collect();
            order(&mut all);
            self.bytes = 0;
            all.into_iter().for_each(|message| self.keep(message));
        }
    }

    pub(crate) fn has_changes(&self) -> bool {
        self.is_rewritten || !self.changes.is_empty()
    }

    /// The changes since the last call; `None` if followers need the whole document.
    pub(crate) fn take_changes(&mut self) -> Option<Vec<Change>> {
        self.change_bytes = 0;
        let changes = std::mem::take(&mut self.changes);
        (!std::mem::take(&mut self.is_rewritten)).then_some(changes)
    }

    fn record(&mut self, bytes: usize, change: Change) {
        self.change_bytes = self.change_bytes.saturating_add(bytes);
        self.is_rewritten |= self.changes.len() >= TRACKED_MESSAGES_MAX || self.change_bytes > RELIABLE_CACHE_BYTES;
        if self.is_rewritten { self.changes = Vec::new() } else { self.changes.push(change) }
    }
}

/// Sorts the messages of two hosts by time, and those of one sender by number. A client may have sent its first messages to the second
/// host again, after its later ones had reached the first; those are moved behind them.
fn order(messages: &mut [ReliableMessage]) {
    messages.sort_by_key(|message| message.sequence);
    let mut latest_ms: BTreeMap<String, i64> = BTreeMap::new();
    for message in messages.iter_mut().filter(|message| message.sequence > 0) {
        let at_ms = latest_ms.entry(message.sender.clone()).or_insert(message.at_ms);
        *at_ms = message.at_ms.max(*at_ms);
        if *at_ms > message.at_ms {
            *message = ReliableMessageBody { at_ms: *at_ms, ..(**message).clone() }.into();
        }
    }
    messages.sort_by_key(|message| message.at_ms);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merge_keeps_the_messages_of_a_sender_in_order() {
        let message = |sender: &str, sequence, at_ms| {
            ReliableMessage::from(ReliableMessageBody { sender: sender.into(), sequence, at_ms, ..Default::default() })
        };
        let mut log = MessageLog::default();
        log.keep(message("PA_a", 1, 500));
        log.merge(
            vec![message("PA_a", 2, 300), message("PA_b", 7, 400), message("PA_a", 3, 600)],
            CallLog::default(),
            700,
        );
        let kept: Vec<_> = log.messages().iter().map(|message| (message.sequence, message.at_ms)).collect();
        assert_eq!(kept, [(7, 400), (1, 500), (2, 500), (3, 600)]);
    }
}
