//! Reports of rooms. They are the only objects that change: a room can end on both sides of a network partition, and a person can be
//! erased. A node that has another version than the catalog merges the two.

use crate::entry::{BUCKET, Content, CopyState, Description, Entry, Person};
use crate::keys::{CONTENT_PART, Kind, report_key};
use crate::plan::{Verdict, judge};
use crate::reads::{Source, no_copy};
use crate::report_json::{decode, encode, matches_checksum};
use crate::service::{Objects, now_ms};
use crate::wire::{AddReport, ReportAnswer, to_json};
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use starling_actor_types::connection_log::ConnectionLog;
use starling_actor_types::report::{Attendance, Report};
use starling_actor_types::shared_content::SharedContent;
use starling_cluster::member::MemberId;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_runtime::calls::Unavailable;
use starling_runtime::node_calls::other_nodes;
use starling_storage::{Store, failure, log_failure};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Pause after the first failed attempt to write a report. Each further pause is longer by the same time, up to [`ATTEMPTS_MIN`].
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Attempts that each report gets, in ten minutes.
const ATTEMPTS_MIN: u32 = 24;
/// Reports that wait in memory for longer than that, until the storage works again.
const WAITING_MAX: usize = 2_000;
const REPORT_BYTES_MAX: usize = 64 << 20;

impl Entry {
    /// The entry by which a room's report is deleted, even before it exists.
    #[must_use]
    pub fn of_report(sid: &str) -> Self {
        Self::new(report_key(sid), Description::default())
    }

    /// The same for its chat, notes, whiteboard and polls.
    #[must_use]
    pub fn of_shared_content(sid: &str) -> Self {
        Self::of_report(&format!("{sid}{CONTENT_PART}"))
    }
}

impl Objects {
    /// The report of a room.
    ///
    /// # Errors
    /// If it exists or may exist, but no good copy can be reached.
    pub async fn report(&self, sid: &str) -> Result<Option<Report>, Unavailable> {
        if Kind::of(sid) != Some(Kind::Report) {
            return Ok(None);
        }

        self.complete().await?;
        // Without an entry, an older version may have written it.
        let entry = self.entry(sid).unwrap_or_else(|| Entry::of_report(sid));
        if entry.is_deleted() {
            return Ok(None);
        }
        Ok(self.find_report(&entry).await?.map(|(report, _)| self.without_erased(sid, report)))
    }

    /// The logs of a participant's connections on all hosts of a room, the earliest first.
    ///
    /// # Errors
    /// If a part of them cannot be reached.
    pub async fn connections(
        &self,
        sid: &str,
        identity: &ParticipantIdentity,
    ) -> Result<Vec<ConnectionLog>, Unavailable> {
        self.complete().await?;
        let person = Person::with_identity(identity);
        let mut logs = Vec::new();
        let parts: Vec<Entry> = self.catalog().parts_of(sid).filter(|part| part.has(person)).cloned().collect();
        for part in parts {
            let report = self.without_erased(&part.id, self.read_report(&part).await?.0);
            logs.extend(report.connections.into_iter().filter(|log| log.identity == *identity));
        }

        logs.sort_by_key(|log| log.started_ms);
        Ok(logs)
    }

    /// The chat, notes and polls of a room with their expiry; `None` if it has not kept them.
    ///
    /// # Errors
    /// If no good copy can be reached.
    pub async fn shared_content(&self, sid: &str) -> Result<Option<(SharedContent, Option<i64>)>, Unavailable> {
        self.complete().await?;
        let Some(part) = self.catalog().get(&format!("{sid}{CONTENT_PART}")).cloned() else { return Ok(None) };
        let report = self.without_erased(&part.id, self.read_report(&part).await?.0);
        Ok(report.content.map(|content| (*content, self.expiry_ms(&part))))
    }

    /// The participants that a report or a shared content names. Those of a content are its authors.
    ///
    /// # Errors
    /// As [`Self::report`].
    pub async fn people_in(&self, entry: &Entry) -> Result<Option<Report>, Unavailable> {
        if !entry.is_shared_content() {
            return self.report(&entry.id).await;
        }

        let Some(part) = self.catalog().get(&entry.id).cloned() else { return Ok(None) };
        let mut report = self.without_erased(&part.id, self.read_report(&part).await?.0);
        if let Some(content) = report.content.take() {
            report.participants = authors(&content, &report.participants);
        }
        Ok(Some(report))
    }

