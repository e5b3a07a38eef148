//! Relay of datagrams after a migration: until a client uses the target's address, the source forwards its datagrams to the
//! target and the target's datagrams to the client, unread and still encrypted.

use crate::continuity::migration::wire::{Cast, Datagram, MIGRATION};
use crate::local_rooms::LocalRooms;
use crate::participant::message::ParticipantMessage;
use bytes::Bytes;
use dashmap::DashMap;
use futures_util::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CastError, Urgency};
use starling_media::command::{DatagramRelay, LateDatagram, MediaCommand, RelayTarget};
use starling_media::id::{ConnectionId, PeerId};
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use starling_runtime::encoding::encode;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// Datagrams in one queue: from the clients of one room to the target, to one client, or for peers that are not imported yet.
/// Beyond this, datagrams are dropped, as by a network.
pub(crate) const WAITING_DATAGRAMS_MAX: usize = 4_096;
/// Datagrams in one message between nodes, about 80 KB.
pub(crate) const DATAGRAM_BATCH_MAX: usize = 64;
/// Time for which datagrams are collected into one message, because each message wakes two nodes. It is short compared with
/// the 20 ms between two audio packets.
pub(crate) const DATAGRAM_BATCH_DELAY: Duration = Duration::from_millis(3);
/// Time for which datagrams wait for their peer's import.
pub(crate) const EARLY_DATAGRAM_WAIT: Duration = Duration::from_secs(2);
/// Time since a session migrated away during which its client may reject this node's address: libwebrtc prunes an address soon
/// after it has switched to another one, and forgets that after 30 s.
pub(crate) const ADDRESS_ABANDONED: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(35);

/// The datagram relays in which this node is source or target.
#[derive(Debug, Default)]
pub struct DatagramRelays {
    /// Peers that migrated away: the node that serves them now, and the worker here that still receives their datagrams.
    departed_peers: DashMap<PeerId, (MemberId, usize)>,
    /// The departed peers whose clients never switch their address, with their workers.
    lasting: DashMap<PeerId, usize>,
    arrived: Mutex<ArrivedPeers>,
    /// Sessions that migrated away recently, by sid, and when.
    departed_sessions: DashMap<String, Instant>,
}

/// Peers that migrated to this node.
#[derive(Debug, Default)]
struct ArrivedPeers {
    /// From the source and its peer id to the peer id here and its worker.
    peers: BTreeMap<(MemberId, PeerId), (PeerId, usize)>,
    /// Datagrams that arrived before their peer was imported, oldest first. The source forwards them as soon as it has exported
    /// the peer.
    early: VecDeque<(Instant, (MemberId, PeerId), SocketAddr, Bytes)>,
}

impl DatagramRelays {
    /// The lock needs no poisoning: the tables are consistent after every statement that could panic.
    fn arrived(&self) -> MutexGuard<'_, ArrivedPeers> {
        self.arrived.lock()
    }

    /// Number of peers that another node serves, and whose clients are about to switch to its address.
    pub fn active_peers(&self) -> usize {
        self.departed_peers.len().saturating_sub(self.lasting.len())
    }

    /// Number of WHIP and WHEP sessions whose datagrams this node relays.
    pub fn lasting_peers(&self) -> usize {
        self.lasting.len()
    }

    /// Closes the connections of these sessions. Returns whether there were any.
    pub fn close_lasting(&self, context: &LocalRooms) -> bool {
        let closed = self
            .lasting
            .iter()
            .filter(|it| context.send(*it.value(), MediaCommand::CloseRelayed { peer: *it.key() }).is_ok());
        closed.count() > 0
    }

    /// Records sessions that have migrated away.
    pub fn record_departed(&self, sids: &BTreeSet<String>) {
        let now = clock::now();
        self.departed_sessions.retain(|_, at| now.saturating_duration_since(*at) < ADDRESS_ABANDONED.end);
        for sid in sids {
            self.departed_sessions.insert(sid.clone(), now);
        }
    }

    /// Whether a client that returns to this node still rejects its address, see [`ADDRESS_ABANDONED`].
    pub fn has_abandoned_address(&self, sid: &str) -> bool {
        let left = self.departed_sessions.get(sid).map(|at| clock::now().saturating_duration_since(*at));
        left.is_some_and(|age| ADDRESS_ABANDONED.contains(&age))
    }

    /// Called after the peer's import was sent to its worker: delivers the datagrams that arrived early, and later ones
    /// directly.
    pub fn peer_imported(&self, context: &LocalRooms, from: &MemberId, theirs: PeerId, ours: PeerId, worker: usize) {
        let key = (from.clone(), theirs);
        let mut arrived = self.arrived();
        for (at, of, remote, datagram) in std::mem::take(&mut arrived.early) {
            if of == key {
                deliver(context, ours, worker, remote, datagram);
            } else {
                arrived.early.push_back((at, of, remote, datagram));
            }
        }

        arrived.peers.insert(key, (ours, worker));
    }

    /// Ends the relay of a peer that failed to import or that no longer needs it.
    pub fn remove_peer(&self, from: &MemberId, theirs: PeerId) {
        self.arrived().peers.remove(&(from.clone(), theirs));
    }

    /// Handles datagrams from the other end of a relay.
    pub fn receive(&self, context: &LocalRooms, from: &MemberId, cast: Cast) {
        let mut batches = WorkerBatches::default();
        match cast {
            Cast::FromClients(datagrams) => {
                let mut arrived = self.arrived();
                for Datagram { peer, remote, payload } in datagrams {
                    let Some(remote) = remote else { continue };
                    let key = (from.clone(), peer);
                    match arrived.peers.get(&key) {
                        Some((peer, worker)) => batches.add_received(*worker, *peer, remote, payload.bytes()),
                        None => arrived.queue_early(key, remote, payload.bytes()),
                    }
                }
            }
            Cast::ToClients(datagrams) => {
                for Datagram { peer, payload, .. } in datagrams {
                    let known = self.departed_peers.get(&peer).filter(|known| known.0 == *from).map(|known| known.1);
                    let Some(worker) = known else { continue };
                    batches.add_outgoing(worker, peer, payload.bytes());
                }
            }
        }

        for (worker, commands) in batches.0 {
            // An overloaded worker loses them, as a network would; `send` counts the refusal.
            let _ = context.send(worker, MediaCommand::Batch(commands));
        }
    }
}

