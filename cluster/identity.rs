//! The node's persistent identity: node id, boot id, and the last known members, stored in small files of the data
//! directory.

use crate::limits::{MEMBERS_SAVED_MAX, STATE_FILE_BYTES_MAX};
use crate::member::{BootId, MemberId, NodeId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

const NODE_FILE: &str = "node.json";
const MEMBERS_FILE: &str = "members.json";
const LOCK_FILE: &str = "node.lock";
/// Format of both JSON files. A file of another format is refused as corrupt.
pub(crate) const FILE_VERSION: u32 = 1;
/// Largest accepted boot id (the year 5138). Higher ones come from a broken clock or file, and would leave no room for
/// later processes.
const BOOT_ID_MAX: u64 = 100_000_000_000_000;

/// Reasons why the identity or the saved members cannot be read or written. A damaged file is never replaced silently:
/// the node would get another identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// A file operation failed.
    #[error("{} cannot be {action}: {error}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The operation, as a participle.
        action: &'static str,
        /// The error.
        error: std::io::Error,
    },
    /// Another process uses the data directory.
    #[error("data directory {} is in use by another process", path.display())]
    InUse {
        /// The data directory.
        path: PathBuf,
    },
    /// The content of a file is invalid.
    #[error("{} is corrupt: {why}; restore it, or remove it to start anew", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The defect.
        why: String,
    },
    /// The data directory belongs to a node with another id.
    #[error("{} belongs to node {saved}, not to {wanted}: use another data directory or that node id", path.display())]
    OtherNode {
        /// The file.
        path: PathBuf,
        /// The node id in the file.
        saved: NodeId,
        /// The configured node id.
        wanted: NodeId,
    },
    /// The configured node id is invalid.
    #[error(transparent)]
    NotANodeId(#[from] starling_protocol::id::NotANodeId),
    /// The clock is so far in the future that later processes could not get higher boot ids.
    #[error("the system clock is wrong: {now_ms} ms since 1970 is after the year 5138")]
    Clock {
        /// Time according to the clock, milliseconds since the epoch.
        now_ms: u64,
    },
}

/// Identity of this process. It holds a lock on the data directory, so that no other process can use it.
#[derive(Debug)]
pub struct Identity {
    /// The node's id.
    pub node_id: NodeId,
    /// The id of this process.
    pub boot_id: BootId,
    _lock: Option<Lock>,
}

#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    /// Closing the file is not enough: a child process has a copy of it between `fork` and `exec`.
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct NodeState {
    version: u32,
    node_id: NodeId,
    boot_id: BootId,
}

impl Identity {
    /// Creates the identity of this process. Its boot id is higher than all earlier ones in the data directory, and is
    /// saved there before this function returns. Without a data directory nothing is saved. `now_ms`: milliseconds
    /// since the epoch.
    ///
    /// # Errors
    /// [`IdentityError`], which names the file.
    pub fn load(data_dir: Option<&Path>, wanted_node_id: Option<&str>, now_ms: u64) -> Result<Self, IdentityError> {
        let wanted = wanted_node_id.map(|text| NodeId::try_from(text.to_owned())).transpose()?;
        if now_ms > BOOT_ID_MAX {
            return Err(IdentityError::Clock { now_ms });
        }
        let Some(folder) = data_dir else {
            return Ok(Self { node_id: wanted_or_random(wanted), boot_id: BootId::after(None, now_ms), _lock: None });
        };

        fs::create_dir_all(folder).map_err(io(folder, "made"))?;
        let lock = lock(folder)?;
        let path = folder.join(NODE_FILE);
        let saved = saved_node(&path, wanted.as_ref())?;
        let boot_id = BootId::after(saved.as_ref().map(|saved| saved.boot_id), now_ms);

        // A known node also starts on a full or read-only disk, as long as its clock gives it a new boot id.
        let is_known = saved.as_ref().is_some_and(|saved| saved.boot_id.number() < now_ms);
        let node_id = saved.map_or_else(|| wanted_or_random(wanted), |saved| saved.node_id);
        match write(&path, &NodeState { version: FILE_VERSION, node_id: node_id.clone(), boot_id }) {
            Err(IdentityError::Io { error, .. }) if is_known && is_disk_fault(&error) => {
                tracing::error!(%error, "the data directory cannot be written")
            }
            written => written?,
        }

        Ok(Self { node_id, boot_id, _lock: Some(Lock(lock)) })
    }

