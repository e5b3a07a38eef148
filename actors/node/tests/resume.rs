//! Resumes of sessions on one node: permission, races, and the previous WebSocket.

use super::*;

fn resuming_join(identity: &str, sid: &str) -> Join {
    let mut back = join("room", identity);
    back.parameters.reconnect = true;
    back.parameters.participant_sid = sid.into();
    back
}

fn is_refused(session: &Session) -> bool {
    matches!(&session.first.message(), Some(Message::Leave(leave))
        if leave.reason == DisconnectReason::StateMismatch as i32 && leave.action == Action::Reconnect as i32)
}

/// Returns whether the session closes the WebSocket before it ends.
async fn is_closed(session: &mut Session) -> bool {
    while let Some(output) = session.responses.recv().await {
        if output == SessionOutput::Close {
            return true;
        }
    }
    false
}

#[tokio::test(start_paused = true)]
async fn resume_closes_the_previous_websocket() {
    let node = Node::start(|_| {}).await;
    // Client with signalling v1, which need not answer an offer of the server.
    let mut first = join("room", "alice");
    first.parameters.dialect = Dialect::SinglePeer;

    let mut first = node.rooms.join(first).await.unwrap();
    let alice_sid = sid(&first);
    let mut second = node.rooms.join(resuming_join("alice", &alice_sid)).await.unwrap();
    assert!(matches!(second.first.message(), Some(Message::Reconnect(_))));
    assert!(is_closed(&mut first).await);

    drop(first);
    tokio::time::sleep(Duration::from_secs(25)).await;
    second.requests.send(request(Request::Ping(1))).unwrap();
    expect(&mut second, |message| matches!(message, Message::Pong(_)).then_some(())).await;
    assert_eq!(node.rooms.snapshot().await.rooms[0].participants[0].sid, alice_sid);
}

#[tokio::test(start_paused = true)]
async fn one_of_two_concurrent_resumes_gets_the_session() {
    let node = Node::start(|_| {}).await;
    let first = node.join("room", "alice").await;
    let alice_sid = sid(&first);
    drop(first);

    let (one, other) = tokio::join!(
        node.rooms.join(resuming_join("alice", &alice_sid)),
        node.rooms.join(resuming_join("alice", &alice_sid))
    );
    let mut one = one.unwrap();
    let mut other = other.unwrap();

    settle().await;
    let pongs = async |session: &mut Session| {
        let sent = session.requests.send(request(Request::Ping(1)));
        settle().await;
        let mut answered = false;
        while let Ok(output) = session.responses.try_recv() {
            answered |= matches!(&output, SessionOutput::Signal(response)
                if matches!(response.message(), Some(Message::Pong(_))));
        }
        sent.is_ok() && answered
    };
    assert_ne!(pongs(&mut one).await, pongs(&mut other).await, "exactly one serves");

    let snapshot = node.rooms.snapshot().await;
    assert_eq!((snapshot.rooms[0].participants.len(), &snapshot.rooms[0].participants[0].sid), (1, &alice_sid));
}

#[tokio::test(start_paused = true)]
async fn session_of_another_identity_cannot_be_resumed() {
    let node = Node::start(|_| {}).await;
    let mut alice = node.join("room", "alice").await;
    let bob = node.join("room", "bob").await;
    for identity in ["bob", "mallory"] {
        let session = node.rooms.join(resuming_join(identity, &sid(&alice))).await.unwrap();
        assert!(is_refused(&session), "{identity}");
    }

    alice.requests.send(request(Request::Ping(1))).unwrap();
    expect(&mut alice, |message| matches!(message, Message::Pong(_)).then_some(())).await;
    let mut elsewhere = resuming_join("alice", &sid(&alice));
    elsewhere.claims.video.room = "another".into();

    let rebuilt = node.rooms.join(elsewhere).await.unwrap();
    assert!(matches!(rebuilt.first.message(), Some(Message::Reconnect(_))), "a resume creates a missing room");
    let rooms = node.rooms.snapshot().await.rooms;
    assert_eq!(rooms.len(), 2);

    assert_eq!(
        rooms.iter().find(|room| room.name == "room").unwrap().participants.len(),
        2,
        "the first room keeps its participants"
    );

    drop(bob);
}

#[tokio::test(start_paused = true)]
async fn expired_session_cannot_be_resumed() {
    let node = Node::start(|_| {}).await;
    let _bob = node.join("room", "bob").await;
    let alice = node.join("room", "alice").await;
    let alice_sid = sid(&alice);
    drop(alice);
    tokio::time::sleep(Duration::from_secs(19)).await;

    let returned = node.rooms.join(resuming_join("alice", &alice_sid)).await.unwrap();
    assert!(!is_refused(&returned), "just in time");
    drop(returned);
    tokio::time::sleep(Duration::from_secs(21)).await;
    assert!(is_refused(&node.rooms.join(resuming_join("alice", &alice_sid)).await.unwrap()));
}

#[tokio::test(start_paused = true)]
async fn node_at_its_track_limit_accepts_only_resumes() {
    let mut node = Node::start(|config| config.limits.change(|limits| limits.tracks = 1)).await;
    let mut alice = join("room", "alice");
    alice.parameters.dialect = Dialect::SinglePeer;

    let alice = node.rooms.join(alice).await.unwrap();
    let alice_sid = sid(&alice);
    let entry = node.rooms.local().rooms().iter().next().unwrap().actor.clone();

    let facts = starling_room_logic::TrackFacts {
        key: starling_media::id::TrackKey(900),
        kind: starling_media::codec::Kind::Audio,
        publisher_sid: alice_sid.clone(),
        info: lk::TrackInfo { sid: "TR_A".into(), ..Default::default() },
        codecs: Vec::new(),
    };

    let message = Box::new(starling_room_logic::FromEndpoint::TrackChanged(Box::new(facts)));
    entry
        .cast(starling_rooms::RoomMessage::Input(starling_room_logic::RoomInput::From {
            sid: alice_sid.clone(),
            message,
        }))
        .unwrap();
    settle().await;

    let error = node.rooms.join(join("elsewhere", "bob")).await.unwrap_err();
    assert_eq!((error.status(), error.to_string().as_str()), (503, "node limits reached: 1 tracks"));
    assert!(!is_refused(&node.rooms.join(resuming_join("alice", &alice_sid)).await.unwrap()));

    node.rooms.crash_room(&"room".into()).await;
    settle().await;
    assert!(node.rooms.join(join("elsewhere", "bob")).await.is_ok(), "a crash leaves nothing counted");
    node.commands();
}
