//! Tests of peers that another node continues from checkpoints, because their node is dead or appears dead.

use super::migration::meeting;
use super::*;
use crate::codec::Channel;
use crate::command::{ImportContext, MediaCommand, MediaEvent};
use crate::id::TrackKey;
use crate::transport::testing;
use std::collections::BTreeMap;
use std::time::Duration;

/// Creates a checkpoint of a client's peer at node 0.
fn checkpoint(world: &mut World, client: usize) -> Vec<u8> {
    let peer = world.clients[client].peer;
    let (reply, mut answer) = tokio::sync::oneshot::channel();
    world.command(0, MediaCommand::CheckpointPeer { peer, reply });
    answer.try_recv().unwrap().unwrap()
}

fn each(world: &mut World, command: impl Fn(crate::id::PeerId) -> MediaCommand) {
    for client in 0..2 {
        let peer = world.clients[client].peer;
        world.command(0, command(peer));
    }
}

/// Continues both clients at node 1 from their checkpoints.
fn continue_from_checkpoints(world: &mut World, checkpoints: Vec<Vec<u8>>, age: Duration) {
    world.former_node = Some(0);
    let tracks: BTreeMap<_, _> = [10, 11].map(|track| (TrackKey(track), TrackKey(track + 500))).into();
    for (client, state) in checkpoints.into_iter().enumerate() {
        let peer = world.clients[client].peer;
        let room = world.clients[client].room;
        let (reply, mut answer) = tokio::sync::oneshot::channel();
        let context = Some(Box::new(ImportContext { tracks: tracks.clone(), relay: None, generation: 40, age }));
        world.home[client] = Some(1);
        world.command(1, MediaCommand::ImportPeer { peer, room, state, context, reply });
        answer.try_recv().unwrap().unwrap();
    }
}

#[test]
fn node_continues_from_checkpoints_after_the_host_dies() {
    let mut world = meeting(81);
    let checkpoints = vec![checkpoint(&mut world, 0), checkpoint(&mut world, 1)];
    assert!(
        checkpoints.iter().all(|checkpoint| checkpoint.len() < 12_000),
        "{:?}",
        checkpoints.iter().map(Vec::len).collect::<Vec<_>>()
    );

    world.run(5_000);
    world.freeze(0);
    world.run(200);
    world.events.clear();

    let at = world.now - world.start;
    continue_from_checkpoints(&mut world, checkpoints, Duration::from_millis(5_200));
    assert!(
        world.run_until(60, |world| world.clients.iter().all(|client| client.node == 1)),
        "both clients are redirected at once"
    );

    world.run(3_000);
    for (track, clock_khz, within) in [(10, 48, 100), (11, 90, 200)] {
        let packets = world.clients[1].of(TrackKey(track));
        let (before, after): (Vec<Received>, Vec<Received>) = packets.into_iter().partition(|packet| packet.at <= at);
        let last = before.last().unwrap();
        let first = &after[0];
        assert!(first.at - at < Duration::from_millis(within), "track {track} after {:?}", first.at - at);

        let silence_ms = (first.at - last.at).as_millis() as u32;
        let step_ms = first.timestamp.wrapping_sub(last.timestamp) / clock_khz;
        assert!(step_ms.abs_diff(silence_ms) < 100, "{step_ms} ms of media in {silence_ms} ms");

        if track == 10 {
            assert_whole(&in_order(&after));
        } else {
            assert!(after[0].is_key() && after[0].starts_frame());
            assert_decodable(&in_order(&after));
        }
    }

    assert!(!world.has(|event| matches!(event, MediaEvent::PeerEnded { .. })));
    world.send_data(1, &[1], Channel::Reliable, b"after the death");
    let now = world.now;
    testing::write_channel(&mut world.clients[1].dtls, now, 1, b"answer");
    world.run(500);
    assert!(testing::messages(&world.clients[1].dtls).contains(&(1, b"after the death".to_vec())));
    assert!(world.has(|event| matches!(event, MediaEvent::Data { payload, .. } if payload == "answer")));
}

