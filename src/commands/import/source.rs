//! Chooses the format from which a recording's video comes, and names the parts that it lacks.

use super::folders::{Folders, format_of};
use super::timeline::{Timeline, file_in};
use super::video::{Media, Presentation, WorkFolder};
use crate::commands::error::AnyError;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Formats that are one file with the whole picture.
const VIDEOS: [(&str, &str); 5] = [
    ("video", "video-0.m4v"),
    ("video", "video-0.mp4"),
    ("video", "video-0.webm"),
    ("screenshare", "screenshare-0.m4v"),
    ("screenshare", "screenshare-0.webm"),
];
/// The file of a presentation that has its sound.
const CAMERAS: [(&str, &str); 4] = [
    ("presentation", "video/webcams.mp4"),
    ("presentation", "video/webcams.webm"),
    ("presentation", "audio/audio.webm"),
    ("presentation", "audio/audio.ogg"),
];
const SCREENS: [(&str, &str); 2] =
    [("presentation", "deskshare/deskshare.mp4"), ("presentation", "deskshare/deskshare.webm")];
/// Files of a presentation that the player has no place for. Without content, each has only a few bytes.
const SIDE_FILES: [(&str, &str); 3] =
    [("polls.json", "polls"), ("notes.html", "shared notes"), ("external_videos.json", "links to external videos")];
const EMPTY_FILE_BYTES_MAX: u64 = 4;

pub(super) enum Source {
    /// A file that is taken as it is.
    Whole(Media),
    Presentation(Presentation),
}

impl Source {
    /// `duration_ms` is the length in the metadata.
    pub(super) fn choose(
        folders: &Folders,
        duration_ms: Option<u64>,
        left_out: &mut Vec<String>,
    ) -> Result<Self, AnyError> {
        let presentation = folders.get("presentation");
        let whole = match (folders.file(&VIDEOS), presentation) {
            // A presentation replaces a damaged video.
            (Some(video), Some(_)) => {
                Media::probe(video, duration_ms).ok().filter(|it| it.missing_end(it.duration_ms).is_none())
            }
            (Some(video), None) => Some(Media::probe(video, duration_ms)?),
            (None, Some(_)) => None,
            (None, None) => {
                folders.file(&[("podcast", "audio.ogg")]).map(|it| Media::probe(it, duration_ms)).transpose()?
            }
        };

        let formats: BTreeSet<&str> = folders.all().map(format_of).collect();
        let source = match (whole, presentation) {
            (Some(media), _) => {
                left_out.extend(media.missing_end(media.duration_ms));
                Self::Whole(media)
            }
            (None, Some(folder)) => Self::Presentation(read_presentation(folders, folder, duration_ms, left_out)?),
            (None, None) => {
                return Err(format!("it has no video or sound, only {}", Vec::from_iter(formats).join(", ")).into());
            }
        };

        for (name, content) in SIDE_FILES {
            let size = folders.file(&[("presentation", name)]).and_then(|file| file.metadata().ok());
            left_out.extend(size.is_some_and(|it| it.len() > EMPTY_FILE_BYTES_MAX).then(|| content.to_owned()));
        }
        let others = formats.iter().filter(|it| !matches!(**it, "presentation" | "video" | "screenshare" | "podcast"));
        left_out.extend(others.map(|format| format!("the format {format}")));
        Ok(source)
    }

    /// The file to import. That of a presentation is made now.
    pub(super) fn video(&self, work: &WorkFolder, left_out: &mut Vec<String>) -> Result<PathBuf, AnyError> {
        match self {
            Self::Whole(media) => Ok(media.path.clone()),
            Self::Presentation(presentation) => presentation.render(work, left_out),
        }
    }

    pub(super) fn duration_ms(&self) -> u64 {
        match self {
            Self::Whole(media) => media.duration_ms,
            Self::Presentation(presentation) => presentation.duration_ms,
        }
    }

    pub(super) fn has_picture(&self) -> bool {
        !matches!(self, Self::Whole(Media { has_picture: false, .. }))
    }

    pub(super) fn extension(&self) -> &'static str {
        let Self::Whole(media) = self else { return "mp4" };
        ["webm", "ogg"].into_iter().find(|it| media.path.extension().is_some_and(|own| own == *it)).unwrap_or("mp4")
    }
}

fn read_presentation(
    folders: &Folders,
    folder: &Path,
    duration_ms: Option<u64>,
    left_out: &mut Vec<String>,
) -> Result<Presentation, AnyError> {
    let cameras =
        folders.file(&CAMERAS).ok_or("its presentation lacks video/webcams.webm or .mp4, which has the sound")?;
    let cameras = Media::probe(cameras, duration_ms)?;
    left_out.extend(cameras.missing_end(cameras.duration_ms));
    let timeline = Timeline::read(folder)?;
    if timeline.has_drawings || has_tldraw_shapes(folder) {
        left_out.push("drawings on slides".into());
    }

    let screen = match folders.file(&SCREENS) {
        Some(file) if !timeline.screens.is_empty() => Some(Media::probe(file, duration_ms)?),
        _ => None,
    };
    let shared_until_ms = timeline.screens.iter().map(|time| time.end).max().unwrap_or_default();
    left_out.extend(screen.as_ref().and_then(|it| it.missing_end(shared_until_ms.min(it.duration_ms))));
    if screen.is_none() && !timeline.screens.is_empty() {
        left_out.push("the shared screen, whose file is missing".into());
    }

    let mut missing = BTreeSet::new();
    let mut slides = Vec::new();
    for (from_ms, path) in timeline.slides {
        let file = path.as_ref().and_then(|path| file_in(folder, path));
        if file.is_none() {
            missing.extend(path);
        }
        slides.push((from_ms, file));
    }
    if !missing.is_empty() {
        left_out.push(format!("slides whose files are missing: {}", missing.len()));
    }

    let duration_ms = cameras.duration_ms.max(duration_ms.unwrap_or_default());
    Ok(Presentation { cameras, screen, screen_times: timeline.screens, slides, duration_ms })
}

/// From version 2.6 on, annotations are in `tldraw.json`, each with this field.
fn has_tldraw_shapes(folder: &Path) -> bool {
    let mut start = Vec::new();
    let file = std::fs::File::open(folder.join("tldraw.json"));
    file.and_then(|file| file.take(1 << 20).read_to_end(&mut start)).is_ok()
        && String::from_utf8_lossy(&start).contains("\"shape_data\"")
}
