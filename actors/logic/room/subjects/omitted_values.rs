//! Values that a participant's refreshed token lacks: metadata and attributes that were too large (`token_values.rs`), and mutes
//! that the client has missed. A client that reconnects in full leaves first, so the room keeps them for a while.

use crate::continuity::document::{OmittedValues, TrackLabel};
use crate::token_values::TokenValues;
use starling_actor_types::calendar::Calendar;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Time for which the values are kept, milliseconds. The meeting page reconnects for five minutes without a network.
const KEEP_MS: i64 = 6 * 60_000;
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

        let earlier = self.take(&info.identity).unwrap_or_default();
        self.push(OmittedValues {
            identity: info.identity.as_str().into(),
            metadata: info.metadata.clone(),
            attributes: info.attributes.clone().into_iter().collect(),
            until_ms: now_ms + KEEP_MS,
            ..earlier
        });
    }

    /// Keeps the mutes that the client of a lost session has not confirmed.
    pub(crate) fn keep_mutes(&mut self, identity: &str, mutes: &BTreeSet<TrackLabel>, now_ms: i64) {
        if mutes.is_empty() {
            return;
        }

        let earlier = self.take(identity).unwrap_or_default();
        self.push(OmittedValues {
            identity: identity.into(),
            unconfirmed_mutes: mutes.clone(),
            until_ms: now_ms + KEEP_MS,
            ..earlier
        });
    }

    /// Removes the mutes that a participant's next session has to repeat, and returns them.
    pub(crate) fn take_mutes(&mut self, identity: &ParticipantIdentity) -> BTreeSet<TrackLabel> {
        let values = self.0.iter_mut().find(|values| values.identity == *identity);
        values.map(|values| std::mem::take(&mut values.unconfirmed_mutes)).unwrap_or_default()
    }

    fn take(&mut self, identity: &str) -> Option<OmittedValues> {
        let at = self.0.iter().position(|values| values.identity == identity)?;
        Some(self.0.remove(at))
    }

    fn push(&mut self, values: OmittedValues) {
        let kept = &mut self.0;
        kept.push(values);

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
        let Some(OmittedValues { metadata, attributes, .. }) = self.take(&info.identity) else { return };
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
