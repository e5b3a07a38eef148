//! Tests of exporting and importing peers between two cores. No nonce may be used twice.

use super::*;
use crate::codec::{Channel, Kind};
use crate::command::{DatagramRelay, ImportContext, MediaCommand, MediaEvent, RelayTarget};
use crate::id::{ConnectionId, Path, TrackKey};
use crate::transport::testing;
use rand::RngExt;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::mpsc;

/// Connects a publisher of audio and simulcast video with a subscriber of both, with data channels.
pub(super) fn meeting(seed: u64) -> World {
    meet(World::with(seed, 2, |_| {}))
}

fn meet(mut world: World) -> World {
    for _ in 0..2 {
        world.join(0, 1, true);
    }

    let open =
        |world: &World| world.events.iter().filter(|event| matches!(event, MediaEvent::ChannelOpen { .. })).count();
    assert!(world.run_until(10_000, |world| open(world) == 6));

    world.publish_audio(0, 10);
    world.publish_video(0, 11, &VIDEO_LAYERS);
    world.subscribe(1, 10, Kind::Audio);
    world.subscribe(1, 11, Kind::Video);
    world.run(3_000);
    world
}

#[test]
fn migration_between_workers_keeps_media_and_data_channels() {
    let mut world = meeting(51);
    for (up, down) in &mut world.pipes {
        up.latency = Duration::from_millis(1);
        down.latency = Duration::from_millis(1);
    }

    world.run(1_000);
    let before = world.clients[1].received.len();
    world.events.clear();

    // Start just after an audio packet: the next one follows in 20 ms, which is longer than the switch.
    let last = world.clients[1].of(TrackKey(10)).len();
    assert!(world.run_until(50, |world| world.clients[1].of(TrackKey(10)).len() > last));
    world.run(2);
    world.move_all(&[0, 1], 1);
    assert!(
        world.run_until(40, |world| world.clients.iter().all(|client| client.node == 1)),
        "both clients are redirected at once"
    );

    world.run(3_000);
    world.assert_empty(0);
    assert!(world.clients[1].received.len() > before + 400);
    assert_whole(&in_order(&world.clients[1].of(TrackKey(10))));
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
    assert_eq!(world.clients[1].received.last().map(|packet| packet.track.0 == 11 || packet.track.0 == 10), Some(true));
    assert!(!world.has(|event| matches!(event, MediaEvent::PeerEnded { .. } | MediaEvent::ChannelOpen { .. })));

    world.send_data(1, &[1], Channel::Reliable, b"after the move");
    let now = world.now;
    testing::write_channel(&mut world.clients[1].dtls, now, 1, b"answer");
    world.run(500);
    assert!(testing::messages(&world.clients[1].dtls).contains(&(1, b"after the move".to_vec())));
    assert!(world.has(|event| matches!(event, MediaEvent::Data { payload, .. } if payload == "answer")));
}

#[test]
fn packets_for_a_migrated_subscriber_wait_for_its_answer() {
    let mut world = meeting(59);
    // The publisher is near and the subscriber is far away: its answer takes as long as five audio packets.
    world.pipes[0].0.latency = Duration::from_millis(1);
    world.pipes[0].1.latency = Duration::from_millis(1);
    world.pipes[1].0.latency = Duration::from_millis(50);
    world.pipes[1].1.latency = Duration::from_millis(50);
    world.run(1_000);
    world.events.clear();

    let begin = world.now - world.start;
    world.move_all(&[0, 1], 1);
    world.run(2_000);

    let audio = world.clients[1].of(TrackKey(10));
    let late = audio.iter().filter(|packet| packet.at > begin).count();
    assert!(late >= 98, "{late}");

    // At most the packet that was in flight to the old address.
    let packets = in_order(&audio);
    let holes: u64 = packets.windows(2).map(|pair| pair[1].sequence - pair[0].sequence - 1).sum();
    assert!(holes <= 1, "{holes} audio packets lost");
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
}

