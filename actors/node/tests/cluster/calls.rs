//! Calls of the server API while their room moves, or its host or standby fails.

use super::*;
use crate::{CallRefusal, RoomAnswer, RoomCall, Transfer, TransferError};
use starling_protocol::RoomName;
use starling_room_logic::JoinError;
use tokio::time::timeout;

fn set_metadata() -> RoomCall {
    RoomCall::UpdateMetadata(lk::UpdateRoomMetadataRequest { room: String::new(), metadata: "new".into() })
}

impl Cluster {
    async fn standby_of(&self, name: &str) -> usize {
        let standby = self.room(name).await.standby.expect("a standby");
        self.nodes.iter().position(|node| node.id.node_id == standby).unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn calls_wait_for_a_room_whose_host_has_died() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    settle().await;
    cluster.kill(1);

    let rooms = &cluster.nodes[0].rooms;
    let (all, named, keeper) = tokio::join!(
        rooms.list_rooms(Vec::new()),
        rooms.list_rooms(vec![name.as_str().into()]),
        rooms.call(RoomName::from_ref(&name), RoomCall::Participant { identity: "keeper".into() })
    );
    assert!(all.unwrap().iter().any(|room| room.name == name));
    assert_eq!(named.unwrap().len(), 1);
    assert!(keeper.unwrap().is_done());
    assert_eq!(rooms.call(&"nowhere".into(), RoomCall::Room).await, Ok(RoomAnswer::Nothing));
}

#[tokio::test(start_paused = true)]
async fn unreachable_host_is_unavailable_and_not_missing() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    cluster.set_full(0, 1, true);
    let rooms = &cluster.nodes[0].rooms;
    assert!(rooms.call(RoomName::from_ref(&name), RoomCall::Participants).await.is_err());
    assert!(rooms.list_rooms(Vec::new()).await.is_err());
    assert!(rooms.recordings(&starling_egress::EgressFilter::default()).await.is_err());
    assert!(matches!(rooms.validate(&v1_join(&name, "bob")).await, Err(JoinError::Unavailable { .. })));
}

#[tokio::test(start_paused = true)]
async fn change_is_acknowledged_only_when_the_standby_has_it() {
    let cluster = Cluster::start(|_| {}).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let standby = cluster.standby_of(&name).await;
    cluster.set_full(1, standby, true);

    let mut change = std::pin::pin!(cluster.nodes[1].rooms.call(RoomName::from_ref(&name), set_metadata()));
    assert!(timeout(Duration::from_secs(3), &mut change).await.is_err());
    cluster.set_full(1, standby, false);
    assert!(change.await.unwrap().is_done());

    cluster.kill(1);
    assert_eq!(cluster.nodes[0].rooms.list_rooms(vec![name.as_str().into()]).await.unwrap()[0].metadata, "new");
}

#[tokio::test(start_paused = true)]
async fn data_reach_clients_only_when_the_standby_has_logged_the_call() {
    let mut cluster = Cluster::start(|_| {}).await;
    let (name, keeper) = cluster.room_at(1).await;
    let room = cluster.nodes[1].rooms.room(RoomName::from_ref(&name)).await.unwrap();
    let channel = starling_media::codec::Channel::Reliable;
    room.cast(starling_rooms::RoomMessage::from_endpoint(
        sid(&keeper),
        starling_room_logic::FromEndpoint::ChannelOpened { channel, peer: starling_media::id::PeerId(0) },
    ))
    .unwrap();

    let standby = cluster.standby_of(&name).await;
    let rooms = cluster.nodes[1].rooms.clone();
    let mut commands = cluster.nodes[1].commands.remove(0);
    let mut sent = || {
        let commands = std::iter::from_fn(|| commands.try_recv().ok());
        commands.filter(|command| matches!(command, MediaCommand::SendData { .. })).count()
    };
    sent();

    let user = lk::UserPacket { nonce: vec![7; 16], ..Default::default() };
    let packet = lk::DataPacket { value: Some(lk::data_packet::Value::User(user)), ..Default::default() };
    let message = RoomCall::SendData { packet: starling_runtime::blob::Blob::of(&packet), channel: 0 };

    cluster.set_full(1, standby, true);
    assert!(rooms.call(RoomName::from_ref(&name), message.clone()).await.is_err());
    assert_eq!(sent(), 0);

    cluster.set_full(1, standby, false);
    assert_eq!(rooms.call(RoomName::from_ref(&name), message).await, Ok(RoomAnswer::Done));
    assert_eq!(sent(), 1, "the nonce makes the second call a repetition");
}

