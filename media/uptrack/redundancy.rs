//! Recovery of lost audio packets from the redundancy of later ones (RFC 2198).

use super::window::Arrival;
use super::{Accepted, ExtensionBytes, Uptracks};
use crate::codec::Codec;
use crate::packet::{payload, red, sequence};

impl Uptracks {
    /// Returns a missing packet that `accepted` repeats, as plain Opus; `None` if there is no further one. `packet` is
    /// the buffer that was passed to [`Uptracks::handle_rtp`]. If the original still arrives, it counts as a duplicate.
    ///
    /// Subscribers without RED would otherwise lose these packets, and those with RED if the next packet is lost too.
    pub fn recover_redundant(&mut self, accepted: &Accepted, packet: &[u8]) -> Option<Accepted> {
        if accepted.codec != Codec::Red {
            return None;
        }

        let stream = self.streams.get_mut(accepted.stream)?.as_mut()?;
        let red = packet.get(accepted.payload.clone())?;
        for block in red::redundant(red) {
            let Some(lost) = accepted.sequence.checked_sub(block.distance) else { continue };
            let range = accepted.payload.start + block.range.start..accepted.payload.start + block.range.end;
            let Ok(info) = payload::info(Codec::Opus, packet.get(range.clone())?) else { continue };
            if !matches!(stream.window.insert(sequence::low(lost), true), Arrival::New { .. }) {
                continue;
            }

            stream.missing.arrived(0, lost);
            stream.reception.count(range.len(), true);
            return Some(Accepted {
                first: false,
                restarted: false,
                sequence: lost,
                timestamp: accepted.timestamp.wrapping_sub(block.timestamp_offset.into()),
                marker: false,
                codec: Codec::Opus,
                info,
                payload: range,
                audio: None,
                extension_bytes: ExtensionBytes::default(),
                recovered: true,
                ..*accepted
            });
        }

        None
    }
}
