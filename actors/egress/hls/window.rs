//! The latest parts of a stream, with their numbers and segments.

use starling_streams::{HlsPart, HlsRun, HlsUpdate};
use std::collections::VecDeque;

/// Whole segments that are kept. Playlists list fewer, so that a late player still finds what it has read of.
const SEGMENTS_MAX: u64 = 9;
/// Memory of one stream on one node. The default stream needs at most 8 MB.
const BYTES_MAX: usize = 64 << 20;
/// Size beyond which an update gets no further part, so that it delays other calls between the nodes only briefly.
const UPDATE_BYTES: usize = 512 << 10;

#[derive(Debug, Default)]
pub(crate) struct Window {
    pub run: HlsRun,
    pub parts: VecDeque<HlsPart>,
    /// The egress has ended.
    pub is_ended: bool,
    /// Pictures of the run, and of its last segment.
    frames: (u64, u64),
}

impl Window {
    pub(crate) fn new(run: HlsRun) -> Self {
        Self { run, ..Self::default() }
    }

    /// Appends a part from the encoder. A key frame starts a new segment once the last one is long enough.
    pub(crate) fn append(&mut self, bytes: Vec<u8>, frames: u32, is_independent: bool, frame_rate: u32) {
        let us = |frames: u64| frames * 1_000_000 / u64::from(frame_rate);
        let (of_run, of_segment) = self.frames;
        let is_full = is_independent && us(of_segment) / 1_000 >= self.run.segment_ms.into();
        let (sequence, index) = match self.parts.back() {
            None => (self.run.first_sequence, 0),
            Some(last) if is_full => (last.sequence + 1, 0),
            Some(last) => (last.sequence, last.index + 1),
        };
        self.frames = (of_run + u64::from(frames), u64::from(frames) + if index == 0 { 0 } else { of_segment });

        let number = self.next_number();
        let start_us = us(of_run);
        let duration_us = us(self.frames.0) - us(of_run);
        self.push(HlsPart { number, sequence, index, start_us, duration_us, is_independent, bytes: bytes.into() });
    }

    fn push(&mut self, part: HlsPart) {
        let oldest = part.sequence.saturating_sub(SEGMENTS_MAX);
        let mut bytes = self.parts.iter().map(|part| part.bytes.len()).sum::<usize>() + part.bytes.len();
        while let Some(first) = self.parts.front().filter(|first| first.sequence < oldest || bytes > BYTES_MAX) {
            bytes -= first.bytes.len();
            self.parts.pop_front();
        }
        self.parts.push_back(part);
    }

    pub(crate) fn next_number(&self) -> u64 {
        self.parts.back().map_or(0, |last| last.number + 1)
    }

    /// Whether a node that has the parts of `run` before number `from` lacks something.
    pub(crate) fn has_news(&self, run: i64, from: u64) -> bool {
        self.is_ended || self.next_number() > if run == self.run.id { from } else { 0 }
    }

    /// The next parts for such a node.
    pub(crate) fn update(&self, run: i64, from: u64) -> HlsUpdate {
        let mut missing = self.parts.iter().filter(|part| run != self.run.id || part.number >= from).peekable();
        let mut parts = Vec::new();
        let mut bytes = 0;
        while let Some(part) = missing.next_if(|_| bytes < UPDATE_BYTES) {
            bytes += part.bytes.len();
            parts.push(part.clone());
        }
        let has_more = missing.peek().is_some();
        HlsUpdate { run: self.run.clone(), parts, has_more, is_ended: self.is_ended && !has_more }
    }

    /// Takes an update. Parts of another run, or after a gap, replace the earlier ones.
    pub(crate) fn apply(&mut self, update: HlsUpdate) {
        if update.parts.first().is_some_and(|first| update.run.id != self.run.id || first.number != self.next_number())
        {
            *self = Self::new(update.run);
        } else if update.run.id == self.run.id {
            self.run = update.run;
        }
        update.parts.into_iter().for_each(|part| self.push(part));
        self.is_ended = update.is_ended;
    }

    /// The segments whose first part is kept, each with whether it is whole.
    pub(crate) fn segments(&self) -> Vec<(Vec<&HlsPart>, bool)> {
        let parts: Vec<&HlsPart> = self.parts.iter().skip_while(|part| part.index > 0).collect();
        let last = parts.last().map(|part| part.sequence);
        let segments = parts.chunk_by(|one, next| one.sequence == next.sequence);
        segments.map(|parts| (parts.to_vec(), self.is_ended || Some(parts[0].sequence) != last)).collect()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Parts of half a second, with a key frame every two.
    pub(in crate::hls) fn window(id: i64, first_sequence: u64, parts: u32, bytes: usize) -> Window {
        let discontinuities = (first_sequence > 0).into();
        let mut window =
            Window::new(HlsRun { id, discontinuities, first_sequence, segment_ms: 2_000, ..HlsRun::default() });
        (0..parts).for_each(|number| window.append(vec![0; bytes], 15, number % 4 == 0, 30));
        window
    }

    #[test]
    fn window_is_bounded_by_segments_and_by_bytes() {
        let small = window(1, 0, 401, 1);
        assert_eq!((small.parts[0].sequence, small.parts.len(), small.parts[36].start_us), (91, 37, 200_000_000));
        assert_eq!(window(1, 0, 12, 10 << 20).parts.len(), 6);
    }

    #[test]
    fn copy_gets_each_part_once_and_follows_a_new_run() {
        let mut copy = Window::default();
        for (source, expected) in
            [(window(1, 0, 6, 300_000), 6), (window(1, 0, 9, 300_000), 3), (window(2, 40, 5, 1), 5)]
        {
            let mut copied = 0;
            while source.has_news(copy.run.id, copy.next_number()) {
                let update = source.update(copy.run.id, copy.next_number());
                copied += update.parts.len();
                copy.apply(update);
            }
            assert!(copied == expected && copy.parts == source.parts && copy.run == source.run);
        }
    }
}
