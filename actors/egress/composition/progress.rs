//! Work of a node for a recording, with the progress of a composition and the estimate of its end.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// Seconds of video after which a measured cost counts as much as the earlier estimate.
const COST_HALF_LIFE_S: f64 = 120.0;

/// Work of a node for a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingWork {
    /// The node stores the log while the recording runs.
    Records,
    /// The node composes the video file.
    Composes {
        /// The finished share.
        percent: u8,
        /// Estimated seconds until the end; `None` for a live stream.
        left_s: Option<u32>,
    },
    /// The recording waits for a composer.
    Waits {
        /// Estimated seconds until it is composed; `None` if no node composes.
        left_s: Option<u32>,
    },
}

/// Progress of a composition on this node.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct CompositionProgress {
    /// The finished share, 0 to 1.
    pub share: f64,
    /// The share that this process has encoded, and the time for which that had a core.
    encoded_share: f64,
    took: Duration,
    pub left_s: Option<u32>,
}

impl CompositionProgress {
    /// A part is finished. `took` is `None` if it was encoded earlier or elsewhere.
    pub(crate) fn update(&mut self, share: f64, took: Option<Duration>) {
        if let Some(took) = took {
            self.encoded_share += share - self.share;
            self.took += took;
        }
        self.share = share;
    }

    /// The cost of a recording of this length: that of the encoded parts, as far as they outweigh the estimate.
    pub(crate) fn cost(&self, length_s: f64, estimate: f64) -> f64 {
        (self.took.as_secs_f64() + estimate * COST_HALF_LIFE_S) / (self.encoded_share * length_s + COST_HALF_LIFE_S)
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

/// The cores for compositions, and the work of the other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Composers {
    /// Cores of this node that meetings leave.
    pub own_cores: usize,
    pub other_cores: usize,
    pub other_work_minutes: u32,
}

/// The compositions that this node has yet to finish or to give away.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Backlog {
    /// Seconds of one core that they need.
    pub work_s: f64,
    /// The recordings that wait for a composer.
    pub waiting: Vec<(String, RecordingWork)>,
    /// The measured seconds of a core for each second of video.
    pub video_cost: Option<f64>,
}
