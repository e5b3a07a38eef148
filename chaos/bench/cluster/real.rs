//! A cluster of complete nodes on loopback.
#![expect(clippy::disallowed_methods, reason = "measures real time")]

use super::{Column, cpu_time, spread};
use crate::process_usage::usage;
use serde_json::json;
use starling_chaos::testbed::http_client::{call_room_service, get_admin};
use starling_chaos::testbed::{Node, RealMachines, Signal, Testbed, TestbedOptions};
use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit of each step.
const TIMEOUT: Duration = Duration::from_secs(40);
/// Time after the start in which gossip about the joins ends and links come to rest.
const SETTLE: Duration = Duration::from_secs(20);
/// Duration of the idle measurement: one round of the rarest periodic work.
const IDLE: Duration = Duration::from_secs(20);
/// Rooms that are created, through one node after the other.
const ROOMS: usize = 30;
/// Time in which all nodes detect a lost one. They are not asked meanwhile, which would slow them down.
const DETECTION: Duration = Duration::from_secs(7);
/// Nodes whose journals are read. Each request for a journal goes to all nodes.
const WITNESSES: usize = 10;

/// Starts a cluster and measures it.
pub(super) async fn measure(binary: &Path, folder: &Path, nodes: usize) -> Result<Column, Box<dyn Error>> {
    let mut testbed = start(binary, folder, nodes).await?;
    sleep(SETTLE).await;
    let pids: Vec<u32> = testbed.nodes.iter().filter_map(Node::pid).collect();
    let before: Vec<Duration> = pids.iter().copied().map(cpu_time).collect();
    let began = Instant::now();
    sleep(IDLE).await;

    let percent = |(pid, before): (&u32, &Duration)| {
        100.0 * cpu_time(*pid).saturating_sub(*before).div_duration_f64(began.elapsed())
    };
    let cpu: Vec<f64> = pids.iter().zip(&before).map(percent).collect();
    let mean = cpu.iter().sum::<f64>() / nodes as f64;
    let most = cpu.iter().copied().fold(0.0, f64::max);
    let memory_mb = pids.iter().map(|pid| usage(*pid).rss_kb).sum::<u64>() / nodes as u64 / 1_024;

    testbed.await_agreement(TIMEOUT).await?;
    let killed = lose_last(&mut testbed, Signal::Kill).await?;
    let frozen = lose_last(&mut testbed, Signal::Pause).await?;

    let mut created = Vec::new();
    for (number, node) in testbed.nodes.iter().cycle().take(ROOMS).enumerate() {
        let body = json!({ "name": format!("room-{number}") });
        let began = Instant::now();
        call_room_service(&node.http(), "CreateRoom", &body, TIMEOUT).await?;
        created.push(began.elapsed());
    }

    Ok(vec![
        ("CPU of an idle node", format!("{mean:.2} % of a core, at most {most:.2} %")),
        ("its resident memory", format!("{memory_mb} MB")),
        ("`CreateRoom`", spread(&created)),
        ("a node knows of a `kill -9`", spread(&killed)),
        ("a node knows of a frozen one", spread(&frozen)),
    ])
}

async fn start(binary: &Path, folder: &Path, nodes: usize) -> Result<Testbed, Box<dyn Error>> {
    let options = TestbedOptions { folder: folder.into(), nodes: 0, settings: Vec::new() };
    let mut testbed = Testbed::open(options, RealMachines::new(binary)?)?;
    testbed.stop_health_checks();

    for _ in 0..nodes {
        // Ports that are chosen in advance would be taken by the connections of the other nodes.
        let seeds: Vec<String> = testbed.nodes.iter().take(3).map(Node::cluster).collect();
        let number = testbed.add_node()?;
        testbed.start_with_seeds(number, &seeds, true)?;
        testbed.await_ready(number, TIMEOUT).await?;
    }

    testbed.await_agreement(TIMEOUT).await?;
    Ok(testbed)
}

/// Signals the last node, and returns the time until some others list it as dead, by their journals.
async fn lose_last(testbed: &mut Testbed, signal: Signal) -> Result<Vec<Duration>, Box<dyn Error>> {
    let mut lost = testbed.nodes.pop().ok_or("no node is left")?;
    let lost_ms = testbed.clock.now_ms();
    lost.signal(signal);
    sleep(DETECTION).await;

    let query = format!("events?kind=member&node={}", lost.name);
    let mut times = Vec::new();
    for node in testbed.nodes.iter().step_by(testbed.nodes.len().div_ceil(WITNESSES)) {
        let journal = get_admin(&node.http(), &query, TIMEOUT).await?;
        let death = journal["events"].as_array().into_iter().flatten().rfind(|event| event["action"] == "dead");
        let at_ms = death.and_then(|event| event["at_ms"].as_i64());
        let at_ms =
            at_ms.ok_or_else(|| format!("{} does not list {} as dead after {DETECTION:?}", node.name, lost.name))?;
        times.push(Duration::from_millis(testbed.clock.from_unix_ms(at_ms).unsigned_abs().saturating_sub(lost_ms)));
    }

    Ok(times)
}
