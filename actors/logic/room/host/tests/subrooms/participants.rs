//! Joins, places and microphones across the parts.

use super::*;

#[test]
fn guest_of_a_subroom_is_admitted_although_the_command_is_lost() {
    let mut parts = Parts::new();
    parts.ask_meeting("entry/mode", r#"{"mode":"waiting"}"#);
    let guest = parts.join_subroom("guest");
    assert_eq!((parts.root.info().num_participants, parts.root.updates_to(&parts.ada, "guest").len()), (2, 0));

    let from = Caller { identity: "ada".into(), ..Caller::default() };
    let body = br#"{"identities":["guest"]}"#.to_vec();
    parts.root.answer(RoomCall::Meeting { from, method: "entry/admit".into(), body: body.into() });
    parts.break_link();
    parts.settle();

    let may_publish =
        |it: &ToEndpoint| matches!(it, ToEndpoint::PermissionChanged(permission) if permission.can_publish);
    assert!(parts.subroom.sent_to(&guest).iter().any(may_publish));
    assert_eq!(parts.root.info().num_participants, 3);
}

#[test]
fn free_place_of_a_viewer_goes_to_the_audience_of_a_subroom() {
    let mut parts = Parts::new();
    let viewer = parts.root.join("viewer");
    parts.settle();
    parts.join_subroom("late");
    assert_eq!(parts.root.updates_to(&parts.ada, "late"), []);
    parts.root.endpoint(&viewer, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    parts.settle();
    assert!(!parts.root.updates_to(&parts.ada, "late").is_empty());
    assert!(!parts.subroom.updates_to(&parts.bob, "late").is_empty());
}

#[test]
fn speaker_of_a_subroom_displaces_a_silent_microphone_in_all_parts() {
    let mut parts = Parts::new();
    let listener = parts.join_subroom("listener");
    parts.subroom.open_microphone(&parts.bob, 1);
    parts.pass(Duration::from_secs(6));
    parts.root.open_microphone(&parts.ada, 2);
    parts.pass(Duration::from_secs(6));
    assert_eq!(parts.subroom.was_subscribed(&listener, "TR_1"), Some(false));

    parts.subroom.input(RoomInput::Speakers(vec![SpeakerLevel { track: TrackKey(1), level: 0.5 }]));
    parts.pass(Duration::from_secs(1));
    assert_eq!(parts.subroom.was_subscribed(&listener, "TR_1"), Some(true));
    assert_eq!(parts.subroom.was_subscribed(&parts.bob, "TR_2"), Some(false));
    assert_eq!(parts.root.was_subscribed(&parts.ada, "TR_1"), Some(true));
}

#[test]
fn muted_track_of_a_lost_session_is_in_the_next_ticket_only() {
    use lk::DisconnectReason::{ClientInitiated, ConnectionTimeout};

    for (reason, kept) in [(ConnectionTimeout, 1), (ClientInitiated, 0)] {
        let mut parts = Parts::new();
        let sid = parts.join_subroom("cy");
        let mut facts = microphone(&sid, 1);
        facts.info.muted = true;
        parts.subroom.endpoint(&sid, FromEndpoint::TrackChanged(Box::new(facts)));
        parts.pass(Duration::from_secs(1));
        parts.subroom.endpoint(&sid, FromEndpoint::Left { reason });
        parts.pass(Duration::from_secs(1));

        assert_eq!(parts.root.ticket(overflowing("cy")).mutes.len(), kept);
        assert_eq!(parts.root.ticket(overflowing("cy")).mutes.len(), 0);
    }
}

#[test]
fn call_about_a_participant_with_a_ticket_is_not_refused() {
    let mut parts = Parts::new();
    let ticket = parts.root.ticket(overflowing("cy"));
    let answer = parts.root.answer(RoomCall::Participant { identity: "cy".into() });
    assert_eq!(answer, RoomAnswer::Delegated(ticket.subroom));
    let request = parts.root.call(RoomCall::MayWrite { identity: "cy".into() });
    assert!(matches!(parts.root.reply(request), Some(RoomReply::Call(HostReply::NotHere))));
    let answer = parts.root.answer(RoomCall::Participant { identity: "nobody".into() });
    assert_eq!(answer, RoomAnswer::Refused(CallRefusal::NoParticipant));
}

#[test]
fn root_without_working_backhauls_takes_joins_itself() {
    let mut parts = Parts::new();
    parts.root.join("cy");
    let mut join = join("room", "di");
    join.routing.surroundings = Surroundings { has_other_nodes: true, is_cut_off: true, ..Surroundings::default() };
    assert!(parts.root.connect(join.clone()).starts_with("PA_"));
    join.claims.sub = "ed".into();
    join.routing.surroundings.is_cut_off = false;
    assert_eq!(parts.root.ticket(join).subroom, *parts.subroom.room.room().name());
}

#[test]
fn subroom_stops_counting_a_participant_before_its_root_does() {
    let mut parts = Parts::new();
    parts.pass(Duration::from_secs(6));
    assert_eq!(parts.subroom.room.room().info().num_participants, 2);
    parts.subroom.endpoint(&parts.bob, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    assert_eq!(parts.subroom.room.room().info().num_participants, 1);
    parts.pass(Duration::from_secs(6));
    assert_eq!(parts.subroom.room.room().info().num_participants, 1);
}

#[test]
fn participant_whose_tracks_are_reported_together_is_recorded_once() {
    let mut parts = Parts::new();
    let mut document = parts.root.room.room().document();
    document.room.egress = Blob::of(&lk::RoomEgress { participant: Some(Default::default()), ..Default::default() });
    parts.break_link();
    parts.root = part("room", Some(document), parts.root.now, 9);
    parts.subroom.open_microphone(&parts.bob, 1);
    parts.subroom.open_microphone(&parts.bob, 2);
    parts.settle();
    assert_eq!(parts.root.count(|effect| matches!(effect, RoomEffect::Record { .. })), 1);
}

#[test]
fn ticket_says_whether_the_identity_has_been_in_the_room() {
    let mut parts = Parts::new();
    assert_eq!(["bob", "eve"].map(|identity| parts.root.ticket(overflowing(identity)).returns), [true, false]);
}

#[test]
fn subroom_follows_the_roles_and_bans_of_its_root() {
    let mut parts = Parts::new();
    parts.ask_meeting("entry/cohost", r#"{"identity":"bob"}"#);
    assert!(parts.subroom.sent_to(&parts.bob).contains(&ToEndpoint::HostGranted { may_record: false }));

    parts.ask_meeting("entry/demote", r#"{"identity":"bob"}"#);
    assert!(parts.subroom.sent_to(&parts.bob).contains(&ToEndpoint::HostRevoked));

    let from = Caller { identity: "ada".into(), ..Caller::default() };
    let body = br#"{"identity":"bob"}"#.to_vec().into();
    parts.root.answer(RoomCall::Meeting { from, method: "entry/ban".into(), body });
    parts.break_link();
    parts.settle();

    let is_removal =
        |it: &ToEndpoint| matches!(it, ToEndpoint::Leave { reason: lk::DisconnectReason::ParticipantRemoved, .. });
    assert!(parts.subroom.sent_to(&parts.bob).iter().any(is_removal), "the root repeats the lost command");
}

#[test]
fn reload_stays_in_its_subroom_although_that_is_full() {
    let mut parts = Parts::new();
    let mut reload = overflowing("bob");
    reload.routing.ticket = Some(parts.root.ticket(overflowing("bob")));
    let sid = parts.subroom.connect(reload);
    assert!(sid.starts_with("PA_") && sid != parts.bob);

    let mut newcomer = overflowing("cy");
    newcomer.routing.ticket = Some(parts.root.ticket(overflowing("cy")));
    let request = parts.subroom.join_with(newcomer);
    parts.subroom.replicate();
    assert!(matches!(parts.subroom.reply(request), Some(RoomReply::Session(Err(JoinError::NodeFull { .. })))));
}
