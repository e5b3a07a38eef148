//! Divides a composition into scenes. Within a scene the same videos are in the same tiles.
//!
//! Scenes are encoded separately: in parallel, and while the recording still runs. So a scene must not depend on anything that happens
//! more than a few seconds after its end.

use super::composition::Composition;
use super::picture::{Picture, pictures};
use crate::layout::{Canvas, Layout, TileRect, tile_rects};
use crate::manifest::{Manifest, Span};
use crate::rotation::Rotation;

/// Frames per second of the composed video.
pub(super) const FRAME_RATE: i64 = 30;
/// Shorter scenes are dropped, and the next scene starts in their place.
const SCENE_FRAMES_MIN: i64 = FRAME_RATE;
/// Scenes are split at the multiples of this, in seconds. Each split costs a start of ffmpeg, and the decoding since the last key frames.
pub(super) const PART_S: i64 = 30;
/// A split leaves at least this many frames on both sides.
const SPLIT_FRAMES_MIN: i64 = 3 * FRAME_RATE;
/// Shortest time for which a speaker stays in the large tile.
const SPEAKER_US_MIN: i64 = 2_000_000;

/// Consecutive frames with the same tiles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scene {
    /// First frame.
    pub from: i64,
    /// End, exclusive.
    pub to: i64,
    /// Visible pictures.
    pub tiles: Vec<Tile>,
}

impl Scene {
    /// The interval of the recording that the scene shows.
    pub(super) const fn span(&self) -> Span {
        Span { from_us: self.from * 1_000_000 / FRAME_RATE, to_us: self.to * 1_000_000 / FRAME_RATE }
    }
}

/// A picture and its position on the canvas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tile {
    /// Index of the participant in the manifest.
    pub participant: Option<usize>,
    /// Index of the video track in the manifest; `None`: a plate with the participant's initials.
    pub track: Option<usize>,
    /// Position and size.
    pub rect: TileRect,
    /// The turn that makes the video upright.
    pub rotation: Rotation,
}

/// The scenes of a recording, which cover it without gaps; empty for [`Layout::AudioOnly`]. The composition's layout applies until the
/// manifest names another one.
#[must_use]
pub fn scenes(manifest: &Manifest, composition: &Composition) -> Vec<Scene> {
    let Composition { layout, canvas, has_names, .. } = *composition;
    if layout == Layout::AudioOnly {
        return Vec::new();
    }

    let pictures = pictures(manifest, has_names);
    let layouts = manifest.layouts.iter().map(|change| (to_frame(change.from_us), change.layout));
    let layouts: Vec<(i64, Layout)> = [(i64::MIN, layout)].into_iter().chain(layouts).collect();
    let layout_at =
        |frame| layouts.iter().take_while(|(from, _)| *from <= frame).last().map_or(layout, |(_, layout)| *layout);

    let speakers = if layouts.iter().any(|(_, layout)| layout.follows_speaker()) {
        leading_speakers(manifest)
    } else {
        Vec::new()
    };

    let changes = pictures.iter().flat_map(Picture::changes);
    let changes = changes.chain(speakers.iter().map(|(from, _)| to_frame(*from)));
    let mut changes: Vec<i64> = changes.chain(layouts.iter().map(|(from, _)| *from)).chain([0]).collect();
    changes.sort_unstable();
    changes.dedup();

    let end = to_frame(manifest.duration_us).max(1);
    let mut scenes: Vec<Scene> = Vec::new();
    for from in changes.into_iter().filter(|change| (0..end).contains(change)) {
        let tiles = tiles(&pictures, &speakers, from, layout_at(from), canvas);
        match scenes.last_mut() {
            Some(last) if from - last.from < SCENE_FRAMES_MIN => last.tiles = tiles,
            _ => scenes.push(Scene { from, to: end, tiles }),
        }
    }

    scenes.dedup_by(|next, scene| next.tiles == scene.tiles);
    for index in 1..scenes.len() {
        scenes[index - 1].to = scenes[index].from;
    }
    scenes.into_iter().flat_map(split).collect()
}

