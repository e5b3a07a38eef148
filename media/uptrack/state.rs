//! The part of an [`Uptracks`] that migrates to another host. Bindings must migrate because clients stop sending MID and
//! RID after the first packets. Missing packets and unsent feedback are not included.

use super::arrivals::Arrivals;
use super::stream::Stream;
use super::{Route, STREAMS_MAX, Uptracks};
use crate::codec::{ExtensionIds, ReceiveSection};
use crate::id::TrackKey;
use std::time::{Duration, Instant};

/// Serializable state of an [`Uptracks`].
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct UptracksState {
    /// The exporter's clock in microseconds; every other time in the state is on this clock.
    clock_us: i64,
    rtt_us: Option<i64>,
    extensions: ExtensionIds,
    sections: Vec<ReceiveSection>,
    streams: Vec<Option<Stream>>,
    arrivals: Arrivals,
}

/// Reason for refusing an imported state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UptracksStateError {
    /// More streams than a peer may have.
    #[error("ingress state with {0} streams, limit is 32")]
    TooManyStreams(usize),
    /// A stream refers to a section that does not exist.
    #[error("ingress state with stream {0:#010x} of no section")]
    NoSection(u32),
    /// A stream has a window that this version cannot use.
    #[error("ingress state with an unusable window of stream {0:#010x}")]
    Window(u32),
}

impl UptracksState {
    /// Keeps the bindings and drops the reception state.
    pub fn reset_reception(&mut self) {
        self.streams.iter_mut().flatten().for_each(Stream::reset_reception);
        self.arrivals = Arrivals::default();
    }

    /// Returns the track keys of all sections and streams.
    pub fn tracks_mut(&mut self) -> impl Iterator<Item = &mut TrackKey> {
        let sections = self.sections.iter_mut().map(|section| &mut section.track);
        sections.chain(self.streams.iter_mut().flatten().map(|stream| &mut stream.track))
    }
}

impl Uptracks {
    /// Returns the state for another host.
    #[must_use]
    pub fn export(&self, now: Instant) -> UptracksState {
        UptracksState {
            clock_us: self.micros(now),
            rtt_us: self.rtt_us,
            extensions: self.extensions,
            sections: self.sections.clone(),
            streams: self.streams.clone(),
            arrivals: self.arrivals.clone(),
        }
    }

    /// Continues from a state that another host exported `age` ago.
    pub fn import(now: Instant, state: UptracksState, age: Duration) -> Result<Self, UptracksStateError> {
        if state.streams.len() > STREAMS_MAX {
            return Err(UptracksStateError::TooManyStreams(state.streams.len()));
        }

        let mut uptracks = Self::new(now);
        for (index, stream) in state.streams.iter().enumerate() {
            let Some(stream) = stream else { continue };
            if stream.section >= state.sections.len() {
                return Err(UptracksStateError::NoSection(stream.ssrc));
            }
            if !stream.window.is_valid() {
                return Err(UptracksStateError::Window(stream.ssrc));
            }

            uptracks.routes.insert(stream.ssrc, Route { stream: index, repair: false });
            if let Some(ssrc) = stream.rtx_ssrc {
                uptracks.routes.insert(ssrc, Route { stream: index, repair: true });
            }
        }

        let clock_us = state.clock_us.saturating_add(i64::try_from(age.as_micros()).unwrap_or(i64::MAX));
        uptracks.clock_offset_us = clock_us;
        uptracks.rtt_us = state.rtt_us;
        uptracks.configure(now, state.extensions, state.sections);
        uptracks.streams = state.streams;
        uptracks.arrivals = state.arrivals;
        uptracks.next_report_us =
            uptracks.streams.iter().any(Option::is_some).then_some(clock_us + super::feedback::REPORT_INTERVAL_US);

        Ok(uptracks)
    }
}
