//! Two callers go on hearing each other, as the same participants, through faults of their nodes.

use crate::phone::Phone;
use crate::site::{PATIENCE, Site, name, story, until};
use serde_json::{Value, json};
use starling_chaos::fault::{Fault, Partition};
use starling_chaos::testbed::http_client::request;
use starling_chaos::testbed::{OUTSIDE, Signal, address};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::sleep;

const NUMBER: &str = "+4930123456";
const SIP_PORT: u16 = 5060;

struct Callers {
    phones: [Phone; 2],
    sids: Vec<Value>,
}

impl Callers {
    /// Starts the cluster, and calls the room `desk` through the nodes 0 and 1.
    async fn call(site: &mut Site, host: usize) -> Self {
        for (number, node) in site.nodes.iter_mut().enumerate() {
            node.settings.push(format!("telephone.port={SIP_PORT}"));
            node.settings.push(format!("telephone.bind_address={}", address(number)));
        }
        site.start_cluster().await;
        site.create_room_at(host, "desk").await;

        let trunk = json!({ "trunk": { "numbers": [NUMBER], "allowed_addresses": [OUTSIDE] } });
        let rule = json!({ "dispatch_rule": { "rule": { "dispatch_rule_direct": { "room_name": "desk" } } } });
        for (method, body) in [("CreateSIPInboundTrunk", trunk), ("CreateSIPDispatchRule", rule)] {
            let path = format!("/twirp/livekit.SIP/{method}");
            request(&site.nodes[0].http(), &path, Some(&body), PATIENCE).await.unwrap();
        }

        let dial = |node, half_period| Phone::call(SocketAddr::from((address(node), SIP_PORT)), NUMBER, half_period);
        let mut callers = Self { phones: [dial(0, 4).await, dial(1, 5).await], sids: Vec::new() };
        callers.hear_each_other().await;
        callers.sids = sids(site).await;
        assert_eq!(callers.sids.len(), 2);

        // Until other nodes have the calls.
        sleep(Duration::from_secs(2)).await;
        callers
    }

    async fn hear_each_other(&self) {
        let [first, second] = &self.phones;
        self.phones.iter().for_each(Phone::listen);
        until("the callers hear each other", async || first.hears(second) && second.hears(first)).await;
    }

    /// Talks, and hangs up.
    async fn finish(self, site: &Site) {
        self.hear_each_other().await;
        assert_eq!(sids(site).await, self.sids);

        self.phones.iter().for_each(Phone::hang_up);
        let hung_up_ms = site.clock.now_ms();
        until("the callers have left", async || sids(site).await.is_empty()).await;
        assert!(site.clock.now_ms() - hung_up_ms < 3_000);
    }
}

/// The sids of the room's participants, as node 2 lists them.
async fn sids(site: &Site) -> Vec<Value> {
    let listed = site.try_call(2, "ListParticipants", json!({ "room": "desk" })).await.unwrap();
    let mut sids: Vec<Value> =
        listed["participants"].as_array().into_iter().flatten().map(|it| it["sid"].clone()).collect();
    sids.sort_by_key(Value::to_string);
    sids
}

#[test]
fn calls_outlast_the_death_of_a_node_that_has_one_of_them_and_the_room() {
    story(3, async |site| {
        let callers = Callers::call(site, 0).await;
        site.signal(0, Signal::Kill);
        callers.finish(site).await;
    });
}

#[test]
fn calls_outlast_a_drain_and_then_the_death_of_the_other_node() {
    story(4, async |site| {
        let callers = Callers::call(site, 1).await;
        site.terminate(0).await;
        callers.hear_each_other().await;

        sleep(Duration::from_secs(2)).await;
        site.signal(1, Signal::Kill);
        callers.finish(site).await;
    });
}

#[test]
fn calls_stay_with_their_room_while_a_node_is_cut_off_and_after_its_return() {
    story(3, async |site| {
        let callers = Callers::call(site, 2).await;
        Fault::from(Partition::Isolated(0)).inject(0, site).await.unwrap();
        site.await_state(0, 2, "dead").await;
        callers.hear_each_other().await;

        site.revert_network_fault(0).unwrap();
        site.agree().await;
        assert_eq!(site.room(0, "desk").await["host"], name(2));
        callers.finish(site).await;
    });
}
