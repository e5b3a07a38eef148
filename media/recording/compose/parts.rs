//! Divides a composition into parts that can be encoded in any order and on any node: scenes, and pieces of the sound.
//!
//! The name of a part has a hash of everything that its content depends on. So a part that was encoded earlier, elsewhere or from a
//! shorter log is reused, unless the log has changed around it. Exact times are left out, because a longer log moves them by milliseconds.

use super::audio_input::{AudioInput, audio_inputs};
use super::composition::Composition;
use super::ffmpeg_process::FfmpegVersion;
use super::scene::{Scene, scenes};
use super::sound::{SoundPiece, piece_format, sound_pieces};
use super::tile_source::tile_source;
use crate::manifest::{Manifest, Span};
use std::fmt::Write as _;

/// Longest time from the capture of a frame to the arrival of its last packet, or to an event that changes its scene.
pub(super) const ARRIVAL_US_MAX: i64 = 4_000_000;
/// The work for a second of sound, relative to a second of video.
const SOUND_WORK: f64 = 0.05;

/// A part of a composition.
#[derive(Clone, Debug)]
pub(super) struct Part {
    /// File name.
    pub(super) name: String,
    pub(super) content: Content,
    pub(super) span: Span,
    /// Share of the work for all parts, from 0 to 1.
    pub(super) share: f64,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Scene(Scene),
    /// A piece with the inputs that are audible in it.
    Sound(SoundPiece, Vec<AudioInput>),
}

/// The parts of a composition, ordered by their start.
pub(super) fn parts(manifest: &Manifest, composition: &Composition, version: &FfmpegVersion) -> Vec<Part> {
    let settings = format!("{} {version:?} {composition:?} {}", env!("CARGO_PKG_VERSION"), manifest.started_unix_us);
    let scenes = scenes(manifest, composition).into_iter();
    let mut parts: Vec<Part> = scenes.map(|scene| scene_part(manifest, scene, &settings)).collect();

    let inputs = audio_inputs(manifest, &composition.audio_mixing);
    if !inputs.is_empty() {
        let format = piece_format(composition.file_type);
        let pieces = sound_pieces(composition, manifest.duration_us).into_iter();
        parts.extend(pieces.map(|piece| sound_part(manifest, piece, &inputs, format, &settings)));
    }

    let total: f64 = parts.iter().map(|part| part.share).sum();
    parts.iter_mut().for_each(|part| part.share /= total);
    parts.sort_by_key(|part| part.span.from_us);
    parts
}

fn scene_part(manifest: &Manifest, scene: Scene, settings: &str) -> Part {
    let span = scene.span();
    let mut inputs = settings.to_owned();
    let mut decoded_from_us = span.from_us;
    for tile in &scene.tiles {
        let person = tile.participant.map(|index| &manifest.participants[index]);
        let names = person.map(|person| (&person.identity, &person.name));
        let source = tile_source(manifest, tile, span);
        let file = source.map(|track| (track.epoch, track.number));
        let _ = write!(inputs, "{:?}", (names, file, tile.rect, tile.rotation));

        let key_frame_us = source.and_then(|track| track.frames.key_frame_before(span.from_us));
        decoded_from_us = decoded_from_us.min(key_frame_us.unwrap_or(i64::MAX));
    }

    let name = name(manifest, span, decoded_from_us, inputs, "mp4");
    Part { name, content: Content::Scene(scene), span, share: (span.to_us - span.from_us) as f64 }
}

fn sound_part(manifest: &Manifest, piece: SoundPiece, all: &[AudioInput], format: &str, settings: &str) -> Part {
    let span = piece.span;
    // Whether a silent track goes on later is not known while the recording runs, so the name has all that have begun.
    let mut inputs = settings.to_owned();
    for input in all.iter().filter(|input| input.span.from_us < span.to_us) {
        let _ = write!(inputs, "{:?}", (&input.path, input.channel));
    }

    let name = name(manifest, span, span.from_us, inputs, format);
    let audible = all.iter().filter(|input| input.is_audible(span));
    let audible = audible.map(|input| AudioInput { muted: Vec::new(), ..input.clone() }).collect();
    Part { name, content: Content::Sound(piece, audible), span, share: (span.to_us - span.from_us) as f64 * SOUND_WORK }
}

/// The name of a part, from its `inputs` and the segments with its packets.
fn name(manifest: &Manifest, span: Span, decoded_from_us: i64, mut inputs: String, format: &str) -> String {
    let logged = Span { from_us: decoded_from_us - ARRIVAL_US_MAX, to_us: span.to_us + ARRIVAL_US_MAX };
    for (index, segment) in manifest.segments.iter().enumerate() {
        let next_us = manifest.segments.get(index + 1).map_or(i64::MAX, |next| next.from_us);
        // The epochs of two hosts can overlap, but a segment with records never lasts much longer than ten seconds.
        let to_us = next_us.max(segment.from_us + 11_000_000);
        if logged.overlaps(Span { from_us: segment.from_us, to_us }) {
            let _ = write!(inputs, "{segment:?}");
        }
    }

    format!("{}-{}-{:08x}.{format}", span.from_us / 1_000, span.to_us / 1_000, crc32fast::hash(inputs.as_bytes()))
}

/// Whether a file name is that of a finished part.
#[must_use]
pub fn is_part_name(name: &str) -> bool {
    let Some((stem, format)) = name.split_once('.') else { return false };
    ["mp4", "adts", "ogg", "mp3"].contains(&format)
        && stem.split('-').count() == 3
        && stem.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}
