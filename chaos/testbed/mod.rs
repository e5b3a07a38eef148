//! Testbed: a cluster of nodes with their network, a load balancer and bots. Faults and invariants are elsewhere.

mod api_poller;
mod delay;
mod fd_store;
pub mod http_client;
mod launcher;
mod namespaces;
mod node;
mod platform;
mod real_machines;
mod recordings;
mod reports;
mod throttling;
mod webhook_receiver;

pub use api_poller::ApiPoller;
pub use delay::LinkDelay;
pub use launcher::{Process, Server};
pub use namespaces::{CLUSTER_PORT, DropRule, MEDIA_PORT, Namespaces, OUTSIDE, address};
pub use node::Node;
pub use platform::{Lasting, Platform, Service, Signal};
pub use real_machines::RealMachines;
pub use throttling::{THROTTLE_PAUSE, THROTTLE_RUN};
pub use webhook_receiver::{Behaviour, WebhookReceiver};

use crate::bot::{BotPool, BotPoolError, Clock, LoadBalancer};
use crate::history::{ClusterReport, NodeEvent, ProcessExit, ResourceUsage};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::OpenOptions;
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// Interval of repeated checks.
const POLL: Duration = Duration::from_millis(50);
/// Interval and timeout of the load balancer's health checks.
const HEALTH_INTERVAL: Duration = Duration::from_millis(250);
const HEALTH_TIMEOUT: Duration = Duration::from_millis(500);

/// The testbed cannot provide what a run needs.
#[derive(Debug, thiserror::Error)]
pub enum TestbedError {
    /// A process, file or network device is not available.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// The bots cannot be started.
    #[error(transparent)]
    BotPool(#[from] BotPoolError),
    /// A request to a node failed.
    #[error(transparent)]
    Http(#[from] http_client::HttpError),
    /// A condition was not met in time.
    #[error("not within {timeout:?}: {condition}")]
    Timeout {
        /// Expected condition.
        condition: String,
        /// Time limit.
        timeout: Duration,
    },
}

/// Options of a testbed.
#[derive(Clone, Debug)]
pub struct TestbedOptions {
    /// Folder for logs and data.
    pub folder: PathBuf,
    /// Number of nodes.
    pub nodes: usize,
    /// Settings of every node, each as `NAME=VALUE`.
    pub settings: Vec<String>,
}

/// The cluster under test.
#[derive(Debug)]
pub struct Testbed {
    /// Clock of the run.
    pub clock: Clock,
    /// The bots.
    pub bots: BotPool,
    /// All nodes, also those that are not running.
    pub nodes: Vec<Node>,
    /// Processes that have ended.
    pub exits: Vec<ProcessExit>,
    /// Cluster state as nodes reported it during the run.
    pub reports: Vec<ClusterReport>,
    /// Events from the nodes' journals.
    pub node_events: BTreeSet<NodeEvent>,
    /// Nodes that are paused or down, and receive no requests.
    pub unresponsive: BTreeSet<usize>,
    /// Resource usage of each process at the baseline, by node name and process id.
    pub baseline: BTreeMap<(String, u32), ResourceUsage>,
    /// Recorded rooms and their egress ids.
    recordings: Vec<(String, String)>,
    options: TestbedOptions,
    duplicates: Vec<Node>,
    /// Additional latencies by fault id.
    delays: BTreeMap<usize, Lasting>,
    /// Throttled processes by fault id.
    throttled: BTreeMap<usize, Lasting>,
    key: PathBuf,
    /// Drop rules of each node by fault id.
    drop_rules: Vec<BTreeMap<usize, Vec<DropRule>>>,
    health: JoinHandle<()>,
    request_count: usize,
    /// Dropped after the nodes.
    platform: Box<dyn Platform>,
}

impl Testbed {
    /// Creates the testbed without starting a node.
    ///
    /// # Errors
    /// [`TestbedError`] if a command, device or port is not available.
    pub fn open(options: TestbedOptions, platform: impl Platform + 'static) -> Result<Self, TestbedError> {
        std::fs::create_dir_all(&options.folder)?;
        let key = options.folder.join("cluster.key");

        // Nodes refuse a key that others can read.
        let file = OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(&key)?;
        platform.write_cluster_key(file)?;

        let nodes: Vec<Node> =
            (0..options.nodes).map(|number| Node::new(number, &options, &platform)).collect::<Result<_, _>>()?;
        let addresses: Vec<(String, String)> = nodes.iter().map(|node| (node.name.clone(), node.http())).collect();
        let url = |(name, http): &(String, String)| (name.clone(), format!("ws://{http}"));
        let load_balancer = Arc::new(LoadBalancer::new(addresses.iter().map(url)));
        let clock = Clock::start();

        Ok(Self {
            clock,
            bots: BotPool::start(clock, Arc::clone(&load_balancer))?,
            exits: Vec::new(),
            reports: Vec::new(),
            node_events: BTreeSet::new(),
            unresponsive: BTreeSet::new(),
            key,
            drop_rules: vec![BTreeMap::new(); nodes.len()],
            health: tokio::spawn(check_health(addresses, load_balancer)),
            request_count: 0,
            duplicates: Vec::new(),
            baseline: BTreeMap::new(),
            delays: BTreeMap::new(),
            throttled: BTreeMap::new(),
            recordings: Vec::new(),
            nodes,
            options,
            platform: Box::new(platform),
        })
    }

    /// Adds a node that the load balancer does not use, without starting it. Returns its number.
    ///
    /// # Errors
    /// If no port is free or its folder cannot be created.
    pub fn add_node(&mut self) -> Result<usize, TestbedError> {
        let number = self.nodes.len();
        self.nodes.push(Node::new(number, &self.options, &*self.platform)?);
        self.drop_rules.push(BTreeMap::new());
        Ok(number)
    }

    /// Starts a receiver to which nodes that start from now on send their webhooks.
    ///
    /// # Errors
    /// If no port is free.
    pub fn receive_webhooks(&mut self) -> Result<WebhookReceiver, TestbedError> {
        let ip = if self.platform.has_network() { OUTSIDE } else { Ipv4Addr::LOCALHOST };
        let receiver = WebhookReceiver::start(self.clock, ip)?;
        self.nodes.iter_mut().for_each(|node| node.settings.extend(receiver.settings()));
        Ok(receiver)
    }

    /// Starts all nodes and waits until each sees all others.
    ///
    /// # Errors
    /// [`TestbedError::Timeout`] if they do not.
    pub async fn start_all(&mut self, timeout: Duration) -> Result<(), TestbedError> {
        // The first node has no seeds; otherwise it would wait for the others.
        self.nodes[0].start(&self.key, &[], true)?;
        self.await_ready(0, timeout).await?;
        for node in 1..self.nodes.len() {
            self.start(node, true)?;
        }
        self.await_agreement(timeout).await
    }

    /// Starts a node with the addresses of all others as seeds.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn start(&mut self, node: usize, keep_data: bool) -> Result<(), TestbedError> {
        let seeds: Vec<String> = self.nodes.iter().map(Node::cluster).collect();
        self.start_with_seeds(node, &seeds, keep_data)
    }

    /// Starts a node with these seeds, unless it is running.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn start_with_seeds(&mut self, node: usize, seeds: &[String], keep_data: bool) -> Result<(), TestbedError> {
        self.reap();
        self.unresponsive.remove(&node);
        if self.nodes[node].pid().is_some() {
            return Ok(());
        }
        self.nodes[node].start(&self.key, seeds, keep_data)
    }

