//! Tests of the codec, of the checks before chitchat, and of chitchat itself over channels with a paused clock.

use super::*;
use crate::limits::{LOAD_INTERVAL, METADATA_NODES_MAX, METADATA_VALUE_BYTES_MAX};
use crate::member::{BootId, Capacity, Fault, Health, Load, MediaAddresses, RecordingLoad, Role};
use chitchat::{ChitchatMessage, Deserializable};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

fn id(node: &str, boot: u64) -> MemberId {
    let node_id = serde_json::from_value(serde_json::json!(node)).expect("a plain name is a node id");
    MemberId { node_id, boot_id: BootId::after(None, boot) }
}

fn metadata(member: &MemberId) -> NodeMetadata {
    NodeMetadata {
        member: member.clone(),
        region: "eu, west=1".to_owned(),
        zone: "eu-west-1a".to_owned(),
        version: "0.1.0".to_owned(),
        roles: BTreeSet::from([Role::Room, Role::Transcode]),
        capacity: Capacity { cpu_millicores: 4_000, egress_mbps: 1_000 },
        load: Load {
            cpu_millicores: 350,
            egress_mbps: 20,
            egress_kbps: 18_432,
            rooms: 3,
            participants: 17,
            control_lag_ms: 0,
            media_lag_ms: 64,
            recordings: RecordingLoad {
                capturing: 5,
                waiting: 2,
                composing: 1,
                slots: 1,
                ffmpeg_millicores: 900,
                capture_slots: 8,
                unstarted: 4,
                stream_millicores: 900,
                waiting_stream_millicores: 400,
                cores: 4,
                work_minutes: 75,
                assisting: 3,
            },
            noticing_participants: 6,
            refused_rooms: 7,
            shedding: 3,
            calls: 2,
        },
        http: "http://10.0.0.1:7880".to_owned(),
        media: MediaAddresses::ranges(
            ["10.0.0.1:7882", "[2001:db8::1]:7882", "10.0.0.1:7883"]
                .map(|address| address.parse().expect("address"))
                .into(),
        ),
        has_telephone: true,
        health: Health { fault: Some(Fault::PacketLoss), is_out_of_service: true },
        problems: [crate::member::Problem::DiskFull, crate::member::Problem::NoFfmpeg].into(),
        paused_since_ms: Some(1_800_000_000_000),
        ready: true,
        draining: false,
    }
}

fn read(member: &MemberId, pairs: &[(&str, &str)]) -> (Option<NodeMetadata>, u64) {
    let mut unreadable = 0;
    let metadata = decode(member, pairs.iter().copied(), &mut unreadable);
    (metadata, unreadable)
}

#[test]
fn decoded_metadata_equals_the_encoded() {
    let published = metadata(&id("b", 2));
    let pairs = encode(&published).expect("small metadata");
    let pairs: Vec<(&str, &str)> = pairs.iter().map(|(key, value)| (*key, value.as_str())).collect();
    assert_eq!(read(&published.member, &pairs), (Some(published.clone()), 0));
    let bytes: usize = pairs.iter().map(|(key, value)| key.len() + value.len()).sum();
    assert!(bytes < 310, "facts are small, these have {bytes} bytes");
}

#[test]
fn metadata_has_the_keys_that_released_nodes_read() {
    let pairs = encode(&metadata(&id("b", 2))).expect("small metadata");
    let text: Vec<String> = pairs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    assert_eq!(
        text.join(" "),
        "http=http://10.0.0.1:7880 media=10.0.0.1@7882-7883,2001:db8::1@7882-7882 roles=room,transcode region=eu, west=1 zone=eu-west-1a ver=0.1.0 cap=4000,1000 load=350,20,3,17,0,64,5,2,1,1,18432,900,8,4,6,7,900,400,3,2,4,75,3 health=packet_loss,1 prob=disk_full,no_ffmpeg pause=1800000000000 drain=0 sub=1 beat=1 cat=1 int=1 vote=1 tel=1 ready=1"
    );
}

