//! `starling-chaos publish`: participants that publish prepared simulcast video and Opus from files, as a browser would
//! send them, without encoding. They answer NACKs and key frame requests, and adapt their layers to the bandwidth.
//! `make quality` measures what a viewer receives of them.

mod codec;
mod connection;
mod media_file;
mod packetizer;
mod track;
mod vp8;
mod vp9;

use clap::Args;
use codec::VideoCodec;
use connection::Publisher;
use media_file::{VideoFile, read_ivf, read_opus};
use starling_chaos::bot::access_token;
use starling_protocol::livekit::TrackSource;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Time between two joins, so that publishers do not send their frames in the same moment.
const JOIN_INTERVAL: Duration = Duration::from_millis(130);

/// Arguments of `starling-chaos publish`.
#[derive(Args)]
pub(crate) struct Publish {
    /// Address of the server's HTTP port. The server must have the development key.
    #[arg(long)]
    server: SocketAddr,
    /// Room to join.
    #[arg(long)]
    room: String,
    /// Number of participants, `camera-1` and so on, each with a camera and a microphone.
    #[arg(long, default_value_t = 2)]
    cameras: usize,
    /// The first participant also shares its screen.
    #[arg(long)]
    screen: bool,
    /// Each audio packet repeats the one before it (RED), as in Chromium.
    #[arg(long)]
    red: bool,
    /// Folder of the files that `tests/quality/prepared_media.py` makes.
    #[arg(long)]
    media: PathBuf,
}

/// All encodings, from the lowest simulcast layer to the highest.
struct Media {
    camera: Vec<Arc<VideoFile>>,
    screen: Vec<Arc<VideoFile>>,
    audio: Vec<Vec<u8>>,
    /// Whether audio is sent with redundancy.
    has_red: bool,
}

impl Media {
    fn read(folder: &Path, has_red: bool) -> Result<Self, Failure> {
        let file = |name: &str| std::fs::read(folder.join(name)).map_err(|error| format!("{name}: {error}"));
        let video = |names: &[&str]| -> Result<Vec<_>, Failure> {
            names.iter().map(|name| Ok(Arc::new(read_ivf(&file(name)?)?))).collect()
        };
        let camera = video(&["camera-180.ivf", "camera-360.ivf", "camera-720.ivf"])?;

        let screen = video(&["screen-540.ivf", "screen-1080.ivf"])?;
        if camera.iter().chain(&screen).any(|file| file.codec != camera[0].codec) {
            return Err("the files have different codecs".into());
        }
        Ok(Self { camera, screen, audio: read_opus(&file("voice.ogg")?)?, has_red })
    }

    fn codec(&self) -> VideoCodec {
        self.camera[0].codec
    }

    fn files(&self, source: TrackSource) -> &[Arc<VideoFile>] {
        if source == TrackSource::ScreenShare { &self.screen } else { &self.camera }
    }
}

/// Publishes until this process is ended; returns the first error of a participant.
pub(crate) fn run(arguments: &Publish) -> Result<(), Failure> {
    let media = Arc::new(Media::read(&arguments.media, arguments.red)?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut publishers = tokio::task::JoinSet::new();
        for number in 1..=arguments.cameras {
            let identity = format!("camera-{number}");
            let token = access_token(&identity, &arguments.room);
            let sources: &[_] = if arguments.screen && number == 1 {
                &[TrackSource::Camera, TrackSource::ScreenShare]
            } else {
                &[TrackSource::Camera]
            };

            let server = arguments.server;
            let media = Arc::clone(&media);
            publishers.spawn(async move {
                let publisher = Publisher::join(server, &token, identity.clone(), media, sources).await;
                let result = match publisher {
                    Ok(publisher) => publisher.run().await,
                    Err(error) => Err(error),
                };
                result.map_err(|error| format!("{identity}: {error}"))
            });

            tokio::time::sleep(JOIN_INTERVAL).await;
        }

        match publishers.join_next().await {
            Some(ended) => Ok(ended??),
            None => Ok(()),
        }
    })
}
