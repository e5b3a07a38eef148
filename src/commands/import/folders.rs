//! Finds the recordings below a folder. BigBlueButton has one folder for each format of a recording: `published/FORMAT/ID`, or the same
//! below `unpublished` or `deleted`.

use crate::commands::error::AnyError;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

pub(super) const METADATA: &str = "metadata.xml";
/// Levels from `/var/bigbluebutton` to a recording. Unfinished ones are further down.
const DEPTH_MAX: usize = 3;
/// The names of the folders of formats.
const FORMATS: [&str; 7] = ["presentation", "video", "screenshare", "podcast", "notes", "slides", "capture"];

/// The folders of one recording.
#[derive(Debug, Default)]
pub(super) struct Folders(Vec<PathBuf>);

impl Folders {
    /// The folder of a format.
    pub(super) fn get(&self, format: &str) -> Option<&Path> {
        self.all().find(|folder| format_of(folder) == format)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Path> {
        self.0.iter().map(PathBuf::as_path)
    }

    /// The first of these files that exists, each given by its format and its path.
    pub(super) fn file(&self, candidates: &[(&str, &str)]) -> Option<PathBuf> {
        candidates.iter().filter_map(|(format, name)| Some(self.get(format)?.join(name))).find(|path| path.is_file())
    }
}

/// The format of a recording's folder. That of a copy which lacks the level of formats follows from its files.
pub(super) fn format_of(folder: &Path) -> &str {
    match name_above(folder, 1) {
        name if FORMATS.contains(&name) => name,
        _ if folder.join("shapes.svg").is_file() => "presentation",
        _ if folder.join("video-0.m4v").is_file() => "video",
        name => name,
    }
}

/// The name of the folder that is some levels above this one.
pub(super) fn name_above(folder: &Path, levels: usize) -> &str {
    folder.ancestors().nth(levels).and_then(Path::file_name).and_then(|name| name.to_str()).unwrap_or_default()
}

/// The recordings by the name of their folders.
pub(super) fn find(root: &Path) -> Result<BTreeMap<String, Folders>, AnyError> {
    let mut found = BTreeMap::<String, Folders>::new();
    let mut waiting = vec![(root.canonicalize().map_err(|error| at(root, &error))?, 0)];
    while let Some((folder, depth)) = waiting.pop() {
        // A recording that has lost its metadata has to be reported.
        let is_in_place = FORMATS.contains(&name_above(&folder, 1)) && name_above(&folder, 2).ends_with("published");
        if is_in_place || folder.join(METADATA).is_file() {
            let id = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
            found.entry(id).or_default().0.push(folder);
        } else if depth < DEPTH_MAX {
            let children = subfolders(&folder).map_err(|error| at(&folder, &error))?;
            waiting.extend(children.into_iter().map(|child| (child, depth + 1)));
        }
    }

    if found.is_empty() {
        let layout = "such as published/presentation/ID/metadata.xml";
        return Err(format!("{} has no recordings of BigBlueButton, {layout}", root.display()).into());
    }
    Ok(found)
}

fn subfolders(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut folders = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() && !matches!(name_above(&path, 0), "deleted" | "recording" | "captions" | "lost+found") {
            folders.push(path);
        }
    }
    folders.sort();
    Ok(folders)
}

/// An error with the path of its file.
pub(super) fn at(path: &Path, error: &dyn std::fmt::Display) -> String {
    format!("{}: {error}", path.display())
}
