//! Locks, the mark of hosts, and deleted chat messages.

use crate::permission::{HOST_ATTRIBUTE, LOCKS_ATTRIBUTE};
use crate::room::tests::change_tracker::restored;
use crate::room::tests::entry::ask;
use crate::room::tests::*;
use lk::data_packet::Value;
use lk::data_stream::{Chunk, Header, Trailer};
use serde_json::json;
use starling_meeting::Caller;

/// A room with a host and two pupils, whose data channels are open. Returns the sids of the host and of Bob too.
fn class() -> (Room, String, String) {
    let mut room = Room::new();
    let host = room.try_join("host", |join| join.claims.video.room_admin = true).unwrap().sid;
    let bob = room.join("bob");
    let cem = room.join("cem");
    for sid in [&host, &bob, &cem] {
        room.open_channel(sid, Channel::Lossy);
        room.open(sid);
    }
    (room, host, bob)
}

fn set(room: &mut Room, body: &serde_json::Value) {
    assert_eq!(ask(room, "host", "locks/set", &body.to_string()), 200);
    room.effects();
}

pub(super) fn attribute(room: &Room, identity: &str, name: &str) -> String {
    room.infos(identity)[0].attributes.get(name).cloned().unwrap_or_default()
}

fn reply(room: &mut Room, identity: &str, path: &str, body: &[u8]) -> serde_json::Value {
    let from = Caller { identity: identity.into(), is_host: identity.is_empty(), ..Caller::default() };
    serde_json::from_slice(&room.state.meeting_request(&from, &path.into(), body, room.now).unwrap().body.bytes())
        .unwrap()
}

fn packet(value: Value, to: &[&str]) -> lk::DataPacket {
    lk::DataPacket { value: Some(value), ..user(0, to) }
}

fn on_topic(topic: &str) -> Value {
    let payload = br#"{"id":"1","message":"hi"}"#.to_vec();
    Value::User(lk::UserPacket { topic: Some(topic.into()), payload, ..Default::default() })
}

fn header(topic: &str, id: &str) -> Value {
    Value::StreamHeader(Header { topic: topic.into(), stream_id: id.into(), ..Default::default() })
}

fn chunk(id: &str) -> Value {
    Value::StreamChunk(Chunk { stream_id: id.into(), content: b"hi".to_vec(), ..Default::default() })
}

fn message() -> Value {
    Value::ChatMessage(lk::ChatMessage { id: "1".into(), message: "hi".into(), ..Default::default() })
}

/// Each form of the chat message with the id 1.
fn chat_forms() -> Vec<Value> {
    let trailer = Value::StreamTrailer(Trailer { stream_id: "1".into(), ..Default::default() });
    vec![
        header("lk.chat", "1"),
        chunk("1"),
        trailer,
        message(),
        on_topic("lk-chat-topic"),
        on_topic("lk-chat-update-topic"),
    ]
}

/// Whether the room forwards a packet. Both channels have to agree.
fn passes(room: &mut Room, sid: &str, packet: &lk::DataPacket) -> bool {
    let [reliable, lossy] = [Channel::Reliable, Channel::Lossy].map(|channel| {
        room.state.data_from(sid, channel, &Bytes::from(packet.encode_to_vec()), room.now);
        !room.sent().is_empty()
    });
    assert_eq!(reliable, lossy, "{packet:?}");
    reliable
}

#[test]
fn locks_hold_for_late_joiners_rejoins_and_at_the_next_host() {
    let (mut room, _, bob) = class();
    set(&mut room, &json!({ "locks": { "chat": true, "camera": true } }));
    set(&mut room, &json!({ "locks": { "chat": false, "notes": true }, "identity": "bob" }));
    room.handle(&bob, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });

    let mut room = restored(&room, room.state.document());
    room.join("bob");
    room.join("late");
    room.try_join("obs", |join| join.claims.kind = "ingress".into()).unwrap();
    room.try_join("agent", |join| join.claims.kind = "agent".into()).unwrap();
    ask(&mut room, "host", "entry/cohost", r#"{"identity":"cem"}"#);

    let locks = ["bob", "late", "host", "cem", "obs", "agent"].map(|who| attribute(&room, who, LOCKS_ATTRIBUTE));
    assert_eq!(locks, ["camera,notes", "chat,camera", "", "", "", ""]);
    set(&mut room, &json!({ "locks": { "chat": true } }));
    assert_eq!(attribute(&room, "bob", LOCKS_ATTRIBUTE), "chat,camera,notes", "only the exception to this lock ends");
    assert_eq!(
        reply(&mut room, "bob", "locks/state", b"{}"),
        json!({ "everybody": ["chat", "camera"], "may_unmute": true })
    );
}

