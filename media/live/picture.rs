//! Pictures in I420: a plane of luma, and two of chroma with half the width and height.

use serde::{Deserialize, Serialize};
use starling_recording::Rotation;
use starling_recording::layout::TileRect;

/// Y, U and V of the background, which is that of recordings.
const BACKGROUND: [u8; 3] = [30, 128, 128];

/// Size of a picture in pixels; both numbers are even.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Size {
    /// Width.
    pub width: u32,
    /// Height.
    pub height: u32,
}

impl Size {
    pub(crate) const fn of(rect: TileRect) -> Self {
        Self { width: rect.width, height: rect.height }
    }

    const fn pixels(self) -> usize {
        self.width as usize * self.height as usize
    }

    /// Start of a plane in a picture's bytes, and the divisor of its sides.
    const fn plane(self, index: usize) -> (usize, usize) {
        if index == 0 { (0, 1) } else { (self.pixels() / 4 * (3 + index), 2) }
    }
}

/// The form in which a decoder delivers a video.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fitting {
    pub(crate) size: Size,
    pub(crate) rotation: Rotation,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Picture {
    size: Size,
    /// Y, U and V, and perhaps a plane of opacity.
    bytes: Vec<u8>,
}

impl Picture {
    /// `None` unless `bytes` has three or four planes of this size.
    pub(crate) fn new(size: Size, bytes: Vec<u8>) -> Option<Self> {
        [3, 5].map(|halves| size.pixels() / 2 * halves).contains(&bytes.len()).then_some(Self { size, bytes })
    }

    pub(crate) fn background(size: Size) -> Self {
        let mut bytes = vec![BACKGROUND[0]; size.pixels()];
        bytes.resize(size.pixels() / 2 * 3, BACKGROUND[1]);
        Self { size, bytes }
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Draws another picture into `area`, which lies inside this one.
    ///
    /// A picture of another size is fitted by its nearest pixels. That lasts only until its decoder has the new size of the tile.
    pub(crate) fn draw(&mut self, other: &Self, area: TileRect) {
        let opacity = other.bytes.get(other.size.pixels() / 2 * 3..).unwrap_or_default();
        for plane in 0..3 {
            let (to_start, divisor) = self.size.plane(plane);
            let (from_start, _) = other.size.plane(plane);
            let side = |pixels: u32| pixels as usize / divisor;
            let (width, height) = (side(area.width), side(area.height));
            let (from_width, from_height) = (side(other.size.width), side(other.size.height));

            for row in 0..height {
                let to = to_start + (side(area.y) + row) * side(self.size.width) + side(area.x);
                let to = &mut self.bytes[to..to + width];
                let from_row = |row: usize| &other.bytes[from_start + row * from_width..][..from_width];
                if other.size != Size::of(area) {
                    // Both are cut to the same shape around their middle.
                    let scale = (from_width as f32 / width as f32).min(from_height as f32 / height as f32);
                    let source = |at: usize, side: usize, from_side: usize| {
                        (((at as f32 - side as f32 / 2.0) * scale + from_side as f32 / 2.0) as usize).min(from_side - 1)
                    };
                    let from = from_row(source(row, height, from_height));
                    to.iter_mut().enumerate().for_each(|(x, pixel)| *pixel = from[source(x, width, from_width)]);
                } else if opacity.is_empty() {
                    to.copy_from_slice(from_row(row));
                } else {
                    let opacity = opacity[row * divisor * other.size.width as usize..].iter().step_by(divisor);
                    for ((pixel, over), alpha) in to.iter_mut().zip(from_row(row)).zip(opacity) {
                        let alpha = u16::from(*alpha);
                        *pixel = ((u16::from(*over) * alpha + u16::from(*pixel) * (255 - alpha) + 127) / 255) as u8;
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn opacity_blends_all_planes() {
        let size = Size { width: 2, height: 2 };
        let mut canvas = Picture::background(size);
        let over = Picture::new(size, vec![230, 230, 230, 230, 0, 255, 255, 0, 128, 0]).unwrap();
        canvas.draw(&over, TileRect { x: 0, y: 0, width: 2, height: 2 });
        assert_eq!(canvas.bytes, [230, 30, 130, 30, 0, 255]);
        assert_eq!(Picture::new(size, vec![0; 7]), None);
    }

    proptest! {
        #[test]
        fn picture_of_any_size_fills_exactly_its_area(sides in proptest::array::uniform6(1u32..20)) {
            let [x, y, width, height, from_width, from_height] = sides.map(|side| side * 2);
            let size = Size { width: from_width, height: from_height };
            let mut canvas = Picture::background(Size { width: 80, height: 80 });
            canvas.draw(&Picture::new(size, vec![7; size.pixels() / 2 * 3]).unwrap(), TileRect { x, y, width, height });
            prop_assert_eq!(canvas.bytes.iter().filter(|byte| **byte == 7).count(), (width * height / 2 * 3) as usize);
            prop_assert_eq!(canvas.bytes[(y * 80 + x) as usize], 7);
        }
    }
}
