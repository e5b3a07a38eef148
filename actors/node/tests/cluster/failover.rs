//! Rooms that survive the loss of their host or move to another one: replicas, failover, and failed moves.
#![expect(clippy::disallowed_methods, reason = "measures virtual time")]

use super::*;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{REPLICA_LAG_MAX, RoomInput};
use starling_rooms::{RoomMessage, SupervisorMessage};

impl Cluster {
    fn node_index(&self, node: &str) -> usize {
        self.nodes.iter().position(|it| it.id.node_id.as_str() == node).expect("a node")
    }

    /// The room as the given node reports it.
    async fn room_from(&self, node: usize, name: &str) -> RoomSnapshot {
        let overview = self.nodes[node].rooms.cluster_rooms().await;
        let mut found: Vec<_> = overview.rooms.into_iter().filter(|room| room.name == name).collect();
        assert_eq!(found.len(), 1, "one room");
        found.remove(0)
    }

    async fn resume(&self, node: usize, room: &str, identity: &str, participant_sid: &str) -> Session {
        let session = self.nodes[node].rooms.join(resuming_join(room, identity, participant_sid)).await.unwrap();
        assert!(matches!(session.first.message(), Some(Message::Reconnect(_))), "{:?}", session.first.message());
        session
    }
}

fn sids(room: &RoomSnapshot) -> BTreeSet<(String, String)> {
    room.participants.iter().map(|it| (it.identity.to_string(), it.sid.clone())).collect()
}

#[tokio::test(start_paused = true)]
async fn room_keeps_its_participants_and_sids_after_host_failure() {
    for host in 0..3 {
        let cluster = Cluster::start(|_| {}).await;
        let entry = (host + 1) % 3;
        let (name, keeper) = cluster.room_at(host).await;
        let mut alice = cluster.join(entry, &name, "alice").await;
        let alice_sid = sid(&alice);
        let keeper_sid = sid(&keeper);

        settle().await;
        let before = cluster.room_from(entry, &name).await;
        let standby = before.standby.clone().expect("a standby");
        cluster.kill(host);
        assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::ServerShutdown, Action::Resume));

        let mut again = cluster.resume(entry, &name, "alice", &alice_sid).await;
        let mut other = cluster.resume((host + 2) % 3, &name, "keeper", &keeper_sid).await;
        expect_pong(&mut again).await;
        expect_pong(&mut other).await;

        let after = cluster.room_from(entry, &name).await;
        assert_eq!((&after.sid, sids(&after)), (&before.sid, sids(&before)));
        assert_eq!(after.host, standby);
        assert!(after.epoch > before.epoch);
        assert!(after.standby.is_some_and(|it| it != after.host), "the room has a new standby");
    }
}

#[tokio::test(start_paused = true)]
async fn clients_of_a_stopping_host_resume_at_the_new_host() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    let keeper_sid = sid(&keeper);
    settle().await;

    let before = cluster.room_from(0, &name).await;
    cluster.kill(1);
    let rooms = cluster.nodes[1].rooms.clone();
    assert!(rooms.others_take_rooms());

    let ending = tokio::spawn(async move { rooms.shutdown().await });
    assert_eq!(expect_leave(&mut keeper).await, (DisconnectReason::ServerShutdown, Action::Resume));
    let mut again = cluster.resume(0, &name, "keeper", &keeper_sid).await;
    expect_pong(&mut again).await;

    let after = cluster.room_from(0, &name).await;
    assert_eq!((&after.sid, sids(&after)), (&before.sid, sids(&before)));
    ending.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn room_without_clients_survives_two_host_failures() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(0).await;
    settle().await;

    let before = cluster.room_from(1, &name).await;
    cluster.kill(0);
    tokio::time::sleep(Duration::from_secs(2)).await;

    let host = before.standby.clone().unwrap();
    let rooms = cluster.nodes[cluster.node_index(host.as_str())].rooms.snapshot().await.rooms;
    assert_eq!(rooms.iter().filter(|room| room.name == name && room.sid == before.sid).count(), 1);

    let last = 3 - cluster.node_index(host.as_str());
    cluster.kill(cluster.node_index(host.as_str()));
    tokio::time::sleep(Duration::from_secs(2)).await;

    let mut again = cluster.resume(last, &name, "keeper", &sid(&keeper)).await;
    expect_pong(&mut again).await;
    let after = cluster.room_from(last, &name).await;
    assert_eq!((after.sid, after.standby), (before.sid, None), "the last one keeps it alone");
}

