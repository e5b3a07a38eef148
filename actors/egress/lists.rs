//! Lists of recordings: those in the catalog, and those that the nodes still work on.

use crate::api::{Egress, EgressFilter};
use crate::nodes::calls::list_recordings;
use crate::store::shared::FirstScan;
use futures_util::future::try_join_all;
use starling_objects::{EndedRecording, Entry};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::other_nodes;
use std::collections::BTreeMap;
use std::time::Duration;

/// Time for which a list waits for the first scan of the shared store.
const FIRST_SCAN_WAIT: Duration = Duration::from_secs(3);

impl Egress {
    /// Recordings of the whole cluster, the newest first, each with its latest status.
    ///
    /// # Errors
    /// [`Unavailable`] if a living node does not answer, or if the answer depends on data that this node has not read yet.
    pub async fn recordings(&self, filter: &EgressFilter) -> Result<Vec<lk::EgressInfo>, Unavailable> {
        if filter.active || filter.id.is_some() {
            let found = self.known_recordings(filter).await?;
            if filter.active || !found.is_empty() {
                return Ok(found);
            }
        }

        let mut first_scan = self.first_scan.clone();
        let _ = tokio::time::timeout(FIRST_SCAN_WAIT, first_scan.wait_for(|scan| *scan != FirstScan::Running)).await;
        let scan = *first_scan.borrow();

        // The scan of a large bucket takes minutes after a restart. Meanwhile the other nodes know its recordings.
        if scan == FirstScan::Failed || scan == FirstScan::Running && other_nodes(&*self.shared.cluster).is_empty() {
            return Err(Unavailable::new("the recordings in the bucket have not been read yet"));
        }
        self.shared.objects.complete().await?;
        self.known_recordings(filter).await
    }

    /// Puts all recordings that have ended into the catalog. Returns the others.
    ///
    /// # Errors
    /// As [`Self::recordings`], and if the storage fails.
    pub async fn archive_all(&self) -> Result<Vec<lk::EgressInfo>, Unavailable> {
        let recent = self.recordings(&EgressFilter { skips_archive: true, ..EgressFilter::default() }).await?;
        let (mut ended, running): (Vec<_>, Vec<_>) =
            recent.into_iter().partition(|it| it.status() >= EgressStatus::EgressComplete);
        ended.retain(|it| {
            self.shared
                .objects
                .entry(&it.egress_id)
                .and_then(|entry| entry.egress())
                .is_none_or(|known| known.status != it.status)
        });

        ended.iter_mut().for_each(starling_room_logic::hide_secrets);
        if !ended.is_empty() {
            let ended = ended.into_iter().map(|info| EndedRecording {
                is_kept: info.backup_storage_used,
                info,
                ..EndedRecording::default()
            });
            self.shared.objects.add_recordings(ended.collect()).await?;
        }

        Ok(running)
    }

    /// The catalog is read after the nodes, so that a recording which moves into it is not missed.
    async fn known_recordings(&self, filter: &EgressFilter) -> Result<Vec<lk::EgressInfo>, Unavailable> {
        let objects = &self.shared.objects;
        let others = other_nodes(&*self.shared.cluster);
        let mut found = self.local_recordings().await;
        found.extend(
            try_join_all(others.iter().map(|node| list_recordings(&self.shared, node))).await?.into_iter().flatten(),
        );
        found.sort_by_key(|info| (info.updated_at, info.status));
        found.retain(|info| !objects.catalog().is_deleted(&info.egress_id));

        let mut latest: BTreeMap<_, _> = found.into_iter().map(|info| (info.egress_id.clone(), info)).collect();
        let archived: Vec<_> = if let Some(id) = &filter.id {
            objects.catalog().get(id).and_then(Entry::egress).into_iter().collect()
        } else if filter.active || filter.skips_archive {
            latest.keys().filter_map(|id| objects.catalog().get(id)?.egress()).collect()
        } else if filter.room.is_empty() {
            objects.select(Entry::egress).await
        } else {
            objects.catalog().of_room(&filter.room).filter_map(Entry::egress).collect()
        };

        for info in archived {
            // A recording that one side of a partition has completed may still run on the other side.
            let is_newer = |it: &lk::EgressInfo| it.updated_at > info.updated_at && it.status != info.status;
            if !latest.get(&info.egress_id).is_some_and(is_newer) {
                latest.insert(info.egress_id.clone(), info);
            }
        }

        let mut matching: Vec<_> = latest.into_values().filter(|info| filter.matches(info)).collect();
        matching.sort_by_key(|info| std::cmp::Reverse(info.started_at));
        Ok(matching)
    }
}

impl EgressFilter {
    /// The recording with this id; none if it is empty.
    #[must_use]
    pub fn of_id(id: &str) -> Self {
        Self { id: Some(id.into()), ..Self::default() }
    }

    fn matches(&self, info: &lk::EgressInfo) -> bool {
        (self.room.is_empty() || info.room_name == self.room)
            && self.id.as_ref().is_none_or(|id| info.egress_id == *id)
            && (!self.active || info.status() < EgressStatus::EgressComplete)
    }
}