    /// Deletes the chat, notes and polls that the rooms with this name have kept.
    ///
    /// # Errors
    /// As [`Self::delete`].
    pub async fn delete_shared_content(&self, room: &RoomName) -> Result<(), Unavailable> {
        let kept: Vec<Entry> = self.catalog().of_room(room).filter(|it| it.is_shared_content()).cloned().collect();
        if kept.is_empty() { Ok(()) } else { self.delete(kept).await }
    }

    /// An entry for a backup. That of a report comes with its bytes, because they can change.
    ///
    /// # Errors
    /// If no good copy can be reached.
    pub async fn export(&self, entry: Entry) -> Result<(Entry, Option<Bytes>), Unavailable> {
        if entry.content.is_none() || !entry.kind().is_report() {
            return Ok((entry, None));
        }
        let report = self.without_erased(&entry.id, self.read_report(&entry).await?.0);
        let bytes = encode(&report);
        let version = entry.about.version;
        Ok((described(entry, &report, &bytes, version), Some(bytes)))
    }

    /// Whether all reports are written, so that the node can stop.
    pub fn is_idle(&self) -> bool {
        self.pending_reports.load(Ordering::Acquire) == 0
    }

    /// Writes the report of a room that has ended, in a background task.
    pub fn write_report(self: &Arc<Self>, report: Report) {
        let objects = Arc::clone(self);
        objects.pending_reports.fetch_add(1, Ordering::AcqRel);
        let lasted_ms = now_ms().saturating_sub(report.started_ms).max(0);
        metrics::histogram!("livekit_room_duration_seconds").record(lasted_ms as f64 / 1_000.0);

        tokio::spawn(async move {
            for attempt in 1..=u32::MAX {
                if objects.write_anywhere(&report).await {
                    metrics::counter!("starling_rooms_reported_total").increment(1);
                    break;
                }

                let may_wait = objects.home(Kind::Report).is_ok()
                    && objects.pending_reports.load(Ordering::Acquire) <= WAITING_MAX;
                if attempt >= ATTEMPTS_MIN && !may_wait {
                    tracing::error!(room = report.sid, "report of a room lost: no storage accepted it");
                    break;
                }
                tokio::time::sleep(RETRY_PAUSE * attempt.min(ATTEMPTS_MIN)).await;
            }

            objects.pending_reports.fetch_sub(1, Ordering::AcqRel);
        });
    }

    async fn write_anywhere(&self, report: &Report) -> bool {
        let mut is_written = self.add_report(&report.sid, report.clone()).await.is_ok();
        for node in other_nodes(&*self.cluster) {
            is_written = is_written || self.storage.shared().is_none() && self.send_report(report, &node).await;
        }
        is_written
    }

    /// Merges a report into the stored one with this id.
    ///
    /// # Errors
    /// If this node cannot store it.
    pub async fn add_report(&self, id: &str, mut report: Report) -> Result<(), Unavailable> {
        // The content comes first: once the report exists, readers take the room's data as complete.
        if let Some(content) = report.content.take_if(|_| id == room_sid(id)) {
            let part = Report {
                participants: authors(&content, &report.participants),
                content: Some(content),
                ..report.clone()
            };
            self.store_report(&format!("{id}{CONTENT_PART}"), part).await?;
        }
        self.store_report(id, report).await
    }

    async fn store_report(&self, id: &str, report: Report) -> Result<(), Unavailable> {
        self.loaded().await;
        let lock = self.lock(id).await;
        self.rewrite_report(id, Some(report)).await?;
        drop(lock);
        self.secure(id).await
    }

    async fn send_report(&self, report: &Report, to: &MemberId) -> bool {
        matches!(self.call(to, AddReport { report: to_json(report) }).await, Ok(ReportAnswer::Added(_)))
    }

