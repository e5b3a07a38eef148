//! The layers of a track from which allocation chooses: those that flow, and are not on probation.

use super::track::{LAYER_TIMEOUT, Source, SourceRate, Subscriber, Track};
use crate::backhaul::message::Supply;
use crate::codec::Codec;
use crate::forward::bit_rate::BitRate;
use crate::forward::layer::SourceLayers;
use crate::forward::probation::Flow;
use std::time::{Duration, Instant};

/// Age of its last packet up to which a stopped layer counts as dropped. After a longer time, the whole track has paused.
const DROP_AGE_MAX: Duration = Duration::from_millis(1_500);

impl Source {
    fn has_codec(&self, codec: Option<Codec>) -> bool {
        codec.is_none_or(|codec| codec == self.codec)
    }
}

impl SourceRate {
    /// `newest` is the result of [`Track::newest_packet`].
    fn flows(&self, newest: Option<(Instant, Duration)>) -> bool {
        match (self.supply, self.last_packet, newest) {
            (Supply::Available, ..) => true,
            (Supply::Measured, Some(at), Some((newest, pause))) => {
                newest.saturating_duration_since(at) < LAYER_TIMEOUT + pause
            }
            _ => false,
        }
    }
}

impl Track {
    /// The time of the newest packet in a codec, and the pause before its frame.
    fn newest_packet(&self, codec: Option<Codec>) -> Option<(Instant, Duration)> {
        let sources = self.sources.iter().filter(|source| source.has_codec(codec));
        sources.filter_map(|source| Some((source.rate.last_packet?, source.rate.pause))).max()
    }

    /// Updates the probation of the layers with what the subscriber at `place` receives.
    pub(super) fn observe_layers(&mut self, now: Instant, place: usize) {
        let Subscriber { codec, preference, subscription, .. } = &self.subscribers[place];
        // A shared screen is of little use in a smaller size.
        let received = if preference.is_screen { None } else { subscription.target().map(|target| target.layer) };
        let newest = self.newest_packet(*codec);

        for source in self.sources.iter_mut().filter(|source| source.has_codec(*codec)) {
            let supply = source.rate.supply;
            let last_packet = source.rate.last_packet;
            let has_just_stopped = supply == Supply::Measured && last_packet.is_some_and(|at| now < at + DROP_AGE_MAX);
            let flow = if source.rate.flows(newest) {
                Flow::Running
            } else if has_just_stopped && received == Some(source.layer) {
                Flow::Dropped
            } else {
                Flow::Stopped
            };
            source.probation.observe(flow, now);
        }
    }

    /// Returns the layers that a subscriber can get in its codec.
    pub(super) fn layers_for(&self, subscriber: &Subscriber) -> SourceLayers {
        let sources = || self.sources.iter().filter(|source| source.has_codec(subscriber.codec));
        let newest = self.newest_packet(subscriber.codec);
        let flowing = || sources().filter(|source| source.rate.flows(newest));
        let lowest = flowing().map(|source| source.layer).min();

        let mut layers = SourceLayers { temporal_layers: 1, ..SourceLayers::default() };
        let single = sources().count() == 1;
        for source in flowing().filter(|source| Some(source.layer) == lowest || !source.probation.is_running()) {
            layers.temporal_layers = layers.temporal_layers.max(source.rate.temporal_seen + 1);
            if single && source.rate.spatial_seen > 0 {
                layers.scalable = true;
                let mut sum = 0.0;
                for spatial in 0..=usize::from(source.rate.spatial_seen) {
                    sum += source.rate.rates_bps[spatial].expected_bps();
                    layers.bitrates[spatial] = Some(sum as u64);
                }
            } else if let Some(place) = layers.bitrates.get_mut(usize::from(source.layer)) {
                *place = Some(source.rate.rates_bps.iter().map(BitRate::expected_bps).sum::<f64>() as u64);
            }
        }

        layers
    }
}
