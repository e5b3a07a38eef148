//! Cluster of three nodes in one process. Its links deliver at once; tests can cut and block them and make them lose
//! messages.

use super::{Signer, node_metadata};
use crate::Operator;
use crate::rooms::Rooms;
use bytes::Bytes;
use starling_cluster::View;
use starling_cluster::member::{LinkState, Member, MemberId, MemberState, NodeMetadata, Role};
use starling_cluster::messaging::{
    BoxFuture, CallError, CastError, ClusterHandle, IncomingMessage, MessageHandler, Topic, Urgency,
};
use starling_media::command::{MediaCommand, MediaEvent};
use starling_media::worker::MediaPlane;
use starling_room_logic::RoomsConfig;
use starling_runtime::service::{Inbox, RELAY, Routes};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};

/// State of all links.
#[derive(Debug, Default)]
struct Links {
    nodes: BTreeMap<MemberId, Arc<dyn MessageHandler>>,
    views: Vec<watch::Sender<Arc<View>>>,
    full: BTreeSet<(MemberId, MemberId)>,
    cut: BTreeSet<(MemberId, MemberId)>,
    /// Number of casts that each direction of a link still loses.
    losses: BTreeMap<(MemberId, MemberId), u32>,
    /// Time that the answers of a node take.
    lags: BTreeMap<MemberId, Duration>,
}

#[derive(Debug)]
struct FakeCluster {
    me: MemberId,
    links: Arc<Mutex<Links>>,
    view: watch::Sender<Arc<View>>,
}

impl FakeCluster {
    /// Handler of the receiving node; `None` if the link loses the message.
    fn way(&self, to: &MemberId, is_cast: bool) -> Result<Option<Arc<dyn MessageHandler>>, CastError> {
        let way = (self.me.clone(), to.clone());
        let mut links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        if links.cut.contains(&way) {
            return Err(CastError::NoLink(to.clone()));
        }
        if links.full.contains(&way) {
            return Err(CastError::Congested(to.clone()));
        }
        if is_cast && let Some(losses) = links.losses.get_mut(&way).filter(|losses| **losses > 0) {
            *losses -= 1;
            return Ok(None);
        }

        links.nodes.get(to).cloned().map(Some).ok_or_else(|| CastError::NoLink(to.clone()))
    }

    /// Publishes a change of this node's metadata: changes it in the views of all nodes.
    fn say(&self, change: impl Fn(&mut NodeMetadata)) {
        let views = self.links.lock().unwrap_or_else(PoisonError::into_inner).views.clone();
        for view in views {
            view.send_modify(|view| {
                let mut changed = View::clone(view);
                let member = changed.members.get_mut(&self.me.node_id);
                if let Some(facts) = member.and_then(|member| member.metadata.as_mut()) {
                    change(facts);
                }
                *view = Arc::new(changed);
            });
        }
    }
}

impl ClusterHandle for FakeCluster {
    fn view(&self) -> watch::Receiver<Arc<View>> {
        self.view.subscribe()
    }

    fn set_ready(&self, _: bool) {}

    fn set_draining(&self, draining: bool) {
        self.say(|facts| facts.draining = draining);
    }

    fn set_roles(&self, roles: BTreeSet<Role>) {
        self.say(|facts| facts.roles.clone_from(&roles));
    }

    fn cast(&self, to: &MemberId, topic: Topic, _urgency: Urgency, body: Bytes) -> Result<(), CastError> {
        if let Some(handler) = self.way(to, topic == RELAY)? {
            handler.handle_message(IncomingMessage { from: self.me.clone(), topic, body, reply: None });
        }
        Ok(())
    }

