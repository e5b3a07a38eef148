//! End-to-end tests from packets to composed videos with real codecs. Simultaneous flashes and beeps must stay simultaneous.

mod parts;
mod pictures;
mod versions;

use super::*;
use crate::codec::Codec;
use crate::log::Event;
use crate::manifest::{Gap, GapReason};
use crate::remux::{TRACKS_FOLDER, join_pieces, remux};
use crate::testing::{Encoded, Meeting, Network, TemporaryFolder, encode, ffmpeg};
use std::process::Command;
use std::sync::atomic::{AtomicI32, Ordering};

const S: i64 = 1_000_000;
const MS: i64 = 1000;

/// Grey video with a white flash of 100 ms in each second, `phase_ms` after the second starts.
pub(super) fn flashes(size: &str, seconds: i64, phase_ms: i64) -> Vec<Encoded> {
    let flash = format!("drawbox=c=white:t=fill:enable='lt(mod(t+1.001-{}/1000,1),0.1)'", phase_ms);
    encode(Codec::Vp8, &format!("color=c=0x303030:s={size}:r=30:d={seconds},{flash}"))
}

/// Silence with a beep at the times of the flashes.
pub(super) fn beeps(seconds: i64, phase_ms: i64) -> Vec<Encoded> {
    encode(
        Codec::Opus,
        &format!("aevalsrc='0.4*sin(2*PI*1000*t)*lt(mod(t+1-{phase_ms}/1000,1),0.1)':s=48000:d={seconds}"),
    )
}

/// Times in microseconds at which a signal exceeds its threshold after at least 200 ms below it.
fn onsets(loud: impl Iterator<Item = bool>, step_us: f64) -> Vec<i64> {
    let mut onsets = Vec::new();
    let mut quiet = i64::MAX;
    for (index, is_loud) in loud.enumerate() {
        if is_loud && quiet as f64 * step_us > 200_000.0 {
            onsets.push((index as f64 * step_us) as i64);
        }
        quiet = if is_loud { 0 } else { quiet.saturating_add(1) };
    }
    onsets
}

/// Times at which an area of a video becomes white.
pub(super) fn flash_times(video: &Path, area: &str) -> Vec<i64> {
    let pixels = ffmpeg(&format!(
        "-i {} -vf crop={area},scale=1:1:flags=area,setsar=1,format=gray -f rawvideo -",
        video.display()
    ));
    onsets(pixels.iter().map(|pixel| *pixel > 120), 1e6 / 30.0)
}

/// Times at which a video becomes loud.
pub(super) fn beep_times(video: &Path) -> Vec<i64> {
    let samples = ffmpeg(&format!("-i {} -vn -ac 1 -ar 8000 -f s16le -", video.display()));
    let samples: Vec<i16> = samples.as_chunks().0.iter().map(|pair| i16::from_le_bytes(*pair)).collect();
    onsets(samples.chunks(16).map(|part| part.iter().any(|sample| sample.unsigned_abs() > 3000)), 2000.0)
}

/// Asserts that all events were found within 40 ms of their true time.
#[track_caller]
pub(super) fn assert_in_time(found: &[i64], expected: &[i64]) {
    let late: Vec<i64> = found.iter().zip(expected).map(|(found, expected)| (found - expected) / MS).collect();
    println!("late by {late:?} ms");
    let is_in_time = found.len() == expected.len() && found.iter().zip(expected).all(|(a, b)| (a - b).abs() <= 40 * MS);
    assert!(is_in_time, "found at {found:?}, expected at {expected:?}");
}

pub(super) fn compose_quietly(folder: &Path, manifest: &Manifest, layout: Layout, size: &str) -> PathBuf {
    let composed =
        compose(folder, manifest, &Composition::new(layout, size.parse().unwrap()), &ThisMachine, |_| {}).unwrap();
    assert_eq!(composed.undecodable_tracks, BTreeSet::new());
    composed.path
}

