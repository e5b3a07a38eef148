//! The times at which a presentation shows each slide and the shared screen.

use super::xml;
use crate::commands::error::AnyError;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

/// Changes of the slide in one recording.
const SLIDES_MAX: usize = 20_000;
/// Times at which a screen is shared. Each is a term in an argument of ffmpeg.
const SCREENS_MAX: usize = 500;

/// Times are milliseconds in the recording.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Timeline {
    /// Each change of the picture in their order, with the slide's path in the recording's folder; `None` is an empty background.
    pub(super) slides: Vec<(u64, Option<PathBuf>)>,
    pub(super) screens: Vec<Range<u64>>,
    /// Whether `shapes.svg` has annotations.
    pub(super) has_drawings: bool,
}

impl Timeline {
    pub(super) fn read(folder: &Path) -> Result<Self, AnyError> {
        let mut timeline = Self::default();
        let mut shown = Vec::new();
        xml::read(&folder.join("shapes.svg"), |element| match element.name() {
            // Old versions list all times of one slide in one element.
            "image" if shown.len() <= SLIDES_MAX => {
                let [starts, ends] = ["in", "out"].map(|name| element.attribute(name).split_whitespace());
                let times = starts.zip(ends).filter_map(|(start, end)| span(start, end));
                shown.extend(times.map(|time| (time, element.attribute("href").to_owned())));
            }
            "g" => timeline.has_drawings |= element.attribute("class") == "shape",
            _ => {}
        })?;
        if shown.len() > SLIDES_MAX {
            return Err(format!("shapes.svg has more than {SLIDES_MAX} changes of slides").into());
        }

        shown.sort_by_key(|(time, _)| time.start);
        timeline.add_slides(shown);

        let events = folder.join("deskshare.xml");
        if events.is_file() {
            timeline.screens.clear();
            xml::read(&events, |event| {
                let time = span(event.attribute("start_timestamp"), event.attribute("stop_timestamp"));
                timeline.screens.extend(time);
            })?;
        }
        if timeline.screens.len() > SCREENS_MAX {
            return Err(format!("a screen was shared more than {SCREENS_MAX} times").into());
        }

        Ok(timeline)
    }

    fn add_slides(&mut self, shown: Vec<(Range<u64>, String)>) {
        let mut end = 0;
        for (time, href) in shown {
            if time.start > end {
                self.slides.push((end, None));
            }
            end = time.end;

            // Two pictures of the old player stand for a shared screen and for no slide.
            let name = href.rsplit('/').next().unwrap_or_default();
            self.screens.extend((name == "deskshare.png").then(|| time.clone()));
            let is_slide = !matches!(name, "deskshare.png" | "logo.png" | "");
            self.slides.push((time.start, is_slide.then(|| PathBuf::from(href))));
        }
    }
}

/// The file with a path that a recording names, unless it is missing or outside of the recording's folder.
pub(super) fn file_in(folder: &Path, path: &Path) -> Option<PathBuf> {
    let is_inside = path.components().all(|part| matches!(part, Component::Normal(_)));
    Some(folder.join(path)).filter(|file| is_inside && file.is_file())
}

fn span(start: &str, end: &str) -> Option<Range<u64>> {
    Some(milliseconds(start)?..milliseconds(end)?).filter(|span| !span.is_empty())
}

/// Reads seconds with a fraction.
pub(super) fn milliseconds(seconds: &str) -> Option<u64> {
    let time = std::time::Duration::try_from_secs_f64(seconds.trim().parse().ok()?).ok()?;
    u64::try_from((time.as_micros() + 500) / 1_000).ok()
}
