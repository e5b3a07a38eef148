//! The cuts of one stream on its composing node, in one task.

use super::bucket_playlist::BucketPlaylist;
use super::manifests::{ManifestPlace, file_places};
use super::served::{next_run, serve};
use super::uploads::{Uploader, now_ns};
use crate::composition::delivery::manifest;
use crate::config::DeliveryConfig;
use crate::hls::Window;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, OptionFuture, join_all};
use serde_json::{Value, json};
use starling_protocol::livekit as lk;
use starling_recording::compose::Encoding;
use starling_room_logic::Plan;
use starling_room_logic::cuts::ImageOutput;
use starling_runtime::clock;
use starling_streams::{CutStatus, CutsStatus, Cutter, OutputState, SegmentRun};
use std::time::Instant;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Default lengths of a segment: for low latency, and LiveKit's.
const SERVED_SEGMENT_S: u32 = 2;
const UPLOADED_SEGMENT_S: u32 = 4;
/// Time for which the previous composing node may still compose. The times in the segments of this node begin after it.
const OVERLAP_MS: u64 = 1_000;

/// The final status at the previous composing node; `None` if that node hands nothing over.
pub(crate) type Handover = BoxFuture<'static, Option<CutsStatus>>;

/// Why the cuts of this node end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The egress has ended: the playlists get their end, and the manifests follow.
    Finish,
    /// Another node continues after the segments and images that wait here.
    HandOver,
}

/// Dropping it ends the uploads at once, so that they do not overwrite those of the next composing node.
#[derive(Debug)]
pub(crate) struct RunningCuts {
    /// The HLS that nodes serve.
    pub window: Option<watch::Receiver<Window>>,
    served: Option<watch::Receiver<CutStatus>>,
    segments: Option<watch::Receiver<CutStatus>>,
    images: Vec<watch::Receiver<CutStatus>>,
    manifest_location: watch::Receiver<String>,
    loss: watch::Receiver<String>,
    /// With the time at which it was first requested.
    ending: watch::Sender<Option<(Ending, Instant)>>,
    /// Whether a caller has received the final status.
    is_reported: bool,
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
    loss: watch::Sender<String>,
    ending: watch::Receiver<Option<(Ending, Instant)>>,
    handover: Option<Handover>,
}

impl RunningCuts {
    /// `cutter` subscribes to the stream. The numbers continue those of the handover, or else those of the egress.
    pub(crate) fn start(
        egress: lk::EgressInfo,
        plan: &Plan,
        encoding: &Encoding,
        delivery: &DeliveryConfig,
        handover: Option<Handover>,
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
            let runs = vec![SegmentRun { start_ns: egress.started_at, count, last_ms: segment_ms }];
            let playlist = BucketPlaylist {
                names: output.names(&egress),
                segment_ms,
                earlier: runs.clone(),
                start_ns: now_ns(),
                durations_ms: Vec::new(),
            };
            let sums = CutStatus { runs, ..sums };
            Some((cutter()?, uploader(output.bucket.as_ref(), sums)?, playlist, output.has_manifest))
        });

        let images = cuts.images.iter().zip(&egress.image_results).filter_map(|(output, result)| {
            let sums = CutStatus { count: result.image_count.unsigned_abs(), ..CutStatus::default() };
            Some((cutter()?, uploader(output.bucket.as_ref(), sums)?, output.clone(), result.filename_prefix.clone()))
        });
        let images: Vec<_> = images.collect();
        let has_names = egress.file_results.iter().all(|file| !file.filename.is_empty());
        let file_places = has_names.then(|| file_places(delivery, plan, &egress));
        let ending = watch::Sender::new(None);
        let loss = watch::Sender::default();
        let manifest_location = watch::Sender::default();

        Self {
            window: served.as_ref().map(|(_, window, _)| window.subscribe()),
            served: served.as_ref().map(|(.., status)| status.subscribe()),
            segments: segments.as_ref().map(|(_, uploader, ..)| uploader.status.subscribe()),
            images: images.iter().map(|(_, uploader, ..)| uploader.status.subscribe()).collect(),
            manifest_location: manifest_location.subscribe(),
            loss: loss.subscribe(),
            is_reported: false,
            task: tokio::spawn(
                Work {
                    egress,
                    frame_rate,
                    served,
                    segments,
                    images,
                    file_places,
                    manifest_location,
                    loss,
                    ending: ending.subscribe(),
                    handover,
                }
                .run(),
            ),
            ending,
        }
    }

    /// Returns the status. The caller repeats this until the status is final.
    pub(crate) fn end(&mut self, ending: Ending) -> CutsStatus {
        self.ending.send_modify(|known| _ = known.get_or_insert((ending, clock::now())));
        let status = self.status();
        self.is_reported = status.is_finished;
        status
    }

    pub(crate) fn ended_at(&self) -> Option<Instant> {
        self.ending.borrow().map(|(_, at)| at)
    }

    /// Whether they have ended, and a caller still waits for their last uploads.
    pub(crate) fn is_ending(&self) -> bool {
        self.ended_at().is_some() && !self.is_reported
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
            loss: self.loss.borrow().clone(),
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
        let Self {
            egress,
            frame_rate,
            served,
            segments,
            images,
            file_places,
            manifest_location,
            loss,
            ending,
            handover,
        } = self;
        let egress = &egress;
        let id = &egress.egress_id;

        let age_ms = u64::try_from((now_ns() - egress.started_at) / 1_000_000).unwrap_or(0);
        let earliest_ms = if handover.is_some() { age_ms + OVERLAP_MS } else { 0 };
        let previous = async {
            let previous = handover?.await?;
            loss.send_replace(previous.loss.clone());
            Some(previous)
        };
        let previous = &previous.shared();

        // A stream also ends when its encoder fails, and then another one continues it.
        let finished = || {
            let mut ending = ending.clone();
            async move { matches!(ending.wait_for(Option::is_some).await.as_deref(), Ok(Some((Ending::Finish, _)))) }
        };
        let served = served.map(|(cutter, window, status)| async move {
            checked(id, &status, serve(cutter, frame_rate, &window, &status).await);
            if finished().await {
                window.send_modify(|window| window.is_ended = true);
            }
        });

        let segments = segments.map(|(cutter, uploader, mut playlist, has_manifest)| async move {
            let previous = async { previous.clone().await?.segments };
            let start_ms = earliest_ms.max(playlist.count() * u64::from(playlist.segment_ms));
            let uploaded = uploader.segments(cutter, frame_rate, start_ms, &mut playlist, previous).await;
            checked(id, &uploader.status, uploaded)?;
            if !finished().await {
                return None;
            }

            let count = Some(playlist.count()).filter(|count| *count > 0)?;
            checked(id, &uploader.status, uploader.playlists(&playlist, true).await)?;
            let segments: Vec<Value> = (0..count).map(|number| json!({ "filename": playlist.path(number) })).collect();
            let entry = json!({ "location": uploader.status.borrow().location, "segments": segments });
            Some(("playlists", vec![entry], has_manifest.then_some((uploader, playlist.names.folder))))
        });

        let images = images.into_iter().enumerate().map(|(index, (cutter, uploader, output, prefix))| async move {
            let previous = async { previous.clone().await?.images.into_iter().nth(index) };
            let entries = checked(id, &uploader.status, uploader.images(cutter, &output, &prefix, previous).await)?;
            Some(("images", entries, output.has_manifest.then_some((uploader, prefix))))
        });

        let (_, _, segments, images) =
            tokio::join!(previous.clone(), OptionFuture::from(served), OptionFuture::from(segments), join_all(images));
        if !finished().await {
            return;
        }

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