fn tiles(pictures: &[Picture<'_>], speakers: &[(i64, &str)], frame: i64, layout: Layout, canvas: Canvas) -> Vec<Tile> {
    let mut visible: Vec<&Picture<'_>> = pictures.iter().filter(|picture| picture.is_visible(frame)).collect();
    if visible.len() > layout.tiles_max() {
        visible.sort_by_key(|picture| picture.track.is_none());
    }

    if layout.follows_speaker() {
        let speaker =
            speakers.iter().take_while(|(from, _)| to_frame(*from) <= frame).last().map(|(_, speaker)| *speaker);
        let main = visible.iter().rposition(|picture| picture.is_screen);
        let main = main.or_else(|| visible.iter().position(|picture| Some(picture.participant_sid) == speaker));
        if let Some(front) = visible.get_mut(..=main.unwrap_or(0)) {
            front.rotate_right(1);
        }
    }

    let rects = tile_rects(layout, canvas, visible.len());
    let tile = |(picture, rect): (&&Picture<'_>, _)| Tile {
        participant: picture.participant,
        track: picture.track,
        rect,
        rotation: picture.rotation_at(frame),
    };
    visible.iter().zip(rects).map(tile).collect()
}

/// The participant in the large tile after each change, with the time of the change.
fn leading_speakers(manifest: &Manifest) -> Vec<(i64, &str)> {
    let mut leading: Vec<(i64, &str)> = Vec::new();
    for (index, speakers) in manifest.speakers.iter().enumerate() {
        let Some(loudest) = speakers.participants.first() else { continue };
        let until = manifest.speakers.get(index + 1).map_or(i64::MAX, |next| next.from_us);
        let from = leading.last().map_or(speakers.from_us, |(since, _)| speakers.from_us.max(since + SPEAKER_US_MIN));
        if from < until && leading.last().is_none_or(|(_, speaker)| speaker != loudest) {
            leading.push((from, loudest));
        }
    }

    leading
}

fn split(scene: Scene) -> Vec<Scene> {
    const PART_FRAMES: i64 = PART_S * FRAME_RATE;

    let Scene { from, to, tiles } = scene;
    let splits = (from / PART_FRAMES..=to / PART_FRAMES).map(|number| number * PART_FRAMES);
    let splits = splits.filter(|frame| (from + SPLIT_FRAMES_MIN..=to - SPLIT_FRAMES_MIN).contains(frame));
    let borders: Vec<i64> = [from].into_iter().chain(splits).chain([to]).collect();
    borders.windows(2).map(|pair| Scene { from: pair[0], to: pair[1], tiles: tiles.clone() }).collect()
}

pub(super) const fn to_frame(us: i64) -> i64 {
    (us * FRAME_RATE + 500_000).div_euclid(1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Codec, Source};
    use crate::frame_index::FrameIndex;
    use crate::manifest::{LayoutChange, Participant, SpeakerChange, Track};
    use proptest::prelude::*;

    const S: i64 = 1_000_000;

    fn manifest(tracks: &[(&str, Source, i64, i64)], seconds: i64) -> Manifest {
        let mut manifest = Manifest::new(0);
        manifest.duration_us = seconds * S;
        for (number, &(participant, source, from, to)) in tracks.iter().enumerate() {
            let span = Span { from_us: from * S, to_us: to * S };
            if manifest.participants.iter().all(|known| known.sid != participant) {
                let sid = participant.to_owned();
                let identity = sid.clone();
                let name = sid.clone();
                manifest.participants.push(Participant { sid, identity, name, is_agent: false, kind: 0, span });
            }

            manifest.tracks.push(Track {
                sid: format!("TR_{number}"),
                epoch: 1,
                number: number as u16,
                participant: participant.to_owned(),
                codec: Codec::Vp8,
                source,
                span,
                muted: Vec::new(),
                lost_packets: 0,
                rotations: Vec::new(),
                still_from_us: None,
                frames: FrameIndex::default(),
            });
        }

        manifest
    }

    /// Start in seconds of each scene, with its tracks and with the participants who have a plate.
    fn plan_with_names(manifest: &Manifest, layout: Layout, has_names: bool) -> Vec<(i64, Vec<usize>, Vec<usize>)> {
        let composition = Composition { has_names, ..Composition::new(layout, Canvas::DEFAULT) };
        let scene = |Scene { from, tiles, .. }: &Scene| {
            let plates = tiles.iter().filter(|tile| tile.track.is_none()).filter_map(|tile| tile.participant);
            (from / FRAME_RATE, tiles.iter().filter_map(|tile| tile.track).collect(), plates.collect())
        };
        scenes(manifest, &composition).iter().map(scene).collect()
    }

    /// Start in seconds and tracks of each scene without names.
    fn plan(manifest: &Manifest, layout: Layout) -> Vec<(i64, Vec<usize>)> {
        plan_with_names(manifest, layout, false).into_iter().map(|(from, tracks, _)| (from, tracks)).collect()
    }

    #[test]
    fn joining_leaving_and_muting_change_the_scene() {
        let mut manifest = manifest(&[("a", Source::Camera, 0, 30), ("b", Source::Camera, 5, 20)], 30);
        manifest.tracks[0].muted.push(Span { from_us: 10 * S, to_us: 12 * S });
        let expected = [(0, vec![0]), (5, vec![0, 1]), (10, vec![1]), (12, vec![0, 1]), (20, vec![0])];
        assert_eq!(plan(&manifest, Layout::Grid), expected);
        assert_eq!(plan(&manifest, Layout::AudioOnly), []);
    }

    #[test]
    fn participant_has_a_plate_while_no_camera_is_on() {
        let tracks =
            [("a", Source::Camera, 0, 30), ("b", Source::Microphone, 0, 30), ("a", Source::ScreenShare, 20, 25)];
        let mut manifest = manifest(&tracks, 30);
        manifest.tracks[1].codec = Codec::Opus;
        manifest.tracks[0].muted.push(Span { from_us: 10 * S, to_us: 30 * S });

        // This participant has sent nothing.
        let span = Span { from_us: 0, to_us: 30 * S };
        let watcher =
            Participant { sid: "c".into(), identity: "c".into(), name: "c".into(), is_agent: false, kind: 0, span };
        manifest.participants.push(watcher);

        let expected =
            [(0, vec![0], vec![1]), (10, vec![], vec![0, 1]), (20, vec![2], vec![0, 1]), (25, vec![], vec![0, 1])];
        assert_eq!(plan_with_names(&manifest, Layout::Grid, true), expected);

        manifest.speakers.push(SpeakerChange { from_us: 5 * S, participants: vec!["b".to_owned()] });
        let expected = [(0, vec![0], vec![]), (5, vec![], vec![1]), (20, vec![2], vec![]), (25, vec![], vec![1])];
        assert_eq!(plan_with_names(&manifest, Layout::Single, true), expected);
    }

    #[test]
    fn videos_come_before_plates_in_a_full_grid() {
        let mut tracks = vec![("x", Source::Microphone, 0, 9); 30];
        let names: Vec<String> = (0..30).map(|number| format!("p{number}")).collect();
        tracks.iter_mut().zip(&names).for_each(|(track, name)| track.0 = name);
        let mut manifest = manifest(&tracks, 9);
        manifest.tracks[..29].iter_mut().for_each(|track| track.codec = Codec::Opus);
        let [(_, videos, plates)] = &plan_with_names(&manifest, Layout::Grid, true)[..] else { panic!("one scene") };
        assert_eq!((&videos[..], plates.len()), (&[29][..], 24));
    }

    #[test]
    fn scene_of_less_than_a_second_is_dropped() {
        let mut manifest = manifest(&[("a", Source::Camera, 0, 10)], 10);
        manifest.tracks[0].muted.push(Span { from_us: 5 * S, to_us: 5 * S + 900_000 });
        assert_eq!(plan(&manifest, Layout::Grid), [(0, vec![0])]);
    }

    #[test]
    fn speaker_stays_large_for_two_seconds_unless_a_screen_is_shared() {
        let cameras = [("a", Source::Camera, 0, 30), ("b", Source::Camera, 0, 30), ("b", Source::ScreenShare, 20, 25)];
        let mut manifest = manifest(&cameras, 30);
        for (from, speaker) in [(3, "b"), (4, "a"), (6, "b"), (7, "a")] {
            manifest.speakers.push(SpeakerChange { from_us: from * S, participants: vec![speaker.to_owned()] });
        }
        let expected = [(0, vec![0, 1]), (3, vec![1, 0]), (5, vec![0, 1]), (20, vec![2, 0, 1]), (25, vec![0, 1])];
        assert_eq!(plan(&manifest, Layout::Speaker), expected);
        assert_eq!(plan(&manifest, Layout::Single)[3..], [(20, vec![2]), (25, vec![0])]);
    }

    #[test]
    fn requested_layout_applies_from_its_time_on() {
        let mut manifest = manifest(&[("a", Source::Camera, 0, 30), ("b", Source::Camera, 0, 30)], 30);
        manifest.speakers.push(SpeakerChange { from_us: 5 * S, participants: vec!["b".to_owned()] });
        for (second, layout) in [(0, Layout::Grid), (10, Layout::Single), (20, Layout::Speaker)] {
            manifest.layouts.push(LayoutChange { from_us: second * S, layout });
        }
        // The layout argument applies only before the first entry, so `Speaker` is ignored here.
        assert_eq!(plan(&manifest, Layout::Speaker), [(0, vec![0, 1]), (10, vec![1]), (20, vec![1, 0])]);
    }

    #[test]
    fn scenes_are_split_at_fixed_times_but_not_near_their_ends() {
        let tracks = [("a", Source::Camera, 0, 122), ("b", Source::Camera, 40, 91)];
        let starts: Vec<i64> = plan(&manifest(&tracks, 122), Layout::Grid).into_iter().map(|(from, _)| from).collect();
        assert_eq!(starts, [0, 30, 40, 60, 91]);
    }

    #[test]
    fn plate_appears_with_the_first_track_of_its_participant() {
        let mut manifest = manifest(&[("a", Source::Camera, 0, 20), ("b", Source::Microphone, 10, 12)], 20);
        manifest.tracks[1].codec = Codec::Opus;
        manifest.participants[1].span = manifest.participants[0].span;
        assert_eq!(plan_with_names(&manifest, Layout::Grid, true), [(0, vec![0], vec![]), (10, vec![0], vec![1])]);
    }

    proptest! {
        #[test]
        fn scenes_cover_the_recording_without_gaps(spans in proptest::collection::vec((0i64..60, 0i64..60), 0..12), seconds in 0i64..50, layout in proptest::sample::select(&Layout::ALL[..3]), has_names: bool) {
            let tracks: Vec<_> = spans.iter().map(|&(from, length)| ("a", Source::Camera, from, from + length)).collect();
            let composition = Composition { has_names, ..Composition::new(layout, Canvas::DEFAULT) };
            let scenes = scenes(&manifest(&tracks, seconds), &composition);
            prop_assert_eq!(scenes[0].from, 0);
            prop_assert_eq!(scenes.last().unwrap().to, (seconds * FRAME_RATE).max(1));
            prop_assert!(scenes.windows(2).all(|pair| pair[0].to == pair[1].from));
            prop_assert!(scenes.iter().all(|scene| scene.from < scene.to));
        }
    }
}
