//! A node that is alive for the cluster while clients cannot use it. The faults are those of the first node.

use crate::site::{Site, story, until};
use serde_json::json;
use starling_chaos::fault::{Fault, Partition, PowerLoss, Throttle};
use std::time::Duration;
use tokio::time::sleep;

const WRONG_ADDRESS: &str = "rtc.node_ip=10.79.0.99";

/// Two people who talk in a room of the first node.
async fn start_call(site: &mut Site) {
    site.start_cluster().await;
    site.create_room_at(0, "call").await;
    site.join("call", &["ada", "bob"]).await;
    // Until the other nodes have probed the first one.
    sleep(Duration::from_secs(3)).await;
}

async fn await_fault(site: &Site, kind: &str, is_out_of_service: bool) {
    until(&format!("the first node has the fault {kind}"), async || {
        let fault = &site.member(1, 0).await["fault"];
        fault["kind"] == kind && fault["out_of_service"] == is_out_of_service
    })
    .await;
}

async fn gives_up_its_room(site: &Site, kind: &str) {
    await_fault(site, kind, true).await;
    until("the room has moved", async || site.host(1, "call").await.is_some_and(|host| host != 0)).await;
    site.hear_each_other().await;
    site.assert_sessions_kept();
}

async fn assert_gets_no_rooms(site: &Site) {
    for number in 0..10 {
        let room = format!("new-{number}");
        site.create_room(1, &room).await;
        assert_ne!(site.host(1, &room).await, Some(0));
    }
}

async fn assert_no_fault_was_found(site: &Site) {
    let journal = site.admin(0, "events").await.to_string();
    assert!(journal.contains("\"placed\"") && !journal.contains("fault"), "{journal}");
    assert_eq!(site.member(0, 0).await["fault"], json!(null));
}

fn public_link_is_cut(nodes: usize) {
    story(nodes, async |site| {
        start_call(site).await;
        let cut = Fault::from(Partition::Public(0));
        cut.inject(0, site).await.unwrap();
        gives_up_its_room(site, "unreachable").await;
        assert_gets_no_rooms(site).await;

        cut.revert(0, site).await.unwrap();
        site.agree().await;
    });
}

#[test]
fn one_of_three_without_its_public_link_gives_up_its_rooms() {
    public_link_is_cut(3);
}

#[test]
fn one_of_two_without_its_public_link_gives_up_its_rooms() {
    public_link_is_cut(2);
}

fn clock_jumps(nodes: usize, seconds: i32) {
    story(nodes, async |site| {
        start_call(site).await;
        site.nodes[0].service.set_clock(seconds).unwrap();
        gives_up_its_room(site, "wrong_clock").await;
        assert!(site.readiness(0).await.unwrap_err().starts_with("status 503"));

        site.nodes[0].service.set_clock(0).unwrap();
        site.agree().await;
        site.readiness(0).await.unwrap();
    });
}

#[test]
fn one_of_three_whose_clock_jumps_back_gives_up_its_rooms() {
    clock_jumps(3, -7_200);
}

#[test]
fn one_of_two_whose_clock_jumps_ahead_gives_up_its_rooms() {
    clock_jumps(2, 7_200);
}

/// Starts the first node last, with these settings.
async fn start_with(site: &mut Site, settings: &[&str]) {
    site.nodes[0].settings.extend(settings.iter().map(ToString::to_string));
    site.start_with_seeds(1, &[], true).unwrap();
    for node in (0..site.nodes.len()).rev() {
        site.start_again(node).await;
    }
}

#[test]
fn a_new_node_with_a_wrong_address_gets_no_rooms() {
    for nodes in [2, 3] {
        story(nodes, async |site| {
            start_with(site, &[WRONG_ADDRESS]).await;
            await_fault(site, "wrong_address", true).await;
            assert_gets_no_rooms(site).await;
            site.join("call", &["ada", "bob"]).await;
        });
    }
}

#[test]
fn a_fault_is_only_reported_without_drain_on_fault() {
    story(2, async |site| {
        start_with(site, &[WRONG_ADDRESS, "cluster.drain_on_fault=false"]).await;
        await_fault(site, "wrong_address", false).await;
        sleep(Duration::from_secs(10)).await;

        assert_eq!(site.member(1, 0).await["fault"]["out_of_service"], false);
        site.readiness(0).await.unwrap();
    });
}

#[test]
fn an_isolated_node_is_not_ready_until_it_returns() {
    story(3, async |site| {
        start_call(site).await;
        let cut = Fault::from(Partition::Isolated(0));
        cut.inject(0, site).await.unwrap();
        let refusal = "status 503: node is out of service: it is cut off from the other nodes".to_owned();
        until("the node is not ready", async || site.readiness(0).await == Err(refusal.clone())).await;
        site.hear_each_other().await;

        cut.revert(0, site).await.unwrap();
        until("the node is ready", async || site.readiness(0).await.is_ok()).await;
        site.hear_each_other().await;
        site.assert_sessions_kept();
    });
}

#[test]
fn the_last_node_stays_ready_when_the_others_lose_power() {
    story(3, async |site| {
        start_call(site).await;
        for node in [1, 2] {
            Fault::from(PowerLoss { node }).inject(node, site).await.unwrap();
        }
        for node in [1, 2] {
            site.await_state(0, node, "dead").await;
        }

        site.hear_each_other().await;
        site.readiness(0).await.unwrap();
        site.assert_sessions_kept();
    });
}

#[test]
fn a_node_that_gets_little_cpu_has_no_fault() {
    story(3, async |site| {
        start_call(site).await;
        let throttle = Fault::from(Throttle { node: 0 });
        throttle.inject(0, site).await.unwrap();
        sleep(Duration::from_secs(12)).await;

        assert_no_fault_was_found(site).await;
        throttle.revert(0, site).await.unwrap();
        site.hear_each_other().await;
    });
}
