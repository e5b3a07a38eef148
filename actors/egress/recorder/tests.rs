//! Tests of the recorder's state machine.

use crate::recorder::state::RecorderState;
use crate::recorder::tile_layers::TileLayers;
use starling_media::codec::Kind;
use starling_media::id::TrackKey;
use starling_protocol::livekit as lk;
use starling_recording::layout::{Canvas, Layout};
use starling_recording::log::Event;
use starling_room_logic::{Roster, RosterParticipant, Selection, TrackFacts, legacy};
use std::time::Duration;

const EVERYTHING: Selection = Selection::Room { audio: true, video: true };

fn track(key: u64, kind: Kind, muted: bool) -> TrackFacts {
    let source = if kind == Kind::Audio { lk::TrackSource::Microphone } else { lk::TrackSource::Camera };
    let info = lk::TrackInfo { sid: format!("TR_{key}"), muted, source: source as i32, ..Default::default() };
    TrackFacts { key: TrackKey(key), kind, publisher_sid: String::new(), info, codecs: Vec::new() }
}

fn person(identity: &str, tracks: Vec<TrackFacts>) -> RosterParticipant {
    let sid = format!("PA_{identity}");
    RosterParticipant { sid, identity: identity.into(), name: String::new(), kind: 0, tracks }
}

fn roster(participants: Vec<RosterParticipant>) -> Roster {
    Roster { participants, ..Roster::default() }
}

#[test]
fn track_is_logged_from_its_first_packet_until_its_participant_leaves() {
    let mut state = RecorderState::new(EVERYTHING, true);
    let changes = state.update_roster(&roster(vec![person("ada", vec![track(1, Kind::Audio, true)])]));
    assert!(matches!(&changes.events[..], [Event::Joined { identity, .. }] if identity == "ada"));

    let sections = changes.sections.expect("a new track");
    let ssrc = sections[0].ssrc;
    let pt = sections[0].payloads[0].pt;
    assert_eq!(state.on_packet(ssrc + 9, pt, 1, Duration::ZERO), None);

    let (number, events) = state.on_packet(ssrc, pt, 1, Duration::ZERO).expect("known");
    assert!(matches!(events[..], [Event::Published { track: 0, .. }, Event::Muted { track: 0 }]), "{events:?}");
    assert_eq!(state.on_packet(ssrc, pt, 2, Duration::ZERO), Some((number, vec![])));

    let unmuted = state.update_roster(&roster(vec![person("ada", vec![track(1, Kind::Audio, false)])]));
    assert_eq!((unmuted.events, unmuted.sections), (vec![Event::Unmuted { track: 0 }], None));
    let after_leaving = state.update_roster(&roster(vec![]));
    assert_eq!(after_leaving.events, [Event::Unpublished { track: 0 }, Event::Left { participant: "PA_ada".into() }]);
    assert_eq!(after_leaving.sections, Some(vec![]));
}

#[test]
fn new_codec_or_publication_of_a_track_gets_a_new_number() {
    let mut state = RecorderState::new(EVERYTHING, true);
    let with_key =
        |key| roster(vec![person("ada", vec![TrackFacts { key: TrackKey(key), ..track(1, Kind::Video, false) }])]);
    let first = state.update_roster(&with_key(1)).sections.expect("new")[0].clone();
    assert_eq!(state.on_packet(first.ssrc, 96, 1, Duration::ZERO).expect("VP8").0, 0);

    let (number, events) = state.on_packet(first.ssrc, 98, 2, Duration::ZERO).expect("VP9");
    assert!(number == 1 && matches!(events[..], [Event::Unpublished { track: 0 }, Event::Published { track: 1, .. }]));
    let second = state.update_roster(&with_key(2)).sections.expect("anew")[0].clone();
    assert_ne!(first.ssrc, second.ssrc);
    assert_eq!(state.on_packet(first.ssrc, 98, 3, Duration::ZERO), None);
}

