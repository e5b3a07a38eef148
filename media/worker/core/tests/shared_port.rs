//! Tests of three workers at one port, where the datagrams of all clients arrive at one of them.

use super::super::WorkerRoutes;
use super::*;
use crate::codec::Kind;
use crate::command::{MediaCommand, RelayTarget};
use crate::id::TrackKey;
use crate::transport::testing;
use crate::worker::route_table::RouteTable;
use crate::worker::steering_program::Rank;
use std::sync::Arc;

/// Connects a publisher at worker 0 and a subscriber at worker 1. Worker 2 receives.
fn meeting(seed: u64) -> (World, Arc<RouteTable>) {
    let mut world = World::cascade(seed, 3);
    let port = world.nodes[0].arena.sockets.local_of(0).unwrap().port();
    let table = Arc::new(RouteTable::new(3, vec![port], world.now));
    for (node, routes) in world.nodes.iter_mut().zip(WorkerRoutes::for_workers(&table)) {
        node.core.set_routes(routes);
        node.arena.sockets.imitates_shared_port = true;
    }

    world.receiver = Some(2);
    world.join(0, 1, true);
    world.join(1, 1, true);
    assert!(world.run_until(10_000, |world| world.clients.iter().all(|client| client.srtp.is_some())));

    world.publish_audio(0, 10);
    world.subscribe(1, 10, Kind::Audio);
    world.run(1_000);
    (world, table)
}

fn assert_audio_arrives(world: &mut World) {
    let before = world.clients[1].of(TrackKey(10)).len();
    world.run(1_000);
    assert!(world.clients[1].of(TrackKey(10)).len() >= before + 48);
}

/// Returns the workers and ranks for the steering program.
fn steered(table: &RouteTable) -> Vec<(usize, Rank)> {
    let mut routes: Vec<_> = table.steered_routes()[0].iter().map(|route| (route.worker, route.rank)).collect();
    routes.sort_unstable();
    routes
}

#[test]
fn datagrams_at_the_wrong_worker_are_handed_over_and_counted_once() {
    let (mut world, table) = meeting(201);
    world.run(3_000);
    assert_audio_arrives(&mut world);
    assert_whole(&in_order(&world.clients[1].of(TrackKey(10))));

    let [first, second, receiver] = [0, 1, 2].map(|worker| world.inspect(worker));
    assert_eq!((first.datagrams_in, second.datagrams_in, receiver.datagrams_refused), (0, 0, 0));
    assert!(receiver.datagrams_in > 250 && receiver.datagrams_handed_over == receiver.datagrams_in);
    assert_eq!(steered(&table), [(0, Rank::Publisher), (1, Rank::Subscriber)]);
    assert!(world.nodes[0].core.poll_steering_update());

    world.run(6_000);
    assert!(!world.nodes[0].core.poll_steering_update(), "further checks change no route");
    (0..2).for_each(|client| world.close(client));
    assert!(table.is_empty());
}

#[test]
fn routes_follow_new_addresses_and_credentials() {
    let (mut world, table) = meeting(202);
    world.rebind(0, 31_000);
    (1..4).for_each(|generation| world.restart_ice(1, generation));
    world.rebind(1, 31_001);
    world.run(4_000);
    assert_audio_arrives(&mut world);

    world.run(31_000);
    assert_eq!(steered(&table).len(), 2, "the old addresses are forgotten");
    (0..2).for_each(|client| world.close(client));
    assert!(table.is_empty());
}

#[test]
fn peer_of_another_worker_cannot_take_over_a_path() {
    let (mut world, table) = meeting(203);
    let victim = world.clients[0].address;
    let forger = &world.clients[1];
    let name = format!("{}:{}", forger.remote.ufrag, forger.local.ufrag);
    let password = forger.remote.pwd.clone();

    for round in 0..100 {
        world.receiver = Some(usize::from(round % 3));
        // Authentic, but sent from the victim's address.
        world.inject(0, victim, testing::probe([round; 12], &name, &password));
        world.run(100);
    }

    assert_eq!(steered(&table), [(0, Rank::Publisher), (1, Rank::Subscriber)]);
    assert_audio_arrives(&mut world);
}

#[test]
fn reassigned_address_serves_its_new_client_at_another_worker() {
    let (mut world, _) = meeting(204);
    let address = world.clients[1].address;
    world.clients[1].silent = true;
    world.rebind(1, 9);
    // The kernel still steers the address to the worker of its former client.
    world.receiver = Some(1);
    let late = world.join(2, 1, false);
    world.adopt_address(late, address);
    assert!(world.run_until(20_000, |world| world.clients[late].srtp.is_some()));
}

#[test]
fn peer_that_has_left_the_node_may_return_to_another_worker() {
    let (mut world, table) = meeting(205);
    let peer = world.clients[0].peer;
    let state = world.export(0).unwrap();
    world.command(0, MediaCommand::RelayPeer { peer, to: RelayTarget::Node(tokio::sync::mpsc::channel(1).0) });
    world.run(200);
    assert!(std::iter::from_fn(|| world.nodes[0].core.poll_relayed()).count() >= 9, "its former worker relays");

    world.receiver = Some(0);
    world.import(0, 1, state);
    world.run(200);
    assert_audio_arrives(&mut world);

    world.run(2_000);
    assert_eq!(steered(&table).iter().map(|(worker, _)| *worker).collect::<Vec<_>>(), [1, 1]);
}

#[test]
fn routes_end_with_the_relay_of_a_migrated_peer_and_with_a_panic() {
    let (mut world, table) = meeting(206);
    world.export(0).unwrap();
    assert_eq!(steered(&table).len(), 2);
    world.run(3_100);
    world.nodes[1].core.reset_after_panic();
    assert!(table.is_empty());
}
