//! Rooms of one node in virtual time. A test plays the media workers.

mod cluster;
mod fake_cluster;
mod released;
mod resume;
mod webhooks;
mod worker_assignment;

use crate::rooms::Rooms;
use starling_cluster::SingleNode;
use starling_cluster::member::{BootId, Capacity, MemberId, NodeId, NodeMetadata};
use starling_media::codec::Channels;
use starling_media::command::{MediaCommand, MediaEvent};
use starling_media::worker::MediaPlane;
use starling_protocol::join::{Dialect, JoinParameters};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::token::{Claims, VideoGrants};
use starling_room_logic::signal::Message;
use starling_room_logic::{Join, JoinError, RoomsConfig, TokenSigner};
use starling_rooms::{Session, SessionOutput};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Join of a client with signalling v0 and all permissions.
pub(crate) fn join(room: &str, identity: &str) -> Join {
    let video = VideoGrants { room_join: true, room: room.into(), ..Default::default() };
    Join {
        claims: Claims { sub: identity.into(), name: identity.into(), video, ..Default::default() },
        parameters: JoinParameters {
            client: lk::ClientInfo { protocol: 17, client_protocol: 2, ..Default::default() },
            auto_subscribe: true,
            ..Default::default()
        },
        remote: ([127, 0, 0, 1], 1).into(),
        rejoins: false,
        routing: Default::default(),
    }
}

#[derive(Debug)]
struct Signer;

impl TokenSigner for Signer {
    fn sign(&self, claims: &Claims) -> String {
        format!("token of {}", claims.sub)
    }
}

/// Metadata of a node that accepts rooms.
pub(crate) fn node_metadata(node_id: &str) -> NodeMetadata {
    let node_id: NodeId = serde_json::from_value(node_id.into()).unwrap();
    NodeMetadata {
        capacity: Capacity { cpu_millicores: 4_000, egress_mbps: 1_000 },
        ..NodeMetadata::new(MemberId { node_id, boot_id: BootId::after(None, 1) })
    }
}

struct Node {
    rooms: Rooms,
    commands: mpsc::Receiver<MediaCommand>,
    events: mpsc::Sender<MediaEvent>,
}

impl Node {
    async fn start(change: impl FnOnce(&mut RoomsConfig)) -> Self {
        let mut config = RoomsConfig::new(Arc::new(Signer));
        config.test_faults = true;
        change(&mut config);
        let (media, mut receivers) = MediaPlane::without_workers(1);
        let (events, receiver) = mpsc::channel(64);
        let rooms =
            Rooms::start(config, media, receiver, Arc::new(SingleNode::new(node_metadata("ND_1")))).await.unwrap();
        Self { rooms, commands: receivers.remove(0), events }
    }

    async fn join(&self, room: &str, identity: &str) -> Session {
        self.rooms.join(join(room, identity)).await.unwrap()
    }

    fn commands(&mut self) -> Vec<MediaCommand> {
        std::iter::from_fn(|| self.commands.try_recv().ok()).collect()
    }
}

/// Waits for the first message for which `pick` returns a value; panics if the session ends before.
async fn expect<T>(session: &mut Session, mut pick: impl FnMut(&Message) -> Option<T>) -> T {
    loop {
        let output = tokio::time::timeout(Duration::from_secs(600), session.responses.recv()).await;
        match output.expect("a message in time").expect("a session that lives") {
            SessionOutput::Signal(response) => {
                if let Some(found) = response.message().as_ref().and_then(&mut pick) {
                    return found;
                }
            }
            SessionOutput::Close | SessionOutput::HandedOver(_) => panic!("closed"),
        }
    }
}

async fn expect_leave(session: &mut Session) -> (DisconnectReason, Action) {
    let leave = expect(session, |message| match message {
        Message::Leave(leave) => Some(leave.clone()),
        _ => None,
    })
    .await;
    (DisconnectReason::try_from(leave.reason).unwrap(), Action::try_from(leave.action).unwrap())
}

fn request(message: Request) -> lk::SignalRequest {
    lk::SignalRequest { message: Some(message) }
}

fn sid(session: &Session) -> String {
    match &session.first.message() {
        Some(Message::Join(join)) => join.participant.as_ref().unwrap().sid.clone(),
        other => panic!("not a join: {other:?}"),
    }
}

/// Lets the actors handle their messages.
async fn settle() {
    tokio::time::sleep(Duration::from_millis(50)).await;
}

#[tokio::test(start_paused = true)]
async fn v0_session_sends_token_offer_and_pongs() {
    let mut node = Node::start(|_| {}).await;
    let mut alice = node.join("room", "alice").await;
    let token = expect(&mut alice, |message| match message {
        Message::RefreshToken(token) => Some(token.clone()),
        _ => None,
    });
    assert_eq!(token.await, "token of alice");

    let offer = expect(&mut alice, |message| match message {
        Message::Offer(offer) => Some(offer.clone()),
        _ => None,
    });
    let offer = offer.await;
    assert_eq!(offer.id, 1);
    assert!(offer.sdp.contains("m=application"));

    alice.requests.send(request(Request::PingReq(lk::Ping { timestamp: 7, rtt: 1 }))).unwrap();
    let pong = expect(&mut alice, |message| match message {
        Message::PongResp(pong) => Some(pong.last_ping_timestamp),
        _ => None,
    });
    assert_eq!(pong.await, 7);

    let opened = node.commands().iter().filter(|command| matches!(command, MediaCommand::OpenPeer { .. })).count();
    assert_eq!(opened, 2);
}

