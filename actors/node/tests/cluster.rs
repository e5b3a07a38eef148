//! Sessions whose WebSocket and room are on different nodes of a cluster, in virtual time.

mod calls;
mod drain;
mod failover;
mod faults;
mod migration;
mod revocation;
mod websocket_reattach;

use super::fake_cluster::Cluster;
use super::*;
use starling_protocol::RoomName;
use starling_room_logic::{ParticipantSnapshot, RoomSnapshot};
use std::collections::BTreeSet;

impl Cluster {
    async fn join(&self, node: usize, room: &str, identity: &str) -> Session {
        self.nodes[node].rooms.join(v1_join(room, identity)).await.unwrap()
    }

    async fn room(&self, name: &str) -> RoomSnapshot {
        let overview = self.nodes[0].rooms.cluster_rooms().await;
        overview.rooms.into_iter().find(|room| room.name == name).expect("a room")
    }

    /// Creates a room that node `host` hosts, with one participant, `keeper`, who joins at that node.
    async fn room_at(&self, host: usize) -> (String, Session) {
        for number in 0..200 {
            let name = format!("room {number}");
            let keeper = self.join(host, &name, "keeper").await;
            if self.room(&name).await.host == self.nodes[host].id.node_id {
                return (name, keeper);
            }
        }
        panic!("no room is placed on node {host}");
    }
}

/// Join of a client with signalling v1, which need not answer an offer of the server.
fn v1_join(room: &str, identity: &str) -> Join {
    let mut join = join(room, identity);
    join.parameters.dialect = Dialect::SinglePeer;
    join
}

fn resuming_join(room: &str, identity: &str, sid: &str) -> Join {
    let mut back = v1_join(room, identity);
    back.parameters.reconnect = true;
    back.parameters.participant_sid = sid.into();
    back
}

fn participant<'a>(room: &'a RoomSnapshot, identity: &str) -> &'a ParticipantSnapshot {
    room.participants.iter().find(|participant| participant.identity == identity).expect("a participant")
}

async fn expect_pong(session: &mut Session) {
    session.requests.send(request(Request::Ping(1))).unwrap();
    expect(session, |message| matches!(message, Message::Pong(_)).then_some(())).await;
}

