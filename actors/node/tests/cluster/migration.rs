//! Rooms that move with the WebRTC transports of their clients, and clients that have to resume instead.

use super::drain::STOPS;
use super::*;
use starling_protocol::RoomName;
use starling_protocol::livekit::client_info::Sdk;
use starling_rooms::Successor;
use std::sync::atomic::{AtomicBool, Ordering};

/// Media plane that answers commands, with faults that a test can switch on.
#[derive(Debug, Default)]
struct Plane {
    /// Peers cannot be exported.
    keeps: AtomicBool,
    /// Peers cannot be imported.
    refuses: AtomicBool,
    /// Sessions are packed, and their peers are being exported.
    exports: tokio::sync::Notify,
}

impl Plane {
    fn answer(&self, command: MediaCommand, events: &mpsc::Sender<MediaEvent>) {
        let event = match command {
            MediaCommand::OpenPeer { peer, .. } => MediaEvent::PeerConnected { peer },
            MediaCommand::ExportPeer { reply, .. } => {
                self.exports.notify_one();
                let state = (!self.keeps.load(Ordering::Relaxed)).then(|| vec![7]);
                return drop(reply.send(state));
            }
            MediaCommand::ImportPeer { state, reply, .. } => {
                assert_eq!(state, [7]);
                let refused = self.refuses.load(Ordering::Relaxed);
                return drop(reply.send(if refused { Err("refused by a test".into()) } else { Ok(()) }));
            }
            MediaCommand::Barrier { room } => MediaEvent::Barrier { room },
            MediaCommand::Batch(commands) => {
                return commands.into_iter().for_each(|command| self.answer(command, events));
            }
            _ => return,
        };
        events.try_send(event).unwrap();
    }
}

/// Starts a cluster with answering media planes.
async fn cluster(change: impl Fn(&mut RoomsConfig)) -> (Cluster, Arc<Plane>) {
    let mut cluster = Cluster::start(change).await;
    let plane = Arc::new(Plane::default());
    for node in &mut cluster.nodes {
        let mut commands = node.commands.remove(0);
        let events = node.events.clone();
        let plane = Arc::clone(&plane);
        tokio::spawn(async move {
            while let Some(command) = commands.recv().await {
                plane.answer(command, &events);
            }
        });
    }

    (cluster, plane)
}

fn migratable_join(room: &str, identity: &str) -> Join {
    let mut join = v1_join(room, identity);
    join.parameters.client.sdk = Sdk::Rust as i32;
    join
}

pub(crate) fn ping(timestamp: i64) -> lk::SignalRequest {
    request(Request::PingReq(lk::Ping { timestamp, rtt: 0 }))
}

/// Collects pongs until the session closes (`None`) or continues elsewhere.
pub(crate) async fn pongs(session: &mut Session, received: &mut Vec<i64>) -> Option<Box<Successor>> {
    loop {
        match tokio::time::timeout(Duration::from_secs(5), session.responses.recv()).await.ok()?? {
            SessionOutput::Signal(response) => match response.message() {
                Some(Message::PongResp(pong)) => received.push(pong.last_ping_timestamp),
                Some(Message::Leave(leave)) => panic!("unexpected leave: {leave:?}"),
                _ => {}
            },
            SessionOutput::HandedOver(successor) => return Some(successor),
            SessionOutput::Close => return None,
        }
    }
}

#[tokio::test(start_paused = true)]
async fn client_that_leaves_while_its_transfer_fails_is_gone_at_the_target() {
    let (cluster, plane) = cluster(|_| {}).await;
    plane.refuses.store(true, Ordering::Relaxed);
    let (name, _keeper) = cluster.room_at(1).await;
    let alice = cluster.nodes[1].rooms.join(migratable_join(&name, "alice")).await.unwrap();
    settle().await;

    // In a task, because the test's own future would wake only after the whole transfer.
    let leaves = tokio::spawn(async move {
        plane.exports.notified().await;
        alice.requests.send(request(Request::Leave(lk::LeaveRequest::default()))).unwrap();
        alice
    });
    cluster.nodes[0].rooms.move_room(RoomName::from_ref(&name), Some("ND_3")).await.unwrap();
    let _alice = leaves.await.unwrap();
    settle().await;

    let room = cluster.room(&name).await;
    assert_eq!(room.host.as_str(), "ND_3");
    assert!(room.participants.iter().all(|participant| participant.identity != "alice"), "{:?}", room.participants);
}