#[test]
fn metadata_is_incomplete_without_its_last_key() {
    let pairs = encode(&metadata(&id("b", 2))).expect("small metadata");
    let (_, all_but_last) = pairs.split_last().expect("some");
    let pairs: Vec<(&str, &str)> = all_but_last.iter().map(|(key, value)| (*key, value.as_str())).collect();
    assert_eq!(read(&id("b", 2), &pairs).0, None);
}

#[test]
fn an_unreadable_value_becomes_the_default_and_is_counted() {
    let long = "x".repeat(METADATA_VALUE_BYTES_MAX + 1);
    let pairs = [("cap", "4000"), ("load", "1,2,x,4"), ("drain", "yes"), ("region", long.as_str()), ("ready", "1")];
    let (metadata, unreadable) = read(&id("b", 2), &pairs);
    let metadata = metadata.expect("the others are readable");
    assert_eq!(unreadable, 4);
    assert_eq!((metadata.capacity, metadata.load, metadata.draining), (Capacity::default(), Load::default(), false));
    assert!(metadata.ready && metadata.region.is_empty());
}

#[test]
fn additions_of_later_versions_are_ignored() {
    let pairs = [("roles", "room,brew"), ("cap", "1,2,3"), ("mood", "fine"), ("ready", "1")];
    let (metadata, unreadable) = read(&id("b", 2), &pairs);
    let metadata = metadata.expect("readable");
    assert_eq!((metadata.roles, metadata.capacity.egress_mbps, unreadable), (BTreeSet::from([Role::Room]), 2, 0));
}

#[test]
fn fault_of_a_later_version_is_unknown() {
    let (metadata, unreadable) = read(&id("b", 2), &[("health", "on_fire,1,more"), ("ready", "1")]);
    let health = Health { fault: Some(Fault::Unknown), is_out_of_service: true };
    assert_eq!((metadata.map(|metadata| metadata.health), unreadable), (Some(health), 0));
}

#[test]
fn recovery_ends_only_the_drain_that_the_fault_began() {
    let out = Health { fault: Some(Fault::Unreachable), is_out_of_service: true };
    for is_requested in [false, true] {
        let mut metadata = NodeMetadata::new(id("b", 2));
        metadata.set_health(out);
        metadata.set_draining(is_requested);
        metadata.set_health(out);
        assert_eq!((metadata.draining, metadata.health.is_out_of_service), (true, !is_requested));
        metadata.set_health(Health::default());
        assert_eq!(metadata.draining, is_requested);
    }
}

#[test]
fn short_lags_are_zero() {
    let published_lag = |ms| quantised(Load { media_lag_ms: ms, ..Load::default() }).media_lag_ms;
    assert_eq!([0, 15, 16, 17, 100, u32::MAX].map(published_lag), [0, 0, 16, 32, 128, u32::MAX]);
}

#[test]
fn encoding_a_value_above_the_limit_fails() {
    let mut published = metadata(&id("b", 2));
    published.region = "x".repeat(METADATA_VALUE_BYTES_MAX + 1);
    assert_eq!(encode(&published), Err(MetadataTooLarge { key: "region", bytes: METADATA_VALUE_BYTES_MAX + 1 }));
}

#[test]
fn load_is_published_rounded_and_once_a_second() {
    #[expect(clippy::disallowed_methods, reason = "an Instant has no other source; tests only add to it")]
    let start = Instant::now();
    let load = |cpu_millicores| Load { cpu_millicores, ..Load::default() };
    let mut limiter = LoadLimiter::new(load(0), start);
    limiter.set(load(24));
    assert_eq!(limiter.next_deadline(), None, "less than half a step");

    limiter.set(load(140));
    assert_eq!(limiter.due(start), Some(load(150)));
    limiter.set(load(300));
    assert_eq!(limiter.next_deadline(), Some(start + LOAD_INTERVAL));
    assert_eq!(limiter.due(start + LOAD_INTERVAL / 2), None);

    limiter.set(load(500));
    assert_eq!(limiter.due(start + LOAD_INTERVAL), Some(load(500)), "the newest");
    limiter.set(load(600));
    limiter.set(load(500));
    assert_eq!(limiter.due(start + LOAD_INTERVAL * 2), None, "the load is back at the published value");
}

