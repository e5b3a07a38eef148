//! The recordings on this node's disk, as its evacuation needs to know them.

use crate::recording::{Recording, Stage, is_final};
use crate::state::EgressState;
use starling_cluster::member::MemberId;
use starling_protocol::livekit as lk;
use std::time::{Duration, Instant};

/// A remote recorder renews its log each second. After this time without a renewal it has ended, or moved to another log node.
const REMOTE_LOG_QUIET: Duration = Duration::from_secs(3);

/// A recording that may be on this node only.
#[derive(Debug)]
pub struct StoredHere {
    pub(crate) egress: lk::EgressInfo,
    /// Its log still grows, or its file is on its way into the catalog.
    pub(crate) is_growing: bool,
    /// A node that probably has it.
    pub(crate) holder: Option<MemberId>,
}

impl EgressState {
    /// The recordings for which `is_wanted` holds.
    pub(crate) fn stored_here(&self, now: Instant, is_wanted: impl Fn(&Recording) -> bool) -> Vec<StoredHere> {
        let stored = |recording: &Recording| {
            let quiet_since = self.takeovers.captures.orphaned_since(&recording.egress.egress_id);
            let is_renewed = quiet_since.is_none_or(|since| now < since + REMOTE_LOG_QUIET);
            StoredHere {
                egress: recording.egress.clone(),
                is_growing: recording.has_recorder
                    || recording.has_remote_recorder() && is_renewed
                    || recording.awaits_archive(),
                holder: recording.replicated.clone().map(|(_, node)| node).or_else(|| recording.origin.clone()),
            }
        };

        self.recordings
            .values()
            .filter(|it| it.awaits_archive() || !is_final(&it.egress) && is_wanted(it))
            .map(stored)
            .collect()
    }
}

impl Recording {
    /// Whether the bucket lacks something that is on this disk. `is_uploaded`: it has this version.
    pub(crate) fn awaits_upload(&self, is_uploaded: bool) -> bool {
        self.stage != Stage::Replica && (!is_uploaded || self.has_remote_recorder())
    }
}
