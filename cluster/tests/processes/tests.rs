//! Joining, leaving, dying and returning, as the views of several nodes show them.

use crate::child::NodeSetting;
use crate::node::{Folder, Node, count, members_taking_rooms, now, setting};
use serde_json::Value;
use std::time::{Duration, Instant};

/// Starts three nodes, of which the first is the seed of the others.
fn three() -> [Node; 3] {
    let first = Node::start(&setting());
    let joiner = NodeSetting { seeds: vec![first.seed()], ..setting() };
    let mut others = [Node::spawn(&joiner), Node::spawn(&joiner)];
    others.iter_mut().for_each(Node::wait_for_start);

    let [second, third] = others;
    let mut nodes = [first, second, third];
    for node in &mut nodes {
        node.wait_for_view("three nodes", |view| members_taking_rooms(view) == 3);
    }
    nodes
}

fn report(condition: &str, took: Duration) {
    println!("{condition}: {} ms", took.as_millis());
}

/// Waits until the views of all nodes meet the condition, and prints the time since `start`.
fn wait_for_all_views(condition: &str, start: Instant, nodes: &mut [Node], wanted: impl Fn(&Value) -> bool) {
    for node in nodes {
        node.wait_for_view(condition, &wanted);
    }
    report(condition, start.elapsed());
}

#[test]
fn a_fourth_node_joins_through_any_of_three() {
    let mut first = Node::start(&setting());
    let begin = now();
    let joiner = NodeSetting { seeds: vec![first.seed()], ..setting() };
    let mut nodes = vec![Node::spawn(&joiner), Node::spawn(&joiner)];
    nodes.iter_mut().for_each(Node::wait_for_start);
    report("two processes started and joined", begin.elapsed());
    first.wait_for_view("three members", |view| members_taking_rooms(view) == 3);

    wait_for_all_views(
        "three members with metadata and links in every view, since the processes were started",
        begin,
        &mut nodes,
        |view| members_taking_rooms(view) == 3,
    );

    let begin = now();
    let seeds = vec![nodes[1].seed(), "127.0.0.1:1".to_owned()];
    nodes.insert(0, first);
    nodes.push(Node::start(&NodeSetting { seeds, ..setting() }));
    wait_for_all_views("a fourth in every view, since its process was started", begin, &mut nodes, |view| {
        members_taking_rooms(view) == 4
    });
}

#[test]
fn killed_nodes_are_dead_and_leaving_nodes_have_left() {
    let [first, second, mut third] = three();
    let mut rest = [first, second];
    let begin = now();
    third.kill();
    wait_for_all_views("a killed node is dead in every view", begin, &mut rest, |view| count(view, "dead") == 1);

    let begin = now();
    rest[1].command("leave");
    rest[1].wait_for("left");
    report("leaving", begin.elapsed());
    wait_for_all_views("a node that left is shown as such in every view", begin, &mut rest[..1], |view| {
        count(view, "left") == 1
    });
    assert_eq!(count(&rest[0].view, "dead"), 1);
}

/// The links of the last nodes carry plain frames, and their metadata spreads by pushes.
#[test]
fn a_large_cluster_knows_of_a_drain_and_of_a_killed_node() {
    let size = starling_cluster::limits::SMALL_CLUSTER_MAX + 3;
    let mut nodes = vec![Node::start(&setting())];
    let joiner = NodeSetting { seeds: vec![nodes[0].seed()], ..setting() };
    nodes.extend((1..size).map(|_| Node::start(&joiner)));
    wait_for_all_views("all nodes have links", now(), &mut nodes, |view| members_taking_rooms(view) == size);
    nodes[size - 1].command("drain");
    wait_for_all_views("draining in every view", now(), &mut nodes, |view| count(view, "draining") == 1);
    nodes.pop().unwrap().kill();
    wait_for_all_views("a killed node is dead in every view", now(), &mut nodes, |view| count(view, "dead") == 1);
}

#[test]
fn a_frozen_node_is_suspect_until_it_resumes() {
    let [first, second, third] = three();
    let mut rest = [first, second];
    let begin = now();
    third.signal("STOP");
    wait_for_all_views("a frozen node is suspect in every view", begin, &mut rest, |view| count(view, "suspect") == 1);

    let begin = now();
    third.signal("CONT");
    wait_for_all_views("a resumed node is serving in every view", begin, &mut rest, |view| {
        members_taking_rooms(view) == 3
    });

    for node in &rest {
        assert_eq!(count(&node.view, "dead"), 0, "{:#}", node.view);
    }
}

