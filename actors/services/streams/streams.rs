//! All streams of this node, and the CPU that is reserved for them.

use crate::cutter::Cutter;
use crate::stream::Stream;
use crate::wire::StreamAnswer;
use parking_lot::Mutex;
use starling_live::{Feed, VideoEncoder};
use starling_recording::compose::{Composition, Layout};
use starling_runtime::address::AllowedAddresses;
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::OnceCell;

/// Time after which a stream without feeds ends. A room that has lost its host is back much sooner.
const UNFED_MAX: Duration = Duration::from_secs(30);
/// CPU for 1280x720 with 30 pictures per second, in thousandths of a core.
const MILLICORES: u64 = 900;
/// CPU for sound with a still picture, and for the smallest pictures.
const MILLICORES_MIN: u32 = 400;

/// Settings of live streams.
#[derive(Clone, Debug)]
pub struct StreamsConfig {
    /// The addresses that a destination may have.
    pub allowed: AllowedAddresses,
    /// The encoder that is tried first.
    pub video_encoder: VideoEncoder,
    /// Folder for temporary files.
    pub folder: PathBuf,
}

/// The streams of this node, by the id of their egress.
#[derive(Debug)]
pub struct Streams {
    config: StreamsConfig,
    /// The encoder that works here, once one has.
    video_encoder: OnceCell<VideoEncoder>,
    streams: Mutex<BTreeMap<String, Stream>>,
}

/// The CPU that a stream reserves, in thousandths of a core.
#[must_use]
pub fn millicores(composition: &Composition) -> u32 {
    let Composition { canvas, encoding, layout, .. } = composition;
    let pixels = u64::from(canvas.width() * canvas.height() * encoding.frame_rate());
    let moving = if *layout == Layout::AudioOnly { 0 } else { MILLICORES * pixels / (1280 * 720 * 30) };
    u32::try_from(moving).unwrap_or(u32::MAX).max(MILLICORES_MIN)
}

impl Streams {
    /// No stream yet.
    #[must_use]
    pub fn new(config: StreamsConfig) -> Self {
        Self { config, video_encoder: OnceCell::new(), streams: Mutex::default() }
    }

    /// Ids of the streams, each with the CPU that it has reserved.
    pub fn reservations(&self) -> Vec<(String, u32)> {
        self.streams.lock().iter().map(|(id, stream)| (id.clone(), stream.millicores)).collect()
    }

    /// Whether this node composes a stream.
    pub fn find(&self, id: &str) -> StreamAnswer {
        if self.streams.lock().contains_key(id) { StreamAnswer::Running } else { StreamAnswer::Unknown }
    }

    /// Starts a stream if it fits, with the others, into the CPU that the node's meetings leave.
    pub async fn start(&self, id: &str, composition: Composition, free_millicores: u32) -> StreamAnswer {
        let encoder = match self.video_encoder.get_or_try_init(|| working_encoder(self.config.video_encoder)).await {
            Ok(encoder) => *encoder,
            Err(error) => return StreamAnswer::Refused(error),
        };

        let mut streams = self.streams.lock();
        if streams.contains_key(id) {
            return StreamAnswer::Running;
        }

        let free = free_millicores.saturating_sub(streams.values().map(|stream| stream.millicores).sum());
        let [needed, free] = [millicores(&composition), free].map(|millicores| f64::from(millicores) / 1_000.0);
        if needed > free {
            return StreamAnswer::Refused(format!("the stream needs {needed:.1} cores, and {free:.1} are free"));
        }

        let name: String = id.chars().filter(char::is_ascii_alphanumeric).collect();
        match Stream::start(id, composition, encoder, self.config.folder.join(name)) {
            Ok(stream) => {
                streams.insert(id.to_owned(), stream);
                StreamAnswer::Running
            }
            Err(error) => StreamAnswer::Refused(error),
        }
    }

    /// Passes records to a stream. One whose encoder has ended is removed.
    pub fn feed(&self, id: &str, feed: Feed, urls: Vec<(Blob, bool)>) -> StreamAnswer {
        let mut streams = self.streams.lock();
        let answer = streams.get_mut(id).map_or(StreamAnswer::Unknown, |it| it.feed(feed, urls, &self.config.allowed));
        if matches!(answer, StreamAnswer::Refused(_)) {
            streams.remove(id);
        }
        answer
    }

    /// Subscribes to a stream, to cut it.
    pub fn cutter(&self, id: &str) -> Option<Cutter> {
        Cutter::new(&self.streams.lock().get(id)?.tags)
    }

    /// Ends a stream.
    pub fn stop(&self, id: &str) -> StreamAnswer {
        self.streams.lock().remove(id).into_iter().for_each(Stream::finish);
        StreamAnswer::Unknown
    }

    /// Ends the streams that nobody feeds.
    pub fn stop_unfed(&self) {
        self.streams.lock().retain(|_, stream| clock::now() < stream.fed_at + UNFED_MAX);
    }
}

/// The configured encoder, or else x264.
async fn working_encoder(configured: VideoEncoder) -> Result<VideoEncoder, String> {
    let trial = tokio::task::spawn_blocking(move || match configured.try_out() {
        Err(error) if configured != VideoEncoder::X264 => {
            tracing::warn!(encoder = ?configured, %error, "egress.video_encoder does not work, so streams use x264");
            VideoEncoder::X264.try_out().map(|()| VideoEncoder::X264)
        }
        result => result.map(|()| configured),
    });
    trial.await.unwrap_or_else(|error| Err(error.to_string()))
}
