//! Offers of clients in rooms with many cameras, and of clients that have published many tracks.

use super::fixtures::*;
use crate::codec::Kind;
use crate::id::TrackKey;
use crate::sdp::Answerer;
use crate::sdp::offer_size::{REQUESTED_BYTES_MAX, REQUESTED_SECTIONS_MAX};
use crate::sdp::parse::parse;

/// A client that adds the sections which the server requests for these people. `extra` makes its video sections larger.
fn viewer(people: u64, extra: &str) -> (Answerer, Vec<Part>) {
    let section = |media, mid| part(media, mid, "recvonly").with(if media == "video" { extra } else { "a=x" });
    let mut parts = vec![section("audio", 0), section("video", 1)];
    let mut server = Answerer::new(policy(), true);
    server.apply_offer(&local(), &offer(&parts)).unwrap();
    for person in 1..=people {
        server.subscribe(subscribed(2 * person, Kind::Video));
        server.subscribe(subscribed(2 * person + 1, Kind::Audio));
    }

    while let Some((audios, videos)) = server.sections_requirement() {
        for media in std::iter::repeat_n("audio", audios as usize).chain(std::iter::repeat_n("video", videos as usize))
        {
            parts.push(section(media, parts.len()));
        }
        server.apply_offer(&local(), &offer(&parts)).unwrap();
    }
    (server, parts)
}

#[test]
fn viewer_receives_200_cameras_and_microphones() {
    let (server, parts) = viewer(200, "a=x");
    assert!(offer(&parts).len() > 256 * 1024);
    assert_eq!(server.current().unwrap().senders.len(), 400);
    assert!(!server.lacks_sections());
}

#[test]
fn no_sections_are_requested_that_would_leave_no_room_for_own_tracks() {
    let (mut server, mut parts) = viewer(300, "a=x");
    assert_eq!(parts.len(), REQUESTED_SECTIONS_MAX);
    assert!(server.lacks_sections());

    for track in 1_000..1_064 {
        let cid = format!("cid{track}");
        server.publish(published(track, Kind::Video, &cid));
        parts.push(Part::camera(parts.len(), &cid));
    }
    let (_, negotiated) = server.apply_offer(&local(), &offer(&parts)).unwrap();
    assert_eq!(negotiated.published.len(), 64);
}

#[test]
fn no_sections_are_requested_that_would_make_the_offer_too_large() {
    let (server, parts) = viewer(200, &format!("a={}", "x".repeat(8_000)));
    let bytes = offer(&parts).len();
    assert!(bytes.abs_diff(REQUESTED_BYTES_MAX) < 12_000, "{bytes} bytes");
    assert!(server.lacks_sections());
}

#[test]
fn sections_of_ended_publications_are_used_again() {
    for (is_single, ended) in [(false, "inactive"), (true, "inactive"), (true, "recvonly")] {
        let mut server = Answerer::new(policy(), is_single);
        let mut parts = vec![part("application", 0, "sendrecv")];
        let mut rejected = None;

        for track in 1..=100 {
            let cid = format!("cid{track}");
            let index = rejected.unwrap_or(parts.len());
            parts.resize_with(parts.len().max(index + 1), || part("audio", track, ended));
            parts[index] = part("audio", track, "sendonly").with(&format!("a=msid:- {cid}"));
            server.publish(published(track, Kind::Audio, &cid));
            let (_, negotiated) = server.apply_offer(&local(), &offer(&parts)).unwrap();
            assert_eq!(negotiated.published[0].track, TrackKey(track));

            parts[index] = part("audio", track, ended);
            let (answer, _) = server.apply_offer(&local(), &offer(&parts)).unwrap();
            server.unpublish(TrackKey(track));
            rejected = parse(&answer).unwrap().sections.iter().position(|section| section.rejected);
        }
        assert_eq!(parts.len(), 10, "{ended}");
    }
}
