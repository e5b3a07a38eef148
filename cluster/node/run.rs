//! The task that owns foca, the heartbeats, the roster and the UDP socket. It makes no decisions; it passes inputs and effects between
//! them.
#![expect(clippy::disallowed_methods, reason = "this task supplies the time to the pure state machines")]

use super::duplicate_id::DuplicateId;
use super::error::JoinError;
use super::membership_log::log_change;
use super::ports::canonical;
use super::saved_members;
use crate::encryption::{Decryptor, Encryptor, Kind};
use crate::heartbeats::{self, Heartbeats};
use crate::identity::SavedMembers;
use crate::key::ClusterKeys;
use crate::limits::{DATAGRAM_BYTES_MAX, DATAGRAMS_BEFORE_TIMERS, SAVE_DELAY, SAVE_INTERVAL, SOCKET_ERROR_PAUSE};
use crate::link::{LinkEvent, Links};
use crate::member::{MemberId, NodeId, NodeMetadata};
use crate::membership::{Membership, MembershipCounts, Output};
use crate::metrics;
use crate::node_metadata::{ChitchatPort, Datagram, LoadLimiter, MetadataGossip, MetadataTable, quantised};
use crate::roster::{Effect, Input, Roster};
use crate::view::View;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, oneshot, watch};

/// Commands to the task.
#[derive(Debug)]
pub(super) enum Command {
    /// This node may take part in gossip. It announces itself at the addresses `to`, and at `seeds` whenever it has no
    /// other members.
    Announce { to: Vec<SocketAddr>, seeds: Vec<SocketAddr> },
    /// An operator removes a dead node.
    Forget(NodeId),
    /// Announce to the others that this node leaves, and end.
    Leave { done: oneshot::Sender<()> },
}

/// Parts that the task is created from.
pub(super) struct Parts {
    pub(super) cluster_name: String,
    pub(super) keys: ClusterKeys,
    pub(super) address: SocketAddr,
    pub(super) data_dir: Option<PathBuf>,
    pub(super) heartbeat_timeout: Duration,
    pub(super) udp: UdpSocket,
    pub(super) own: watch::Receiver<NodeMetadata>,
    pub(super) metadata: Box<dyn MetadataGossip>,
    pub(super) others: watch::Receiver<Arc<MetadataTable>>,
    pub(super) port: ChitchatPort,
    pub(super) links: Links,
    pub(super) link_events: mpsc::Receiver<LinkEvent>,
    pub(super) commands: mpsc::Receiver<Command>,
    pub(super) duplicate_id: DuplicateId,
}

pub(super) struct Runner {
    inputs: Inputs,
    core: Core,
}

/// Inputs of the task.
struct Inputs {
    own: watch::Receiver<NodeMetadata>,
    others: watch::Receiver<Arc<MetadataTable>>,
    port: ChitchatPort,
    link_events: mpsc::Receiver<LinkEvent>,
    commands: mpsc::Receiver<Command>,
    received: Vec<u8>,
}

/// State and outputs of the task.
struct Core {
    me: MemberId,
    udp: UdpSocket,
    encryptor: Encryptor,
    decryptor: Decryptor,
    membership: Membership,
    heartbeats: Heartbeats,
    /// The counters that the metrics have.
    counts: Option<MembershipCounts>,
    roster: Roster,
    /// The roster's next deadline. Each input of the roster visits all members, so it gets no needless ticks.
    roster_deadline: Option<Instant>,
    metadata: Box<dyn MetadataGossip>,
    links: Links,
    views: watch::Sender<Arc<View>>,
    duplicate_id: DuplicateId,
    /// False until this node has joined. Members send gossip to the addresses of dead ones, so a duplicate of a dead
    /// node would become a member before the others could refuse it.
    has_joined: bool,
    published: NodeMetadata,
    load: LoadLimiter,
    saving: Option<Saving>,
    encrypted: Vec<u8>,
    effects: Vec<Effect>,
}

/// Saves changed members, at most once per [`SAVE_INTERVAL`].
struct Saving {
    folder: PathBuf,
    saved: Option<SavedMembers>,
    earliest: Instant,
    is_due: bool,
}

enum Next {
    Continue,
    End,
}