#[test]
fn bad_requests_for_locks_are_refused() {
    let (mut room, ..) = class();
    assert_eq!(ask(&mut room, "bob", "locks/set", r#"{"locks":{"chat":true}}"#), 403);
    assert_eq!(ask(&mut room, "host", "locks/set", r#"{"locks":{"chat":true,"juggling":true}}"#), 400);
    assert_eq!(ask(&mut room, "host", "locks/set", r#"{"locks":{"chat":true},"identity":"dan"}"#), 404);
    assert_eq!(ask(&mut room, "host", "locks/set", r#"{"locks":{"chat":true},"identity":"host"}"#), 409);
    assert_eq!(attribute(&room, "bob", LOCKS_ATTRIBUTE), "");
}

#[test]
fn chat_lock_drops_each_form_of_a_message_and_nothing_else() {
    let (mut room, host, bob) = class();
    assert!(passes(&mut room, &bob, &packet(header("lk.chat", "1"), &[])), "a stream that is open before the lock");
    set(&mut room, &json!({ "locks": { "chat": true } }));

    for form in chat_forms().into_iter().rev().chain([Value::EncryptedPacket(lk::EncryptedPacket::default())]) {
        assert!(!passes(&mut room, &bob, &packet(form.clone(), &[])), "{form:?}");
        assert!(passes(&mut room, &host, &packet(form, &[])));
    }

    for other in
        [header("lk.transcription", "2"), chunk("2"), on_topic("starling.gesture"), on_topic("starling.pointer")]
    {
        assert!(passes(&mut room, &bob, &packet(other, &[])));
    }

    assert_eq!(ask(&mut room, "bob", "polls/create", r#"{"id":"a","question":"?","options":["a","b"]}"#), 403);
    assert!(!passes(&mut room, &bob, &packet(on_topic(starling_meeting::TOPIC), &[])), "only the server sends events");
}

#[test]
#[expect(deprecated, reason = "older clients name their destinations in the user packet")]
fn private_chat_lock_leaves_messages_to_everybody_and_to_hosts() {
    let (mut room, host, bob) = class();
    set(&mut room, &json!({ "locks": { "private_chat": true } }));
    for form in chat_forms() {
        let to: [&[&str]; 4] = [&[], &["host"], &["cem"], &["host", "cem"]];
        assert_eq!(to.map(|to| passes(&mut room, &bob, &packet(form.clone(), to))), [true, true, false, false]);
    }

    let Value::User(json) = on_topic("lk-chat-topic") else { panic!() };
    let cem = room.infos("cem")[0].sid.clone();
    let older = [
        lk::UserPacket { destination_sids: vec![host], ..json.clone() },
        lk::UserPacket { destination_sids: vec![cem], ..json.clone() },
        lk::UserPacket { destination_identities: vec!["cem".into()], ..json },
    ];
    assert_eq!(older.map(|user| passes(&mut room, &bob, &packet(Value::User(user), &[]))), [true, false, false]);
}

#[test]
fn whiteboard_lock_refuses_updates_and_drops_the_pointer() {
    let (mut room, _, bob) = class();
    set(&mut room, &json!({ "locks": { "whiteboard": true } }));
    assert_eq!(ask(&mut room, "bob", "documents/update", r#"{"document":"whiteboard","update":"AAA="}"#), 403);
    assert_eq!(ask(&mut room, "bob", "documents/sync", r#"{"document":"whiteboard","vector":"AA=="}"#), 200);
    assert_eq!(ask(&mut room, "bob", "documents/update", r#"{"document":"notes","update":"AAA="}"#), 200);
    room.effects();
    assert!(!passes(&mut room, &bob, &packet(on_topic("starling.pointer"), &[])));
}

#[test]
fn track_with_a_false_source_is_locked_too() {
    use lk::TrackSource::{Camera, Microphone, ScreenShare, ScreenShareAudio, Unknown};

    let allowed = |lock: &str, kind: lk::TrackType| {
        let info =
            lk::ParticipantInfo { attributes: [(LOCKS_ATTRIBUTE.into(), lock.into())].into(), ..Default::default() };
        let mut sources = vec![Unknown, Camera, Microphone, ScreenShare, ScreenShareAudio];
        sources.retain(|source| !crate::permission::is_track_locked(&info, kind as i32, *source as i32));
        sources
    };
    assert_eq!(allowed("camera", lk::TrackType::Video), [ScreenShare]);
    assert_eq!(allowed("screen", lk::TrackType::Video), [Camera]);
    assert_eq!(allowed("screen", lk::TrackType::Audio), [Microphone]);
    assert_eq!(allowed("camera", lk::TrackType::Audio).len(), 5);
}

#[test]
fn hosts_are_marked_only_once_a_meeting_page_is_there() {
    let (mut room, ..) = class();
    assert!(room.infos("host")[0].attributes.is_empty());
    ask(&mut room, "bob", "locks/state", "{}");
    assert_eq!(["host", "bob"].map(|who| attribute(&room, who, HOST_ATTRIBUTE)), ["true", ""]);
    let (mut room, ..) = class();
    room.try_join("guest", |join| join.claims.video.only_room = true).unwrap();
    assert_eq!(attribute(&room, "host", HOST_ATTRIBUTE), "true");
}

#[test]
fn no_token_or_request_forges_a_role_or_lifts_a_lock() {
    let (mut room, ..) = class();
    set(&mut room, &json!({ "locks": { "chat": true } }));
    let forged = [(HOST_ATTRIBUTE.to_owned(), "true".to_owned()), (LOCKS_ATTRIBUTE.to_owned(), String::new())];
    let eve = room.try_join("eve", |join| {
        join.claims.video.can_update_own_metadata = Some(true);
        join.claims.attributes = forged.clone().into();
        join.parameters.attributes = forged.clone().into();
    });

    let eve = eve.unwrap().sid;
    let own = |attributes| {
        FromEndpoint::UpdateMetadata(Box::new(lk::UpdateParticipantMetadata { attributes, ..Default::default() }))
    };
    for attribute in forged.clone() {
        room.handle(&eve, own([attribute].into()));
    }

    room.state
        .update_participant(lk::UpdateParticipantRequest { attributes: forged.into(), ..update("eve") }, room.now)
        .unwrap();

    let mut attributes = room.infos("eve")[0].attributes.clone();
    assert_eq!(attributes, [(LOCKS_ATTRIBUTE.to_owned(), "chat".to_owned())].into());
    attributes.insert("starling.hand".into(), "1".into());
    room.handle(&eve, own(attributes));
    assert_eq!(attribute(&room, "eve", "starling.hand"), "1", "a client may repeat the values that it has");
}

#[test]
fn breakout_room_keeps_the_latest_copy_of_the_rules() {
    let (mut main, ..) = class();
    let (mut breakout, ..) = class();
    let copies = ["chat", "screen"].map(|lock| {
        set(&mut main, &json!({ "locks": { lock: true }, "identity": "bob" }));
        reply(&mut main, "", "read-rules", b"").to_string()
    });
    for copy in copies.iter().rev() {
        reply(&mut breakout, "", "inherit-rules", copy.as_bytes());
    }
    assert_eq!(["bob", "cem"].map(|who| attribute(&breakout, who, LOCKS_ATTRIBUTE)), ["chat,screen", ""]);
    assert_eq!(attribute(&breakout, "host", HOST_ATTRIBUTE), "true");
}

#[test]
fn deleted_message_does_not_return_as_an_edit() {
    let (mut room, host, bob) = class();
    room.send(&bob, &packet(message(), &["host"]));
    room.send(&host, &packet(message(), &[]));

    let body = r#"{"id":"1","identity":"bob"}"#;
    assert_eq!(ask(&mut room, "cem", "chat/delete", body), 403);
    assert_eq!(ask(&mut room, "host", "chat/delete", body), 200);

    let [(2, event)] = &room.sent()[..] else { panic!("one event for the author and the recipient") };
    assert_eq!(event.destination_identities, ["host", "bob"]);
    for form in chat_forms() {
        assert!(!passes(&mut room, &bob, &packet(form, &[])));
    }

    let history = reply(&mut room, "host", "chat/history", b"{}");
    let [kept] = &history["messages"].as_array().unwrap()[..] else { panic!("{history}") };
    assert_eq!((&kept["identity"], &kept["is_host"]), (&json!("host"), &json!(true)));
}

#[test]
fn rejoining_neither_unmutes_nor_gives_a_second_vote() {
    let (mut room, _, bob) = class();
    ask(&mut room, "host", "microphones/rule", r#"{"may_unmute":false,"identity":"bob"}"#);
    ask(&mut room, "host", "polls/create", r#"{"id":"a","question":"?","options":["a","b"]}"#);
    assert_eq!(ask(&mut room, "bob", "polls/vote", r#"{"id":"a","choices":[0]}"#), 200);
    room.handle(&bob, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated });
    room.join("bob");
    assert_eq!(ask(&mut room, "bob", "polls/vote", r#"{"id":"a","choices":[0]}"#), 200);
    assert_eq!(reply(&mut room, "bob", "polls/list", b"{}")["polls"][0]["voters"], 1);
    assert_eq!(attribute(&room, "bob", crate::permission::MUTED_ATTRIBUTE), "true");
}

#[test]
fn removed_participant_stays_out_of_breakout_rooms_until_it_is_back() {
    let (mut main, _, bob) = class();
    let mut breakout = Room::new();
    ask(&mut main, "host", "locks/state", "{}");

    let mut may_join = |main: &mut Room| {
        let copy = reply(main, "", "read-rules", b"").to_string();
        reply(&mut breakout, "", "inherit-rules", copy.as_bytes());
        breakout.try_join("bob", |_| {}).is_ok()
    };

    main.state.remove(&bob, DisconnectReason::ParticipantRemoved, main.now);
    assert!(!may_join(&mut main));
    main.join("bob");
    assert!(may_join(&mut main));
}
