//! The rotation of a video, which phones send beside their pictures (3GPP TS 26.114 §7.4.5).

use serde::{Deserialize, Serialize};

/// Id of the header extension `urn:3gpp:video-orientation` in the packets of a recorder.
pub const EXTENSION_ID: u8 = 1;

/// The clockwise turn that makes a picture upright.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rotation {
    /// The picture is upright.
    #[default]
    None,
    /// By 90 degrees.
    Quarter,
    /// By 180 degrees.
    Half,
    /// By 270 degrees.
    ThreeQuarters,
}

impl Rotation {
    /// Reads the byte of the header extension. Like browsers, it ignores the bit for a mirrored picture.
    pub(crate) const fn of_extension(byte: u8) -> Self {
        match byte & 3 {
            0 => Self::None,
            1 => Self::Quarter,
            2 => Self::Half,
            _ => Self::ThreeQuarters,
        }
    }

    /// The angle in the form that containers store: counterclockwise, from -180 to 180.
    pub(crate) const fn counterclockwise_degrees(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Quarter => -90,
            Self::Half => 180,
            Self::ThreeQuarters => 90,
        }
    }

    /// The filters of ffmpeg that make the turn, each followed by a comma.
    const fn filters(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Quarter => "transpose=clock,",
            Self::Half => "hflip,vflip,",
            Self::ThreeQuarters => "transpose=cclock,",
        }
    }

    /// The filters that fit a picture into an area of this size, upright. They scale first, because `transpose` cannot follow a
    /// change of the picture's size, and then has fewer pixels to turn.
    #[must_use]
    pub fn fitting_filters(self, width: u32, height: u32, scale_options: &str, background: &str) -> String {
        let is_sideways = matches!(self, Self::Quarter | Self::ThreeQuarters);
        let (width, height) = if is_sideways { (height, width) } else { (width, height) };
        // Without eval=frame, ffmpeg 4 fits a picture of a new shape into the area of the previous one.
        format!(
            "scale={width}:{height}:eval=frame:{scale_options}force_original_aspect_ratio=decrease:force_divisible_by=2,\
             pad={width}:{height}:(ow-iw)/2:(oh-ih)/2:color={background}:eval=frame,{}setsar=1",
            self.filters()
        )
    }
}
