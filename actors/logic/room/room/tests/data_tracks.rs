//! Data tracks and data blobs.

use crate::room::tests::*;
use starling_protocol::livekit::request_response::Reason;

impl Room {
    /// Responses to a participant after one of its requests.
    fn ask(&mut self, sid: &str, message: FromEndpoint) -> Vec<Message> {
        let responses = self.handle(sid, message).into_iter().filter_map(|(to, message)| match message {
            ToEndpoint::Signal(message) if to == sid => Some(message),
            _ => None,
        });
        responses.filter(|message| !matches!(message, Message::Update(_))).collect()
    }

    /// Publishes a data track and returns its sid, or the reason of its refusal.
    fn publish_data(&mut self, sid: &str, pub_handle: u32, name: &str) -> Result<String, Reason> {
        let request = lk::PublishDataTrackRequest { pub_handle, name: name.into(), ..Default::default() };
        match self.ask(sid, FromEndpoint::PublishDataTrack(request)).as_slice() {
            [Message::PublishDataTrackResponse(response)] => Ok(response.info.clone().unwrap().sid),
            [Message::RequestResponse(refusal)] => Err(refusal.reason()),
            other => panic!("{other:?}"),
        }
    }

    /// Subscribes to a data track or unsubscribes, and returns the sids by handle.
    fn subscribe_data(&mut self, sid: &str, track_sid: &str, subscribe: bool) -> Vec<(u32, String)> {
        let update = lk::update_data_subscription::Update { track_sid: track_sid.into(), subscribe, options: None };
        let request = lk::UpdateDataSubscription { updates: vec![update] };
        match self.ask(sid, FromEndpoint::UpdateDataSubscription(request)).as_slice() {
            [Message::DataTrackSubscriberHandles(handles)] => {
                handles.sub_handles.iter().map(|(handle, track)| (*handle, track.track_sid.clone())).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    /// Sends a packet with this handle and returns those that subscribers receive.
    fn send_frame(&mut self, sid: &str, handle: u16) -> Vec<(usize, u16)> {
        let mut packet = vec![0; 12];
        packet[2..4].copy_from_slice(&handle.to_be_bytes());
        self.state.data_from(sid, Channel::DataTrack, &packet.into(), self.now);

        let sent = self.effects().into_iter().filter_map(|effect| match effect {
            RoomEffect::SendData { peers, channel: Channel::DataTrack, payload } => {
                Some((peers.len(), u16::from_be_bytes([payload[2], payload[3]])))
            }
            _ => None,
        });
        sent.collect()
    }
}

#[test]
fn subscribers_receive_frames_under_the_handle_that_they_were_sent() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let bob = room.join("bob");
    let cy = room.join("cy");
    let of_ada = room.publish_data(&ada, 7, "place").unwrap();
    let of_bob = room.publish_data(&bob, 7, "place").unwrap();

    for sid in [&ada, &bob, &cy] {
        room.open_channel(sid, Channel::DataTrack);
    }
    assert!(room.send_frame(&ada, 7).is_empty(), "there is no subscriber");

    let handles = room.subscribe_data(&cy, &of_ada, true);
    let [(handle, sid)] = handles.as_slice() else { panic!("{handles:?}") };
    assert_eq!(*sid, of_ada);
    assert_eq!(room.send_frame(&ada, 7), [(1, u16::try_from(*handle).unwrap())]);
    assert!(room.send_frame(&bob, 7).is_empty() && room.send_frame(&ada, 8).is_empty());
    assert_eq!(room.subscribe_data(&cy, &of_bob, true).len(), 2);
    assert_eq!(room.subscribe_data(&cy, "DTR_unknown", true).len(), 2);
    assert_eq!(room.subscribe_data(&cy, &of_ada, false).len(), 1);

    room.state.remove(&bob, DisconnectReason::ClientInitiated, room.now);
    assert!(room.state.members[&cy].data.subscriptions.is_empty());
}

#[test]
fn invalid_data_tracks_are_refused_with_livekits_reasons() {
    let mut room = Room::new();
    let ada = room.join("ada");
    room.publish_data(&ada, 1, "one").unwrap();

    for (handle, name, reason) in [
        (0, "x", Reason::InvalidHandle),
        (65_536, "x", Reason::InvalidHandle),
        (2, "", Reason::InvalidName),
        (1, "x", Reason::DuplicateHandle),
        (2, "one", Reason::DuplicateName),
    ] {
        assert_eq!(room.publish_data(&ada, handle, name), Err(reason));
    }

    let mute = room.try_join("mute", |join| join.claims.video.can_publish_data = Some(false)).unwrap().sid;
    room.effects();
    assert_eq!(room.publish_data(&mute, 1, "x"), Err(Reason::NotAllowed));

    room.state.data_from(&ada, Channel::DataTrack, &Bytes::from_static(&[0; 3]), room.now);
    assert!(room.effects().is_empty());
}

#[test]
fn blobs_are_stored_by_key_up_to_a_limit() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let bob = room.join("bob");
    let key = |text: &str| lk::DataBlobKey { key: Some(lk::data_blob_key::Key::Generic(text.into())) };
    let store = |name: &str, bytes: usize| {
        let blob = Some(lk::DataBlob { key: Some(key(name)), contents: vec![1; bytes] });
        FromEndpoint::StoreDataBlob(lk::StoreDataBlobRequest { request_id: 3, blob })
    };
    let is_stored = |answer: &[Message]| matches!(answer, [Message::StoreDataBlobResponse(it)] if it.request_id == 3);

    assert!(is_stored(&room.ask(&ada, store("a", 10))) && is_stored(&room.ask(&ada, store("a", 50_000))));
    assert!(!is_stored(&room.ask(&ada, store("b", 200_000))));
    assert_eq!((0..10).filter(|name| is_stored(&room.ask(&ada, store(&name.to_string(), 49_000)))).count(), 4);

    let mut get = |name: &str| {
        let participant_identity = "ada".into();
        let request = lk::GetDataBlobRequest { request_id: 4, participant_identity, key: Some(key(name)) };
        room.ask(&bob, FromEndpoint::GetDataBlob(request)).remove(0)
    };
    let Message::GetDataBlobResponse(found) = get("a") else { panic!("no blob") };
    assert_eq!(found.blob.unwrap().contents.len(), 50_000);
    assert!(matches!(get("x"), Message::RequestResponse(refusal) if refusal.reason() == Reason::NotFound));
}

impl Room {
    fn data_subscriptions(&self, sid: &str) -> Vec<String> {
        self.state.members[sid].data.subscriptions.iter().cloned().collect()
    }

