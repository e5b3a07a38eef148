//! The frames that wait for the encoder. If it lags, pictures are dropped, and their sound goes with the next frame.

use crate::picture::Picture;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, TrySendError};

/// Longest time for which sound waits for a place in the queue.
const WAIT_MS_MAX: u64 = 10_000;

/// Stereo samples, and the time of the first one.
#[derive(Debug)]
pub(crate) struct Sound {
    pub at_ms: u64,
    pub pcm: Vec<u8>,
}

/// A picture, and the sound since the previous one.
#[derive(Debug)]
pub(crate) struct RawFrame {
    pub at_ms: u64,
    pub picture: Arc<Picture>,
    pub sound: Sound,
}

#[derive(Debug)]
pub(crate) struct FrameQueue {
    frames: SyncSender<RawFrame>,
    /// The sound of the pictures that were dropped last.
    waiting: Option<Sound>,
    dropped_ms: u64,
}

impl FrameQueue {
    pub(crate) const fn new(frames: SyncSender<RawFrame>) -> Self {
        Self { frames, waiting: None, dropped_ms: 0 }
    }

    /// Never waits. Returns false if the encoder has ended.
    pub(crate) fn push(&mut self, at_ms: u64, picture: Arc<Picture>, pcm: &[u8]) -> bool {
        if let Some(dropped) = self.waiting.take_if(|sound| at_ms - sound.at_ms > WAIT_MS_MAX) {
            self.dropped_ms += at_ms - dropped.at_ms;
        }

        let mut sound = self.waiting.take().unwrap_or(Sound { at_ms, pcm: Vec::new() });
        sound.pcm.extend_from_slice(pcm);
        match self.frames.try_send(RawFrame { at_ms, picture, sound }) {
            Ok(()) => {}
            Err(TrySendError::Full(frame)) => self.waiting = Some(frame.sound),
            Err(TrySendError::Disconnected(_)) => return false,
        }
        true
    }

    /// Whole seconds of sound that have waited too long.
    pub(crate) fn dropped_s(&self) -> u32 {
        u32::try_from(self.dropped_ms / 1_000).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::picture::Size;

    #[test]
    fn sound_outlasts_dropped_pictures_for_ten_seconds() {
        let picture = Arc::new(Picture::new(Size { width: 2, height: 2 }, vec![0; 6]).unwrap());
        let (frames, encoder) = std::sync::mpsc::sync_channel(1);
        let mut queue = FrameQueue::new(frames);
        let mut encoded = Vec::new();
        for second in 0..=16_u8 {
            if [3, 16].contains(&second) {
                encoded.extend(encoder.try_iter());
            }
            assert!(queue.push(u64::from(second) * 1_000, Arc::clone(&picture), &[second]));
        }
        encoded.extend(encoder.try_iter());

        let encoded: Vec<_> = encoded.into_iter().map(|it| (it.at_ms, it.sound.at_ms, it.sound.pcm)).collect();
        assert_eq!(encoded, [(0, 0, vec![0]), (3_000, 1_000, vec![1, 2, 3]), (16_000, 15_000, vec![15, 16])]);
        assert_eq!(queue.dropped_s(), 11);
    }
}
