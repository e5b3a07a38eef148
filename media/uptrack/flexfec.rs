//! Recovery of lost video packets from a publisher's FlexFEC stream, which saves the round trip of a retransmission.

use crate::codec::{ExtensionIds, FlexFec};
use crate::packet::flexfec::Repair;
use crate::packet::rtp::RtpHeader;
use std::collections::VecDeque;

/// Media packets kept: more than the 109 that a mask can protect, and a divisor of 2¹⁶.
const PACKETS: u16 = 128;
/// Repair packets that wait for further packets: as many as libwebrtc sends for one frame.
const WAITING_MAX: usize = 48;

/// A repair packet that protects a missing packet.
#[derive(Debug)]
struct Waiting {
    payload: Vec<u8>,
    base: u16,
    /// Bit `n` is set while the packet `base + n` is missing.
    missing: u128,
}

/// The latest packets of one protected stream.
#[derive(Debug)]
pub(super) struct FlexFecDecoder {
    pub(super) streams: FlexFec,
    /// Indexed by sequence number modulo [`PACKETS`]; the buffers are reused.
    packets: Vec<Vec<u8>>,
    waiting: VecDeque<Waiting>,
}

impl FlexFecDecoder {
    pub(super) fn new(streams: FlexFec) -> Self {
        Self { streams, packets: vec![Vec::new(); PACKETS.into()], waiting: VecDeque::new() }
    }

    /// Stores a packet of the protected stream.
    pub(super) fn add_media(&mut self, ids: &ExtensionIds, header: &RtpHeader, packet: &[u8]) {
        let Some(stored) = self.packets.get_mut(usize::from(header.sequence % PACKETS)) else { return };
        packet.clone_into(stored);

        // libwebrtc computes the XOR before its pacer fills in these extensions.
        let late = [ids.transport_cc, ids.abs_send_time];
        for (_, value) in header.extensions(packet).filter(|(id, _)| late.contains(&Some(*id))) {
            let start = value.as_ptr().addr() - packet.as_ptr().addr();
            stored.iter_mut().skip(start).take(value.len()).for_each(|byte| *byte = 0);
        }

        self.waiting.retain_mut(|repair| {
            let offset = header.sequence.wrapping_sub(repair.base);
            repair.missing &= !1_u128.checked_shl(offset.into()).unwrap_or(0);
            // An old repair packet would match other packets once the sequence numbers have wrapped.
            repair.missing != 0 && offset.cast_signed().unsigned_abs() < PACKETS
        });
    }

    /// Stores a repair packet if it may be needed. Returns `false` if it is malformed.
    pub(super) fn add_repair(&mut self, payload: &[u8]) -> bool {
        let Some(repair) = Repair::parse(payload).filter(|repair| repair.ssrc == self.streams.protected_ssrc) else {
            return false;
        };

        let lost = repair.protected().filter(|sequence| self.received(*sequence).is_none());
        let missing = lost.fold(0, |mask, sequence| mask | 1 << sequence.wrapping_sub(repair.base));
        if missing != 0 {
            if self.waiting.len() == WAITING_MAX {
                self.waiting.pop_front();
            }
            self.waiting.push_back(Waiting { payload: payload.to_vec(), base: repair.base, missing });
        }

        true
    }

    /// Returns a packet that was the only missing one of a repair packet.
    pub(super) fn restore(&mut self) -> Option<Vec<u8>> {
        let place = self.waiting.iter().position(|repair| repair.missing.is_power_of_two())?;
        let Waiting { payload, base, missing } = self.waiting.remove(place)?;
        let lost = base.wrapping_add(u16::try_from(missing.trailing_zeros()).ok()?);
        Repair::parse(&payload)?.restore(lost, |sequence| self.received(sequence))
    }

    fn received(&self, sequence: u16) -> Option<&[u8]> {
        let packet = self.packets.get(usize::from(sequence % PACKETS))?;
        (packet.get(2..4)? == sequence.to_be_bytes()).then_some(packet)
    }
}