#[test]
fn transport_wide_numbers_and_estimate_migrate() {
    let mut world = meeting(52);
    let before = world.inspect(0).peer_details[1].bandwidth_bps;
    assert!(before > 1_000_000);

    world.move_all(&[0, 1], 1);
    world.run(300);
    let after = world.inspect(1);
    let after = after.peer_details.iter().find(|peer| peer.peer == world.clients[1].peer).unwrap();
    assert!(after.bandwidth_bps * 10 >= before * 8, "{} fell to {}", before, after.bandwidth_bps);

    // A second migration before the first one has found its path must not lose them either.
    world.move_all(&[0, 1], 0);
    world.move_all(&[0, 1], 1);
    world.run(500);

    let again = world.inspect(1);
    let again = again.peer_details.iter().find(|peer| peer.peer == world.clients[1].peer).unwrap();
    assert!(again.bandwidth_bps * 10 >= before * 7, "{} fell to {}", before, again.bandwidth_bps);
}

/// Migrates both clients to another node, which uses other track keys.
fn move_abroad(world: &mut World) {
    let tracks = BTreeMap::from([(TrackKey(10), TrackKey(510)), (TrackKey(11), TrackKey(511))]);
    let states = [world.export(0).unwrap(), world.export(1).unwrap()];
    world.former_node = Some(0);

    let (queue, _) = mpsc::channel(1);
    for (client, state) in states.into_iter().enumerate() {
        let peer = world.clients[client].peer;
        let room = world.clients[client].room;
        let (reply, mut answer) = tokio::sync::oneshot::channel();
        let (out, _) = mpsc::channel(1);
        let relay = Some(DatagramRelay { connection: ConnectionId::relayed(peer), out });
        let context =
            Some(Box::new(ImportContext { tracks: tracks.clone(), relay, generation: 0, age: Duration::ZERO }));

        world.home[client] = Some(1);
        world.command(1, MediaCommand::ImportPeer { peer, room, state, context, reply });
        answer.try_recv().unwrap().unwrap();
        world.command(0, MediaCommand::RelayPeer { peer, to: RelayTarget::Node(queue.clone()) });
    }
}

/// Advances time while the old node relays datagrams. Returns the number of relayed datagrams.
fn run_with(world: &mut World, millis: u64) -> usize {
    let mut handed = 0;
    for _ in 0..millis {
        world.run(1);
        while let Some(relayed) = world.nodes[0].core.poll_relayed() {
            let connection = ConnectionId::relayed(relayed.peer);
            let remote = relayed.path.remote();
            let datagrams = vec![relayed.datagram.freeze()];
            world.command(1, MediaCommand::ReceiveRelayed { connection, remote, datagrams });
            handed += 1;
        }
    }

    handed
}

#[test]
fn migration_to_another_node_loses_nothing_while_the_old_one_relays() {
    let mut world = meeting(61);
    for (up, down) in &mut world.pipes {
        up.latency = Duration::from_millis(40);
        down.latency = Duration::from_millis(40);
    }

    world.run(1_000);
    world.events.clear();
    let begin = world.clients[1].received.len();
    move_abroad(&mut world);

    let handed = run_with(&mut world, 1_000);
    assert!(handed > 10 && world.relayed > 10, "{handed} {}", world.relayed);
    assert!(world.clients.iter().all(|client| client.node == 1), "both clients are redirected");

    let before = world.relayed;
    assert_eq!(run_with(&mut world, 1_000), 0);
    assert_eq!(world.relayed, before, "a redirected client needs no relay");

    let paths = world.events.iter().filter(|event| matches!(event, MediaEvent::PathChanged { .. })).count();
    assert_eq!(paths, 2, "the new paths are reported, the relays are not");
    for client in 0..2 {
        let connection = ConnectionId::relayed(world.clients[client].peer);
        world.command(1, MediaCommand::EndRelay { connection });
    }

    world.run(1_000);
    let received = world.clients[1].received.len() - begin;
    assert!(received > 300, "{received}");
    assert_whole(&in_order(&world.clients[1].of(TrackKey(10))));
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
    assert!(!world.has(|event| matches!(event, MediaEvent::PeerEnded { .. })));

    let names: Vec<u64> = world.inspect(1).peer_details[0].layers.iter().map(|layer| layer.track.0).collect();
    assert!(names.contains(&510) && names.contains(&511), "{names:?}");

    // A later subscriber is served as by any publisher.
    world.former_node = None;
    let late = world.join(1, 1, true);
    world.run(2_000);
    world.subscribe(late, 511, Kind::Video);
    world.run(2_000);
    assert!(world.clients[late].of(TrackKey(511)).len() > 50);
    assert_decodable(&in_order(&world.clients[late].of(TrackKey(511))));
}

