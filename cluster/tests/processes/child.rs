//! One node in a process of its own.

use crate::counters::Counters;
use serde::{Deserialize, Serialize};
use starling_cluster::Cluster;
use starling_cluster::config::ClusterConfig;
use starling_cluster::identity::Identity;
use starling_cluster::key::{ClusterKey, ClusterKeys};
use starling_cluster::member::{Capacity, Load, MemberId, NodeMetadata};
use starling_cluster::messaging::{ClusterHandle as _, IncomingMessage, MessageHandler};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncBufReadExt as _;

/// Environment variable with the configuration; it makes a process of this executable a node.
pub(crate) const SETTING: &str = "STARLING_TEST_NODE";
/// Name of the test that such a process runs.
pub(crate) const CHILD_TEST: &str = "child::run_child_node";

/// Configuration of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeSetting {
    pub(crate) cluster: String,
    pub(crate) key: u8,
    pub(crate) node_id: Option<String>,
    pub(crate) data_dir: Option<PathBuf>,
    pub(crate) listen: SocketAddr,
    pub(crate) seeds: Vec<String>,
    pub(crate) join_wait_ms: u64,
}

#[derive(Debug)]
struct IgnoreMessages;

impl MessageHandler for IgnoreMessages {
    fn handle_message(&self, _: IncomingMessage) {}

    fn link_lost(&self, _: &MemberId) {}
}

#[test]
fn run_child_node() {
    let Ok(setting) = std::env::var(SETTING) else { return };
    let setting: NodeSetting = serde_json::from_str(&setting).expect("a configuration");
    let filter = tracing_subscriber::EnvFilter::from_default_env();
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).init();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(run_node(setting));
    // Exits at once, because the output of the test harness is not wanted here.
    std::process::exit(0);
}

async fn run_node(setting: NodeSetting) {
    let counters = Counters::default();
    metrics::set_global_recorder(counters.clone()).expect("the only recorder");
    let since_epoch = std::time::SystemTime::UNIX_EPOCH.elapsed().expect("a clock after 1970");
    let now_ms = since_epoch.as_millis() as u64;
    let identity = Identity::load(setting.data_dir.as_deref(), setting.node_id.as_deref(), now_ms).expect("identity");
    let cluster = match Cluster::start(config(&setting, identity.member()), Arc::new(IgnoreMessages)).await {
        Ok(cluster) => cluster,
        Err(error) => return print_line("refused", &error.to_string()),
    };

    print_line("started", &cluster.address());
    let mut lines = tokio::io::BufReader::new(tokio::io::stdin()).lines();
    let mut views = cluster.view();
    views.mark_changed();

    loop {
        tokio::select! {
            biased;
            line = lines.next_line() => match line.expect("readable") {
                Some(line) => run_command(&line, &cluster, &counters).await,
                None => return,
            },
            Ok(()) = views.changed() => print_line("view", &**views.borrow_and_update()),
        }
    }
}

fn config(setting: &NodeSetting, member: MemberId) -> ClusterConfig {
    let metadata = NodeMetadata {
        region: "here".to_owned(),
        version: "test".to_owned(),
        capacity: Capacity { cpu_millicores: 2_000, egress_mbps: 1_000 },
        http: "http://127.0.0.1:7880".to_owned(),
        ready: false,
        ..NodeMetadata::new(member)
    };

    ClusterConfig {
        name: setting.cluster.clone(),
        keys: Some(ClusterKeys { primary: ClusterKey::from_bytes([setting.key; 32]), secondary: None }),
        listen: setting.listen,
        advertise: None,
        seeds: setting.seeds.clone(),
        data_dir: setting.data_dir.clone(),
        metadata,
        join_wait: Duration::from_millis(setting.join_wait_ms),
        heartbeat_timeout: starling_cluster::heartbeats::DEFAULT_TIMEOUT,
    }
}

async fn run_command(line: &str, cluster: &Cluster, counters: &Counters) {
    match line.split_once(' ').unwrap_or((line, "")) {
        ("rooms", count) => cluster.set_load(Load { rooms: count.parse().expect("a number"), ..Load::default() }),
        ("drain", _) => cluster.set_draining(true),
        ("leave", _) => {
            cluster.leave().await;
            print_line("left", &true);
        }
        ("count", _) => print_line("counters", &counters.all()),
        (command, _) => panic!("unknown command {command}"),
    }
}

fn print_line<T: Serialize + ?Sized>(what: &str, value: &T) {
    println!("{}", serde_json::json!({ what: value }));
}
