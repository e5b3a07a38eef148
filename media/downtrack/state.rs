//! Serializable state of a subscription. Another worker, process or node continues with it and never reuses an index.

use super::layer_target::LayerTarget;
use super::numbering::{JUMP_PACKETS, Numbering};
use super::subscription::{Counters, Subscription};
use crate::codec::SendSection;
use crate::reservation::Reservation;
use std::time::{Duration, Instant};

/// Version of [`SubscriptionState`]. Other versions are refused.
const VERSION: u8 = 1;
/// Indices reserved for the host before a checkpoint starts: more than 20 s of HD video. The number must stay below
/// 2¹⁴, because receivers take larger steps for steps back (2¹⁵ packets, 2¹⁴ VP8 pictures).
const RESERVED: u64 = 8_192;

/// State of a subscription that migrates or goes into a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SubscriptionState {
    version: u8,
    ssrc: u32,
    rtx_ssrc: u32,
    target: Option<LayerTarget>,
    paused: bool,
    numbering: Numbering,
    counters: Counters,
    #[serde(default)]
    reserved: IndexReservations,
}

/// Indices that the host may use while a standby has a checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct IndexReservations {
    media: Reservation,
    rtx: Reservation,
}

impl IndexReservations {
    /// Whether the next packet may be numbered, even if it skips as many numbers as a gap can.
    #[inline]
    pub(super) fn allows_media(&self, next: u64) -> bool {
        self.media.allows(next + JUMP_PACKETS)
    }

    pub(super) fn allows_rtx(&self, next: u64) -> bool {
        self.rtx.allows(next)
    }
}

/// Reason for refusing an imported state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// The state has another version.
    #[error("subscription state has version {0}, expected {VERSION}")]
    Version(u8),
    /// The state belongs to another stream.
    #[error("subscription state has SSRC {found:#x}, expected {expected:#x}")]
    Ssrc {
        /// SSRC of the state.
        found: u32,
        /// SSRC of the section.
        expected: u32,
    },
    /// The numbers of the state are inconsistent.
    #[error("subscription state is inconsistent")]
    Unsound,
}

impl SubscriptionState {
    /// SSRC of the media.
    #[must_use]
    pub fn ssrc(&self) -> u32 {
        self.ssrc
    }

    /// SSRC of the retransmissions.
    #[must_use]
    pub fn rtx_ssrc(&self) -> u32 {
        self.rtx_ssrc
    }
}

impl Subscription {
    /// Returns the state for an importer. The caller must not send with this subscription afterwards, unless it
    /// reserves indices with [`Subscription::reserve_for_checkpoint`].
    #[must_use]
    pub fn export(&self) -> SubscriptionState {
        SubscriptionState {
            version: VERSION,
            ssrc: self.ssrc,
            rtx_ssrc: self.rtx_ssrc,
            target: self.target,
            paused: self.paused,
            numbering: self.numbering.clone(),
            counters: self.counters,
            reserved: self.reserved,
        }
    }

    /// Turns an exported state into a checkpoint. The checkpoint starts after indices that stay reserved for this
    /// subscription, which continues to send.
    pub fn reserve_for_checkpoint(&mut self, checkpoint: &mut SubscriptionState) {
        checkpoint.numbering.skip_ahead(RESERVED);
        checkpoint.reserved = IndexReservations::default();
        self.reserved.media.reserve_until(checkpoint.numbering.next_output());
        self.reserved.rtx.reserve_until(checkpoint.numbering.next_rtx);
    }

    /// Extends the reservation to the latest checkpoint, after the standby has dropped all earlier ones.
    pub fn extend_reservation(&mut self) {
        self.reserved.media.extend();
        self.reserved.rtx.extend();
    }

    /// Removes the reservation: no node has a checkpoint any more.
    pub fn clear_reservation(&mut self) {
        self.reserved = IndexReservations::default();
    }

    /// Whether half of the reserved indices are used.
    #[must_use]
    pub fn needs_checkpoint(&self) -> bool {
        let next = self.numbering.next_output();
        let rtx = self.numbering.next_rtx;
        self.reserved.media.is_low(next, RESERVED / 2) || self.reserved.rtx.is_low(rtx, RESERVED / 2)
    }

    /// Continues from a state that was exported `age` ago.
    ///
    /// # Errors
    /// [`ImportError`] if the state is inconsistent or does not match the section.
    pub fn import(
        section: &SendSection,
        state: SubscriptionState,
        age: Duration,
        now: Instant,
    ) -> Result<Self, ImportError> {
        if state.version != VERSION {
            return Err(ImportError::Version(state.version));
        }
        if state.ssrc != section.ssrc {
            return Err(ImportError::Ssrc { found: state.ssrc, expected: section.ssrc });
        }
        if state.rtx_ssrc != section.rtx_ssrc {
            return Err(ImportError::Ssrc { found: state.rtx_ssrc, expected: section.rtx_ssrc });
        }
        if !state.numbering.is_valid() {
            return Err(ImportError::Unsound);
        }

        let mut subscription = Self::new(section, now);
        subscription.target = state.target;
        subscription.paused = state.paused;
        subscription.numbering = state.numbering;
        subscription.counters = state.counters;
        subscription.reserved = state.reserved;
        subscription.last_at = now.checked_sub(age).unwrap_or(now);

        Ok(subscription)
    }
}