    /// Checks whether a node could use the data directory, without changing or locking it: it may belong to a running
    /// node, and need not exist.
    ///
    /// # Errors
    /// [`IdentityError`], which names the file.
    pub fn check(data_dir: &Path, wanted_node_id: Option<&str>) -> Result<(), IdentityError> {
        let wanted = wanted_node_id.map(|text| NodeId::try_from(text.to_owned())).transpose()?;
        saved_node(&data_dir.join(NODE_FILE), wanted.as_ref()).map(|_| ())
    }

    /// Node id and boot id together.
    #[must_use]
    pub fn member(&self) -> MemberId {
        MemberId { node_id: self.node_id.clone(), boot_id: self.boot_id }
    }
}

fn is_disk_fault(error: &std::io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem)
}

fn wanted_or_random(wanted: Option<NodeId>) -> NodeId {
    wanted.unwrap_or_else(|| NodeId::random(&mut rand::rng()))
}

/// The saved state, if there is any. It must be of the wanted node.
fn saved_node(path: &Path, wanted: Option<&NodeId>) -> Result<Option<NodeState>, IdentityError> {
    let saved = read::<NodeState>(path)?.map(|state| check_node(state, path)).transpose()?;
    match (&saved, wanted) {
        (Some(NodeState { node_id, .. }), Some(wanted)) if node_id != wanted => {
            Err(IdentityError::OtherNode { path: path.to_owned(), saved: node_id.clone(), wanted: wanted.clone() })
        }
        _ => Ok(saved),
    }
}

fn check_node(state: NodeState, path: &Path) -> Result<NodeState, IdentityError> {
    check_version(state.version, path)?;
    if state.boot_id.number() > BOOT_ID_MAX {
        return Err(corrupt(path, format!("boot id {} is out of range", state.boot_id.number())));
    }
    Ok(state)
}

/// Locks the data directory. The operating system releases the lock when the process ends, also after a crash.
fn lock(folder: &Path) -> Result<File, IdentityError> {
    let path = folder.join(LOCK_FILE);
    let mut options = OpenOptions::new();
    let file = options.create(true).truncate(false).write(true).open(&path);
    let file = file
        .or_else(|error| if is_disk_fault(&error) { File::open(&path).or(Err(error)) } else { Err(error) })
        .map_err(io(&path, "opened"))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(IdentityError::InUse { path: folder.to_owned() }),
        Err(TryLockError::Error(error)) => Err(io(&path, "locked")(error)),
    }
}

/// A member that the next process of this node will try to join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedMember {
    /// The node's id.
    pub node_id: NodeId,
    /// Last address of its cluster port.
    pub address: SocketAddr,
}

/// The last known members. With them a node finds its cluster even if all seeds are dead.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SavedMembers {
    /// At most [`MEMBERS_SAVED_MAX`].
    pub members: Vec<SavedMember>,
}

#[derive(Debug, Serialize, Deserialize)]
struct MembersState {
    version: u32,
    members: Vec<SavedMember>,
}

impl SavedMembers {
    /// The saved members; empty if nothing was saved.
    ///
    /// # Errors
    /// [`IdentityError`], which names the file. The caller may continue with its seeds alone.
    pub fn load(data_dir: &Path) -> Result<Self, IdentityError> {
        let path = data_dir.join(MEMBERS_FILE);
        let Some(state) = read::<MembersState>(&path)? else { return Ok(Self::default()) };
        check_version(state.version, &path)?;
        if state.members.len() > MEMBERS_SAVED_MAX {
            return Err(corrupt(&path, format!("{} members, at most {MEMBERS_SAVED_MAX}", state.members.len())));
        }
        Ok(Self { members: state.members })
    }

    /// Saves the first [`MEMBERS_SAVED_MAX`] members, so the caller puts living members first.
    ///
    /// # Errors
    /// [`IdentityError`], which names the file.
    pub fn save(&self, data_dir: &Path) -> Result<(), IdentityError> {
        let members = self.members.iter().take(MEMBERS_SAVED_MAX).cloned().collect();
        write(&data_dir.join(MEMBERS_FILE), &MembersState { version: FILE_VERSION, members })
    }
}

pub(crate) fn check_version(version: u32, path: &Path) -> Result<(), IdentityError> {
    if version == FILE_VERSION { Ok(()) } else { Err(corrupt(path, format!("version {version} is not known"))) }
}

