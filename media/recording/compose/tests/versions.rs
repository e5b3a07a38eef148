//! Results in which versions of ffmpeg differ. `make release-check PART=ffmpeg` runs these tests and those of `tests.rs` with each one.

use super::{assert_in_time, beep_times, beeps, compose_quietly, flash_times, flashes};
use crate::codec::Codec;
use crate::compose::*;
use crate::log::Event;
use crate::manifest::{Participant, Span, SpeakerChange};
use crate::remux::remux;
use crate::testing::{Meeting, Network, TemporaryFolder};
use serde_json::Value;
use std::process::Command;

const S: i64 = 1_000_000;

/// The list of a file's `streams` or `chapters`.
pub(super) fn probe(file: &Path, section: &str) -> Vec<Value> {
    let output =
        Command::new("ffprobe").args(["-v", "error", "-of", "json", &format!("-show_{section}")]).arg(file).output();
    let found: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
    found[section].as_array().unwrap().clone()
}

#[test]
fn picture_and_sound_keep_their_length_over_scenes_with_plates() {
    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    for (number, name) in [(1, "Ada"), (3, "Bob")] {
        meeting.join(0, name, Network::default().delay_us);
        meeting.publish(0, name, number, Codec::Opus, &beeps(24, 500), Network::default());
    }

    meeting.publish(0, "Ada", 2, Codec::Vp8, &flashes("160x90", 24, 500), Network::default());
    // Each change of the layout starts a scene, in which Bob has a plate.
    for (scene, layout) in (1..12).zip([Layout::Speaker, Layout::Grid].into_iter().cycle()) {
        meeting.event(scene * 2 * S, Event::LayoutChanged { layout });
    }

    meeting.record(folder.path(), 1, 0, 24 * S);
    let manifest = remux(folder.path()).unwrap();
    let scenes = scenes(&manifest, &Composition::new(Layout::Grid, "480x270".parse().unwrap()));
    assert!(scenes.len() >= 12 && scenes.iter().all(|scene| scene.tiles.iter().any(|tile| tile.track.is_none())));

    let video = compose_quietly(folder.path(), &manifest, Layout::Grid, "480x270");
    if let Some(copy) = std::env::var_os("STARLING_KEEP_VIDEO") {
        std::fs::copy(&video, copy).unwrap();
    }

    let streams = probe(&video, "streams");
    let [picture, sound] = [0, 1].map(|index| streams[index]["duration"].as_str().unwrap().parse::<f64>().unwrap());
    let recorded = manifest.duration_us as f64 / 1e6;
    println!("recorded {recorded:.3} s, picture {picture:.3} s, sound {sound:.3} s");
    assert!((picture - recorded).abs() < 0.02 && (sound - recorded).abs() < 0.03);

    let expected: Vec<i64> = (0..24).map(|second| second * S + S / 2).collect();
    assert_in_time(&flash_times(&video, "20:20:150:110"), &expected);
    assert_in_time(&beep_times(&video), &expected);
}

#[test]
fn chapters_have_names_with_any_syntax() {
    let cut_after_backslash = format!("{}\\", "x".repeat(59));
    let longer = format!("{cut_after_backslash}y");
    let names = [
        ("Ada\\", "Ada\\"),
        ("\\\\", "\\\\"),
        ("a=b;c#d\\n", "a=b;c#d\\n"),
        ("Bob\\\r\n[CHAPTER]\0", "Bob\\ [CHAPTER]"),
        (&longer, &cut_after_backslash),
        ("'%{pts}' 🦊\\", "'%{pts}' 🦊\\"),
    ];

    let folder = TemporaryFolder::new();
    let mut meeting = Meeting::default();
    meeting.join(0, "ada", Network::default().delay_us);
    meeting.publish(0, "ada", 1, Codec::Opus, &beeps(1, 500), Network::default());
    meeting.record(folder.path(), 1, 0, S);

    let mut manifest = remux(folder.path()).unwrap();
    for (index, (name, _)) in (0..).zip(names) {
        let sid = index.to_string();
        let span = Span { from_us: 0, to_us: S };
        manifest.speakers.push(SpeakerChange { from_us: index * 20 * S, participants: vec![sid.clone()] });

        manifest.participants.push(Participant {
            identity: sid.clone(),
            sid,
            name: name.to_owned(),
            is_agent: false,
            kind: 0,
            span,
        });

        manifest.duration_us = (index + 1) * 20 * S;
    }

    let chapters = probe(&compose_quietly(folder.path(), &manifest, Layout::AudioOnly, "160x90"), "chapters");
    let titles: Vec<&str> = chapters.iter().map(|chapter| chapter["tags"]["title"].as_str().unwrap()).collect();
    assert_eq!(titles, names.map(|(_, title)| title));
}
