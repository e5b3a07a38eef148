//! Recordings on this node's disk. Each has a folder with its status, its segments and the composed file.

use crate::nodes::wire::PART_BYTES_MAX;
use crate::recording::Recording;
use crate::store::synced_files::{create_folder, replace_file, sync_with_name};
use parking_lot::Mutex;
use rustix::fs::{Access, access};
use starling_recording::compose::OUTPUTS_FOLDER;
use starling_recording::log::{SegmentName, segment_files};
use starling_recording::manifest::Manifest;
use starling_recording::remux::{MANIFEST_FILE, SEGMENTS_FOLDER, TRACKS_FOLDER};
use starling_runtime::clock;
use starling_runtime::ids;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// [`Recording`] as JSON.
const RECORDING_FILE: &str = "egress.json";
/// Hard link to the composed file, whose own name depends on the request.
pub(crate) const RESULT: &str = "result";
/// Free space below which a disk counts as full.
const FULL_BYTES: u64 = 1 << 20;
/// Time after a failed write for which recordings go to other nodes.
const FAILED_FOR: Duration = Duration::from_secs(10);
/// The recordings that an older version has deleted, beside the folders of recordings.
const TOMBSTONES_FILE: &str = "discarded.json";

/// A file of a recording that is replicated to other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RecordingFile {
    /// Name of the segment, or [`RESULT`].
    pub name: String,
    pub path: PathBuf,
    pub length: u64,
}

/// Bytes of a recording on the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskUsage {
    /// Segments, and intermediate files of the composition.
    pub capture: u64,
    /// Everything else, mainly the composed file.
    pub result: u64,
}

/// The folder that has a folder for each recording.
#[derive(Clone, Debug)]
pub(crate) struct DiskStore {
    root: PathBuf,
    failed_at: Arc<Mutex<Option<Instant>>>,
}

