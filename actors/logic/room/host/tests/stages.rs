//! Output commit, the stages of a migration, and the cost of updates.

use super::*;
use crate::host::stage::{LINGER, QUEUED_INPUTS_MAX};

fn metadata() -> RoomCall {
    RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest { room: String::new(), metadata: "new".into() })
}

fn frozen() -> (Host, String) {
    let mut host = Host::new();
    let sid = host.join("ada");
    host.replicate();
    host.effects.clear();
    host.input(RoomInput::Freeze { to: member("ND_standby"), epoch: epoch(2) });
    host.replicate();
    assert_eq!(host.count(|effect| matches!(effect, RoomEffect::TargetCaughtUp { .. })), 1);
    (host, sid)
}

#[test]
fn join_waits_briefly_for_the_standby_and_a_call_without_limit() {
    let mut host = Host::new();
    let joined = host.join_with(join("room", "ada"));
    let called = host.call(metadata());
    assert!(host.reply(joined).is_none() && host.reply(called).is_none());
    host.pass(REPLICA_LAG_MAX);
    assert!(host.reply(joined).is_some() && host.reply(called).is_none());
    host.replicate();
    assert!(matches!(host.reply(called), Some(RoomReply::Call(HostReply::Answered(RoomAnswer::Is(_))))));
}

#[test]
fn frozen_room_changes_nothing_until_it_thaws() {
    let (mut host, _) = frozen();
    let document = host.room.room().document();
    let joined = host.join_with(join("room", "bob"));
    let called = host.call(metadata());
    host.input(RoomInput::Thaw(epoch(3)));

    assert_eq!(
        (host.room.room().document(), host.room.queued_inputs()),
        (document, 2),
        "the thaw is that of another migration"
    );

    host.input(RoomInput::Thaw(epoch(2)));
    host.replicate();
    assert!(matches!(host.reply(joined), Some(RoomReply::Session(Ok(_)))) && host.reply(called).is_some());
}

#[test]
fn freeze_that_its_thaw_has_overtaken_leaves_the_room_running() {
    let mut host = Host::new();
    host.join("ada");
    host.replicate();
    host.input(RoomInput::Thaw(epoch(2)));
    host.input(RoomInput::Thaw(epoch(3)));
    host.effects.clear();

    for cancelled in [2, 3] {
        host.input(RoomInput::Freeze { to: member("ND_standby"), epoch: epoch(cancelled) });
        assert!(host.room.is_serving());
    }
    assert_eq!(host.count(|effect| matches!(effect, RoomEffect::ContinueRequests)), 2);

    host.input(RoomInput::Freeze { to: member("ND_standby"), epoch: epoch(4) });
    assert!(host.room.is_frozen());
}

#[test]
fn cancelled_migration_does_not_block_one_with_a_lower_epoch() {
    let mut host = Host::new();
    host.join("ada");
    host.replicate();
    host.input(RoomInput::Thaw(epoch(9)));
    host.input(RoomInput::Freeze { to: member("ND_standby"), epoch: epoch(2) });
    assert!(host.room.is_frozen());
}

#[test]
fn full_queue_cancels_the_migration() {
    let (mut host, sid) = frozen();
    (0..=QUEUED_INPUTS_MAX).for_each(|_| host.send(&sid, Channel::Lossy, 0, Vec::new()));
    assert_eq!(host.count(|effect| matches!(effect, RoomEffect::FreezeFailed { .. })), 1);
    assert!(host.room.is_serving());
}

#[test]
fn departed_room_tells_its_new_host_that_no_more_sessions_follow() {
    let (mut host, _) = frozen();
    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });
    host.input(RoomInput::Depart { transferred: [].into() });

    let end = Message::LateData { room: "room".into(), epoch: epoch(2), messages: Vec::new(), left: Vec::new() };
    assert_eq!(host.count(|it| matches!(it, RoomEffect::Replicate { message, .. } if **message == end)), 1);
}

#[test]
fn departed_room_answers_every_request_and_forwards_late_data() {
    let (mut host, sid) = frozen();
    let joined = host.join_with(join("room", "bob"));
    let called = host.call(metadata());
    host.send(&sid, Channel::Reliable, 1, Vec::new());
    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });
    assert_eq!(host.count(|effect| matches!(effect, RoomEffect::TransferSessions { .. })), 1);

    host.input(RoomInput::Depart { transferred: [].into() });
    host.send(&sid, Channel::Reliable, 2, Vec::new());

    assert!(matches!(host.reply(joined), Some(RoomReply::Dropped)));
    assert!(matches!(host.reply(called), Some(RoomReply::Call(HostReply::NotHere))));
    assert_eq!(
        host.count(
            |it| matches!(it, RoomEffect::Replicate { message, .. } if matches!(**message, Message::LateData { .. }))
        ),
        2
    );

    assert_eq!(
        host.count(
            |it| matches!(it, RoomEffect::To { message, .. } if matches!(**message, ToEndpoint::ResumeElsewhere { .. }))
        ),
        1
    );

    host.pass(LINGER);
    host.pass(LINGER);
    assert_eq!(host.count(|effect| matches!(effect, RoomEffect::Stop)), 1);
}

#[test]
fn loser_of_a_conflict_has_its_document_merged() {
    let mut host = Host::new();
    let sid = host.join("ada");
    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });
    assert_eq!(
        host.count(|it| matches!(it, RoomEffect::MergeInto { document, .. } if document.sessions.contains_key(&sid))),
        1
    );
}

