//! Nodes that join, restart, fall silent or exist twice.

use crate::site::{PATIENCE, Site, story, until};
use serde_json::Value;
use starling_chaos::fault::{Fault, PacketLoss, Partition};
use starling_chaos::testbed::Signal;
use std::time::Duration;
use tokio::time::sleep;

/// The deaths in the journals of all nodes.
async fn deaths(site: &Site) -> Vec<Value> {
    let journal = site.admin(0, "events?kind=member").await;
    journal["events"].as_array().into_iter().flatten().filter(|event| event["action"] == "dead").cloned().collect()
}

async fn boot(site: &Site, node: usize, member: usize) -> Option<u64> {
    let member = site.member(node, member).await;
    if member["state"] == "serving" { member["boot_id"].as_u64() } else { None }
}

#[test]
fn a_minute_with_20_percent_loss_makes_no_member_dead() {
    story(10, async |site| {
        site.start_cluster().await;
        site.stop_health_checks();
        let loss = Fault::from(PacketLoss { percent: 20 });
        loss.inject(0, site).await.unwrap();
        sleep(Duration::from_secs(60)).await;
        loss.revert(0, site).await.unwrap();

        site.agree().await;
        assert_eq!(deaths(site).await, [Value::Null; 0]);
    });
}

#[test]
fn both_sides_of_a_partition_agree_within_2_s_of_its_end() {
    story(5, async |site| {
        site.start_cluster().await;
        let partition = Fault::from(Partition::Split(2));
        partition.inject(0, site).await.unwrap();
        site.await_state(0, 4, "dead").await;
        site.await_state(4, 0, "dead").await;
        sleep(Duration::from_secs(15)).await;

        partition.revert(0, site).await.unwrap();
        site.await_agreement(Duration::from_secs(2)).await.unwrap();
    });
}

#[test]
fn all_nodes_notice_a_killed_one_within_4_s() {
    story(5, async |site| {
        site.start_cluster().await;
        let killed_ms = site.clock.now_ms();
        site.signal(4, Signal::Kill);
        for node in 0..4 {
            site.await_state(node, 4, "dead").await;
        }

        assert!(site.clock.now_ms() - killed_ms < 4_000);
        assert!(!deaths(site).await.is_empty());
    });
}

#[test]
fn a_restarted_node_finds_its_members_without_a_living_seed() {
    story(3, async |site| {
        site.start_cluster().await;
        let first_boot = boot(site, 0, 2).await;
        site.terminate(2).await;
        site.await_state(0, 2, "left").await;

        site.start_with_seeds(2, &["127.0.0.1:9".into()], true).unwrap();
        site.agree().await;
        assert!(boot(site, 0, 2).await > first_boot);

        site.signal(2, Signal::Kill);
        site.start_with_seeds(2, &[], true).unwrap();
        site.agree().await;
    });
}

#[test]
fn a_clock_that_is_90_s_off_is_refused_and_10_s_are_not() {
    story(2, async |site| {
        site.start_with_seeds(0, &[], true).unwrap();
        site.await_ready(0, PATIENCE).await.unwrap();
        for seconds in [90, -90] {
            site.nodes[1].service.set_clock(seconds).unwrap();
            site.start(1, true).unwrap();
            assert!(site.exit_status(1).await.contains("clock differs"));
        }

        site.nodes[1].service.set_clock(10).unwrap();
        site.start(1, true).unwrap();
        site.agree().await;
    });
}

fn duplicate_ends(place: Option<usize>) {
    story(3, async |site| {
        site.start_cluster().await;
        site.terminate(2).await;
        let before = boot(site, 0, 1).await;

        site.start_duplicate(1, place).unwrap();
        let status = site.await_duplicates_exit(PATIENCE).await.unwrap().concat();
        for part in ["node id is in use: n2", &site.nodes[1].cluster(), "--data-dir"] {
            assert!(status.contains(part), "{status}");
        }

        assert_eq!([boot(site, 0, 1).await, boot(site, 1, 1).await], [before; 2]);
        assert_eq!(deaths(site).await, [Value::Null; 0]);
        site.join("together", &["ada", "bob"]).await;
    });
}

#[test]
fn a_duplicate_at_a_new_address_ends_with_the_reason() {
    duplicate_ends(None);
}

#[test]
fn a_duplicate_at_the_address_of_a_former_node_ends_too() {
    duplicate_ends(Some(2));
}

#[test]
fn a_paused_node_gets_its_id_back_and_its_duplicate_ends() {
    story(3, async |site| {
        site.start_cluster().await;
        let before = boot(site, 0, 1).await;
        site.signal(1, Signal::Pause);
        site.await_state(0, 1, "dead").await;
        site.await_state(2, 1, "dead").await;
        site.start_duplicate(1, None).unwrap();
        until("the duplicate is a member", async || boot(site, 0, 1).await > before && boot(site, 2, 1).await > before)
            .await;

        site.signal(1, Signal::Continue);
        let status = site.await_duplicates_exit(PATIENCE).await.unwrap().concat();
        assert!(status.contains("node id is in use"), "{status}");
        for node in 0..3 {
            until("the first process is a member again", async || boot(site, node, 1).await == before).await;
        }
    });
}
