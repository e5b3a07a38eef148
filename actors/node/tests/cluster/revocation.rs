//! Revoked tokens of removed participants and closed rooms: every node refuses them, also after the host is lost.

use super::*;
use starling_protocol::RoomName;
use starling_runtime::clock;

/// Makes the token of a join `age` seconds old.
fn issued(mut join: Join, age: i64) -> Join {
    let at = clock::calendar().unix_ms / 1_000 - age;
    join.claims.nbf = Some(at);
    join.claims.exp = at + 3_600;
    join
}

impl Cluster {
    /// Asserts that each of these nodes refuses the token for joins, resumes and validation.
    async fn refuses(&self, nodes: &[usize], join: &Join) {
        let mut resume = join.clone();
        resume.parameters.reconnect = true;
        for node in nodes {
            let rooms = &self.nodes[*node].rooms;
            for join in [join, &resume] {
                assert_eq!(rooms.join(join.clone()).await.unwrap_err(), JoinError::TokenRevoked);
                assert_eq!(rooms.validate(join).await, Err(JoinError::TokenRevoked));
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn participant_removed_while_disconnected_needs_a_new_token() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let old = issued(v1_join(&name, "alice"), 600);
    drop(cluster.nodes[0].rooms.join(old.clone()).await.unwrap());
    settle().await;
    assert!(cluster.nodes[2].rooms.remove_participant(RoomName::from_ref(&name), &"alice".into()).await.unwrap());

    cluster.refuses(&[0, 1, 2], &old).await;
    cluster.nodes[0].rooms.join(issued(v1_join(&name, "bob"), 600)).await.unwrap();
    let new = cluster.nodes[0].rooms.join(issued(v1_join(&name, "alice"), 0)).await.unwrap();
    assert!(matches!(new.first.message(), Some(Message::Join(_))));
}

#[tokio::test(start_paused = true)]
async fn closed_room_reopens_only_with_a_new_token() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;

    // Carol has just joined; Alice left long ago.
    let [alice, carol] = [("alice", 600), ("carol", 1)].map(|(who, age)| issued(v1_join(&name, who), age));
    drop(cluster.nodes[0].rooms.join(carol.clone()).await.unwrap());
    assert!(cluster.nodes[0].rooms.delete_room(RoomName::from_ref(&name)).await.unwrap());

    settle().await;
    for join in [&alice, &carol] {
        cluster.refuses(&[0, 1, 2], join).await;
    }

    let rooms = cluster.nodes[0].rooms.cluster_rooms().await.rooms;
    assert!(rooms.iter().all(|room| room.name != name), "no refused client makes it begin");
    cluster.nodes[2].rooms.join(issued(v1_join(&name, "carol"), 0)).await.unwrap();
    cluster.refuses(&[0, 1], &alice).await;
}

#[tokio::test(start_paused = true)]
async fn disconnected_node_receives_revocations_later() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let old = issued(v1_join(&name, "alice"), 600);
    drop(cluster.nodes[0].rooms.join(old.clone()).await.unwrap());
    settle().await;
    cluster.cut(1, 2);

    // If the disconnected node is the standby, the answer waits for the link.
    let restore = async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        cluster.restore(1, 2);
    };
    let alice = "alice".into();
    let (removed, ()) =
        tokio::join!(cluster.nodes[0].rooms.remove_participant(RoomName::from_ref(&name), &alice), restore);
    assert!(removed.unwrap());

    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.kill(1);
    cluster.refuses(&[0, 2], &old).await;
}
