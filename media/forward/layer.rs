//! Lists the layers of a track that a subscriber could receive, from its preference and the publisher's streams.

use crate::command::Preference;
use crate::downtrack::LayerTarget;

/// Most spatial or simulcast layers of one track (LiveKit's qualities).
pub const LAYERS_MAX: usize = 3;
/// Most options of one track: each layer, and the lowest one at two reduced frame rates.
pub const OPTIONS_MAX: usize = LAYERS_MAX + 2;
/// Bit rates assumed for unmeasured layers: 180p, 360p and 720p of a 720p camera (LiveKit's presets).
pub const NOMINAL_BPS: [u64; LAYERS_MAX] = [160_000, 450_000, 1_700_000];

/// The layers that a publisher sends of one track.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SourceLayers {
    /// Whether one stream contains spatial layers (SVC); otherwise there is one stream per layer (simulcast).
    pub scalable: bool,
    /// Measured bit rate of each layer that flows, lowest first, in bits per second; 0 if not measured yet. For SVC,
    /// the sum up to that layer.
    pub bitrates: [Option<u64>; LAYERS_MAX],
    /// Temporal layers of each stream; 1 if unknown.
    pub temporal_layers: u8,
}

/// One option: the layers to send and their bit rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LayerOption {
    /// The layers to send.
    pub target: LayerTarget,
    /// Bit rate of these layers.
    pub bitrate_bps: u64,
}

/// The options for one track, cheapest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LayerOptions {
    places: [Option<LayerOption>; OPTIONS_MAX],
    length: usize,
}

impl LayerOptions {
    /// Returns the options, cheapest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = LayerOption> + '_ {
        self.places[..self.length].iter().flatten().copied()
    }

    /// Returns one option.
    #[must_use]
    pub fn get(&self, index: usize) -> Option<LayerOption> {
        self.places.get(index).copied().flatten()
    }

    /// Returns the number of options.
    #[must_use]
    pub fn len(&self) -> usize {
        self.length
    }

    /// Whether there is nothing to send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Returns the index of the option with this target.
    #[must_use]
    pub fn position(&self, target: LayerTarget) -> Option<usize> {
        self.iter().position(|option| option.target == target)
    }

    fn push(&mut self, option: LayerOption) {
        self.places[self.length] = Some(option);
        self.length += 1;
    }
}

/// Returns the options for a subscriber: the flowing layers up to the preferred one, or the lowest flowing layer if all
/// are above it.
#[must_use]
pub fn options(preference: &Preference, source: &SourceLayers) -> LayerOptions {
    let mut options = LayerOptions::default();
    if !preference.enabled {
        return options;
    }

    let flowing = || source.bitrates.iter().enumerate().filter_map(|(layer, bps)| bps.map(|bps| (layer, bps)));
    let Some((lowest, _)) = flowing().next() else { return options };
    let highest = usize::from(preference.spatial_max).max(lowest);

    let temporal = if preference.temporal_max >= source.temporal_layers.saturating_sub(1) {
        LayerTarget::ALL
    } else {
        preference.temporal_max
    };

    for (layer, measured) in flowing().filter(|(layer, _)| *layer <= highest) {
        let bitrate_bps = if measured == 0 { NOMINAL_BPS[layer] } else { measured };
        // `layer` is below LAYERS_MAX.
        let make = |temporal| match source.scalable {
            true => LayerTarget::scalable(layer as u8, temporal),
            false => LayerTarget::simulcast(layer as u8, temporal),
        };
        let option = |temporal| {
            let bitrate_bps = (bitrate_bps as f64 * temporal_share(source.temporal_layers, temporal)) as u64;
            LayerOption { target: make(temporal), bitrate_bps }
        };

        if layer == lowest {
            let reduced = 0..temporal.min(source.temporal_layers.saturating_sub(1)).min(REDUCED_MAX);
            reduced.for_each(|temporal| options.push(option(temporal)));
        }
        options.push(option(temporal));
    }

    options
}

/// Most reduced frame rates of one layer: a quarter and half of three temporal layers.
const REDUCED_MAX: u8 = 2;

/// Share of a stream's bit rate up to a temporal layer, as libvpx and libaom distribute it.
fn temporal_share(layers: u8, highest: u8) -> f64 {
    match (layers, highest) {
        (3.., 0) => 0.4,
        (2, 0) | (3.., 1) => 0.6,
        _ => 1.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn simulcast() -> SourceLayers {
        SourceLayers { scalable: false, bitrates: [Some(150_000), Some(400_000), Some(0)], temporal_layers: 3 }
    }

    #[test]
    fn options_end_at_the_preferred_layer() {
        let preference = Preference { spatial_max: 1, ..Preference::default() };
        let options = options(&preference, &simulcast());
        let rates: Vec<u64> = options.iter().map(|option| option.bitrate_bps).collect();
        assert_eq!(rates, [60_000, 90_000, 150_000, 400_000]);
        assert_eq!(options.get(3).unwrap().target, LayerTarget::simulcast(1, LayerTarget::ALL));
        assert_eq!(options.position(LayerTarget::simulcast(0, 0)), Some(0));
    }

    #[test]
    fn track_without_the_preferred_layer_still_has_an_option() {
        let preference = Preference { spatial_max: 0, temporal_max: 0, ..Preference::default() };
        let source = SourceLayers { bitrates: [None, None, Some(900_000)], ..simulcast() };
        let options = options(&preference, &source);
        assert_eq!(options.len(), 1);
        assert_eq!(options.get(0).unwrap().target, LayerTarget::simulcast(2, 0));
        assert!(super::options(&Preference { enabled: false, ..preference }, &source).is_empty());
    }
}
