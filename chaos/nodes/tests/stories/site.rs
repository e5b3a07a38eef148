//! A cluster of simulated nodes, as its operator and its application see it. Nodes have numbers from 0, and names from `n1`.

use serde_json::{Value, json};
use starling_chaos::bot::{BotEvent, BotOptions, MediaKind};
use starling_chaos::run::await_media;
use starling_chaos::testbed::http_client::{HttpError, call_room_service, get_admin, post_admin, request};
use starling_chaos::testbed::{Signal, Testbed, TestbedOptions};
use starling_node_sim::{SimulatedMachines, simulate, start_log};
use std::ops::{Deref, DerefMut};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Limit for every wait.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);
const POLL: Duration = Duration::from_millis(100);

pub(crate) struct Site(Testbed);

impl Deref for Site {
    type Target = Testbed;

    fn deref(&self) -> &Testbed {
        &self.0
    }
}

impl DerefMut for Site {
    fn deref_mut(&mut self) -> &mut Testbed {
        &mut self.0
    }
}

/// Runs a story with so many nodes, none of which has started. No node may panic.
pub(crate) fn story(nodes: usize, tell: impl AsyncFnOnce(&mut Site) + Send) {
    if let Ok(filter) = std::env::var("STARLING_TEST_LOG") {
        start_log(&filter).expect("a valid filter");
    }

    let seed = std::env::var("STARLING_TEST_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    simulate(seed, async |folder| {
        let options = TestbedOptions { folder: folder.to_owned(), nodes, settings: Vec::new() };
        let mut site = Site(Testbed::open(options, SimulatedMachines::default()).expect("a testbed"));
        tell(&mut site).await;

        let panics: Vec<String> = site.nodes.iter().flat_map(|node| node.service.panics()).collect();
        assert_eq!(panics, [""; 0]);
    });
}

/// Waits until a condition holds.
pub(crate) async fn until(condition: &str, mut holds: impl AsyncFnMut() -> bool) {
    let poll = async {
        while !holds().await {
            sleep(POLL).await;
        }
    };
    assert!(timeout(PATIENCE, poll).await.is_ok(), "not within {PATIENCE:?}: {condition}");
}

pub(crate) fn name(node: usize) -> String {
    format!("n{}", node + 1)
}

fn number(name: &Value) -> Option<usize> {
    Some(name.as_str()?.strip_prefix('n')?.parse::<usize>().ok()? - 1)
}

impl Site {
    pub(crate) async fn start_cluster(&mut self) {
        self.start_all(PATIENCE).await.expect("the nodes form a cluster");
    }

    /// Starts a node again, with its data.
    pub(crate) async fn start_again(&mut self, node: usize) {
        self.start(node, true).expect("the node starts");
        self.await_ready(node, PATIENCE).await.expect("the node is ready");
    }

    pub(crate) async fn agree(&self) {
        self.await_agreement(PATIENCE).await.expect("all nodes serve");
    }

    pub(crate) fn signal(&mut self, node: usize, signal: Signal) {
        self.nodes[node].signal(signal);
    }

    /// Stops a node by SIGTERM.
    pub(crate) async fn terminate(&mut self, node: usize) {
        self.signal(node, Signal::Terminate);
        assert_eq!(self.exit_status(node).await, "Returned(Ok(()))");
    }

    /// Waits for the end of a node.
    pub(crate) async fn exit_status(&mut self, node: usize) -> String {
        let mut status = None;
        until("the node ends", async || {
            status = self.nodes[node].service.take_exit_status();
            status.is_some()
        })
        .await;
        status.unwrap_or_default()
    }

    pub(crate) async fn admin(&self, node: usize, path: &str) -> Value {
        get_admin(&self.nodes[node].http(), path, PATIENCE).await.expect("an answer of the admin API")
    }

    pub(crate) async fn operate(&self, node: usize, path: &str, body: Value) {
        post_admin(&self.nodes[node].http(), path, &body, PATIENCE).await.expect("an accepted change");
    }