#[test]
fn audio_and_video_stay_in_sync_despite_wrong_clocks() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    let ada = Network { drift_ppm: 1000, clock_error_us: 7_300 * MS, ..Network::default() };
    meeting.join(0, "ada", ada.delay_us);
    meeting.publish(100 * MS, "ada", 1, Codec::Opus, &beeps(7, 400), ada);
    meeting.publish(100 * MS, "ada", 2, Codec::Vp8, &flashes("160x90", 7, 400), Network { drift_ppm: 0, ..ada });

    // Bob joins later with another picture size, and his network loses an audio packet now and then.
    let bob =
        Network { clock_error_us: -900 * MS, delay_us: 60 * MS, loses: |count| count % 90 == 70, ..Network::default() };
    meeting.join(2000 * MS, "bob", bob.delay_us);
    meeting.publish(2000 * MS, "bob", 3, Codec::Opus, &beeps(5, 0), bob);
    meeting.publish(2000 * MS, "bob", 4, Codec::Vp8, &flashes("96x96", 5, 0), Network { loses: |_| false, ..bob });
    meeting.event(2500 * MS, Event::Speakers { participants: vec!["bob".to_owned()] });
    meeting.record(folder.path(), 1, 0, 7200 * MS);

    let manifest = remux(folder.path()).unwrap();
    assert_eq!((manifest.tracks.len(), manifest.gaps.len()), (4, 0));
    assert!(manifest.tracks.iter().any(|track| track.lost_packets > 0));

    let video = compose_quietly(folder.path(), &manifest, Layout::Grid, "320x90");

    let own: Vec<i64> = (0..7).map(|second| second * S + 500 * MS).collect();
    let other: Vec<i64> = (2..7).map(|second| second * S).collect();

    // Until Bob joins, Ada's video fills the canvas, so her flash at 0.5 s appears on both halves.
    assert_in_time(&flash_times(&video, "140:80:10:5"), &own);
    assert_in_time(&flash_times(&video, "60:60:210:15"), &[&own[..2], &other].concat());
    let mut all = [own, other].concat();
    all.sort_unstable();
    assert_in_time(&beep_times(&video), &all);

    let probe = Command::new("ffprobe")
        .args("-v warning -show_entries stream=codec_name,width,nb_frames:format=duration -of csv=p=0".split(' '))
        .arg(&video)
        .output()
        .unwrap();
    assert_eq!(String::from_utf8_lossy(&probe.stderr), "");

    let text = String::from_utf8_lossy(&probe.stdout);
    assert!(text.starts_with("h264,320,21"), "{text}");
    assert!(text.contains("aac"), "{text}");

    let bytes = std::fs::read(&video).unwrap();
    let offset = |name: &[u8]| bytes.windows(4).position(|window| window == name).unwrap();
    assert!(offset(b"moov") < offset(b"mdat"), "the index must precede the media, so that players can start early");

    let mut beside: Vec<_> =
        std::fs::read_dir(video.parent().unwrap()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    beside.sort();
    assert_eq!(beside, ["grid-preview.jpg", "grid-preview.vtt", "grid.jpg", "grid.mp4", "speakers.vtt"]);
}

/// One core for a number of parts.
struct Cancelled(AtomicI32);

impl Cancelled {
    fn after(parts: i32) -> Self {
        Self(parts.into())
    }
}

impl Resources for Cancelled {
    fn cores(&self) -> usize {
        1
    }

    fn with_core(&self, work: &mut dyn FnMut()) {
        if self.0.fetch_sub(1, Ordering::Relaxed) > 0 {
            work();
        }
    }
}

#[test]
fn composition_survives_a_new_recorder_a_resize_and_a_crash() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    let mut frames = flashes("160x90", 3, 500);
    let smaller = flashes("80x60", 4, 500).into_iter();
    frames.extend(smaller.map(|frame| Encoded { at_us: frame.at_us + 3 * S, ..frame }));
    meeting.join(0, "ada", Network::default().delay_us);
    meeting.publish(0, "ada", 1, Codec::Vp8, &frames, Network::default());
    meeting.publish(0, "ada", 2, Codec::Opus, &beeps(7, 500), Network::default());
    meeting.record(folder.path(), 1, 0, 4200 * MS);
    meeting.record(folder.path(), 2, 4700 * MS, 7000 * MS);

    let manifest = remux(folder.path()).unwrap();
    assert_eq!(manifest.gaps.len(), 1);
    assert!((manifest.gaps[0].span.from_us - 4200 * MS).abs() < 50 * MS, "{:?}", manifest.gaps);
    assert_eq!((manifest.tracks.len(), manifest.participants.len()), (4, 1));

    // Interrupt the composition; the next one must reuse its finished parts.
    let speaker = Composition::new(Layout::Speaker, "160x90".parse().unwrap());
    let mut first = Vec::new();
    let cancelled = compose(folder.path(), &manifest, &speaker, &Cancelled::after(2), |part| first.push(part.span));
    assert!(matches!(cancelled, Err(ComposeError::Cancelled)) && first.len() == 2);

    let mut reused = Vec::new();
    let mut shares = Vec::new();
    let composed = compose(folder.path(), &manifest, &speaker, &ThisMachine, |part| {
        reused.extend(part.took.is_none().then_some(part.span));
        shares.push(part.share);
    });

    assert_eq!(reused, first);
    assert!(shares.is_sorted() && (0.98..=1.0).contains(shares.last().unwrap()), "{shares:?}");

    let beeps = beep_times(&composed.unwrap().path);
    assert_in_time(&beeps, &[500 * MS, 1500 * MS, 2500 * MS, 3500 * MS, 5500 * MS, 6500 * MS]);
}

