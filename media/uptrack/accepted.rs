//! The result of `Uptracks` for one packet.

use crate::codec::Codec;
use crate::id::TrackKey;
use crate::packet::{ForwardedExtension, PayloadInfo, SourcePacket};
use std::ops::{Deref, Range};

/// Bytes of forwarded header extensions: a dependency descriptor with the structure of nine layers is about 130 bytes.
pub const EXTENSION_BYTES_MAX: usize = 192;

/// Audio level of a packet (RFC 6464).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AudioLevel {
    /// Level in −dBov: 0 loudest, 127 silence.
    pub level: u8,
    /// The sender detected voice.
    pub voice: bool,
}

/// Header extensions to forward, in the format of [`SourcePacket::extension_bytes`], stored without an allocation.
#[derive(Clone, Copy)]
pub struct ExtensionBytes {
    bytes: [u8; EXTENSION_BYTES_MAX],
    length: u8,
}

impl Default for ExtensionBytes {
    fn default() -> Self {
        Self { bytes: [0; EXTENSION_BYTES_MAX], length: 0 }
    }
}

impl std::fmt::Debug for ExtensionBytes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ExtensionBytes").field(&&**self).finish()
    }
}

impl Deref for ExtensionBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        self.bytes.get(..usize::from(self.length)).unwrap_or_default()
    }
}

impl ExtensionBytes {
    /// Appends one extension, or drops it if there is no room.
    pub fn push(&mut self, kind: ForwardedExtension, value: &[u8]) {
        let start = usize::from(self.length);
        let end = start + 2 + value.len();
        if let (Ok(length), Ok(total)) = (u8::try_from(value.len()), u8::try_from(end))
            && let Some([code, size, rest @ ..]) = self.bytes.get_mut(start..end)
        {
            *code = kind.code();
            *size = length;
            rest.copy_from_slice(value);
            self.length = total;
        }
    }
}

/// A packet to forward, or a gap to close.
///
/// A padding-only packet uses up a sequence number and carries no media. It becomes an `Accepted` with an empty
/// payload, so that subscribers' numbering closes the gap.
#[derive(Clone, Debug)]
pub struct Accepted {
    /// Index of the stream among this peer's streams; reused when a client republishes the layer.
    pub stream: usize,
    /// The published track.
    pub track: TrackKey,
    /// Simulcast layer, 0 lowest.
    pub layer: u8,
    /// Whether this is the first packet of the stream: a new layer, or a layer republished with another SSRC.
    pub first: bool,
    /// Whether the sequence numbers jumped too far for packet loss; the packets in between will never arrive.
    pub restarted: bool,
    /// Extended sequence number, which does not wrap. A late packet has a lower one than the packet before it.
    pub sequence: u64,
    /// RTP timestamp.
    pub timestamp: u32,
    /// RTP marker bit.
    pub marker: bool,
    /// Codec of the payload.
    pub codec: Codec,
    /// Information parsed from the payload; default for a gap.
    pub info: PayloadInfo,
    /// Position of the payload in the packet, without padding and without RTX's original sequence number.
    pub payload: Range<usize>,
    /// Audio level, if the packet has one.
    pub audio: Option<AudioLevel>,
    /// Header extensions to forward.
    pub extension_bytes: ExtensionBytes,
    /// SSRC of the media stream, also for a retransmission.
    pub ssrc: u32,
    /// Whether the packet arrived as a retransmission.
    pub recovered: bool,
}

impl Accepted {
    /// Returns the packet in the form that forwarding needs. `packet` is the buffer that was passed to `Uptracks`.
    #[must_use]
    pub fn source<'a>(&'a self, packet: &'a [u8]) -> SourcePacket<'a> {
        SourcePacket {
            sequence: self.sequence,
            timestamp: self.timestamp,
            marker: self.marker,
            codec: self.codec,
            info: self.info,
            payload: packet.get(self.payload.clone()).unwrap_or_default(),
            extension_bytes: &self.extension_bytes,
        }
    }
}
