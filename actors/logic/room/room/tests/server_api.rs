//! Calls of the server API: repetitions, also at the next host, and reservations.

use super::*;
use crate::calls::wire::{Attempt, CallRefusal, HostReply, RoomAnswer, RoomCall};
use crate::continuity::document::Document;
use crate::room::server_api::CallProgress;
use crate::state::reservations::RESERVATION_KEPT;
use starling_actor_types::blob::Blob;

const DONE: CallProgress = CallProgress::Changed(RoomAnswer::Done);

impl Room {
    pub(super) fn call(&mut self, id: &str, repeats_after_ms: Option<u32>, call: RoomCall) -> CallProgress {
        self.state.handle_call(&Attempt { id: id.into(), epoch: None, repeats_after_ms }, call, self.now)
    }

    /// The document of a standby that has received all changes since the room began.
    fn standby_document(&mut self) -> Document {
        let mut document = Document::default();
        self.state.take_changes().into_iter().for_each(|change| document.apply(change));
        document
    }

    /// The room at its next host, two seconds later.
    fn continued_from(&self, document: Document) -> Self {
        let now = self.now + Duration::from_secs(2);
        let config = Arc::clone(&self.state.config);
        let calendar = Calendar { at: now, unix_ms: self.state.calendar.unix_ms(now) };
        let state =
            RoomState::new(config, RoomKey(2), &"room".into(), Numbers::default(), calendar, 8).restore(document);
        Self { state, now }
    }
}

fn refused(refusal: CallRefusal) -> CallProgress {
    CallProgress::Read(HostReply::Answered(RoomAnswer::Refused(refusal)))
}

fn message() -> RoomCall {
    RoomCall::SendData { packet: Blob::of(&user(0, &[])), channel: 0 }
}

fn record(reuse: bool) -> RoomCall {
    let request = lk::egress_info::Request::RoomComposite(lk::RoomCompositeEgressRequest::default());
    RoomCall::Record { info: Blob::of(&lk::EgressInfo { request: Some(request), ..Default::default() }), reuse }
}

fn reserve(identity: &str) -> RoomCall {
    RoomCall::Reserve { identity: identity.into(), takes_place: true, participant: None }
}

#[test]
fn repeated_calls_are_in_effect_once_after_their_host_was_merged() {
    let mut loser = Room::new();
    loser.configure(serde_json::json!({}));
    loser.join("ada");

    let mut winner = loser.continued_from(loser.state.document());
    let metadata = lk::UpdateRoomMetadataRequest { metadata: "agenda".into(), ..Default::default() };
    let dispatch = lk::CreateAgentDispatchRequest { agent_name: "agent".into(), ..Default::default() };
    let calls = [
        ("metadata", RoomCall::UpdateMetadata(metadata)),
        ("message", message()),
        ("dispatch", RoomCall::CreateDispatch { request: Blob::of(&dispatch) }),
        ("record", record(false)),
        ("reserve", reserve("bob")),
    ];

    for (id, call) in calls.clone() {
        loser.call(id, None, call);
    }

    let effects_in = |room: &Room| {
        let Document { room: record, reliable_messages, .. } = room.state.document();
        let counts =
            [reliable_messages.len(), record.dispatches.len(), record.recordings.len(), record.reservations.len()];
        (room.state.info().metadata, counts)
    };

    for _ in 0..2 {
        winner.merge(loser.state.document());
        for (id, call) in calls.clone() {
            assert!(matches!(winner.call(id, Some(1_000), call), CallProgress::Changed(_)), "{id}");
        }
        assert_eq!(effects_in(&winner), effects_in(&loser));
    }
}

#[test]
fn repeated_changes_get_their_first_answer_also_at_the_next_host() {
    let mut room = Room::new();
    room.configure(serde_json::json!({}));
    room.join("ada");
    room.join("bob");

    let dispatch = lk::CreateAgentDispatchRequest { agent_name: "agent".into(), ..Default::default() };
    let calls = [
        ("message", message()),
        ("dispatch", RoomCall::CreateDispatch { request: Blob::of(&dispatch) }),
        ("record", record(false)),
        ("remove", RoomCall::Disconnect { identity: "bob".into() }),
    ];

    let answers = calls.clone().map(|(id, call)| room.call(id, None, call));
    assert!(answers.iter().all(|answer| matches!(answer, CallProgress::Changed(_))), "{answers:?}");
    let document = room.standby_document();
    for mut host in [room.continued_from(document), room] {
        host.join("bob");
        let before = host.state.document();
        assert_eq!(calls.clone().map(|(id, call)| host.call(id, Some(0), call)), answers);
        assert_eq!(host.state.document(), before);
    }
}

#[test]
fn repetition_is_applied_only_if_the_log_shows_that_it_is_new() {
    let mut room = Room::new();
    room.configure(serde_json::json!({}));
    let document = room.standby_document();
    assert_eq!(room.continued_from(document).call("a", Some(1_000), message()), DONE);

    let forgotten = CallProgress::Read(HostReply::Forgotten);
    assert_eq!(room.call("a", Some(1_000), RoomCall::Close), forgotten, "the call is older than the room");
    let set = RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest { room: String::new(), metadata: "m".into() });
    assert!(matches!(room.call("b", Some(1_000), set), CallProgress::Changed(_)), "setting a value twice is harmless");
}

