//! Composes the tracks of a recording into one video: encodes its scenes and the pieces of its sound, and joins them.
//!
//! Finished parts are kept until the composition is complete. They may come from an interrupted composition, from another node, or from
//! the time when the recording still ran ([`compose_parts`]).

mod audio_input;
mod chapters;
mod composition;
mod container;
mod error;
mod ffmpeg_process;
mod ffmpeg_task;
mod join;
mod name_cards;
mod parallel;
mod part_encoder;
mod parts;
mod picture;
mod scene;
mod scene_task;
mod sound;
mod text;
mod tile_source;
mod webvtt;

pub use crate::layout::{Canvas, Layout, LayoutError, TileRect, tile_rects};
pub use composition::{AudioMixing, AudioSource, Channel, Composition, Encoding, FileType, OUTPUTS_FOLDER};
pub use container::{Container, copy_track};
pub use error::ComposeError;
pub use ffmpeg_process::FfmpegError;
pub use name_cards::{name_area, name_card};
pub use parallel::{Resources, ThisMachine};
pub use part_encoder::parts_folder;
pub use parts::is_part_name;
pub use scene::{Scene, Tile, scenes};
pub use webvtt::speaker_subtitles;

use crate::manifest::{Manifest, Span};
use join::join;
use parallel::encode_parts;
use part_encoder::PartEncoder;
use parts::{ARRIVAL_US_MAX, parts};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Share of the work for joining the parts.
const JOIN_SHARE: f64 = 0.01;

/// Progress of a composition after one more part.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Progress {
    /// The interval of the recording that the finished part has.
    pub span: Span,
    /// Completed share of the work, from 0 to 1.
    pub share: f64,
    /// Time for which the part had a core; `None` if it was encoded earlier or elsewhere.
    pub took: Option<Duration>,
}

/// The parts that [`compose_parts`] encodes.
#[derive(Clone, Copy, Debug)]
pub enum PartSelection<'a> {
    /// The parts of a running recording that later packets cannot change.
    Settled {
        /// Time up to which the track files are complete.
        until_us: i64,
        /// Names of parts that other nodes have.
        except: &'a BTreeSet<String>,
    },
    /// The parts with these names, in this order.
    Named(&'a [String]),
}

/// A finished composition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Composed {
    /// Path of the video.
    pub path: PathBuf,
    /// Sids of tracks that ffmpeg cannot decode, at least in part. The video lacks them where decoding fails.
    pub undecodable_tracks: BTreeSet<String>,
    /// Whether the video lacks the requested names, because ffmpeg was built without libass.
    pub lacks_names: bool,
}

/// Composes a recording after [`crate::remux::remux`] and returns the path of the video. Writes poster, preview and subtitles beside it.
///
/// # Errors
/// When there is nothing to compose, a file cannot be written, or ffmpeg is missing or fails. The next call reuses finished parts.
pub fn compose(
    folder: &Path,
    manifest: &Manifest,
    composition: &Composition,
    resources: &dyn Resources,
    mut progress: impl FnMut(Progress),
) -> Result<Composed, ComposeError> {
    let encoder = PartEncoder::new(folder, manifest, composition)?;
    let parts = parts(manifest, &encoder.composition, &encoder.version);
    if parts.is_empty() {
        return Err(ComposeError::NoTracks);
    }

    let mut share = 0.0;
    let files = encode_parts(&encoder, &parts, resources, |part, took| {
        share += part.share * (1.0 - JOIN_SHARE);
        progress(Progress { span: part.span, share, took });
    })?;

    let mut path = Err(ComposeError::Cancelled);
    if files.len() == parts.len() {
        resources.with_core(&mut || path = join(&encoder, &parts, &files));
    }

    Ok(Composed {
        path: path?,
        undecodable_tracks: files.into_values().flat_map(|file| file.undecodable_tracks).collect(),
        lacks_names: composition.has_names && composition.layout != Layout::AudioOnly && !encoder.composition.has_names,
    })
}

/// Encodes some parts into the [`parts_folder`], for a later [`compose`] on any node. Returns whether the selection is finished.
///
/// # Errors
/// When a file cannot be written, or ffmpeg is missing or fails.
pub fn compose_parts(
    folder: &Path,
    manifest: &Manifest,
    composition: &Composition,
    selection: PartSelection<'_>,
    resources: &dyn Resources,
    mut progress: impl FnMut(Progress),
) -> Result<bool, ComposeError> {
    let encoder = PartEncoder::new(folder, manifest, composition)?;
    let mut parts = parts(manifest, &encoder.composition, &encoder.version);
    match selection {
        PartSelection::Settled { until_us, except } => {
            parts.retain(|part| part.span.to_us + ARRIVAL_US_MAX <= until_us && !except.contains(&part.name));
            parts.retain(|part| !encoder.has_reduced(part));
        }
        PartSelection::Named(names) => {
            parts.retain(|part| names.contains(&part.name) && !encoder.has_reduced(part));
            parts.sort_by_key(|part| names.iter().position(|name| *name == part.name));
        }
    }

    let mut share = 0.0;
    let files = encode_parts(&encoder, &parts, resources, |part, took| {
        share += part.share;
        progress(Progress { span: part.span, share, took });
    })?;
    Ok(files.len() == parts.len())
}

/// The time up to which all parts of a running recording are settled, if its track files are complete up to `until_us`.
#[must_use]
pub const fn settled_us(until_us: i64) -> i64 {
    const PART_US: i64 = scene::PART_S * 1_000_000;
    // A piece of the sound ends a little after its scenes.
    (until_us - ARRIVAL_US_MAX - 1_000_000) / PART_US * PART_US
}

#[cfg(test)]
mod tests;
