//! Smaller layers of cameras, which a recorder captures besides the best ones. A composition draws small tiles from them.

use crate::recorder::loss::LossDetector;
use crate::recorder::state::{Changes, RecorderState, log_codec, send_section};
use starling_media::codec::Kind;
use starling_media::id::TrackKey;
use starling_recording::Codec;
use starling_recording::layout::{Canvas, Layout, tile_rects};
use starling_recording::log::Event;
use std::collections::BTreeMap;
use std::time::Duration;

/// The subscription to a smaller layer.
#[derive(Debug)]
struct Layer {
    participant: String,
    key: TrackKey,
    ssrc: u32,
    spatial: u8,
    /// Number in the log, and codec; `None` before the first packet.
    number: Option<(u16, Codec)>,
    loss: LossDetector,
}

/// The subscriptions of a recorder's second peer.
#[derive(Debug)]
pub(crate) struct TileLayers {
    canvas: Canvas,
    pub layout: Layout,
    /// By the camera's sid.
    layers: BTreeMap<String, Layer>,
    /// SSRCs assigned so far.
    ssrcs: u32,
}

impl TileLayers {
    pub(crate) const fn new(canvas: Canvas, layout: Layout) -> Self {
        Self { canvas, layout, layers: BTreeMap::new(), ssrcs: 0 }
    }

    /// Follows the recorder's tracks. A camera needs a second subscription if its best layer is not the one that fits the last tile.
    pub(crate) fn update(&mut self, state: &RecorderState) -> Changes {
        let tile = tile_rects(self.layout, self.canvas, state.pictures()).pop();
        // The most that an upright or a wide picture of 16:9 needs.
        let size = tile.map(|tile| (tile.width.min(tile.height * 9 / 16), tile.height.min(tile.width * 9 / 16)));
        let mut wanted = BTreeMap::new();
        for (sid, participant, facts) in state.cameras().filter(|(_, _, facts)| facts.has_layers()) {
            let spatial = size.map(|(width, height)| facts.layer_for_size(width, height));
            if let Some(spatial) = spatial.filter(|spatial| *spatial < facts.layer_for_size(u32::MAX, u32::MAX)) {
                wanted.insert(sid, (participant, facts.key, spatial));
            }
        }

        let is_wanted = |sid: &str, layer: &Layer| wanted.get(sid).is_some_and(|(_, key, _)| *key == layer.key);
        let ended: Vec<_> = self.layers.extract_if(.., |sid, layer| !is_wanted(sid, layer)).collect();
        let mut is_changed = !ended.is_empty();
        let events =
            ended.iter().filter_map(|(_, layer)| Some(Event::Unpublished { track: layer.number?.0 })).collect();

        for (sid, (participant, key, spatial)) in wanted {
            let layer = self.layers.entry(sid.to_owned()).or_insert_with(|| {
                is_changed = true;
                self.ssrcs += 1;
                let participant = participant.to_owned();
                Layer { participant, key, ssrc: self.ssrcs, spatial, number: None, loss: LossDetector::default() }
            });
            is_changed |= std::mem::replace(&mut layer.spatial, spatial) != spatial;
        }

        let sections = self.layers.values().map(|layer| send_section(layer.key, Kind::Video, layer.ssrc));
        Changes { events, sections: is_changed.then(|| sections.collect()) }
    }

    pub(crate) fn wanted_layers(&self) -> impl Iterator<Item = (TrackKey, u8)> {
        self.layers.values().map(|layer| (layer.key, layer.spatial))
    }

    /// Like [`RecorderState::on_packet`], whose `state` assigns the numbers.
    pub(crate) fn on_packet(
        &mut self,
        state: &mut RecorderState,
        ssrc: u32,
        pt: u8,
        sequence: u16,
        at: Duration,
    ) -> Option<(u16, Vec<Event>)> {
        let (sid, layer) = self.layers.iter_mut().find(|(_, layer)| layer.ssrc == ssrc)?;
        let codec = log_codec(pt)?;
        layer.loss.on_packet(sequence, at);
        if let Some((number, _)) = layer.number.filter(|(_, known)| *known == codec) {
            return Some((number, Vec::new()));
        }

        let track = state.next_number()?;
        let ended = layer.number.replace((track, codec)).map(|(track, _)| Event::Unpublished { track });
        let begun = Event::TileLayer { track, sid: sid.clone(), participant: layer.participant.clone(), codec };
        Some((track, ended.into_iter().chain([begun]).collect()))
    }

    /// Number of the layer with this SSRC; `None` before its first packet.
    pub(crate) fn track_number(&self, ssrc: u32) -> Option<u16> {
        Some(self.layers.values().find(|layer| layer.ssrc == ssrc)?.number?.0)
    }

    /// SSRCs of the layers that need a key frame now. Encoders make one for all layers at once, so a layer asks when its camera does.
    pub(crate) fn take_key_frame_requests(&mut self, state: &RecorderState, now: Duration) -> Vec<u32> {
        let needs = |(sid, layer): (&String, &mut Layer)| {
            (layer.loss.take_loss(now) || state.key_frame_requested_at(sid) == Some(now)).then_some(layer.ssrc)
        };
        self.layers.iter_mut().filter_map(needs).collect()
    }
}
