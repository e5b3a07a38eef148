//! Work at a node's start: the test of the bucket, and the removal of what a crash has left.

use crate::failures::log_failure;
use crate::{FOLDER, Storage, Store, probe};
use starling_runtime::clock;
use std::path::Path;
use std::time::{Duration, SystemTime};

const PROBE_RETRY: Duration = Duration::from_secs(30);
/// The search for partial files reads every folder, and would slow the start down.
const CLEANUP_DELAY: Duration = Duration::from_secs(5);

impl Storage {
    /// Returns once the bucket has answered. Call it before the node's first write.
    pub async fn prepare(&self, node: &str) {
        if let Some(root) = self.directory().and_then(|it| it.folder.clone()) {
            let before = SystemTime::UNIX_EPOCH + Duration::from_millis(clock::calendar().unix_ms.unsigned_abs());
            tokio::spawn(async move {
                tokio::time::sleep(CLEANUP_DELAY).await;
                tokio::task::spawn_blocking(move || {
                    [FOLDER, "recordings"].map(|it| delete_partial_files(&root.join(it), before))
                });
            });
        }

        while let Some(store) = self.shared()
            && self.has_atomic_create.get().is_none()
        {
            self.probe_atomic_create(store, node).await;
            tokio::time::sleep(PROBE_RETRY).await;
        }
    }

    /// Probes whether the shared store creates objects atomically.
    async fn probe_atomic_create(&self, store: &Store, node: &str) {
        let is_atomic = match probe::test_atomic_create(store, &format!("probe/{node}")).await {
            Ok(()) => true,
            Err(probe::ProbeError::Store(error)) => return log_failure("write", "probe", &error),
            Err(error) => {
                tracing::warn!(%error, "storage cannot decide which node composes a recording: it has no atomic conditional put; the cluster decides");
                store.use_plain_puts();
                false
            }
        };

        if is_atomic {
            tracing::info!("storage decides which node composes a recording: its conditional put is atomic");
        }

        // Only this task sets it.
        let _ = self.has_atomic_create.set(is_atomic);
    }
}

/// Deletes what a crashed process has left of its uploads. object_store calls such files `NAME#NUMBER`, and does not list them.
fn delete_partial_files(folder: &Path, before: SystemTime) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        let name = entry.file_name();
        let is_partial =
            name.to_string_lossy().split_once('#').is_some_and(|(_, number)| number.parse::<u64>().is_ok());
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            delete_partial_files(&path, before);
        } else if is_partial && entry.metadata().and_then(|it| it.modified()).is_ok_and(|time| time < before) {
            match std::fs::remove_file(&path) {
                // The folder of a chat file has nothing else.
                Ok(()) => drop(std::fs::remove_dir(folder)),
                Err(error) => log_failure("delete", &path.to_string_lossy(), &error),
            }
        }
    }
}
