//! The cuts of one stream on its composing node, in one task.

use super::bucket_playlist::BucketPlaylist;
use super::manifests::{ManifestPlace, file_places};
use super::served::{next_run, serve};
use super::uploads::Uploader;
use crate::config::DeliveryConfig;
use crate::delivery::manifest;
use crate::hls::Window;
use crate::service::now_ns;
use futures_util::future::{OptionFuture, join_all};
use serde_json::{Value, json};
use starling_protocol::livekit as lk;
use starling_recording::compose::Encoding;
use starling_room_logic::Plan;
use starling_room_logic::cuts::ImageOutput;
use starling_runtime::clock;
use starling_streams::{CutStatus, CutsStatus, Cutter, OutputState};
use std::time::Instant;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Default lengths of a segment: for low latency, and LiveKit's.
const SERVED_SEGMENT_S: u32 = 2;
const UPLOADED_SEGMENT_S: u32 = 4;

/// Dropping it ends the uploads at once, so that they do not overwrite those of the next composing node.
#[derive(Debug)]
pub(crate) struct RunningCuts {
    /// The HLS that nodes serve.
    pub window: Option<watch::Receiver<Window>>,
    served: Option<watch::Receiver<CutStatus>>,
    segments: Option<watch::Receiver<CutStatus>>,
    images: Vec<watch::Receiver<CutStatus>>,
    manifest_location: watch::Receiver<String>,
    /// When the egress has ended.
    finished_at: watch::Sender<Option<Instant>>,
    task: JoinHandle<()>,
}

/// The work of the task.
struct Work {
    egress: lk::EgressInfo,
    frame_rate: u32,
    served: Option<(Cutter, watch::Sender<Window>, watch::Sender<CutStatus>)>,
    segments: Option<(Cutter, Uploader, BucketPlaylist, bool)>,
    /// Each with the prefix of its names.
    images: Vec<(Cutter, Uploader, ImageOutput, String)>,
    /// The manifests that the files of the egress will get; `None` if their folders depend on a track that is not published yet.
    file_places: Option<Vec<ManifestPlace>>,
    manifest_location: watch::Sender<String>,
    finished_at: watch::Receiver<Option<Instant>>,
}

impl RunningCuts {
    /// `cutter` subscribes to the stream. The numbers continue those of the egress.
    pub(crate) fn start(
        egress: lk::EgressInfo,
        plan: &Plan,
        encoding: &Encoding,
        delivery: &DeliveryConfig,
        cutter: impl Fn() -> Option<Cutter>,
    ) -> Self {
        let cuts = &plan.cuts;
        let frame_rate = encoding.frame_rate();
        let so_far = egress.segment_results.first().cloned().unwrap_or_default();
        let key_frames = (encoding.key_frame_ms.unwrap_or(2_000) * frame_rate / 1_000).max(1);
        let segment_ms = |seconds: u32| (seconds * frame_rate).next_multiple_of(key_frames) * 1_000 / frame_rate;
        let [count, bytes, duration_ms] =
            [so_far.segment_count, so_far.size, so_far.duration / 1_000_000].map(i64::unsigned_abs);
        let sums = CutStatus { count, bytes, duration_ms, ..CutStatus::default() };
        let uploader = |bucket, sums: CutStatus| {
            let status = watch::Sender::new(CutStatus { state: OutputState::Live, ..sums });
            Some(Uploader { destination: delivery.destination_of(bucket)?, status })
        };

        let served = cuts.segments.as_ref().and_then(|output| {
            if !cuts.is_served() {
                return None;
            }
            let run =
                next_run(&egress, segment_ms(output.duration_s.unwrap_or(SERVED_SEGMENT_S)), clock::calendar().unix_ms);
            Some((cutter()?, watch::Sender::new(Window::new(run)), watch::Sender::new(sums.clone())))
        });

        let segments = cuts.segments.as_ref().and_then(|output| {
            let segment_ms = segment_ms(output.duration_s.unwrap_or(UPLOADED_SEGMENT_S));
            let playlist = BucketPlaylist {
                names: output.names(&egress),
                segment_ms,
                earlier: count,
                starts_ns: [egress.started_at, crate::service::now_ns()],
                durations_ms: Vec::new(),
            };
            Some((cutter()?, uploader(output.bucket.as_ref(), sums)?, playlist, output.has_manifest))
        });

        let images = cuts.images.iter().zip(&egress.image_results).filter_map(|(output, result)| {
            let sums = CutStatus { count: result.image_count.unsigned_abs(), ..CutStatus::default() };
            Some((cutter()?, uploader(output.bucket.as_ref(), sums)?, output.clone(), result.filename_prefix.clone()))
        });
        let images: Vec<_> = images.collect();
        let has_names = egress.file_results.iter().all(|file| !file.filename.is_empty());
        let file_places = has_names.then(|| file_places(delivery, plan, &egress));
        let finished_at = watch::Sender::new(None);
        let manifest_location = watch::Sender::default();

        Self {
            window: served.as_ref().map(|(_, window, _)| window.subscribe()),
            served: served.as_ref().map(|(.., status)| status.subscribe()),
            segments: segments.as_ref().map(|(_, uploader, ..)| uploader.status.subscribe()),
            images: images.iter().map(|(_, uploader, ..)| uploader.status.subscribe()).collect(),
            manifest_location: manifest_location.subscribe(),
            task: tokio::spawn(
                Work {
                    egress,
                    frame_rate,
                    served,
                    segments,
                    images,
                    file_places,
                    manifest_location,
                    finished_at: finished_at.subscribe(),
                }
                .run(),
            ),
            finished_at,
        }
    }

