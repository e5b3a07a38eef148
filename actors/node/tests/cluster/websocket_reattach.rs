//! Sessions whose signal node starts a new process: they wait until it attaches their WebSockets again.

use super::migration::{ping, pongs};
use super::*;
use starling_rooms::{DETACHED_MAX, Successor};

/// Detaches the WebSockets of the first node, and returns where Alice's session continues.
async fn detach_alice(cluster: &Cluster, alice: &mut Session, received: &mut Vec<i64>) -> Box<Successor> {
    cluster.nodes[0].rooms.detach_websockets();
    pongs(alice, received).await.expect("a successor of the session")
}

#[tokio::test(start_paused = true)]
async fn next_process_reattaches_websockets_without_losing_requests() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    let alice_sid = sid(&alice);
    settle().await;
    (0..50).for_each(|sent| alice.requests.send(ping(sent)).unwrap());
    cluster.nodes[0].rooms.detach_websockets();
    (50..60).for_each(|sent| alice.requests.send(ping(sent)).unwrap());

    let mut received = Vec::new();
    let successor = detach_alice(&cluster, &mut alice, &mut received).await;
    drop(alice);
    cluster.cut(0, 1);

    let bob = sid(&cluster.join(2, &name, "bob").await);
    tokio::time::sleep(Duration::from_secs(5)).await;
    let returning = cluster.nodes[0].rooms.reattach_session(&successor);
    let mended = async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        cluster.restore(0, 1);
    };
    let mut there = tokio::join!(returning, mended).0.expect("its session");

    (i64::try_from(successor.taken).unwrap()..70).for_each(|sent| there.requests.send(ping(sent)).unwrap());
    expect(&mut there, |message| match message {
        Message::Update(update) => update.participants.iter().any(|info| info.sid == bob).then_some(()),
        _ => None,
    })
    .await;

    while received.len() < 70 {
        assert!(pongs(&mut there, &mut received).await.is_none());
    }
    assert_eq!(received, (0..70).collect::<Vec<_>>(), "each once and in order");
    assert!(cluster.nodes[0].rooms.reattach_session(&successor).await.is_none(), "a ticket is good once");

    let room = cluster.room(&name).await;
    assert_eq!((participant(&room, "alice").sid.as_str(), room.participants.len()), (alice_sid.as_str(), 3));
    while let Ok(output) = keeper.responses.try_recv() {
        let SessionOutput::Signal(response) = output else { panic!("{output:?}") };
        let Some(Message::Update(update)) = response.message() else { continue };
        let gone = lk::participant_info::State::Disconnected as i32;
        assert!(update.participants.iter().all(|info| info.state != gone), "{update:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn detached_session_can_be_resumed_and_expires() {
    let cluster = Cluster::start(|config| config.room.defaults.departure_timeout_s = 1).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    let alice_sid = sid(&alice);
    settle().await;

    let successor = detach_alice(&cluster, &mut alice, &mut Vec::new()).await;
    drop(alice);
    let resumed = cluster.nodes[2].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
    assert!(matches!(resumed.first.message(), Some(Message::Reconnect(_))), "{:?}", resumed.first);
    assert!(cluster.nodes[0].rooms.reattach_session(&successor).await.is_none(), "the client has resumed elsewhere");

    drop(resumed);

    let mut bob = cluster.join(0, &name, "bob").await;
    settle().await;
    let successor = detach_alice(&cluster, &mut bob, &mut Vec::new()).await;
    drop(bob);
    tokio::time::sleep(DETACHED_MAX + Duration::from_secs(1)).await;
    assert!(cluster.nodes[0].rooms.reattach_session(&successor).await.is_none(), "the detached session has expired");
}

#[tokio::test(start_paused = true)]
async fn reattaching_to_an_unreachable_host_times_out() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    settle().await;

    let successor = detach_alice(&cluster, &mut alice, &mut Vec::new()).await;
    cluster.cut(0, 1);
    let began = starling_runtime::clock::now();
    assert!(cluster.nodes[0].rooms.reattach_session(&successor).await.is_none());

    let took = starling_runtime::clock::now() - began;
    assert!(took < DETACHED_MAX, "{took:?}");
}
