//! Cuts a stream into HLS parts, segments or images, by an ffmpeg of its own. No text of a user is among its arguments.

use crate::fmp4::{Fmp4Splitter, Fragment};
use crate::stream::Tags;
use crate::transport_stream::{Segment, TsSplitter};
use starling_live::flv::{FlvWriter, Tag};
use starling_recording::ffmpeg::{Log, command, start_error};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::timeout;

const INPUT: &str = "-v error -analyzeduration 100000 -fpsprobesize 0 -threads 1 -f flv -i pipe:0";
/// Removes the filler (NAL type 12) of the constant bit rate, which would cost each viewer megabits for a still picture, and its timing
/// messages (6), which in a transport stream would precede the parameter set that they refer to.
const COPY: &str = "-map 0:v -map 0:a -c copy -bsf:v filter_units=remove_types=6|12";
const PARTS: &str = "-movflags empty_moov+default_base_moof+frag_keyframe+skip_trailer -frag_duration 490000 -f mp4";
/// Longest time in which ffmpeg takes a tag, or makes an image.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Time of the first image. At the start of a stream, the videos still wait for their key frames and decoders.
const FIRST_IMAGE_MS: u32 = 2_000;
/// Pictures that are decoded for one image. If its key frame is further back, the next key frame becomes the image.
const DECODED_MAX: usize = 300;
const TOO_SLOW: &str = "this node is too slow for the stream";

/// A stream from its next key frame on. Each method returns when the stream ends, or with the reason of a failure.
#[derive(Debug)]
pub struct Cutter {
    tags: Tags,
    writer: FlvWriter,
    receiver: Receiver<Tag>,
}

impl Cutter {
    pub(crate) fn new(tags: &Tags) -> Option<Self> {
        tags.subscribe().map(|(writer, receiver)| Self { tags: tags.clone(), writer, receiver })
    }

    /// Cuts fragmented MP4, at each key frame and after half a second.
    ///
    /// # Errors
    /// If ffmpeg fails or lags.
    pub async fn parts(self, mut take: impl FnMut(Fragment)) -> Result<(), String> {
        let mut splitter = Fmp4Splitter::default();
        let each = |bytes: &[u8]| {
            splitter.push(bytes).into_iter().for_each(&mut take);
            Ok(())
        };
        self.copy(PARTS, each).await
    }

    /// Cuts a transport stream whose times begin at `start_ms`, at the first key frame after `frames_min` pictures.
    ///
    /// # Errors
    /// If ffmpeg fails or lags, and the error of `take`.
    pub async fn segments(
        self,
        frames_min: u32,
        start_ms: u64,
        mut take: impl FnMut(Segment) -> Result<(), String>,
    ) -> Result<(), String> {
        let mut splitter = TsSplitter::new(frames_min);
        let format = format!("-output_ts_offset {start_ms}ms -f mpegts");
        self.copy(&format, |bytes| splitter.push(bytes).into_iter().try_for_each(&mut take)).await?;
        splitter.finish().map_or(Ok(()), take)
    }

    /// Makes a JPEG in each interval. A side of 0 follows from the other one. `take` also gets the age of the picture, which grows while
    /// ffmpeg lags.
    ///
    /// # Errors
    /// If ffmpeg fails or lags, and the error of `take`.
    pub async fn images(
        mut self,
        interval_ms: u32,
        size: (u32, u32),
        mut take: impl FnMut(Vec<u8>, Duration) -> Result<(), String>,
    ) -> Result<(), String> {
        let scale = match size {
            (0, 0) => "iw:ih".to_owned(),
            (0, height) => format!("-1:{height}"),
            (width, 0) => format!("{width}:-1"),
            (width, height) => format!(
                "{width}:{height}:force_original_aspect_ratio=decrease,format=yuvj444p,pad={width}:{height}:-1:-1"
            ),
        };

        let mut due_ms = FIRST_IMAGE_MS;
        let mut pictures = Vec::new();
        while let Some(tag) = next(&mut self.receiver).await? {
            if tag.is_key_frame() {
                pictures.clear();
            } else if !tag.is_picture() || !(1..DECODED_MAX).contains(&pictures.len()) {
                continue;
            }

            // Times are rounded, and a key frame is the cheapest image.
            let late_ms = tag.at_ms().saturating_add(2).checked_sub(due_ms);
            pictures.push(tag);
            if let Some(late_ms) = late_ms {
                due_ms = due_ms.saturating_add((late_ms + 1).next_multiple_of(interval_ms.max(1)));
                let (image, age) = self.image_of_last(&pictures, &scale).await?;
                take(image, age)?;
            }
        }

        if due_ms == FIRST_IMAGE_MS && !pictures.is_empty() {
            let (image, age) = self.image_of_last(&pictures, &scale).await?;
            take(image, age)?;
        }
        Ok(())
    }

