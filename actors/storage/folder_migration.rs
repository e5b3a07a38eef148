//! Moves the chat files and reports of a node's folder into a bucket that was added later. An object leaves the folder only after
//! the bucket has it, so the move can be interrupted at any point.

use crate::failures::log_failure;
use crate::files::UPLOADS;
use crate::report_index::INDEX;
use crate::reports::{REPORTS, is_report, stored_report};
use crate::{ObjectInfo, Storage, Store};
use futures_util::StreamExt;
use object_store::Error;

impl Storage {
    /// Objects that are still to be moved.
    pub(crate) async fn unmoved_objects(&self) -> usize {
        let Some(folder) = &self.former_folder else { return 0 };
        folder.scan(UPLOADS).chain(folder.scan(REPORTS)).count().await
    }

    /// Returns whether all objects are in the bucket.
    pub(crate) async fn move_folder(&self, bucket: &Store) -> bool {
        let Some(folder) = &self.former_folder else { return true };
        let (mut objects, mut moved) = (folder.scan(UPLOADS).chain(folder.scan(REPORTS)), 0_u64);
        while let Some(object) = objects.next().await {
            match async { self.move_object(folder, bucket, &object?).await }.await {
                Ok(true) => moved += 1,
                Ok(false) => return false,
                Err(error) => {
                    log_failure("copy", crate::FOLDER, &error);
                    return false;
                }
            }
        }
        if moved > 0 {
            tracing::info!(moved, "the chat files and reports of the data directory are in the bucket now");
        }
        folder.delete_folder(INDEX).await.inspect_err(|error| log_failure("delete", INDEX, error)).is_ok()
    }

    async fn move_object(&self, folder: &Store, bucket: &Store, object: &ObjectInfo) -> Result<bool, Error> {
        let (key, Some(root)) = (&object.key, &folder.folder) else { return Ok(false) };
        let Ok(report) = (if is_report(key) { stored_report(folder, key).await } else { Ok(None) }) else {
            return Ok(false);
        };
        if let Some(report) = report {
            if self.merge_replica(bucket, report).await.is_none() {
                return Ok(false);
            }
        } else if bucket.length(key).await?.is_none_or(|length| length < object.bytes && !is_report(key)) {
            bucket.upload(key)?.finish_with_file(&root.join(key), drop).await?;
        }
        folder.delete(key).await.map(|()| true)
    }
}
