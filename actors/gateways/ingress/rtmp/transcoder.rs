//! The ffmpeg processes of a sender: one turns its sound into Opus, and one its pictures into layers. No text of a user is among their
//! arguments, and each ends with its [`Transcoder`].

use super::timeline::GaplessTime;
use crate::encoding::{AudioEncoding, Layer, VideoEncoding};
use command_fds::{CommandFdExt, FdMapping};
use starling_live::flv::Tag;
use starling_recording::ffmpeg::{self, Log};
use starling_rtmp::h264::display_delay_ms;
use starling_rtmp::{Media, MediaKind};
use std::io::{self, BufReader, PipeReader, Read, Write};
use std::process::{Child, Stdio};
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};
use std::time::Duration;
use tokio::sync::mpsc;

/// With these options a frame comes out before the next one goes in.
const INPUT: &str =
    "-v error -filter_threads 1 -probesize 32 -analyzeduration 0 -fpsprobesize 0 -max_pixels 16777216 -f flv -i -";
/// Tags that wait for ffmpeg: several seconds. Beyond them the sender is disconnected.
const WAITING_MAX: usize = 256;
const ENCODED_MAX: usize = 64;
/// 20 ms of mono samples at 8 kHz, from which the level is taken.
const LEVEL_BYTES: usize = 320;
/// Time between two checks whether ffmpeg has exited after closing its outputs.
const EXIT_POLL: Duration = Duration::from_millis(10);
pub(super) const TOO_SLOW: &str = "this node is too slow to transcode the stream";

/// Output of ffmpeg.
#[derive(Debug)]
pub(super) enum Encoded {
    Opus {
        at_ms: u32,
        packet: Vec<u8>,
    },
    /// Decibels below the loudest possible sound (RFC 6464).
    Level(u8),
    /// The body of an FLV tag.
    Picture {
        layer: usize,
        at_ms: u32,
        tag: Vec<u8>,
    },
    /// ffmpeg has ended, for this reason.
    Ended(String),
    /// ffmpeg has ended after [`Transcoder::finish`], and has lost nothing.
    Finished,
}

#[derive(Debug)]
pub(super) struct Transcoder {
    /// `None` once the input has ended.
    tags: Option<SyncSender<Vec<u8>>>,
    open_outputs: usize,
    /// The reason with which the latest output has closed.
    failure: String,
    child: Option<Child>,
    log: Log,
    time: GaplessTime,
    /// Time from the first tag to the display of its picture, which ffmpeg takes as 0.
    delay_ms: i32,
    output: mpsc::Sender<Encoded>,
    encoded: mpsc::Receiver<Encoded>,
}

impl Transcoder {
    /// A constant bit rate gives all packets the same size, so that they need no container.
    pub(super) fn audio(encoding: AudioEncoding, start_ms: u32) -> io::Result<Self> {
        let AudioEncoding { channels, packet_bytes } = encoding;
        let arguments = format!(
            "-af aresample=48000:async=1 -ac {channels} -c:a libopus -vbr off -b:a {} -frame_duration 20 -map 0:a -flush_packets 1 -f data pipe:3 \
             -ac 1 -ar 8000 -flush_packets 1 -f s16le pipe:4",
            packet_bytes * 400
        );

        let (this, mut pipes) = Self::start(MediaKind::Audio, &arguments, 2, start_ms)?;
        let mut count = 0_u32;
        let mut samples = [0; LEVEL_BYTES];
        read_all(pipes.pop(), MediaKind::Audio, &this, move |pipe| {
            pipe.read_exact(&mut samples).map(|()| Encoded::Level(level(&samples)))
        })?;

        read_all(pipes.pop(), MediaKind::Audio, &this, move |pipe| {
            let mut packet = vec![0; packet_bytes as usize];
            let at_ms = count.wrapping_mul(20);
            count = count.wrapping_add(1);
            pipe.read_exact(&mut packet).map(|()| Encoded::Opus { at_ms, packet })
        })?;

        Ok(this)
    }

    /// Each layer has a key frame every second, and square pixels: WebRTC knows no others.
    pub(super) fn video(encoding: &VideoEncoding, first: &Media) -> io::Result<Self> {
        let rate = encoding.frame_rate;
        let arguments = encoding.layers.iter().zip(3..).map(|(&Layer { width, height, bitrate }, pipe)| {
            format!(
                "-vf fps={rate},scale='2*ceil(min({width},{height}*dar)/2-0.5)':'2*ceil(min({height},{width}/dar)/2-0.5)':flags=bilinear,setsar=1 \
                 -pix_fmt yuv420p \
                 -c:v libx264 -preset superfast -tune zerolatency -profile:v baseline -threads {} -g {} -sc_threshold 0 -b:v {bitrate} \
                 -maxrate {bitrate} -bufsize {} -flvflags no_duration_filesize+no_sequence_end -flush_packets 1 -f flv pipe:{pipe} ",
                (width * height).div_ceil(1_280 * 720),
                rate.round(),
                bitrate / 2
            )
        });

        let (mut this, pipes) =
            Self::start(MediaKind::Video, &arguments.collect::<String>(), encoding.layers.len(), first.at_ms)?;
        this.delay_ms = display_delay_ms(&first.body).ok().flatten().unwrap_or(0);

        for (layer, pipe) in pipes.into_iter().enumerate() {
            let mut has_begun = false;
            read_all(Some(pipe), MediaKind::Video, &this, move |pipe| {
                if !std::mem::replace(&mut has_begun, true) {
                    // The file's header, and the metadata.
                    pipe.read_exact(&mut [0; 13])?;
                    Tag::read(pipe)?;
                }
                let tag = Tag::read(pipe)?;
                let at_ms = tag.at_ms();
                Ok(Encoded::Picture { layer, at_ms, tag: tag.body().to_vec() })
            })?;
        }

        Ok(this)
    }

