//! Requests, each of which is a promise once it is acknowledged. Only a fault that destroys its last copy excuses a broken one.

use crate::disk::Disk;
use crate::mistakes::{DAY_MS, START_MS};
use bytes::Bytes;
use futures_util::stream;
use starling_objects::{Attendance, Description, EndedRecording, Entry, Objects, Person, Report};
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::EgressInfo;
use starling_runtime::clock;
use starling_storage::{Database, Store};

pub(crate) const TABLE: &str = "objects";

/// Each has the key of its object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Promise {
    /// A file, whose content is its key.
    File(String),
    /// A file whose retention has passed.
    Overdue(String),
    /// An entry without a file.
    Row(String),
    /// A report has the participant with this identity.
    Attended(String, String),
    Erased(String, String),
    Deleted(String),
}

/// All entries in the databases and the bucket.
pub(crate) async fn stored_entries(disks: &[Disk]) -> Vec<Entry> {
    let mut entries = Vec::new();
    for disk in disks {
        let rows = Database::in_directory(disk.snapshot()).read(TABLE).await.unwrap_or_default();
        entries.extend(rows.iter().filter_map(|row| serde_json::from_slice::<Entry>(row).ok()));
        let log = Store::of(disk.clone()).list("tables").await.unwrap_or_default();
        entries.extend(
            log.iter().filter_map(|it| serde_json::from_slice::<Vec<Entry>>(&disk.object(&it.key)?).ok()).flatten(),
        );
    }

    entries
}

impl Promise {
    pub(crate) fn key(&self) -> &str {
        let (Self::File(key)
        | Self::Overdue(key)
        | Self::Row(key)
        | Self::Deleted(key)
        | Self::Attended(key, _)
        | Self::Erased(key, _)) = self;
        key
    }

    pub(crate) fn entry(&self) -> Entry {
        // The id of a file has the time of its upload.
        let id = self.key().split_once("/FI_").and_then(|(_, id)| i64::from_str_radix(id.get(..8)?, 16).ok());
        let kept_since_ms = id.unwrap_or_default() * 1_000;
        Entry::new(self.key().into(), Description { version: 1, kept_since_ms, ..Description::default() })
    }

    /// The key of a file of this age.
    pub(crate) fn file_key(step: usize, days: i64) -> String {
        format!("uploads/{:032}/FI_{:08x}{step:012}/a.txt", 0, (START_MS - days * DAY_MS) / 1_000)
    }

    /// Makes the request; `None` unless it is acknowledged.
    pub(crate) async fn request(&self, objects: &Objects) -> Option<()> {
        let id = self.entry().id;
        objects.complete().await.ok()?;
        match self {
            Self::File(key) | Self::Overdue(key) => {
                objects.put(self.entry(), &mut stream::iter([Ok(Bytes::from(key.clone()))])).await.ok().map(drop)
            }
            Self::Row(_) => {
                let info = EgressInfo {
                    egress_id: id,
                    updated_at: clock::calendar().unix_ms * 1_000_000,
                    ..EgressInfo::default()
                };
                objects.add_recordings(vec![EndedRecording { info, ..EndedRecording::default() }]).await.ok()
            }
            Self::Attended(_, identity) => {
                let participants = vec![Attendance { identity: identity.into(), ..Attendance::default() }];
                objects.add_report(&id, Report { sid: id.clone(), participants, ..Report::default() }).await.ok()
            }
            Self::Erased(_, identity) => objects.erase_from(objects.entry(&id)?, &[identity.into()]).await.ok(),
            Self::Deleted(_) => objects.delete(vec![objects.entry(&id)?]).await.ok(),
        }
    }

    /// Whether this request, even without an acknowledgement, ends another promise.
    pub(crate) fn ends(&self, other: &Self) -> bool {
        match self {
            Self::Deleted(key) => key == other.key() && self != other,
            Self::Erased(key, identity) => *other == Self::Attended(key.clone(), identity.clone()),
            _ => false,
        }
    }

    /// The number of disks with the bytes that this promise is about.
    pub(crate) fn copies(&self, disks: &[Disk]) -> usize {
        let is_good = |bytes: &Bytes| match self {
            Self::File(key) => bytes == key,
            Self::Attended(..) | Self::Erased(..) => self.is_in(serde_json::from_slice(bytes).ok()),
            Self::Overdue(_) | Self::Row(_) | Self::Deleted(_) => true,
        };
        disks.iter().filter_map(|disk| disk.object(self.key())).filter(is_good).count()
    }

    /// Whether a good copy is left. Without its original checksum, a file cannot be told from a changed copy of the same length.
    pub(crate) fn is_stored(&self, disks: &[Disk], entries: &[Entry], was_changed: bool) -> bool {
        let id = self.entry().id;
        let mut entries = entries.iter().filter(|entry| entry.id == id);
        match self {
            Self::File(_) if was_changed && !entries.any(|entry| entry.content.is_some_and(|it| it.version > 0)) => {
                false
            }
            Self::File(_) | Self::Attended(..) => self.copies(disks) > 0,
            Self::Overdue(_) => false,
            Self::Row(_) => entries.next().is_some(),
            Self::Erased(_, identity) => entries
                .any(|entry| entry.erased.contains(&Person::with_identity(ParticipantIdentity::from_ref(identity)))),
            Self::Deleted(_) => entries.any(Entry::is_deleted),
        }
    }

    /// Checks one node's answer and all disks, after the faults have ended.
    pub(crate) async fn check(&self, objects: &Objects, disks: &[Disk], wanted_copies: usize) -> Result<(), String> {
        let id = self.entry().id;
        let entry = objects.entry(&id).filter(|entry| !entry.is_deleted());
        let copies = self.copies(disks);

        let is_served = match (self, &entry) {
            (Self::File(key), Some(entry)) => objects.read(entry, 0).await.is_ok_and(|part| part.bytes == *key),
            (Self::Attended(..) | Self::Erased(..), _) => self.is_in(objects.report(&id).await.ok().flatten()),
            _ => entry.is_some(),
        };

        let verdict = match self {
            Self::Deleted(_) | Self::Erased(..) if is_served || copies > 0 => "has returned",
            Self::Overdue(_) if is_served || copies > 0 => "outlasts its retention",
            Self::File(_) | Self::Attended(..) | Self::Row(_) if !is_served => "is lost",
            Self::File(_) | Self::Attended(..) if copies < wanted_copies => "has too few copies",
            _ => return Ok(()),
        };
        Err(format!("{self:?} {verdict}; {copies} disks have it; {}", serde_json::json!(entry)))
    }

    /// Damage changes a report's sid.
    fn is_in(&self, report: Option<Report>) -> bool {
        match (self, report) {
            (Self::Attended(key, _), Some(report)) if !key.contains(&report.sid) => false,
            (Self::Attended(_, identity) | Self::Erased(_, identity), Some(report)) => {
                report.participants.iter().any(|it| it.identity == *identity)
            }
            _ => false,
        }
    }
}