#[tokio::test(start_paused = true)]
async fn participant_that_does_not_resume_after_failover_is_removed() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(1).await;
    let _alice = cluster.join(0, &name, "alice").await;
    settle().await;
    cluster.kill(1);
    let mut again = cluster.resume(0, &name, "keeper", &sid(&keeper)).await;
    tokio::time::sleep(Duration::from_secs(40)).await;
    expect_pong(&mut again).await;
    assert_eq!(cluster.room_from(0, &name).await.participants.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn participants_keep_their_sids_when_a_room_moves_repeatedly() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    let alice_sid = sid(&alice);
    let keeper_sid = sid(&keeper);
    settle().await;

    let before = cluster.room_from(0, &name).await;
    for host in ["ND_3", "ND_2", "ND_1", "ND_3"] {
        cluster.nodes[0].rooms.move_room(RoomName::from_ref(&name), Some(host)).await.unwrap();
        for session in [&mut keeper, &mut alice] {
            assert_eq!(expect_leave(session).await, (DisconnectReason::Migration, Action::Resume));
        }

        alice = cluster.resume(0, &name, "alice", &alice_sid).await;
        keeper = cluster.resume(1, &name, "keeper", &keeper_sid).await;
        expect_pong(&mut alice).await;
        expect_pong(&mut keeper).await;

        let after = cluster.room_from(0, &name).await;
        assert_eq!((after.host.as_str(), &after.sid, sids(&after)), (host, &before.sid, sids(&before)));
        tokio::time::sleep(Duration::from_secs(12)).await;
    }

    assert_eq!(rooms_of_all(&cluster), 1, "nothing is left behind");
}

fn rooms_of_all(cluster: &Cluster) -> usize {
    cluster.nodes.iter().map(|node| node.rooms.local().rooms().len()).sum()
}

#[tokio::test(start_paused = true)]
async fn late_message_at_the_old_host_is_forwarded_to_the_new_host() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(1).await;
    let keeper_sid = sid(&keeper);
    settle().await;

    let old = cluster.nodes[1].rooms.room(RoomName::from_ref(&name)).await.unwrap();
    cluster.nodes[0].rooms.move_room(RoomName::from_ref(&name), Some("ND_3")).await.unwrap();
    settle().await;

    let value = Some(lk::data_packet::Value::User(lk::UserPacket { payload: vec![1], ..Default::default() }));
    let packet = lk::DataPacket { sequence: 1, value, ..Default::default() };
    let admission = starling_rooms::Admission::take(&Arc::default(), 1).unwrap();
    let channel = starling_media::codec::Channel::Reliable;
    let payload = prost::Message::encode_to_vec(&packet).into();

    old.cast(RoomMessage::Admitted(
        RoomInput::Data { sid: keeper_sid.clone(), channel, payload, credit: None },
        admission,
    ))
    .unwrap();

    settle().await;
    let again = cluster.resume(0, &name, "keeper", &keeper_sid).await;
    let Some(Message::Reconnect(response)) = &again.first.message() else { panic!("not resumed") };
    assert_eq!(response.last_message_seq, 1);
}

#[tokio::test(start_paused = true)]
async fn draining_node_moves_its_rooms_with_all_participants() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    let keeper_sid = sid(&keeper);
    settle().await;

    let before = cluster.room_from(0, &name).await;
    cluster.set_draining(1, true);
    assert_eq!(expect_leave(&mut keeper).await, (DisconnectReason::Migration, Action::Resume));

    let mut again = cluster.resume(0, &name, "keeper", &keeper_sid).await;
    expect_pong(&mut again).await;
    let after = cluster.room_from(0, &name).await;
    assert_ne!(after.host.as_str(), "ND_2");
    assert_eq!((after.sid, after.participants.len()), (before.sid, 1));
    assert_ne!(after.standby.as_ref().map(|it| it.as_str()), Some("ND_2"), "it keeps no copies either");
}

#[tokio::test(start_paused = true)]
async fn room_stays_when_the_target_receives_no_replica() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    settle().await;

    let before = cluster.room_from(0, &name).await;
    let target = if before.standby.as_ref().unwrap().as_str() == "ND_1" { "ND_3" } else { "ND_1" };
    cluster.set_full(1, cluster.node_index(target), true);
    cluster.nodes[1].rooms.move_room(RoomName::from_ref(&name), Some(target)).await.unwrap_err();
    cluster.set_full(1, cluster.node_index(target), false);
    expect_pong(&mut keeper).await;
    let after = cluster.room_from(0, &name).await;

    assert_eq!((after.host, after.sid, after.epoch), (before.host, before.sid, before.epoch));
}