#[test]
fn connection_returns_to_a_node_that_still_has_its_former_peer() {
    let mut world = meeting(84);
    let former = [0, 1].map(|client| world.clients[client].peer);
    let checkpoints = vec![checkpoint(&mut world, 0), checkpoint(&mut world, 1)];
    world.freeze(0);
    continue_from_checkpoints(&mut world, checkpoints, Duration::from_millis(300));
    world.run(600);
    world.thaw(0);
    world.run(3_000);

    let checkpoints = former.map(|peer| {
        let (reply, mut answer) = tokio::sync::oneshot::channel();
        world.command(1, MediaCommand::CheckpointPeer { peer, reply });
        answer.try_recv().unwrap().unwrap()
    });
    world.freeze(1);
    world.former_node = Some(1);
    let tracks: BTreeMap<_, _> = [510, 511].map(|track| (TrackKey(track), TrackKey(track + 500))).into();
    for (client, state) in checkpoints.into_iter().enumerate() {
        let peer = crate::id::PeerId(former[client].0 + 1_000);
        let room = crate::id::RoomKey(1_000);
        let (reply, mut answer) = tokio::sync::oneshot::channel();
        let age = Duration::from_millis(300);
        let context = Some(Box::new(ImportContext { tracks: tracks.clone(), relay: None, generation: 80, age }));
        world.home[client] = Some(0);
        world.clients[client].peer = peer;
        world.command(0, MediaCommand::ImportPeer { peer, room, state, context, reply });
        answer.try_recv().unwrap().unwrap();
    }
    assert!(world.run_until(100, |world| world.clients.iter().all(|client| client.node == 0)));

    // The retired room ends, and the clients' checks must still find their peers.
    former.into_iter().for_each(|peer| world.command(0, MediaCommand::DropPeer { peer }));
    world.run(35_000);
    let before = world.clients[1].of(TrackKey(10)).len();
    world.run(1_000);
    assert!(world.clients[1].of(TrackKey(10)).len() >= before + 45);
}

#[test]
fn resumed_host_never_reuses_nonces_of_its_checkpoints() {
    for seed in 0..12 {
        let mut world = meeting(820 + seed);
        let mut checkpoints = vec![checkpoint(&mut world, 0), checkpoint(&mut world, 1)];
        world.run(2_000);

        if seed % 2 == 0 {
            // A further checkpoint, which may or may not have replaced the first one.
            let newer = vec![checkpoint(&mut world, 0), checkpoint(&mut world, 1)];
            if seed % 4 == 0 {
                checkpoints = newer;
            }
        } else {
            each(&mut world, |peer| MediaCommand::ExtendReservation { peer });
        }

        world.run(1_000);
        world.freeze(0);
        world.run(300 * (seed + 1));
        continue_from_checkpoints(&mut world, checkpoints, Duration::from_millis(1_000 + 300 * (seed + 1)));
        world.run(100);
        world.thaw(0);

        // Clients that the resumed node still reaches receive its packets too, so each client's observer checks all
        // indices.
        world.run(3_000);
        let (rtp, rtcp, _) = world.clients[1].observer.counts();
        assert!(rtp > 300 && rtcp > 3, "{rtp} {rtcp}");
    }
}

#[test]
fn new_checkpoint_is_requested_once_after_much_traffic() {
    let mut world = meeting(83);
    drop([checkpoint(&mut world, 0), checkpoint(&mut world, 1)]);
    world.events.clear();
    let due =
        |world: &World| world.events.iter().filter(|event| matches!(event, MediaEvent::CheckpointDue { .. })).count();
    assert!(world.run_until(10_000, |world| due(world) == 2), "{}", due(&world));
    world.run(2_000);
    assert_eq!(due(&world), 2, "the checkpoint is requested once");
}
