//! Jitter buffer of one stream. Its delay grows when a packet is late, and shrinks in pauses when sound has been waiting needlessly. That
//! also absorbs the drift of the sender's clock.

use crate::codec::Decoder;
use crate::{FRAME, Frame, RATE, level};
use starling_sip::Codec;
use std::collections::{BTreeMap, VecDeque};

const STEP: i64 = FRAME as i64;
const PACKETS_MAX: usize = 64;
/// Sound that waits beyond 200 ms is dropped at once, and a longer gap is skipped.
const DELAY_MAX: i64 = 10 * STEP;
/// Concealment turns into silence after 100 ms.
const CONCEALED_MAX: i64 = 5 * STEP;
/// Frames over which the needless delay is measured.
const WINDOW: u32 = 100;
/// Frames at this level or below are a pause.
const PAUSE_LEVEL: u8 = 45;
/// Samples over which a cut is blended.
const BLEND: usize = 80;
/// After this many late packets in a row, the sender's clock has jumped back.
const LATE_MAX: u8 = 3;

/// Times are samples since the first packet.
#[derive(Debug)]
pub(crate) struct Playout {
    pub(crate) ssrc: u32,
    pub(crate) decoder: Decoder,
    packets: BTreeMap<i64, Vec<u8>>,
    /// The latest RTP timestamp, and its ticks since the first packet.
    clock: Option<(u32, i64)>,
    /// The time after the decoded sound.
    next: i64,
    /// The sound that the last pull has decoded, as it was sent: with silence for gaps, and without the effects of jitter.
    pub(crate) original: Vec<i16>,
    /// The time after the last decoded packet.
    original_end: i64,
    samples: VecDeque<i16>,
    /// Sound that was made up while no packet waited. It stands for a loss or a pause if a gap follows, and otherwise adds to the delay.
    stalled: i64,
    concealed: i64,
    late: u8,
    frames: u32,
    least_waiting: i64,
    excess: i64,
}

impl Playout {
    pub(crate) fn new(ssrc: u32, codec: Codec) -> Self {
        Self {
            ssrc,
            decoder: Decoder::new(codec),
            packets: BTreeMap::new(),
            clock: None,
            next: -STEP,
            original: Vec::new(),
            original_end: 0,
            samples: VecDeque::new(),
            stalled: 0,
            concealed: CONCEALED_MAX,
            late: 0,
            frames: 0,
            least_waiting: i64::MAX,
            excess: 0,
        }
    }

    pub(crate) fn push(&mut self, timestamp: u32, payload: &[u8]) {
        let ticks = self.clock.map_or(0, |(last, ticks)| ticks + i64::from(timestamp.wrapping_sub(last).cast_signed()));
        self.clock = Some((timestamp, ticks % (1 << 48)));
        let at = ticks * RATE as i64 / i64::from(self.decoder.codec.clock_rate());
        if at < self.next - STEP / 4 {
            self.late += 1;
            if self.late < LATE_MAX {
                return;
            }
            self.packets.clear();
            self.next = at - STEP;
            self.stalled = 0;
        }

        self.late = 0;
        if self.packets.len() >= PACKETS_MAX {
            self.packets.pop_first();
        }
        self.packets.insert(at, payload.to_vec());
    }

    /// Samples from the playing position to the newest packet.
    pub(crate) fn waiting(&self) -> i64 {
        self.samples.len() as i64 + self.packets.last_key_value().map_or(0, |(at, _)| at + STEP - self.next)
    }

    pub(crate) fn pull(&mut self) -> Frame {
        self.original.clear();
        let mut frame = self.next_frame();
        self.frames = (self.frames + 1) % WINDOW;

        // Music has no pauses, so the second half of a window does not wait for one.
        if self.excess >= STEP && !self.packets.is_empty() && (self.frames > WINDOW / 2 || level(&frame) >= PAUSE_LEVEL)
        {
            let dropped = std::mem::replace(&mut frame, self.next_frame());
            for (at, (sample, old)) in frame.iter_mut().zip(dropped).enumerate().take(BLEND) {
                *sample =
                    ((i32::from(*sample) * at as i32 + i32::from(old) * (BLEND - at) as i32) / BLEND as i32) as i16;
            }
            self.excess -= STEP;
            self.least_waiting -= STEP;
        }

        // A loss or a pause empties the buffer too, and shows nothing about the jitter.
        if self.stalled == 0 {
            self.least_waiting = self.least_waiting.min(self.waiting());
        }

        if self.frames == 0 {
            self.excess = std::mem::replace(&mut self.least_waiting, i64::MAX).min(self.waiting()) - STEP;
            while self.excess > DELAY_MAX && !self.packets.is_empty() {
                self.next_frame();
                self.excess -= STEP;
            }
        }

        frame
    }

    fn next_frame(&mut self) -> Frame {
        while self.samples.len() < FRAME {
            let Some(first) = self.packets.first_entry() else {
                self.stalled += STEP;
                self.conceal(STEP);
                continue;
            };

            let at = *first.key();
            let gap = first.key() - self.next - std::mem::take(&mut self.stalled);
            if (STEP / 4..=DELAY_MAX).contains(&gap) {
                self.next = at - gap + gap.min(STEP);
                self.conceal(gap.min(STEP));
            } else {
                let samples = self.decoder.decode(&first.remove());
                self.next = at + samples.len() as i64;
                let pause = (at - self.original_end).clamp(0, CONCEALED_MAX) as usize;
                self.original.extend(std::iter::repeat_n(0, pause));
                self.original.extend_from_slice(samples);
                self.original_end = self.next;
                self.concealed = 0;
                self.samples.extend(samples);
            }
        }

        let mut frame = [0; FRAME];
        frame.iter_mut().zip(self.samples.drain(..FRAME)).for_each(|(place, sample)| *place = sample);
        frame
    }

    fn conceal(&mut self, count: i64) {
        let samples = if self.concealed < CONCEALED_MAX { self.decoder.conceal() } else { &[0; FRAME] };
        self.samples.extend(&samples[..count as usize]);
        self.concealed += count;
    }
}
