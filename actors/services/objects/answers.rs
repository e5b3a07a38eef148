//! Answers to the requests of other nodes.

use crate::entry::Entry;
use crate::import::found_entry;
use crate::keys::{Kind, REPORTS, UPLOADS};
use crate::own_copies::Depth;
use crate::reads::Source;
use crate::service::{Objects, now_ms};
use crate::wire::{STAYING, StorageAnswer, StorageCall, from_json};
use futures_util::future::BoxFuture;
use starling_actor_types::report::Report;
use starling_cluster::member::MemberId;
use starling_runtime::calls::Unavailable;
use starling_storage::{ObjectInfo, ObjectPart, failure};
use std::sync::Arc;

/// Reports in a list for an older node, which shows 100.
const LISTED_REPORTS_MAX: usize = 200;

impl Objects {
    /// Answers a request of another node.
    pub fn answer<'a>(self: &'a Arc<Self>, from: &'a MemberId, call: StorageCall) -> BoxFuture<'a, StorageAnswer> {
        let promises_to_stay = match &call {
            StorageCall::List { folder } => folder == STAYING,
            StorageCall::Read { .. } | StorageCall::Apply { .. } | StorageCall::Vote => false,
            StorageCall::Reserve { .. } | StorageCall::Release { .. } => false,
            _ => true,
        };

        let refuses = move || promises_to_stay && (self.is_leaving() || self.home(Kind::File).is_err());
        Box::pin(async move {
            if refuses() {
                return StorageAnswer::Nothing;
            }
            self.loaded().await;
            let answer = self.perform(from, call).await.unwrap_or(StorageAnswer::Failed);
            // This node's evacuation may have passed the object before it was complete.
            if refuses() { StorageAnswer::Nothing } else { answer }
        })
    }

    async fn perform(self: &Arc<Self>, from: &MemberId, call: StorageCall) -> Result<StorageAnswer, Unavailable> {
        let unreadable = || Unavailable::new("the request is unreadable");
        match call {
            StorageCall::Read { key, from } => self.read_here(found_entry(key, 0), from).await,
            StorageCall::Keep { entry } => {
                self.keep(from, from_json(&entry).filter(Entry::is_valid).ok_or_else(unreadable)?).await
            }
            StorageCall::Confirm { ids } => {
                let mut checksums = Vec::new();
                for id in ids {
                    let Some(entry) = self.entry(&id).filter(|entry| entry.is_held_by(self.name())) else {
                        checksums.push(None);
                        continue;
                    };
                    checksums.push(self.measure(&entry, Depth::Length).await.unwrap_or(None).map(|found| found.1));
                }
                Ok(StorageAnswer::Checksums(checksums))
            }
            StorageCall::Apply { entries } => {
                let entries: Vec<Entry> = from_json(&entries).ok_or_else(unreadable)?;
                let ids: Vec<String> = entries.iter().map(|entry| entry.id.clone()).collect();
                self.registry.merge(entries);
                self.check_all(&ids, Depth::Length).await.map(|()| StorageAnswer::Done)
            }
            StorageCall::Report { report: json } => {
                let report: Report = from_json(&json).ok_or_else(unreadable)?;
                self.add_report(&report.sid.clone(), report).await.map(|()| StorageAnswer::Report(json))
            }
            StorageCall::Reserve { reservation } => {
                self.complete().await?;
                Ok(StorageAnswer::Reserved(self.grant(reservation)))
            }
            StorageCall::Release { id } => {
                self.reservations.lock().release(&id);
                Ok(StorageAnswer::Done)
            }
            StorageCall::Vote => Ok(StorageAnswer::Vote(self.own_vote())),
            StorageCall::Conversions => Ok(StorageAnswer::Conversions(self.conversions.length())),
            StorageCall::Convert { id, new } => Ok(StorageAnswer::Converted(self.convert_here(&id, new).await)),
            StorageCall::List { folder } => self.list_for_older(&folder).await,
            StorageCall::Copy { key } => {
                let entry = Some(found_entry(key, now_ms())).filter(Entry::is_valid).ok_or_else(unreadable)?;
                Ok(if self.keep(from, entry).await? == StorageAnswer::Busy {
                    StorageAnswer::Nothing
                } else {
                    StorageAnswer::Done
                })
            }
        }
    }

    async fn read_here(&self, unknown: Entry, from: u64) -> Result<StorageAnswer, Unavailable> {
        let entry = self.entry(&unknown.id).unwrap_or(unknown);
        for source in [Source::Bucket, Source::Disk] {
            if entry.is_valid()
                && !entry.is_deleted()
                && let Some(ObjectPart { bytes, length }) = self.read_at(&source, &entry, from).await?
            {
                return Ok(StorageAnswer::Part { bytes: bytes.into(), length });
            }
        }

        Ok(StorageAnswer::Nothing)
    }

    /// For any other folder, such as their index of reports, older nodes get nothing. They then scan the bucket for each list.
    async fn list_for_older(&self, folder: &str) -> Result<StorageAnswer, Unavailable> {
        let listed = |entry: &Entry| ObjectInfo {
            key: entry.key.clone(),
            bytes: entry.bytes(),
            written_ms: entry.about.time_ms,
        };

        Ok(StorageAnswer::Objects(match (folder, self.storage.folder()) {
            (STAYING, _) => Vec::new(),
            (REPORTS, _) => self
                .catalog()
                .newest(Kind::Report, &(i64::MAX, String::new()))
                .take(LISTED_REPORTS_MAX)
                .map(listed)
                .collect(),
            (_, Some(disk)) if folder.starts_with(UPLOADS) => {
                disk.list(folder).await.map_err(|it| failure("list", folder, &it))?
            }
            _ => return Ok(StorageAnswer::Nothing),
        }))
    }
}