    fn call<'a>(
        &'a self,
        to: &'a MemberId,
        topic: Topic,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        Box::pin(async move {
            let late = CallError::TimedOut { to: to.clone(), timeout };
            let Some(handler) = self.way(to, false)? else { return Err(late) };
            let (reply, answer) = oneshot::channel();
            handler.handle_message(IncomingMessage { from: self.me.clone(), topic, body, reply: Some(reply) });

            let lag = self.links.lock().unwrap().lags.get(to).copied();
            let answer = async {
                if let Some(lag) = lag {
                    tokio::time::sleep(lag).await;
                }
                answer.await
            };

            match tokio::time::timeout(timeout, answer).await {
                Ok(Ok(Ok(body))) => Ok(body),
                Ok(Ok(Err(rejection))) => Err(rejection.into_error(to)),
                Ok(Err(_)) | Err(_) => Err(late),
            }
        })
    }
}

/// Node of the cluster.
pub(crate) struct ClusterNode {
    pub rooms: Rooms,
    pub operator: Operator,
    pub id: MemberId,
    peers: Arc<FakeCluster>,
    /// Commands to the media workers, which a test may answer.
    pub commands: Vec<mpsc::Receiver<MediaCommand>>,
    pub events: mpsc::Sender<MediaEvent>,
}

/// Cluster of three nodes.
pub(crate) struct Cluster {
    pub nodes: Vec<ClusterNode>,
    links: Arc<Mutex<Links>>,
}

impl Cluster {
    pub(crate) async fn start(change: impl Fn(&mut RoomsConfig)) -> Self {
        let links = Arc::new(Mutex::new(Links::default()));
        let names = ["ND_1", "ND_2", "ND_3"];
        let mut nodes = Vec::new();
        for name in names {
            let mut config = RoomsConfig::new(Arc::new(Signer));
            config.test_faults = true;
            config.node.node_id = name.into();
            change(&mut config);

            let (media, commands) = MediaPlane::without_workers(1);
            let (events, receiver) = mpsc::channel(64);
            let (inbox, handler) = Inbox::open();
            let id = node_metadata(name).member;
            let view = watch::Sender::new(Arc::new(view_of(name, &names)));
            links.lock().unwrap().views.push(view.clone());

            let peers = Arc::new(FakeCluster { me: id.clone(), links: Arc::clone(&links), view });
            links.lock().unwrap().nodes.insert(id.clone(), handler);
            let rooms = Rooms::start(config, media, receiver, peers.clone()).await.unwrap();

            let mut routes = Routes::default();
            rooms.register(&mut routes);
            let routes = routes.finish().unwrap();
            tokio::spawn(inbox.serve(Arc::clone(&routes), peers.view()));
            let operator = Operator::new(peers.clone(), routes);
            nodes.push(ClusterNode { rooms, operator, id, peers, commands, events });
        }

        // Directory nodes assign no rooms until hosts had time to register theirs.
        tokio::time::sleep(Duration::from_secs(2)).await;
        Self { nodes, links }
    }

    fn way(&self, from: usize, to: usize) -> (MemberId, MemberId) {
        (self.nodes[from].id.clone(), self.nodes[to].id.clone())
    }

    /// Fills the window of a link, or empties it.
    pub(crate) fn set_full(&self, from: usize, to: usize, full: bool) {
        let way = self.way(from, to);
        let mut links = self.links.lock().unwrap();
        if full {
            links.full.insert(way)
        } else {
            links.full.remove(&way)
        };
    }

    /// Makes a link lose its next relay casts.
    pub(crate) fn lose(&self, from: usize, to: usize, casts: u32) {
        self.links.lock().unwrap().losses.insert(self.way(from, to), casts);
    }

    /// Cuts the link between two nodes until [`Cluster::restore`].
    pub(crate) fn cut(&self, one: usize, other: usize) {
        let ways = [self.way(one, other), self.way(other, one)];
        let mut links = self.links.lock().unwrap();
        let mut lost = Vec::new();
        for (from, to) in ways {
            lost.extend(links.nodes.get(&to).cloned().map(|handler| (handler, from.clone())));
            links.cut.insert((from, to));
        }
        drop(links);
        lost.iter().for_each(|(handler, member)| handler.link_lost(member));
    }