/// A message in chitchat's format, with an uncompressed delta of `operations`.
fn ack(operations: &[u8]) -> Vec<u8> {
    let mut message = vec![0x53, 0xb0, 0, 2];
    for block in operations.chunks(60_000) {
        message.push(2);
        message.extend((block.len() as u16).to_le_bytes());
        message.extend(block);
    }
    message.push(0);
    message
}

fn text(text: &str) -> Vec<u8> {
    let mut bytes = (text.len() as u16).to_le_bytes().to_vec();
    bytes.extend(text.as_bytes());
    bytes
}

fn node(id: &MemberId) -> Vec<u8> {
    let mut bytes = vec![0];
    bytes.extend(text(id.node_id.as_str()));
    bytes.extend(id.boot_id.number().to_le_bytes());
    bytes.extend([4, 10, 0, 0, 1, 0x0a, 0x1f]);
    bytes.extend([0; 16]);
    bytes
}

fn key(key: &str, value: &str, version: u64) -> Vec<u8> {
    let mut bytes = vec![1];
    bytes.extend(text(key));
    bytes.extend(text(value));
    bytes.extend(version.to_le_bytes());
    bytes.push(0);
    bytes
}

fn max_version(version: u64) -> Vec<u8> {
    let mut bytes = vec![2];
    bytes.extend(version.to_le_bytes());
    bytes
}

#[test]
fn a_valid_message_passes_the_check_and_chitchat() {
    let message = ack(&[node(&id("b", 2)), key("region", "eu", 3), max_version(7)].concat());
    assert_eq!(check(&message, &id("a", 1)), Ok(()));
    let theirs = ChitchatMessage::deserialize(&mut message.as_slice()).expect("chitchat parses the message");
    assert!(format!("{theirs:?}").contains("region"));
}

#[test]
fn messages_with_this_process_own_metadata_are_refused() {
    let forged = ack(&[node(&id("a", 1)), key("drain", "1", u64::MAX)].concat());
    assert_eq!(check(&forged, &id("a", 1)), Err(MessageError::OwnState));
    let earlier_life = ack(&[node(&id("a", 0)), key("drain", "1", 5)].concat());
    assert_eq!(check(&earlier_life, &id("a", 1)), Ok(()));
}

#[test]
fn versions_out_of_order_are_refused() {
    let me = id("a", 1);
    let falls = ack(&[node(&id("b", 2)), key("x", "1", 9), max_version(5)].concat());
    assert_eq!(check(&falls, &me), Err(MessageError::Malformed));
    let repeats = ack(&[node(&id("b", 2)), key("x", "1", 9), key("y", "1", 9)].concat());
    assert_eq!(check(&repeats, &me), Err(MessageError::Malformed));
    assert_eq!(check(&ack(&key("x", "1", 9)), &me), Err(MessageError::Malformed), "of no node");
}

#[test]
fn messages_above_the_limits_are_refused() {
    let me = id("a", 1);
    let long = ack(&[node(&id("b", 2)), key("x", &"v".repeat(METADATA_VALUE_BYTES_MAX + 1), 1)].concat());
    assert_eq!(check(&long, &me), Err(MessageError::TooLarge));

    let nodes: Vec<u8> = (0..=METADATA_NODES_MAX as u64).flat_map(|boot| node(&id("b", boot))).collect();
    assert_eq!(check(&ack(&nodes), &me), Err(MessageError::TooLarge));
    let bomb = zstd::bulk::compress(&vec![0; usize::from(u16::MAX)], 0).expect("zeroes compress");

    let mut blocks = vec![0x53, 0xb0, 0, 2];
    for _ in 0..20 {
        blocks.push(1);
        blocks.extend((bomb.len() as u16).to_le_bytes());
        blocks.extend(&bomb);
    }

    blocks.push(0);
    assert!(blocks.len() < 1_000);
    assert_eq!(check(&blocks, &me), Err(MessageError::TooLarge));
}

