//! Delayed subscriptions of a client that rejoins after `Leave{RECONNECT}`.
//!
//! livekit-client (2.23) reports "reconnected" once it is connected and its tracks are published. But it counts as reconnecting
//! for at least two seconds after the join (`RTCEngine.waitForPCReconnected`). Tracks that arrive in between go into a buffer
//! that is never emptied (`Room.emitWhenConnected`), so the application never receives them. Subscriptions therefore start
//! later.

use crate::participant::state::ParticipantState;
use starling_room_logic::TrackFacts;
use std::time::{Duration, Instant};

/// Delay of subscriptions after the client's connection is established.
pub(crate) const REJOIN_CONNECTED_WAIT: Duration = Duration::from_millis(250);

impl ParticipantState {
    /// Delays a subscription. Returns the track if it can start now.
    pub(crate) fn defer_subscription(&mut self, facts: TrackFacts) -> Option<TrackFacts> {
        match &mut self.deferred {
            Some(deferred) => {
                deferred.tracks.insert(facts.info.sid.clone(), facts);
                None
            }
            None => Some(facts),
        }
    }

    /// Layers or codecs of a delayed track have changed.
    pub(crate) fn update_deferred(&mut self, facts: TrackFacts) {
        if let Some(deferred) = &mut self.deferred {
            deferred.tracks.entry(facts.info.sid.clone()).and_modify(|waits| *waits = facts);
        }
    }

    /// Removes a delayed track.
    pub(crate) fn cancel_deferred(&mut self, track_sid: &str) {
        if let Some(deferred) = &mut self.deferred {
            deferred.tracks.remove(track_sid);
        }
    }

    /// The client checks its connection every 50 ms, so a late connection extends the delay a little.
    pub(crate) fn extend_deferral(&mut self, now: Instant) {
        if let Some(deferred) = &mut self.deferred {
            deferred.until = deferred.until.max(now + REJOIN_CONNECTED_WAIT);
        }
    }

    /// When the delay ends. It does not end before the client is connected.
    pub(crate) fn deferral_deadline(&self) -> Option<Instant> {
        if self.was_connected { self.deferred.as_ref().map(|deferred| deferred.until) } else { None }
    }

    /// Starts the delayed subscriptions.
    pub(crate) fn start_deferred(&mut self, now: Instant) {
        for facts in self.deferred.take().map(|deferred| deferred.tracks).unwrap_or_default().into_values() {
            self.subscribe(facts, now);
        }
    }
}
