//! The tracks in the offer of a client that announces none, as with WHIP and WHEP.

use crate::codec::Kind;
use crate::sdp::SdpError;
use crate::sdp::codec_selection::parameter;
use crate::sdp::parse::parse;
use crate::sdp::remote_description::Section;

/// An audio or video section of an offer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OfferedMedia {
    /// Audio or video.
    pub kind: Kind,
    /// Whether the client sends in it.
    pub is_sent: bool,
    /// Simulcast streams; 0 without simulcast.
    pub layers: usize,
    /// Whether the client names stereo.
    pub is_stereo: bool,
}

/// The audio and video sections of an offer.
///
/// # Errors
/// [`SdpError`] if the offer cannot be answered.
pub fn media_of_offer(sdp: &str) -> Result<Vec<OfferedMedia>, SdpError> {
    let offer = parse(sdp)?;
    offer.remote()?;
    let describe = |section: &Section| {
        let is_stereo = section
            .formats
            .iter()
            .any(|it| ["stereo", "sprop-stereo"].iter().any(|name| parameter(&it.fmtp, name) == Some("1")));
        Some(OfferedMedia {
            kind: section.media.kind()?,
            is_sent: section.direction.sends(),
            layers: section.streams().len(),
            is_stereo,
        })
    };
    Ok(offer.sections.iter().filter(|section| !section.rejected).filter_map(describe).collect())
}
