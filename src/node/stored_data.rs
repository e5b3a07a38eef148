//! Checks at a node's start that its data directory and its bucket belong to its cluster, and that the directory is not outdated.

use super::absence::{ABSENCE_MAX_MS, Evidence, Verdict, judge};
use crate::cluster::data_dir;
use crate::config::Config;
use sha2::{Digest, Sha256};
use starling_cluster::Cluster;
use starling_cluster::folder_record::{FolderRecord, Pause};
use starling_cluster::identity::IdentityError;
use starling_cluster::key::ClusterKeys;
use starling_cluster::limits::CLOCK_SKEW_MS_MAX;
use starling_cluster::messaging::ClusterHandle;
use starling_objects::Objects;
use starling_runtime::clock;
use starling_storage::{BucketError, Claimant, Database, ForeignData, KEY_MARK, Store};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time for which the start waits for the bucket. Without an answer, the node checks it before its first use.
const BUCKET_WAIT: Duration = Duration::from_secs(2);
const JUDGEMENT_INTERVAL: Duration = Duration::from_millis(200);
const DATING_INTERVAL: Duration = Duration::from_secs(60);
/// Age at which the stored time is replaced.
const DATE_AGE_MS: u64 = 3_600_000;

/// Reasons why a node must not use its stored data.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    /// The record of the data directory cannot be read.
    #[error(transparent)]
    Record(#[from] IdentityError),
    /// The data directory or the bucket is another cluster's.
    #[error("{place} cannot be used: {cause}")]
    Foreign {
        /// The setting with its value.
        place: String,
        /// The owner's code.
        cause: ForeignData,
    },
    /// The data directory has missed deletions that the cluster no longer has.
    #[error(
        "data_dir {} was last used {days} days ago, and would bring back what the cluster has deleted since. If the clock is right, \
         start with an empty directory. To use it anyway, as when the whole cluster was off, start once with --adopt {code}",
        folder.display()
    )]
    Outdated {
        /// The directory.
        folder: PathBuf,
        /// Length of its absence.
        days: i64,
        /// The value for `cluster.adopt`.
        code: String,
    },
}

/// The data directory and the bucket of a node.
#[derive(Debug)]
pub(crate) struct StoredData {
    folder: Option<(PathBuf, FolderRecord)>,
    bucket: String,
    /// The node's claim to the bucket.
    pub(crate) claimant: Claimant,
}

impl StoredData {
    /// Reads the record of the data directory, and changes nothing.
    pub(crate) fn read(config: &Config, keys: Option<&ClusterKeys>) -> Result<Self, DataError> {
        let name = &config.cluster.name;
        let derived = keys.into_iter().flat_map(ClusterKeys::iter).map(|key| key.derive(name, &[b"owner of data"]));
        let marks = derived.map(|bytes| mark(KEY_MARK, &bytes)).collect();
        let mut claimant = Claimant { marks, former_marks: Vec::new(), adopted: config.cluster.adopt.clone() };

        let mut folder = None;
        if let Some(path) = data_dir(config) {
            let mut record = FolderRecord::load(&path)?;
            // The package starts a node with a key of its own, which `setup --join` replaces.
            if !Database::was_written(&path) {
                record.owners.clear();
            }

            let foreign = |cause| DataError::Foreign { place: format!("data_dir {}", path.display()), cause };
            record.owners = claimant.claim(&record.owners).map_err(foreign)?;
            folder = Some((path, record));
        }

        // Without a cluster key, a node keeps its bucket through the loss of its disk or a change of its API keys.
        let of_folder = folder.iter().map(|(_, record)| mark("folder-", record.id.as_bytes()));
        let of_api = config.keys.iter().map(|(key, _)| mark("api-", format!("{name} {key}").as_bytes()));
        match (keys, &folder) {
            (None, _) => claimant.marks = of_api.take(1).chain(of_folder).collect(),
            (Some(_), Some(_)) => claimant.former_marks = of_folder.collect(),
            (Some(_), None) => claimant.former_marks = of_api.collect(),
        }

        Ok(Self { folder, bucket: config.storage.clone(), claimant })
    }

    /// Fails if the bucket answers soon, and is another cluster's.
    pub(super) async fn check_bucket(&self) -> Result<(), DataError> {
        let Ok(bucket) = Store::bucket(&self.bucket) else { return Ok(()) };
        match timeout(BUCKET_WAIT, bucket.check_owner(&self.claimant)).await {
            Ok(Err(BucketError::Foreign(cause))) => {
                Err(DataError::Foreign { place: format!("storage {}", self.bucket), cause })
            }
            _ => Ok(()),
        }
    }