#[tokio::test(start_paused = true)]
async fn validate_has_the_refusal_of_the_join() {
    let cluster = Cluster::start(|config| config.room.defaults.max_participants = 1).await;
    let (name, _keeper) = cluster.room_at(1).await;
    let rooms = &cluster.nodes[0].rooms;
    assert_eq!(rooms.validate(&resuming_join(&name, "bob", "PA_unknown")).await, Ok(()), "a resume gets a WebSocket");
    cluster.nodes.iter().for_each(|node| node.rooms.node.cluster.set_roles(BTreeSet::new()));
    for room in [name.as_str(), "new room"] {
        let refusal = rooms.join(v1_join(room, "bob")).await.expect_err("a refusal");
        assert_eq!(rooms.validate(&v1_join(room, "bob")).await, Err(refusal));
    }
}

#[tokio::test(start_paused = true)]
async fn only_one_of_two_moves_gets_the_last_place() {
    let cluster = Cluster::start(|_| {}).await;
    let _ada = cluster.join(0, "lobby", "ada").await;
    let _bob = cluster.join(1, "lobby", "bob").await;
    let request = lk::CreateRoomRequest { name: "booth".into(), max_participants: 1, ..Default::default() };
    cluster.nodes[2].rooms.create_room(request).await.unwrap();

    let transfer = async |node: usize, identity: &str| {
        cluster.nodes[node].rooms.transfer(&"lobby".into(), &identity.into(), &"booth".into(), Transfer::Move).await
    };
    let results: [_; 2] = tokio::join!(transfer(0, "ada"), transfer(1, "bob")).into();
    assert!(results.contains(&Ok(())) && results.contains(&Err(CallRefusal::Full.into())), "{results:?}");
    assert_eq!(cluster.room("lobby").await.participants.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn move_succeeds_whenever_its_destination_ends() {
    let cluster = Cluster::start(|_| {}).await;
    let rooms = &cluster.nodes[0].rooms;
    for turns in 0..30 {
        let lobby: RoomName = format!("lobby {turns}").into();
        let booth: RoomName = format!("booth {turns}").into();
        let ada = "ada".into();
        let _joined = cluster.join(0, lobby.as_str(), "ada").await;
        rooms.create_room(lk::CreateRoomRequest { name: booth.to_string(), ..Default::default() }).await.unwrap();
        settle().await;

        let close = async {
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            rooms.call(&booth, RoomCall::Close).await.unwrap();
        };
        let (moved, ()) = tokio::join!(rooms.transfer(&lobby, &ada, &booth, Transfer::MoveInMeeting), close);
        assert_eq!(moved, Ok(()), "closed after {turns} turns");
    }
}

#[tokio::test(start_paused = true)]
async fn only_one_of_two_forwards_gets_an_identity() {
    let cluster = Cluster::start(|_| {}).await;
    let _one = cluster.join(0, "one", "ada").await;
    let _other = cluster.join(1, "other", "ada").await;
    let transfer = async |node: usize, from: &str| {
        cluster.nodes[node].rooms.transfer(&from.into(), &"ada".into(), &"stage".into(), Transfer::Forward).await
    };
    let results: [_; 2] = tokio::join!(transfer(0, "one"), transfer(1, "other")).into();
    assert!(results.contains(&Ok(())) && results.contains(&Err(CallRefusal::IdentityTaken.into())), "{results:?}");
}

#[tokio::test(start_paused = true)]
async fn participant_whose_token_the_destination_refuses_stays() {
    let cluster = Cluster::start(|_| {}).await;
    let _ada = cluster.join(0, "lobby", "ada").await;
    let rooms = &cluster.nodes[0].rooms;
    rooms
        .revocations()
        .revoke(vec![starling_revocation::Revocation::of_tokens_before(&"booth".into(), &"ada".into(), 1)])
        .await;
    for _ in 0..2 {
        let result = rooms.transfer(&"lobby".into(), &"ada".into(), &"booth".into(), Transfer::Move).await;
        assert_eq!(result, Err(TransferError::Refused(CallRefusal::TokenRevoked)), "the reservation was cancelled");
    }
    assert_eq!(cluster.room("lobby").await.participants.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn forwarded_participant_is_audited_in_its_own_room_only() {
    let cluster = Cluster::start(|_| {}).await;
    let _ada = cluster.join(0, "lobby", "ada").await;
    let rooms = &cluster.nodes[0].rooms;
    rooms.transfer(&"lobby".into(), &"ada".into(), &"stage".into(), Transfer::Forward).await.unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    assert_eq!(cluster.room("stage").await.participants.len(), 1);
    assert_eq!(Vec::from_iter(rooms.cluster_census().await.participants), [("lobby".into(), "ada".into())]);
}

#[tokio::test(start_paused = true)]
async fn room_that_is_named_twice_is_listed_once() {
    let cluster = Cluster::start(|_| {}).await;
    let _ada = cluster.join(0, "lobby", "ada").await;
    assert_eq!(cluster.nodes[1].rooms.list_rooms(vec!["lobby".into(); 2]).await.unwrap().len(), 1);
}