/// Commands for each worker, sent as one batch, so that the worker wakes once.
#[derive(Debug, Default)]
struct WorkerBatches(BTreeMap<usize, Vec<MediaCommand>>);

impl WorkerBatches {
    fn add_received(&mut self, worker: usize, peer: PeerId, remote: SocketAddr, datagram: Bytes) {
        let connection = ConnectionId::relayed(peer);
        let commands = self.0.entry(worker).or_default();
        match commands.last_mut() {
            Some(MediaCommand::ReceiveRelayed { connection: last, remote: at, datagrams })
                if (*last, *at) == (connection, remote) =>
            {
                datagrams.push(datagram);
            }
            _ => commands.push(MediaCommand::ReceiveRelayed { connection, remote, datagrams: vec![datagram] }),
        }
    }

    fn add_outgoing(&mut self, worker: usize, peer: PeerId, datagram: Bytes) {
        let commands = self.0.entry(worker).or_default();
        match commands.last_mut() {
            Some(MediaCommand::SendRelayed { peer: last, datagrams }) if *last == peer => datagrams.push(datagram),
            _ => commands.push(MediaCommand::SendRelayed { peer, datagrams: vec![datagram] }),
        }
    }
}

/// An overloaded worker loses the datagram, as a network would; `send` counts the refusal.
fn deliver(context: &LocalRooms, peer: PeerId, worker: usize, remote: SocketAddr, datagram: Bytes) {
    let connection = ConnectionId::relayed(peer);
    let datagrams = vec![datagram];
    let _ = context.send(worker, MediaCommand::ReceiveRelayed { connection, remote, datagrams });
}

impl ArrivedPeers {
    fn queue_early(&mut self, key: (MemberId, PeerId), remote: SocketAddr, datagram: Bytes) {
        let now = clock::now();
        let old = |at: Instant| now.saturating_duration_since(at) > EARLY_DATAGRAM_WAIT;
        while self.early.len() >= WAITING_DATAGRAMS_MAX || self.early.front().is_some_and(|(at, ..)| old(*at)) {
            self.early.pop_front();
        }
        self.early.push_back((now, key, remote, datagram));
    }
}