    /// Starts a duplicate of a node with the addresses of all nodes as seeds, at an address of its own or at that of
    /// node `place`.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn start_duplicate(&mut self, node: usize, place: Option<usize>) -> Result<(), TestbedError> {
        let seeds: Vec<String> = self.nodes.iter().map(Node::cluster).collect();
        let mut duplicate = self.nodes[node].duplicate(place.map(|place| &self.nodes[place]), &*self.platform)?;
        duplicate.start(&self.key, &seeds, true)?;
        self.duplicates.push(duplicate);
        Ok(())
    }

    /// Waits until all duplicates have ended by themselves, and returns their exit statuses.
    ///
    /// # Errors
    /// [`TestbedError::Timeout`] if one is still running; it is killed.
    pub async fn await_duplicates_exit(&mut self, timeout: Duration) -> Result<Vec<String>, TestbedError> {
        let mut duplicates = std::mem::take(&mut self.duplicates);
        let mut statuses = Vec::new();
        within(timeout, "all duplicated nodes end", async || {
            statuses.extend(duplicates.iter_mut().filter_map(|duplicate| duplicate.service.take_exit_status()));
            statuses.len() == duplicates.len()
        })
        .await?;
        Ok(statuses)
    }

    /// HTTP address of a running node, if possible another one than `except`.
    #[must_use]
    pub fn responsive_node(&self, except: Option<usize>) -> Option<String> {
        let is_running = |number: &usize| !self.unresponsive.contains(number) && self.nodes[*number].pid().is_some();
        let running: Vec<usize> = (0..self.nodes.len()).filter(is_running).collect();
        let other = running.iter().find(|number| Some(**number) != except).or(running.first())?;
        Some(self.nodes[*other].http())
    }

    /// Waits until a node accepts sessions.
    ///
    /// # Errors
    /// [`TestbedError::Timeout`] if it does not.
    pub async fn await_ready(&self, node: usize, timeout: Duration) -> Result<(), TestbedError> {
        let http = self.nodes[node].http();
        let condition = format!("{} is ready", self.nodes[node].name);
        within(timeout, &condition, async || http_client::request(&http, "/ready", None, HEALTH_TIMEOUT).await.is_ok())
            .await
    }

    /// Waits until every node lists every node as serving.
    ///
    /// # Errors
    /// [`TestbedError::Timeout`] if they do not.
    pub async fn await_agreement(&self, timeout: Duration) -> Result<(), TestbedError> {
        within(timeout, "every node lists every node as serving", async || self.is_agreed().await).await
    }

    /// Records the processes that have ended.
    pub fn reap(&mut self) {
        let at_ms = self.clock.now_ms();
        for node in &mut self.nodes {
            let is_expected = node.is_stopping;
            if let Some(status) = node.service.take_exit_status() {
                self.exits.push(ProcessExit { node: node.name.clone(), at_ms, status, is_expected });
            }
        }
    }

    /// Waits for the end of a node that has been signaled to stop; kills it after the timeout.
    pub async fn await_exit(&mut self, node: usize, timeout: Duration) {
        let end = self.clock.now_ms() + u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        loop {
            self.reap();
            if self.nodes[node].pid().is_none() || !self.nodes[node].is_stopping {
                return;
            }
            if self.clock.now_ms() > end {
                self.nodes[node].signal(Signal::Kill);
            }
            sleep(POLL).await;
        }
    }

    /// Adds drop rules for packets to a node, until the fault with this id is reverted.
    ///
    /// # Errors
    /// The error of `nft`.
    pub fn set_drop_rules(&mut self, id: usize, node: usize, drop_rules: Vec<DropRule>) -> Result<(), TestbedError> {
        self.drop_rules[node].insert(id, drop_rules);
        self.apply_drop_rules(node)
    }

    /// Adds latency to a node, until the fault with this id is reverted.
    ///
    /// # Errors
    /// If packet sockets or TAP devices are not available.
    pub fn delay(&mut self, id: usize, node: usize, delay: Duration) -> Result<(), TestbedError> {
        self.delays.insert(id, self.platform.delay(node, delay)?);
        Ok(())
    }

    /// Throttles the current process of a node.
    pub fn throttle(&mut self, id: usize, node: usize) {
        self.throttled.extend(self.nodes[node].service.throttle().map(|it| (id, it)));
    }

    /// Ends the throttling of the fault with this id.
    pub fn end_throttle(&mut self, id: usize) {
        self.throttled.remove(&id);
    }

    /// Removes the drop rules and the latency of a fault.
    ///
    /// # Errors
    /// The error of `nft`.
    pub fn revert_network_fault(&mut self, id: usize) -> Result<(), TestbedError> {
        self.delays.remove(&id);
        for node in 0..self.nodes.len() {
            if self.drop_rules[node].remove(&id).is_some() {
                self.apply_drop_rules(node)?;
            }
        }
        Ok(())
    }

    fn apply_drop_rules(&self, node: usize) -> Result<(), TestbedError> {
        let rules: Vec<DropRule> = self.drop_rules[node].values().flatten().cloned().collect();
        Ok(self.platform.set_drop_rules(node, &rules)?)
    }

    /// Ends the health checks, which would count as load of the nodes.
    pub fn stop_health_checks(&self) {
        self.health.abort();
    }

    /// Shuts all nodes down.
    pub async fn stop(&mut self, timeout: Duration) {
        self.stop_health_checks();
        self.reap();
        for node in &mut self.nodes {
            node.signal(Signal::Continue);
            node.signal(Signal::Terminate);
        }
        for node in 0..self.nodes.len() {
            self.await_exit(node, timeout).await;
        }
    }
}

/// Checks a condition until it is true.
async fn within(timeout: Duration, condition: &str, mut holds: impl AsyncFnMut() -> bool) -> Result<(), TestbedError> {
    let poll = async {
        while !holds().await {
            sleep(POLL).await;
        }
    };
    tokio::time::timeout(timeout, poll)
        .await
        .map_err(|_| TestbedError::Timeout { condition: condition.to_owned(), timeout })
}

/// Health checks of the load balancer.
async fn check_health(nodes: Vec<(String, String)>, load_balancer: Arc<LoadBalancer>) {
    loop {
        for (name, http) in &nodes {
            let is_healthy = http_client::request(http, "/ready", None, HEALTH_TIMEOUT).await.is_ok();
            load_balancer.set_healthy(name, is_healthy);
        }
        sleep(HEALTH_INTERVAL).await;
    }
}
