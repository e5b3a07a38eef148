//! Runs a [`Composer`] on a thread, with three more for the pipes of each ffmpeg. Every queue between them is bounded.
#![expect(clippy::disallowed_methods, reason = "the shell reads the clock")]

use crate::composer::{Composer, DELAY_US, DecoderId, Effect, Input};
use crate::compositor::Card;
use crate::feed::{Demand, Feed};
use crate::ffmpeg::{self, VideoEncoder};
use crate::flv::Tag;
use crate::frame_queue::{FrameQueue, RawFrame};
use crate::nut::NutReader;
use crate::picture::Fitting;
use parking_lot::Mutex;
use starling_recording::compose::Composition;
use starling_recording::ffmpeg::{Log, last_lines, start_error};
use starling_recording::layout::Canvas;
use starling_recording::matroska::pipe::{FIRST_TRACK, SECOND_TRACK, frame_header, raw_header};
use std::collections::BTreeMap;
use std::io::{self, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

const INPUTS_MAX: usize = 128;
/// Frames that wait for a decoder, or cards for libass.
const QUEUE_MAX: usize = 256;
/// Frames that wait for the encoder. Beyond them, ffmpeg repeats pictures.
const FRAMES_MAX: usize = 60;
/// Time in which a decoder finishes what it has before it is killed.
const DECODER_END: Duration = Duration::from_secs(2);

/// Output of an [`Engine`], on one of its threads.
#[derive(Debug)]
pub enum EngineEvent {
    /// The next tag of the stream.
    Tag(Tag),
    /// The encoder has ended; with its last message if that was not on request.
    Ended(Result<(), String>),
}

/// A running composition. When it is dropped, it plays out what it has, and ends.
#[derive(Debug)]
pub struct Engine {
    inputs: SyncSender<Input>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    demand: Mutex<Demand>,
    is_stopped: AtomicBool,
}

impl Engine {
    /// Starts the encoder. `folder` is the engine's own, for temporary files.
    ///
    /// # Errors
    /// When ffmpeg or a thread cannot be started.
    pub fn start(
        composition: Composition,
        video_encoder: VideoEncoder,
        folder: PathBuf,
        on_event: impl FnMut(EngineEvent) + Send + 'static,
    ) -> Result<Self, String> {
        let start = || {
            let (mut encoder, log) = ffmpeg::encoder(&composition, video_encoder)?;
            let (frames, waiting) = sync_channel(FRAMES_MAX);
            let pipe = encoder.stdin.take();
            let header = raw_header(composition.canvas, composition.encoding.frame_rate());
            spawn(move || pipe.map(|pipe| write_frames(pipe, &header, &waiting)))?;
            spawn(move || read_tags(encoder, &log, on_event))?;

            let (inputs, received) = sync_channel(INPUTS_MAX);
            let (cards, undrawn) = sync_channel(QUEUE_MAX);
            let canvas = composition.canvas;
            let drawn = inputs.clone();
            spawn(move || draw_cards(&folder, canvas, undrawn, &drawn))?;

            let engine = Self { inputs: inputs.clone(), shared: Arc::default() };
            let shared = Arc::clone(&engine.shared);
            let composer = Composer::new(composition);
            spawn(move || {
                let frames = FrameQueue::new(frames);
                Shell { inputs, frames, cards, decoders: BTreeMap::new() }.run(composer, &received, &shared)
            })?;

            Ok(engine)
        };
        start().map_err(|error: io::Error| start_error(&error))
    }

    /// Passes records on without waiting. Returns false if the composer is too far behind for them.
    pub fn feed(&self, feed: Feed) -> bool {
        self.inputs.try_send(Input::Feed(feed)).is_ok()
    }

    /// Sizes and key frames that the composer needed at its last frame.
    pub fn demand(&self) -> Demand {
        self.shared.demand.lock().clone()
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
    }
}

fn spawn<T>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name("composer".to_owned()).spawn(move || drop(work())).map(drop)
}

struct Shell {
    inputs: SyncSender<Input>,
    frames: FrameQueue,
    cards: SyncSender<Card>,
    decoders: BTreeMap<DecoderId, SyncSender<Vec<u8>>>,
}