#[tokio::test(start_paused = true)]
async fn migrated_session_loses_no_requests_at_any_signal_node() {
    for entry in 0..3 {
        let (cluster, _) = cluster(|_| {}).await;
        let (name, _keeper) = cluster.room_at(1).await;
        let mut alice = cluster.nodes[entry].rooms.join(migratable_join(&name, "alice")).await.unwrap();
        let alice_sid = sid(&alice);
        settle().await;

        let rooms = cluster.nodes[0].rooms.clone();
        let room = name.clone();
        let moving = tokio::spawn(async move { rooms.move_room(RoomName::from_ref(&room), Some("ND_3")).await });

        let mut sent = 0;
        while !moving.is_finished() {
            alice.requests.send(ping(sent)).unwrap();
            sent += 1;
            tokio::task::yield_now().await;
        }

        moving.await.unwrap().unwrap();
        let mut received = Vec::new();
        let successor = pongs(&mut alice, &mut received).await.expect("a successor of the session");
        let mut there = cluster.nodes[entry].rooms.follow_session(&successor).await.expect("its session");
        assert!(cluster.nodes[entry].rooms.follow_session(&successor).await.is_none(), "a ticket is good once");

        for timestamp in i64::try_from(successor.taken).unwrap()..sent + 3 {
            there.requests.send(ping(timestamp)).unwrap();
        }

        drop(alice);
        while received.len() < usize::try_from(sent).unwrap() + 3 {
            assert!(pongs(&mut there, &mut received).await.is_none());
        }
        assert_eq!(received, (0..sent + 3).collect::<Vec<_>>(), "each once and in order");

        let moved = cluster.room(&name).await;
        assert_eq!(moved.host.as_str(), "ND_3");
        let alice = participant(&moved, "alice");
        assert_eq!((alice.sid.as_str(), &alice.signal_node), (alice_sid.as_str(), &cluster.nodes[entry].id.node_id));

        settle().await;
        let relayed = if entry == 2 { (0, 0) } else { (1, 0) };
        assert_eq!(cluster.nodes[entry].rooms.relayed(), relayed, "entry {entry}");
    }
}

#[tokio::test(start_paused = true)]
async fn session_migrating_during_a_stop_is_redirected_afterwards() {
    let (cluster, _) = cluster(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let rooms = &cluster.nodes[1].rooms;
    let mut alice = rooms.join(migratable_join(&name, "alice")).await.unwrap();
    settle().await;
    rooms.drain(STOPS);

    let successor = pongs(&mut alice, &mut Vec::new()).await.expect("a successor of the session");
    tokio::time::sleep(Duration::from_secs(1)).await;
    let mut bob = rooms.join(v1_join(&name, "bob")).await.unwrap();
    assert_eq!(
        expect_leave(&mut bob).await,
        (DisconnectReason::ServerShutdown, Action::Resume),
        "others are sent away"
    );

    let mut there = rooms.follow_session(&successor).await.expect("its session");
    assert_eq!(expect_leave(&mut there).await, (DisconnectReason::ServerShutdown, Action::Resume));
}

#[tokio::test(start_paused = true)]
async fn clients_that_cannot_migrate_resume() {
    let never = |config: &mut RoomsConfig| config.handover = false;
    for case in 0..4 {
        let (cluster, plane) = if case == 0 { cluster(never).await } else { cluster(|_| {}).await };
        plane.keeps.store(case == 1, Ordering::Relaxed);
        plane.refuses.store(case == 2, Ordering::Relaxed);

        let (name, _keeper) = cluster.room_at(1).await;
        let join = if case == 3 { v1_join(&name, "alice") } else { migratable_join(&name, "alice") };
        let mut alice = cluster.nodes[0].rooms.join(join).await.unwrap();
        let alice_sid = sid(&alice);
        settle().await;
        cluster.nodes[0].rooms.move_room(RoomName::from_ref(&name), Some("ND_3")).await.unwrap();
        assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::Migration, Action::Resume), "case {case}");

        let mut again = cluster.nodes[0].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
        assert!(matches!(again.first.message(), Some(Message::Reconnect(_))));
        super::expect_pong(&mut again).await;
        assert_eq!(cluster.room(&name).await.host.as_str(), "ND_3");
    }
}

#[tokio::test(start_paused = true)]
async fn client_can_resume_instead_of_attaching_to_its_session() {
    let (cluster, _) = cluster(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.nodes[0].rooms.join(migratable_join(&name, "alice")).await.unwrap();
    let alice_sid = sid(&alice);
    settle().await;
    cluster.nodes[0].rooms.move_room(RoomName::from_ref(&name), Some("ND_3")).await.unwrap();

    let successor = pongs(&mut alice, &mut Vec::new()).await.expect("a successor of the session");
    drop(alice);
    let mut again = cluster.nodes[0].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
    assert!(matches!(again.first.message(), Some(Message::Reconnect(_))));

    super::expect_pong(&mut again).await;
    assert!(cluster.nodes[0].rooms.follow_session(&successor).await.is_none(), "the session is the resumed one's");
    super::expect_pong(&mut again).await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_migration_messages_do_not_panic() {
    let (cluster, _) = cluster(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    for body in [vec![], vec![1], vec![1, 0xff], vec![9, 1], [vec![1], vec![0x93; 40]].concat()] {
        cluster.cast(0, 1, 0x0400, body.clone());
        assert!(cluster.call(0, 1, 0x0400, body).await.is_err());
    }
    let _ = name;
    super::expect_pong(&mut keeper).await;
}
