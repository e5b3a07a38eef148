//! Layouts of a composed video: the position and size of each tile on the canvas.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// Most tiles of a grid. Participants who joined later have no tile; their audio is still mixed.
const GRID_TILES_MAX: usize = 25;
/// Most tiles in the column beside the speaker.
const SIDE_TILES_MAX: usize = 4;

/// Arrangement of the videos in a composed recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Layout {
    /// All participants in tiles of equal size.
    Grid,
    /// A shared screen or the active speaker, large, with other participants beside it.
    Speaker,
    /// Only a shared screen or the active speaker.
    Single,
    /// No video, only the mixed audio.
    AudioOnly,
}

impl Layout {
    /// All layouts.
    pub const ALL: [Self; 4] = [Self::Grid, Self::Speaker, Self::Single, Self::AudioOnly];

    /// Most pictures that are shown at the same time.
    #[must_use]
    pub const fn tiles_max(self) -> usize {
        match self {
            Self::Grid => GRID_TILES_MAX,
            Self::Speaker => 1 + SIDE_TILES_MAX,
            Self::Single => 1,
            Self::AudioOnly => 0,
        }
    }

    /// Whether the active speaker decides which video is shown first.
    #[must_use]
    pub const fn follows_speaker(self) -> bool {
        matches!(self, Self::Speaker | Self::Single)
    }
}

impl fmt::Display for Layout {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Grid => "grid",
            Self::Speaker => "speaker",
            Self::Single => "single",
            Self::AudioOnly => "audio-only",
        })
    }
}

/// A layout name or canvas size that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    /// No layout has this name.
    #[error("unknown layout '{0}': expected grid, speaker, single or audio-only")]
    Layout(String),
    /// The text is no size, or a size that the encoder does not support.
    #[error("invalid size '{0}': expected WIDTHxHEIGHT such as 1280x720, both even and from 64 to 4096")]
    Size(String),
}

impl FromStr for Layout {
    type Err = LayoutError;

    fn from_str(name: &str) -> Result<Self, LayoutError> {
        let found = Self::ALL.into_iter().find(|layout| layout.to_string() == name);
        // The name in requests.
        let found = found.or((name == "single-speaker").then_some(Self::Single));
        found.ok_or_else(|| LayoutError::Layout(name.to_owned()))
    }
}

/// Size of the composed video in pixels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Canvas {
    width: u32,
    height: u32,
}

impl Canvas {
    /// 1280x720.
    pub const DEFAULT: Self = Self { width: 1280, height: 720 };

    /// Width in pixels.
    #[must_use]
    pub const fn width(self) -> u32 {
        self.width
    }

    /// Height in pixels.
    #[must_use]
    pub const fn height(self) -> u32 {
        self.height
    }
}

impl FromStr for Canvas {
    type Err = LayoutError;

    fn from_str(size: &str) -> Result<Self, LayoutError> {
        let sides = size.split_once('x').and_then(|(width, height)| width.parse().ok().zip(height.parse().ok()));
        let is_possible = |side: u32| side.is_multiple_of(2) && (64..=4096).contains(&side);
        let canvas = sides.map(|(width, height)| Self { width, height });
        canvas
            .filter(|canvas| is_possible(canvas.width) && is_possible(canvas.height))
            .ok_or_else(|| LayoutError::Size(size.to_owned()))
    }
}

/// Position and size of a tile on the canvas in pixels; all values are even.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TileRect {
    /// Distance from the left edge.
    pub x: u32,
    /// Distance from the top edge.
    pub y: u32,
    /// Width.
    pub width: u32,
    /// Height.
    pub height: u32,
}

impl TileRect {
    /// The largest area with 16:9 in the middle of the tile, which a camera's picture fills.
    pub(crate) fn widescreen(self) -> Self {
        let (width, height) = (self.width.min(self.height * 16 / 9), self.height.min(self.width * 9 / 16));
        let (width, height) = (even(width), even(height));
        Self { x: self.x + even((self.width - width) / 2), y: self.y + even((self.height - height) / 2), width, height }
    }
}