#[test]
fn loser_of_a_conflict_passes_on_messages_that_wait_for_others() {
    let mut host = Host::new();
    let sid = host.join("ada");
    host.send(&sid, Channel::Reliable, 1, Vec::new());
    host.send(&sid, Channel::Reliable, 3, Vec::new());

    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });

    host.send(&sid, Channel::Reliable, 4, Vec::new());

    let is_late = |message: &Message| matches!(message, Message::LateData { messages, .. } if messages.len() == 1);
    assert_eq!(host.count(|it| matches!(it, RoomEffect::Replicate { message, .. } if is_late(message))), 2);
}

#[test]
fn room_that_has_left_sends_no_further_replica() {
    let mut host = Host::new();
    let sid = host.join("ada");
    host.send(&sid, Channel::Reliable, 1, Vec::new());
    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });
    host.input(RoomInput::Depart { transferred: std::collections::BTreeSet::new() });
    host.in_flight.clear();

    (0..12).for_each(|_| host.pass(Duration::from_secs(1)));

    assert!(matches!(host.in_flight[..], [Message::Drop { .. }]), "{:?}", host.in_flight);
}

#[test]
fn refusal_for_a_former_incarnation_does_not_interrupt_replication() {
    let mut host = Host::new();
    let sid = host.join("ada");
    host.replicate();
    let refusal = Message::Refused { room: "room".into(), epoch: epoch(0), known: Some(epoch(1)) };
    host.input(RoomInput::Replication { from: member("ND_standby"), message: Box::new(refusal) });

    host.send(&sid, Channel::Reliable, 1, Vec::new());

    assert!(matches!(host.in_flight[..], [Message::Changes { .. }]), "{:?}", host.in_flight);
}

#[test]
fn members_of_a_large_room_share_the_bytes_of_each_update() {
    let mut host = Host::new();
    (0..200).for_each(|number| drop(host.join(&format!("listener {number}"))));
    host.pass(Duration::from_secs(10));
    host.effects.clear();
    host.join("late");
    assert!(
        host.count(|effect| matches!(effect, RoomEffect::To { .. })) == 0,
        "a join reaches nobody before the batch"
    );

    host.pass(Duration::from_secs(3));
    let updates = host.effects.iter().filter_map(|effect| match effect {
        RoomEffect::To { message, .. } => {
            if let ToEndpoint::Encoded(update) = &**message {
                Some(update.0.as_ptr())
            } else {
                None
            }
        }
        _ => None,
    });
    let updates: Vec<_> = updates.collect();

    assert!(updates.len() == 200 && updates.iter().all(|bytes| *bytes == updates[0]));
}

#[test]
fn messages_of_a_former_host_follow_a_room_that_leaves_again() {
    let (mut host, sid) = frozen();
    let document = host.room.room().document();
    let packet = lk::DataPacket { sequence: 1, ..Default::default() };
    let late = crate::continuity::wire::LateMessage { sid, channel: 0, payload: packet.encode_to_vec().into() };
    let message = Message::LateData { room: "room".into(), epoch: epoch(1), messages: vec![late], left: Vec::new() };
    host.input(RoomInput::Replication { from: member("ND_former"), message: Box::new(message) });
    assert_eq!(host.room.room().document(), document);

    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });
    assert_eq!(host.room.late_data().len(), 1);
}

#[test]
fn message_that_has_overtaken_a_relayed_one_moves_with_its_room() {
    let mut host = Host::new();
    let sid = host.join("ada");
    host.send(&sid, Channel::Reliable, 1, Vec::new());
    host.room.room.await_relayed(&sid, host.now);
    host.send(&sid, Channel::Reliable, 3, Vec::new());
    host.replicate();
    host.input(RoomInput::Freeze { to: member("ND_standby"), epoch: epoch(2) });
    host.replicate();
    host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });

    assert_eq!(host.room.room().document().sessions[&sid].reliable_sequence, 1, "the next host still accepts number 2");
    assert_eq!(host.room.late_data().len(), 1);
}

#[test]
fn new_host_learns_of_a_client_that_has_left_the_former_one() {
    let reports = [lk::DisconnectReason::ClientInitiated, lk::DisconnectReason::Migration].map(|reason| {
        let (mut host, sid) = frozen();
        host.endpoint(&sid, FromEndpoint::Left { reason });
        host.input(RoomInput::ServedElsewhere { winner: member("ND_standby"), epoch: epoch(2) });
        host.input(RoomInput::Depart { transferred: [].into() });
        let names_it = |message: &Message| matches!(message, Message::LateData { left, .. } if *left == [sid.clone()]);
        host.count(|it| matches!(it, RoomEffect::Replicate { message, .. } if names_it(message)))
    });
    assert_eq!(reports, [1, 0]);

    let mut host = Host::new();
    let sid = host.join("ada");
    let message =
        Message::LateData { room: "room".into(), epoch: epoch(1), messages: Vec::new(), left: vec![sid.clone()] };
    host.input(RoomInput::Replication { from: member("ND_former"), message: Box::new(message) });
    assert_eq!(host.count(|it| matches!(it, RoomEffect::SessionEnded { sid: ended } if *ended == sid)), 1);
}
