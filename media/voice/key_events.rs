//! Key presses from the phone as events (RFC 4733), whose packets repeat and may be reordered.

use starling_sip::KEYS;
use std::collections::VecDeque;

/// Packets that are remembered by their timestamp and event.
const SEEN_MAX: usize = 32;
/// A packet continues a press if it starts within this time after it. The pause between two presses is at least 40 ms.
const SLACK_MS: u32 = 30;

#[derive(Clone, Copy, Debug)]
struct Packet {
    timestamp: u32,
    event: u8,
    is_end: bool,
    duration: u32,
}

#[derive(Debug, Default)]
pub(crate) struct KeyEvents {
    seen: VecDeque<(u32, u8)>,
    last: Option<Packet>,
}

impl KeyEvents {
    /// Returns the key if the packet is the first of a press. Some gateways give each packet of a press a later timestamp.
    pub(crate) fn handle(&mut self, timestamp: u32, has_marker: bool, payload: &[u8], rate: u32) -> Option<char> {
        let [event, flags, high, low] = *payload.first_chunk()?;
        let packet =
            Packet { timestamp, event, is_end: flags >= 0x80, duration: u16::from_be_bytes([high, low]).into() };
        if self.seen.contains(&(timestamp, event)) {
            if let Some(last) = self.last.as_mut().filter(|last| last.timestamp == timestamp) {
                last.is_end |= packet.is_end;
                last.duration = last.duration.max(packet.duration);
            }
            return None;
        }

        self.seen.truncate(SEEN_MAX - 1);
        self.seen.push_front((timestamp, event));
        let continues = self.last.replace(packet).is_some_and(|last| {
            let distance = timestamp.wrapping_sub(last.timestamp).cast_signed().unsigned_abs();
            let is_near = distance <= last.duration + rate / 1_000 * SLACK_MS;
            last.event == event && is_near && (packet.is_end || !has_marker && !last.is_end)
        });
        if continues { None } else { KEYS.chars().nth(event.into()) }
    }
}
