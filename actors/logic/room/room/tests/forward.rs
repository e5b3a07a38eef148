//! Participants that are forwarded to another room.

use crate::calls::wire::{CallRefusal, HostReply, RoomAnswer, RoomCall};
use crate::effect::RoomEffect;
use crate::endpoint::message::{ForwardMessage, ForwardedParticipant};
use crate::room::server_api::CallProgress;
use crate::room::tests::*;
use starling_protocol::livekit::participant_info::KindDetail;

impl Room {
    /// A copy of a participant that the room sent to another room since the last call.
    fn forwarded(&mut self) -> Option<ForwardedParticipant> {
        let sent = self.effects().into_iter().filter_map(|effect| match effect {
            RoomEffect::Forward { participant, .. } => Some(*participant),
            _ => None,
        });
        sent.last()
    }

    fn receive(&mut self, participant: ForwardedParticipant) -> Vec<(String, ToEndpoint)> {
        self.state.handle_forward(ForwardMessage::Participant(Box::new(participant)), self.now);
        self.messages()
    }
}

/// Two rooms; the first forwards Ada with a video to the second, where Bob is.
fn rooms() -> (Room, Room, String, String) {
    let mut from = Room::new();
    let mut to = Room::new();
    to.state.room.name = "other".into();

    // Both rooms have the same seed. With the first participant, the others have different ids.
    from.join("eve");
    let ada = from.join("ada");
    let bob = to.join("bob");
    from.publish(&ada, 7, Kind::Video);
    assert!(from.state.forward_participant(&"ada".into(), "other".into()).is_ok());
    assert!(from.state.forward_participant(&"nobody".into(), "other".into()).is_err());

    let copy = from.forwarded().unwrap();
    let messages = to.receive(copy);
    assert!(message_names(&messages, &bob).contains(&"subscribe"));
    (from, to, ada, bob)
}

#[test]
fn forwarded_participant_has_its_tracks_and_ends_with_its_session() {
    let (mut from, mut to, ada, bob) = rooms();
    let info = to.infos("ada").remove(0);
    assert_eq!((info.tracks.len(), info.kind_details), (1, vec![KindDetail::Forwarded as i32]));

    from.state.handle_endpoint(&ada, FromEndpoint::TrackUnpublished { track_sid: "TR_7".into() }, from.now);
    let copy = from.forwarded().unwrap();
    assert!(message_names(&to.receive(copy), &bob).contains(&"unsubscribe"));

    from.state.remove(&ada, DisconnectReason::ClientInitiated, from.now);
    let copy = from.forwarded().unwrap();
    to.receive(copy);
    assert!(to.infos("ada").is_empty());
    assert!(from.state.room.forwards.is_empty());
}

#[test]
fn publisher_sends_the_quality_that_the_other_room_needs() {
    let (mut from, mut to, ada, bob) = rooms();
    let request = FromEndpoint::RequestQuality { track_sid: "TR_7".into(), codec: "vp8".into(), quality: Some(2) };
    to.state.handle_endpoint(&bob, request, to.now);

    let forwarded = to.effects().into_iter().find_map(|effect| match effect {
        RoomEffect::ToForwardingRoom { source, message } => Some((source, message)),
        _ => None,
    });
    let (source, message) = forwarded.unwrap();
    assert_eq!(source, from.state.key);

    from.state.handle_forward(message, from.now);
    assert_eq!(message_names(&from.messages(), &ada), ["quality wanted"]);
}

#[test]
fn removal_from_the_other_room_stops_the_forwarding() {
    let (mut from, mut to, ada, _) = rooms();
    to.state.remove(&ada, DisconnectReason::ParticipantRemoved, to.now);
    let message = to.effects().into_iter().find_map(|effect| match effect {
        RoomEffect::ToForwardingRoom { message, .. } => Some(message),
        _ => None,
    });
    from.state.handle_forward(message.unwrap(), from.now);
    assert!(from.state.room.forwards.is_empty() && from.infos("ada").len() == 1);
}

#[test]
fn document_has_the_forwarding_and_no_forwarded_participants() {
    let (from, to, ada, _) = rooms();
    assert!(!to.state.document().sessions.contains_key(&ada));
    let calendar = Calendar { at: from.now, unix_ms: 2_000_000 };
    let config = Arc::clone(&from.state.config);
    let document = from.state.document();
    let state = RoomState::new(config, RoomKey(3), &"room".into(), Numbers::default(), calendar, 8).restore(document);
    let mut continued = Room { state, now: from.now };
    assert_eq!(continued.forwarded().unwrap().source, RoomKey(3));
}

#[test]
fn changes_of_a_forwarded_participant_are_refused() {
    let (_, mut to, ..) = rooms();
    let identity = || "ada".to_owned();
    for call in [
        RoomCall::MuteTrack(lk::MuteRoomTrackRequest {
            identity: identity(),
            track_sid: "TR_7".into(),
            muted: true,
            room: String::new(),
        }),
        RoomCall::UpdateParticipant(lk::UpdateParticipantRequest { identity: identity(), ..Default::default() }),
        RoomCall::UpdateSubscriptions(lk::UpdateSubscriptionsRequest { identity: identity(), ..Default::default() }),
        RoomCall::MoveParticipant { identity: identity().into(), room: Default::default() },
    ] {
        let refusal = HostReply::Answered(RoomAnswer::Refused(CallRefusal::Forwarded));
        assert_eq!(to.call("1", None, call), CallProgress::Read(refusal));
    }
}

#[test]
fn a_viewer_of_a_webinar_is_none_in_the_room_to_which_it_is_forwarded() {
    let (mut from, _, ada, _) = rooms();
    let member = from.state.members.get_mut(&ada).unwrap();
    member.info.attributes.extend([("starling.viewer".into(), "true".into()), ("team".into(), "blue".into())]);
    from.state.update_forwards(&ada);
    assert_eq!(Vec::from_iter(from.forwarded().unwrap().info.attributes.keys()), ["team"]);
}
