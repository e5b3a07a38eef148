//! Key-frame requests to a publisher: merged, throttled, and repeated until a key frame arrives.

/// Shortest interval between two requests in microseconds, by simulcast layer (LiveKit's pli_throttle: 500 ms, 1 s, 1
/// s).
const THROTTLE_US: [i64; 3] = [500_000, 1_000_000, 1_000_000];
/// Factor of the interval while no packet of the layer arrives. The publisher may have stopped it, and each request costs key
/// frames of the other layers. But a still shared screen is silent as well, and a request may have been lost.
const SILENT_FACTOR: i64 = 3;
/// Time in microseconds after which a request is no longer repeated; a paused encoder never answers.
const REQUEST_LIFETIME_US: i64 = 10_000_000;

#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct KeyFrameRequests {
    /// End of the repeats; `None` if no key frame is needed.
    until_us: Option<i64>,
    last_us: Option<i64>,
    /// No packet has arrived since the last request.
    #[serde(skip)]
    is_silent: bool,
}

impl KeyFrameRequests {
    /// Starts requesting a key frame.
    pub(super) const fn request(&mut self, at_us: i64) {
        self.until_us = Some(at_us + REQUEST_LIFETIME_US);
    }

    /// A packet of the layer has arrived.
    pub(super) const fn media_arrived(&mut self) {
        self.is_silent = false;
    }

    /// Stops requesting: a key frame has started, or the stream has ended.
    pub(super) const fn arrived(&mut self) {
        self.until_us = None;
        self.is_silent = false;
    }

    /// Returns the time of the next request.
    pub(super) fn due_us(&self, layer: u8) -> Option<i64> {
        let throttle = THROTTLE_US.get(usize::from(layer)).or(THROTTLE_US.last()).copied().unwrap_or(0);
        let throttle = if self.is_silent { throttle * SILENT_FACTOR } else { throttle };
        let until = self.until_us?;
        let due = self.last_us.map_or(i64::MIN, |last| last + throttle);
        (due < until).then_some(due)
    }

    /// Returns whether to send a request now, and records it as sent.
    pub(super) fn take_due(&mut self, at_us: i64, layer: u8) -> bool {
        if self.until_us.is_some_and(|until| until <= at_us) {
            self.until_us = None;
        }
        if self.due_us(layer).is_none_or(|due| due > at_us) {
            return false;
        }
        self.last_us = Some(at_us);
        self.is_silent = true;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_frame_requests_are_merged_throttled_and_end_with_a_key_frame() {
        let mut frames = KeyFrameRequests::default();
        assert!(!frames.take_due(0, 0));
        frames.request(0);
        frames.request(0);
        assert!(frames.take_due(0, 0));
        assert!(!frames.take_due(499_999, 0));
        assert!(!frames.take_due(500_000, 0), "the layer may have stopped");

        frames.media_arrived();
        assert!(frames.take_due(500_000, 0));
        frames.arrived();
        frames.request(500_000);
        assert!(!frames.take_due(900_000, 0), "the throttle outlives the key frame");
        assert!(frames.take_due(1_000_000, 0));
    }

    #[test]
    fn upper_layer_key_frame_requests_are_slower_and_expire() {
        let mut frames = KeyFrameRequests::default();
        frames.request(0);
        let sent = (0..100).filter(|step| {
            frames.media_arrived();
            frames.take_due(step * 500_000, 2)
        });
        let sent = sent.count();
        assert_eq!(sent, 10);
        assert_eq!(frames.due_us(2), None);

        frames.request(100_000_000);
        assert!(frames.take_due(100_000_000, 2));
        assert!(!frames.take_due(102_999_999, 2));
        assert!(frames.take_due(103_000_000, 2), "the request may have been lost");
    }
}
