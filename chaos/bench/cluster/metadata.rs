//! The metadata gossip of a large cluster in one process, over channels and in real time, because chitchat has its own
//! timers.
#![expect(clippy::disallowed_methods, reason = "measures real time")]

use super::{Column, cpu_time};
use starling_cluster::limits::{LOAD_PUSH_PAUSE_MAX, METADATA_GOSSIP_INTERVAL};
use starling_cluster::member::NodeMetadata;
use starling_cluster::membership::simulation::{address, member};
use starling_cluster::node_metadata::{
    ChitchatMetadata, ChitchatPort, Datagram, GossipConfig, MetadataGossip as _, MetadataTable,
};
use std::collections::BTreeMap;
use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{sleep, timeout};

/// Time limit for metadata to reach a node.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The inbox of each node, and the bytes sent to all of them.
struct Wires {
    inboxes: BTreeMap<SocketAddr, UnboundedSender<Datagram>>,
    bytes: AtomicUsize,
}

pub(super) async fn measure(nodes: usize) -> Result<Column, Box<dyn Error>> {
    let (inboxes, receivers): (Vec<_>, Vec<_>) = (0..nodes).map(|_| unbounded_channel()).unzip();
    let wires = Arc::new(Wires { inboxes: (0..nodes).map(address).zip(inboxes).collect(), bytes: AtomicUsize::new(0) });
    let mut gossips = Vec::new();
    for (node, inbox) in receivers.into_iter().enumerate() {
        let metadata = NodeMetadata::new(member(node, 0));
        let config = GossipConfig { cluster_name: "bench".into(), address: address(node), metadata };
        let (gossip, port) = ChitchatMetadata::start(config).await?;
        tokio::spawn(connect(address(node), port, inbox, Arc::clone(&wires)));
        gossips.push(gossip);
    }

    for (node, gossip) in gossips.iter().enumerate() {
        let others = (0..nodes).filter(|other| *other != node).map(|other| (member(other, 0), address(other)));
        gossip.set_members(&others.collect::<Vec<_>>());
        sleep(Duration::from_millis(10)).await;
    }

    await_all(&gossips, |table| table.values().flatten().count() + 1 == nodes).await?;
    sleep(LOAD_PUSH_PAUSE_MAX).await;

    let mut changed = NodeMetadata::new(member(0, 0));
    changed.load.participants = 1;
    gossips[0].publish(&changed)?;

    let key = (member(0, 0), address(0));
    let arrived = await_all(&gossips[1..], |table| table.get(&key).and_then(Option::as_ref) == Some(&changed)).await?;

    let bytes = wires.bytes.load(Relaxed);
    let cpu = cpu_time(std::process::id());
    let began = Instant::now();
    sleep(METADATA_GOSSIP_INTERVAL).await;

    let rate = |amount: f64| amount / began.elapsed().as_secs_f64() / nodes as f64;
    let cpu = 100.0 * rate((cpu_time(std::process::id()) - cpu).as_secs_f64());
    let bytes = rate((wires.bytes.load(Relaxed) - bytes) as f64);
    Ok(vec![
        ("gossip of an idle node", format!("{bytes:.0} B/s, {cpu:.3} % of a core")),
        ("all nodes have a new load", format!("after {:.1} s", arrived.as_secs_f64())),
    ])
}

/// Waits until the tables of all nodes meet a condition; returns the elapsed time.
async fn await_all(
    gossips: &[ChitchatMetadata],
    is_met: impl Fn(&MetadataTable) -> bool,
) -> Result<Duration, Box<dyn Error>> {
    let began = Instant::now();
    for gossip in gossips {
        let mut others = gossip.others();
        let met = timeout(TIMEOUT, others.wait_for(|table| is_met(table))).await;
        met.map_err(|_| format!("metadata did not reach a node within {TIMEOUT:?}"))??;
    }
    Ok(began.elapsed())
}

async fn connect(me: SocketAddr, mut port: ChitchatPort, mut inbox: UnboundedReceiver<Datagram>, wires: Arc<Wires>) {
    loop {
        tokio::select! {
            Some(Datagram { peer, payload }) = port.next() => {
                wires.bytes.fetch_add(payload.len(), Relaxed);
                // Sending fails only at the end of the run.
                let _ = wires.inboxes.get(&peer).map(|inbox| inbox.send(Datagram { peer: me, payload }));
            }
            Some(datagram) = inbox.recv() => port.deliver(datagram),
            else => return,
        }
    }
}
