//! Parts that move, or are lost.

use super::*;

#[test]
fn root_reports_the_departures_of_a_subroom_lost_with_its_standby() {
    let mut parts = Parts::new();
    parts.subroom.endpoint(&parts.bob, FromEndpoint::Connected);
    parts.settle();
    parts.break_link();

    let is_departure = |it: &RoomEffect| matches!(it, RoomEffect::Webhook(event) if event.event.read::<lk::WebhookEvent>().unwrap().event == "participant_left");
    parts.root.pass(Duration::from_secs(19));
    assert_eq!(parts.root.info().num_participants, 2);

    parts.root.pass(Duration::from_secs(2));
    let last = parts.root.updates_to(&parts.ada, "bob").pop().unwrap();
    assert_eq!(last.disconnect_reason(), lk::DisconnectReason::ConnectionTimeout);
    assert_eq!((parts.root.count(is_departure), parts.root.room.room().subrooms().len()), (1, 0));
}

#[test]
fn root_lost_with_its_standby_continues_from_a_subroom() {
    let mut parts = Parts::new();
    parts.root.answer(RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest {
        metadata: "agenda".into(),
        ..Default::default()
    }));
    parts.settle();

    let before = parts.root.info();
    parts.lose_root();
    parts.settle();
    let after = parts.root.info();
    assert_eq!((after.sid, after.metadata, after.num_participants), (before.sid, before.metadata, 1));
}

#[test]
fn root_that_lost_its_log_does_not_risk_a_repeated_call() {
    let mut parts = Parts::new();
    parts.lose_root();
    parts.settle();
    let request = parts.root.request();
    let call = announcement();
    let attempt = Attempt { id: "call".into(), epoch: None, repeats_after_ms: Some(100) };
    parts.root.input(RoomInput::Call { request, attempt, call, is_node_full: false });
    assert!(matches!(parts.root.reply(request), Some(RoomReply::Call(HostReply::Forgotten))));
}

#[test]
fn versions_do_not_fall_when_the_earlier_host_of_a_subroom_wins() {
    let mut parts = Parts::new();
    let state = parts.subroom.room.room();
    let standby = part(state.name(), Some(state.document()), parts.subroom.now, 9);
    let earlier = std::mem::replace(&mut parts.subroom, standby);
    parts.settle();
    parts.subroom = earlier;
    parts.break_link();
    parts.subroom.rename("bob", "Robert");
    parts.settle();

    let updates = parts.root.updates_to(&parts.ada, "bob");
    assert!(updates.is_sorted_by_key(|info| info.version), "{updates:?}");
    assert!(updates.last().is_some_and(|info| info.name == "Robert" && info.version >= 1_000), "{updates:?}");
}

#[test]
fn of_a_rebuilt_session_and_its_original_the_connected_one_stays() {
    for is_at_root in [false, true] {
        let mut parts = Parts::new();
        parts.lose_root();
        let websocket = parts.root.join_with(resuming("bob", &parts.bob));
        if !is_at_root {
            parts.root.endpoint(&parts.bob, FromEndpoint::WebSocketClosed { websocket });
        }

        parts.settle();
        let actions = [&mut parts.root, &mut parts.subroom].map(|host| {
            let sent = host.sent_to(&parts.bob).into_iter();
            sent.filter_map(|it| if let ToEndpoint::Leave { action, .. } = it { Some(action) } else { None })
                .next_back()
        });

        let resume = Some(lk::leave_request::Action::Resume);
        assert_eq!(actions, if is_at_root { [None, resume] } else { [resume, None] });
    }
}

#[test]
fn attachment_repeats_the_number_of_participants() {
    let mut parts = Parts::new();
    parts.pass(Duration::from_secs(5));
    parts.root.join("cy");
    parts.root.pass(Duration::from_secs(4));
    parts.break_link();
    parts.subroom.signals_to(&parts.bob);
    parts.settle();
    let is_current = |it: &signal::Message| matches!(it, signal::Message::RoomUpdate(lk::RoomUpdate { room: Some(room) }) if room.num_participants == 3);
    assert!(parts.subroom.signals_to(&parts.bob).iter().any(is_current));
}

#[test]
fn ticket_of_a_resume_names_the_last_host_of_the_subroom() {
    let mut parts = Parts::new();
    parts.break_link();
    assert_eq!(parts.root.ticket(resuming("bob", &parts.bob)).last_host, Some(member("ND_me")));
}

#[test]
fn tracks_of_a_moved_part_come_from_its_former_host_until_their_session_has_arrived() {
    let mut parts = Parts::new();
    parts.subroom.open_microphone(&parts.bob, 1);
    let mut record = parts.subroom.room.room().document().sessions[&parts.bob].own.clone();
    let info = Blob::of(&lk::TrackInfo { sid: "TR_1".into(), ..Default::default() });
    record.tracks.push(TrackRecord {
        info,
        request: Blob::default(),
        kind: Kind::Audio,
        is_announced: true,
        codecs: Vec::new(),
    });

    parts.subroom.endpoint(&parts.bob, FromEndpoint::Record { number: 1, record: Box::new(record) });
    parts.settle();
    let state = parts.subroom.room.room();
    let now = parts.subroom.now;
    let target = member("ND_target");
    let config = Arc::new(RoomsConfig::new(Arc::new(NoSigner)));
    let calendar = Calendar { at: now, unix_ms: 1_000_000 };
    let arrived =
        RoomState::new(config, RoomKey(2), state.name(), Numbers::default(), calendar, 9).arrive(state.document());

    parts.subroom.room = HostedRoom::new(arrived, target.clone(), epoch(2));
    parts.subroom_node = target.clone();
    let new_sources = |parts: &mut Parts| {
        parts.settle();
        [&mut parts.root, &mut parts.subroom].map(|host| {
            std::mem::take(&mut host.effects).into_iter().rev().find_map(|effect| match effect {
                RoomEffect::TrackSources(sources) => sources.get(&TrackKey(1)).cloned(),
                _ => None,
            })
        })
    };

    parts.subroom.effects.clear();
    assert_eq!(new_sources(&mut parts), [Some(member("ND_me")), None]);
    let session =
        ImportedSession { sid: parts.bob.clone(), data_peer: PeerId(1), open_channels: Vec::new(), is_rescued: false };
    parts.subroom.input(RoomInput::SessionsImported { sessions: vec![session], late: Vec::new() });
    assert_eq!(new_sources(&mut parts), [Some(target.clone()), Some(target)]);
}