#[test]
fn migrating_publisher_gets_feedback_about_every_packet() {
    // Feedback is sent every 50 ms, so some packets have always just arrived.
    for after in [0, 13, 26, 39] {
        let mut world = meeting(63);
        world.run(1_000 + after);
        move_abroad(&mut world);
        run_with(&mut world, 1_000);
        assert!(world.clients[0].received_rtcp.feedback > 20);
        assert_eq!(world.clients[0].missing.len(), 0, "moved {after} ms later");
    }
}

#[test]
fn relay_follows_clients_to_new_ports() {
    for restarts_ice in [true, false] {
        let mut world = meeting(64);
        for client in 0..2 {
            if restarts_ice {
                world.restart_ice(client, 1);
            } else {
                world.command(0, MediaCommand::FixAddress { peer: world.clients[client].peer });
            }
            world.rebind(client, 32_000 + client as u16);
        }

        move_abroad(&mut world);
        run_with(&mut world, 6_000);
        let before = world.clients[1].received.len();
        run_with(&mut world, 1_000);
        assert!(world.clients[1].received.len() - before > 50, "with an ICE restart: {restarts_ice}");
    }
}

/// Whether the former node answers the client's check from this address.
fn standby_answers(world: &mut World, client: usize, remote: SocketAddr) -> bool {
    let client = &world.clients[client];
    let name = format!("{}:{}", client.remote.ufrag, client.local.ufrag);
    let mut check = testing::check([7; 12], &name, &client.remote.pwd, true);

    let node = &mut world.nodes[0];
    node.core.handle_datagram(world.now, Path::Udp { socket: 0, remote }, &mut check, &mut node.arena);
    !node.arena.take_captured().is_empty()
}

#[test]
fn client_that_sends_on_a_path_of_the_standby_loses_nothing_and_is_turned_away() {
    let mut world = meeting(65);
    move_abroad(&mut world);
    run_with(&mut world, 1_000);
    let _stored = world.nodes[0].core.config.standby_paths.answer_for(world.clients[0].remote.clone(), world.now);

    world.rebind(0, 32_000);
    let address = world.clients[0].address;
    assert!(standby_answers(&mut world, 0, address));
    world.clients[0].node = 0;
    world.clients[0].silent = true;

    let before = world.clients[1].of(TrackKey(10)).len();
    run_with(&mut world, 1_000);
    assert!(world.clients[1].of(TrackKey(10)).len() - before >= 45, "the sound of a second arrives");
    assert_whole(&in_order(&world.clients[1].of(TrackKey(10))));
    assert!(!standby_answers(&mut world, 0, address));
}

#[test]
fn standby_turns_a_client_away_that_sends_only_messages() {
    let mut world = meeting(66);
    move_abroad(&mut world);
    run_with(&mut world, 5_000);
    let _stored = world.nodes[0].core.config.standby_paths.answer_for(world.clients[0].remote.clone(), world.now);
    let address = world.clients[0].address;
    assert!(standby_answers(&mut world, 0, address));

    let dtls_record = [23, 254, 253, 0, 1, 0, 0, 0, 0, 0, 9, 0, 1, 0];
    world.inject(0, address, dtls_record.to_vec());
    assert!(!standby_answers(&mut world, 0, address));
}

#[test]
fn ice_tcp_client_continues_through_its_former_node() {
    let mut world = World::with(63, 2, |_| {});
    world.tcp = Some(0);
    let mut world = meet(world);
    let begin = world.clients[1].received.len();
    move_abroad(&mut world);
    assert!(run_with(&mut world, 3_000) > 100);
    assert!(world.clients.iter().all(|client| client.node == 0), "the clients have no other address");
    assert!(world.clients[1].received.len() - begin > 200);
    assert_whole(&in_order(&world.clients[1].of(TrackKey(10))));
    assert_decodable(&in_order(&world.clients[1].of(TrackKey(11))));
}

