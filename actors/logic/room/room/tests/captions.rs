//! Captions by the operator's endpoint: which microphones go there, and who receives the texts.

use super::*;
use crate::recording::CaptionEvent;
use crate::subjects::captions::stream;
use starling_meeting::Caller;

/// A room in which Ada has the microphone `TR_1` and Bob reads captions, with their sids.
fn captioned(transcribes: bool) -> (Room, String, String) {
    let mut room = Room::with(|config| config.transcribes = transcribes);
    let ada = room.join("ada");
    let bob = room.join("bob");
    [&ada, &bob].into_iter().for_each(|sid| room.open(sid));
    room.publish(&ada, 1, Kind::Audio);
    room.publish(&ada, 2, Kind::Video);

    let caller = Caller { identity: "bob".into(), ..Caller::default() };
    assert_eq!(
        room.state.meeting_request(&caller, &"captions/read".into(), br#"{"reads": true}"#, room.now).unwrap().status,
        200
    );
    (room, ada, bob)
}

/// The tracks in each order to the egress service; "end" for the end of the captions.
fn orders(room: &mut Room) -> Vec<String> {
    room.state.finish_input(room.now);
    let order = |effect| match effect {
        RoomEffect::Captions(None) => Some("end".into()),
        RoomEffect::Captions(Some(it)) => {
            Some(it.participants.iter().flat_map(|it| &it.tracks).map(|it| &*it.info.sid).collect())
        }
        _ => None,
    };
    room.effects().into_iter().filter_map(order).collect()
}

/// The number of receivers of each packet of a caption.
fn receivers(room: &mut Room) -> Vec<usize> {
    room.state.handle_caption(CaptionEvent::Text { track: "TR_1".into(), text: "Hi".into() }, room.now);
    room.sent().iter().map(|it| it.0).collect()
}

#[test]
fn captions_go_to_readers_and_end_with_the_last_one() {
    assert_eq!(orders(&mut captioned(false).0), ["end"], "without an endpoint");
    let (mut room, _, bob) = captioned(true);
    assert_eq!(orders(&mut room), ["TR_1"]);
    assert!(!room.state.info().active_recording);
    assert_eq!(receivers(&mut room), [1, 1, 1]);
    room.handle(&bob, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    assert_eq!(orders(&mut room), ["end"]);
    assert!(receivers(&mut room).is_empty());
}

#[test]
fn a_speaker_with_a_restricted_audience_gets_no_captions() {
    let (mut room, ada, _) = captioned(true);
    orders(&mut room);
    room.handle(&ada, FromEndpoint::SubscriptionPermission(lk::SubscriptionPermission::default()));
    assert_eq!(orders(&mut room), [""]);
    assert!(receivers(&mut room).is_empty());
}

#[test]
fn a_speaker_is_left_out_while_others_transcribe_them() {
    let (mut room, ada, _) = captioned(true);
    orders(&mut room);
    room.send(&ada, &stream("SG_1", "ada", "TR_1", "Hi".into(), 0)[0]);
    assert_eq!(orders(&mut room), [""]);
    assert!(receivers(&mut room).is_empty());
    room.pass(Duration::from_secs(30));
    assert_eq!(orders(&mut room), ["TR_1"]);
}
