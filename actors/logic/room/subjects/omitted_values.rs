//! Metadata and attributes that were too large for a participant's refreshed token (`token_values.rs`). A client that
//! reconnects in full leaves first, so the room keeps them for a while.

use crate::continuity::document::OmittedValues;
use crate::token_values::TokenValues;
use starling_actor_types::calendar::Calendar;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time for which the values are kept, milliseconds. livekit-client stops reconnecting after less than a minute.
const KEEP_MS: i64 = 120_000;
/// Size of all kept values, which are part of the room's document. Beyond it the oldest are dropped, but never the newest.
const KEPT_BYTES_MAX: usize = 1024 * 1024;

/// Values of participants who have left with a token that lacks them, oldest first.
#[derive(Debug, Default)]
pub(crate) struct KeptValues(Vec<OmittedValues>);

impl KeptValues {
    pub(crate) fn restore(record: Vec<OmittedValues>) -> Self {
        Self(record)
    }

    pub(crate) fn record(&self) -> Vec<OmittedValues> {
        self.0.clone()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps the values of a participant who leaves or is moved here for its next join, if its token lacks some.
    pub(crate) fn keep(&mut self, info: &lk::ParticipantInfo, joined_with: &Claims, now_ms: i64) {
        if !TokenValues::of(info, joined_with).omits_values {
            return;
        }

        let kept = &mut self.0;
        kept.retain(|values| values.identity != info.identity);
        kept.push(OmittedValues {
            identity: info.identity.as_str().into(),
            metadata: info.metadata.clone(),
            attributes: info.attributes.clone().into_iter().collect(),
            until_ms: now_ms + KEEP_MS,
        });

        while kept.len() > 1 && kept.iter().map(OmittedValues::bytes).sum::<usize>() > KEPT_BYTES_MAX {
            kept.remove(0);
        }
    }

    /// The attributes that are kept for a participant.
    pub(crate) fn attributes_of(&self, identity: &ParticipantIdentity) -> Option<&BTreeMap<String, String>> {
        self.0.iter().find(|values| values.identity == *identity).map(|values| &values.attributes)
    }

    /// Adds the values that the token of a joining participant lacks. A token of the application starts afresh.
    pub(crate) fn give_back(&mut self, claims: &Claims, info: &mut lk::ParticipantInfo) {
        let Some(at) = self.0.iter().position(|values| values.identity == info.identity) else {
            return;
        };

        let OmittedValues { metadata, attributes, .. } = self.0.remove(at);
        if !claims.omits_values {
            return;
        }

        if info.metadata.is_empty() {
            info.metadata = metadata;
        }
        for (key, value) in attributes {
            info.attributes.entry(key).or_insert(value);
        }
    }

    /// Time at which the oldest values are dropped.
    pub(crate) fn deadline(&self, calendar: Calendar) -> Option<Instant> {
        let after_start_ms = self.0.first()?.until_ms.saturating_sub(calendar.unix_ms);
        calendar.at.checked_add(Duration::from_millis(u64::try_from(after_start_ms).unwrap_or(0)))
    }

    /// Drops the values of participants who did not return.
    pub(crate) fn expire(&mut self, calendar: Calendar, now: Instant) {
        while self.deadline(calendar).is_some_and(|at| at <= now) {
            self.0.remove(0);
        }
    }
}