#[tokio::test(start_paused = true)]
async fn panic_of_a_room_actor_ends_only_that_room() {
    let mut node = Node::start(|_| {}).await;
    let mut alice = node.join("broken", "alice").await;
    let mut bob = node.join("whole", "bob").await;
    settle().await;
    node.commands();
    node.rooms.crash_room(&"broken".into()).await;
    assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::StateMismatch, Action::Reconnect));

    settle().await;
    let closed = node.commands().iter().filter(|command| matches!(command, MediaCommand::ClosePeer { .. })).count();
    assert_eq!(closed, 2, "both peers of alice");

    bob.requests.send(request(Request::Ping(1))).unwrap();
    expect(&mut bob, |message| matches!(message, Message::Pong(_)).then_some(())).await;
    let again = node.join("broken", "alice").await;
    assert_ne!(sid(&again), sid(&alice), "a new room with a new session");
    assert_eq!(node.rooms.snapshot().await.rooms.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn duplicate_identity_replaces_the_session() {
    let node = Node::start(|_| {}).await;
    let mut old = node.join("room", "alice").await;
    let new = node.join("room", "alice").await;
    assert_eq!(expect_leave(&mut old).await, (DisconnectReason::DuplicateIdentity, Action::Disconnect));
    settle().await;
    let snapshot = node.rooms.snapshot().await;
    assert_eq!(snapshot.rooms[0].participants.len(), 1);
    assert_eq!(snapshot.rooms[0].participants[0].sid, sid(&new));
}

#[tokio::test(start_paused = true)]
async fn resume_keeps_the_session_and_restarts_ice() {
    let mut node = Node::start(|_| {}).await;
    let mut alice = node.join("room", "alice").await;
    let own_sid = sid(&alice);
    expect(&mut alice, |message| matches!(message, Message::Offer(_)).then_some(())).await;
    drop(alice);
    settle().await;
    node.commands();

    let mut back = join("room", "alice");
    back.parameters.reconnect = true;
    back.parameters.participant_sid.clone_from(&own_sid);

    let mut back = node.rooms.join(back).await.unwrap();
    assert!(matches!(back.first.message(), Some(Message::Reconnect(_))));
    let mut order = Vec::new();
    let offer = expect(&mut back, |message| match message {
        Message::Update(_) => {
            order.push("update");
            None
        }
        Message::RoomUpdate(_) => {
            order.push("room");
            None
        }
        Message::Offer(offer) => Some(offer.clone()),
        _ => None,
    })
    .await;

    assert_eq!(order, ["update", "room"]);
    assert_eq!(offer.id, 2);
    let restarted = node.commands().into_iter().find_map(|command| match command {
        MediaCommand::RestartIce { local, .. } => Some(local),
        _ => None,
    });
    assert!(offer.sdp.contains(&restarted.unwrap().ufrag), "the offer has the new credentials");

    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(node.rooms.snapshot().await.rooms[0].participants[0].sid, own_sid);
}

#[tokio::test(start_paused = true)]
async fn resume_of_an_unknown_session_gets_leave_reconnect() {
    let node = Node::start(|_| {}).await;
    let mut lost = join("room", "alice");
    lost.parameters.reconnect = true;
    lost.parameters.participant_sid = "PA_unknown".into();

    for _ in 0..2 {
        let session = node.rooms.join(lost.clone()).await.unwrap();
        let Some(Message::Leave(leave)) = &session.first.message() else { panic!("not a leave") };
        assert_eq!((leave.reason, leave.action), (DisconnectReason::StateMismatch as i32, Action::Reconnect as i32));
        assert!(session.requests.send(request(Request::Ping(1))).is_err());
        let _other = node.join("room", "bob").await;
    }
}

#[tokio::test(start_paused = true)]
async fn session_without_websocket_ends_after_the_departure_timeout() {
    let node = Node::start(|_| {}).await;
    let mut bob = join("room", "bob");
    bob.parameters.dialect = Dialect::SinglePeer;

    let mut bob = node.rooms.join(bob).await.unwrap();
    let alice = node.join("room", "alice").await;
    let own_sid = sid(&alice);
    drop(alice);
    tokio::time::sleep(Duration::from_secs(19)).await;
    assert_eq!(node.rooms.snapshot().await.rooms[0].participants.len(), 2);

    let state = expect(&mut bob, |message| match message {
        Message::Update(update) => update
            .participants
            .iter()
            .find(|info| info.sid == own_sid && info.state == lk::participant_info::State::Disconnected as i32)
            .map(|info| info.disconnect_reason),
        _ => None,
    });
    assert_eq!(state.await, DisconnectReason::SignalClose as i32);
}

#[tokio::test(start_paused = true)]
async fn session_whose_peer_never_connects_ends_after_a_minute() {
    let mut node = Node::start(|_| {}).await;
    // A client with signalling v1 has one peer connection, which it offers itself. This client never does.
    let mut silent = join("room", "silent");
    silent.parameters.dialect = Dialect::SinglePeer;
    let mut silent = node.rooms.join(silent).await.unwrap();
    assert_eq!(expect_leave(&mut silent).await, (DisconnectReason::JoinFailure, Action::Disconnect));
    settle().await;
    assert!(node.commands().iter().any(|command| matches!(command, MediaCommand::ClosePeer { .. })));
}

#[tokio::test(start_paused = true)]
async fn participant_becomes_active_when_its_primary_peer_connects() {
    let mut node = Node::start(|_| {}).await;
    let mut alice = node.join("room", "alice").await;
    settle().await;

    let peer = node.commands().into_iter().find_map(|command| match command {
        MediaCommand::OpenPeer { peer, channels: Channels::OpenedByServer, .. } => Some(peer),
        _ => None,
    });
    node.events.send(MediaEvent::PeerConnected { peer: peer.unwrap() }).await.unwrap();

    let own_sid = sid(&alice);
    expect(&mut alice, |message| match message {
        Message::Update(update) => update
            .participants
            .iter()
            .any(|info| info.sid == own_sid && info.state == lk::participant_info::State::Active as i32)
            .then_some(()),
        _ => None,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_sends_leave_and_removes_all_sessions() {
    let node = Node::start(|_| {}).await;
    let mut alice = node.join("a", "alice").await;
    let mut bob = node.join("b", "bob").await;
    node.rooms.shutdown().await;
    for session in [&mut alice, &mut bob] {
        assert_eq!(expect_leave(session).await, (DisconnectReason::ServerShutdown, Action::Disconnect));
    }
    assert!(node.rooms.local().peers().total() == 0 && node.rooms.local().participants().is_empty());
    assert!(matches!(node.rooms.join(join("c", "carol")).await, Err(JoinError::Unavailable { .. })));
}

#[tokio::test(start_paused = true)]
async fn repeated_joins_and_leaves_leave_no_entries_behind() {
    let node = Node::start(|_| {}).await;
    for _ in 0..20 {
        let alice = node.join("room", "alice").await;
        alice.requests.send(request(Request::Leave(lk::LeaveRequest::default()))).unwrap();
        settle().await;
    }

    let context = node.rooms.local();
    assert_eq!((context.participants().len(), context.peers().total(), context.rooms().len()), (0, 0, 1));
    tokio::time::sleep(Duration::from_secs(30)).await;
    assert!(context.rooms().is_empty());
    assert!(node.rooms.snapshot().await.rooms.is_empty());
}

#[tokio::test(start_paused = true)]
async fn refused_join_returns_status_and_reason() {
    let node = Node::start(|config| config.room.auto_create = false).await;

    type Change = fn(&mut Join);

    let cases: [(Change, u16, &str); 10] = [
        (|_| {}, 404, "requested room does not exist"),
        (|join| join.claims.video.room_join = false, 401, "permissions denied"),
        (|join| join.claims.sub = "".into(), 400, "identity cannot be empty"),
        (|join| join.claims.video.room = "".into(), 400, "room name cannot be empty"),
        (|join| join.claims.video.room = "r".repeat(257).into(), 400, "room name of 257 bytes"),
        (|join| join.claims.sub = "i".repeat(257).into(), 400, "participant identity of 257 bytes"),
        (|join| join.claims.metadata = "m".repeat(512 * 1024 + 1), 400, "participant metadata of 524289 bytes"),
        (|join| join.claims.name = "n".repeat(257), 400, "participant name of 257 bytes exceeds the limit of 256"),
        (
            |join| join.claims.attributes = [("k".to_owned(), "v".repeat(64 * 1024))].into(),
            400,
            "participant attributes of 65537 bytes exceeds the limit of 65536",
        ),
        (
            |join| {
                join.claims.video.can_update_own_metadata = Some(true);
                join.parameters.attributes = [("k".to_owned(), "v".repeat(64 * 1024))].into();
            },
            400,
            "participant attributes of 65537 bytes exceeds the limit of 65536",
        ),
    ];

    for (change, status, text) in cases {
        let mut join = join("room", "alice");
        change(&mut join);
        let error = node.rooms.join(join.clone()).await.unwrap_err();
        assert_eq!(error.status(), status);
        assert!(error.to_string().contains(text), "{error}");
        assert_eq!(node.rooms.validate(&join).await, Err(error));
    }

    let mut creator = join("room", "alice");
    creator.claims.video.room_create = true;
    assert!(node.rooms.validate(&creator).await.is_ok());
    assert!(node.rooms.join(creator).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn session_refuses_too_many_waiting_requests() {
    let node = Node::start(|_| {}).await;
    let alice = node.join("room", "alice").await;
    let refused = (0..=starling_rooms::SESSION_REQUESTS_MAX)
        .map(|_| alice.requests.send(request(Request::Ping(1))))
        .filter(Result::is_err)
        .count();
    assert!(refused >= 1, "no actor empties the queue meanwhile");
}
