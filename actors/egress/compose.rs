//! Composition of a recording's segments into one file. Takes minutes and blocks its thread.

use crate::disk_store::DiskStore;
use crate::recording::Composed;
use starling_core::file_name::media_ending;
use starling_core::{Plan, encrypted_tracks_error, file_name};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_recording::Codec;
use starling_recording::compose::{Composed as Video, Container, Progress, compose, copy_track};
use starling_recording::manifest::{Manifest, Track};
use starling_recording::remux::{TRACKS_FOLDER, remux};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Composes the file of a recording, reusing parts of earlier attempts.
///
/// # Errors
/// The error as text, for `EgressInfo::error`.
pub(crate) fn compose_recording(
    disk_store: &DiskStore,
    egress: &lk::EgressInfo,
    progress: impl FnMut(Progress<'_>),
) -> Result<Composed, String> {
    let plan = Plan::of_request(egress.request.as_ref()).map_err(|error| error.to_string())?;
    let folder = disk_store.folder(&egress.egress_id).ok_or("not an egress id")?;
    let manifest = remux(&folder).map_err(|error| error.to_string())?;
    if manifest.tracks.is_empty()
        && manifest.encrypted_tracks.is_empty()
        && matches!(egress.request, Some(Request::TrackComposite(_)))
    {
        return Err("the requested tracks were not published during the recording".to_owned());
    }
    let (video, duration_us) = compose_video(&folder, &plan, &manifest, progress)?;
    let path = video.path;
    let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or("mp4");
    let name = file_name::composed(&plan.filepath, egress, &manifest, extension);
    let size = std::fs::metadata(&path).map_err(|error| error.to_string())?.len();
    disk_store.set_result(&egress.egress_id, &path).map_err(|error| error.to_string())?;
    Ok(Composed {
        name,
        bytes: i64::try_from(size).unwrap_or(i64::MAX),
        duration_ns: duration_us.saturating_mul(1_000),
        undecodable_tracks: video.undecodable_tracks,
        encrypted_tracks: manifest.described_encrypted_tracks(),
    })
}

/// Composes the tracks if the plan has a layout. Otherwise the result is the longest track's file. Also returns the length in
/// microseconds.
fn compose_video(
    folder: &Path,
    plan: &Plan,
    manifest: &Manifest,
    progress: impl FnMut(Progress<'_>),
) -> Result<(Video, i64), String> {
    if manifest.tracks.is_empty() && !manifest.encrypted_tracks.is_empty() {
        return Err(encrypted_tracks_error(manifest.described_encrypted_tracks().iter().map(String::as_str)));
    }
    for gap in &manifest.gaps {
        tracing::warn!(folder = %folder.display(), from_us = gap.span.from_us, to_us = gap.span.to_us, reason = %gap.reason, "part of a recording is missing");
    }
    let Some(composition) = &plan.composition else {
        let track = manifest.tracks.iter().max_by_key(|track| track.span.to_us - track.span.from_us);
        let track = track.ok_or("nothing of the track was recorded")?;
        let path = track_file(folder, track, &media_ending(&plan.filepath));
        let video = Video { path, undecodable_tracks: BTreeSet::new(), lacks_names: false };
        return Ok((video, track.span.to_us - track.span.from_us));
    };
    let video = compose(folder, manifest, composition, progress).map_err(|error| error.to_string())?;
    if video.lacks_names {
        tracing::warn!(folder = %folder.display(), "the recording has no names in its pictures: ffmpeg was built without libass");
    }
    Ok((video, manifest.duration_us))
}

/// The file of a track. H.264 is in MP4 unless Matroska is requested: more players open it. Opus is in Ogg only on request.
fn track_file(folder: &Path, track: &Track, ending: &str) -> PathBuf {
    let container = match (track.codec, ending) {
        (Codec::H264, "mkv") => None,
        (Codec::H264, _) => Some(Container::Mp4),
        (Codec::Opus, "oga" | "ogg" | "opus") => Some(Container::Ogg),
        _ => None,
    };
    let copy = container.map(|container| copy_track(folder, track, container));
    match copy {
        Some(Ok(path)) => path,
        Some(Err(error)) => {
            tracing::warn!(track = track.sid, %error, "track stays in its container");
            folder.join(TRACKS_FOLDER).join(track.file_name())
        }
        None => folder.join(TRACKS_FOLDER).join(track.file_name()),
    }
}