#[test]
fn undecodable_tracks_are_left_out_and_others_are_unaffected() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    for (number, name) in [(1, "ada"), (3, "bob")] {
        meeting.join(0, name, Network::default().delay_us);
        meeting.publish(0, name, number, Codec::Vp8, &flashes("160x90", 3, 500), Network::default());
        meeting.publish(0, name, number + 1, Codec::Opus, &beeps(3, 500), Network::default());
    }

    meeting.record(folder.path(), 1, 0, 3 * S);
    let manifest = remux(folder.path()).unwrap();
    let of_ada: Vec<_> = manifest.tracks.iter().filter(|track| track.participant == "ada").collect();
    for track in &of_ada {
        std::fs::write(folder.path().join(TRACKS_FOLDER).join(track.file_name()), "no video").unwrap();
    }

    let composed = compose(
        folder.path(),
        &manifest,
        &Composition::new(Layout::Grid, "320x90".parse().unwrap()),
        &ThisMachine,
        |_| {},
    )
    .unwrap();
    assert_eq!(composed.undecodable_tracks, of_ada.iter().map(|track| track.sid.clone()).collect());

    let flashed = [500 * MS, 1500 * MS, 2500 * MS];
    assert_eq!(flash_times(&composed.path, "140:80:10:5"), Vec::<i64>::new());
    assert_in_time(&flash_times(&composed.path, "140:80:170:5"), &flashed);
    assert_in_time(&beep_times(&composed.path), &flashed);
}

/// Brightest pixel of an area in the middle of a video.
fn brightest(video: &Path, area: &str) -> u8 {
    let filters = format!("crop={area},format=gray");
    let pixels = ffmpeg(&format!("-ss 1 -i {} -frames:v 1 -vf {filters} -f rawvideo -", video.display()));
    pixels.into_iter().max().unwrap_or_default()
}

#[test]
fn picture_has_names_and_a_plate_instead_of_a_camera() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    for (participant, name) in [("ada", r"Ada {\an7}\N'];[in]%"), ("bob", "محمد"), ("eve", "🦊")] {
        let identity = participant.to_owned();
        let participant = participant.to_owned();
        meeting.event(0, Event::Joined { participant, identity, name: name.to_owned(), is_agent: false, kind: 0 });
    }

    let dark = encode(Codec::Vp8, "color=c=0x303030:s=160x90:r=30:d=2");
    meeting.publish(0, "ada", 1, Codec::Vp8, &dark, Network::default());
    meeting.publish(0, "bob", 2, Codec::Opus, &beeps(2, 500), Network::default());
    meeting.record(folder.path(), 1, 0, 2 * S);

    let manifest = remux(folder.path()).unwrap();

    // Ada's camera is on the left, Bob's plate on the right. Eve has sent nothing.
    let video = compose_quietly(folder.path(), &manifest, Layout::Grid, "640x180");
    let name = "160:30:0:150";
    let plate_name = "160:30:320:150";
    let initials = "80:80:440:50";
    for area in [name, plate_name, initials] {
        // At this size, the strokes of a light font such as Noto Sans cover no whole pixel.
        assert!(brightest(&video, area) > 120, "text in {area}");
    }
    assert!(brightest(&video, "300:140:10:5") < 70, "text elsewhere on the video");

    let corner = ffmpeg(&format!(
        "-ss 1 -i {} -frames:v 1 -vf crop=8:8:330:10,scale=1:1,format=rgb24 -f rawvideo -",
        video.display()
    ));
    assert!(corner.iter().max().unwrap() - corner.iter().min().unwrap() > 15, "the plate is coloured: {corner:?}");

    let composition = Composition { has_names: false, ..Composition::new(Layout::Grid, "640x180".parse().unwrap()) };
    let video = compose(folder.path(), &manifest, &composition, &ThisMachine, |_| {}).unwrap().path;
    assert!(brightest(&video, "640:180:0:0") < 70, "text in a video without names");
}

