//! Compositions of several parts: early ones, smaller layers, scenes with few frames, and the seams of the sound.

use super::versions::probe;
use super::{assert_in_time, beep_times, beeps, compose_quietly, flash_times, flashes};
use crate::codec::Codec;
use crate::compose::*;
use crate::log::{Event, segment_files};
use crate::remux::{GrowingRemux, SEGMENTS_FOLDER, remux};
use crate::testing::{Encoded, Meeting, Network, TemporaryFolder, encode, ffmpeg};
use std::process::Command;

const S: i64 = 1_000_000;

/// Copies a log segment by segment, and composes what is settled after each, as a node does during the meeting.
fn compose_early(log: &Path, folder: &Path, composition: &Composition, lacks: Option<u32>) {
    let raw = folder.join(SEGMENTS_FOLDER);
    std::fs::create_dir_all(&raw).unwrap();
    let mut growing = GrowingRemux::default();
    for segment in segment_files(&log.join(SEGMENTS_FOLDER)).unwrap() {
        if lacks != Some(segment.name.number) {
            std::fs::copy(&segment.path, raw.join(segment.name.to_string())).unwrap();
        }
        let Some((manifest, until_us)) = growing.advance(folder).unwrap() else { continue };
        if until_us % (30 * S) >= 10 * S && until_us % (30 * S) < 20 * S {
            let selection = PartSelection::Settled { until_us, except: &BTreeSet::new() };
            assert!(compose_parts(folder, &manifest, composition, selection, &ThisMachine, |_| {}).unwrap());
        }
    }
}

#[test]
fn early_parts_are_reused_and_a_filled_gap_costs_only_its_own() {
    let log = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    let network = Network { drift_ppm: 500, clock_error_us: 3 * S, ..Network::default() };
    meeting.join(0, "ada", network.delay_us);
    meeting.publish(0, "ada", 1, Codec::Opus, &beeps(115, 500), network);
    meeting.publish(0, "ada", 2, Codec::Vp8, &flashes("64x64", 115, 500), Network { drift_ppm: 0, ..network });
    meeting.record(log.path(), 1, 0, 115 * S);

    let folder = TemporaryFolder::new();
    let composition = Composition { has_names: false, ..Composition::new(Layout::Grid, "64x64".parse().unwrap()) };
    compose_early(log.path(), folder.path(), &composition, Some(4));
    let filled = Path::new(SEGMENTS_FOLDER).join("seg-1-4.rlog");
    std::fs::copy(log.path().join(&filled), folder.path().join(&filled)).unwrap();

    let mut reused = Vec::new();
    let manifest = remux(folder.path()).unwrap();
    let progress = |part: Progress| reused.extend(part.took.is_none().then_some(part.span.to_us / S));
    let video = compose(folder.path(), &manifest, &composition, &ThisMachine, progress).unwrap().path;
    assert_eq!(reused, [30, 30, 90, 90], "the ends of the scenes and pieces of sound that were reused");

    let expected: Vec<i64> = (0..115).map(|second| second * S + S / 2).collect();
    assert_in_time(&flash_times(&video, "20:20:20:20"), &expected);
    assert_in_time(&beep_times(&video), &expected);
}

#[test]
fn tone_has_no_click_and_no_hole_where_its_pieces_meet() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", Network::default().delay_us);
    meeting.publish(0, "ada", 1, Codec::Opus, &encode(Codec::Opus, "sine=f=220:r=48000:d=63"), Network::default());
    meeting.record(folder.path(), 1, 0, 63 * S);

    let file = compose_quietly(folder.path(), &remux(folder.path()).unwrap(), Layout::AudioOnly, "64x64");
    let bytes = ffmpeg(&format!("-i {} -ac 1 -f s16le -", file.display()));
    let samples: Vec<i32> = bytes.chunks(2).map(|pair| i16::from_le_bytes([pair[0], pair[1]]).into()).collect();
    let samples = &samples[48_000..62 * 48_000];

    let peak = |samples: &[i32]| samples.iter().map(|sample| sample.abs()).max().unwrap();
    let level = peak(&samples[..48_000]);
    let steepest = samples.windows(2).map(|pair| (pair[1] - pair[0]).abs()).max().unwrap();
    let quietest = samples.chunks(480).map(peak).min().unwrap();
    // The tone itself changes by 3 % of its peak from one sample to the next.
    assert!(steepest < level / 10 && quietest > level * 7 / 10, "{steepest} and {quietest} of {level}");
}

/// The brightness of a pixel in the middle of each second.
fn brightness(video: &Path, x: u32, y: u32) -> Vec<u8> {
    let pixels = ffmpeg(&format!("-i {} -vf fps=2,crop=2:2:{x}:{y},format=gray -f rawvideo -", video.display()));
    pixels.chunks(4).skip(1).step_by(2).map(|pixels| pixels[0]).collect()
}

