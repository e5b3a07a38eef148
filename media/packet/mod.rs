//! Parsers and writers for RTP, RTCP and payload formats. They keep no state, except for the template structure of
//! [`dependency_descriptor`].

pub mod av1;
mod cursor;
pub mod dependency_descriptor;
pub mod flexfec;
pub mod fuzz;
pub mod h264;
pub mod h265;
pub mod opus;
pub mod payload;
mod picture_id;
pub mod red;
pub mod rtcp;
pub mod rtp;
pub mod sequence;
pub mod vp8;
pub mod vp9;

pub use cursor::PayloadError;

use crate::codec::Codec;

/// Properties of a payload that forwarding needs; parsed once, at `Uptracks`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PayloadInfo {
    /// The packet belongs to a key frame: decoding can start here. Always true for audio.
    pub key_frame: bool,
    /// First packet of a frame.
    pub frame_start: bool,
    /// Last packet of a frame of this spatial layer.
    pub frame_end: bool,
    /// Spatial layer within the stream (SVC), otherwise 0.
    pub spatial: u8,
    /// Temporal layer; 0 if unknown.
    pub temporal: u8,
    /// A receiver of lower temporal layers may switch up to this layer here (VP8 Y, VP9 U, switch indication of the
    /// dependency descriptor).
    pub temporal_switch: bool,
    /// Higher spatial layers do not need this frame (VP9 Z bit); false if unknown.
    pub not_referenced_above: bool,
    /// Picture id of VP8 and VP9, with its width in bits (7 or 15).
    pub picture_id: Option<(u16, u8)>,
    /// TL0PICIDX of VP8 and VP9.
    pub tl0_picture_index: Option<u8>,
    /// VP8 KEYIDX.
    pub key_index: Option<u8>,
    /// Frame number of the dependency descriptor.
    pub frame_number: Option<u16>,
}

/// Header extensions that are forwarded, with the subscriber's ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ForwardedExtension {
    /// RFC 6464 audio level.
    AudioLevel,
    /// AV1 dependency descriptor.
    DependencyDescriptor,
    /// 3GPP coordination of video orientation.
    VideoOrientation,
    /// Absolute capture time.
    AbsCaptureTime,
    /// Playout delay.
    PlayoutDelay,
}

/// A media packet of one source layer. Retransmissions look like the original.
#[derive(Clone, Copy, Debug)]
pub struct SourcePacket<'a> {
    /// Extended sequence number of the source. It starts at 65536 or above, so that earlier packets have a number too.
    pub sequence: u64,
    /// RTP timestamp of the source.
    pub timestamp: u32,
    /// RTP marker bit.
    pub marker: bool,
    /// Codec of the payload.
    pub codec: Codec,
    /// Properties of the payload.
    pub info: PayloadInfo,
    /// Payload without padding.
    pub payload: &'a [u8],
    /// Extensions to forward, each as `kind, length, bytes`; [`SourcePacket::extensions`] parses them.
    pub extension_bytes: &'a [u8],
}

impl<'a> SourcePacket<'a> {
    /// Iterates over the extensions to forward.
    pub fn extensions(&self) -> impl Iterator<Item = (ForwardedExtension, &'a [u8])> + use<'a> {
        let mut rest = self.extension_bytes;
        std::iter::from_fn(move || {
            let (&kind, tail) = rest.split_first()?;
            let (&length, tail) = tail.split_first()?;
            let (value, tail) = tail.split_at_checked(usize::from(length))?;
            rest = tail;
            Some((ForwardedExtension::from_code(kind)?, value))
        })
    }
}

impl ForwardedExtension {
    /// Code of the extension in [`SourcePacket::extension_bytes`].
    #[must_use]
    pub const fn code(self) -> u8 {
        self as u8
    }

    /// Inverse of [`ForwardedExtension::code`].
    #[must_use]
    pub const fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            0 => Self::AudioLevel,
            1 => Self::DependencyDescriptor,
            2 => Self::VideoOrientation,
            3 => Self::AbsCaptureTime,
            4 => Self::PlayoutDelay,
            _ => return None,
        })
    }
}

/// Encryption of outgoing RTP. The transport implements it; tests use a fake.
pub trait EncryptRtp {
    /// Number of bytes that encryption appends.
    fn overhead(&self) -> usize;

    /// Encrypts `packet` in place. The packet is header, payload and [`EncryptRtp::overhead`] spare bytes.
    /// `header_length` includes CSRCs and extensions; `index` is the 48-bit packet index ROC·2¹⁶ + SEQ of the SSRC (RFC
    /// 3711 §3.3.1).
    ///
    /// The caller must never use one (SSRC, index) for two different packets: that would reveal the key stream.
    fn encrypt(&self, packet: &mut [u8], header_length: usize, index: u64);
}
