//! Runs chitchat and converts between its state and [`MetadataTable`]s.

use super::codec::LOAD;
use super::pacing::{Pacing, Task};
use super::transport::{ChitchatPort, Datagram, Members, StateSlot, channel, compress};
use super::{MetadataGossip, MetadataTable, MetadataTooLarge, decode, encode, push};
use crate::clock;
use crate::limits::{
    METADATA_DEAD_GRACE, METADATA_GOSSIP_INTERVAL, METADATA_HEARTBEAT_MAX, METADATA_HEARTBEAT_SAMPLES,
    METADATA_INITIAL_INTERVAL, METADATA_NODES_MAX, METADATA_PHI,
};
use crate::member::{BootId, MemberId, NodeId, NodeMetadata};
use crate::metrics;
use chitchat::{ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, spawn_chitchat};
use rand::seq::IteratorRandom as _;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{Notify, mpsc, watch};

/// Configuration of the metadata gossip.
#[derive(Clone, Debug)]
pub struct GossipConfig {
    /// Name of the cluster; chitchat refuses messages of another one.
    pub cluster_name: String,
    /// Address to which the other nodes send their gossip.
    pub address: SocketAddr,
    /// This node's metadata at the start.
    pub metadata: NodeMetadata,
}

/// Reasons why the metadata gossip cannot start.
#[derive(Debug, thiserror::Error)]
pub enum MetadataError {
    /// A value of this node's metadata is too large.
    #[error(transparent)]
    TooLarge(#[from] MetadataTooLarge),
    /// chitchat reported an error.
    #[error("chitchat cannot start: {0}")]
    Chitchat(anyhow::Error),
}

/// Metadata gossip by chitchat, which ends when this value is dropped.
pub struct ChitchatMetadata {
    handle: Arc<ChitchatHandle>,
    own: watch::Sender<NodeMetadata>,
    members: watch::Sender<Members>,
    others: watch::Receiver<Arc<MetadataTable>>,
}

impl std::fmt::Debug for ChitchatMetadata {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("ChitchatMetadata").field("id", self.handle.chitchat_id()).finish_non_exhaustive()
    }
}

impl ChitchatMetadata {
    /// Starts chitchat. Its datagrams pass through the returned port.
    ///
    /// # Errors
    /// [`MetadataError`] when a value is too large or chitchat cannot start.
    pub async fn start(config: GossipConfig) -> Result<(Self, ChitchatPort), MetadataError> {
        let pairs = encode(&config.metadata)?;
        let me = config.metadata.member.clone();
        let members = watch::Sender::new(Members::new());
        let slot = StateSlot::default();
        let (transport, port, outbound) = channel(me.clone(), members.subscribe(), Arc::clone(&slot));
        let initial = pairs.iter().map(|(key, value)| ((*key).to_owned(), value.clone())).collect();
        let handle = spawn_chitchat(chitchat_config(&config, &me), initial, &transport)
            .await
            .map_err(MetadataError::Chitchat)?;

        slot.get_or_init(|| handle.chitchat());
        let handle = Arc::new(handle);
        let changes = Arc::new(Changes::default());
        let subscription = handle.with_chitchat(|chitchat| {
            let changes = Arc::clone(&changes);
            chitchat.subscribe_event("", move |event| {
                if event.key == LOAD { &changes.load } else { &changes.other }.notify_one();
            })
        });
        subscription.await.forever();

        let own = watch::Sender::new(config.metadata.clone());
        let (others_sender, others) = watch::channel(Arc::default());
        let state = ChitchatState {
            own: config.metadata,
            chitchat: Arc::clone(&handle),
            members: Members::new(),
            pacing: Pacing::new(clock::now()),
            outbound,
            versions: BTreeMap::new(),
            others: others_sender,
        };
        tokio::spawn(run(state, own.subscribe(), members.subscribe(), changes));

        let ended = handle.termination_watcher();
        tokio::spawn(async move {
            if let Err(error) = ended.await {
                tracing::debug!(%error, "chitchat has ended");
            }
        });

        Ok((Self { handle, own, members, others }, port))
    }
}

impl MetadataGossip for ChitchatMetadata {
    fn publish(&self, metadata: &NodeMetadata) -> Result<(), MetadataTooLarge> {
        encode(metadata)?;
        self.own.send_replace(metadata.clone());
        Ok(())
    }

    fn set_members(&self, members: &[(MemberId, SocketAddr)]) {
        let members = members.iter().map(|(id, address)| (id.node_id.to_string(), (id.boot_id.number(), *address)));
        self.members.send_replace(members.collect());
    }

    fn gossip_with(&self, address: SocketAddr) {
        // An error means that chitchat has ended, which its own task logs.
        let _ = self.handle.gossip(address);
    }

    fn others(&self) -> watch::Receiver<Arc<MetadataTable>> {
        self.others.clone()
    }
}

fn chitchat_config(config: &GossipConfig, me: &MemberId) -> ChitchatConfig {
    ChitchatConfig {
        chitchat_id: ChitchatId::new(me.node_id.as_str(), me.boot_id.number(), config.address),
        cluster_id: config.cluster_name.clone(),
        gossip_interval: METADATA_GOSSIP_INTERVAL,
        listen_addr: config.address,
        // foca finds the members; their pushes and [`MetadataGossip::gossip_with`] introduce them to chitchat.
        seed_nodes: Vec::new(),
        failure_detector_config: FailureDetectorConfig {
            phi_threshold: METADATA_PHI,
            initial_interval: METADATA_INITIAL_INTERVAL,
            dead_node_grace_period: METADATA_DEAD_GRACE,
            max_interval: METADATA_HEARTBEAT_MAX,
            sampling_window_size: METADATA_HEARTBEAT_SAMPLES,
        },
        marked_for_deletion_grace_period: METADATA_DEAD_GRACE,
        catchup_callback: None,
        extra_liveness_predicate: None,
    }
}

