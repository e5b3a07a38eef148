//! The previews and the timeline of a recording that an application lists.

use crate::store::disk::DiskStore;
use starling_meeting::application_rooms::id_of_room;
use starling_objects::{EndedRecording, Entry, Objects, Previews, Timeline};
use starling_protocol::RoomName;
use starling_recording::previews::previews;
use starling_runtime::calls::Unavailable;
use tokio::task::spawn_blocking;

/// Stores them for a file that this node has composed. The recording plays without them, so a failure is only logged.
pub(crate) async fn attach(objects: &Objects, disk: &DiskStore, recording: &EndedRecording) {
    let info = &recording.info;
    if !recording.is_new_file || id_of_room(RoomName::from_ref(&info.room_name)).is_none() {
        return;
    }

    if let Err(error) = try_attach(objects, disk.clone(), &Entry::of_recording(info)).await {
        tracing::warn!(recording = info.egress_id, %error, "previews or chat of a recording not stored");
    }
}

async fn try_attach(objects: &Objects, disk: DiskStore, entry: &Entry) -> Result<(), Unavailable> {
    if objects.has_attachment::<Timeline>(&entry.id) {
        return Ok(());
    }

    let id = entry.id.clone();
    let read = spawn_blocking(move || {
        let manifest = disk.manifest(&id)?;
        let images = previews(&disk.result_path(&id)?, manifest.duration_us.unsigned_abs() / 1_000);
        Some((manifest, images))
    });
    let Ok(Some((manifest, images))) = read.await else { return Ok(()) };

    let timeline = Timeline {
        started_ms: (manifest.started_unix_us / 1_000).cast_signed(),
        duration_ms: manifest.duration_us / 1_000,
        pauses_ms: manifest.pauses.iter().map(|pause| (pause.at_us / 1_000, pause.length_us / 1_000)).collect(),
    };
    objects.attach(entry, &timeline).await?;

    let images = images.map_err(|error| Unavailable::new(error.to_string()))?;
    objects.attach(entry, &Previews::new(&images)).await
}
