//! Subscriptions, and messages to publishers about them.

use super::*;

#[test]
fn update_with_track_precedes_subscription() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    let messages = room.publish(&alice, 1, Kind::Video);
    assert_eq!(message_names(&messages, &bob), ["update", "subscribe"]);
    assert_eq!(message_names(&messages, &alice), ["update"]);

    let messages = room.handle(&bob, FromEndpoint::Subscribed { track_sid: "TR_1".into() });
    assert_eq!(message_names(&messages, &alice), ["track subscribed"]);
    assert!(room.handle(&bob, FromEndpoint::Subscribed { track_sid: "TR_1".into() }).is_empty(), "only the first");

    let messages = room.handle(&alice, FromEndpoint::TrackUnpublished { track_sid: "TR_1".into() });
    assert_eq!(message_names(&messages, &bob), ["unsubscribe", "update"]);
}

#[test]
fn client_without_auto_subscribe_gets_only_requested_tracks() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.try_join("bob", |join| join.parameters.auto_subscribe = false).unwrap().sid;
    room.effects();
    assert_eq!(message_names(&room.publish(&alice, 1, Kind::Audio), &bob), ["update"]);

    let mut request = lk::UpdateSubscription { track_sids: vec!["TR_1".into()], subscribe: true, ..Default::default() };
    let messages = room.handle(&bob, FromEndpoint::UpdateSubscription(request.clone()));
    assert_eq!(message_names(&messages, &bob), ["subscribe"]);

    request.subscribe = false;
    assert_eq!(message_names(&room.handle(&bob, FromEndpoint::UpdateSubscription(request)), &bob), ["unsubscribe"]);
}

#[test]
fn overlong_track_sid_fails_at_once_and_is_not_stored() {
    let mut room = Room::new();
    let bob = room.join("bob");
    let request = lk::UpdateSubscription { track_sids: vec!["x".repeat(1_000)], subscribe: true, ..Default::default() };
    let messages = room.handle(&bob, FromEndpoint::UpdateSubscription(request));
    assert_eq!(message_names(&messages, &bob), ["refused"]);
    assert!(room.state.members[&bob].choices.is_empty());
}

#[test]
fn request_for_missing_track_fails_after_ten_seconds() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    let tracks = lk::ParticipantTracks { participant_sid: alice.clone(), track_sids: vec!["TR_9".into()] };
    let request = lk::UpdateSubscription { subscribe: true, participant_tracks: vec![tracks], ..Default::default() };
    assert!(room.handle(&bob, FromEndpoint::UpdateSubscription(request.clone())).is_empty());

    room.pass(Duration::from_secs(9));
    assert!(!message_names(&room.messages(), &bob).contains(&"refused"));
    room.pass(Duration::from_secs(2));
    assert!(message_names(&room.messages(), &bob).contains(&"refused"));

    room.handle(&bob, FromEndpoint::UpdateSubscription(request));
    let messages = room.publish(&alice, 9, Kind::Audio);
    assert!(message_names(&messages, &bob).contains(&"subscribe"));

    room.pass(Duration::from_secs(11));
    assert!(!message_names(&room.messages(), &bob).contains(&"refused"));
}

#[test]
fn publisher_restricts_subscribers_of_its_tracks() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.publish(&alice, 1, Kind::Audio);

    let none = lk::SubscriptionPermission::default();
    let messages = room.handle(&alice, FromEndpoint::SubscriptionPermission(none));
    assert_eq!(message_names(&messages, &bob), ["permission", "unsubscribe"]);

    let for_bob = lk::TrackPermission {
        participant_identity: "bob".into(),
        track_sids: vec!["TR_1".into()],
        ..Default::default()
    };

    let some = lk::SubscriptionPermission { track_permissions: vec![for_bob], ..Default::default() };
    let messages = room.handle(&alice, FromEndpoint::SubscriptionPermission(some));
    assert_eq!(message_names(&messages, &bob), ["permission", "subscribe"]);
}