/// Notifications of keys that have changed in chitchat.
#[derive(Default)]
struct Changes {
    load: Notify,
    other: Notify,
}

/// Writes and pushes this node's metadata and reads that of the others, until [`ChitchatMetadata`] is dropped.
async fn run(
    mut state: ChitchatState,
    mut own: watch::Receiver<NodeMetadata>,
    mut members: watch::Receiver<Members>,
    changes: Arc<Changes>,
) {
    loop {
        tokio::select! {
            biased;
            result = own.changed() => {
                if result.is_err() {
                    return;
                }
                let metadata = own.borrow_and_update().clone();
                state.write(metadata).await;
            }
            Ok(()) = members.changed() => {
                let members = members.borrow_and_update().clone();
                state.set_members(members).await;
            }
            () = changes.other.notified() => state.pacing.key_received(),
            () = changes.load.notified() => state.pacing.load_received(rand::random_range(0.5..1.0), clock::now()),
            () = tokio::time::sleep_until(state.pacing.next_deadline().into()) => {}
        }

        while let Some(task) = state.pacing.due(clock::now()) {
            match task {
                Task::Push => state.push(state.addresses().collect()).await,
                Task::Exchange => state.exchange(),
                Task::Read => state.read().await,
            }
        }
    }
}

struct ChitchatState {
    /// This node's metadata as chitchat has it.
    own: NodeMetadata,
    chitchat: Arc<ChitchatHandle>,
    members: Members,
    pacing: Pacing,
    outbound: mpsc::Sender<Datagram>,
    /// The version of each process that `others` was decoded from.
    versions: BTreeMap<ChitchatId, u64>,
    others: watch::Sender<Arc<MetadataTable>>,
}

impl ChitchatState {
    async fn write(&mut self, metadata: NodeMetadata) {
        // `publish` has checked the metadata.
        let Ok(pairs) = encode(&metadata) else { return };
        let written = self.chitchat.with_chitchat(|chitchat| {
            pairs.iter().for_each(|(key, value)| chitchat.self_node_state().set(key, value));
        });
        written.await;
        self.pacing.own_changed(&self.own, &metadata, clock::now());
        self.own = metadata;
    }

    /// Pushes this node's metadata to the members that are new.
    async fn set_members(&mut self, members: Members) {
        let new = members.iter().filter(|(node, member)| self.members.get(*node) != Some(member));
        let new = new.map(|(_, (_, address))| *address).collect();
        self.pacing.set_other_members(members.len());
        self.members = members;
        self.push(new).await;
    }

    fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.members.values().map(|(_, address)| *address)
    }

    async fn push(&self, to: Vec<SocketAddr>) {
        let message = self.chitchat.with_chitchat(|chitchat| push::encode(chitchat.self_node_state())).await;
        let Ok(payload) = compress(&message) else { return metrics::datagram_dropped("send_failed") };
        for peer in to {
            // Sending fails when the task that owns the socket has ended.
            let _ = self.outbound.send(Datagram { peer, payload: payload.clone() }).await;
        }
    }

    fn exchange(&self) {
        if let Some(address) = self.addresses().choose(&mut rand::rng()) {
            // An error means that chitchat has ended, which its own task logs.
            let _ = self.chitchat.gossip(address);
        }
    }

    /// Decodes the metadata that has changed since the last call, and publishes the table if it differs.
    async fn read(&mut self) {
        let mut table = Arc::clone(&self.others.borrow());
        let mut unreadable = 0;
        let state = self.chitchat.chitchat();
        let versions = &mut self.versions;
        let chitchat = state.lock().await;
        let nodes = chitchat.node_states();
        let me = &self.own.member;

        for (id, _) in versions.extract_if(.., |id, _| !nodes.contains_key(id)) {
            if let Some(member) = member_id(&id) {
                Arc::make_mut(&mut table).remove(&(member, id.gossip_advertise_addr));
            }
        }

        for (id, node) in nodes {
            let known = versions.get(id);
            if known == Some(&node.max_version()) || (known.is_none() && versions.len() >= METADATA_NODES_MAX) {
                continue;
            }
            versions.insert(id.clone(), node.max_version());
            if let Some(member) = member_id(id).filter(|member| member != me) {
                let metadata = decode(&member, node.key_values(), &mut unreadable);
                Arc::make_mut(&mut table).insert((member, id.gossip_advertise_addr), metadata);
            }
        }

        drop(chitchat);
        if unreadable > 0 {
            metrics::metadata_unreadable(unreadable);
        }
        self.others.send_if_modified(|others| !Arc::ptr_eq(&std::mem::replace(others, Arc::clone(&table)), &table));
    }
}

fn member_id(id: &ChitchatId) -> Option<MemberId> {
    let node_id = serde_json::from_value::<NodeId>(serde_json::Value::from(&*id.node_id)).ok()?;
    Some(MemberId { node_id, boot_id: BootId::after(None, id.generation_id) })
}
