//! The file of a data directory that shows whose data these are, and how old they are.

use crate::identity::{FILE_VERSION, IdentityError, check_version, read, write};
use serde::{Deserialize, Serialize};
use std::path::Path;

const FILE: &str = "cluster.json";

/// A time in which the whole cluster was off, milliseconds since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// Its start.
    pub since_ms: i64,
    /// Its end.
    pub until_ms: i64,
}

/// The content of that file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderRecord {
    version: u32,
    /// A random number, by which a node without a cluster key finds that a bucket is its own.
    pub id: String,
    /// The marks of the cluster; none without a cluster key.
    pub owners: Vec<String>,
    /// When a node last served with this directory, to the hour; milliseconds since the epoch.
    pub served_ms: Option<i64>,
    /// The last pause that was longer than deletions are kept.
    pub pause: Option<Pause>,
}

impl FolderRecord {
    /// The record of a directory, or a new one.
    ///
    /// # Errors
    /// [`IdentityError`], which names the file.
    pub fn load(data_dir: &Path) -> Result<Self, IdentityError> {
        let path = data_dir.join(FILE);
        if let Some(record) = read::<Self>(&path)? {
            return check_version(record.version, &path).map(|()| record);
        }

        let id = format!("{:016x}", rand::random::<u64>());
        Ok(Self { version: FILE_VERSION, id, owners: Vec::new(), served_ms: None, pause: None })
    }

    /// Replaces the file.
    ///
    /// # Errors
    /// [`IdentityError`], which names the file.
    pub fn save(&self, data_dir: &Path) -> Result<(), IdentityError> {
        write(&data_dir.join(FILE), self)
    }
}
