//! How many more sections the server may request before the client's offers become too large.

use crate::codec::Kind;
use crate::sdp::parse::MAX_SECTIONS;

/// Size of an offer up to which sections are requested. A resuming client returns its offer and the answer in one signalling
/// message of at most 2 MiB, and it may publish further tracks.
pub(super) const REQUESTED_BYTES_MAX: usize = 1_200_000;
/// Sections of an offer up to which more are requested. The rest is left for the client's own tracks.
pub(super) const REQUESTED_SECTIONS_MAX: usize = MAX_SECTIONS - 80;

/// Size of an offer, and of its largest section of each kind.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct OfferSize {
    bytes: usize,
    audio_section_bytes: usize,
    video_section_bytes: usize,
}

impl OfferSize {
    pub(super) fn of(sdp: &str) -> Self {
        let largest = |media: &str| {
            let sections = sdp.split("\nm=").filter(|section| section.starts_with(media));
            sections.map(|section| section.len() + "\nm=".len()).max().unwrap_or(0)
        };
        Self { bytes: sdp.len(), audio_section_bytes: largest("audio"), video_section_bytes: largest("video") }
    }

    /// Sections of `kind` that can be added to an offer of `sections`, besides the `requested` ones for audio and video.
    pub(super) fn room_for(self, kind: Kind, sections: usize, requested: (u32, u32)) -> u32 {
        let audios = requested.0 as usize;
        let videos = requested.1 as usize;
        let by_count = REQUESTED_SECTIONS_MAX.saturating_sub(sections + audios + videos);

        let free_bytes = REQUESTED_BYTES_MAX
            .saturating_sub(self.bytes)
            .saturating_sub(self.audio_section_bytes.saturating_mul(audios))
            .saturating_sub(self.video_section_bytes.saturating_mul(videos));
        let section_bytes = if kind == Kind::Audio { self.audio_section_bytes } else { self.video_section_bytes };
        let by_size = free_bytes / section_bytes.max(1);

        u32::try_from(by_count.min(by_size)).unwrap_or(0)
    }
}
