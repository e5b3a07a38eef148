//! Recent reliable messages, for participants that join or resume, and recent calls of the server API, with their changes for the
//! standby.

use crate::calls::call_log::{CallLog, LoggedCall};
use crate::calls::wire::RoomAnswer;
use crate::continuity::document::{Change, Document, RELIABLE_CACHE_BYTES, RELIABLE_TAIL_AGE, retain};
use crate::continuity::position::{Cursor, Position};
use crate::continuity::reliable_message::ReliableMessage;
use starling_actor_types::blob::Blob;
use starling_actor_types::calendar::millis;
use starling_actor_types::encoding::encode;
use std::collections::{BTreeMap, VecDeque};

/// Changes between two replications. Beyond the limit, the whole document is replicated.
pub(crate) const TRACKED_MESSAGES_MAX: usize = 1_024;

/// Recent messages and calls, oldest first.
#[derive(Debug, Default)]
pub(crate) struct MessageLog {
    messages: VecDeque<ReliableMessage>,
    bytes: usize,
    /// The last position that this host has given out.
    last: Position,
    /// The end of the document from which the room started at this host.
    restored: Cursor,
    /// Unix time in milliseconds of the newest message that has been dropped from the list.
    dropped_ms: i64,
    /// The end of the dropped messages. Another part's copy of one has a later time if it arrived later there.
    dropped: Cursor,
    calls: CallLog,
    /// Changes that are not replicated yet, and the size of their payloads.
    changes: Vec<Change>,
    change_bytes: usize,
    /// Whether no list of changes describes the log, so that followers need the whole document.
    is_rewritten: bool,
}

impl MessageLog {
    pub(crate) fn new(origin: u64) -> Self {
        Self { last: Position { origin, number: 0 }, ..Self::default() }
    }

    pub(crate) fn next_position(&mut self) -> Position {
        self.last.number += 1;
        self.last
    }

    /// The cursor after all messages.
    pub(crate) fn end(&self) -> Cursor {
        end_of(&self.messages)
    }

    /// The cursor after the messages of the former host. A session that its document lacks has joined after them.
    pub(crate) fn restored_end(&self) -> &Cursor {
        &self.restored
    }

    /// Restores the log of a room document. Times ahead of this node's clock are moved back to now.
    pub(crate) fn restore(&mut self, mut messages: VecDeque<ReliableMessage>, calls: CallLog, now_ms: i64) {
        let ahead = messages.back().map_or(0, |newest| newest.at_ms.saturating_sub(now_ms)).max(0);
        if ahead > 0 {
            for message in messages.iter_mut() {
                message.antedate(ahead);
            }
        }

        let bytes = messages.iter().map(|message| message.payload.len()).sum();
        let dropped_ms = messages.back().map_or(0, |newest| newest.at_ms - millis(RELIABLE_TAIL_AGE) - 1);
        let last = self.last;
        let restored = end_of(&messages);
        *self = Self { messages, bytes, last, restored, dropped_ms, calls, is_rewritten: true, ..Self::default() };
    }

    pub(crate) fn messages(&self) -> &VecDeque<ReliableMessage> {
        &self.messages
    }

    pub(crate) fn calls(&self) -> &CallLog {
        &self.calls
    }

    /// Whether the log has the message, or may have had it.
    pub(crate) fn has_seen(&self, message: &ReliableMessage) -> bool {
        message.at_ms <= self.dropped_ms || message.is_before(&self.dropped) || self.contains(message)
    }

    pub(crate) fn contains(&self, message: &ReliableMessage) -> bool {
        self.messages.iter().rev().any(|known| message.is_same(known))
    }

    /// Whether the log has this sequence number of a sender, or a later one after which clients would drop it.
    pub(crate) fn has_reached(&self, sender: &str, sequence: u32) -> bool {
        let last = || self.messages.iter().rev().find(|known| known.sequence > 0 && known.sender == sender);
        sequence > 0 && last().is_some_and(|last| sequence <= last.sequence)
    }

    /// Like [`Self::has_reached`], also for a message of the server API.
    pub(crate) fn has_passed(&self, message: &ReliableMessage) -> bool {
        let Some((sender, sequence)) = message.number() else { return false };
        let known = self.messages.iter().rev().filter(|known| known.sender == message.sender);
        known
            .filter_map(|known| known.number())
            .find(|(known, _)| *known == sender)
            .is_some_and(|(_, last)| sequence <= last)
    }