#[test]
fn imported_state_with_unknown_tracks_is_refused() {
    let mut world = meeting(62);
    let state = world.export(0).unwrap();
    let peer = world.clients[0].peer;
    let room = world.clients[0].room;
    let (reply, mut answer) = tokio::sync::oneshot::channel();
    let context =
        Some(Box::new(ImportContext { tracks: BTreeMap::new(), relay: None, generation: 0, age: Duration::ZERO }));
    world.command(1, MediaCommand::ImportPeer { peer, room, state, context, reply });
    assert!(answer.try_recv().unwrap().unwrap_err().contains("which this node does not have"));
    world.assert_empty(1);
}

#[test]
fn muted_track_flows_when_unmuted_after_migration() {
    let mut world = meeting(53);
    world.mute(0, 10, true);
    world.run(300);
    world.move_all(&[1, 0], 1);
    world.run(300);

    let before = world.clients[1].of(TrackKey(10)).len();
    world.mute(0, 10, false);
    world.run(1_000);
    assert!(world.clients[1].of(TrackKey(10)).len() > before + 40);
    assert_whole(&in_order(&world.clients[1].of(TrackKey(10))));
}

#[test]
fn track_unmuted_during_migration_reaches_its_subscriber() {
    let mut world = meeting(54);
    world.mute(0, 10, true);
    world.run(300);
    let state = world.export(1).unwrap();
    world.mute(0, 10, false);
    world.import(1, 0, state);
    let before = world.clients[1].of(TrackKey(10)).len();
    world.run(1_000);
    assert!(world.clients[1].of(TrackKey(10)).len() > before + 40);
}

#[test]
fn used_ssrc_never_gets_a_new_numbering() {
    let mut world = meeting(55);
    world.run(1_000);
    let sections = world.clients[1].senders.clone();
    let try_again = |world: &mut World| {
        world.clients[1].senders = sections.clone();
        world.send_senders(1);
        world.run(400);
    };

    // Removed and added again.
    world.clients[1].senders.clear();
    world.send_senders(1);
    world.run(200);
    try_again(&mut world);

    // The same with a migration in between: removed before it, added after it.
    world.move_all(&[0, 1], 1);
    world.run(400);
    try_again(&mut world);
    world.clients[1].senders.clear();
    world.send_senders(1);
    world.move_all(&[0, 1], 0);
    world.run(400);
    try_again(&mut world);

    // A new SSRC with a used one for retransmissions, and a used SSRC with a new one.
    let mut media = sections.clone();
    let mut repair = sections.clone();
    for section in &mut media {
        section.ssrc = world.fresh_ssrc();
    }
    for section in &mut repair {
        section.rtx_ssrc = world.fresh_ssrc();
    }

    for table in [media, repair] {
        world.clients[1].senders = table;
        world.pipes[1].1.loss = 0.1;
        world.send_senders(1);
        world.run(2_000);
    }

    let (rtp, rtcp, records) = world.clients[1].observer.counts();
    assert!(rtp > 200 && rtcp >= 3 && records > 3, "{rtp} {rtcp} {records}");
}

#[test]
fn subscription_cannot_switch_to_a_used_rtx_ssrc() {
    let mut world = meeting(56);
    world.pipes[1].1.loss = 0.1;
    for _ in 0..5 {
        let rtx_ssrc = world.fresh_ssrc();
        world.clients[1].senders[1].rtx_ssrc = rtx_ssrc;
        world.send_senders(1);
        world.run(700);
    }
    assert!(world.clients[1].observer.counts().0 > 200);
}