impl DiskStore {
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self { root: folder, failed_at: Arc::default() }
    }

    /// The folder of a recording; `None` if `id` is not an egress id, which could lead out of the store.
    pub(crate) fn folder(&self, id: &str) -> Option<PathBuf> {
        ids::is_sid(id, "EG_").then(|| self.root.join(id))
    }

    /// Writes the state of a recording atomically.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(crate) fn save(&self, recording: &Recording) -> io::Result<()> {
        let folder = self.folder(&recording.egress.egress_id).ok_or_else(invalid_id)?;
        replace_file(&folder.join(RECORDING_FILE), &serde_json::to_vec_pretty(recording)?)
    }

    pub(crate) fn ids(&self) -> Vec<String> {
        let folders = std::fs::read_dir(&self.root).into_iter().flatten();
        folders.filter_map(|folder| folder.ok()?.file_name().into_string().ok()).collect()
    }

    /// Reads the state of a recording. An unreadable one is logged and left on the disk.
    pub(crate) fn load(&self, id: &str) -> Option<Recording> {
        let path = self.folder(id)?.join(RECORDING_FILE);
        let recording = serde_json::from_slice(&std::fs::read(&path).ok()?);
        recording.inspect_err(|error| tracing::warn!(path = %path.display(), %error, "recording unreadable")).ok()
    }

    pub(crate) fn has_capture(&self, id: &str) -> bool {
        self.folder(id).is_some_and(|folder| folder.join(SEGMENTS_FOLDER).exists())
    }

    pub(crate) fn has_tracks(&self, id: &str) -> bool {
        self.folder(id).is_some_and(|folder| folder.join(TRACKS_FOLDER).exists())
    }

    /// The folder for the temporary files of the running transcript.
    pub(crate) fn transcript_folder(&self) -> PathBuf {
        self.root.join(".transcript")
    }

    /// The folder with a subfolder for each recording of which this node encodes parts as an assistant.
    pub(crate) fn assistance_folder(&self) -> PathBuf {
        self.root.join(".parts")
    }

    pub(crate) fn delete_transcript_folder(&self) -> io::Result<()> {
        ignore_missing(std::fs::remove_dir_all(self.transcript_folder()))
    }

    pub(crate) fn manifest(&self, id: &str) -> Option<Manifest> {
        serde_json::from_slice(&std::fs::read(self.folder(id)?.join(MANIFEST_FILE)).ok()?).ok()
    }

    pub(crate) fn write_failed(&self) {
        *self.failed_at.lock() = Some(clock::now());
    }

    /// Whether the disk is neither full nor read-only, and has not just failed.
    pub(crate) fn is_writable(&self) -> bool {
        let has_failed = self.failed_at.lock().is_some_and(|at| clock::now() < at + FAILED_FOR);
        let may_write =
            self.root.ancestors().find(|it| it.exists()).is_none_or(|it| access(it, Access::WRITE_OK).is_ok());
        !has_failed && may_write && self.free_bytes() >= FULL_BYTES
    }

    /// Ids, each with the time of its deletion in milliseconds since the epoch.
    pub(crate) fn deleted_by_older_version(&self) -> Vec<(String, i64)> {
        let bytes = std::fs::read(self.root.join(TOMBSTONES_FILE)).unwrap_or_default();
        let file: BTreeMap<String, BTreeMap<String, i64>> = serde_json::from_slice(&bytes).unwrap_or_default();
        file.into_values().flatten().map(|(id, at_ns)| (id, at_ns / 1_000_000)).collect()
    }

    /// Links the composed file as [`RESULT`].
    ///
    /// # Errors
    /// When the link cannot be made.
    pub(crate) fn set_result(&self, id: &str, path: &Path) -> io::Result<()> {
        let link = self.folder(id).ok_or_else(invalid_id)?.join(RESULT);
        ignore_missing(std::fs::remove_file(&link))?;
        std::fs::hard_link(path, &link)?;
        sync_with_name(&link)
    }

    /// The composed file of a recording, if it is on this disk.
    pub(crate) fn result_path(&self, id: &str) -> Option<PathBuf> {
        self.folder(id).map(|folder| folder.join(RESULT)).filter(|path| path.exists())
    }

    /// Segments and composed file of a recording. All other files can be made from them.
    pub(crate) fn files(&self, id: &str) -> Vec<RecordingFile> {
        let Some(folder) = self.folder(id) else { return Vec::new() };
        let length = |path: &Path| std::fs::metadata(path).map_or(0, |metadata| metadata.len());
        let segments = segment_files(&folder.join(SEGMENTS_FOLDER)).unwrap_or_default();
        let segments = segments.into_iter().map(|file| (file.name.to_string(), file.path));
        let result = self.result_path(id).map(|path| (RESULT.to_owned(), path));
        segments.chain(result).map(|(name, path)| RecordingFile { name, length: length(&path), path }).collect()
    }

    /// Appends bytes to a file of another node's recording. `from` must be the length that the file has.
    ///
    /// # Errors
    /// For a name that [`Self::files`] never returns, for another `from`, and when the file cannot be written.
    pub(crate) fn append(&self, id: &str, name: &str, from: u64, bytes: &[u8]) -> io::Result<()> {
        let refused = |why| io::Error::new(io::ErrorKind::InvalidInput, why);
        let folder = self.folder(id).ok_or_else(invalid_id)?;
        let path = match name.parse::<SegmentName>() {
            Ok(segment) => folder.join(SEGMENTS_FOLDER).join(segment.to_string()),
            Err(_) if name == RESULT => folder.join(RESULT),
            Err(_) => return Err(refused("the name is neither a segment's nor the result's")),
        };
        create_folder(path.parent().unwrap_or(&folder))?;

        let mut file = OpenOptions::new().append(true).create(true).open(&path)?;
        if file.metadata()?.len() != from {
            return Err(refused("the bytes do not begin at the end of the file"));
        }
        file.write_all(bytes)?;
        if from == 0 { sync_with_name(&path) } else { file.sync_data() }
    }

    /// Deletes the segments of a recording and the intermediate files of its composition.
    ///
    /// # Errors
    /// When a folder cannot be deleted.
    pub(crate) fn delete_capture(&self, id: &str) -> io::Result<()> {
        let Some(folder) = self.folder(id) else { return Ok(()) };
        capture_folders(&folder).into_iter().try_for_each(|part| ignore_missing(std::fs::remove_dir_all(part)))
    }

    /// Deletes a recording completely.
    ///
    /// # Errors
    /// When its folder cannot be deleted.
    pub(crate) fn delete(&self, id: &str) -> io::Result<()> {
        self.folder(id).map_or(Ok(()), |folder| ignore_missing(std::fs::remove_dir_all(folder)))
    }

    /// Deletes the composed file, which is in the shared store.
    ///
    /// # Errors
    /// When the file cannot be deleted.
    pub(crate) fn delete_result(&self, id: &str) -> io::Result<()> {
        let Some(folder) = self.folder(id) else { return Ok(()) };
        ignore_missing(std::fs::remove_dir_all(folder.join(OUTPUTS_FOLDER)))?;
        ignore_missing(std::fs::remove_file(folder.join(RESULT)))
    }

    /// Bytes that the disk has left for this process; `u64::MAX` if the file system does not report them.
    pub(crate) fn free_bytes(&self) -> u64 {
        // The folder may not exist yet: the first ancestor that does is on the same disk.
        let reported = self.root.ancestors().find_map(|folder| rustix::fs::statvfs(folder).ok());
        reported.map_or(u64::MAX, |reported| reported.f_bavail.saturating_mul(reported.f_frsize))
    }

    /// Disk usage of each recording.
    pub(crate) fn disk_usage(&self) -> BTreeMap<String, DiskUsage> {
        self.ids()
            .into_iter()
            .filter_map(|id| {
                let folder = self.folder(&id)?;
                let mut counted = BTreeSet::new();
                let capture = capture_folders(&folder).iter().map(|part| folder_bytes(part, &mut counted)).sum();
                Some((id, DiskUsage { capture, result: folder_bytes(&folder, &mut counted) }))
            })
            .collect()
    }
}