/// Rectangles for `count` videos, the most important video first. The result may be shorter than `count`.
#[must_use]
pub fn tile_rects(layout: Layout, canvas: Canvas, count: usize) -> Vec<TileRect> {
    let whole = TileRect { x: 0, y: 0, width: canvas.width, height: canvas.height };
    match (layout, count) {
        (Layout::AudioOnly, _) | (_, 0) => Vec::new(),
        (Layout::Single, _) | (_, 1) => vec![whole],
        (Layout::Grid, _) => grid(canvas, count.min(GRID_TILES_MAX) as u32),
        (Layout::Speaker, _) => {
            let (width, height) = (even(canvas.width / 4), even(canvas.height / 4));
            let main = TileRect {
                x: 0,
                y: even(height / 2),
                width: canvas.width - width,
                height: even(canvas.height * 3 / 4),
            };

            let others = 0..(count - 1).min(SIDE_TILES_MAX) as u32;
            let column = others.map(|index| TileRect { x: canvas.width - width, y: index * height, width, height });
            [main].into_iter().chain(column).collect()
        }
    }
}

/// Rows of equal tiles; an incomplete last row is centred.
fn grid(canvas: Canvas, count: u32) -> Vec<TileRect> {
    let columns = (1..=count).find(|columns| columns * columns >= count).unwrap_or(1);
    let rows = count.div_ceil(columns);
    let (width, height) = (even(canvas.width / columns), even(canvas.height / rows));
    let tile = |index: u32| {
        let row = index / columns;
        let in_row = columns.min(count - row * columns);
        let x = even((canvas.width - in_row * width) / 2) + index % columns * width;
        let y = even((canvas.height - rows * height) / 2) + row * height;
        TileRect { x, y, width, height }
    };
    (0..count).map(tile).collect()
}

/// Rounds down to an even number: 4:2:0 video stores one colour sample for two pixels in each direction.
const fn even(pixels: u32) -> u32 {
    pixels & !1
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn layout_and_size_parse_or_are_refused() {
        for layout in Layout::ALL {
            assert_eq!(layout.to_string().parse(), Ok(layout));
        }
        assert!("mosaic".parse::<Layout>().is_err());
        assert_eq!("1280x720".parse(), Ok(Canvas::DEFAULT));
        for size in ["1280", "1281x720", "0x0", "99999x2", "ax4"] {
            assert_eq!(size.parse::<Canvas>(), Err(LayoutError::Size(size.to_owned())));
        }
    }

    #[test]
    fn incomplete_grid_row_is_centred() {
        let corners: Vec<_> =
            tile_rects(Layout::Grid, Canvas::DEFAULT, 3).iter().map(|rect| (rect.x, rect.y)).collect();
        assert_eq!(corners, [(0, 0), (640, 0), (320, 360)]);
        let speaker = tile_rects(Layout::Speaker, Canvas::DEFAULT, 2);
        assert_eq!(speaker[0], TileRect { x: 0, y: 90, width: 960, height: 540 });
        assert_eq!(speaker[1], TileRect { x: 960, y: 0, width: 320, height: 180 });
    }

    proptest! {
        #[test]
        fn tiles_have_even_sizes_and_do_not_overlap(layout in proptest::sample::select(&Layout::ALL[..]), width in 32u32..2048, height in 32u32..2048, count in 0usize..60) {
            let canvas: Canvas = format!("{}x{}", width * 2, height * 2).parse().unwrap();
            let rects = tile_rects(layout, canvas, count);
            for (index, a) in rects.iter().enumerate() {
                prop_assert!([a.x, a.y, a.width, a.height].iter().all(|side| side % 2 == 0) && a.width > 0 && a.height > 0);
                prop_assert!(a.x + a.width <= canvas.width && a.y + a.height <= canvas.height);
                for b in &rects[..index] {
                    prop_assert!(a.x >= b.x + b.width || b.x >= a.x + a.width || a.y >= b.y + b.height || b.y >= a.y + a.height);
                }
            }
        }
    }
}