#[test]
fn remote_procedure_call_is_sent_once_and_answered_at_the_next_host() {
    let mut room = Room::new();
    let ada = room.join("ada");
    room.open(&ada);

    let request =
        lk::PerformRpcRequest { destination_identity: "ada".into(), response_timeout_ms: 9_000, ..Default::default() };
    let call = RoomCall::PerformRpc { request: Blob::of(&request), timeout_ms: 9_000 };
    assert_eq!(room.call("a", None, call.clone()), CallProgress::AwaitsClient);

    let Some(lk::data_packet::Value::RpcRequest(sent)) = room.sent().remove(0).1.value else { panic!("no request") };

    let document = room.standby_document();
    let mut next = room.continued_from(document);
    next.open(&ada);
    assert_eq!(next.call("a", Some(2_000), call.clone()), CallProgress::AwaitsClient);
    assert!(next.sent().is_empty());

    let response = lk::RpcResponse { request_id: sent.id, value: Some(lk::rpc_response::Value::Payload("ok".into())) };
    let value = Some(lk::data_packet::Value::RpcResponse(response.clone()));
    next.send(&ada, &lk::DataPacket { value, ..Default::default() });
    assert_eq!(next.call("a", Some(2_000), call), CallProgress::Changed(RoomAnswer::of(&response)));
}

#[test]
fn reserved_place_is_kept_for_its_identity_also_at_the_next_host() {
    let mut room = Room::with(|config| config.room.defaults.max_participants = 2);
    room.join("ada");
    assert_eq!(room.call("1", None, reserve("ada")), refused(CallRefusal::IdentityTaken));
    assert_eq!(room.call("2", None, reserve("bob")), DONE);

    let document = room.standby_document();
    for mut host in [room.continued_from(document), room] {
        assert_eq!(host.call("3", None, reserve("cy")), refused(CallRefusal::Full));
        assert_eq!(host.call("4", None, reserve("bob")), refused(CallRefusal::IdentityTaken));
        assert_eq!(host.try_join("cy", |_| {}).err(), Some(JoinError::RoomFull { limit: 2 }));
        let bob = host.join("bob");
        host.handle(&bob, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
        host.join("cy");
    }
}

#[test]
fn reservation_keeps_an_empty_room_open_until_it_expires() {
    let mut room = Room::with(|config| {
        config.room.defaults.max_participants = 1;
        config.room.defaults.empty_timeout_s = 1;
    });
    assert_eq!(room.call("1", None, reserve("bob")), DONE);

    room.pass(RESERVATION_KEPT / 2);
    assert!(!room.state.closed);

    let mut room = Room::with(|config| config.room.defaults.max_participants = 1);
    assert_eq!(room.call("1", None, reserve("bob")), DONE);
    room.pass(RESERVATION_KEPT);
    room.join("cy");
}

#[test]
fn two_operators_start_one_recording() {
    let mut room = Room::new();
    let first = room.call("first", None, record(true));
    assert_eq!(room.call("second", None, record(true)), first);
    assert_eq!(room.state.room.recordings.running().len(), 1);
    room.call("of an application", None, record(false));
    assert_eq!(room.state.room.recordings.running().len(), 2);
}

#[test]
fn message_that_a_frozen_host_applied_too_is_not_repeated_by_the_merge() {
    let mut frozen = Room::new();
    let alice = frozen.join("alice");
    let document = frozen.standby_document();
    frozen.call("call", None, message());

    let mut next = frozen.continued_from(document);
    next.handle(&alice, FromEndpoint::ReceiveStates(Vec::new()));
    next.open(&alice);
    assert_eq!(next.call("call", None, message()), DONE);
    assert_eq!(next.sent().len(), 1);

    next.state.merge(frozen.state.document(), next.now);
    assert!(next.sent().is_empty());
}

#[test]
fn remote_procedure_call_that_a_merge_has_brought_is_not_sent_again() {
    let mut frozen = Room::new();
    let ada = frozen.join("ada");
    let document = frozen.standby_document();
    let request =
        lk::PerformRpcRequest { destination_identity: "ada".into(), response_timeout_ms: 9_000, ..Default::default() };
    let call = RoomCall::PerformRpc { request: Blob::of(&request), timeout_ms: 9_000 };
    frozen.call("a", None, call.clone());

    let mut next = frozen.continued_from(document);
    next.handle(&ada, FromEndpoint::ReceiveStates(Vec::new()));
    next.open(&ada);
    next.state.merge(frozen.state.document(), next.now);
    let Some(lk::data_packet::Value::RpcRequest(sent)) = next.sent().remove(0).1.value else { panic!("no request") };

    assert_eq!(next.call("a", Some(0), call.clone()), CallProgress::AwaitsClient);
    assert!(next.sent().is_empty());

    let response = lk::RpcResponse { request_id: sent.id, value: Some(lk::rpc_response::Value::Payload("ok".into())) };
    let value = Some(lk::data_packet::Value::RpcResponse(response.clone()));
    next.send(&ada, &lk::DataPacket { value, ..Default::default() });
    assert_eq!(next.call("a", Some(0), call), CallProgress::Changed(RoomAnswer::of(&response)));
}

#[test]
fn only_an_ingress_can_be_unmuted_by_default() {
    for kind in [lk::participant_info::Kind::Ingress, lk::participant_info::Kind::Standard] {
        let mut room = Room::new();
        let sid = room.join("talk");
        room.state.members.get_mut(&sid).unwrap().info.set_kind(kind);

        let mut track = facts(&sid, 1, Kind::Audio);
        track.info.muted = true;
        let request = lk::MuteRoomTrackRequest {
            identity: "talk".into(),
            track_sid: track.info.sid.clone(),
            ..Default::default()
        };

        room.handle(&sid, FromEndpoint::TrackChanged(Box::new(track)));
        assert_eq!(room.state.mute_track(request).is_ok(), kind == lk::participant_info::Kind::Ingress);
    }
}