impl Runner {
    pub(super) fn new(parts: Parts) -> Result<Self, JoinError> {
        let now = Instant::now();
        let published = parts.own.borrow().clone();
        let me = published.member.clone();
        let roster = Roster::new(published.clone(), parts.address);
        let core = Core {
            encryptor: Encryptor::new(&parts.keys, &parts.cluster_name, &me)?,
            decryptor: Decryptor::new(&parts.keys, &parts.cluster_name).refusing(&me),
            membership: Membership::new(me.clone(), parts.address, rand::random(), now),
            heartbeats: Heartbeats::new(parts.heartbeat_timeout),
            views: watch::Sender::new(roster.view()),
            duplicate_id: parts.duplicate_id,
            has_joined: false,
            counts: None,
            roster_deadline: roster.next_deadline(),
            roster,
            udp: parts.udp,
            metadata: parts.metadata,
            links: parts.links,
            load: LoadLimiter::new(published.load, now),
            published,
            me,
            saving: parts.data_dir.map(|folder| Saving { folder, saved: None, earliest: now, is_due: false }),
            encrypted: Vec::new(),
            effects: Vec::new(),
        };

        let inputs = Inputs {
            own: parts.own,
            others: parts.others,
            port: parts.port,
            link_events: parts.link_events,
            commands: parts.commands,
            received: vec![0; DATAGRAM_BYTES_MAX],
        };
        Ok(Self { inputs, core })
    }

    pub(super) fn views(&self) -> watch::Receiver<Arc<View>> {
        self.core.views.subscribe()
    }

    /// Runs until the node leaves or all handles are dropped.
    pub(super) async fn run(mut self) {
        metrics::view(&self.core.roster.view());
        while let Next::Continue = self.handle_next_input().await {
            self.core.handle_outputs();
        }
        tracing::info!(node = %self.core.me, "left the cluster");
    }

    /// Waits for the next input and handles it. Before timers run, the waiting datagrams are read: after a stall they
    /// include the answers to foca's probes.
    async fn handle_next_input(&mut self) -> Next {
        let Self { inputs, core } = self;
        let deadline = core.next_deadline();
        tokio::select! {
            biased;
            command = inputs.commands.recv() => match command {
                Some(Command::Announce { to, seeds }) => core.announce(&to, seeds),
                Some(Command::Forget(node)) => core.forget(node),
                Some(Command::Leave { done }) => {
                    core.leave().await;
                    let _ = done.send(());
                    return Next::End;
                }
                None => return Next::End,
            },
            () = tokio::time::sleep_until(deadline.into()) => {
                core.receive_waiting(&mut inputs.received, &inputs.port);
                core.tick();
            }
            Some(event) = inputs.link_events.recv() => core.roster_input(Input::Link(event)),
            Ok(()) = inputs.own.changed() => core.own_changed(&inputs.own.borrow_and_update().clone()),
            Ok(()) = inputs.others.changed() => core.roster_input(Input::Metadata(inputs.others.borrow_and_update().clone())),
            Some(Datagram { peer, payload }) = inputs.port.next() => core.send(Kind::Chitchat, peer, &payload),
            result = core.udp.recv_from(&mut inputs.received) => match result {
                Ok((length, from)) => core.datagram(&inputs.received[..length], from, &inputs.port),
                Err(error) => {
                    tracing::debug!(%error, "cluster port cannot receive");
                    metrics::datagram_dropped("receive_failed");
                    tokio::time::sleep(SOCKET_ERROR_PAUSE).await;
                }
            },
        }

        Next::Continue
    }
}

impl Core {
    fn next_deadline(&self) -> Instant {
        let saving = self.saving.as_ref().filter(|saving| saving.is_due).map(|saving| saving.earliest);
        let deadlines = [
            self.membership.next_deadline(),
            self.heartbeats.next_deadline(),
            self.roster_deadline,
            self.load.next_deadline(),
            saving,
        ];

        // foca always has a deadline until it leaves; the fallback is only for the type.
        deadlines.into_iter().flatten().min().unwrap_or_else(|| Instant::now() + SAVE_INTERVAL)
    }

    fn tick(&mut self) {
        let now = Instant::now();
        self.heartbeats.tick(now);
        self.membership.tick(now);

        let counts = self.membership.counts();
        if self.counts.replace(counts) != Some(counts) {
            metrics::membership(counts);
        }

        if let Some(load) = self.load.due(now) {
            let metadata = NodeMetadata { load, ..self.published.clone() };
            self.publish_metadata(metadata);
        }

        if let Some(saving) = &mut self.saving {
            saving.save_if_due(&self.roster.view(), now);
        }
        if self.roster_deadline.is_some_and(|at| at <= now) {
            self.roster_input(Input::Tick);
        }
    }