#[tokio::test(start_paused = true)]
async fn frozen_room_handles_joins_after_it_thaws() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    settle().await;

    let standby = cluster.room_from(0, &name).await.standby.unwrap();
    let to = cluster.nodes[cluster.node_index(standby.as_str())].id.clone();
    let room = cluster.nodes[1].rooms.room(RoomName::from_ref(&name)).await.unwrap();
    let epoch = Epoch { counter: 99, decider: to.clone() };
    room.cast(RoomMessage::Freeze { to, epoch: epoch.clone() }).unwrap();

    let rooms = cluster.nodes[1].rooms.clone();
    let joins = tokio::spawn({
        let name = name.clone();
        async move { rooms.join(v1_join(&name, "alice")).await }
    });
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert!(!joins.is_finished());
    assert_eq!(cluster.room_from(0, &name).await.participants.len(), 1);

    room.cast(RoomMessage::Input(RoomInput::Thaw(epoch))).unwrap();
    let mut alice = joins.await.unwrap().unwrap();
    expect_pong(&mut alice).await;
    assert_eq!(cluster.room_from(0, &name).await.participants.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn join_waits_for_the_standby_until_the_replica_lag_limit() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    settle().await;

    let standby = cluster.node_index(cluster.room_from(0, &name).await.standby.unwrap().as_str());
    let started = tokio::time::Instant::now();
    let _alice = cluster.join(1, &name, "alice").await;
    assert!(started.elapsed() < Duration::from_millis(5), "a standby that answers costs nothing");

    cluster.set_full(1, standby, true);
    let started = tokio::time::Instant::now();
    let bob = cluster.join(1, &name, "bob").await;
    let waited = started.elapsed();
    assert!(waited >= REPLICA_LAG_MAX && waited < REPLICA_LAG_MAX + Duration::from_millis(10), "{waited:?}");

    cluster.set_full(1, standby, false);
    tokio::time::sleep(Duration::from_secs(1)).await;
    cluster.kill(1);

    let entry = (0..3).find(|node| *node != 1 && *node != standby).unwrap();
    let mut again = cluster.resume(entry, &name, "bob", &sid(&bob)).await;
    expect_pong(&mut again).await;
}

#[tokio::test(start_paused = true)]
async fn rooms_merge_with_all_participants_after_a_partition() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(1).await;
    let carol = cluster.join(2, &name, "carol").await;
    settle().await;
    cluster.partition(&[&[0], &[1, 2]]);
    tokio::time::sleep(Duration::from_secs(2)).await;

    let alice = cluster.join(0, &name, "alice").await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.partition(&[&[0, 1, 2]]);

    let mut sessions = [(0, "alice", alice), (1, "keeper", keeper), (2, "carol", carol)];
    let expected = sessions.each_ref().map(|(_, identity, session)| ((*identity).to_owned(), sid(session)));

    // The side with more participants wins. That may be either side, because a room started from its replica still has
    // all participants.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let room = cluster.room_from(0, &name).await;
    assert_eq!(sids(&room), expected.clone().into());

    for (entry, identity, session) in &mut sessions {
        if (room.host.as_str() == "ND_1") != (*entry == 0) {
            assert_eq!(expect_leave(session).await, (DisconnectReason::Migration, Action::Resume));
            *session = cluster.resume(*entry, &name, identity, &participant(&room, identity).sid).await;
        }
        expect_pong(session).await;
    }

    assert_eq!(sids(&cluster.room_from(0, &name).await), expected.into());
}

#[tokio::test(start_paused = true)]
async fn closed_room_is_not_restored_from_a_replica() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(1).await;
    settle().await;

    let before = cluster.room_from(0, &name).await;
    keeper.requests.send(request(Request::Leave(lk::LeaveRequest::default()))).unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    cluster.kill(1);
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(cluster.nodes[0].rooms.cluster_rooms().await.rooms.iter().all(|room| room.name != name));

    let _again = cluster.join(0, &name, "keeper").await;
    assert_ne!(cluster.room_from(0, &name).await.sid, before.sid);
}

#[tokio::test(start_paused = true)]
async fn retiring_room_forwards_its_replica_to_the_winner() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    settle().await;

    let loser = cluster.node_index(cluster.room(&name).await.standby.expect("a standby").as_str());
    let [loser, winner] = [loser, 2 - loser].map(|node| &cluster.nodes[node]);
    let epoch = |counter| Epoch { counter, decider: cluster.nodes[1].id.clone() };
    let start = |counter, replica_at| SupervisorMessage::Start {
        name: name.as_str().into(),
        epoch: epoch(counter),
        replica_at,
    };
    loser.rooms.actors.supervisor.cast(start(97, Some(loser.id.clone()))).unwrap();
    winner.rooms.actors.supervisor.cast(start(98, None)).unwrap();

    let retire = SupervisorMessage::Retire { name: name.as_str().into(), winner: winner.id.clone(), epoch: epoch(98) };
    loser.rooms.actors.supervisor.cast(retire).unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;

    let rooms = winner.rooms.snapshot().await.rooms;
    let room = rooms.iter().find(|room| room.name == name).expect("the room of the winner");
    assert_eq!(room.participants.len(), 1, "participants of the replica can resume at the winner");
    assert!(loser.rooms.snapshot().await.rooms.iter().all(|room| room.name != name));
}

#[tokio::test(start_paused = true)]
async fn room_waits_for_the_replica_of_a_slow_node() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(0).await;
    settle().await;

    let before = cluster.room_from(1, &name).await;
    let standby = cluster.node_index(before.standby.as_ref().unwrap().as_str());
    let third = 3 - standby;
    cluster.set_lag(standby, Duration::from_secs(2));
    cluster.kill(0);
    cluster.set_draining(standby, true);
    settle().await;

    let _again = cluster.resume(third, &name, "keeper", &sid(&keeper)).await;
    let after = cluster.room_from(third, &name).await;
    assert_eq!((&after.sid, sids(&after)), (&before.sid, sids(&before)));
}