#[test]
fn participants_are_heard_on_the_channels_of_the_audio_mixing() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    for (number, name, phase_ms) in [(1, "ada", 300), (2, "bob", 700)] {
        meeting.join(0, name, Network::default().delay_us);
        meeting.publish(0, name, number, Codec::Opus, &beeps(2, phase_ms), Network::default());
    }

    meeting.record(folder.path(), 1, 0, 2 * S);
    let mut manifest = remux(folder.path()).unwrap();
    manifest.participants.iter_mut().for_each(|participant| participant.is_agent = participant.sid == "bob");

    let heard = |audio_mixing, channel| {
        let composition = Composition { audio_mixing, ..Composition::new(Layout::AudioOnly, Canvas::DEFAULT) };
        let path = compose(folder.path(), &manifest, &composition, &ThisMachine, |_| {}).unwrap().path;
        let samples = ffmpeg(&format!("-i {} -af pan=mono|c0=c{channel} -ar 8000 -f s16le -", path.display()));
        let samples: Vec<i16> = samples.as_chunks().0.iter().map(|pair| i16::from_le_bytes(*pair)).collect();
        onsets(samples.chunks(16).map(|part| part.iter().any(|sample| sample.unsigned_abs() > 3000)), 2000.0)
    };

    let ada = [300 * MS, 1300 * MS];
    let bob = [700 * MS, 1700 * MS];
    assert_in_time(&heard(AudioMixing::Alternate, 0), &ada);
    assert_in_time(&heard(AudioMixing::Alternate, 1), &bob);
    assert_in_time(&heard(AudioMixing::AgentsLeft, 0), &bob);
    assert_in_time(&heard(AudioMixing::Both, 0), &[300 * MS, 700 * MS, 1300 * MS, 1700 * MS]);
}

#[test]
fn encoding_options_apply_to_the_video() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", Network::default().delay_us);
    meeting.publish(0, "ada", 1, Codec::Vp8, &flashes("160x90", 2, 500), Network::default());
    meeting.record(folder.path(), 1, 0, 2 * S);

    let manifest = remux(folder.path()).unwrap();
    let encoding =
        Encoding { is_60_fps: true, profile: Some("baseline"), video_kbps_max: Some(50), ..Encoding::default() };
    let composition = Composition { encoding, ..Composition::new(Layout::Grid, "160x90".parse().unwrap()) };
    let path = compose(folder.path(), &manifest, &composition, &ThisMachine, |_| {}).unwrap().path;

    // `flash_times` takes 30 pictures for a second.
    let flashed: Vec<i64> = flash_times(&path, "140:80:10:5").into_iter().map(|time| time / 2).collect();
    assert_in_time(&flashed, &[500 * MS, 1500 * MS]);
    let probe = Command::new("ffprobe")
        .args("-v warning -show_entries stream=profile,r_frame_rate,nb_frames -of csv=p=0".split(' '))
        .arg(&path)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&probe.stdout);

    assert!(text.starts_with("Constrained Baseline,60/1,11"), "{text}");
}

#[test]
fn track_files_of_every_codec_decode_without_warnings() {
    for codec in [Codec::Vp8, Codec::Vp9, Codec::H264, Codec::Av1, Codec::H265] {
        let folder = TemporaryFolder::new();
        let frames = encode(codec, "testsrc=s=160x120:r=30:d=1");
        let mut meeting = Meeting::default();
        meeting.join(0, "ada", Network::default().delay_us);
        meeting.publish(0, "ada", 1, codec, &frames, Network::default());
        meeting.record(folder.path(), 1, 0, S + S / 2);

        let manifest = remux(folder.path()).unwrap();
        let track = folder.path().join(TRACKS_FOLDER).join(manifest.tracks[0].file_name());
        let text = ffmpeg(&format!("-v warning -i {} -fps_mode passthrough -f framemd5 -", track.display()));
        let pictures = String::from_utf8(text).unwrap().lines().filter(|line| !line.starts_with('#')).count();
        assert_eq!((frames.len(), pictures), (30, 30), "{codec:?}");

        let size = ffmpeg(&format!("-i {} -frames:v 1 -f rawvideo -pix_fmt gray -", track.display())).len();
        assert_eq!(size, 160 * 120, "{codec:?}");
    }
}

