//! Work of a node for a recording, with the progress of a composition.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Work of a node for a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingWork {
    /// The node stores the log while the recording runs.
    Records,
    /// The node composes the video file.
    Composes {
        /// The finished share.
        percent: u8,
        /// Estimated seconds until the end; `None` until a part is composed.
        left_s: Option<u32>,
    },
}

/// Progress of a composition on this node.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct CompositionProgress {
    /// The finished share, 0 to 1.
    share: f64,
    /// Time and share after the latest reused part; the estimate counts only parts that were composed since.
    since: Option<(i64, f64)>,
    left_s: Option<u32>,
}

impl CompositionProgress {
    /// A part is finished. `is_reused`: an earlier attempt had composed it, so the estimate of the speed leaves it out.
    pub(crate) fn update(&mut self, share: f64, is_reused: bool, now_ns: i64) {
        self.share = share;
        match self.since {
            Some((since_ns, before)) if share > before && !is_reused => {
                let per_share_s = (now_ns - since_ns) as f64 / 1e9 / (share - before);
                self.left_s = Some((per_share_s * (1.0 - share)).round() as u32);
            }
            _ => self.since = Some((now_ns, share)),
        }
    }

    pub(crate) fn work(&self) -> RecordingWork {
        RecordingWork::Composes { percent: (self.share * 100.0) as u8, left_s: self.left_s }
    }
}

impl fmt::Display for CompositionProgress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "composed {:.0} %", (self.share * 100.0).floor())?;
        match self.left_s {
            Some(left_s) if left_s >= 120 => write!(formatter, ", {} min left", (left_s + 30) / 60),
            Some(left_s) => write!(formatter, ", {left_s} s left"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::progress::*;

    const S: i64 = 1_000_000_000;

    #[test]
    fn remaining_time_is_estimated_from_parts_composed_here() {
        let mut composing = CompositionProgress::default();
        for (share, is_reused, at_s, text) in [
            (0.2, true, 10, "composed 20 %"),
            (0.4, true, 10, "composed 40 %"),
            (0.5, false, 70, "composed 50 %, 5 min left"),
            (0.9, false, 110, "composed 90 %, 20 s left"),
            (1.0, false, 120, "composed 100 %, 0 s left"),
        ] {
            composing.update(share, is_reused, at_s * S);
            assert_eq!(composing.to_string(), text);
        }

        assert_eq!(composing.work(), RecordingWork::Composes { percent: 100, left_s: Some(0) });
    }
}
