//! The places of a recording's files: this node's disk, the store that all nodes share, and at the end the catalog of objects.

pub(crate) mod archive;
pub(crate) mod disk;
pub(crate) mod shared;
pub(crate) mod synced_files;