fn corrupt(path: &Path, why: String) -> IdentityError {
    IdentityError::Corrupt { path: path.to_owned(), why }
}

fn io(path: &Path, action: &'static str) -> impl FnOnce(std::io::Error) -> IdentityError {
    let path = path.to_owned();
    move |error| IdentityError::Io { path, action, error }
}

pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, IdentityError> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(io(path, "read")(error)),
    };

    let mut bytes = Vec::new();
    file.take(STATE_FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(io(path, "read"))?;
    if bytes.len() as u64 > STATE_FILE_BYTES_MAX {
        return Err(corrupt(path, format!("more than {STATE_FILE_BYTES_MAX} bytes")));
    }
    serde_json::from_slice(&bytes).map(Some).map_err(|error| corrupt(path, error.to_string()))
}

/// Replaces a file atomically: after a crash it has either the old or the new content.
pub(crate) fn write<T: Serialize>(path: &Path, state: &T) -> Result<(), IdentityError> {
    let bytes = serde_json::to_vec(state).map_err(|error| corrupt(path, error.to_string()))?;
    let draft = path.with_extension("json.draft");
    let mut file = File::create(&draft).map_err(io(&draft, "made"))?;
    file.write_all(&bytes).map_err(io(&draft, "written"))?;
    file.sync_all().map_err(io(&draft, "synced"))?;
    fs::rename(&draft, path).map_err(io(path, "replaced"))?;
    let folder = path.parent().unwrap_or(Path::new("."));
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(io(folder, "synced"))
}