    /// Starts ffmpeg with its outputs at the file descriptors from 3 on.
    fn start(kind: MediaKind, arguments: &str, outputs: usize, start_ms: u32) -> io::Result<(Self, Vec<PipeReader>)> {
        let (readers, writers): (Vec<_>, Vec<_>) = (0..outputs).map(|_| io::pipe()).collect::<io::Result<_>>()?;
        let mappings = writers
            .into_iter()
            .zip(3..)
            .map(|(writer, child_fd)| FdMapping { parent_fd: io::PipeWriter::into(writer), child_fd });
        let mut command = match kind {
            MediaKind::Audio => ffmpeg::urgent_command()?,
            MediaKind::Video => ffmpeg::command()?,
        };
        let log = Log::of(&mut command)?;

        command
            .args(INPUT.split(' '))
            .args(arguments.split_whitespace())
            .fd_mappings(mappings.collect())
            .map_err(io::Error::other)?;

        let mut child = command.stdout(Stdio::null()).spawn()?;
        let pipe = child.stdin.take();
        let (tags, waiting) = sync_channel::<Vec<u8>>(WAITING_MAX);
        let (output, encoded) = mpsc::channel(ENCODED_MAX);
        let this = Self {
            tags: Some(tags),
            open_outputs: outputs,
            failure: String::new(),
            child: Some(child),
            log,
            time: GaplessTime::new(start_ms),
            delay_ms: 0,
            output,
            encoded,
        };

        spawn(move || {
            pipe.map(|mut pipe| {
                [Media::flv_header(kind)].into_iter().chain(waiting).try_for_each(|bytes| pipe.write_all(&bytes))
            })
        })?;

        Ok((this, readers))
    }

    pub(super) fn write(&mut self, media: &Media) -> Result<(), String> {
        let at_ms = if media.is_config() { 0 } else { self.time.shorten(media.at_ms) };
        match self.tags.as_ref().map(|tags| tags.try_send(media.flv_tag(at_ms))) {
            Some(Err(TrySendError::Full(_))) => Err(TOO_SLOW.into()),
            // The end of ffmpeg is among its outputs.
            _ => Ok(()),
        }
    }

    /// Ends the input. ffmpeg still transcodes the tags that wait.
    pub(super) fn finish(&mut self) {
        self.tags = None;
    }

    /// The next output, with its time on the sender's timeline. The future may be dropped at any time.
    pub(super) async fn next(&mut self) -> Encoded {
        while self.open_outputs > 0 {
            let mut encoded = self.encoded.recv().await.expect("the transcoder has a sender");
            match &mut encoded {
                Encoded::Opus { at_ms, .. } | Encoded::Picture { at_ms, .. } => {
                    *at_ms = self.time.restore(*at_ms).wrapping_add_signed(self.delay_ms);
                }
                Encoded::Ended(reason) if self.tags.is_none() => {
                    self.failure = std::mem::take(reason);
                    self.open_outputs -= 1;
                    continue;
                }
                _ => {}
            }
            return encoded;
        }

        loop {
            match self.child.as_mut().map(Child::try_wait) {
                Some(Ok(None)) => tokio::time::sleep(EXIT_POLL).await,
                Some(Ok(Some(status))) if status.success() => return Encoded::Finished,
                _ => return Encoded::Ended(self.failure.clone()),
            }
        }
    }
}

impl Drop for Transcoder {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = spawn(move || child.wait());
        }
    }
}

fn spawn<T>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name("transcoder".to_owned()).spawn(move || drop(work())).map(drop)
}

fn read_all(
    pipe: Option<PipeReader>,
    kind: MediaKind,
    Transcoder { output, log, .. }: &Transcoder,
    mut read: impl FnMut(&mut BufReader<PipeReader>) -> io::Result<Encoded> + Send + 'static,
) -> io::Result<()> {
    let mut pipe = BufReader::new(pipe.ok_or(io::ErrorKind::BrokenPipe)?);
    let output = output.clone();
    let failure = match kind {
        MediaKind::Audio => "ffmpeg cannot turn the sound into Opus; send AAC",
        MediaKind::Video => "ffmpeg cannot transcode the pictures",
    };
    let log = log.clone();

    spawn(move || {
        std::iter::from_fn(|| read(&mut pipe).ok())
            .chain(std::iter::once_with(|| Encoded::Ended(log.explain(failure))))
            .try_for_each(|it| output.blocking_send(it))
    })
}

fn level(samples: &[u8]) -> u8 {
    let samples = samples.as_chunks::<2>().0;
    let energy: f64 = samples.iter().map(|sample| (f64::from(i16::from_le_bytes(*sample)) / 32_768.0).powi(2)).sum();
    (-10.0 * (energy / samples.len() as f64).log10()).clamp(0.0, 127.0) as u8
}
