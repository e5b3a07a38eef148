//! The stream benchmark: the CPU of a live composition in real time, beside one ffmpeg graph that does the same to files.
#![expect(clippy::disallowed_methods, reason = "the benchmark measures real time")]

use crate::clips::{self, OPUS_BYTES, ffmpeg, ivf_frames, rtp_packet, vp8_payloads};
use crate::process_usage::{self, children_cpu};
use crate::results::append;
use clap::Args;
use starling_live::{Engine, EngineEvent, Feed, Record, VideoEncoder};
use starling_recording::compose::{Canvas, Composition, Layout};
use starling_recording::log::Event;
use starling_recording::{Codec, Source};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const CAMERAS: u16 = 4;
const CLIP_S: u64 = 10;
const CAMERA: &str = "-f lavfi -i testsrc2=s=640x360:r=30:d=10,noise=alls=8:allf=t -c:v libvpx -deadline realtime -cpu-used 12 -b:v 500k -g 30";
const GRAPH: &str = "-filter_complex [0][2][4][6]xstack=inputs=4:grid=2x2;[1][3][5][7]amix=inputs=4 -filter_complex_threads 1 \
    -c:v libx264 -preset superfast -tune zerolatency -threads 1 -profile:v main -g 60 -sc_threshold 0 -b:v 3000k -minrate 3000k \
    -maxrate 3000k -bufsize 3000k -nal-hrd cbr -c:a aac -aac_coder fast -ac 2 -b:a 128k -f null -";

/// Options of the stream benchmark.
#[derive(Args, Debug)]
pub(crate) struct StreamArguments {
    /// Times that the clips of ten seconds are played.
    #[arg(long, default_value_t = 3)]
    loops: u64,
    /// File to which the results are appended.
    #[arg(long)]
    output: Option<PathBuf>,
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(arguments: &StreamArguments) -> Result<(), Box<dyn Error>> {
    let folder = std::env::temp_dir().join(format!("starling-stream-{}", std::process::id()));
    std::fs::create_dir_all(&folder)?;
    let text = measure(&folder, arguments.loops);
    std::fs::remove_dir_all(&folder)?;
    let text = text?;
    println!("{text}");
    append(arguments.output.as_deref(), &text)?;
    Ok(())
}

fn measure(folder: &Path, loops: u64) -> Result<String, Box<dyn Error>> {
    ffmpeg(folder, &format!("{CAMERA} camera.ivf"))?;
    clips::encode_sound(folder)?;

    let seconds = (loops * CLIP_S) as f64;
    let input = |file: &str| format!("-re -stream_loop {} -threads 1 -i {file} ", loops.saturating_sub(1));
    let before = children_cpu();
    ffmpeg(folder, &((input("camera.ivf") + &input("sound.ogg")).repeat(CAMERAS.into()) + GRAPH))?;

    let floor = (children_cpu() - before).as_secs_f64() / seconds;
    let before = children_cpu();
    let own_before = own_cpu()?;
    let (tags, memory) = stream(folder, loops)?;
    let children = (children_cpu() - before).as_secs_f64() / seconds;
    let own = (own_cpu()? - own_before) / seconds;

    Ok(format!(
        "\nA live stream of {CAMERAS} cameras of 360p with sound in 720p30, {seconds} s: {:.2} cores ({own:.2} of them outside of ffmpeg), \
         {:.2} x one ffmpeg graph ({floor:.2} cores). {:.0} tags/s; memory after each loop {memory:?} MB. {}; load average {}.\n",
        children + own,
        (children + own) / floor,
        tags as f64 / seconds,
        process_usage::machine(),
        process_usage::load_average(),
    ))
}

/// A field of this process in `/proc`, counted from 0.
fn own_field(file: &str, index: usize) -> Result<u64, Box<dyn Error>> {
    Ok(std::fs::read_to_string(format!("/proc/self/{file}"))?.split(' ').nth(index).unwrap_or_default().parse()?)
}

/// Seconds of CPU of this process.
fn own_cpu() -> Result<f64, Box<dyn Error>> {
    Ok((own_field("stat", 13)? + own_field("stat", 14)?) as f64 / 100.0)
}

/// Feeds the clips to an engine. Returns the number of its tags, and the megabytes of this process after each loop.
fn stream(folder: &Path, loops: u64) -> Result<(usize, Vec<u64>), Box<dyn Error>> {
    let camera = std::fs::read(folder.join("camera.ivf"))?;
    let sound = std::fs::read(folder.join("sound.opus"))?;
    let pictures = ivf_frames(&camera);
    let sounds = Vec::from_iter(sound.as_chunks::<OPUS_BYTES>().0.iter().map(|frame| &frame[..]));
    let (events, received) = std::sync::mpsc::channel();
    let on_event =
        move |event| drop(events.send(if let EngineEvent::Ended(result) = event { Some(result) } else { None }));
    let composition = Composition::new(Layout::Grid, Canvas::DEFAULT);
    let engine = Engine::start(composition, VideoEncoder::X264, folder.join("cards"), on_event)?;
    let start = Instant::now();

    let mut records = room();
    let mut memory = Vec::new();
    let mut picture = 0;
    let mut sequence = 0;
    for step in 0..(loops * CLIP_S * 50) as usize {
        std::thread::sleep((start + Duration::from_millis(20) * step as u32).saturating_duration_since(Instant::now()));
        records.extend(packets(CAMERAS, step, step * 960, false, sounds[step % sounds.len()]));
        if picture * 5 <= step * 3 {
            for (payload, is_last) in vp8_payloads(pictures[picture % pictures.len()]) {
                records.extend(packets(0, sequence, picture * 3_000, is_last, &payload));
                sequence += 1;
            }
            picture += 1;
        }

        if !engine.feed(Feed { epoch: 1, records: std::mem::take(&mut records) }) {
            return Err("the composer is too slow".into());
        }

        memory.extend(
            (step % 500 == 499).then(|| own_field("statm", 1)).transpose()?.map(|pages| pages * 4_096 / 1_000_000),
        );
    }

    drop(engine);
    let mut events: Vec<Option<Result<(), String>>> = received.into_iter().collect();
    events.pop().flatten().transpose()?;

    // The decoders count once they have ended.
    std::thread::sleep(Duration::from_millis(500));
    Ok((events.len(), memory))
}

fn room() -> Vec<Record> {
    let person = |number: u16| {
        let name = format!("person-{number}");
        let publish = |track: u16, codec| Event::Published {
            track,
            sid: track.to_string(),
            participant: name.clone(),
            codec,
            source: Source::Unknown,
        };

        let participant = name.clone();
        let identity = name.clone();
        let joined = Event::Joined { participant, identity, name: name.clone(), is_agent: false, kind: 0 };
        [joined, publish(number, Codec::Vp8), publish(CAMERAS + number, Codec::Opus)]
    };
    (0..CAMERAS).flat_map(person).map(Record::Event).collect()
}

/// The same packet of each person.
fn packets(first_track: u16, sequence: usize, timestamp: usize, marker: bool, payload: &[u8]) -> Vec<Record> {
    let packet = rtp_packet(sequence, timestamp, marker, payload);
    (first_track..first_track + CAMERAS).map(|track| Record::Rtp { track, packet: packet.clone() }).collect()
}