    async fn image_of_last(&self, pictures: &[Tag], scale: &str) -> Result<(Vec<u8>, Duration), String> {
        let mut writer = self.tags.writer();
        let last = pictures.len() - 1;
        let file = pictures.iter().map(|tag| writer.write(tag)).collect::<Vec<_>>().concat();
        let arguments = format!(
            "-an -frames:v 1 -vf trim=start_frame={last},scale={scale} -threads 1 -c:v mjpeg -q:v 3 -f image2pipe"
        );
        let image = timeout(TIMEOUT, convert(&arguments, file)).await.map_err(|_| TOO_SLOW)??;
        Ok((image, self.tags.age(&pictures[last])))
    }

    async fn copy(mut self, format: &str, mut take: impl FnMut(&[u8]) -> Result<(), String>) -> Result<(), String> {
        let (mut child, log) = ffmpeg(&format!("{COPY} {format} -flush_packets 1"))?;
        let (mut input, mut output) = child.stdin.take().zip(child.stdout.take()).ok_or("ffmpeg has no pipes")?;
        let writing = async move {
            while let Some(tag) = next(&mut self.receiver).await? {
                let written = timeout(TIMEOUT, input.write_all(&self.writer.write(&tag))).await;
                if written.map_err(|_| TOO_SLOW)?.is_err() {
                    return Err(explain(log, "ffmpeg has ended").await);
                }
            }
            Ok::<(), String>(())
        };

        let reading = async {
            let mut buffer = vec![0; 64 * 1_024];
            while let Ok(length @ 1..) = output.read(&mut buffer).await {
                take(&buffer[..length])?;
            }
            Ok(())
        };
        tokio::try_join!(writing, reading).map(drop)
    }
}

async fn next(receiver: &mut Receiver<Tag>) -> Result<Option<Tag>, String> {
    match receiver.recv().await {
        Ok(tag) => Ok(Some(tag)),
        Err(RecvError::Closed) => Ok(None),
        Err(RecvError::Lagged(_)) => Err(TOO_SLOW.to_owned()),
    }
}

fn ffmpeg(output: &str) -> Result<(Child, Log), String> {
    let started = command().and_then(|mut command| {
        let log = Log::of(command.args(INPUT.split(' ')).args(output.split(' ')).arg("pipe:1"))?;
        Ok((Command::from(command).kill_on_drop(true).spawn()?, log))
    });
    started.map_err(|error| start_error(&error))
}

async fn explain(log: Log, failure: &'static str) -> String {
    tokio::task::spawn_blocking(move || log.explain(failure)).await.unwrap_or_else(|_| failure.to_owned())
}

async fn convert(arguments: &str, file: Vec<u8>) -> Result<Vec<u8>, String> {
    let (mut child, log) = ffmpeg(arguments)?;
    let mut input = child.stdin.take().ok_or("ffmpeg has no pipes")?;
    let (_, output) = tokio::join!(async move { input.write_all(&file).await }, child.wait_with_output());
    let image = output.map(|output| output.stdout).unwrap_or_default();
    if image.is_empty() { Err(explain(log, "ffmpeg has made no image").await) } else { Ok(image) }
}