#[test]
fn no_nonce_is_reused_with_random_sections_and_migrations() {
    for seed in 0..16 {
        let mut world = meeting(600 + seed);
        let mut node = 0;
        let mut used = world.clients[1].senders.clone();

        for (up, down) in &mut world.pipes {
            up.loss = 0.05;
            down.loss = 0.08;
            up.jitter = Duration::from_millis(12);
            down.jitter = Duration::from_millis(12);
            up.duplicate = 0.02;
            down.duplicate = 0.02;
        }

        for _ in 0..30 {
            match world.random.random_range(0..10) {
                0 | 1 => {
                    let layer = world.random.random_range(0..3);
                    let enabled = world.random.random_bool(0.8);
                    world.prefer(1, 11, layer, enabled);
                }
                2 => {
                    let track = world.random.random_range(10..12);
                    let muted = world.random.random_bool(0.4);
                    world.mute(0, track, muted);
                }
                3 => {
                    // Any mixture of new sections and earlier ones, also with other tracks.
                    let mut table = used.clone();
                    table.retain(|_| world.random.random_bool(0.4));
                    table.dedup_by_key(|section| section.ssrc);
                    for (place, section) in table.iter_mut().enumerate() {
                        section.mid = format!("s{place}");
                    }
                    world.clients[1].senders = table;
                    world.send_senders(1);
                }
                4 | 5 => {
                    let (track, kind) =
                        if world.random.random_bool(0.5) { (10, Kind::Audio) } else { (11, Kind::Video) };
                    world.subscribe(1, track, kind);
                    used.extend(world.clients[1].senders.last().cloned());
                }
                6 => {
                    let ssrc = world.fresh_ssrc();
                    if let Some(stream) = world.clients[0].streams.iter_mut().last() {
                        stream.change_ssrc(ssrc);
                    }
                }
                7 | 8 => {
                    if world.clients.iter().all(|client| client.node == node) {
                        node = 1 - node;
                        let order = if world.random.random_bool(0.5) { [0, 1] } else { [1, 0] };
                        world.move_all(&order, node);
                    }
                }
                _ => {
                    // Most of these packets are lost or repeated.
                    let Some(ssrc) = world.clients[1].senders.last().map(|section| section.ssrc) else { continue };
                    let mut nack = Vec::new();
                    let names: Vec<u16> = (0..200).map(|_| world.random.random()).collect();
                    crate::packet::rtcp::nack(&mut nack, 1, ssrc, &names);
                    world.clients[1].send_rtcp(nack);
                }
            }

            let pause = world.random.random_range(20..300);
            world.run(pause);
        }

        let (rtp, _, _) = world.clients[1].observer.counts();
        let (_, rtcp, _) = world.clients[0].observer.counts();
        assert!(rtp > 100 && rtcp > 40, "seed {seed}: {rtp} {rtcp}");
    }
}

#[test]
fn migration_during_an_ice_restart_keeps_both_generations() {
    let mut world = meeting(60);
    let peer = world.clients[1].peer;
    let local = crate::codec::IceCredentials { ufrag: "unheard".to_owned(), pwd: "x".repeat(24) };
    world.command(0, crate::command::MediaCommand::RestartIce { peer, local, generation: 0 });
    world.move_all(&[0, 1], 1);
    world.run(1_000);

    // The client has not received the new credentials yet, and NAT changes its address.
    world.rebind(1, 32_000);
    world.run(6_000);
    let last = world.clients[1].received.last().unwrap().at;
    assert!(world.now - world.start - last < Duration::from_millis(200));
}

#[test]
fn export_of_a_connecting_peer_ends_it() {
    let mut world = World::with(57, 2, |_| {});
    world.join(0, 1, false);
    let (reply, mut answer) = tokio::sync::oneshot::channel();
    let peer = world.clients[0].peer;
    world.command(0, crate::command::MediaCommand::ExportPeer { peer, reply });
    assert_eq!(answer.try_recv().unwrap(), None);

    // Its room migrates without it, so the client must reconnect.
    world.run(100);
    assert!(world.clients[0].srtp.is_none());
    world.assert_empty(0);
}

#[test]
fn invalid_peer_states_are_refused_and_leave_no_state() {
    let mut world = meeting(58);
    let state = world.export(1).unwrap();
    let peer = world.clients[1].peer;
    let try_import = |world: &mut World, state: Vec<u8>| {
        let (reply, mut answer) = tokio::sync::oneshot::channel();
        let room = world.clients[1].room;
        world.command(1, crate::command::MediaCommand::ImportPeer { peer, room, state, context: None, reply });
        answer.try_recv().unwrap()
    };

    for cut in (0..state.len()).step_by(state.len() / 50 + 1) {
        assert!(try_import(&mut world, state[..cut].to_vec()).is_err());
    }
    assert!(try_import(&mut world, vec![0; 5 << 20]).unwrap_err().contains("limit"));

    world.assert_empty(1);
    world.import(1, 1, state.clone());
    assert!(try_import(&mut world, state).unwrap_err().contains("exists already"));
}