    /// Restores a link.
    pub(crate) fn restore(&self, one: usize, other: usize) {
        let mut links = self.links.lock().unwrap();
        links.cut.remove(&self.way(one, other));
        links.cut.remove(&self.way(other, one));
    }

    /// Publishes whether a node is draining.
    pub(crate) fn set_draining(&self, node: usize, draining: bool) {
        self.nodes[node].peers.set_draining(draining);
    }

    /// Delays the answers of a node.
    pub(crate) fn set_lag(&self, node: usize, lag: Duration) {
        self.links.lock().unwrap().lags.insert(self.nodes[node].id.clone(), lag);
    }

    /// Stops a node. All other nodes consider it dead.
    pub(crate) fn kill(&self, node: usize) {
        let others: Vec<usize> = (0..self.nodes.len()).filter(|other| *other != node).collect();
        others.iter().for_each(|other| self.cut(node, *other));
        self.links.lock().unwrap().nodes.remove(&self.nodes[node].id);

        for other in others {
            self.nodes[other].peers.view.send_modify(|view| {
                let mut changed = View::clone(view);
                changed.generation += 1;
                let member = changed.members.get_mut(&self.nodes[node].id.node_id).unwrap();
                member.state = MemberState::Dead;
                member.link = LinkState::Down;
                *view = Arc::new(changed);
            });
        }
    }

    /// Makes a node silent. The other nodes suspect it.
    pub(crate) fn silence(&self, node: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            self.set_full(node, other, true);
            self.set_full(other, node, true);
            self.nodes[other].peers.view.send_modify(|view| {
                let mut changed = View::clone(view);
                let member = changed.members.get_mut(&self.nodes[node].id.node_id).unwrap();
                member.state = MemberState::Suspect;
                member.link = LinkState::Silent;
                *view = Arc::new(changed);
            });
        }
    }

    /// Splits the cluster: nodes of different parts consider each other dead. A single part with all nodes heals it.
    pub(crate) fn partition(&self, parts: &[&[usize]]) {
        let part_of = |node: usize| parts.iter().position(|part| part.contains(&node));
        for one in 0..self.nodes.len() {
            for other in 0..one {
                if part_of(one) == part_of(other) { self.restore(one, other) } else { self.cut(one, other) }
            }
        }

        for (one, node) in self.nodes.iter().enumerate() {
            node.peers.view.send_modify(|view| {
                let mut changed = View::clone(view);
                changed.generation += 1;
                for (other, far) in self.nodes.iter().enumerate().filter(|(other, _)| *other != one) {
                    let member = changed.members.get_mut(&far.id.node_id).unwrap();
                    let near = part_of(one) == part_of(other);
                    member.state = if near { MemberState::Serving } else { MemberState::Dead };
                    member.link = if near { LinkState::Up } else { LinkState::Down };
                }
                *view = Arc::new(changed);
            });
        }
    }

    /// Sends a cast with the given body.
    pub(crate) fn cast(&self, from: usize, to: usize, topic: u16, body: Vec<u8>) {
        let to = self.nodes[to].id.clone();
        self.nodes[from].peers.cast(&to, Topic(topic), Urgency::Needed, body.into()).unwrap();
    }

    /// Sends a call with the given body.
    pub(crate) async fn call(&self, from: usize, to: usize, topic: u16, body: Vec<u8>) -> Result<Bytes, CallError> {
        let to = self.nodes[to].id.clone();
        self.nodes[from].peers.call(&to, Topic(topic), body.into(), Duration::from_secs(1)).await
    }
}

fn view_of(me: &str, names: &[&str]) -> View {
    let members = names.iter().map(|name| {
        let facts = node_metadata(name);
        let link = if *name == me { LinkState::Own } else { LinkState::Up };
        let member = Member {
            id: facts.member.clone(),
            address: ([127, 0, 0, 1], 1).into(),
            state: MemberState::Serving,
            link,
            round_trip: Duration::ZERO,
            metadata: Some(facts),
        };
        (member.id.node_id.clone(), member)
    });
    View { me: node_metadata(me).member, generation: 1, members: members.collect() }
}
