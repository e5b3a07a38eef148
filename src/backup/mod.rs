//! Backups: one tar archive with all tables and objects of a cluster. `docs/design/formats.md` lists its files.

pub mod archive;
pub(crate) mod export;
pub(crate) mod import;