    /// Stores the merge of this node's version, the catalog's, and a new one. The caller holds the lock.
    pub(crate) async fn rewrite_report(&self, id: &str, new: Option<Report>) -> Result<(), Unavailable> {
        // A report that arrives long after its room has ended must not renew the retention.
        let ended_ms = new.as_ref().map(|it| it.ended_ms).filter(|it| (1..now_ms() - 3_600_000).contains(it));
        let about = Description { kept_since_ms: ended_ms.unwrap_or(self.time().latest_ms), ..Description::default() };
        let entry = self.entry(id).unwrap_or_else(|| Entry::new(report_key(id), about));
        // Stored content can outlast its report, and erasures still have to change it.
        let stands_alone = entry.is_shared_content() && entry.content.is_some();
        if !entry.is_valid() || entry.is_deleted() || !stands_alone && self.catalog().is_deleted(room_sid(id)) {
            return Ok(());
        }

        self.home(entry.kind())?;
        let current = match entry.content {
            // The holders of a version that cannot be reached merge a new report later.
            Some(_) if new.is_some() || entry.holders().all(|holder| holder == self.name()) => {
                self.read_report(&entry).await.ok()
            }
            // An unacknowledged version must not hide the acknowledged one on this disk.
            Some(_) if self.nodes().has_lost_version(&entry) => self.read_report(&entry).await.ok(),
            Some(_) => Some(self.read_report(&entry).await.inspect_err(|_| self.merge_later(&entry))?),
            None => None,
        };

        let versions = [current.as_ref().map(|it| it.0.clone()), self.own_report(&entry).await, new];
        let merged = self
            .without_erased(id, versions.into_iter().flatten().reduce(Report::join).ok_or_else(|| no_copy(&entry))?);
        if let Some(bucket) = self.storage.shared() {
            return self.merge_into_bucket(bucket, entry, merged).await;
        }

        let bytes = current.filter(|it| it.0 == merged).map_or_else(|| encode(&merged), |it| it.1);
        Ok(self.write(updated(entry, &merged, &bytes), &mut stream::iter([Ok(bytes)])).await.map(drop)?)
    }

    /// Repeats a failed merge in the next round, when the holder of the present version may have turned out to be dead.
    fn merge_later(&self, entry: &Entry) {
        if self.nodes().has_unmerged_version(entry) {
            self.catalog().set_unchecked(&entry.id);
        }
    }

    async fn merge_into_bucket(&self, bucket: &Store, entry: Entry, mut report: Report) -> Result<(), Unavailable> {
        let merge = |stored: Option<&[u8]>| {
            // An unreadable report is replaced.
            let stored = stored.and_then(decode);
            report = self.without_erased(&entry.id, stored.clone().into_iter().fold(report.clone(), Report::join));
            (stored.as_ref() != Some(&report)).then(|| encode(&report))
        };
        if !bucket.merge(&entry.key, merge).await.map_err(|error| failure("write", &entry.key, &error))? {
            return Err(Unavailable::new("the report in the bucket keeps changing"));
        }

        self.apply(updated(entry, &report, &encode(&report)).claimed(BUCKET, CopyState::Accepted, now_ms()));
        Ok(())
    }

    /// The version on this node's disk, unless it is damaged.
    pub(crate) async fn own_report(&self, entry: &Entry) -> Option<Report> {
        let bytes = self.read_whole(entry, Source::Disk).await.ok()??;
        let verdict = judge(entry, self.name(), Some((bytes.len() as u64, crc32fast::hash(&bytes))));
        if verdict == Verdict::Damaged && matches_checksum(&bytes).is_none() {
            return None;
        }
        decode(&bytes)
    }

    /// The version that the catalog names, with its bytes.
    pub(crate) async fn read_report(&self, entry: &Entry) -> Result<(Report, Bytes), Unavailable> {
        self.find_report(entry).await?.ok_or_else(|| no_copy(entry))
    }

