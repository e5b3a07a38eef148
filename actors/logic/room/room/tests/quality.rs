//! Speakers and connection quality.

use super::*;

#[test]
fn speaker_changes_reach_subscribers_only() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    let deaf = room.try_join("deaf", |join| join.parameters.auto_subscribe = false).unwrap().sid;
    room.publish(&alice, 1, Kind::Audio);
    room.state.speakers(&[SpeakerLevel { track: TrackKey(1), level: 0.4 }], room.now);

    let messages = room.messages();
    assert_eq!(message_names(&messages, &alice), ["speakers"]);
    assert_eq!(message_names(&messages, &bob), ["speakers"]);
    assert!(message_names(&messages, &deaf).is_empty());

    room.state.speakers(&[SpeakerLevel { track: TrackKey(1), level: 0.41 }], room.now);
    assert!(room.messages().is_empty(), "the change is smaller than a step");
    room.state.speakers(&[], room.now);

    let silent = room.messages().into_iter().find_map(|(_, message)| match message {
        ToEndpoint::Signal(Message::SpeakersChanged(changed)) => Some(changed.speakers[0].clone()),
        _ => None,
    });
    assert_eq!(silent, Some(lk::SpeakerInfo { sid: alice, level: 0.0, active: false }));
}

#[test]
fn connection_quality_is_sent_only_on_change() {
    let mut room = Room::new();
    let alice = room.join("alice");
    room.pass(Duration::from_secs(6));
    assert!(message_names(&room.messages(), &alice).contains(&"connection"));

    room.pass(Duration::from_secs(10));
    assert!(!message_names(&room.messages(), &alice).contains(&"connection"), "nothing changed");
    let lost = FromEndpoint::Quality { quality: starling_media_types::measurement::Quality::Lost, score: 0.0 };
    room.handle(&alice, lost);
    room.pass(Duration::from_secs(5));
    assert!(message_names(&room.messages(), &alice).contains(&"connection"));
}

fn speakers(messages: &[(String, ToEndpoint)], to: &str) -> Vec<(String, bool)> {
    let infos = messages.iter().filter(|(sid, _)| sid == to).filter_map(|(_, message)| match message {
        ToEndpoint::Signal(Message::SpeakersChanged(changed)) => Some(changed.speakers.clone()),
        _ => None,
    });
    infos.flatten().map(|info| (info.sid, info.active)).collect()
}

#[test]
fn new_subscriber_receives_current_speakers_others_only_changes() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.publish(&alice, 1, Kind::Audio);
    room.publish(&bob, 2, Kind::Audio);

    let speak = |levels: &[(u64, f32)]| -> Vec<SpeakerLevel> {
        levels.iter().map(|(key, level)| SpeakerLevel { track: TrackKey(*key), level: *level }).collect()
    };
    room.state.speakers(&speak(&[(1, 0.5), (2, 0.5)]), room.now);

    let messages = room.messages();
    assert_eq!(speakers(&messages, &alice).len(), 2, "itself included");
    room.state.speakers(&speak(&[(1, 0.5), (2, 1.0)]), room.now);
    assert_eq!(speakers(&room.messages(), &alice), [(bob.clone(), true)]);

    let late = room.join("late");
    room.state.speakers(&speak(&[(1, 0.5), (2, 1.0)]), room.now);
    let messages = room.messages();
    assert_eq!(speakers(&messages, &late).len(), 2, "both spoke before the join");
    assert!(speakers(&messages, &alice).is_empty());

    let away = lk::UpdateSubscription { track_sids: vec!["TR_2".into()], subscribe: false, ..Default::default() };
    room.handle(&late, FromEndpoint::UpdateSubscription(away));
    room.state.speakers(&speak(&[(1, 0.5), (2, 1.0)]), room.now);
    assert_eq!(speakers(&room.messages(), &late), [(bob.clone(), false)], "an unsubscribed speaker counts as silent");

    room.handle(&bob, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    room.state.speakers(&speak(&[(1, 0.5)]), room.now);
    assert!(room.messages().is_empty(), "the end of a participant ends its speech");

    room.state.speakers(&[], room.now);
    assert_eq!(speakers(&room.messages(), &late), [(alice, false)]);
}

#[test]
fn participant_never_receives_lost_quality_for_itself() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    room.publish(&alice, 1, Kind::Audio);
    room.handle(
        &alice,
        FromEndpoint::Quality { quality: starling_media_types::measurement::Quality::Lost, score: 1.0 },
    );
    room.pass(Duration::from_secs(5));

    let messages = room.messages();
    let quality = |to: &str| {
        messages.iter().filter(|(sid, _)| sid == to).find_map(|(_, message)| match message {
            ToEndpoint::Signal(Message::ConnectionQuality(update)) => {
                update.updates.iter().find(|info| info.participant_sid == alice).map(|info| info.quality)
            }
            _ => None,
        })
    };
    assert_eq!(quality(&alice), Some(lk::ConnectionQuality::Poor as i32));
    assert_eq!(quality(&bob), Some(lk::ConnectionQuality::Lost as i32));
}

#[test]
fn resumed_client_receives_state_of_all_speakers() {
    let mut room = Room::new();
    let alice = room.join("alice");
    let bob = room.join("bob");
    let carol = room.join("carol");
    room.publish(&alice, 1, Kind::Audio);
    room.publish(&bob, 2, Kind::Audio);
    room.state.speakers(&[SpeakerLevel { track: TrackKey(2), level: 0.5 }], room.now);
    room.messages();

    let now = room.now;
    room.state.speakers.schedule_resync(&carol, now);
    room.pass(Duration::from_secs(1));
    assert!(speakers(&room.messages(), &carol).is_empty(), "speakers are not detected yet");

    room.pass(Duration::from_secs(1));
    let messages = room.messages();
    let expected = [(alice.clone(), false), (bob, true), (carol.clone(), false)];
    assert_eq!(speakers(&messages, &carol).into_iter().collect::<std::collections::BTreeSet<_>>(), expected.into());
    assert!(speakers(&messages, &alice).is_empty(), "only the resumed client is outdated");

    room.pass(Duration::from_secs(5));
    assert!(speakers(&room.messages(), &carol).is_empty(), "sent once");
}