    /// The egress has ended: the playlists get their end, and the manifests follow.
    pub(crate) fn finish(&self) {
        self.finished_at.send_modify(|at| _ = at.get_or_insert_with(clock::now));
    }

    pub(crate) fn finished_at(&self) -> Option<Instant> {
        *self.finished_at.borrow()
    }

    pub(crate) fn status(&self) -> CutsStatus {
        // Read first, so that the other values are final if it is true.
        let is_finished = self.task.is_finished();
        let read = |status: &watch::Receiver<CutStatus>| status.borrow().clone();
        CutsStatus {
            served: self.served.as_ref().map(read),
            segments: self.segments.as_ref().map(read),
            images: self.images.iter().map(read).collect(),
            manifest_location: self.manifest_location.borrow().clone(),
            is_finished,
        }
    }
}

impl Drop for RunningCuts {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Work {
    async fn run(self) {
        let Self { egress, frame_rate, served, segments, images, file_places, manifest_location, finished_at } = self;
        let egress = &egress;
        let id = &egress.egress_id;

        // A stream also ends when its encoder fails, and then another one continues it.
        let finished = || {
            let mut finished_at = finished_at.clone();
            async move { _ = finished_at.wait_for(Option::is_some).await }
        };
        let served = served.map(|(cutter, window, status)| async move {
            checked(id, &status, serve(cutter, frame_rate, &window, &status).await);
            finished().await;
            window.send_modify(|window| window.is_ended = true);
        });

        let segments = segments.map(|(cutter, uploader, mut playlist, has_manifest)| async move {
            checked(id, &uploader.status, uploader.segments(cutter, frame_rate, &mut playlist).await)?;
            finished().await;
            let count = Some(playlist.count()).filter(|count| *count > 0)?;
            checked(id, &uploader.status, uploader.playlists(&playlist, true).await)?;
            let segments: Vec<Value> = (0..count).map(|number| json!({ "filename": playlist.path(number) })).collect();
            let entry = json!({ "location": uploader.status.borrow().location, "segments": segments });
            Some(("playlists", vec![entry], has_manifest.then_some((uploader, playlist.names.folder))))
        });

        let images = images.into_iter().map(|(cutter, uploader, output, prefix)| async move {
            let entries = checked(id, &uploader.status, uploader.images(cutter, &output, &prefix).await)?;
            Some(("images", entries, output.has_manifest.then_some((uploader, prefix))))
        });

        let (_, segments, images) =
            tokio::join!(OptionFuture::from(served), OptionFuture::from(segments), join_all(images));
        finished().await;

        let mut manifest = manifest(&lk::EgressInfo { ended_at: now_ns(), file_results: Vec::new(), ..egress.clone() });
        let mut places = Vec::new();
        for (field, entries, place) in segments.into_iter().chain(images).flatten() {
            manifest[field] = manifest[field].as_array().into_iter().flatten().cloned().chain(entries).collect();
            places.extend(place);
        }

        for (uploader, beside) in places.into_iter().rev() {
            let location = uploader.manifest(id, &beside, &manifest, file_places.as_deref()).await;
            if let Some(location) = checked(id, &uploader.status, location) {
                manifest_location.send_replace(location);
            }
        }
    }
}

/// Marks an output as failed after an error.
fn checked<T>(id: &str, status: &watch::Sender<CutStatus>, result: Result<T, String>) -> Option<T> {
    let fail = |error: String| {
        tracing::warn!(egress = id, %error, "segment or image output has failed");
        status.send_modify(|status| {
            status.state = OutputState::Failed;
            status.error = error;
        });
    };
    result.map_err(fail).ok()
}
