//! Rotated and still videos, from packets to the pictures that ffmpeg shows of the results.

use super::compose_quietly;
use crate::codec::Codec;
use crate::compose::{Container, Layout, copy_track};
use crate::log::Event;
use crate::remux::{join_pieces, remux};
use crate::testing::{Encoded, Meeting, Network, TemporaryFolder, encode, ffmpeg};
use std::path::Path;

const S: i64 = 1_000_000;

/// Grey video whose left third is white.
fn white_at_left(codec: Codec, size: &str, seconds: i64) -> Vec<Encoded> {
    encode(codec, &format!("color=c=0x606060:s={size}:r=30:d={seconds},drawbox=w=iw/3:c=white:t=fill"))
}

/// The white side in the middle of each second, by its first letter; `-` without one.
fn white_sides(video: &Path) -> String {
    let pixels = ffmpeg(&format!("-i {} -vf fps=2,scale=12:12:flags=area,format=gray -f rawvideo -", video.display()));
    let side = |frame: &[u8]| {
        let places = [('l', 6 * 12 + 1), ('r', 6 * 12 + 10), ('t', 12 + 6), ('b', 10 * 12 + 6)];
        places.into_iter().find(|(_, at)| frame[*at] > 220).map_or('-', |(letter, _)| letter)
    };
    pixels.chunks(144).skip(1).step_by(2).map(side).collect()
}

#[test]
fn video_is_upright_in_each_rotation_also_when_its_size_changes() {
    let folder = TemporaryFolder::new();
    let mut frames = white_at_left(Codec::Vp8, "160x90", 1);
    let larger = white_at_left(Codec::Vp8, "320x180", 7).into_iter();
    frames.extend(larger.map(|frame| Encoded { at_us: frame.at_us + S, ..frame }));

    let mut meeting = Meeting::default();
    meeting.join(0, "ada", 0);
    meeting.publish(0, "ada", 1, Codec::Vp8, &frames, Network::default());
    for (second, quarters) in [(0, 1), (2, 0), (4, 3), (6, 2)] {
        meeting.rotate(1, second * S, quarters);
    }
    meeting.record(folder.path(), 1, 0, 8 * S);

    let manifest = remux(folder.path()).unwrap();
    assert_eq!(white_sides(&compose_quietly(folder.path(), &manifest, Layout::Grid, "240x240")), "ttllbbrr");
}

#[test]
fn file_of_a_rotated_track_is_upright_in_mp4() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", 0);
    meeting.publish(0, "ada", 1, Codec::H264, &white_at_left(Codec::H264, "160x90", 2), Network::default());
    meeting.rotate(1, 0, 1);
    meeting.record(folder.path(), 1, 0, 3 * S);

    let manifest = remux(folder.path()).unwrap();
    let track = join_pieces(folder.path(), &manifest.tracks).unwrap().unwrap();
    assert_eq!(white_sides(&copy_track(folder.path(), &track, Container::Mp4).unwrap()), "tt");
}

#[test]
fn last_picture_stays_until_its_track_ends_also_in_later_scenes() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", 0);
    meeting.publish(0, "ada", 1, Codec::Vp8, &white_at_left(Codec::Vp8, "160x90", 2), Network::default());
    meeting.event(6 * S, Event::Unpublished { track: 1 });
    meeting.event(8 * S, Event::Left { participant: "ada".into() });
    meeting.record(folder.path(), 1, 0, 9 * S);

    let mut manifest = remux(folder.path()).unwrap();
    assert_eq!(manifest.tracks[0].span.to_us, 6 * S);
    manifest.tracks[0].muted.push(crate::manifest::Span { from_us: 3 * S, to_us: 4 * S });
    assert_eq!(white_sides(&compose_quietly(folder.path(), &manifest, Layout::Grid, "240x240")), "lll-ll--");
}