/// Source: forwards datagrams that still arrive for these peers to `to`, until none arrives for a while.
pub(crate) fn relay_to(context: &Arc<LocalRooms>, to: &MemberId, peers: &[(PeerId, usize)], is_lasting: bool) {
    let (queue, mut datagrams_in) = mpsc::channel::<LateDatagram>(WAITING_DATAGRAMS_MAX);
    for (peer, worker) in peers {
        context.datagram_relays.departed_peers.insert(*peer, (to.clone(), *worker));
        if is_lasting {
            context.datagram_relays.lasting.insert(*peer, *worker);
        }
        let relay = MediaCommand::RelayPeer { peer: *peer, to: RelayTarget::Node(queue.clone()) };
        // If the worker refuses the command, the client is unreachable until it uses the target's address.
        let _ = context.send(*worker, relay);
    }

    drop(queue);
    let context = Arc::clone(context);
    let to = to.clone();
    let peers: Vec<PeerId> = peers.iter().map(|(peer, _)| *peer).collect();
    tokio::spawn(async move {
        let mut batch = Vec::new();
        // Workers close their end of the channel when no datagram has arrived for a while.
        while datagrams_in.recv_many(&mut batch, DATAGRAM_BATCH_MAX).await > 0 {
            let room = DATAGRAM_BATCH_MAX - batch.len();
            if room > 0 {
                tokio::time::sleep(DATAGRAM_BATCH_DELAY).await;
                let _ = datagrams_in.recv_many(&mut batch, room).now_or_never();
            }

            let datagrams = batch.drain(..).map(|LateDatagram { peer, remote, datagram }| {
                let payload = Blob::from(datagram);
                Datagram { peer, remote: Some(remote), payload }
            });
            if let Err(CastError::NoLink(_)) = cast(&context, &to, &Cast::FromClients(datagrams.collect()))
                && !is_lasting
            {
                break;
            }
        }

        for peer in peers {
            context.datagram_relays.departed_peers.remove(&peer);
            context.datagram_relays.lasting.remove(&peer);
        }
    });
}

/// Target: the paths back to clients through the source, for all peers of one import.
#[derive(Debug, Default)]
pub(crate) struct ReturnPaths(Vec<ReturnPath>);

#[derive(Debug)]
struct ReturnPath {
    /// The peer id at the source, and the one here.
    theirs: PeerId,
    ours: PeerId,
    /// Receives [`ParticipantMessage::RelayLost`].
    participant: ActorRef<ParticipantMessage>,
    datagrams: mpsc::Receiver<Bytes>,
}

impl ReturnPaths {
    /// Creates the path for one peer. It carries no datagrams before [`ReturnPaths::start`].
    pub(crate) fn open(
        &mut self,
        theirs: PeerId,
        ours: PeerId,
        participant: ActorRef<ParticipantMessage>,
    ) -> DatagramRelay {
        let (out, datagrams) = mpsc::channel(WAITING_DATAGRAMS_MAX);
        self.0.push(ReturnPath { theirs, ours, participant, datagrams });
        DatagramRelay { connection: ConnectionId::relayed(ours), out }
    }

    /// Sends the workers' datagrams for these clients to the source, until the workers close their ends.
    pub(crate) fn start(mut self, context: &Arc<LocalRooms>, from: &MemberId) {
        let context = Arc::clone(context);
        let from = from.clone();
        tokio::spawn(async move {
            let mut batch = Vec::new();
            let mut ended = Vec::new();
            while !self.0.is_empty() {
                poll_fn(|context| self.poll(context, &mut batch, &mut ended)).await;
                tokio::time::sleep(DATAGRAM_BATCH_DELAY).await;
                let _ = poll_fn(|context| self.poll(context, &mut batch, &mut ended)).now_or_never();
                for theirs in ended.drain(..) {
                    context.datagram_relays.remove_peer(&from, theirs);
                }

                let mut rest = batch.drain(..).peekable();
                while rest.peek().is_some() {
                    let datagrams = rest.by_ref().take(DATAGRAM_BATCH_MAX).collect();
                    if let Err(CastError::NoLink(_)) = cast(&context, &from, &Cast::ToClients(datagrams)) {
                        for way in self.0.drain(..) {
                            // The participant may have ended.
                            let _ = way.participant.cast(ParticipantMessage::RelayLost { peer: way.ours });
                            context.datagram_relays.remove_peer(&from, way.theirs);
                        }
                        break;
                    }
                }
            }
        });
    }

    /// Collects datagrams of all paths, at most one batch of each, and the peers whose paths have ended.
    fn poll(&mut self, context: &mut Context<'_>, batch: &mut Vec<Datagram>, ended: &mut Vec<PeerId>) -> Poll<()> {
        let mut found = Vec::new();
        self.0.retain_mut(|way| {
            let taken = way.datagrams.poll_recv_many(context, &mut found, DATAGRAM_BATCH_MAX);
            batch.extend(found.drain(..).map(|datagram| Datagram {
                peer: way.theirs,
                remote: None,
                payload: Blob::from(datagram),
            }));
            let is_over = taken == Poll::Ready(0);
            ended.extend(is_over.then_some(way.theirs));
            !is_over
        });

        if batch.is_empty() && ended.is_empty() { Poll::Pending } else { Poll::Ready(()) }
    }
}

/// A full link window loses the datagrams, as a network would.
fn cast(context: &LocalRooms, to: &MemberId, cast: &Cast) -> Result<(), CastError> {
    let Ok(body) = encode(cast) else { return Ok(()) };
    let sent = context.cluster.cast(to, MIGRATION.topic, Urgency::Needed, body);
    if sent.is_err() {
        metrics::counter!("starling_handover_datagrams_lost_total").increment(1);
    }
    sent
}