    async fn find_report(&self, entry: &Entry) -> Result<Option<(Report, Bytes)>, Unavailable> {
        let mut is_absent = entry.content.is_none();
        let mut other_version = None;
        for source in self.sources(entry) {
            // The bucket merges versions without the catalog.
            let is_bucket = source == Source::Bucket;
            let found = self.read_whole(entry, source).await;
            is_absent &= matches!(found, Ok(None));

            let Ok(Some(bytes)) = found else { continue };
            // The report may have changed during the read.
            let wanted = [entry.content, self.entry(&entry.id).and_then(|it| it.content).or(entry.content)];
            let is_good = wanted.iter().any(|it| it.is_none_or(|it| it.checksum == Some(crc32fast::hash(&bytes))));
            if (is_good || is_bucket)
                && let Some(report) = parse(&entry.key, &bytes)
            {
                if is_good {
                    return Ok(Some((report, bytes)));
                }
                // A node that does not use the bucket yet may have written a later version.
                other_version = Some((report, bytes));
            }
        }

        if is_absent || other_version.is_some() { Ok(other_version) } else { Err(no_copy(entry)) }
    }

    pub(crate) async fn read_whole(&self, entry: &Entry, source: Source) -> Result<Option<Bytes>, Unavailable> {
        let mut parts = self.stream(entry, source);
        let mut whole = BytesMut::new();
        while let Some(part) = parts.next().await
            && whole.len() < REPORT_BYTES_MAX
        {
            match part {
                Ok(part) => whole.extend_from_slice(&part),
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
                Err(error) => return Err(Unavailable::new(error.to_string())),
            }
        }

        Ok(Some(whole.freeze()))
    }

    /// An erasure from a report also covers connection logs that arrive later.
    fn without_erased(&self, id: &str, mut report: Report) -> Report {
        let erased: Vec<Person> =
            [id, room_sid(id)].into_iter().filter_map(|id| self.entry(id)).flat_map(|it| it.erased).collect();
        if !erased.is_empty() {
            report.participants.retain(|it| !erased.contains(&Person::with_identity(&it.identity)));
            report.connections.retain(|it| !erased.contains(&Person::with_identity(&it.identity)));
            if let Some(content) = &mut report.content {
                content.erase(|author| erased.contains(&Person::with_identity(author)));
            }
        }

        report
    }
}

/// The identities and accounts of the authors, by which an erasure finds their messages once the report has gone.
fn authors(content: &SharedContent, participants: &[Attendance]) -> Vec<Attendance> {
    let accounts: BTreeMap<_, _> = participants.iter().map(|it| (&it.identity, &it.account)).collect();
    let identities: BTreeSet<_> = content.authors().filter(|identity| !identity.is_empty()).collect();
    let author = |identity: &ParticipantIdentity| Attendance {
        identity: identity.clone(),
        account: accounts.get(identity).copied().cloned().unwrap_or_default(),
        ..Attendance::default()
    };
    identities.into_iter().map(author).collect()
}

fn room_sid(id: &str) -> &str {
    id.split_once('-').map_or(id, |(sid, _)| sid)
}

/// The entry for these bytes, with a new version if they differ from its content.
fn updated(entry: Entry, report: &Report, bytes: &[u8]) -> Entry {
    let before = entry.content.unwrap_or_default();
    let is_same = before.checksum == Some(crc32fast::hash(bytes)) && before.erasures == entry.erased.len();
    if is_same { entry } else { described(entry, report, bytes, now_ms().max(before.version + 1)) }
}

pub(crate) fn described(mut entry: Entry, report: &Report, bytes: &[u8], version: i64) -> Entry {
    let checksum = Some(crc32fast::hash(bytes));
    entry.content = Some(Content { version, bytes: bytes.len() as u64, checksum, erasures: entry.erased.len() });
    entry.people.extend(report.participants.iter().flat_map(Person::all_of));
    entry.people.extend(report.connections.iter().map(|it| Person::with_identity(&it.identity)));
    entry.people.extend(report.content.iter().flat_map(|it| it.authors()).map(Person::with_identity));
    entry.files.0.extend(report.content.iter().flat_map(|it| it.files()).cloned());

    entry.about = Description {
        version,
        time_ms: report.ended_ms,
        room: report.room.clone(),
        started_ms: report.started_ms,
        participants: report.count_persons(),
        ..entry.about
    };

    entry
}

pub(crate) fn parse(key: &str, bytes: &[u8]) -> Option<Report> {
    decode(bytes).ok_or_else(|| log_failure("read", key, &std::io::Error::other("the report is damaged"))).ok()
}
