//! Chooses the file from which a tile is drawn: the smaller layer of a camera where that is as good, because it decodes faster.

use super::scene::Tile;
use crate::frame_index::Size;
use crate::manifest::{Manifest, Span, Track};
use crate::rotation::Rotation;

/// How much longer the picture of a smaller layer may stand still during a scene than that of its track.
const EXTRA_STALL_US_MAX: i64 = 500_000;

/// The track or layer that a tile shows during a scene; `None` for a plate.
pub(super) fn tile_source<'a>(manifest: &'a Manifest, tile: &Tile, scene: Span) -> Option<&'a Track> {
    let track = &manifest.tracks[tile.track?];
    let is_as_good = |layer: &&Track| {
        (&layer.sid, layer.epoch) == (&track.sid, track.epoch)
            && layer.span.overlaps(scene)
            && layer.frames.stalled_us(scene) <= track.frames.stalled_us(scene) + EXTRA_STALL_US_MAX
            && layer.frames.sizes(scene).all(|size| fills(size, tile))
    };
    Some(manifest.tile_layers.iter().find(is_as_good).unwrap_or(track))
}

/// Whether a picture has to grow by a tenth at most to fit a tile, which is also the rule for subscribers.
fn fills((width, height): Size, tile: &Tile) -> bool {
    let is_sideways = matches!(tile.rotation, Rotation::Quarter | Rotation::ThreeQuarters);
    let (width, height) = if is_sideways { (height, width) } else { (width, height) };
    width >= tile.rect.width * 9 / 10 || height >= tile.rect.height * 9 / 10
}
