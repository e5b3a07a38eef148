//! Composition of a recording's segments into its files. Takes minutes and blocks its thread.

use crate::composition::gaps::{described, missing_pictures, outer_gaps};
use crate::config::DeliveryConfig;
use crate::recording::{Composed, ComposedFile};
use crate::store::disk::DiskStore;
use crate::store::synced_files::{replace_file, sync_with_name};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_recording::Codec;
use starling_recording::compose::{Composed as Video, Container, Progress, Resources, compose, copy_track};
use starling_recording::manifest::{Manifest, Track};
use starling_recording::remux::{MANIFEST_FILE, TRACKS_FOLDER, join_pieces, remux};
use starling_room_logic::file_name::media_ending;
use starling_room_logic::{FileOutput, Plan, encrypted_tracks_error, file_name};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Composes the files of a recording, reusing parts of earlier attempts.
///
/// # Errors
/// The error as text, for `EgressInfo::error`.
pub(crate) fn compose_recording(
    disk_store: &DiskStore,
    delivery: &DeliveryConfig,
    egress: &lk::EgressInfo,
    resources: &dyn Resources,
    mut progress: impl FnMut(Progress),
) -> Result<Composed, String> {
    let plan = Plan::of_request(egress.request.as_ref()).map_err(|error| error.to_string())?;
    let folder = disk_store.folder(&egress.egress_id).ok_or("not an egress id")?;
    let mut remuxed = Err("the recording was deleted".to_owned());
    resources.with_core(&mut || remuxed = remux(&folder).map_err(|error| error.to_string()));
    let mut manifest = remuxed?;
    if manifest.tracks.is_empty()
        && manifest.encrypted_tracks.is_empty()
        && matches!(egress.request, Some(Request::TrackComposite(_)))
    {
        return Err("the requested tracks were not published during the recording".to_owned());
    }

    if manifest.tracks.is_empty() && !manifest.encrypted_tracks.is_empty() {
        return Err(encrypted_tracks_error(manifest.described_encrypted_tracks().iter().map(String::as_str)));
    }

    manifest.gaps.extend(outer_gaps(&manifest, egress));
    manifest.gaps.sort_by_key(|gap| gap.span.from_us);
    replace_file(&folder.join(MANIFEST_FILE), &manifest.to_json()).map_err(|error| error.to_string())?;
    for gap in &manifest.gaps {
        tracing::warn!(folder = %folder.display(), from_us = gap.span.from_us, to_us = gap.span.to_us, reason = %gap.reason, "part of a recording is missing");
    }

    delivery.check(&plan).map_err(|error| error.to_string())?;
    let mut composed = Composed {
        encrypted_tracks: manifest.described_encrypted_tracks(),
        gaps: described(&manifest.gaps),
        ..Composed::default()
    };

    composed.gaps.extend(missing_pictures(&manifest));
    if manifest.tracks.is_empty() && matches!(egress.request, Some(Request::Participant(_))) {
        composed.gaps.push("the participant sent none of the requested tracks".to_owned());
    }
    if plan.composition.is_none() && has_turned(&manifest) {
        composed.gaps.push("the camera was turned, but a track's file has only its first rotation".to_owned());
    }

    let mut paths: Vec<PathBuf> = Vec::new();
    for (index, file) in plan.files.iter().enumerate() {
        let is_same = |other: &FileOutput| plan.composition.is_some() && other.file_type == file.file_type;
        let path = if let Some(earlier) = plan.files[..index].iter().position(is_same) {
            paths[earlier].clone()
        } else {
            // The first file has the pictures, and takes nearly all the time.
            let progress = |part: Progress| {
                if index == 0 {
                    progress(part)
                }
            };

            let (video, duration_us) = compose_file(&folder, &plan, file, &manifest, resources, progress)?;
            composed.undecodable_tracks.extend(video.undecodable_tracks);
            composed.duration_ns = duration_us.saturating_mul(1_000);
            video.path
        };

        let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or("mp4");
        sync_with_name(&path).map_err(|error| error.to_string())?;
        let size = std::fs::metadata(&path).map_err(|error| error.to_string())?.len();
        composed.files.push(ComposedFile {
            name: file_name::composed(index, &file.filepath, egress, &manifest, extension),
            bytes: i64::try_from(size).unwrap_or(i64::MAX),
            upload: delivery.destination(file).and(path.strip_prefix(&folder).ok().map(Path::to_owned)),
        });

        paths.push(path);
    }

    paths
        .first()
        .map_or(Ok(()), |path| disk_store.set_result(&egress.egress_id, path))
        .map_err(|error| error.to_string())?;
    Ok(composed)
}

/// Whether the pieces of a track have more than one rotation.
fn has_turned(manifest: &Manifest) -> bool {
    let Some(first) = manifest.tracks.first().map(Track::first_rotation) else { return false };
    let differs =
        |track: &Track| track.first_rotation() != first || track.rotations.iter().any(|it| it.rotation != first);
    manifest.tracks.iter().any(differs)
}

/// Composes the tracks if the plan has a layout. Otherwise the result is the file of the only track. Also returns the length in
/// microseconds.
fn compose_file(
    folder: &Path,
    plan: &Plan,
    file: &FileOutput,
    manifest: &Manifest,
    resources: &dyn Resources,
    progress: impl FnMut(Progress),
) -> Result<(Video, i64), String> {
    let Some(composition) = &plan.composition_of(file) else {
        let track = join_pieces(folder, &manifest.tracks).map_err(|error| error.to_string())?;
        let track = track.ok_or("nothing of the track was recorded")?;
        let path = track_file(folder, &track, file);
        let video = Video { path, undecodable_tracks: BTreeSet::new(), lacks_names: false };
        return Ok((video, track.span.to_us - track.span.from_us));
    };

    let video = compose(folder, manifest, composition, resources, progress).map_err(|error| error.to_string())?;
    if video.lacks_names {
        tracing::warn!(folder = %folder.display(), "the recording has no names in its pictures: ffmpeg was built without libass");
    }
    Ok((video, manifest.duration_us))
}

/// The file of a track. H.264 and H.265 are in MP4 unless Matroska is requested: more players open it.
fn track_file(folder: &Path, track: &Track, file: &FileOutput) -> PathBuf {
    let container = match (track.codec, &*media_ending(&file.filepath)) {
        (Codec::H264 | Codec::H265, "mkv") => None,
        (Codec::H264 | Codec::H265, _) => Some(Container::Mp4),
        (Codec::Opus, ending) if file_name::is_ogg_copy(file, ending) => Some(Container::Ogg),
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
