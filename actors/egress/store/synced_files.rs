//! File operations whose results survive a power loss.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Replaces a file atomically. Only its owner can read it: a recording's request may have the credentials of a bucket.
pub(crate) fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    create_folder(parent(path))?;
    let part = path.with_extension("part");
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&part)?;
    file.write_all(bytes)?;
    file.sync_data()?;
    std::fs::rename(part, path)?;
    File::open(parent(path))?.sync_all()
}

/// Creates a folder and those above it.
pub(crate) fn create_folder(folder: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = folder.ancestors().take_while(|it| it.file_name().is_some() && !it.exists()).collect();
    std::fs::create_dir_all(folder)?;
    missing.into_iter().try_for_each(sync_with_name)
}

/// Syncs a new file or folder, and its entry in the folder above.
pub(crate) fn sync_with_name(path: &Path) -> io::Result<()> {
    [path, parent(path)].into_iter().try_for_each(|path| File::open(path)?.sync_all())
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