    /// When the directory last served, milliseconds since the epoch.
    pub(super) fn served_ms(&self) -> Option<i64> {
        self.folder.as_ref()?.1.served_ms
    }

    /// The start of the directory's absence, if that was too long.
    fn absent_since_ms(&self) -> Option<i64> {
        self.served_ms().filter(|served_ms| clock::calendar().unix_ms - served_ms > ABSENCE_MAX_MS)
    }

    /// The value for the node's metadata, by which other nodes judge their directories.
    pub(super) fn paused_since_ms(&self) -> Option<i64> {
        let is_recent = |pause: &Pause| clock::calendar().unix_ms - pause.until_ms <= ABSENCE_MAX_MS;
        self.absent_since_ms().or_else(|| Some(self.folder.as_ref()?.1.pause.filter(is_recent)?.since_ms))
    }

    /// After a long absence, waits until the other nodes or the bucket show whether the cluster has served meanwhile.
    pub(super) async fn check_age(&self, cluster: &Cluster) -> Result<(), DataError> {
        let mut is_waiting = false;
        while let Some(((folder, _), served_ms)) = self.folder.as_ref().zip(self.absent_since_ms()) {
            let code = format!("{:x}", served_ms / 1_000);
            if self.claimant.adopted.contains(&code) {
                break;
            }

            cluster.set_ready(false);
            let days = (clock::calendar().unix_ms - served_ms) / (24 * 3_600_000);
            match judge(served_ms, &self.evidence(cluster).await) {
                Verdict::ClusterWasOff => break,
                Verdict::Outdated => return Err(DataError::Outdated { folder: folder.clone(), days, code }),
                Verdict::Undecided if is_waiting => {}
                Verdict::Undecided => tracing::error!(
                    "data_dir was last used {days} days ago: the node waits for its cluster, which may have deleted data since. If \
                     the clock is right and no other node is left, start once with --adopt {code}"
                ),
            }

            is_waiting = true;
            sleep(JUDGEMENT_INTERVAL).await;
        }

        cluster.set_ready(true);
        Ok(())
    }

    async fn evidence(&self, cluster: &Cluster) -> Evidence {
        let view = Arc::clone(&cluster.view().borrow());
        let others = view.living().filter(|member| member.id != view.me);
        let pauses: Option<Vec<_>> = others.map(|member| Some(member.metadata.as_ref()?.paused_since_ms)).collect();
        let is_incomplete = pauses.is_none() || cluster.isolation_at_start().is_some();
        let mut evidence = Evidence { pauses: pauses.unwrap_or_default(), bucket_written_ms: None, is_incomplete };

        if let Ok(bucket) = Store::bucket(&self.bucket) {
            match timeout(BUCKET_WAIT, bucket.list("tables")).await {
                Ok(Ok(objects)) => evidence.bucket_written_ms = objects.iter().map(|it| it.written_ms).max(),
                _ => evidence.is_incomplete = true,
            }
        }
        evidence
    }

    /// Stores the owner of the directory, and every hour the time, unless the clock has jumped.
    pub(super) async fn keep_recorded(self, objects: Arc<Objects>) {
        let Some((folder, mut record)) = self.folder else { return };
        let mut is_saved = false;
        loop {
            let time = objects.time();
            let now_ms = time.earliest_ms;
            let is_old = record.served_ms.is_none_or(|served_ms| served_ms.abs_diff(now_ms) >= DATE_AGE_MS);
            if is_old && time.latest_ms.abs_diff(now_ms) <= CLOCK_SKEW_MS_MAX {
                if let Some(since_ms) = record.served_ms.replace(now_ms).filter(|it| now_ms - it > ABSENCE_MAX_MS) {
                    record.pause = Some(Pause { since_ms, until_ms: now_ms });
                }
                is_saved = false;
            }

            if !is_saved {
                is_saved = save(record.clone(), folder.clone()).await;
            }
            sleep(DATING_INTERVAL).await;
        }
    }
}

async fn save(record: FolderRecord, folder: PathBuf) -> bool {
    let save = move || record.save(&folder).inspect_err(|error| tracing::warn!(%error, "record of data_dir not saved"));
    matches!(tokio::task::spawn_blocking(save).await, Ok(Ok(())))
}

fn mark(kind: &str, source: &[u8]) -> String {
    let hash = Sha256::digest(source).first_chunk().copied().map_or(0, u128::from_be_bytes);
    format!("{kind}{hash:032x}")
}
