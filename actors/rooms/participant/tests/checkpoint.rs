//! Sessions that continue from a checkpoint which is older than their record.

use super::migration::{numbers, packed};
use super::restore::{publishing, restore};
use super::video::{camera, video};
use super::*;
use crate::continuity::migration::wire::SessionTransfer;

/// The session at the standby, and its commands for the media worker, if `change` came after the last checkpoint.
fn taken_over(mut client: Client, change: impl FnOnce(&mut Client)) -> (Client, Vec<MediaCommand>) {
    let checkpoint = SessionTransfer { checkpoint_age: Some(Duration::from_secs(9)), ..packed(&client) };
    change(&mut client);
    let mut there = restore(&client, |_| {});
    there.state.import(checkpoint.clone(), &numbers(&checkpoint), there.now).unwrap();
    there.state.peers_imported(true, false, there.now);
    let commands = std::iter::from_fn(|| there.state.poll_effect())
        .filter_map(|effect| if let ParticipantEffect::Media(command) = effect { Some(*command) } else { None })
        .collect();
    (there, commands)
}

#[test]
fn a_microphone_stays_as_it_was_last_set() {
    for wanted in [true, false] {
        let (mut client, sid, _) = publishing();
        let mute = |muted| Request::Mute(lk::MuteTrackRequest { sid: sid.clone(), muted });
        client.ask(mute(!wanted));
        let (there, commands) = taken_over(client, |client| drop(client.ask(mute(wanted))));
        assert_eq!(there.state.tracks[&sid].info.muted, wanted);
        assert!(commands.iter().any(|it| matches!(it, MediaCommand::SetMuted { muted, .. } if *muted == wanted)));
    }
}

#[test]
fn layers_that_began_later_are_received_without_their_header_extensions() {
    let mut client = Client::v1();
    let sid = client.publish(camera(&[("vp8", "cam")])).sid;
    client.offer(&video(&[("0", "cam", 96, "VP8", &["q", "h", "f"])]));
    client.connect();

    let (there, commands) = taken_over(client, |client| drop(client.layer(&sid, Codec::Vp8, 1, 101)));
    assert!(there.state.tracks[&sid].announced);
    let ssrcs = commands.into_iter().find_map(|command| match command {
        MediaCommand::SetReceivers { mut sections, .. } => Some(sections.remove(0).ssrcs),
        _ => None,
    });

    assert_eq!(ssrcs.unwrap(), [(0, None), (101, None), (0, None)]);
}

#[test]
fn an_ended_track_stays_ended_and_a_requested_one_stays_requested() {
    let (client, sid, _) = publishing();
    let (there, commands) = taken_over(client, |client| {
        client.publish(camera(&[("vp8", "cam")]));
        client.state.unpublish(&sid);
    });
    assert_eq!(there.state.tracks.values().map(|track| &track.request.cid).collect::<Vec<_>>(), ["cam"]);
    assert!(commands.iter().any(|it| matches!(it, MediaCommand::SetReceivers { sections, .. } if sections.is_empty())));
}

#[test]
fn replaced_connections_have_another_fingerprint() {
    let (mut client, _, answer) = publishing();
    assert!(answer.sdp.contains(&client.state.publisher.local.fingerprint));
    client.state.replace_connections(
        true,
        starling_media::transport::Certificate::generate().unwrap().into(),
        client.now,
    );
    assert!(!answer.sdp.contains(&client.state.publisher.local.fingerprint));
    assert_eq!(client.state.publisher.local.fingerprint, client.state.certificate.fingerprint());
}
