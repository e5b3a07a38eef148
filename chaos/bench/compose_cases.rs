//! The recordings of the composition benchmark, written as the logs of a recorder.

use crate::clips::{OPUS_BYTES, encode_sound, ffmpeg, ivf_frames, rtp_packet, vp8_payloads};
use clap::ValueEnum;
use starling_recording::log::{Epoch, Event, LogFolder};
use starling_recording::remux::SEGMENTS_FOLDER;
use starling_recording::{Codec, Source};
use std::error::Error;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

/// Length of the clips in seconds. A longer recording repeats them.
pub(crate) const CLIP_S: u64 = 60;
/// Microphones that are not muted.
const MICROPHONES_MAX: usize = 4;
/// Log time between two writes, in which each rate of packets has a whole number of them.
const STEP_MS: usize = 200;
const CAMERA: &str = "testsrc2=s=1280x720:r=30";
const VP8: &str = "-c:v libvpx -deadline realtime -cpu-used 8 -auto-alt-ref 0 -threads 1";

/// What a recording shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Case {
    /// Four cameras of 720p30.
    Four,
    /// Sixteen such cameras.
    Sixteen,
    /// A screen of 1080p5, with a new page of text every ten seconds.
    Slides,
}

/// One encoding of a video.
#[derive(Clone, Copy)]
struct Layer {
    height: usize,
    kbps: usize,
}

impl Layer {
    fn file(self) -> String {
        format!("{}.ivf", self.height)
    }
}

/// One track or layer of the log.
struct Stream<'a> {
    frames: Vec<&'a [u8]>,
    rate: usize,
    is_video: bool,
    packets: usize,
}