#[test]
fn g711_keeps_its_samples_and_has_silence_for_a_lost_packet() {
    for (codec, format, silence) in [(Codec::Pcmu, "mulaw", 0xff), (Codec::Pcma, "alaw", 0xd5)] {
        let folder = TemporaryFolder::new();
        let mut meeting = Meeting::default();
        let mut frames = encode(codec, "sine=frequency=440:duration=1");
        meeting.join(0, "ada", Network::default().delay_us);
        meeting.publish(0, "ada", 1, codec, &frames, Network { loses: |number| number == 20, ..Network::default() });
        meeting.record(folder.path(), 1, 0, S + S / 2);

        let track = folder.path().join(TRACKS_FOLDER).join(remux(folder.path()).unwrap().tracks[0].file_name());
        frames[20].data.fill(silence);
        let samples = ffmpeg(&format!("-i {} -ar 8000 -f {format} -", track.display()));
        assert!(samples.chunks(160).eq(frames.iter().map(|frame| &frame.data)), "{codec:?}");
    }
}

#[test]
fn track_is_copied_into_another_container_completely() {
    for (codec, source, container) in [
        (Codec::H264, "testsrc=s=160x120:r=30:d=1", Container::Mp4),
        (Codec::H265, "testsrc=s=160x120:r=30:d=1", Container::Mp4),
        (Codec::Opus, "sine=frequency=440:sample_rate=48000:duration=1", Container::Ogg),
    ] {
        let folder = TemporaryFolder::new();
        let mut meeting = Meeting::default();
        meeting.join(0, "ada", Network::default().delay_us);
        meeting.publish(0, "ada", 1, codec, &encode(codec, source), Network::default());
        meeting.record(folder.path(), 1, 0, S + S / 2);

        let manifest = remux(folder.path()).unwrap();
        let track = &manifest.tracks[0];
        let copy = copy_track(folder.path(), track, container).unwrap();
        let frames = |path: &Path| {
            let text = ffmpeg(&format!("-v warning -i {} -fps_mode passthrough -f framemd5 -", path.display()));
            String::from_utf8(text).unwrap().lines().filter(|line| !line.starts_with('#')).count()
        };
        let original = frames(&folder.path().join(TRACKS_FOLDER).join(track.file_name()));

        assert!(original >= 30 && frames(&copy).abs_diff(original) <= 1, "{codec:?}: {original} {}", frames(&copy));
    }
}

#[test]
fn missing_segment_is_listed_as_a_gap() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", Network::default().delay_us);
    for second in 0..25 {
        meeting.event(second * S, Event::Speakers { participants: vec![second.to_string()] });
    }

    meeting.record(folder.path(), 1, 0, 25 * S);
    assert_eq!(remux(folder.path()).unwrap().gaps, []);
    std::fs::remove_file(folder.path().join("raw/seg-1-1.rlog")).unwrap();

    let gaps = remux(folder.path()).unwrap().gaps;
    assert_eq!(gaps.len(), 1);
    let Gap { span, reason } = &gaps[0];
    assert_eq!((span.from_us / S, span.to_us / S, *reason), (10, 22, GapReason::Lost));
}

#[test]
fn pieces_of_a_track_are_joined_at_their_times() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", Network::default().delay_us);
    meeting.publish(0, "ada", 1, Codec::Opus, &beeps(9, 500), Network::default());

    // An overlap, a piece within another one, and a gap.
    for (epoch, from, to) in [(1, 0, 3), (2, 2, 6), (3, 4, 5), (4, 7, 10)] {
        meeting.record(folder.path(), epoch, from * S, to * S);
    }

    let track = join_pieces(folder.path(), &remux(folder.path()).unwrap().tracks).unwrap().unwrap();
    let found = beep_times(&folder.path().join(TRACKS_FOLDER).join(track.file_name()));
    assert_in_time(&found, &[0, 1, 2, 3, 4, 5, 7, 8].map(|second| second * S + 500 * MS));
}
