//! Recent changes of the server API with their answers, by which a room recognizes a repeated call. The log is part of the room
//! document, so that it also works after the room has moved or its host has failed.

use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use std::collections::VecDeque;

/// Age at which an answered call leaves the log, milliseconds: three times as long as a caller repeats it.
const CALL_KEPT_MS: i64 = 30_000;
/// Calls in the log. The oldest is dropped first.
const LOGGED_CALLS_MAX: usize = 4_096;
/// Bytes of all answers in the log. The oldest is dropped first.
const LOGGED_BYTES_MAX: usize = 1024 * 1024;

/// A call that changed the room.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LoggedCall {
    pub id: String,
    /// Time of the change, in Unix milliseconds.
    pub at_ms: i64,
    /// The encoded `RoomAnswer`; empty while a remote procedure call waits for its response.
    pub answer: Blob,
    /// Sid of the participant whose response is awaited, and the time limit in milliseconds.
    pub awaits: Option<(String, u32)>,
    /// Another host of the room has applied the call, and its document was merged.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_merged: bool,
}

impl LoggedCall {
    /// Unix time in milliseconds after which the call may leave the log.
    fn kept_until_ms(&self) -> i64 {
        let awaited_ms = self.awaits.as_ref().map_or(0, |(_, timeout_ms)| i64::from(*timeout_ms));
        self.at_ms.saturating_add(awaited_ms + CALL_KEPT_MS)
    }
}

/// The log, oldest call first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallLog {
    calls: VecDeque<LoggedCall>,
    /// Calls up to this Unix time in milliseconds may be missing.
    forgotten_ms: i64,
}

impl CallLog {
    /// Adds a call, or replaces the one with its id. Ages are relative to this call, so that replicas drop the same ones.
    pub(crate) fn push(&mut self, call: LoggedCall) {
        self.calls.retain(|other| {
            if other.id == call.id {
                return false;
            }
            let is_kept = other.kept_until_ms() >= call.at_ms;
            if !is_kept {
                self.forgotten_ms = self.forgotten_ms.max(other.at_ms);
            }
            is_kept
        });
        self.calls.push_back(call);

        let mut bytes = self.answer_bytes();
        while self.calls.len() > LOGGED_CALLS_MAX || bytes > LOGGED_BYTES_MAX {
            // The next host needs the calls that wait, and a room has too few of them to fill the log.
            let oldest = self.calls.iter().position(|call| call.awaits.is_none()).unwrap_or(0);
            let Some(dropped) = self.calls.remove(oldest) else { break };
            bytes -= dropped.answer.len();
            self.forgotten_ms = self.forgotten_ms.max(dropped.at_ms);
        }
    }

    /// The call with this id.
    #[must_use]
    pub fn find(&self, id: &str) -> Option<&LoggedCall> {
        self.calls.iter().find(|call| call.id == id)
    }

    /// Whether the log has every call from this time on.
    pub(crate) fn reaches_back_to(&self, at_ms: i64) -> bool {
        self.forgotten_ms < at_ms
    }

    /// Continues the log at a new host, whose clock may differ.
    pub(crate) fn restored(mut self, now_ms: i64) -> Self {
        self.calls.iter_mut().for_each(|call| call.at_ms = now_ms);
        self.forgotten_ms = self.forgotten_ms.min(now_ms);
        self
    }

    /// Notes that calls up to this time may be missing.
    pub(crate) fn forget_until(&mut self, now_ms: i64) {
        self.calls.iter_mut().for_each(|call| call.at_ms = now_ms);
        self.forgotten_ms = now_ms;
    }

    /// Adds the calls that another host of the room has applied. The requests of those that await a client come with its messages.
    pub(crate) fn merge(&mut self, other: Self, now_ms: i64) {
        for call in other.calls {
            if self.find(&call.id).is_none() {
                self.push(LoggedCall { at_ms: now_ms, is_merged: true, ..call });
            }
        }
    }

    pub(crate) fn calls(&self) -> impl ExactSizeIterator<Item = &LoggedCall> {
        self.calls.iter()
    }

    pub(crate) fn answer_bytes(&self) -> usize {
        self.calls.iter().map(|call| call.answer.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(id: usize, at_ms: i64, bytes: usize) -> LoggedCall {
        LoggedCall { id: id.to_string(), at_ms, answer: vec![0; bytes].into(), ..LoggedCall::default() }
    }

    #[test]
    fn log_is_bounded_and_reports_how_far_back_it_reaches() {
        let mut log = CallLog::default();
        log.push(call(0, 10, 1));
        log.push(call(1, 11 + CALL_KEPT_MS, LOGGED_BYTES_MAX));
        assert!(log.find("0").is_none() && !log.reaches_back_to(10) && log.reaches_back_to(11));
        log.push(call(2, 12 + CALL_KEPT_MS, 1));
        assert!(log.find("1").is_none() && log.find("2").is_some());
        (3..3 + LOGGED_CALLS_MAX).for_each(|id| log.push(call(id, 13 + CALL_KEPT_MS, 0)));
        assert_eq!(log.calls().len(), LOGGED_CALLS_MAX);
        assert!(!log.reaches_back_to(12 + CALL_KEPT_MS) && log.reaches_back_to(13 + CALL_KEPT_MS));
    }

    #[test]
    fn a_call_stays_while_it_waits_for_its_client() {
        let mut log = CallLog::default();
        log.push(LoggedCall { awaits: Some(("PA_a".into(), 600_000)), ..call(0, 10, 0) });
        (1..=LOGGED_CALLS_MAX).for_each(|id| log.push(call(id, 600_000, 1_000)));
        assert!(log.find("0").is_some() && log.find("1").is_none());

        log.push(call(1, 600_011 + CALL_KEPT_MS, 0));
        assert!(log.find("0").is_none());
    }

    #[test]
    fn calls_survive_a_host_whose_clock_is_fast() {
        let mut log = CallLog::default();
        log.push(call(0, 10, 1));
        let mut log = log.restored(10 * CALL_KEPT_MS);
        log.push(call(1, 10 * CALL_KEPT_MS, 1));
        assert!(log.find("0").is_some());
    }
}