/// Creates an empty folder for one test, which has to remove it.
#[cfg(test)]
pub(crate) fn scratch_folder(name: &str) -> PathBuf {
    let unique = format!("starling-{name}-{}-{:016x}", std::process::id(), rand::random::<u64>());
    let folder = std::env::temp_dir().join(unique);
    fs::create_dir_all(&folder).expect("a scratch folder");
    folder
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_790_000_000_000;

    fn load(folder: &Path, now_ms: u64) -> Result<Identity, IdentityError> {
        Identity::load(Some(folder), None, now_ms)
    }

    #[test]
    fn restarts_keep_the_node_id_and_raise_the_boot_id() {
        let folder = scratch_folder("identity");
        let first = load(&folder, NOW).unwrap().member();
        let second = load(&folder, NOW - 5_000).unwrap().member();
        let third = load(&folder, NOW + 5_000).unwrap().member();
        assert_eq!(first.node_id, second.node_id);
        assert_eq!(first.node_id, third.node_id);
        let boots = [first, second, third].map(|member| member.boot_id.number());
        assert_eq!(boots, [NOW, NOW + 1, NOW + 5_000]);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn without_a_data_directory_the_node_id_is_random() {
        let named = Identity::load(None, Some("ND_a"), NOW).unwrap();
        assert_eq!(named.member().to_string(), format!("ND_a@{NOW}"));
        let first = Identity::load(None, None, NOW).unwrap();
        assert_ne!(first.node_id, Identity::load(None, None, NOW).unwrap().node_id);
        assert!(Identity::load(None, Some("a b"), NOW).unwrap_err().to_string().contains("a b"));
    }

    #[test]
    fn a_configured_node_id_is_saved_and_a_different_one_refused() {
        let folder = scratch_folder("wanted").join("made/on/demand");
        drop(Identity::load(Some(&folder), Some("ND_a"), NOW).unwrap());
        assert_eq!(load(&folder, NOW).unwrap().node_id.as_str(), "ND_a");
        let error = Identity::load(Some(&folder), Some("ND_b"), NOW).unwrap_err().to_string();
        assert!(error.contains("node.json belongs to node ND_a, not to ND_b"), "{error}");
        assert_eq!(load(&folder, NOW).unwrap().node_id.as_str(), "ND_a");
        fs::remove_dir_all(folder.ancestors().nth(3).unwrap()).unwrap();
    }

    #[test]
    fn a_corrupt_file_is_reported_and_not_changed() {
        let folder = scratch_folder("corrupt");
        drop(load(&folder, NOW).unwrap());
        let node = folder.join(NODE_FILE);
        let members = folder.join(MEMBERS_FILE);
        let long = format!("{{\"version\":1,\"node_id\":\"{}\",\"boot_id\":1}}", "a".repeat(70_000));

        let cases = [
            "",
            "{",
            "[]",
            "{\"version\":2,\"node_id\":\"ND_a\",\"boot_id\":1}",
            "{\"version\":1,\"node_id\":\"a b\",\"boot_id\":1}",
            "{\"version\":1,\"node_id\":\"ND_a\",\"boot_id\":18446744073709551615}",
            &long,
        ];

        for text in cases {
            fs::write(&node, text).unwrap();
            let error = load(&folder, NOW).unwrap_err();
            assert!(error.to_string().contains("node.json is corrupt"), "{error}");
            assert_eq!(fs::read_to_string(&node).unwrap(), text);
            fs::write(&members, text).unwrap();
            let error = SavedMembers::load(&folder).unwrap_err();
            assert!(error.to_string().contains("members.json is corrupt"), "{error}");
        }

        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_crash_while_saving_keeps_the_old_file() {
        let folder = scratch_folder("draft");
        let first = load(&folder, NOW).unwrap().member();
        fs::write(folder.join("node.json.draft"), "{\"ver").unwrap();
        assert_eq!(load(&folder, NOW).unwrap().node_id, first.node_id);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_clock_in_the_far_future_is_refused() {
        assert!(matches!(Identity::load(None, None, u64::MAX), Err(IdentityError::Clock { .. })));
    }

    #[test]
    fn an_error_names_the_unwritable_directory() {
        let folder = scratch_folder("file");
        let file = folder.join("file");
        fs::write(&file, "").unwrap();
        let error = load(&file.join("data"), NOW).unwrap_err().to_string();
        assert!(error.contains("file/data cannot be made"), "{error}");
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn two_processes_cannot_share_a_data_directory() {
        let folder = scratch_folder("shared");
        let first = load(&folder, NOW).unwrap();
        let error = load(&folder, NOW).unwrap_err();
        assert!(matches!(&error, IdentityError::InUse { path } if *path == folder), "{error}");
        let _copy_of_a_child = first._lock.as_ref().unwrap().0.try_clone().unwrap();
        drop(first);
        assert_eq!(load(&folder, NOW).unwrap().boot_id.number(), NOW + 1, "the refused process used up a boot id");
        fs::remove_dir_all(folder).unwrap();
    }

    const HOLDER: &str = "STARLING_TEST_LOCK_HOLDER";

    /// Helper process of [`the_lock_of_a_killed_process_is_free`]: holds the lock until it is killed.
    #[test]
    fn hold_lock_as_child_process() {
        let Some(folder) = std::env::var_os(HOLDER) else { return };
        let folder = PathBuf::from(folder);
        let _identity = load(&folder, NOW).unwrap();
        // Standard error, since the test harness captures standard output.
        std::io::stderr().write_all(b"locked").unwrap();
        // Ends this process when the pipe closes, in case the parent process dies first.
        let _ = std::io::stdin().read(&mut [0]);
    }

    #[test]
    fn the_lock_of_a_killed_process_is_free() {
        let folder = scratch_folder("killed");
        let mut holder = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "identity::tests::hold_lock_as_child_process"])
            .env(HOLDER, &folder)
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap();

        let mut output = [0; 6];
        holder.stderr.take().unwrap().read_exact(&mut output).unwrap();
        assert_eq!(&output, b"locked");
        assert!(matches!(load(&folder, NOW), Err(IdentityError::InUse { .. })));

        holder.kill().unwrap();
        holder.wait().unwrap();
        assert_eq!(load(&folder, NOW).unwrap().boot_id.number(), NOW + 1);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn saved_members_are_limited() {
        let folder = scratch_folder("members");
        assert_eq!(SavedMembers::load(&folder).unwrap(), SavedMembers::default());
        let member = |number: usize| SavedMember {
            node_id: NodeId::try_from(format!("ND_{number}")).unwrap(),
            address: SocketAddr::from(([10, 0, 1, (number % 250) as u8], 7946)),
        };
        let many = SavedMembers { members: (0..MEMBERS_SAVED_MAX + 9).map(member).collect() };
        many.save(&folder).unwrap();
        assert_eq!(SavedMembers::load(&folder).unwrap().members, many.members[..MEMBERS_SAVED_MAX]);

        let fewer = SavedMembers { members: vec![member(3)] };
        fewer.save(&folder).unwrap();
        assert_eq!(SavedMembers::load(&folder).unwrap(), fewer);
        fs::remove_dir_all(folder).unwrap();
    }
}
