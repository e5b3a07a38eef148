//! Uploads the files of a recording, and LiveKit's manifest, to the buckets of the request or of the configuration.

use crate::config::DeliveryConfig;
use crate::cuts::{ManifestPlace, add_lists, file_places};
use crate::state::deliveries::{Delivered, DeliveryFailure};
use futures_util::future::join_all;
use serde_json::{Value, json};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_room_logic::Plan;
use starling_room_logic::file_name::media_ending;
use starling_storage::{Content, Destination, UploadError};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// One object to upload.
struct Object<'a> {
    /// Number of the output.
    index: usize,
    destination: &'a Destination,
    name: String,
}

impl<'a> Object<'a> {
    fn manifest(index: usize, place: &'a ManifestPlace) -> Self {
        Self { index, destination: &place.destination, name: place.name.clone() }
    }
}

/// Makes one attempt for each file without a location. The manifests follow once all have one.
pub(crate) async fn deliver(
    config: &DeliveryConfig,
    folder: &Path,
    mut egress: lk::EgressInfo,
    paths: &[Option<PathBuf>],
) -> Delivered {
    let failed = |failure| Delivered { failure: Some(failure), ..Delivered::default() };
    let plan = match Plan::of_request(egress.request.as_ref()) {
        Ok(plan) => plan,
        Err(error) => return failed(DeliveryFailure::Refused(error.to_string())),
    };
    let destinations: Vec<Option<Destination>> = plan.files.iter().map(|file| config.destination(file)).collect();

    let mut files = Vec::new();
    for (index, (file, path)) in egress.file_results.iter().zip(paths).enumerate() {
        if !file.location.is_empty() {
            continue;
        }
        let Some(path) = path.as_ref().map(|path| folder.join(path)) else { continue };

        // After a change of the configuration, a new composition finds that the file needs no upload.
        let destination = match destinations.get(index) {
            Some(Some(destination)) if path.exists() => destination,
            _ => return failed(DeliveryFailure::FileMissing),
        };
        files.push((Object { index, destination, name: file.filename.clone() }, path));
    }

    let uploads = files.iter().map(|(file, path)| (file, Content::File(path), content_type(&file.name)));
    let mut delivered = upload_all(uploads).await;
    if delivered.failure.is_some() {
        return delivered;
    }

    for (index, location) in &delivered.locations {
        egress.file_results[*index].location.clone_from(location);
    }

    let mut manifest = manifest(&egress);
    let mut places = file_places(config, &plan, &egress);
    if let Err(why) = add_lists(config, &plan, &egress, &mut manifest, &mut places).await {
        return Delivered { failure: Some(DeliveryFailure::Unavailable(why)), ..delivered };
    }

    let text = manifest.to_string();
    let manifests: Vec<_> = places.iter().enumerate().map(|(index, place)| Object::manifest(index, place)).collect();
    let uploads = manifests.iter().map(|object| (object, Content::Bytes(text.clone().into()), "application/json"));
    let Delivered { locations, failure, .. } = upload_all(uploads).await;
    delivered.manifest_location = locations.into_iter().next().map(|(_, location)| location).unwrap_or_default();
    Delivered { failure, ..delivered }
}

async fn upload_all<'a>(uploads: impl Iterator<Item = (&'a Object<'a>, Content<'a>, &'static str)>) -> Delivered {
    let uploads: Vec<_> =
        uploads.map(|(object, content, content_type)| upload(object, content, content_type)).collect();
    let mut locations = Vec::new();
    let mut reasons = BTreeSet::new();
    let mut is_refused = true;
    for (object, result) in join_all(uploads).await {
        match result {
            Ok(location) => locations.push((object.index, location)),
            Err(error) => {
                is_refused &= error.is_refusal();
                reasons.insert(format!("the upload to {} failed: {error}", object.destination.bucket));
            }
        }
    }

    let kind = if is_refused { DeliveryFailure::Refused } else { DeliveryFailure::Unavailable };
    let failure = (!reasons.is_empty()).then(|| kind(Vec::from_iter(reasons).join("; ")));
    Delivered { locations, failure, ..Delivered::default() }
}

async fn upload<'a>(
    object: &'a Object<'a>,
    content: Content<'a>,
    content_type: &'static str,
) -> (&'a Object<'a>, Result<String, UploadError>) {
    let result = object.destination.put(&object.name, content, content_type).await;
    let outcome = if result.is_ok() { "done" } else { "failed" };
    metrics::counter!("starling_recordings_uploads_total", "result" => outcome).increment(1);
    (object, result)
}

/// LiveKit's manifest, which leaves out empty fields.
pub(crate) fn manifest(egress: &lk::EgressInfo) -> Value {
    let files = egress.file_results.iter().map(|file| json!({ "filename": file.filename, "location": file.location }));
    let mut manifest = json!({
        "egress_id": egress.egress_id,
        "room_id": egress.room_id,
        "room_name": egress.room_name,
        "started_at": egress.started_at,
        "ended_at": egress.ended_at,
    });

    let segments = if egress.file_results.is_empty() { &[] } else { egress.segment_results.as_slice() };
    let playlists = segments.iter().map(|result| json!({ "location": result.playlist_location }));
    for (field, entries) in [("files", files.collect::<Vec<_>>()), ("playlists", playlists.collect())] {
        if !entries.is_empty() {
            manifest[field] = entries.into();
        }
    }

    let of_request = match &egress.request {
        Some(Request::Participant(request)) => vec![("publisher_identity", &request.identity)],
        Some(Request::Track(request)) => vec![("track_id", &request.track_id)],
        Some(Request::TrackComposite(request)) => {
            vec![("audio_track_id", &request.audio_track_id), ("video_track_id", &request.video_track_id)]
        }
        _ => Vec::new(),
    };

    for (field, value) in of_request.into_iter().filter(|(_, value)| !value.is_empty()) {
        manifest[field] = value.as_str().into();
    }
    manifest
}

/// Applications that watch their bucket recognise recordings by these types, which are LiveKit's.
fn content_type(name: &str) -> &'static str {
    match &*media_ending(name) {
        "ogg" | "oga" | "opus" => "audio/ogg",
        "mp3" => "audio/mpeg",
        "webm" => "video/webm",
        "mkv" => "video/x-matroska",
        _ => "video/mp4",
    }
}
