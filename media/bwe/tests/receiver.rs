//! The viewer: assembles frames, requests what is missing, and counts freezes.

use super::source::VideoPacket;
use std::collections::BTreeMap;

/// A picture counts as frozen if no complete frame follows within this time and three frame intervals.
const FREEZE: u64 = 200;
/// libwebrtc repeats a NACK after this time, up to ten times.
const NACK_REPEAT: u64 = 100;
const NACKS_MAX: u32 = 10;
/// Time without a frame after which libwebrtc requests a key frame, and while it waits for the first one.
const FRAME_TIMEOUT: u64 = 3_000;
const KEY_FRAME_TIMEOUT: u64 = 200;

/// One track as the viewer receives it. Packets are numbered without gaps.
#[derive(Clone, Debug, Default)]
pub(super) struct Screen {
    /// Packets that have arrived and are not decoded yet, by number.
    packets: BTreeMap<u64, VideoPacket>,
    /// Number after the last decoded packet; `None` until a key frame is decoded.
    next: u64,
    highest: u64,
    started: bool,
    missing: BTreeMap<u64, (u64, u32)>,
    pub(super) decoded_at: Option<u64>,
    asked_at: u64,
    interval: u64,
    /// Gaps between decoded frames that count as freezes: end and length.
    pub(super) freezes: Vec<(u64, u64)>,
    pub(super) layer: usize,
}

impl Screen {
    pub(super) fn receive(&mut self, now: u64, number: u64, packet: VideoPacket) {
        self.missing.remove(&number);
        if number < self.next {
            return;
        }

        self.packets.insert(number, packet);
        for gap in self.highest.max(self.next)..number {
            self.missing.entry(gap).or_insert((now, 0));
        }
        self.highest = self.highest.max(number + 1);
        while self.decode(now) {}
    }

    /// Decodes the next complete frame, or a complete key frame after a gap.
    fn decode(&mut self, now: u64) -> bool {
        let starts = self
            .packets
            .iter()
            .filter(|(number, packet)| packet.index == 0 && (packet.key || self.started && **number == self.next));
        let whole = starts.map(|(number, packet)| (*number, *packet)).find(|(number, packet)| {
            (0..packet.count as u64).all(|place| {
                let part = self.packets.get(&(number + place));
                part.is_some_and(|part| part.frame == packet.frame && part.layer == packet.layer)
            })
        });
        let Some((number, packet)) = whole else { return false };

        self.next = number + packet.count as u64;
        self.packets = self.packets.split_off(&self.next);
        self.missing = self.missing.split_off(&self.next);
        self.started = true;
        self.layer = packet.layer;
        self.interval = self.interval.max(packet.interval);
        self.end_gap(now);
        self.interval = packet.interval;

        true
    }

    fn end_gap(&mut self, now: u64) {
        if let Some(before) = self.decoded_at.replace(now)
            && now - before > FREEZE + 3 * self.interval
        {
            self.freezes.push((now, now - before));
        }
    }

    /// Returns the packets to request, and whether a key frame is needed.
    pub(super) fn tick(&mut self, now: u64) -> (Vec<u64>, bool) {
        let mut asked = Vec::new();
        for (number, (due, count)) in &mut self.missing {
            if *due <= now && *count < NACKS_MAX {
                *due = now + NACK_REPEAT;
                *count += 1;
                asked.push(*number);
            }
        }

        let late = self.decoded_at.map_or(self.highest > 0, |at| now > at + FRAME_TIMEOUT);
        let key = late && now > self.asked_at + KEY_FRAME_TIMEOUT;
        if key {
            self.asked_at = now;
        }
        (asked, key)
    }

    /// Ends the measurement: a picture that is still frozen counts too.
    pub(super) fn finish(&mut self, now: u64) {
        self.end_gap(now);
    }
}
