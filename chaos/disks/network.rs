//! The processes of the nodes, their views of each other, and the calls between them.

use crate::disk::{Bug, Disk};
use crate::mistakes::Clock;
use bytes::Bytes;
use parking_lot::Mutex;
use rand::RngExt;
use rand::rngs::StdRng;
use starling_cluster::member::{LinkState, MemberId, NodeId, NodeMetadata, Role};
use starling_cluster::messaging::{BoxFuture, CallError, CastError, ClusterHandle, IncomingMessage, Topic, Urgency};
use starling_cluster::{SingleNode, View};
use starling_objects::{GetVote, KeepCopy, Objects, ObjectsConfig};
use starling_runtime::service::{Routes, is_request};
use starling_storage::{Database, Storage, Store};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Dropping it ends the process.
pub(crate) struct Process {
    pub objects: Arc<Objects>,
    pub tasks: JoinSet<()>,
    pub clock: Clock,
    routes: Routes,
    disk: Disk,
    view: watch::Sender<Arc<View>>,
}

pub(crate) struct Network {
    pub processes: BTreeMap<NodeId, Process>,
    /// The smaller side of a partition.
    pub apart: BTreeSet<NodeId>,
    /// The share of messages that are lost.
    pub loss: f64,
    pub random: StdRng,
    /// Votes have a generator of their own, so that they do not change the course of a seed.
    pub vote_random: StdRng,
}

impl Network {
    pub(crate) fn start(
        network: &Arc<Mutex<Self>>,
        me: MemberId,
        zone: &str,
        disk: Disk,
        bucket: Option<Disk>,
        config: ObjectsConfig,
        clock: Clock,
    ) {
        let metadata = NodeMetadata {
            roles: [Role::Room, Role::Record].into(),
            zone: zone.into(),
            ..NodeMetadata::new(me.clone())
        };
        let view = watch::Sender::new(Arc::clone(&SingleNode::new(metadata).view().borrow()));
        let storage =
            Storage::simulated(Store::of(disk.clone()), Database::in_directory(disk.clone()), bucket.map(Store::of));
        let handle = Handle { network: Arc::downgrade(network), me: me.clone(), view: view.subscribe() };
        let objects = clock.call(|| Objects::new(config, Arc::new(storage), Arc::new(handle)));
        let mut routes = Routes::default();
        objects.register(&mut routes);
        let running = Arc::clone(&objects);
        let run = async move { running.run(Box::new(|| Box::pin(async { Some(Vec::new()) }))).await };
        let tasks = JoinSet::from_iter([clock.run(run)]);

        network.lock().processes.insert(me.node_id, Process { objects, tasks, clock, routes, disk, view });
    }

    /// Lets each node see the nodes that it can reach.
    pub(crate) fn update_views(&self) {
        for process in self.processes.values() {
            let View { me, generation, members: before } = View::clone(&process.view.borrow());
            let mut members: BTreeMap<_, _> =
                self.processes.iter().map(|(id, it)| (id.clone(), it.view.borrow().members[id].clone())).collect();
            members.retain(|_, member| member.id == me || self.connects(&me, &member.id));
            members.values_mut().filter(|member| member.id != me).for_each(|member| member.link = LinkState::Up);
            if members != before {
                process.view.send_replace(Arc::new(View { me, generation: generation + 1, members }));
            }
        }
    }

    fn connects(&self, one: &MemberId, other: &MemberId) -> bool {
        let runs = |id: &MemberId| {
            self.processes.get(&id.node_id).is_some_and(|it| it.disk.has_power() && it.view.borrow().me == *id)
        };
        runs(one) && runs(other) && self.apart.contains(&one.node_id) == self.apart.contains(&other.node_id)
    }

    fn deliver(&mut self, to: &MemberId, message: IncomingMessage) -> Option<()> {
        let process = self.processes.get_mut(&to.node_id)?;
        let is_ignored = match process.disk.state().bug {
            Some(Bug::NoCopies) => is_request::<KeepCopy>(&message.body),
            Some(Bug::NoVotes) => is_request::<GetVote>(&message.body),
            _ => false,
        };
        if is_ignored {
            return None;
        }

        if let Some(work) = process.clock.call(|| process.routes.dispatch(message)) {
            process.tasks.spawn(process.clock.run(work));
        }
        Some(())
    }

    fn generator(&mut self, is_vote: bool) -> &mut StdRng {
        if is_vote { &mut self.vote_random } else { &mut self.random }
    }
}

#[derive(Debug)]
struct Handle {
    network: Weak<Mutex<Network>>,
    me: MemberId,
    view: watch::Receiver<Arc<View>>,
}

impl Handle {
    /// The way of one message; `None` if it is lost.
    async fn travel(&self, to: &MemberId, is_vote: bool) -> Option<()> {
        let delay_ms = self.network.upgrade()?.lock().generator(is_vote).random_range(1..20);
        sleep(Duration::from_millis(delay_ms)).await;
        let network = self.network.upgrade()?;
        let network = &mut *network.lock();
        let loss = network.loss;
        (network.connects(&self.me, to) && !network.generator(is_vote).random_bool(loss)).then_some(())
    }
}

impl ClusterHandle for Handle {
    fn view(&self) -> watch::Receiver<Arc<View>> {
        self.view.clone()
    }

    fn set_draining(&self, _: bool) {}

    fn set_ready(&self, _: bool) {}

    fn set_roles(&self, _: BTreeSet<Role>) {}

    fn cast(&self, to: &MemberId, _: Topic, _: Urgency, _: Bytes) -> Result<(), CastError> {
        Err(CastError::NoLink(to.clone()))
    }

    fn call<'a>(
        &'a self,
        to: &'a MemberId,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>> {
        let exchange = async move {
            let (reply, answer) = oneshot::channel();
            let is_vote = is_request::<GetVote>(&body);
            self.travel(to, is_vote).await?;
            self.network
                .upgrade()?
                .lock()
                .deliver(to, IncomingMessage { from: self.me.clone(), topic, body, reply: Some(reply) })?;
            let answer = answer.await.ok()?.ok();
            self.travel(to, is_vote).await.and(answer)
        };

        let lost = || CallError::Unreachable { to: to.clone(), was_sent: true };
        Box::pin(async move { timeout(limit, exchange).await.ok().flatten().ok_or_else(lost) })
    }
}
