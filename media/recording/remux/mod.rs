//! Converts a log into one media file per track and a manifest. The first pass over the log determines the clocks, the second one writes
//! the frames.
//!
//! The conversion can be repeated at any time with the same result.

mod growing;
mod join;
pub(crate) mod scan;
pub(crate) mod track_writer;

pub use growing::GrowingRemux;
pub use join::join_pieces;

use crate::codec::Codec;
use crate::log::{Content, Item, SEGMENT_BYTES_MAX, SegmentFile, SegmentReader, segment_files};
use crate::manifest::{Manifest, Span};
use crate::matroska::Patch;
use crate::rtp::RtpPacket;
use scan::{LogScan, Pauses, ScanResult, TrackKey};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use track_writer::{FinishedTrack, TrackWriter};

/// Subfolder of a recording's folder with the segments of the log.
pub const SEGMENTS_FOLDER: &str = "raw";
/// Subfolder of a recording's folder with one media file per track.
pub const TRACKS_FOLDER: &str = "tracks";
/// File name of the manifest in a recording's folder.
pub const MANIFEST_FILE: &str = "manifest.json";

/// Bytes of a track that are buffered before they are appended to its file. A file is open only during the append, because there may be
/// thousands of tracks.
const APPEND_BYTES: usize = 256 * 1024;
/// Most bytes of a segment that are read. The writer ends segments at half of this size.
const READ_BYTES_MAX: u64 = 2 * SEGMENT_BYTES_MAX as u64;

/// Reason why a log cannot be converted.
#[derive(Debug, thiserror::Error)]
pub enum RemuxError {
    /// A file operation failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The folder has no readable segment.
    #[error("{}: folder has no readable log segment", .0.display())]
    NoSegments(PathBuf),
    /// The pieces of a track do not fit into one file.
    #[error(
        "the track changed its codec from {0:?} to {1:?}, and one file cannot have both; a track composite egress can"
    )]
    CodecChanged(Codec, Codec),
}

/// Converts the log in a recording's folder; writes the tracks and the manifest into the same folder.
///
/// # Errors
/// When a file cannot be read or written, or no segment is readable. Damaged segments are no error: the manifest lists the gaps.
pub fn remux(folder: &Path) -> Result<Manifest, RemuxError> {
    remux_tracks(folder, |_| true)
}

/// Like [`remux`], without the video tracks.
///
/// # Errors
/// As for [`remux`].
pub fn remux_audio(folder: &Path) -> Result<Manifest, RemuxError> {
    remux_tracks(folder, |codec| !codec.is_video())
}

fn remux_tracks(folder: &Path, is_wanted: fn(Codec) -> bool) -> Result<Manifest, RemuxError> {
    let (segments, mut scan) = scan_log(folder)?;
    scan.tracks.retain(|_, (track, _)| is_wanted(track.codec));

    let manifest = write_segments(folder, scan, &segments, &mut BTreeMap::new())?;
    write_atomically(&folder.join(MANIFEST_FILE), &manifest.to_json())?;
    Ok(manifest)
}

/// The second pass: adds segments to the files of `outputs`, which gets the new tracks of `scan`. Completes the files and the manifest.
fn write_segments(
    folder: &Path,
    scan: ScanResult,
    segments: &[SegmentFile],
    outputs: &mut BTreeMap<TrackKey, TrackOutput>,
) -> Result<Manifest, RemuxError> {
    let ScanResult { mut manifest, tracks, tile_layers, pauses } = scan;
    let tracks_folder = folder.join(TRACKS_FOLDER);
    std::fs::create_dir_all(&tracks_folder).map_err(at(&tracks_folder))?;
    for (key, (track, clock)) in tracks {
        if let Some(output) = outputs.get_mut(&key) {
            output.writer.set_clock(clock);
            output.track = track;
        } else {
            outputs.insert(key, TrackOutput::new(folder, TrackWriter::new(track.codec, clock), track));
        }
    }

    for segment in segments {
        write_tracks(&read(segment)?, manifest.started_unix_us, &pauses, outputs)?;
    }

    for (key, output) in outputs {
        // Silence after the last sound would only add to the work of mixing.
        let span = output.track.span;
        let ended_us = if output.track.codec.is_video() { span.to_us } else { span.from_us };
        let finished = output.finish(ended_us)?;
        if tile_layers.contains(key) {
            manifest.tile_layers.extend(finished);
        } else {
            let wait = Span { to_us: finished.as_ref().map_or(span.to_us, |track| track.span.from_us), ..span };
            if is_shown_for_long(&output.track, wait) {
                manifest.blank_tracks.insert(output.track.sid.clone());
                manifest.picture_waits.push((output.track.sid.clone(), wait));
            }
            manifest.tracks.extend(finished);
        }
    }
    for track in &manifest.tracks {
        manifest.blank_tracks.remove(&track.sid);
    }

    manifest.tracks.sort_by_key(|track| (track.span.from_us, track.epoch, track.number));
    Ok(manifest)
}

