//! Joins the pieces of a track into one file. Each move of the room, failover and pause begins a new piece.

use super::track_writer::TrackWriter;
use super::{RemuxError, TrackOutput, read, scan_log, write_tracks};
use crate::codec::Codec;
use crate::manifest::Track;
use std::collections::BTreeMap;
use std::path::Path;

/// Number of the joined track, which gives its file a name that no piece has.
const JOINED_NUMBER: u16 = u16::MAX;

/// Returns a track whose file has all `pieces`, which are in the manifest's order; `None` if they have no frame. Between pieces and
/// until the end of the track, audio is silent and the picture stands still.
///
/// # Errors
/// When a file cannot be read or written, or the pieces have different codecs.
pub fn join_pieces(folder: &Path, pieces: &[Track]) -> Result<Option<Track>, RemuxError> {
    let mut pieces = pieces.to_vec();
    // During a partition, two recorders cover the same time.
    pieces.dedup_by(|later, earlier| later.span.to_us <= earlier.span.to_us);
    let first = match &pieces[..] {
        [] => return Ok(None),
        [only] if only.codec.is_video() && only.rotations.is_empty() => return Ok(pieces.pop()),
        [first, ..] => first,
    };
    let differs = |other: &&Track| {
        other.codec != first.codec
            && ![other.codec, first.codec].iter().all(|it| matches!(it, Codec::Opus | Codec::Red))
    };
    if let Some(other) = pieces.iter().find(differs) {
        return Err(RemuxError::CodecChanged(first.codec, other.codec));
    }

    let (segments, mut scan) = scan_log(folder)?;
    let ends = scan.tracks.values().filter(|(track, _)| track.sid == first.sid).map(|(track, _)| track.span.to_us);
    let ended_us = ends.max().unwrap_or_default();
    let track = Track { number: JOINED_NUMBER, ..first.clone() };

    let mut outputs: BTreeMap<_, TrackOutput> = BTreeMap::new();
    for (index, piece) in pieces.iter().enumerate() {
        let key = (piece.epoch, piece.number);
        let Some((_, clock)) = scan.tracks.remove(&key) else { continue };

        // The next piece begins with a key frame, so it takes over where they overlap.
        let until_us = pieces.get(index + 1).map_or(i64::MAX, |next| next.span.from_us);
        let writer = TrackWriter::new(piece.codec, clock).until(until_us).for_players();
        let output = match outputs.pop_first() {
            Some((_, before)) => TrackOutput { writer: writer.after(before.writer), ..before },
            None => TrackOutput::new(folder, writer, track.clone()),
        };
        outputs.insert(key, output);

        for segment in segments.iter().filter(|segment| segment.name.epoch == piece.epoch) {
            write_tracks(&read(segment)?, scan.manifest.started_unix_us, &scan.pauses, &mut outputs)?;
        }
    }

    outputs.pop_first().map_or(Ok(None), |(_, mut output)| output.finish(ended_us))
}