    /// Adds a reliable message.
    pub(crate) fn keep(&mut self, message: ReliableMessage) {
        self.record(message.payload.len(), Change::ReliableMessage(Box::new(message.clone())));
        retain(&mut self.messages, &mut self.bytes, message, |dropped| {
            self.dropped_ms = self.dropped_ms.max(dropped.at_ms);
            if let Some(position) = dropped.position {
                self.dropped.pass(position);
            }
        });
    }

    /// Records sequence number and nonce of a message that is not kept, which takes less space than the sender's whole record.
    pub(crate) fn sequence_used(&mut self, sid: &str, sequence: u32, nonce: Blob) {
        if sequence > 0 || !nonce.is_empty() {
            self.record(0, Change::SequenceUsed { sid: sid.into(), sequence, nonce, call: None });
        }
    }

    /// Logs a change with its answer.
    pub(crate) fn log_answer(&mut self, id: String, answer: &RoomAnswer, at_ms: i64) {
        // An answer that cannot be encoded cannot be sent to another node either.
        let answer = encode(answer).map(Blob::from).unwrap_or_default();
        self.log_call(LoggedCall { id, at_ms, answer, ..LoggedCall::default() });
    }

    /// Adds a call that changed the room.
    pub(crate) fn log_call(&mut self, call: LoggedCall) {
        self.calls.push(call.clone());
        let bytes = call.answer.len();
        let call = Some(Box::new(call));
        self.record(bytes, Change::SequenceUsed { sid: String::new(), sequence: 0, nonce: Blob::default(), call });
    }

    /// Notes that calls up to this time may be missing.
    pub(crate) fn forget_calls(&mut self, now_ms: i64) {
        self.calls.forget_until(now_ms);
        self.is_rewritten = true;
    }

    /// Drops all messages.
    pub(crate) fn clear_messages(&mut self) {
        *self = Self { calls: std::mem::take(&mut self.calls), last: self.last, is_rewritten: true, ..Self::default() };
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

fn end_of(messages: &VecDeque<ReliableMessage>) -> Cursor {
    messages.iter().filter_map(|message| message.position).collect()
}

/// Sorts the messages of two hosts by age, for their eviction. Those of one sender then swap places until their numbers rise: a client
/// may have sent its first messages to the second host again, after its later ones had reached the first.
fn order(messages: &mut [ReliableMessage]) {
    messages.sort_by_key(|message| message.at_ms);
    let mut by_sender: BTreeMap<String, Vec<&mut ReliableMessage>> = BTreeMap::new();
    for message in messages {
        if let Some((sender, _)) = message.number() {
            by_sender.entry(sender.into_owned()).or_default().push(message);
        }
    }

    for places in by_sender.into_values() {
        let mut sorted: Vec<ReliableMessage> = places.iter().map(|message| (**message).clone()).collect();
        sorted.sort_by_cached_key(|message| message.number().map(|(_, sequence)| sequence));
        places.into_iter().zip(sorted).for_each(|(place, message)| *place = message);
    }
}

impl Document {
    /// Prepares another host's document, so that each session says what it was sent. Returns the end of its messages.
    pub(crate) fn complete_cursors(&mut self) -> Cursor {
        let end = end_of(&self.reliable_messages);
        for session in self.sessions.values_mut().filter(|session| session.remote.is_none()) {
            session.held.get_or_insert_with(|| end.clone());
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::continuity::reliable_message::ReliableMessageBody;

    #[test]
    fn later_copy_of_a_dropped_message_is_recognised() {
        let message = |number, at_ms| {
            let position = Some(Position { origin: 7, number });
            ReliableMessage::from(ReliableMessageBody { position, at_ms, ..Default::default() })
        };
        let mut log = MessageLog::default();
        log.keep(message(1, 500));
        log.keep(message(3, 501 + millis(RELIABLE_TAIL_AGE)));
        assert!(log.has_seen(&message(1, 503)) && !log.has_seen(&message(2, 503)));
    }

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
        assert_eq!(kept, [(1, 500), (7, 400), (2, 300), (3, 600)]);
    }
}