#[test]
fn load_and_draining_appear_in_every_view() {
    let mut nodes = three();
    let begin = now();
    nodes[2].command("rooms 12");

    let busy = |view: &Value| {
        let mut members = view["members"].as_object().into_iter().flat_map(|members| members.values());
        members.any(|member| member["facts"]["load"]["rooms"] == 12)
    };
    wait_for_all_views("load in every view", begin, &mut nodes, busy);

    let begin = now();
    nodes[2].command("drain");
    wait_for_all_views("draining in every view", begin, &mut nodes, |view| count(view, "draining") == 1);
}

#[test]
fn a_node_with_dead_seeds_rejoins_by_saved_members() {
    let folder = Folder::new("saved");
    let mut seed = Node::start(&setting());
    let mut other = Node::start(&NodeSetting { seeds: vec![seed.seed()], ..setting() });
    let own = NodeSetting { data_dir: Some(folder.0.clone()), seeds: vec![seed.seed()], ..setting() };
    let mut node = Node::start(&own);
    node.wait_for_view("three members", |view| members_taking_rooms(view) == 3);

    let deadline = now() + Duration::from_secs(10);
    let saved = || std::fs::read_to_string(folder.0.join("members.json")).unwrap_or_default();
    while !(saved().contains(&seed.seed()) && saved().contains(&other.seed())) {
        assert!(now() < deadline, "the members were not saved: {}", saved());
        std::thread::yield_now();
    }

    seed.kill();
    node.kill();
    other.wait_for_view("both dead", |view| count(view, "dead") == 2);

    let begin = now();
    let mut node = Node::start(&own);
    node.wait_for_view("the other", |view| members_taking_rooms(view) == 2);
    report("restarted with dead seeds, since the process was started", begin.elapsed());
    other.wait_for_view("the restarted node", |view| members_taking_rooms(view) == 2 && count(view, "dead") == 1);
}

#[test]
fn a_restarted_node_is_the_same_member_with_a_new_boot_id() {
    let folder = Folder::new("restart");
    let mut first = Node::start(&setting());
    let own = NodeSetting { data_dir: Some(folder.0.clone()), seeds: vec![first.seed()], ..setting() };
    let mut node = Node::start(&own);
    first.wait_for_view("two members", |view| members_taking_rooms(view) == 2);

    let address = node.address.expect("started");
    let boots = |view: &Value| {
        let mut boots: Vec<u64> = Vec::new();
        let members = view["members"].as_object().into_iter().flat_map(|members| members.values());
        boots.extend(members.filter_map(|member| member["id"]["boot_id"].as_u64()));
        boots
    };

    let before = boots(&first.view);
    node.kill();
    let mut node = Node::start(&NodeSetting { listen: address, ..own });
    let later = |view: &Value| members_taking_rooms(view) == 2 && boots(view).iter().any(|boot| !before.contains(boot));
    first.wait_for_view("the restarted node", later);
    node.wait_for_view("the first", |view| members_taking_rooms(view) == 2);
    assert_eq!(count(&first.view, "dead"), 0, "one node is one member: {:#}", first.view);
}

#[test]
fn a_refused_node_reports_the_reason() {
    let first = Node::start(&NodeSetting { node_id: Some("first".to_owned()), ..setting() });
    let seeds = vec![first.seed(), "127.0.0.1:1".to_owned()];
    let outsider = NodeSetting { seeds, join_wait_ms: 3_000, ..setting() };

    let cases = [
        (NodeSetting { key: 8, ..outsider.clone() }, "another cluster key"),
        (NodeSetting { cluster: "others".to_owned(), ..outsider.clone() }, "belongs to cluster \"stories\""),
        (NodeSetting { node_id: Some("first".to_owned()), ..outsider }, "node id is in use"),
    ];

    let mut nodes: Vec<(Node, &str)> = cases.iter().map(|(setting, text)| (Node::spawn(setting), *text)).collect();
    for (node, expected) in &mut nodes {
        let refusal = node.refusal();
        println!("{refusal}");
        assert!(refusal.contains(*expected), "{refusal}");
        assert!(refusal.contains(&first.seed()), "the refusal names the node: {refusal}");
    }
}