proptest! {
    #[test]
    fn random_bytes_do_not_panic_the_check(body in proptest::collection::vec(any::<u8>(), 0..300), kind in 0..5u8) {
        let mut message = vec![0x53, 0xb0, 0, kind];
        message.extend(body);
        let _ = check(&message, &id("a", 1));
    }
}

/// Starts several nodes and connects their chitchats to each other.
async fn nodes(count: u8) -> Vec<(ChitchatMetadata, SocketAddr)> {
    let mut metadata_of = Vec::new();
    let mut ports = BTreeMap::new();
    for number in 1..=count {
        let address = SocketAddr::from(([10, 0, 0, number], 7_946));
        let own = metadata(&id(&format!("n{number}"), 1));
        let config = GossipConfig { cluster_name: "c".to_owned(), address, metadata: own };
        let (metadata, port) = ChitchatMetadata::start(config).await.expect("starts");
        metadata_of.push((metadata, address));
        ports.insert(address, port);
    }

    let (delivered, mut wire) = tokio::sync::mpsc::channel::<(SocketAddr, Datagram)>(1_024);
    let mut inboxes = BTreeMap::new();
    for (from, mut port) in ports {
        let (inbox, mut mail) = tokio::sync::mpsc::channel::<Datagram>(1_024);
        inboxes.insert(from, inbox);
        let delivered = delivered.clone();
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    biased;
                    Some(datagram) = port.next() => {
                        let to = datagram.peer;
                        let payload = datagram.payload;
                        delivered.send((to, Datagram { peer: from, payload })).await.expect("the network task runs");
                    }
                    Some(datagram) = mail.recv() => port.deliver(datagram),
                    else => return,
                }
            }
        });
    }

    tokio::spawn(async move {
        while let Some((to, datagram)) = wire.recv().await {
            if let Some(inbox) = inboxes.get(&to) {
                let _ = inbox.send(datagram).await;
            }
        }
    });

    metadata_of
}

fn set_members(nodes: &[(ChitchatMetadata, SocketAddr)], of: usize, members: impl Iterator<Item = usize>) {
    let others = members.filter(|member| *member != of);
    let others: Vec<_> = others.map(|member| (id(&format!("n{}", member + 1), 1), nodes[member].1)).collect();
    nodes[of].0.set_members(&others);
}

#[tokio::test(start_paused = true)]
async fn pushes_reach_all_members_before_any_exchange() {
    let nodes = nodes(20).await;
    let start = crate::clock::now();
    (0..20).for_each(|of| set_members(&nodes, of, 0..20));
    for (listener, _) in &nodes {
        wait_for_metadata(listener, |others| others.values().flatten().count() == 19).await;
    }

    let mut changed = metadata(&id("n1", 1));
    changed.load.participants = 99;
    nodes[0].0.publish(&changed).expect("small metadata");
    for (listener, _) in &nodes[1..] {
        wait_for_metadata(listener, |others| others.values().flatten().any(|other| *other == changed)).await;
    }
    assert!(crate::clock::now() - start < Duration::from_millis(500));
}

/// Each node meets the next ones before chitchat drops those that are no members any more.
#[tokio::test(start_paused = true)]
async fn ended_nodes_are_not_passed_from_one_new_node_to_the_next() {
    let nodes = nodes(16).await;
    for newest in 2..16 {
        let living = newest - 2..=newest;
        living.clone().for_each(|of| set_members(&nodes, of, living.clone()));
        if let Some(ended) = newest.checked_sub(3) {
            set_members(&nodes, ended, std::iter::empty());
        }
        tokio::time::sleep(Duration::from_secs(5)).await;
    }

    let known: Vec<_> = nodes[15].0.others().borrow().keys().map(|(id, _)| id.node_id.to_string()).collect();
    assert_eq!(known, ["n14", "n15"]);
}

