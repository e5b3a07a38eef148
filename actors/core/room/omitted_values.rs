//! Metadata and attributes that were too large for a participant's refreshed token (`token_values.rs`). A client that
//! reconnects in full leaves first, so the room keeps them for a while.

use crate::continuity::document::OmittedValues;
use crate::room::RoomState;
use crate::token_values::TokenValues;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::time::{Duration, Instant};

/// Time for which the values are kept, milliseconds. livekit-client stops reconnecting after less than a minute.
const KEEP_MS: i64 = 120_000;
/// Size of all kept values, which are part of the room's document. Beyond it the oldest are dropped, but never the newest.
const KEPT_BYTES_MAX: usize = 1024 * 1024;

impl RoomState {
    /// Keeps the values of a participant who leaves or is moved here for its next join, if its token lacks some.
    pub(crate) fn keep_omitted_values(&mut self, info: &lk::ParticipantInfo, joined_with: &Claims, now: Instant) {
        if !TokenValues::of(info, joined_with).omits_values {
            return;
        }
        let kept = &mut self.room.omitted_values;
        kept.retain(|values| values.identity != info.identity);
        kept.push(OmittedValues {
            identity: info.identity.clone(),
            metadata: info.metadata.clone(),
            attributes: info.attributes.clone().into_iter().collect(),
            until_ms: self.calendar.unix_ms(now) + KEEP_MS,
        });
        while kept.len() > 1 && kept.iter().map(OmittedValues::bytes).sum::<usize>() > KEPT_BYTES_MAX {
            kept.remove(0);
        }
    }

    /// Adds the values that the token of a joining participant lacks. A token of the application starts afresh.
    pub(crate) fn restore_omitted_values(&mut self, claims: &Claims, info: &mut lk::ParticipantInfo) {
        let Some(at) = self.room.omitted_values.iter().position(|values| values.identity == info.identity) else {
            return;
        };
        let OmittedValues { metadata, attributes, .. } = self.room.omitted_values.remove(at);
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
    pub(crate) fn omitted_values_deadline(&self) -> Option<Instant> {
        let after_start_ms = self.room.omitted_values.first()?.until_ms.saturating_sub(self.calendar.unix_ms);
        self.calendar.at.checked_add(Duration::from_millis(u64::try_from(after_start_ms).unwrap_or(0)))
    }

    /// Drops the values of participants who did not return.
    pub(crate) fn expire_omitted_values(&mut self, now: Instant) {
        while self.omitted_values_deadline().is_some_and(|at| at <= now) {
            self.room.omitted_values.remove(0);
        }
    }
}