    fn join_with_all_data(&mut self, identity: &str) -> String {
        self.try_join(identity, |join| join.parameters.auto_subscribe_data_track = true).unwrap().sid
    }

    fn permit(&mut self, identity: &str, can_subscribe: bool, can_publish_data: bool) {
        let permission = lk::ParticipantPermission { can_subscribe, can_publish_data, ..Default::default() };
        self.state.grant(&identity.into(), permission, self.now);
    }
}

#[test]
fn auto_subscriber_receives_earlier_and_later_data_tracks_of_others() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let bob = room.join("bob");
    let earlier = room.publish_data(&ada, 1, "earlier").unwrap();
    let cy = room.join_with_all_data("cy");
    room.effects();
    assert_eq!(room.data_subscriptions(&cy), [earlier.as_str()]);
    assert!(room.subscribe_data(&cy, &earlier, false).is_empty());

    room.publish_data(&cy, 1, "own").unwrap();
    let later = room.publish_data(&ada, 2, "later").unwrap();
    assert_eq!(room.data_subscriptions(&cy), [later], "neither its own track nor the one it unsubscribed from");
    assert!(room.data_subscriptions(&bob).is_empty());
}

#[test]
fn data_tracks_follow_the_permissions_of_both_sides() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let bob = room.join("bob");
    let track = room.publish_data(&ada, 1, "place").unwrap();
    room.subscribe_data(&bob, &track, true);
    room.permit("bob", false, true);
    assert!(room.data_subscriptions(&bob).is_empty());

    room.permit("bob", true, true);
    assert_eq!(room.data_subscriptions(&bob), [track.as_str()]);

    let recorder = room.try_join("recorder", |join| join.claims.video.recorder = true).unwrap().sid;
    room.handle(&ada, FromEndpoint::SubscriptionPermission(lk::SubscriptionPermission::default()));
    assert!(room.data_subscriptions(&bob).is_empty());
    assert_eq!(room.subscribe_data(&recorder, &track, true).len(), 1, "publishers cannot exclude recorders");

    room.permit("ada", true, false);
    assert!(room.state.members[&ada].info.data_tracks.is_empty() && room.data_subscriptions(&recorder).is_empty());
}

#[test]
fn settings_switch_off_and_limit_data_tracks_and_blobs() {
    let refusal = |room: &mut Room, key: &str, bytes: usize| {
        let ada = room.join("ada");
        let key = Some(lk::data_blob_key::Key::Generic(key.into()));
        let blob = Some(lk::DataBlob { key: Some(lk::DataBlobKey { key }), contents: vec![1; bytes] });
        match room.ask(&ada, FromEndpoint::StoreDataBlob(lk::StoreDataBlobRequest { request_id: 3, blob })).pop() {
            Some(Message::RequestResponse(refusal)) => Some(refusal.reason()),
            _ => None,
        }
    };
    assert_eq!(refusal(&mut Room::new(), "key", 63_000), None, "LiveKit's default accepts it");

    let mut off = Room::with(|config| {
        config.data_blobs = false;
        config.room.enable_data_tracks = false;
    });
    assert_eq!(refusal(&mut off, "key", 1), Some(Reason::NotAllowed));

    let bob = off.join("bob");
    assert_eq!(off.publish_data(&bob, 1, "place"), Err(Reason::NotAllowed));

    let mut limited = Room::with(|config| {
        config.limits.change(|it| {
            it.data_blobs_bytes = 100;
            it.data_blob_key_bytes = 3;
            it.custom_encoding_bytes = 3;
        });
    });
    assert_eq!(refusal(&mut limited, "key", 50), None);
    assert_eq!(refusal(&mut limited, "key", 100), Some(Reason::LimitExceeded));
    assert_eq!(refusal(&mut limited, "long", 1), Some(Reason::InvalidRequest));

    let bob = limited.join("bob");
    let value = Some(lk::data_track_frame_encoding::Value::Custom("long".into()));
    let frame_encoding = Some(lk::DataTrackFrameEncoding { value });
    let request =
        lk::PublishDataTrackRequest { pub_handle: 1, name: "place".into(), frame_encoding, ..Default::default() };
    let answer = limited.ask(&bob, FromEndpoint::PublishDataTrack(request));

    assert!(matches!(answer.last(), Some(Message::RequestResponse(it)) if it.reason() == Reason::InvalidRequest));
}