async fn wait_for_metadata(node: &ChitchatMetadata, wanted: impl Fn(&MetadataTable) -> bool) {
    let mut others = node.others();
    let arrived = tokio::time::timeout(Duration::from_secs(5), others.wait_for(|others| wanted(others))).await;
    assert!(arrived.is_ok_and(|result| result.is_ok()), "the metadata did not arrive");
}

#[tokio::test(start_paused = true)]
async fn every_node_receives_the_changes_of_all_others() {
    let nodes = nodes(3).await;
    // The first and the last node are no members for each other, so only exchanges connect them.
    for (number, members) in [&[1][..], &[0, 2], &[1]].into_iter().enumerate() {
        set_members(&nodes, number, members.iter().copied());
    }
    for (listener, _) in &nodes {
        wait_for_metadata(listener, |others| others.values().flatten().count() == 2).await;
    }

    let mut changed = metadata(&id("n3", 1));
    changed.draining = true;
    nodes[2].0.publish(&changed).expect("small metadata");

    for (listener, _) in &nodes[..2] {
        wait_for_metadata(listener, |others| others.get(&(id("n3", 1), nodes[2].1)) == Some(&Some(changed.clone())))
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_messages_are_dropped_and_later_ones_processed() {
    let own = metadata(&id("n1", 1));
    let address = SocketAddr::from(([10, 0, 0, 1], 7_946));
    let config = GossipConfig { cluster_name: "c".to_owned(), address, metadata: own };
    let (gossip, port) = ChitchatMetadata::start(config).await.expect("starts");
    let bomb = zstd::bulk::compress(&vec![0; 1_000_000], 0).expect("zeroes compress");
    let forged = ack(&[node(&id("n1", 1)), key("drain", "1", u64::MAX)].concat());
    let others = [node(&id("n2", 1)), key("ready", "1", 1)].concat();
    let digest = [&[0x53, 0xb0, 0, 1, 1, 0], &node(&id("n2", 1))[1..20], &[1; 24]].concat();
    let honest = [digest, ack(&others)[4..].to_vec()].concat();
    for message in [vec![9; 40], bomb, packed(&forged), packed(&honest)] {
        port.deliver(Datagram { peer: address, payload: message });
    }

    wait_for_metadata(&gossip, |others| others.get(&(id("n2", 1), address)).is_some_and(Option::is_some)).await;
    // If chitchat had accepted the forged metadata, publishing would fail one of its assertions.
    let mut own = metadata(&id("n1", 1));
    own.ready = false;
    gossip.publish(&own).expect("small metadata");
}

fn packed(message: &[u8]) -> Vec<u8> {
    zstd::bulk::compress(message, 1).expect("little to compress")
}

#[tokio::test(start_paused = true)]
async fn received_metadata_excludes_this_node() {
    let nodes = nodes(2).await;
    nodes[0].0.gossip_with(nodes[1].1);
    wait_for_metadata(&nodes[0].0, |others| others.len() == 1 && others.contains_key(&(id("n2", 1), nodes[1].1))).await;
}

#[tokio::test(start_paused = true)]
async fn too_large_metadata_does_not_replace_the_published() {
    let nodes = nodes(2).await;
    nodes[0].0.gossip_with(nodes[1].1);
    let mut own = metadata(&id("n2", 1));
    own.region = "x".repeat(METADATA_VALUE_BYTES_MAX + 1);
    own.draining = true;
    assert!(nodes[1].0.publish(&own).is_err());
    let published = metadata(&id("n2", 1));
    wait_for_metadata(&nodes[0].0, |others| others.get(&(id("n2", 1), nodes[1].1)) == Some(&Some(published.clone())))
        .await;
}