#[test]
fn unknown_resume_restarts_a_subroom_that_does_not_attach() {
    let mut parts = Parts::new();
    parts.root = part("room", Some(parts.root.room.room().document()), parts.root.now, 9);
    parts.root.pass(Duration::from_secs(3));

    let mut resume = resuming("cy", "PA_cccccccccccc");
    let ticket = parts.root.ticket(resume.clone());
    parts.subroom = part(&ticket.subroom, None, parts.root.now, 10);
    resume.routing.ticket = Some(ticket);

    let request = parts.subroom.join_with(resume);
    parts.settle();
    assert!(matches!(parts.subroom.reply(request), Some(RoomReply::Session(Err(JoinError::Unavailable { .. })))));

    let request = parts.root.join_with(resuming("cy", "PA_cccccccccccc"));
    parts.settle();
    let Some(RoomReply::Session(Ok(first))) = parts.root.reply(request) else { panic!("the root still waits") };
    assert!(matches!(first.message(), Some(signal::Message::Reconnect(_))));
}

#[test]
fn resume_waits_for_subrooms_if_the_root_has_an_earlier_session() {
    let mut parts = Parts::new();
    let earlier = parts.root.join("cy");
    let outdated = parts.root.room.room().document();
    parts.root.endpoint(&earlier, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    parts.subroom.endpoint(&parts.bob, FromEndpoint::Left { reason: lk::DisconnectReason::ClientInitiated });
    parts.settle();

    let mut join = join("room", "cy");
    join.routing.ticket = Some(parts.root.ticket(overflowing("cy")));
    parts.subroom.now += Duration::from_secs(1);

    let later = parts.subroom.connect(join);
    parts.root = part("room", Some(outdated), parts.subroom.now, 9);
    parts.break_link();

    let request = parts.root.join_with(resuming("cy", &later));
    parts.settle();
    assert!(matches!(parts.root.reply(request), Some(RoomReply::Subroom(ticket)) if !ticket.is_tentative));
}

#[test]
fn metadata_set_after_the_loss_of_a_root_outlasts_an_attachment() {
    let mut parts = Parts::new();
    let sid = parts.root.info().sid;
    parts.lose_root();
    let request = lk::UpdateRoomMetadataRequest { metadata: "later".into(), ..Default::default() };
    parts.root.answer(RoomCall::UpdateMetadata(request));
    parts.settle();
    let info = parts.root.info();
    assert_eq!((info.sid, info.metadata.as_str()), (sid, "later"));
}

#[test]
fn earlier_session_in_a_subroom_yields_to_a_resume_unless_its_client_is_there() {
    for is_outdated in [true, false] {
        let mut parts = Parts::new();
        if is_outdated {
            let state = parts.subroom.room.room();
            parts.subroom = part(state.name(), Some(state.document()), parts.subroom.now, 10);
            parts.settle();
        }

        let later = resuming("bob", "PA_cccccccccccc");
        let mut resume = later.clone();
        resume.routing.ticket = Some(parts.root.ticket(later.clone()));

        let request = parts.subroom.join_with(resume);
        parts.settle();
        let Some(RoomReply::Session(mut answer)) = parts.subroom.reply(request) else { panic!("no answer") };

        if matches!(answer, Err(JoinError::Unavailable { .. })) {
            let request = parts.root.join_with(later);
            parts.settle();
            let Some(RoomReply::Session(second)) = parts.root.reply(request) else { panic!("no answer") };
            answer = second;
        }

        assert_eq!(matches!(answer.unwrap().message(), Some(signal::Message::Reconnect(_))), is_outdated);
        assert_eq!(parts.subroom.room.room().document().sessions.contains_key(&parts.bob), !is_outdated);
    }
}

#[test]
fn late_replica_of_a_subroom_does_not_replace_the_metadata_of_its_root() {
    let mut parts = Parts::new();
    let document = parts.subroom.room.room().document();
    let request = lk::UpdateRoomMetadataRequest { metadata: "later".into(), ..Default::default() };
    parts.root.answer(RoomCall::UpdateMetadata(request));
    parts.settle();

    parts.subroom.input(RoomInput::Merge {
        request: 99,
        source: crate::MergeSource::FormerHost,
        document: Box::new(document),
    });

    let room: lk::Room = parts.subroom.room.room().document().room.room.read().unwrap();
    assert_eq!(room.metadata, "later");
}

#[test]
fn abandoned_join_at_the_root_does_not_replace_a_session_in_a_subroom() {
    let mut parts = Parts::new();
    parts.lose_root();
    let websocket = parts.root.join_with(join("room", "bob"));
    parts.root.replicate();
    let abandoned = parts.root.room.room().document().sessions.into_keys().next().unwrap();
    parts.root.endpoint(&abandoned, FromEndpoint::WebSocketClosed { websocket });
    parts.settle();
    assert!(parts.subroom.room.room().document().sessions.contains_key(&parts.bob));
    assert!(!parts.root.room.room().document().sessions.contains_key(&abandoned));
}
