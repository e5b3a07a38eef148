//! Converts the log of a running recording, each segment once.
//!
//! The clocks of a segment's frames are based on the log up to the next segment. So times can differ by some milliseconds from those
//! of [`super::remux`], which has the whole log.

use super::scan::{LogScan, TrackKey};
use super::{RemuxError, SEGMENTS_FOLDER, TrackOutput, at, scan_segment, write_segments};
use crate::log::{SegmentFile, SegmentName, segment_files};
use crate::manifest::Manifest;
use std::collections::BTreeMap;
use std::path::Path;

/// The conversion of a log that grows.
#[derive(Debug, Default)]
pub struct GrowingRemux {
    scan: LogScan,
    /// The segments of the first pass, with their lengths. The second pass has all but the last.
    scanned: Vec<(SegmentName, u64)>,
    outputs: BTreeMap<TrackKey, TrackOutput>,
}

impl GrowingRemux {
    /// Adds the new segments in a recording's folder to its track files, which nothing may read meanwhile. Returns the manifest and the
    /// time up to which the files are complete; `None` if there is nothing new. Begins again if an earlier part of the log has changed.
    ///
    /// # Errors
    /// When a file cannot be read or written. The next call begins again.
    pub fn advance(&mut self, folder: &Path) -> Result<Option<(Manifest, i64)>, RemuxError> {
        self.add_segments(folder).inspect_err(|_| *self = Self::default())
    }

    fn add_segments(&mut self, folder: &Path) -> Result<Option<(Manifest, i64)>, RemuxError> {
        let raw = folder.join(SEGMENTS_FOLDER);
        let mut segments = segment_files(&raw).map_err(at(&raw))?;
        // The recorder may still write the last one.
        segments.pop();

        if !self.is_continued_by(&segments) {
            *self = Self::default();
        }
        let known = self.scanned.len();
        if segments.len() == known {
            return Ok(None);
        }

        for segment in &segments[known..] {
            self.scanned.push((segment.name, scan_segment(&mut self.scan, segment)?));
        }
        let Some(scan) = self.scan.clone().finish() else { return Ok(None) };

        let unwritten = &segments[known.saturating_sub(1)..segments.len() - 1];
        let manifest = write_segments(folder, scan, unwritten, &mut self.outputs)?;
        let complete_until_us = manifest.segments.last().map_or(0, |last| last.from_us);
        Ok(Some((manifest, complete_until_us)))
    }

    fn is_continued_by(&self, segments: &[SegmentFile]) -> bool {
        let is_same = |((name, length), file): (&(SegmentName, u64), &SegmentFile)| {
            *name == file.name && file.path.metadata().is_ok_and(|metadata| metadata.len() == *length)
        };
        self.scanned.len() <= segments.len() && self.scanned.iter().zip(segments).all(is_same)
    }
}