#[test]
fn revoked_subscribe_permission_ends_subscriptions() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.publish(&alice, 1, Kind::Audio);
    let permission = lk::ParticipantPermission { can_publish: true, ..Default::default() };
    room.state.grant(&"bob".into(), permission, room.now);
    assert_eq!(message_names(&room.messages(), &bob), ["own permission", "update", "own info", "unsubscribe"]);
}

#[test]
fn dynacast_informs_publisher_of_needed_qualities() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.publish(&alice, 1, Kind::Video);

    let want = |quality| FromEndpoint::RequestQuality { track_sid: "TR_1".into(), codec: "vp8".into(), quality };
    assert_eq!(message_names(&room.handle(&bob, want(Some(2))), &alice), ["quality wanted"]);
    assert!(room.handle(&bob, want(None)).is_empty());

    room.pass(Duration::from_secs(6));
    let update = room.messages().into_iter().find_map(|(_, message)| match message {
        ToEndpoint::Signal(Message::SubscribedQualityUpdate(update)) => Some(update),
        _ => None,
    });
    let update = update.expect("no subscriber for six seconds");
    assert_eq!(update.subscribed_codecs[0].codec, "vp8");
    assert!(update.subscribed_codecs[0].qualities.iter().all(|quality| !quality.enabled));
}

#[test]
fn publisher_that_is_hidden_and_shown_again_is_subscribed_again() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let bob = room.join("bob");
    room.publish(&ada, 7, Kind::Audio);
    let permission = room.state.members[&ada].permission.clone();
    room.state.grant(&"ada".into(), lk::ParticipantPermission { hidden: true, ..permission.clone() }, room.now);
    assert!(message_names(&room.messages(), &bob).contains(&"unsubscribe"));
    room.state.grant(&"ada".into(), permission, room.now);
    assert_eq!(message_names(&room.messages(), &bob).last(), Some(&"subscribe"));
}

#[test]
fn shed_layer_stops_at_once_when_no_subscriber_needs_it() {
    let mut room = Room::new();
    let ada = room.join("ada");
    let bob = room.join("bob");
    let cleo = room.join("cleo");
    room.publish(&ada, 1, Kind::Video);

    let want = |quality| FromEndpoint::RequestQuality { track_sid: "TR_1".into(), codec: "vp8".into(), quality };
    let shed = || FromEndpoint::VideoShed { track_sid: "TR_1".into() };
    for (subscriber, quality) in [(&bob, 2), (&cleo, 2), (&bob, 0)] {
        room.handle(subscriber, want(Some(quality)));
    }
    assert!(room.handle(&bob, shed()).is_empty());

    room.handle(&cleo, want(Some(0)));
    assert_eq!(message_names(&room.handle(&cleo, shed()), &ada), ["quality wanted"]);
}

#[test]
fn automatic_subscription_covers_the_requested_number_of_cameras() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.try_join("bob", |join| join.parameters.auto_subscribe_cameras = Some(2)).unwrap().sid;
    let camera = lk::TrackSource::Camera;
    for (key, source) in (1..).zip([camera, camera, camera, camera, lk::TrackSource::ScreenShare]) {
        let mut track = facts(&alice, key, Kind::Video);
        track.info.set_type(lk::TrackType::Video);
        track.info.set_source(source);
        room.handle(&alice, FromEndpoint::TrackChanged(Box::new(track)));
    }
    assert!(room.state.members[&bob].subscribed.keys().eq(["TR_1", "TR_2", "TR_5"]), "a screen is no camera");

    let request = lk::UpdateSubscription { track_sids: vec!["TR_4".into()], subscribe: true, ..Default::default() };
    room.handle(&bob, FromEndpoint::UpdateSubscription(request));
    assert!(room.state.members[&bob].subscribed.keys().eq(["TR_1", "TR_2", "TR_4", "TR_5"]));
    assert_eq!(room.state.members[&bob].record(false).unwrap().auto_subscribe_cameras, Some(2));
}