/// Reads responses until the session closes the WebSocket.
async fn expect_close(session: &mut Session) {
    while let Some(output) = session.responses.recv().await {
        if output == SessionOutput::Close {
            return;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn client_of_another_signal_node_gets_responses_in_order() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    assert_eq!((cluster.nodes[0].rooms.relayed(), cluster.nodes[1].rooms.relayed()), ((1, 0), (0, 1)));

    let alice_sid = sid(&alice);
    expect(&mut keeper, |message| match message {
        Message::Update(update) => update.participants.iter().any(|info| info.sid == alice_sid).then_some(()),
        _ => None,
    })
    .await;

    for timestamp in 0..300 {
        alice.requests.send(request(Request::PingReq(lk::Ping { timestamp, rtt: 0 }))).unwrap();
    }

    for timestamp in 0..300 {
        let pong = expect(&mut alice, |message| match message {
            Message::PongResp(pong) => Some(pong.last_ping_timestamp),
            _ => None,
        });
        assert_eq!(pong.await, timestamp);
    }

    let room = cluster.room(&name).await;
    assert_eq!(room.host.as_str(), "ND_2");
    assert!(room.standby.as_ref().is_some_and(|standby| standby.as_str() != "ND_2"));
    assert!(room.epoch > 0);
    assert_eq!(participant(&room, "alice").signal_node.as_str(), "ND_1");
    assert_eq!(participant(&room, "keeper").signal_node.as_str(), "ND_2");
}

#[tokio::test(start_paused = true)]
async fn participants_of_three_signal_nodes_see_joins_and_leaves() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(2).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    let bob = cluster.join(1, &name, "bob").await;
    let theirs = sid(&bob);

    let state = |state: lk::participant_info::State| {
        let theirs = theirs.clone();
        move |message: &Message| match message {
            Message::Update(update) => {
                let mut infos = update.participants.iter();
                infos.any(|info| info.sid == theirs && info.state == state as i32).then_some(())
            }
            _ => None,
        }
    };
    expect(&mut alice, state(lk::participant_info::State::Joined)).await;

    bob.requests.send(request(Request::Leave(lk::LeaveRequest::default()))).unwrap();
    expect(&mut alice, state(lk::participant_info::State::Disconnected)).await;
    settle().await;
    assert_eq!(cluster.nodes[1].rooms.relayed(), (0, 0), "nothing is left at the entry");
    assert_eq!(cluster.nodes[2].rooms.relayed(), (0, 1), "nor at the host");
}

#[tokio::test(start_paused = true)]
async fn room_and_host_limits_apply_to_remote_joins() {
    let cluster = Cluster::start(|config| config.room.defaults.max_participants = 2).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let _alice = cluster.join(0, &name, "alice").await;
    let full = JoinError::RoomFull { limit: 2 };
    assert_eq!(cluster.nodes[2].rooms.join(v1_join(&name, "bob")).await.unwrap_err(), full);
    assert_eq!(cluster.nodes[2].rooms.validate(&v1_join(&name, "bob")).await, Err(full));

    assert_eq!(
        cluster.nodes[2].rooms.validate(&v1_join(&name, "alice")).await,
        Ok(()),
        "a participant of a full room may join again"
    );

    let cluster = Cluster::start(|config| {
        config.limits.change(|limits| limits.participants = 1);
        config.room.subroom_size = 0;
    })
    .await;

    let (name, _keeper) = cluster.room_at(1).await;
    let error = cluster.nodes[0].rooms.join(v1_join(&name, "alice")).await.unwrap_err();
    assert_eq!((error.status(), error.to_string().as_str()), (503, "node limits reached: 1 participants"));
}

#[tokio::test(start_paused = true)]
async fn room_settings_of_a_token_reach_the_host() {
    let cluster = Cluster::start(|_| {}).await;
    for number in 0..8 {
        let mut first = v1_join(&format!("r{number}"), "alice");
        first.claims.room_config = Some(serde_json::json!({ "maxParticipants": 1 }));
        let _alice = cluster.nodes[0].rooms.join(first).await.unwrap();
        let error = cluster.nodes[1].rooms.join(v1_join(&format!("r{number}"), "bob")).await.unwrap_err();
        assert_eq!(error, JoinError::RoomFull { limit: 1 });
    }
}

#[tokio::test(start_paused = true)]
async fn duplicate_identity_replaces_session_of_other_signal_node() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut old = cluster.join(0, &name, "alice").await;
    let mut new = cluster.join(2, &name, "alice").await;
    assert_eq!(expect_leave(&mut old).await, (DisconnectReason::DuplicateIdentity, Action::Disconnect));
    expect_close(&mut old).await;
    expect_pong(&mut new).await;
    let room = cluster.room(&name).await;
    assert_eq!((room.participants.len(), participant(&room, "alice").signal_node.as_str()), (2, "ND_3"));
}

