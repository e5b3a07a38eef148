//! Draining nodes, and clients whose host is lost or silent.

use super::*;
use crate::drain::controller::DRAIN_CHECK_INTERVAL;
use crate::drain::{DrainPlan, DrainStage};
use crate::{Drain, DrainProgress, GetProgress, OperatorError, PreviewDrain, Undrain};
use starling_placement::MoveRefusal;
use starling_protocol::RoomName;
use starling_rooms::PlacementMessage;
use starling_runtime::calls::ask;
use starling_runtime::service::Request;

const STAYS: DrainPlan =
    DrainPlan { deadline: Duration::from_secs(60), notice: None, keeps_websockets: false, is_scale_in: false };
pub(crate) const STOPS: DrainPlan = DrainPlan { notice: Some(Duration::ZERO), ..STAYS };

async fn stage(
    cluster: &Cluster,
    asked: usize,
    node: &str,
    request: impl Request<Answer = DrainProgress>,
) -> DrainStage {
    cluster.nodes[asked].operator.call(node, request).await.unwrap().stage
}

#[tokio::test(start_paused = true)]
async fn stopping_signal_node_moves_its_clients_until_undrained() {
    let cluster = Cluster::start(|_| {}).await;
    let _keeper = cluster.join(0, "room", "keeper").await;
    let host = cluster.room("room").await.host;
    let host = cluster.nodes.iter().position(|node| node.id.node_id == host).unwrap();

    // There is only one room, so that this node is a signal node without rooms.
    let entry = (host + 1) % 3;
    let third = (host + 2) % 3;
    let node = cluster.nodes[entry].id.node_id.to_string();
    let mut alice = cluster.join(entry, "room", "alice").await;
    let alice_sid = sid(&alice);
    assert_eq!(stage(&cluster, third, &node, Drain(STAYS)).await, DrainStage::Moving);

    tokio::time::sleep(DRAIN_CHECK_INTERVAL).await;
    settle().await;
    assert_eq!(stage(&cluster, third, &node, GetProgress).await, DrainStage::Drained);

    expect_pong(&mut alice).await;
    stage(&cluster, third, &node, Drain(STOPS)).await;
    assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::ServerShutdown, Action::Resume));

    // A load balancer may still send clients to this node. They join, and continue elsewhere.
    let mut carol = cluster.join(entry, "room", "carol").await;
    assert_eq!(expect_leave(&mut carol).await, (DisconnectReason::ServerShutdown, Action::Resume));
    let mut again = cluster.nodes[third].rooms.join(resuming_join("room", "alice", &alice_sid)).await.unwrap();
    assert!(matches!(again.first.message(), Some(Message::Reconnect(_))));

    expect_pong(&mut again).await;
    assert_eq!(
        stage(&cluster, host, &node, Drain(STAYS)).await,
        DrainStage::Disconnecting,
        "asked again, it is done once"
    );
    assert_eq!(stage(&cluster, host, &node, Undrain).await, DrainStage::Serving);

    settle().await;
    cluster.join(entry, "room", "bob").await;
}

#[tokio::test(start_paused = true)]
async fn late_drain_names_remaining_rooms_and_keeps_serving_them() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, mut keeper) = cluster.room_at(1).await;
    for other in [0, 2] {
        cluster.silence(other);
    }

    let plan = DrainPlan { deadline: Duration::from_secs(5), ..STAYS };
    cluster.nodes[1].rooms.drain(plan);
    tokio::time::sleep(Duration::from_secs(6)).await;

    let progress = cluster.nodes[1].operator.call("ND_2", GetProgress).await.unwrap();
    assert_eq!(progress.stage, DrainStage::Late);
    let left = progress.rooms.iter().find(|left| left.room == name).expect("it is named");
    assert!(left.why.as_deref().is_some_and(|why| why.contains("are suspect")), "{left:?}");
    expect_pong(&mut keeper).await;
}

#[tokio::test(start_paused = true)]
async fn operator_errors_name_the_unknown_node_or_room() {
    let cluster = Cluster::start(|_| {}).await;
    let rooms = &cluster.nodes[0].rooms;
    let operator = &cluster.nodes[0].operator;
    let unknown = OperatorError::UnknownNode { node: "ND_9".into() };
    assert_eq!(operator.call("ND_9", GetProgress).await, Err(unknown.clone()));
    assert_eq!(rooms.move_room(&"r".into(), Some("ND_9")).await, Err(unknown));
    assert_eq!(rooms.move_room(&"r".into(), None).await, Err(OperatorError::Move(MoveRefusal::NoSuchRoom)));

    let (name, _keeper) = cluster.room_at(1).await;
    assert_eq!(
        rooms.move_room(RoomName::from_ref(&name), Some("ND_2")).await.unwrap().host.as_str(),
        "ND_2",
        "where it is, it stays"
    );
    let preview = operator.call("ND_2", PreviewDrain).await.unwrap();
    let planned_room = preview.iter().find(|planned| planned.room == name).unwrap();
    assert!(planned_room.to.as_ref().is_ok_and(|to| to.as_str() != "ND_2"));
    assert_eq!(operator.call("ND_2", PreviewDrain).await.unwrap(), preview, "the same again");
}

#[tokio::test(start_paused = true)]
async fn clients_resume_when_the_link_to_their_host_is_lost() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let mut alice = cluster.join(0, &name, "alice").await;
    cluster.cut(0, 1);
    assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::ServerShutdown, Action::Resume));
    expect_close(&mut alice).await;
}

#[tokio::test(start_paused = true)]
async fn clients_of_a_silent_host_resume_after_the_room_has_moved() {
    let cluster = Cluster::start(|_| {}).await;
    let mut found = None;
    for number in 0..200 {
        let name = format!("room {number}");
        let alice = cluster.join(0, &name, "alice").await;
        settle().await;

        let placed = ask(cluster.nodes[0].rooms.placement(), |reply| PlacementMessage::Inspect { reply }).await;
        let entry = placed.unwrap().entries.into_iter().find(|entry| entry.room == name);

        // The host must not be the room's directory node, which could not answer when the host is silent.
        if entry.is_some_and(|entry| entry.host == cluster.nodes[1].id) {
            found = Some((name, alice));
            break;
        }
    }

    let (name, mut alice) = found.expect("a room that node 1 hosts and whose directory node is node 0");
    cluster.silence(1);
    tokio::time::sleep(Duration::from_millis(300)).await;
    while let Ok(output) = alice.responses.try_recv() {
        assert_ne!(output, SessionOutput::Close, "the client resumes before its host has been silent for long");
    }
    assert_eq!(expect_leave(&mut alice).await, (DisconnectReason::ServerShutdown, Action::Resume));
    assert_ne!(cluster.room(&name).await.host, cluster.nodes[1].id.node_id);
}