    pub(crate) async fn try_call(&self, node: usize, method: &str, body: Value) -> Result<Value, HttpError> {
        call_room_service(&self.nodes[node].http(), method, &body, PATIENCE).await
    }

    /// Returns the room's sid.
    pub(crate) async fn create_room(&self, node: usize, room: &str) -> String {
        let created = self.try_call(node, "CreateRoom", json!({ "name": room })).await.expect("a new room");
        created["sid"].as_str().unwrap_or_default().to_owned()
    }

    pub(crate) async fn delete_room(&self, node: usize, room: &str) {
        self.try_call(node, "DeleteRoom", json!({ "room": room })).await.expect("a deleted room");
    }

    /// Creates a room and moves it to a host. Returns its sid.
    pub(crate) async fn create_room_at(&self, host: usize, room: &str) -> String {
        let sid = self.create_room(host, room).await;
        self.move_room(host, room, host).await;
        sid
    }

    pub(crate) async fn move_room(&self, node: usize, room: &str, host: usize) {
        if self.host(node, room).await != Some(host) {
            self.operate(node, &format!("rooms/{room}/move"), json!({ "to": name(host) })).await;
        }
    }

    /// A room as a node lists it; null if it does not.
    pub(crate) async fn room(&self, node: usize, room: &str) -> Value {
        let rooms = self.admin(node, "rooms").await;
        let listed = rooms["rooms"].as_array().into_iter().flatten().filter(|listed| listed["name"] == room);
        listed.max_by_key(|listed| listed["epoch"].as_u64()).cloned().unwrap_or_default()
    }

    pub(crate) async fn host(&self, node: usize, room: &str) -> Option<usize> {
        number(&self.room(node, room).await["host"])
    }

    /// Waits until a room has a standby.
    pub(crate) async fn standby(&self, node: usize, room: &str) -> usize {
        let standby = async || number(&self.room(node, room).await["standby"]);
        until("the room has a standby", async || standby().await.is_some()).await;
        standby().await.expect("the standby stays")
    }

    /// A member as a node lists it; null if it does not.
    pub(crate) async fn member(&self, node: usize, member: usize) -> Value {
        let cluster = self.admin(node, "cluster").await;
        let mut members = cluster["members"].as_array().into_iter().flatten();
        members.find(|listed| listed["node_id"] == name(member)).cloned().unwrap_or_default()
    }

    pub(crate) async fn await_state(&self, node: usize, member: usize, state: &str) {
        let condition = format!("{} lists {} as {state}", name(node), name(member));
        until(&condition, async || self.member(node, member).await["state"] == state).await;
    }

    /// The body of a node's refusal at `/ready`.
    pub(crate) async fn readiness(&self, node: usize) -> Result<(), String> {
        request(&self.nodes[node].http(), "/ready", None, PATIENCE).await.map(drop).map_err(|error| error.to_string())
    }

    /// Lets people with microphones join, and waits until all receive each other.
    pub(crate) async fn join(&mut self, room: &str, identities: &[&str]) {
        for identity in identities {
            let identity = (*identity).to_owned();
            self.bots.join(BotOptions {
                identity,
                room: room.into(),
                tracks: &[MediaKind::Audio],
                is_migratable: true,
            });
        }
        self.hear_each_other().await;
    }

    /// Waits until everybody has received the others after this call.
    pub(crate) async fn hear_each_other(&self) {
        sleep(Duration::from_millis(1_100)).await;
        assert_eq!(await_media(self, PATIENCE).await, [""; 0]);
    }

    /// Asserts that no participant has had to join a second time.
    pub(crate) fn assert_sessions_kept(&self) {
        self.bots.for_each_log(|log| {
            let joins = log.events.iter().filter(|(_, event)| matches!(event, BotEvent::Joined { .. }));
            assert_eq!(joins.count(), 1, "{}: {:?}", log.identity, log.events);
        });
    }
}