    /// Reads the datagrams that are waiting, without waiting for more.
    fn receive_waiting(&mut self, buffer: &mut [u8], port: &ChitchatPort) {
        for _ in 0..DATAGRAMS_BEFORE_TIMERS {
            let Ok((length, from)) = self.udp.try_recv_from(buffer) else { return };
            self.datagram(&buffer[..length], from, port);
        }
    }

    /// Passes a received datagram to its protocol. A datagram that cannot be decrypted, or that arrives before this
    /// node has joined, is counted and never answered.
    fn datagram(&mut self, datagram: &[u8], from: SocketAddr, port: &ChitchatPort) {
        if !self.has_joined {
            return metrics::datagram_dropped("joining");
        }

        let now = Instant::now();
        let decrypted = match self.decryptor.decrypt(datagram, now) {
            Ok(decrypted) => decrypted,
            Err(error) => {
                tracing::debug!(%from, %error, "datagram dropped");
                metrics::datagram_dropped(error.label());
                return;
            }
        };

        match decrypted.kind {
            Kind::Foca => {
                metrics::gossip("in", "foca", datagram.len());
                if let Err(error) = self.membership.datagram(decrypted.payload, now) {
                    tracing::debug!(%from, %error, "datagram of foca dropped");
                    metrics::datagram_dropped("foca_refused");
                }
            }
            Kind::Heartbeat => {
                metrics::gossip("in", "heartbeat", datagram.len());
                match rmp_serde::from_slice::<(MemberId, heartbeats::Message)>(decrypted.payload) {
                    Ok((sender, message)) => self.heartbeats.receive(&sender, message, now),
                    Err(_) => metrics::datagram_dropped("heartbeat_unreadable"),
                }
            }
            Kind::Chitchat => {
                metrics::gossip("in", "chitchat", datagram.len());
                port.deliver(Datagram { peer: canonical(from), payload: decrypted.payload.to_vec() });
            }
        }
    }

    fn send(&mut self, kind: Kind, to: SocketAddr, payload: &[u8]) {
        if let Err(error) = self.encryptor.encrypt(kind, payload, &mut self.encrypted) {
            tracing::error!(%to, %error, "datagram cannot be encrypted");
            metrics::datagram_dropped("seal_failed");
            return;
        }

        // A full socket buffer loses the datagram, as a network may; gossip repeats itself.
        match self.udp.try_send_to(&self.encrypted, to) {
            Ok(length) => metrics::gossip("out", kind_label(kind), length),
            Err(error) => {
                tracing::debug!(%to, %error, "datagram not sent");
                metrics::datagram_dropped("send_failed");
            }
        }
    }

    fn announce(&mut self, to: &[SocketAddr], seeds: Vec<SocketAddr>) {
        self.has_joined = true;
        self.membership.set_seeds(seeds);
        for address in to {
            self.membership.announce(*address, Instant::now());
        }
    }

    fn forget(&mut self, node: NodeId) {
        if let Some(saving) = &mut self.saving {
            saving.forget(node.clone());
        }
        self.roster_input(Input::Forget(node));
    }

    async fn leave(&mut self) {
        self.membership.leave(Instant::now());
        self.handle_outputs();
        if let (Some(saving), Some(members)) = (&self.saving, saved_members::members_to_save(&self.roster.view())) {
            // The thread's runtime ends next, and would cancel the write.
            let _ = saved_members::save(members, saving.folder.clone()).await;
        }
    }

    /// Publishes changed metadata at once, but the load only at its interval.
    fn own_changed(&mut self, own: &NodeMetadata) {
        self.load.set(own.load);
        let metadata = NodeMetadata { load: self.published.load, ..own.clone() };
        if metadata != self.published {
            self.publish_metadata(metadata);
        }
    }

    fn publish_metadata(&mut self, metadata: NodeMetadata) {
        let metadata = NodeMetadata { load: quantised(metadata.load), ..metadata };
        if let Err(error) = self.metadata.publish(&metadata) {
            tracing::error!(%error, "this node's metadata cannot be published");
            return;
        }
        self.published = metadata.clone();
        self.roster_input(Input::OwnMetadata(metadata));
    }

