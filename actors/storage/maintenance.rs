//! Background task of a node's storage: replicates objects to a second node, and deletes old ones.

use crate::failures::log_failure;
use crate::files::UPLOADS;
use crate::reports::REPORTS;
use crate::{Storage, Store, probe};
use futures_util::future::BoxFuture;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

/// Time between two rounds over a node's own folder.
const FOLDER_INTERVAL: Duration = Duration::from_secs(5);
/// Time between two rounds over a shared store: each costs requests, and all nodes do the same.
const SHARED_INTERVAL: Duration = Duration::from_secs(60);
/// Time between two checks for nodes that have joined.
const MEMBERS_INTERVAL: Duration = Duration::from_millis(250);

/// Reads the names of all rooms of the cluster; `None` if a node does not answer.
pub type RunningRooms = Box<dyn Fn() -> BoxFuture<'static, Option<Vec<String>>> + Send + Sync>;

impl Storage {
    /// Runs until [`Storage::close`].
    pub async fn maintain(&self, running_rooms: RunningRooms) {
        let Some(store) = self.store.as_ref() else { return };
        let longest = if self.is_shared { SHARED_INTERVAL } else { FOLDER_INTERVAL };
        let retentions =
            [self.file_retention.keep, self.report_retention.keep].into_iter().filter(|time| !time.is_zero());
        let interval = retentions.fold(longest, |interval, time| interval.min(time / 2)).max(Duration::from_secs(1));
        let retention = async {
            while self.is_open() {
                self.delete_expired(store, &running_rooms).await;
                tokio::time::sleep(interval).await;
            }
        };
        let index = async {
            while self.is_open() {
                self.maintain_index(store).await;
                tokio::time::sleep(interval).await;
            }
        };
        let migration = async {
            while self.is_open() && !self.move_folder(store).await {
                tokio::time::sleep(FOLDER_INTERVAL).await;
            }
        };
        // Each has its own pace: after a start or a change of the settings, one round can take minutes.
        if self.is_shared {
            tokio::join!(retention, index, migration, self.probe_until_answered(store, interval), self.watch_nodes());
        } else {
            tokio::join!(retention, index, self.maintain_folder(store, interval));
        }
    }

    fn is_open(&self) -> bool {
        !self.is_closing.load(Ordering::Acquire)
    }

    async fn maintain_folder(&self, store: &Store, interval: Duration) {
        if let Some(root) = store.folder.clone() {
            let before = SystemTime::UNIX_EPOCH + Duration::from_millis(self.opened_ms.unsigned_abs());
            tokio::task::spawn_blocking(move || {
                [UPLOADS, REPORTS].map(|it| delete_partial_files(&root.join(it), before))
            });
        }
        while self.is_open() {
            self.replicate(store, &mut *self.replicas.lock().await).await;
            tokio::time::sleep(interval).await;
        }
    }

    async fn watch_nodes(&self) {
        while self.is_open() {
            self.ask_new_nodes().await;
            tokio::time::sleep(MEMBERS_INTERVAL).await;
        }
    }

    async fn probe_until_answered(&self, store: &Store, interval: Duration) {
        while self.is_open() && self.has_atomic_create.get().is_none() {
            self.probe_atomic_create(store).await;
            tokio::time::sleep(interval).await;
        }
    }

    /// Probes whether the shared store creates objects atomically.
    async fn probe_atomic_create(&self, store: &Store) {
        let is_atomic = match probe::test_atomic_create(store, &format!("probe/{}", self.me.node_id)).await {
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
        let (path, name) = (entry.path(), entry.file_name());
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
