//! The key frames and stalls of a video's file. They decide which layer of a camera a scene shows, and on which part of the log it
//! depends.

use crate::manifest::Span;

/// Time between two frames from which a video has stalled.
pub(crate) const STALL_US_MIN: i64 = 1_000_000;
/// A key frame that follows one of the same size sooner is not listed, which bounds their number.
const KEY_FRAME_DISTANCE_US_MIN: i64 = 1_000_000;

/// Width and height of a picture in pixels.
pub(crate) type Size = (u32, u32);

/// Key frames and stalls of a video. Times are microseconds since the start of the recording.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FrameIndex {
    key_frames: Vec<(i64, Size)>,
    stalls: Vec<Span>,
    last_us: Option<i64>,
}

impl FrameIndex {
    /// Adds the next frame. Only a key frame has a size.
    pub(crate) fn add(&mut self, at_us: i64, size: Option<Size>) {
        if let Some(from_us) = self.last_us.replace(at_us)
            && at_us - from_us >= STALL_US_MIN
        {
            self.stalls.push(Span { from_us, to_us: at_us });
        }

        let Some(size) = size else { return };
        let is_repeated = |&(last_us, last): &(i64, Size)| last == size && at_us - last_us < KEY_FRAME_DISTANCE_US_MIN;
        if !self.key_frames.last().is_some_and(is_repeated) {
            self.key_frames.push((at_us, size));
        }
    }

    /// The time of the key frame that is needed for the picture at `at_us`.
    pub(crate) fn key_frame_before(&self, at_us: i64) -> Option<i64> {
        self.key_frames.get(self.key_frame_index(at_us)).map(|(key_us, _)| *key_us)
    }

    /// The sizes that the pictures have during `span`.
    pub(crate) fn sizes(&self, span: Span) -> impl Iterator<Item = Size> + '_ {
        let from_start = self.key_frames.iter().skip(self.key_frame_index(span.from_us));
        from_start.take_while(move |(at_us, _)| *at_us < span.to_us).map(|(_, size)| *size)
    }

    /// Microseconds of `span` in which the picture stands still, before its first frame and after its last one too.
    pub(crate) fn stalled_us(&self, span: Span) -> i64 {
        let before = Span { from_us: i64::MIN, to_us: self.key_frames.first().map_or(i64::MAX, |(at_us, _)| *at_us) };
        let after = Span { from_us: self.last_us.unwrap_or(i64::MAX), to_us: i64::MAX };
        let stalls = self.stalls.iter().copied().chain([before, after]).filter(|stall| stall.overlaps(span));
        stalls.map(|stall| stall.to_us.min(span.to_us) - stall.from_us.max(span.from_us)).sum()
    }

    fn key_frame_index(&self, at_us: i64) -> usize {
        self.key_frames.partition_point(|(key_us, _)| *key_us <= at_us).saturating_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: i64 = 1_000_000;

    #[test]
    fn sizes_and_stalls_are_those_within_the_span() {
        let mut index = FrameIndex::default();
        for tenth in (10..50).chain(80..=100) {
            let size = [(10, (640, 360)), (80, (320, 180))].into_iter().find(|(at, _)| *at == tenth);
            index.add(tenth * S / 10, size.map(|(_, size)| size));
        }

        let span = |from: i64, to: i64| Span { from_us: from * S, to_us: to * S };
        assert_eq!(index.sizes(span(2, 8)).collect::<Vec<_>>(), [(640, 360)]);
        assert_eq!(index.sizes(span(7, 9)).collect::<Vec<_>>(), [(640, 360), (320, 180)]);
        assert_eq!([0, 7, 9].map(|at| index.key_frame_before(at * S)), [Some(S), Some(S), Some(8 * S)]);
        assert_eq!([span(2, 4), span(0, 2), span(6, 12)].map(|span| index.stalled_us(span)), [0, S, 4 * S]);
    }
}
