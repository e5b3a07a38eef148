//! The breakout room's side: it sends its work to the main room after each departure, until the main room acknowledges the copy.

use super::{CHAT, Work};
use crate::breakouts::Round;
use crate::request::{Caller, MeetingError, read};
use crate::{BreakoutEffect, Meeting, MeetingEffect, chat};
use flate2::Compression;
use flate2::read::DeflateEncoder;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_actor_types::blob::Blob;
use starling_actor_types::encoding::encode;
use std::io::Read as _;

/// Departures within this time share one copy, milliseconds.
const DELAY_MS: i64 = 500;
/// Interval and duration of the attempts, which outlast the replacement of the main room's host.
const RETRY_MS: i64 = 3_000;
const ATTEMPTS_MS: i64 = 60_000;
/// Members of one group. The earliest one loses access first.
const MEMBERS_MAX: usize = 2_000;
/// Least time for which an empty room stays open after its main room has last confirmed the round. It outlasts the replacement of that
/// room's host.
const OPEN_MS: i64 = 120_000;

const OWN: &str = "groups/own/";
const ROUND: &str = "groups/own/round";
const MEMBERS: &str = "groups/own/members/";
const ACCOUNTS: &str = "groups/own/accounts/";
const HANDOVER: &str = "groups/own/handover";
const OPEN_UNTIL: &str = "groups/own/open_until";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Handover {
    began_at_ms: i64,
    /// Unix time of the latest departure in milliseconds, which is the version of the copy.
    version: i64,
    /// Time of the next attempt; `None` if the main room has this version.
    next_ms: Option<i64>,
}

impl Meeting {
    /// Starts a new group if the rooms have opened again before this one has ended.
    pub(crate) fn begin_round(&mut self, round: &Round, now_ms: i64) {
        if self.records.get::<Round>(ROUND).as_ref() == Some(round) {
            return;
        }
        if let Some(last) = self.records.get::<Handover>(HANDOVER) {
            self.send_work(&Handover { version: last.version + 1, ..last });
        }
        self.records.remove_prefix(OWN);
        self.records.put_apart(ROUND, round, now_ms);
    }

    /// Keeps the room open while its round lasts, so that a group that has left finds its notes, whiteboard and chat again.
    pub(crate) fn confirm_round(&mut self, is_open: bool, now_ms: i64) {
        if !is_open {
            self.records.remove(OPEN_UNTIL);
        } else if self.records.get::<i64>(OPEN_UNTIL).is_none_or(|until_ms| until_ms < now_ms + OPEN_MS) {
            self.records.put_apart(OPEN_UNTIL, &(now_ms + 2 * OPEN_MS), now_ms);
        }
    }

    /// `None` if the round is over, or nobody has entered the room.
    pub(crate) fn group_open_until_ms(&self) -> Option<i64> {
        if self.records.contains(HANDOVER) { self.records.get(OPEN_UNTIL) } else { None }
    }

    pub(crate) fn join_group(&mut self, who: &Caller, now_ms: i64) {
        if !self.records.contains(ROUND) {
            return;
        }

        self.records.mark(MEMBERS, &who.identity, MEMBERS_MAX, now_ms);
        if !who.token.account.is_empty() {
            self.records.mark(ACCOUNTS, &who.token.account, MEMBERS_MAX, now_ms);
        }
        if !self.records.contains(HANDOVER) {
            self.records.put_apart(HANDOVER, &Handover { began_at_ms: now_ms, ..Handover::default() }, now_ms);
        }
    }

    pub(crate) fn leave_group(&mut self, now_ms: i64) {
        if let Some(last) = self.records.get::<Handover>(HANDOVER) {
            let next_ms = Some(last.next_ms.unwrap_or(i64::MAX).min(now_ms + DELAY_MS));
            self.records.change(HANDOVER, &Handover { version: now_ms.max(last.version + 1), next_ms, ..last }, now_ms);
        }
    }

    pub(crate) fn next_handover_ms(&self) -> Option<i64> {
        self.records.get::<Handover>(HANDOVER)?.next_ms
    }

    pub(crate) fn update_handover(&mut self, now_ms: i64) {
        if self.group_open_until_ms().is_some_and(|until_ms| until_ms <= now_ms) {
            self.records.remove(OPEN_UNTIL);
        }

        let is_due = |handover: &Handover| handover.next_ms.is_some_and(|at_ms| at_ms <= now_ms);
        let Some(handover) = self.records.get(HANDOVER).filter(is_due) else { return };
        self.send_work(&handover);
        let next_ms = (now_ms < handover.version + ATTEMPTS_MS).then_some(now_ms + RETRY_MS);
        self.records.change(HANDOVER, &Handover { next_ms, ..handover }, now_ms);
    }

    /// Performs [`crate::method::InternalMethod::WorkKept`].
    pub(crate) fn end_handover(&mut self, body: &[u8], now_ms: i64) -> Result<Value, MeetingError> {
        let kept: i64 = read(body)?;
        if let Some(handover) = self.records.get::<Handover>(HANDOVER).filter(|handover| handover.version == kept) {
            self.records.change(HANDOVER, &Handover { next_ms: None, ..handover }, now_ms);
        }
        Ok(json!({}))
    }

    fn send_work(&mut self, &Handover { began_at_ms, version, .. }: &Handover) {
        let documents = self.documents.contents(&self.records);
        let whiteboard = documents.get("whiteboard").map_or(&[][..], Vec::as_slice);
        let pictures = self.pictures_on(whiteboard);
        // Members could not read the saved chat of an encrypted meeting.
        let history = if self.key_check().is_some() { None } else { chat::public_history(&self.records) };
        let chat = history.map(|history| (CHAT, history.to_string().into_bytes()));
        let parts = documents.into_iter().chain(chat);

        let work = Work {
            round: self.records.get(ROUND).unwrap_or_default(),
            began_at_ms,
            version,
            members: self.records.by_identity::<()>(MEMBERS).map(|(identity, ())| identity).collect(),
            accounts: self.records.with_prefix::<()>(ACCOUNTS).map(|(account, ())| account.into()).collect(),
            pictures,
            parts: parts.filter_map(|(part, content)| Some((part.into(), compress(&content)?))).collect(),
        };

        if let Ok(work) = encode(&work) {
            self.effects.push_back(MeetingEffect::Breakout(BreakoutEffect::HandOver { work: work.into() }));
        }
    }
}

fn compress(content: &[u8]) -> Option<Blob> {
    let mut compressed = Vec::new();
    DeflateEncoder::new(content, Compression::fast()).read_to_end(&mut compressed).ok()?;
    Some(compressed.into())
}