    fn roster_input(&mut self, input: Input) {
        let mut effects = std::mem::take(&mut self.effects);
        self.roster.handle(input, Instant::now(), &mut effects);
        self.roster_deadline = self.roster.next_deadline();
        for effect in effects.drain(..) {
            self.carry_out(effect);
        }
        self.effects = effects;
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::View(view) => {
                self.heartbeats.set_view(&view, Instant::now());
                self.publish(view);
            }
            Effect::WantLinks(wanted) => {
                self.metadata.set_members(&wanted);
                self.links.set_members(wanted);
            }
            Effect::Suspect(address) => self.membership.suspect(address, Instant::now()),
            Effect::Announce(address) => self.membership.announce(address, Instant::now()),
            Effect::GossipWith(address) => self.metadata.gossip_with(address),
            Effect::DownHint(member) => {
                if self.membership.down_hint(&member, Instant::now()) {
                    tracing::warn!(%member, "member's host refuses the link: its process has ended");
                    metrics::down_hint();
                }
            }
            Effect::AskEarlierProcess(address) => {
                let duplicate_id = self.duplicate_id.clone();
                let links = self.links.clone();
                tokio::spawn(async move { duplicate_id.check_address(&links, address).await });
            }
            Effect::NodeIdTaken(address) => self.duplicate_id.set_holder(address),
        }
    }

    fn publish(&mut self, view: Arc<View>) {
        let view = self.heartbeats.mark(view);
        metrics::view(&view);
        self.links.watch_for(&view);
        if let Some(saving) = &mut self.saving {
            saving.view_changed(&view, Instant::now());
        }
        self.views.send_replace(view);
    }

    fn heartbeat_effect(&mut self, effect: heartbeats::Effect) {
        let view = self.roster.view();
        match effect {
            heartbeats::Effect::Send(to, message) => {
                if let (Some(to), Ok(payload)) =
                    (view.members.get(&to.node_id), rmp_serde::to_vec(&(&self.me, message)))
                {
                    self.send(Kind::Heartbeat, to.address, &payload);
                }
            }
            heartbeats::Effect::Unresponsive(member) => {
                self.publish(view);
                tracing::warn!(%member, "member's heartbeats have stopped: other nodes take over its rooms");
                metrics::membership_change("unresponsive");
            }
            heartbeats::Effect::Responsive(member) => {
                self.publish(view);
                tracing::info!(%member, "unresponsive member answers again");
                metrics::membership_change("responsive");
            }
        }
    }

    /// Passes the outputs of heartbeats and foca to the socket and the roster until there are none left.
    fn handle_outputs(&mut self) {
        while let Some(effect) = self.heartbeats.poll_effect() {
            self.heartbeat_effect(effect);
        }

        while let Some(output) = self.membership.poll_output() {
            match output {
                Output::Send { to, payload } => self.send(Kind::Foca, to, &payload),
                Output::Changed(change) => {
                    log_change(&change);
                    self.roster_input(Input::Membership(change));
                }
            }
        }
    }
}

impl Saving {
    /// Members often join together, so the write is delayed to save them in one file.
    fn view_changed(&mut self, view: &View, now: Instant) {
        let differs = saved_members::members_to_save(view).is_some_and(|members| self.saved.as_ref() != Some(&members));
        if differs && !self.is_due {
            self.is_due = true;
            self.earliest = self.earliest.max(now + SAVE_DELAY);
        }
    }

    /// Writes at once: if no other node is left, no later change would cause a write.
    fn forget(&mut self, node: NodeId) {
        self.saved = None;
        saved_members::forget(node, self.folder.clone());
    }

    fn save_if_due(&mut self, view: &View, now: Instant) {
        if !self.is_due || now < self.earliest {
            return;
        }
        self.is_due = false;
        self.earliest = now + SAVE_INTERVAL;
        if let Some(members) = saved_members::members_to_save(view) {
            self.saved = Some(members.clone());
            drop(saved_members::save(members, self.folder.clone()));
        }
    }
}

fn kind_label(kind: Kind) -> &'static str {
    match kind {
        Kind::Foca => "foca",
        Kind::Chitchat => "chitchat",
        Kind::Heartbeat => "heartbeat",
    }
}
