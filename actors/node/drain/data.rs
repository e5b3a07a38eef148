//! The data of a draining node: chat files, reports and recordings must be elsewhere before it leaves.

use serde::{Deserialize, Serialize};
use starling_egress::{Egress, RecordingEvacuation};
use starling_objects::Objects;
use std::fmt;

/// Data that would be lost with this node's disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DataLeft {
    /// Chat files and reports.
    pub objects: usize,
    /// Recordings.
    pub recordings: usize,
    /// No node that stays can store some of them.
    pub lacks_target: bool,
}

impl DataLeft {
    /// Whether everything is on other nodes or in the bucket.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects == 0 && self.recordings == 0
    }
}

impl fmt::Display for DataLeft {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted = [
            (self.objects, "chat file or report", "chat files or reports"),
            (self.recordings, "recording", "recordings"),
        ];
        let parts = counted.iter().filter(|(count, ..)| *count > 0);
        let parts: Vec<String> =
            parts.map(|(count, one, many)| format!("{count} {}", if *count == 1 { one } else { many })).collect();
        let why = if self.lacks_target { "no node that stays can store them" } else { "their copies are not complete" };
        write!(formatter, "{} may exist only on this node: {why}", parts.join(" and "))
    }
}

/// What earlier passes have secured.
#[derive(Debug, Default)]
pub(crate) struct Evacuation {
    objects: starling_objects::Evacuation,
    recordings: RecordingEvacuation,
}

impl Evacuation {
    /// Copies what no staying node has, and returns the rest.
    pub(crate) async fn pass(&mut self, objects: &Objects, egress: &Egress) -> DataLeft {
        // In this order, a recording that moves into the catalog meanwhile is not missed.
        let recordings = egress.evacuate(&mut self.recordings).await;
        let objects = objects.evacuate(&mut self.objects).await;
        DataLeft {
            objects: objects.objects,
            recordings: recordings.recordings + objects.recordings,
            lacks_target: objects.lacks_target || recordings.lacks_target,
        }
    }
}