#[test]
fn tile_shows_the_smaller_layer_only_where_it_is_large_and_complete() {
    let plain = |colour: &str, size: &str, seconds: i64| {
        encode(Codec::Vp8, &format!("color={colour}:s={size}:r=30:d={seconds}"))
    };
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", 0);
    meeting.publish(0, "ada", 1, Codec::Vp8, &plain("white", "320x180", 10), Network::default());
    meeting.publish(0, "ada", 2, Codec::Vp8, &plain("gray", "160x90", 7), Network::default());
    meeting.make_tile_layer(2, 1);
    meeting.join(2 * S, "bob", 0);
    meeting.publish(2 * S, "bob", 3, Codec::Vp8, &plain("black", "160x90", 8), Network::default());
    meeting.join(6 * S, "cleo", 0);
    meeting.publish(6 * S, "cleo", 4, Codec::Vp8, &plain("black", "160x90", 4), Network::default());
    meeting.record(folder.path(), 1, 0, 10 * S);

    let manifest = remux(folder.path()).unwrap();
    assert_eq!((manifest.tracks.len(), manifest.tile_layers.len()), (3, 1));
    let video = compose_quietly(folder.path(), &manifest, Layout::Grid, "320x180");
    let layers: String = brightness(&video, 80, 60).iter().map(|level| if *level > 200 { 'L' } else { 's' }).collect();
    assert_eq!(layers, "LLssssLLLL");
}

#[test]
fn screen_that_changes_its_size_and_shape_stays_whole() {
    let white = |size: &str| encode(Codec::Vp8, &format!("color=white:s={size}:r=30:d=2"));
    let later = |seconds: i64| move |frame: Encoded| Encoded { at_us: frame.at_us + seconds * S, ..frame };
    let mut frames = white("320x180");
    frames.extend(white("64x128").into_iter().map(later(2)));
    frames.extend(white("640x360").into_iter().map(later(4)));

    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", 0);
    meeting.publish(0, "ada", 1, Codec::Vp8, &frames, Network::default());
    meeting.make_screen(1);
    meeting.record(folder.path(), 1, 0, 6 * S);

    let video = compose_quietly(folder.path(), &remux(folder.path()).unwrap(), Layout::Single, "320x180");
    let is_white = |x| brightness(&video, x, 60).into_iter().map(|level| level > 200).collect::<Vec<_>>();
    assert_eq!((is_white(160), is_white(20)), (vec![true; 6], vec![true, true, false, false, true, true]));
}

#[test]
fn slides_have_few_frames_at_the_right_times_also_after_a_seek() {
    // Five frames per second, and the next slide every seven seconds.
    let slides = "color=s=160x90:r=5:d=44,geq=lum='30+25*floor(T/7)':cb=128:cr=128";
    let slides = encode(Codec::Vp8, slides).into_iter().map(|frame| Encoded { at_us: frame.at_us * 6, ..frame });

    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", 0);
    meeting.publish(0, "ada", 1, Codec::Vp8, &slides.collect::<Vec<_>>(), Network::default());
    meeting.make_screen(1);
    meeting.publish(0, "ada", 2, Codec::Opus, &beeps(44, 500), Network::default());
    meeting.publish(36 * S, "ada", 3, Codec::Vp8, &flashes("160x90", 3, 500), Network::default());
    meeting.event(39 * S, Event::Unpublished { track: 3 });
    meeting.record(folder.path(), 1, 0, 44 * S);

    let manifest = remux(folder.path()).unwrap();
    let video = compose_quietly(folder.path(), &manifest, Layout::Speaker, "320x180");
    let slide = |level: u8| (i64::from(level) - 2) / 29;
    let shown: Vec<i64> = brightness(&video, 100, 80).into_iter().map(slide).collect();
    assert_eq!(shown, (0..44).map(|second| second / 7).collect::<Vec<_>>());

    let picture = &probe(&video, "streams")[0];
    let number = |name: &str| picture[name].as_str().unwrap().parse::<f64>().unwrap();
    assert!((number("duration") - 44.0).abs() < 0.05 && number("nb_frames") < 220.0, "{picture}");

    for second in [1, 13, 20, 29, 31, 34, 41] {
        let arguments =
            format!("-v error -select_streams v -read_intervals {second}%+#1 -show_entries packet=pts_time");
        let found = Command::new("ffprobe").args(arguments.split(' ')).args(["-of", "csv=p=0"]).arg(&video).output();
        let found = String::from_utf8(found.unwrap().stdout).unwrap();
        let key_frame_s: f64 = found.trim().trim_end_matches(',').parse().unwrap();
        assert!((-2.1..0.1).contains(&(key_frame_s - f64::from(second))), "{key_frame_s} s for {second} s");
    }
}