#[test]
fn only_selected_participants_and_tracks_are_recorded() {
    let mut screen = track(3, Kind::Video, false);
    screen.info.source = lk::TrackSource::ScreenShare as i32;
    let participants = || {
        let ada = person("ada", vec![track(1, Kind::Audio, false), track(2, Kind::Video, false), screen.clone()]);
        roster(vec![ada, person("bob", vec![track(4, Kind::Audio, false)])])
    };

    let recorded = |selection: Selection| {
        let changes = RecorderState::new(selection, true).update_roster(&participants());
        let tracks: Vec<u64> = changes.sections.unwrap_or_default().iter().map(|section| section.track.0).collect();
        (changes.events.len(), tracks)
    };
    assert_eq!(recorded(EVERYTHING), (2, vec![1, 2, 3, 4]));
    assert_eq!(recorded(Selection::Room { audio: true, video: false }), (2, vec![1, 4]));

    let of = |screen| Selection::Participant { identity: "ada".into(), screen };
    assert_eq!(recorded(of(false)), (1, vec![1, 2]));
    assert_eq!(recorded(of(true)), (1, vec![3]));
    assert_eq!(recorded(Selection::Tracks(vec!["TR_4".into()])), (1, vec![4]));
}

#[test]
fn encrypted_track_is_logged_once_and_not_recorded() {
    let mut camera = track(2, Kind::Video, false);
    camera.info.encryption = lk::encryption::Type::Gcm as i32;
    let tracks = vec![track(1, Kind::Audio, false), camera];
    let update = |selection| {
        let mut state = RecorderState::new(selection, true);
        let changes = state.update_roster(&roster(vec![person("ada", tracks.clone())]));
        let again = state.update_roster(&roster(vec![person("ada", tracks.clone())]));
        assert_eq!(again.events, []);
        let encrypted = changes.events.contains(&Event::Encrypted { sid: "TR_2".into(), participant: "PA_ada".into() });
        (encrypted, changes.sections.expect("a new track").len())
    };
    assert_eq!(update(EVERYTHING), (true, 1));
    assert_eq!(update(Selection::Room { audio: true, video: false }), (false, 1));
}

#[test]
fn key_frame_is_requested_after_loss_unmute_and_interval() {
    let mut state = RecorderState::new(EVERYTHING, true);
    let changes = state.update_roster(&roster(vec![person("ada", vec![track(1, Kind::Video, false)])]));
    let ssrc = changes.sections.expect("new")[0].ssrc;
    let ms = Duration::from_millis;
    state.on_packet(ssrc, 96, 1, ms(10));
    state.on_packet(ssrc, 96, 3, ms(20));
    assert!(state.take_key_frame_requests(ms(100)).is_empty());
    assert_eq!(state.take_key_frame_requests(ms(600)), [ssrc]);
    assert!(state.take_key_frame_requests(ms(10_000)).is_empty());
    assert_eq!(state.take_key_frame_requests(ms(10_600)), [ssrc]);

    for muted in [true, false] {
        state.update_roster(&roster(vec![person("ada", vec![track(1, Kind::Video, muted)])]));
        assert_eq!(state.take_key_frame_requests(ms(11_000)).len(), usize::from(!muted), "muted: {muted}");
    }
    assert!(state.take_key_frame_requests(ms(12_000)).is_empty());
}

#[test]
fn second_layer_of_a_camera_follows_the_size_of_the_tiles() {
    let class = |people: u64| {
        let pupil = |key| {
            let mut camera = track(key, Kind::Video, false);
            let layer = |height| lk::VideoLayer { width: height * 16 / 9, height, ..Default::default() };
            legacy::set_layers(&mut camera.info, [180, 360, 720].map(layer).to_vec());
            camera.info.width = 1280;
            camera.info.height = 720;
            person(&format!("pupil-{key}"), vec![camera])
        };
        roster((1..=people).map(pupil).collect())
    };
    let mut state = RecorderState::new(EVERYTHING, true);
    let mut layers = TileLayers::new(Canvas::DEFAULT, Layout::Grid);

    for (people, expected) in [(1, vec![]), (16, vec![0; 16]), (4, vec![1; 4])] {
        state.update_roster(&class(people));
        layers.update(&state);
        assert_eq!(layers.wanted_layers().map(|(_, layer)| layer).collect::<Vec<_>>(), expected);
    }

    let (number, events) = layers.on_packet(&mut state, 1, 96, 1, Duration::ZERO).expect("subscribed");
    assert!(matches!(&events[..], [Event::TileLayer { sid, .. }] if sid == "TR_1"), "{events:?}");
    state.update_roster(&class(1));
    let alone = layers.update(&state);
    assert_eq!((alone.events, alone.sections), (vec![Event::Unpublished { track: number }], Some(vec![])));
}
