//! A publisher's camera or screen with three simulcast layers: frames of varying size, and large key frames.

use crate::forward::bit_rate::BitRate;
use rand::RngExt;
use rand::rngs::SmallRng;

pub(super) const LAYERS: usize = 3;
/// Milliseconds between two frames.
pub(super) const FRAME_INTERVAL: u64 = 40;
/// Time until a requested key frame arrives: a round trip to the publisher and the encoder's delay.
const KEY_FRAME_DELAY: u64 = 70;
/// Shortest interval of key frames on request.
const KEY_FRAME_INTERVAL: u64 = 500;
const PACKET_BYTES: usize = 1_100;
const HEADER_BYTES: usize = 40;

#[derive(Clone, Copy, Debug)]
pub(super) struct VideoPacket {
    pub(super) track: usize,
    pub(super) layer: usize,
    pub(super) frame: u64,
    pub(super) key: bool,
    pub(super) index: usize,
    pub(super) count: usize,
    pub(super) size: usize,
    /// Temporal layer: 0 in one of four frames, with 40 % of the bits, as libvpx does with three layers.
    pub(super) temporal: u8,
    /// Milliseconds between the frames that are sent.
    pub(super) interval: u64,
}

#[derive(Clone, Debug)]
struct Layer {
    bps: f64,
    key_at: Option<u64>,
    last_key: u64,
    /// Bytes of a key frame that the encoder saves in later frames.
    debt: f64,
    /// Bytes since the last measurement, and the measured bit rate.
    bytes: usize,
    measured: BitRate,
}

#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) track: usize,
    layers: Vec<Layer>,
    next: u64,
    frame: u64,
}

impl Source {
    pub(super) fn new(track: usize, rates: [f64; LAYERS], now: u64, random: &mut SmallRng) -> Self {
        let layer =
            |bps| Layer { bps, key_at: Some(now), last_key: 0, debt: 0.0, bytes: 0, measured: BitRate::default() };
        let next = now + random.random_range(0..FRAME_INTERVAL);
        Self { track, layers: rates.map(layer).to_vec(), next, frame: 0 }
    }

    pub(super) fn request_key_frame(&mut self, layer: usize, now: u64) {
        let layer = &mut self.layers[layer];
        layer.key_at.get_or_insert((now + KEY_FRAME_DELAY).max(layer.last_key + KEY_FRAME_INTERVAL));
    }

    /// Measures the bit rates as `SourceRate` does, every 200 ms.
    pub(super) fn measure(&mut self) {
        for layer in &mut self.layers {
            layer.measured.add(std::mem::take(&mut layer.bytes) as f64 * 8.0 / 0.2);
        }
    }

    pub(super) fn bitrates(&self) -> [Option<u64>; LAYERS] {
        [0, 1, 2].map(|layer: usize| Some(self.layers[layer].measured.bps() as u64))
    }

    /// Returns the packets that the publisher sends now.
    pub(super) fn advance(&mut self, now: u64, random: &mut SmallRng) -> Vec<VideoPacket> {
        let mut packets = Vec::new();
        if now < self.next {
            return packets;
        }

        self.next += FRAME_INTERVAL;
        self.frame += 1;
        let place = self.frame % 4;
        let temporal = [0, 2, 1, 2][place as usize];
        for (index, layer) in self.layers.iter_mut().enumerate() {
            // Other viewers request key frames too, one in 20 s.
            let by_others = random.random_range(0..20_000 / FRAME_INTERVAL) == 0;
            let key = layer.key_at.is_some_and(|at| at <= now) || by_others;
            let mean = layer.bps / 8_000.0 * FRAME_INTERVAL as f64;

            let mut size = mean * if temporal == 0 { 1.6 } else { 0.8 } * random.random_range(0.7..1.3);
            if key {
                layer.key_at = None;
                layer.last_key = now;
                size = mean * random.random_range(5.0..10.0);
                layer.debt += size - mean;
            } else {
                let saved = layer.debt.min(size * 0.25);
                layer.debt -= saved;
                size -= saved;
            }

            let size = size as usize;
            let count = size.div_ceil(PACKET_BYTES).max(1);
            layer.bytes += size + count * HEADER_BYTES;

            packets.extend((0..count).map(|place| VideoPacket {
                track: self.track,
                layer: index,
                frame: self.frame,
                key,
                index: place,
                count,
                size: size / count + HEADER_BYTES,
                temporal: if key { 0 } else { temporal },
                interval: FRAME_INTERVAL,
            }));
        }

        packets
    }
}