/// Whether a video was not muted within `span` for longer than its first key frame can take.
fn is_shown_for_long(track: &crate::manifest::Track, span: Span) -> bool {
    const KEY_FRAME_US_MAX: i64 = 3_000_000;

    let muted_us: i64 = track.muted.iter().map(|muted| (muted.to_us.min(span.to_us) - muted.from_us).max(0)).sum();
    track.codec.is_video() && span.to_us - span.from_us - muted_us > KEY_FRAME_US_MAX
}

/// The first pass.
fn scan_log(folder: &Path) -> Result<(Vec<SegmentFile>, ScanResult), RemuxError> {
    let raw = folder.join(SEGMENTS_FOLDER);
    let segments = segment_files(&raw).map_err(at(&raw))?;
    let mut scan = LogScan::default();
    for segment in &segments {
        scan_segment(&mut scan, segment)?;
    }

    let scan = scan.finish().ok_or(RemuxError::NoSegments(raw))?;
    Ok((segments, scan))
}

/// Adds a segment to the first pass, and returns its length.
fn scan_segment(scan: &mut LogScan, segment: &SegmentFile) -> Result<u64, RemuxError> {
    let bytes = read(segment)?;
    let length = bytes.len() as u64;
    let Ok(reader) = SegmentReader::new(&bytes) else { return Ok(length) };

    scan.segment(reader.header(), length);
    for item in reader {
        match item {
            Item::Record(record) => scan.record(&record),
            Item::Damaged(range) => scan.damaged(range.start, range.end),
        }
    }
    Ok(length)
}

/// A track and its media file.
#[derive(Debug)]
struct TrackOutput {
    writer: TrackWriter,
    track: crate::manifest::Track,
    path: PathBuf,
    buffered: Vec<u8>,
    /// Length of the file without the end that [`Self::finish`] has added.
    appended: u64,
}

impl TrackOutput {
    fn new(folder: &Path, writer: TrackWriter, track: crate::manifest::Track) -> Self {
        let path = folder.join(TRACKS_FOLDER).join(track.file_name());
        Self { writer, track, path, buffered: Vec::new(), appended: 0 }
    }

    fn append(&mut self, bytes_min: usize) -> Result<(), RemuxError> {
        self.buffered.append(&mut self.writer.take());
        if self.buffered.len() >= bytes_min.max(1) {
            write_end(&self.path, self.appended, &self.buffered, &[]).map_err(at(&self.path))?;
            self.appended += self.buffered.len() as u64;
            self.buffered.clear();
        }
        Ok(())
    }

    /// Completes the file and returns the track's manifest entry; `None`, and no file, when no frame of the track is decodable. More
    /// packets may follow, which replace the end of the file.
    fn finish(&mut self, ended_us: i64) -> Result<Option<crate::manifest::Track>, RemuxError> {
        self.append(0)?;
        let Some(finished) = self.writer.clone().finish(ended_us) else { return Ok(None) };
        write_end(&self.path, self.appended, &finished.rest, &finished.patches).map_err(at(&self.path))?;
        let FinishedTrack { span, lost_packets, rotations, still_from_us, frames, .. } = finished;
        Ok(Some(crate::manifest::Track { span, lost_packets, rotations, still_from_us, frames, ..self.track.clone() }))
    }
}

fn write_tracks(
    bytes: &[u8],
    started_unix_us: u64,
    pauses: &Pauses,
    outputs: &mut BTreeMap<TrackKey, TrackOutput>,
) -> Result<(), RemuxError> {
    let Ok(reader) = SegmentReader::new(bytes) else { return Ok(()) };
    let header = *reader.header();
    let start_us = pauses.segment_us(&header, started_unix_us);
    for item in reader {
        let Item::Record(record) = item else { continue };
        let Content::Rtp(packet) = record.content else { continue };
        let Some(output) = outputs.get_mut(&(header.name.epoch, record.track)) else { continue };
        if let Ok(packet) = RtpPacket::parse(packet) {
            output.writer.packet(&packet, start_us + record.elapsed.as_micros() as i64);
            output.append(APPEND_BYTES)?;
        }
    }

    Ok(())
}

fn read(segment: &SegmentFile) -> Result<Vec<u8>, RemuxError> {
    let mut bytes = Vec::new();
    let file = File::open(&segment.path);
    file.and_then(|file| file.take(READ_BYTES_MAX).read_to_end(&mut bytes)).map_err(at(&segment.path))?;
    Ok(bytes)
}

/// Replaces the bytes of a file from the offset `from` on with `rest`.
fn write_end(path: &Path, from: u64, rest: &[u8], patches: &[Patch]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
    file.set_len(from)?;
    file.seek(SeekFrom::End(0))?;
    file.write_all(rest)?;
    for patch in patches {
        file.seek(SeekFrom::Start(patch.at))?;
        file.write_all(&patch.bytes)?;
    }
    Ok(())
}

/// Writes a file atomically.
fn write_atomically(path: &Path, bytes: &[u8]) -> Result<(), RemuxError> {
    let part = path.with_extension("part");
    std::fs::write(&part, bytes).and_then(|()| std::fs::rename(&part, path)).map_err(at(path))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> RemuxError + '_ {
    |source| RemuxError::Io { path: path.to_owned(), source }
}