/// Reads at most [`PART_BYTES_MAX`] of a file, beginning at `from`; returns them and the file's length.
pub(crate) fn read_part(path: &Path, from: u64) -> io::Result<(Vec<u8>, u64)> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(from))?;
    let mut bytes = Vec::new();
    file.take(PART_BYTES_MAX as u64).read_to_end(&mut bytes)?;
    Ok((bytes, length))
}

/// Writes a fetched segment into the folder of segments; returns its length.
pub(crate) async fn write_segment(segments: &Path, name: &str, bytes: Vec<u8>) -> io::Result<u64> {
    let segments = segments.to_owned();
    let name = name.to_owned();
    let length = bytes.len() as u64;

    let written = tokio::task::spawn_blocking(move || {
        create_folder(&segments)?;
        let fetched = segments.join(format!("{name}.fetched"));
        std::fs::write(&fetched, bytes)?;
        File::open(&fetched)?.sync_data()?;
        // A shorter version of the segment that a recorder of this node left open.
        let _ = std::fs::remove_file(segments.join(format!("{name}.part")));
        std::fs::rename(fetched, segments.join(name))
    });
    written.await.map_err(io::Error::other)??;

    Ok(length)
}

/// Folders that are only needed until the recording is composed.
fn capture_folders(folder: &Path) -> Vec<PathBuf> {
    let outputs = std::fs::read_dir(folder.join(OUTPUTS_FOLDER)).into_iter().flatten().filter_map(Result::ok);
    let parts = outputs.map(|output| output.path()).filter(|path| path.is_dir());
    [folder.join(SEGMENTS_FOLDER), folder.join(TRACKS_FOLDER)].into_iter().chain(parts).collect()
}

/// Bytes of all files below a folder. `counted` has the inodes so far: the composed file has two links.
fn folder_bytes(folder: &Path, counted: &mut BTreeSet<u64>) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok);
    let mut sum = 0;
    for entry in entries {
        let Ok(metadata) = entry.metadata() else { continue };
        if metadata.is_dir() {
            sum += folder_bytes(&entry.path(), counted);
        } else if counted.insert(metadata.ino()) {
            sum += metadata.len();
        }
    }

    sum
}

fn invalid_id() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, "not an egress id")
}

fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