impl Case {
    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Four => "four cameras",
            Self::Sixteen => "sixteen cameras",
            Self::Slides => "slides",
        }
    }

    /// In a grid, the presenter's plate would take half of the picture.
    pub(crate) const fn layout(self) -> &'static str {
        if matches!(self, Self::Slides) { "single" } else { "grid" }
    }

    /// Tiles in each row and column.
    pub(crate) const fn side(self) -> usize {
        match self {
            Self::Four => 2,
            Self::Sixteen => 4,
            Self::Slides => 1,
        }
    }

    /// The filters that make a participant's picture.
    pub(crate) fn picture(self) -> String {
        if self != Self::Slides {
            return CAMERA.to_owned();
        }

        let mut filters = "color=white:s=1920x1080:r=1/10".to_owned();
        for line in 1..=10 {
            let numbers = (1..=4).map(|column| format!("Paragraph-%{{eif\\:(n+{line})*7919*{column}\\:d}}"));
            let text = numbers.collect::<Vec<_>>().join("__");
            let _ = write!(filters, ",drawtext=text='{text}':fontsize=40:x=100:y={}", line * 90);
        }
        filters + ",fps=5"
    }

    /// The best layer, and the one that fits a tile, with the bit rates of LiveKit's presets.
    const fn layers(self) -> (Layer, Option<Layer>) {
        let camera = Layer { height: 720, kbps: 1_700 };
        match self {
            Self::Four => (camera, Some(Layer { height: 360, kbps: 450 })),
            Self::Sixteen => (camera, Some(Layer { height: 180, kbps: 160 })),
            Self::Slides => (Layer { height: 1080, kbps: 1_500 }, None),
        }
    }

    const fn frame_rate(self) -> usize {
        if matches!(self, Self::Slides) { 5 } else { 30 }
    }

    /// Writes the log of a recording into `folder`, from clips that are encoded into `clips` once.
    pub(crate) fn record(self, clips: &Path, folder: &Path, seconds: u64) -> Result<(), Box<dyn Error>> {
        let (best, small) = self.layers();
        let read = |layer: Layer| {
            if !clips.join(layer.file()).exists() {
                let input = format!("-f lavfi -i {} -t {CLIP_S} -vf scale=-2:{}", self.picture(), layer.height);
                ffmpeg(
                    clips,
                    &format!("{input} {VP8} -b:v {}k -g {} {}", layer.kbps, 10 * self.frame_rate(), layer.file()),
                )?;
            }
            Ok::<_, Box<dyn Error>>(std::fs::read(clips.join(layer.file()))?)
        };
        let best = read(best)?;
        let small = small.map(read).transpose()?;
        if !clips.join("sound.opus").exists() {
            encode_sound(clips)?;
        }
        let sound = std::fs::read(clips.join("sound.opus"))?;

        let epoch = Epoch { number: 1, started_unix_us: 0, salt: 1 };
        let mut log = LogFolder::create(&folder.join(SEGMENTS_FOLDER), epoch)?;
        let mut streams = self.publish(&mut log, &best, small.as_deref(), &sound)?;
        for step in 0..seconds as usize * 1_000 / STEP_MS {
            write_step(&mut log, &mut streams, step)?;
        }

        let end = Duration::from_secs(seconds);
        log.writer().event(&Event::Speakers { participants: Vec::new() }, end)?;
        Ok(log.finish(end)?)
    }

    /// Logs the participants and their tracks. The number of a track is its index in the result.
    fn publish<'a>(
        self,
        log: &mut LogFolder,
        best: &'a [u8],
        small: Option<&'a [u8]>,
        sound: &'a [u8],
    ) -> Result<Vec<Stream<'a>>, Box<dyn Error>> {
        let video = |file| Stream { frames: ivf_frames(file), rate: self.frame_rate(), is_video: true, packets: 0 };
        let mut events = Vec::new();
        let mut streams = Vec::new();
        for person in 0..self.side().pow(2) {
            let name = format!("Person {person}");
            let sid = format!("TR_{person}");
            let publish = |track: usize, sid: String, codec, source| Event::Published {
                track: track as u16,
                sid,
                participant: name.clone(),
                codec,
                source,
            };
            events.push(Event::Joined {
                participant: name.clone(),
                identity: name.clone(),
                name: name.clone(),
                is_agent: false,
                kind: 0,
            });

            let source = if self == Self::Slides { Source::ScreenShare } else { Source::Camera };
            events.push(publish(streams.len(), sid.clone(), Codec::Vp8, source));
            streams.push(video(best));
            if person < MICROPHONES_MAX {
                events.push(publish(streams.len(), format!("{sid}a"), Codec::Opus, Source::Microphone));
                streams.push(Stream {
                    frames: sound.as_chunks::<OPUS_BYTES>().0.iter().map(|frame| &frame[..]).collect(),
                    rate: 50,
                    is_video: false,
                    packets: 0,
                });
            }
            if let Some(small) = small {
                events.push(Event::TileLayer {
                    track: streams.len() as u16,
                    sid,
                    participant: name.clone(),
                    codec: Codec::Vp8,
                });
                streams.push(video(small));
            }
        }

        for event in &events {
            log.writer().event(event, Duration::ZERO)?;
        }
        Ok(streams)
    }
}

/// Logs the packets of one step in the order of their times.
fn write_step(log: &mut LogFolder, streams: &mut [Stream<'_>], step: usize) -> Result<(), Box<dyn Error>> {
    let mut packets = Vec::new();
    for (track, stream) in (0..).zip(streams) {
        let per_step = stream.rate * STEP_MS / 1_000;
        for index in step * per_step..(step + 1) * per_step {
            let frame = stream.frames[index % stream.frames.len()];
            let (payloads, clock_rate) = match stream.is_video {
                true => (vp8_payloads(frame).collect(), 90_000),
                false => (vec![(frame.to_vec(), false)], 48_000),
            };

            let at = Duration::from_secs(index as u64) / stream.rate as u32;
            for (payload, is_last) in payloads {
                packets.push((
                    at,
                    track,
                    rtp_packet(stream.packets, index * clock_rate / stream.rate, is_last, &payload),
                ));
                stream.packets += 1;
            }
        }
    }

    packets.sort_by_key(|(at, ..)| *at);
    for (at, track, packet) in packets {
        log.writer().rtp(track, &packet, at)?;
        log.write(at)?;
    }
    Ok(())
}
