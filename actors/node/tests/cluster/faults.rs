//! Lost nodes, full, broken and lossy links, and partitions that heal.
#![expect(clippy::disallowed_methods, reason = "measures virtual time")]

use super::*;
use crate::joins::JOIN_TIMEOUT;

#[tokio::test(start_paused = true)]
async fn session_can_be_resumed_after_its_signal_node_is_lost() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let alice = cluster.join(0, &name, "alice").await;
    let _bob = cluster.join(0, &name, "bob").await;
    let alice_sid = sid(&alice);
    cluster.kill(0);
    settle().await;
    assert_eq!(cluster.nodes[1].rooms.relayed(), (0, 0));

    let mut returned = cluster.nodes[2].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
    assert!(matches!(returned.first.message(), Some(Message::Reconnect(_))));
    tokio::time::sleep(Duration::from_secs(25)).await;
    expect_pong(&mut returned).await;

    let rooms = cluster.nodes[1].rooms.snapshot().await.rooms;
    let identities = rooms.iter().find(|room| room.name == name).unwrap().participants.iter();
    let identities: BTreeSet<_> = identities.map(|participant| participant.identity.as_str()).collect();
    assert_eq!(identities, ["alice", "keeper"].into(), "a participant that did not resume is removed");
}

#[tokio::test(start_paused = true)]
async fn briefly_full_window_loses_no_messages() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    for (from, to) in [(0, 1), (1, 0)] {
        cluster.set_full(from, to, true);
        for timestamp in 0..100 {
            alice.requests.send(request(Request::PingReq(lk::Ping { timestamp, rtt: 0 }))).unwrap();
        }

        tokio::time::sleep(Duration::from_secs(1)).await;
        cluster.set_full(from, to, false);
        for timestamp in 0..100 {
            let pong = expect(&mut alice, |message| match message {
                Message::PongResp(pong) => Some(pong.last_ping_timestamp),
                _ => None,
            });
            assert_eq!(pong.await, timestamp);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn permanently_full_window_ends_the_session_on_both_sides() {
    for (from, to) in [(0, 1), (1, 0)] {
        let cluster = Cluster::start(|_| {}).await;
        let (name, _keeper) = cluster.room_at(1).await;
        let mut alice = cluster.join(0, &name, "alice").await;
        let alice_sid = sid(&alice);
        cluster.set_full(from, to, true);

        let flood = 0..=starling_rooms::SESSION_REQUESTS_MAX;
        let busy = flood.map(|_| alice.requests.send(request(Request::Ping(1)))).filter(Result::is_err).count();
        assert!(busy > 0, "requests that wait are bounded");

        tokio::time::sleep(Duration::from_secs(5)).await;
        cluster.set_full(from, to, false);
        expect_close(&mut alice).await;
        settle().await;
        assert_eq!((cluster.nodes[0].rooms.relayed(), cluster.nodes[1].rooms.relayed()), ((0, 0), (0, 0)));

        let mut again = cluster.nodes[0].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
        assert!(matches!(again.first.message(), Some(Message::Reconnect(_))), "the session waited for its resume");
        expect_pong(&mut again).await;
    }
}

#[tokio::test(start_paused = true)]
async fn lost_frame_ends_the_session_on_both_sides() {
    for (from, to) in [(0, 1), (1, 0)] {
        let cluster = Cluster::start(|_| {}).await;
        let (name, _keeper) = cluster.room_at(1).await;
        let mut alice = cluster.join(0, &name, "alice").await;
        settle().await;
        cluster.lose(from, to, 1);

        for _ in 0..2 {
            alice.requests.send(request(Request::Ping(1))).unwrap();
            settle().await;
        }

        expect_close(&mut alice).await;
        settle().await;
        assert_eq!((cluster.nodes[0].rooms.relayed(), cluster.nodes[1].rooms.relayed()), ((0, 0), (0, 0)));
    }
}

#[tokio::test(start_paused = true)]
async fn client_resumes_over_a_restored_link() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    let alice_sid = sid(&alice);
    cluster.cut(0, 1);
    expect_close(&mut alice).await;
    cluster.restore(0, 1);

    let mut again = cluster.nodes[0].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
    assert!(matches!(again.first.message(), Some(Message::Reconnect(_))));
    expect_pong(&mut again).await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_bodies_do_not_affect_sessions() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;

    for topic in [0x0100, 0x0200, 0x0999] {
        for body in [vec![], vec![1], vec![9, 9, 9], vec![0xff; 1_000], vec![1, 0xdf, 0xff, 0xff, 0xff, 0xff]] {
            cluster.cast(0, 1, topic, body);
        }
    }

    let newer = cluster.call(0, 1, 0x0200, vec![2, 0xc0]).await.unwrap_err();
    assert!(newer.to_string().contains("version 2; this node reads version 1"), "{newer}");
    assert!(cluster.call(0, 1, 0x0200, vec![1, 0xc1]).await.is_err());
    assert!(cluster.call(0, 1, 0x0999, vec![1]).await.unwrap_err().to_string().contains("unknown topic"));
    expect_pong(&mut alice).await;
}

#[tokio::test(start_paused = true)]
async fn one_of_two_rooms_remains_after_a_partition() {
    let cluster = Cluster::start(|_| {}).await;
    cluster.partition(&[&[0], &[1, 2]]);
    tokio::time::sleep(Duration::from_secs(2)).await;

    let mut alice = cluster.join(0, "room", "alice").await;
    let mut others = vec![cluster.join(1, "room", "bob").await, cluster.join(2, "room", "carol").await];

    // Hosts report the number of participants to the directory node once a second.
    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.partition(&[&[0, 1, 2]]);
    assert_eq!(
        expect_leave(&mut alice).await,
        (DisconnectReason::Migration, Action::Resume),
        "the smaller one retires"
    );

    let mut again = cluster.join(0, "room", "alice").await;
    expect_pong(&mut again).await;
    for session in &mut others {
        expect_pong(session).await;
    }

    let overview = cluster.nodes[1].rooms.cluster_rooms().await;
    assert_eq!((overview.rooms.len(), overview.rooms[0].participants.len()), (1, 3));
    assert!(overview.rooms[0].epoch > 1, "decided anew");
}

#[tokio::test(start_paused = true)]
async fn join_fails_in_time_if_only_this_node_cannot_reach_the_host() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    cluster.cut(0, 1);

    let started = tokio::time::Instant::now();
    let error = cluster.nodes[0].rooms.join(v1_join(&name, "alice")).await.unwrap_err();
    assert_eq!(error.status(), 503, "{error}");
    assert!(started.elapsed() <= JOIN_TIMEOUT);

    expect_pong(&mut keeper).await;
    let mut bob = cluster.join(2, &name, "bob").await;
    expect_pong(&mut bob).await;
    assert_eq!(cluster.nodes[2].rooms.cluster_rooms().await.rooms.iter().filter(|room| room.name == name).count(), 1);
}
