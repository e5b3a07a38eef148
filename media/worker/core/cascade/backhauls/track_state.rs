//! The state of a track as it crosses a backhaul. Nodes share no clock, so times travel as ages.

use super::super::message::SourceInfo;
use super::outgoing::Served;
use crate::backhaul::BackhaulTraffic;
use crate::backhaul::media_header::LAYERS_MAX;
use crate::backhaul::message::{SOURCES_PER_MESSAGE, SourceState, Supply, TrackState};
use crate::forward::speaker::Speech;
use crate::worker::core::track::{LAYER_TIMEOUT, Source, SourceRate, SourceReport, Track};
use std::time::{Duration, Instant};

/// Age of its last packet up to which a layer counts as crossing. A still screen sends a frame each second.
pub(super) const CROSSING_AGE_MAX: Duration = Duration::from_secs(2);
/// Drift between the clocks of two nodes at which times of speech are mapped anew.
const DRIFT_MAX: Duration = Duration::from_secs(1);

impl Track {
    /// Whether a source flows at the publisher. The times of layers that this worker does not receive are those of the last
    /// update, hence the doubled timeout.
    pub(super) fn is_flowing(&self, source: &Source) -> bool {
        let newest = self.sources.iter().filter_map(|one| Some((one.rate.last_packet?, one.rate.pause))).max();
        let is_recent = |(at, (newest, pause)): (Instant, (Instant, Duration))| newest < at + LAYER_TIMEOUT * 2 + pause;
        source.layer < LAYERS_MAX && source.rate.last_packet.zip(newest).is_some_and(is_recent)
    }

    /// Returns the state for a backhaul that was opened at `opened_at`.
    pub(super) fn state(&self, now: Instant, opened_at: Instant, served: &Served) -> TrackState {
        let age = |at: Instant| now.saturating_duration_since(at);
        let source_state = |source: &Source| SourceState {
            layer: source.layer,
            codec: source.codec,
            numbering_id: source.numbering_id,
            bps: source.rate.rates_bps.map(|rate| rate.expected_bps() as u32),
            spatial_seen: source.rate.spatial_seen,
            temporal_seen: source.rate.temporal_seen,
            last_packet_age_ms: source.rate.last_packet.and_then(|at| age(at).as_millis().try_into().ok()),
            pause_ms: source.rate.pause.as_millis() as u32,
            supply: match source.layer {
                layer if layer >= served.limit => Supply::Withheld,
                layer if served.layers >> layer & 1 == 0 && self.is_flowing(source) => Supply::Available,
                _ => Supply::Measured,
            },
            report: source.report.and_then(|it| Some((age(it.at).as_micros().try_into().ok()?, it.ntp, it.rtp))),
        };

        let millis = |at: Instant| {
            let after = at.saturating_duration_since(opened_at);
            let before = opened_at.saturating_duration_since(at);
            after.as_millis() as i64 - before.as_millis() as i64
        };

        TrackState {
            track: self.key,
            at_ms: age(opened_at).as_millis() as u64,
            muted: self.muted,
            speech_ms: self.speech.map(Speech::span).map(|(since, last)| (millis(since), millis(last))),
            sources: self.sources.iter().take(SOURCES_PER_MESSAGE).map(source_state).collect(),
        }
    }

    /// Converts a received state of a source.
    pub(super) fn source_info(&self, now: Instant, state: &SourceState) -> Option<SourceInfo> {
        let SourceState { layer, codec, numbering_id, .. } = *state;
        let mut rate = SourceRate::default();
        rate.rates_bps = state.bps.map(|bps| f64::from(bps).into());
        rate.spatial_seen = state.spatial_seen.min(state.bps.len() as u8 - 1);
        rate.temporal_seen = state.temporal_seen.min(0xf);
        rate.last_packet = state.last_packet_age_ms.and_then(|ms| now.checked_sub(Duration::from_millis(ms.into())));
        rate.pause = Duration::from_millis(state.pause_ms.into());
        rate.supply = state.supply;

        let known = self.sources.iter().find(|source| source.numbering_id == numbering_id).and_then(|it| it.report);
        let report = state.report.and_then(|(age_us, ntp, rtp)| {
            let at = now.checked_sub(Duration::from_micros(age_us.into()))?;
            known.filter(|known| (known.ntp, known.rtp) == (ntp, rtp)).or(Some(SourceReport { at, ntp, rtp }))
        });

        (layer < LAYERS_MAX && codec.kind() == self.kind).then_some(SourceInfo {
            layer,
            codec,
            numbering_id,
            rate,
            report,
        })
    }

    /// Counts the track and those of its layers (bits) that cross. `is_withheld` tells the layers that congestion excludes.
    pub(super) fn count_layers(
        &self,
        now: Instant,
        layers: u8,
        is_withheld: impl Fn(&Source) -> bool,
        traffic: &mut BackhaulTraffic,
    ) {
        traffic.tracks += 1;
        let is_recent = |source: &&Source| source.rate.last_packet.is_some_and(|at| now < at + CROSSING_AGE_MAX);
        for source in self.sources.iter().filter(|source| source.layer < LAYERS_MAX && !self.muted).filter(is_recent) {
            if is_withheld(source) {
                traffic.withheld_layers += 1;
            } else {
                traffic.layers += u32::from(layers >> source.layer & 1);
            }
        }
    }
}

/// Converts the speech of a received state. Allocation finds a speaker's tracks by their equal speech, so all states are
/// converted with one `anchor` and not by their own arrival.
pub(super) fn speech_of(now: Instant, state: &TrackState, anchor: &mut Option<(u64, Instant)>) -> Option<Speech> {
    let local = |(anchor_ms, at): (u64, Instant), ms: i64| {
        let offset = ms.checked_sub_unsigned(anchor_ms)?;
        let distance = Duration::from_millis(offset.unsigned_abs());
        if offset < 0 { at.checked_sub(distance) } else { at.checked_add(distance) }
    };

    let sent = anchor.and_then(|anchor| local(anchor, state.at_ms.cast_signed()));
    if sent.is_none_or(|sent| sent.max(now) - sent.min(now) > DRIFT_MAX) {
        *anchor = Some((state.at_ms, now));
    }
    let ((since, last), anchor) = state.speech_ms.zip(*anchor)?;
    Some(Speech::from_span(local(anchor, since)?, local(anchor, last)?))
}