#[tokio::test(start_paused = true)]
async fn resume_through_another_signal_node_keeps_the_session() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut old = cluster.join(0, &name, "alice").await;
    let alice_sid = sid(&old);
    let mut new = cluster.nodes[2].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
    assert!(matches!(new.first.message(), Some(Message::Reconnect(_))));

    expect_close(&mut old).await;
    drop(old);
    expect_pong(&mut new).await;

    let room = cluster.room(&name).await;
    let alice = participant(&room, "alice");
    assert_eq!((alice.sid.as_str(), alice.signal_node.as_str()), (alice_sid.as_str(), "ND_3"));

    let refused = cluster.nodes[0].rooms.join(resuming_join(&name, "alice", "PA_other")).await.unwrap();
    assert!(
        matches!(&refused.first.message(), Some(Message::Leave(leave)) if leave.action == Action::Reconnect as i32)
    );
    assert!(refused.requests.send(request(Request::Ping(1))).is_err());

    settle().await;
    assert_eq!(cluster.nodes[0].rooms.relayed(), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn rooms_created_at_two_nodes_at_once_have_one_host_each() {
    let cluster = Cluster::start(|_| {}).await;
    let mut joins = tokio::task::JoinSet::new();
    for number in 0..200 {
        for (node, identity) in [(0, "alice"), (1, "bob")] {
            let rooms = cluster.nodes[node].rooms.clone();
            joins.spawn(async move { rooms.join(v1_join(&format!("race {number}"), identity)).await });
        }
    }

    let sessions: Vec<_> = joins.join_all().await.into_iter().map(Result::unwrap).collect();
    assert_eq!(sessions.len(), 400);
    let overview = cluster.nodes[2].rooms.cluster_rooms().await;
    assert_eq!(overview.rooms.len(), 200, "each has one host");
    assert!(overview.rooms.iter().all(|room| room.participants.len() == 2));

    let hosts: BTreeSet<_> = overview.rooms.iter().map(|room| room.host.clone()).collect();
    assert_eq!(hosts.len(), 3, "rooms are spread");
}

#[tokio::test(start_paused = true)]
async fn cluster_rooms_are_equal_at_all_nodes_and_name_missing_ones() {
    let cluster = Cluster::start(|_| {}).await;
    let mut sessions = Vec::new();
    for number in 0..6 {
        sessions.push(cluster.join(number % 3, &format!("room {number}"), "alice").await);
    }

    let first = cluster.nodes[0].rooms.cluster_rooms().await;
    assert_eq!((first.rooms.len(), first.missing.len()), (6, 0));
    for node in &cluster.nodes[1..] {
        assert_eq!(node.rooms.cluster_rooms().await, first);
    }

    cluster.cut(0, 2);
    let missing: Vec<_> = cluster.nodes[0].rooms.cluster_rooms().await.missing;
    assert_eq!(missing, [cluster.nodes[2].id.node_id.clone()]);
}

#[tokio::test(start_paused = true)]
async fn server_api_reaches_a_room_of_another_node() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    let rooms = &cluster.nodes[0].rooms;
    let request = lk::UpdateParticipantRequest { identity: "keeper".into(), name: "New".into(), ..Default::default() };
    let change = crate::RoomCall::UpdateParticipant(request);
    let info: lk::ParticipantInfo =
        rooms.call(RoomName::from_ref(&name), change).await.unwrap().message().expect("a participant");
    assert_eq!((info.identity.as_str(), info.name.as_str()), ("keeper", "New"));

    let room = rooms
        .call(
            RoomName::from_ref(&name),
            crate::RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest {
                room: String::new(),
                metadata: "m".into(),
            }),
        )
        .await
        .unwrap();
    assert_eq!(room.message::<lk::Room>().expect("a room").metadata, "m");
    assert!(!rooms.remove_participant(RoomName::from_ref(&name), &"nobody".into()).await.unwrap());
    assert!(rooms.remove_participant(RoomName::from_ref(&name), &"keeper".into()).await.unwrap());
    assert_eq!(expect_leave(&mut keeper).await, (DisconnectReason::ParticipantRemoved, Action::Disconnect));
    assert!(rooms.delete_room(RoomName::from_ref(&name)).await.unwrap());

    settle().await;
    assert!(!rooms.delete_room(&"nowhere".into()).await.unwrap());
    assert!(cluster.nodes[1].rooms.snapshot().await.rooms.iter().all(|room| room.name != name));
}

#[tokio::test(start_paused = true)]
async fn clients_of_a_stopping_signal_node_resume_at_another() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    let alice_sid = sid(&alice);
    cluster.nodes[0].rooms.shutdown().await;
    assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::ServerShutdown, Action::Resume));
    let mut again = cluster.nodes[2].rooms.join(resuming_join(&name, "alice", &alice_sid)).await.unwrap();
    assert!(matches!(again.first.message(), Some(Message::Reconnect(_))));
    expect_pong(&mut again).await;
}
