//! The places of LiveKit's manifest, and its lists of segments and images.
//!
//! Only the composing node has these lists, and uploads them when the egress ends. The files come later and perhaps from another node,
//! which reads the lists back from the bucket before it replaces the manifest.

use super::uploads::Uploader;
use crate::config::DeliveryConfig;
use bytes::Bytes;
use serde_json::Value;
use starling_protocol::livekit as lk;
use starling_room_logic::Plan;
use starling_room_logic::cuts::split;
use starling_runtime::bucket::Bucket;
use starling_storage::Destination;
use std::time::Duration;

/// Longest manifest that is read back: four image outputs with full lists and ordinary names.
const READ_BYTES_MAX: usize = 16 << 20;
const READ_TIMEOUT: Duration = Duration::from_secs(30);
const LISTS: [&str; 2] = ["playlists", "images"];
const JSON: &str = "application/json";

/// The bucket and the name of a manifest.
#[derive(Debug)]
pub(crate) struct ManifestPlace {
    pub destination: Destination,
    pub name: String,
}

impl ManifestPlace {
    /// The manifest in the folder of another object.
    fn beside(destination: Destination, other: &str, id: &str) -> Self {
        Self { destination, name: format!("{}{id}.json", split(other).0) }
    }

    fn is_among(&self, places: &[Self]) -> bool {
        let url = self.destination.url(&self.name);
        places.iter().any(|place| place.destination.url(&place.name) == url)
    }

    /// `None` if the bucket refuses, or has no manifest of this egress.
    async fn read(&self, id: &str) -> Result<Option<Value>, String> {
        let read = tokio::time::timeout(READ_TIMEOUT, self.destination.read(&self.name, READ_BYTES_MAX)).await;
        let cause = match read {
            Ok(Ok(bytes)) => return Ok(serde_json::from_slice(&bytes).ok().filter(|it: &Value| it["egress_id"] == id)),
            Ok(Err(error)) if error.is_refusal() => return Ok(None),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the server does not answer".to_owned(),
        };
        Err(format!("reading the manifest in {} failed: {cause}", self.destination.bucket))
    }
}

/// One place for each folder with one of these objects.
fn places<'a>(
    config: &DeliveryConfig,
    id: &str,
    objects: impl Iterator<Item = (Option<&'a Bucket>, &'a String)>,
) -> Vec<ManifestPlace> {
    let mut places = Vec::new();
    for (bucket, name) in objects {
        let Some(destination) = config.destination_of(bucket) else { continue };
        let place = ManifestPlace::beside(destination, name, id);
        if !place.is_among(&places) {
            places.push(place);
        }
    }

    places
}

/// The manifests beside the uploaded files.
pub(crate) fn file_places(config: &DeliveryConfig, plan: &Plan, egress: &lk::EgressInfo) -> Vec<ManifestPlace> {
    let files = plan.files.iter().zip(&egress.file_results).filter(|(output, _)| output.has_manifest);
    places(config, &egress.egress_id, files.map(|(output, file)| (output.bucket.as_ref(), &file.filename)))
}

/// The manifests beside the playlist and the images.
fn cut_places(config: &DeliveryConfig, plan: &Plan, egress: &lk::EgressInfo) -> Vec<ManifestPlace> {
    let segments = plan.cuts.segments.iter().zip(&egress.segment_results).filter(|(output, _)| output.has_manifest);
    let segments = segments.map(|(output, result)| (output.bucket.as_ref(), &result.playlist_name));
    let images = plan.cuts.images.iter().zip(&egress.image_results).filter(|(output, _)| output.has_manifest);
    let images = images.map(|(output, result)| (output.bucket.as_ref(), &result.filename_prefix));
    places(config, &egress.egress_id, segments.chain(images))
}

/// Copies the composing node's lists into the manifest of the files, and adds the places at which it has found them.
///
/// # Errors
/// If a manifest that is about to be replaced cannot be read at present.
pub(crate) async fn add_lists(
    config: &DeliveryConfig,
    plan: &Plan,
    egress: &lk::EgressInfo,
    manifest: &mut Value,
    places: &mut Vec<ManifestPlace>,
) -> Result<(), String> {
    for place in cut_places(config, plan, egress) {
        let is_replaced = place.is_among(places);
        let mut found = match place.read(&egress.egress_id).await {
            Ok(Some(found)) => found,
            Err(error) if is_replaced => return Err(error),
            Ok(None) | Err(_) => continue,
        };

        for list in LISTS {
            if let Some(entries) = found.get_mut(list) {
                manifest[list] = entries.take();
            }
        }
        if !is_replaced {
            places.push(place);
        }
    }

    Ok(())
}

impl Uploader {
    /// Uploads the manifest into the folder of `beside`, and returns its location. If that of the files may replace it and cannot read
    /// it first, a copy under another name keeps the lists.
    pub(super) async fn manifest(
        &self,
        id: &str,
        beside: &str,
        manifest: &Value,
        file_places: Option<&[ManifestPlace]>,
    ) -> Result<String, String> {
        let place = ManifestPlace::beside(self.destination.clone(), beside, id);
        let text = Bytes::from(manifest.to_string());
        let location = self.put(&place.name, text.clone(), JSON).await?;

        let may_be_replaced = file_places.is_none_or(|places| place.is_among(places));
        if may_be_replaced && !matches!(place.read(id).await, Ok(Some(_))) {
            self.put(&format!("{}{id}.live.json", split(beside).0), text, JSON).await?;
        }

        Ok(location)
    }
}