impl Shell {
    fn run(mut self, mut composer: Composer, inputs: &Receiver<Input>, shared: &Shared) {
        let started = Instant::now();
        let mut ends_us = i64::MAX;
        let now_us = || started.elapsed().as_micros() as i64;
        while composer.deadline_us() < ends_us {
            let wait = u64::try_from(composer.deadline_us() - now_us()).ok().map(Duration::from_micros);
            let input = wait.and_then(|wait| inputs.recv_timeout(wait).ok()).unwrap_or(Input::Tick);
            if matches!(input, Input::Tick) {
                let mut demand = composer.demand();
                demand.late_sound_s = demand.late_sound_s.saturating_add(self.frames.dropped_s());
                *shared.demand.lock() = demand;
                if shared.is_stopped.load(Ordering::Relaxed) {
                    ends_us = ends_us.min(now_us() + DELAY_US);
                }
            }

            composer.handle(input, now_us());
            while let Some(effect) = composer.poll_effect() {
                match effect {
                    Effect::StartDecoder { decoder, fitting, header } => {
                        if let Err(error) = self.start_decoder(decoder, fitting, header) {
                            tracing::warn!(%error, "decoder not started");
                            composer.handle(Input::DecoderEnded(decoder), now_us());
                        }
                    }
                    // The composer replaces a decoder before its queue is full.
                    Effect::Decode { decoder, bytes } => drop(self.decoders.get(&decoder).map(|it| it.try_send(bytes))),
                    Effect::StopDecoder(decoder) => drop(self.decoders.remove(&decoder)),
                    Effect::DrawCard(card) => drop(self.cards.try_send(card)),
                    Effect::Encode { at_ms, picture, pcm } => {
                        if !self.frames.push(at_ms, picture, &pcm) {
                            return;
                        }
                    }
                }
            }
        }
    }

    fn start_decoder(&mut self, decoder: DecoderId, fitting: Option<Fitting>, header: Vec<u8>) -> io::Result<()> {
        let (frames, waiting) = sync_channel::<Vec<u8>>(QUEUE_MAX);
        let inputs = self.inputs.clone();
        spawn(move || {
            if let Err(error) = decode(decoder, fitting, header, waiting, &inputs) {
                tracing::warn!(%error, "decoder failed");
            }
            inputs.send(Input::DecoderEnded(decoder))
        })?;

        self.decoders.insert(decoder, frames);
        Ok(())
    }
}

/// Runs a decoder until its frames end.
fn decode(
    decoder: DecoderId,
    fitting: Option<Fitting>,
    header: Vec<u8>,
    frames: Receiver<Vec<u8>>,
    inputs: &SyncSender<Input>,
) -> io::Result<()> {
    let (mut child, log) = ffmpeg::decoder(fitting)?;
    let (Some(mut pipe), Some(output)) = (child.stdin.take(), child.stdout.take()) else { return Ok(()) };
    let (is_read, read) = sync_channel::<()>(0);
    let inputs = inputs.clone();
    let started = spawn(move || -> io::Result<()> {
        let _is_read = is_read;
        let mut reader = NutReader::new(BufReader::new(output))?;
        loop {
            let (at_us, bytes) = reader.frame()?;
            inputs.send(Input::Decoded { decoder, at_us, bytes }).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
    });

    // A decoder that has crashed closes its pipe.
    let written = [header].into_iter().chain(frames).try_for_each(|bytes| pipe.write_all(&bytes));
    drop(pipe);
    let _ = read.recv_timeout(DECODER_END);
    child.kill().and_then(|()| child.wait()).and(started)?;
    written.map_err(|_| io::Error::other(log.explain("ffmpeg has ended")))
}

fn write_frames(mut pipe: ChildStdin, header: &[u8], frames: &Receiver<RawFrame>) -> io::Result<()> {
    pipe.write_all(header)?;
    for RawFrame { at_ms, picture, sound } in frames {
        for (track, at_ms, bytes) in [(SECOND_TRACK, sound.at_ms, &*sound.pcm), (FIRST_TRACK, at_ms, picture.bytes())] {
            pipe.write_all(&frame_header(track, at_ms, true, bytes.len()))?;
            pipe.write_all(bytes)?;
        }
    }
    Ok(())
}

fn read_tags(mut encoder: Child, log: &Log, mut on_event: impl FnMut(EngineEvent)) {
    if let Some(mut output) = encoder.stdout.take().map(BufReader::new)
        && Tag::skip_file_header(&mut output).is_ok()
    {
        std::iter::from_fn(|| Tag::read(&mut output).ok()).for_each(|tag| on_event(EngineEvent::Tag(tag)));
    }

    on_event(EngineEvent::Ended(match encoder.wait() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(log.explain(&format!("the encoder ended with {status}"))),
        Err(error) => Err(start_error(&error)),
    }));
}

/// Draws one card after the other. Without libass, the stream has no names.
fn draw_cards(folder: &std::path::Path, canvas: Canvas, cards: Receiver<Card>, inputs: &SyncSender<Input>) {
    for card in cards {
        let drawn = std::fs::create_dir_all(folder)
            .and_then(|()| std::fs::write(folder.join(ffmpeg::CARD_FILE), card.subtitles(canvas)))
            .and_then(|()| ffmpeg::card(folder, canvas, card.area(canvas), card.is_plate())?.output());
        match drawn {
            Ok(output) => {
                if !output.status.success() {
                    tracing::warn!(error = last_lines(&output.stderr), "name not drawn");
                }
                drop(inputs.send(Input::CardDrawn(card, output.stdout)));
            }
            Err(error) => tracing::warn!(%error, "name not drawn"),
        }
    }

    // The folder does not exist if no name was drawn.
    let _ = std::fs::remove_dir_all(folder);
}