#[test]
fn a_node_without_seeds_serves_alone_and_joins_later() {
    let seed = setting().listen;
    let free = std::net::UdpSocket::bind(seed).expect("some port").local_addr().expect("bound");
    let mut first = Node::start(&NodeSetting { seeds: vec![free.to_string()], join_wait_ms: 300, ..setting() });
    first.wait_for_view("itself, taking rooms", |view| members_taking_rooms(view) == 1);
    let begin = now();
    let mut late = Node::start(&NodeSetting { listen: free, ..setting() });
    first.wait_for_view("the late seed", |view| members_taking_rooms(view) == 2);
    late.wait_for_view("the first node", |view| members_taking_rooms(view) == 2);
    report("a seed that comes late, since its process was started", begin.elapsed());
}

#[test]
fn unencrypted_datagrams_are_counted_and_not_answered() {
    let mut node = Node::start(&setting());
    let sender = std::net::UdpSocket::bind(setting().listen).expect("some port");
    sender.connect(node.address.expect("started")).expect("an address");

    // An empty datagram, one that is too short, an unencrypted chitchat message, and one of the size that UDP allows.
    let plain = [&[0x53, 0xb0, 0, 0, 0, 0, 7, 0][..], b"stories"].concat();
    let datagrams = [Vec::new(), vec![1; 8], plain, vec![1; 60_000]];
    for datagram in &datagrams {
        sender.send(datagram).expect("loopback takes it");
    }

    let dropped = |counters: &Value| {
        let counters = counters.as_object().into_iter().flatten();
        let drops = counters.filter(|(name, _)| name.starts_with("starling_cluster_datagrams_dropped_total"));
        drops.filter_map(|(_, count)| count.as_u64()).sum::<u64>()
    };

    let deadline = now() + Duration::from_secs(10);
    loop {
        node.command("count");
        let counters = node.wait_for("counters");
        if dropped(&counters) >= datagrams.len() as u64 {
            break;
        }
        assert!(now() < deadline, "the datagrams were not counted: {counters:#}");
    }

    sender.set_nonblocking(true).expect("a socket");
    let answer = sender.recv(&mut [0; 16]).expect_err("no answer");
    assert_eq!(answer.kind(), std::io::ErrorKind::WouldBlock);
}

/// `cargo test -p starling-cluster --test processes -- --ignored --nocapture gossip`
#[test]
#[ignore = "measures, takes a minute"]
fn gossip_bytes_per_second_of_idle_nodes() {
    for size in [3, 10] {
        let first = Node::start(&setting());
        let joiner = NodeSetting { seeds: vec![first.seed()], ..setting() };
        let mut nodes = vec![first];
        nodes.extend((1..size).map(|_| Node::spawn(&joiner)));
        nodes[1..].iter_mut().for_each(Node::wait_for_start);

        for node in &mut nodes {
            node.wait_for_view("all", |view| members_taking_rooms(view) == size);
        }

        let quiet = Duration::from_secs(5);
        let measured = Duration::from_secs(20);
        pause(quiet);

        let before = counts(&mut nodes);
        pause(measured);
        let after = counts(&mut nodes);
        for kind in ["foca", "chitchat"] {
            for (what, unit) in [("bytes", "B/s"), ("datagrams", "datagrams/s")] {
                let name = format!("starling_cluster_gossip_{what}_total{{out,{kind}}}");
                let sum = |counts: &[Value]| counts.iter().filter_map(|counts| counts[&name].as_u64()).sum::<u64>();
                let rate = (sum(&after) - sum(&before)) as f64 / measured.as_secs_f64() / size as f64;
                println!("{size} idle nodes, {kind}: {rate:.1} {unit} sent per node");
            }
        }
    }
}

fn counts(nodes: &mut [Node]) -> Vec<Value> {
    let counts = nodes.iter_mut().map(|node| {
        node.command("count");
        node.wait_for("counters")
    });
    counts.collect()
}

#[expect(clippy::disallowed_methods, reason = "a rate needs real time")]
fn pause(time: Duration) {
    std::thread::sleep(time);
}
