//! Settings of a node's egress service.

use crate::speech::TranscriptionConfig;
use starling_live::VideoEncoder;
use starling_room_logic::{FileOutput, Plan, PlanError};
use starling_runtime::address::AllowedAddresses;
use starling_runtime::bucket::Bucket;
use starling_storage::Destination;
use std::path::PathBuf;
use std::time::Duration;

/// Settings of a node's egress service.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EgressConfig {
    /// Folder of recordings; `None`: this node stores none.
    pub folder: Option<PathBuf>,
    /// Limits of what this node stores.
    pub capture: CaptureLimits,
    /// Cores and shortcuts of compositions.
    pub composition: CompositionConfig,
    /// Retention of recordings.
    pub retention: Retention,
    /// Uploads of composed files.
    pub delivery: DeliveryConfig,
    /// The encoder of live streams.
    pub video_encoder: VideoEncoder,
    /// Whether viewers of HLS need no link.
    pub is_hls_public: bool,
    /// The endpoint for transcripts and captions; `None`: no sound leaves the cluster.
    pub transcription: Option<TranscriptionConfig>,
}

/// Settings of compositions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompositionConfig {
    /// Cores of this node.
    pub cores: usize,
    /// Whether the recordings that this node stores are encoded while they run.
    pub starts_early: bool,
    /// Whether recorders also capture the layer of each camera that fits its tile.
    pub captures_tile_layers: bool,
}

/// Settings of uploads to the buckets of applications.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DeliveryConfig {
    /// The bucket for files whose request names none.
    pub bucket: Option<Bucket>,
    /// The addresses that a request may name.
    pub allowed: AllowedAddresses,
    /// Folder before the names of all uploads.
    pub prefix: String,
    /// Whether locations are presigned URLs.
    pub signs_locations: bool,
}

impl DeliveryConfig {
    /// Refuses a plan with a file that would be kept nowhere.
    pub(crate) fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        if plan.files.iter().skip(1).any(|file| self.destination(file).is_none()) {
            return Err(PlanError::Conflict(
                "each file but the first needs a bucket, in the request or in egress.storage",
            ));
        }
        if plan.cuts.needs_default_bucket() && self.bucket.is_none() {
            return Err(PlanError::Conflict(
                "images, and segments with names, need a bucket, in the request or in egress.storage",
            ));
        }

        Ok(())
    }

    /// Where a file is uploaded to; `None` if only the cluster keeps it.
    pub(crate) fn destination(&self, file: &FileOutput) -> Option<Destination> {
        self.destination_of(file.bucket.as_ref())
    }

    /// The bucket that a request names, or else that of the configuration.
    pub(crate) fn destination_of(&self, named: Option<&Bucket>) -> Option<Destination> {
        Some(Destination {
            bucket: named.or(self.bucket.as_ref())?.clone(),
            allowed: named.is_some().then(|| self.allowed.clone()),
            prefix: self.prefix.clone(),
            signs_locations: self.signs_locations,
        })
    }
}

/// Limits on what a node stores. Further recordings go to another node, or wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CaptureLimits {
    /// Recordings that are captured at the same time; 0 = no limit.
    pub recordings: usize,
    /// Bytes that must be free on the disk when a recording starts.
    pub free_bytes: u64,
}

/// Limits for the time and the space that recordings have on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// Segments, after the file is composed; zero = as long as the recording.
    pub capture: Duration,
    /// Recordings that have ended; zero = forever.
    pub recording: Duration,
    /// Bytes of all recordings on the disk; beyond the limit the oldest that have ended are deleted. 0 = no limit.
    pub bytes: u64,
}

impl Default for Retention {
    fn default() -> Self {
        Self { capture: Duration::from_secs(24 * 3_600), recording: Duration::ZERO, bytes: 0 }
    }
}

impl Retention {
    /// Time between two checks: a quarter of the shortest retention, 1 to 60 s.
    pub fn interval(&self) -> Duration {
        (self.shortest() / 4).clamp(Duration::from_secs(1), Duration::from_secs(60))
    }

    pub(crate) fn shortest(&self) -> Duration {
        let times = [self.capture, self.recording].into_iter().filter(|time| !time.is_zero());
        times.min().unwrap_or(Self::default().capture)
    }
}
