//! One seed: random requests and faults, a quiet time, and the checks.

use crate::disk::{Bug, Disk, PAGE};
use crate::mistakes::{Clock, DAY_MS, KEEP, SHORT_KEEP, START_MS, settings};
use crate::network::Network;
use crate::promises::{Promise, TABLE, stored_entries};
use futures_util::FutureExt;
use object_store::ObjectStoreExt;
use parking_lot::Mutex;
use rand::prelude::*;
use starling_cluster::member::{BootId, MemberId, NodeId};
use starling_objects::{Entry, Evacuation, Objects, Unsecured, VOTE_INTERVAL};
use starling_runtime::{clock, simulation};
use starling_storage::Database;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const STEPS: usize = 50;
/// Time in which the nodes have to put everything right.
pub(crate) const QUIET_TIME: Duration = Duration::from_secs(40);

/// How often each thing has happened.
pub(crate) type Counts = BTreeMap<&'static str, usize>;

pub(crate) struct World {
    pub random: StdRng,
    pub network: Arc<Mutex<Network>>,
    pub nodes: Vec<NodeId>,
    /// The zone with which each node starts; may be empty.
    pub zones: Vec<&'static str>,
    /// One for each node, and then the bucket.
    pub disks: Vec<Disk>,
    /// Earlier states of the disks.
    snapshots: Vec<Disk>,
    /// Nodes that start from now on use the bucket.
    has_bucket: bool,
    boots: u64,
    pub requested: Vec<Promise>,
    pub acknowledged: Arc<Mutex<BTreeSet<Promise>>>,
    excused: BTreeSet<Promise>,
    /// Keys of which a copy has been changed or cut.
    damaged: BTreeSet<String>,
    bug: Option<Bug>,
    /// Whether the seed has retention, wrong clocks and wrong settings.
    has_mistakes: bool,
    clocks: Vec<Clock>,
    /// The node whose file has a short retention.
    misconfigured: Option<usize>,
}

impl World {
    pub(crate) fn new(seed: u64, sizes: RangeInclusive<i32>, bug: Option<Bug>, has_mistakes: bool) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let nodes: Vec<_> =
            (0..random.random_range(sizes)).filter_map(|number| NodeId::try_from(format!("n{number}")).ok()).collect();
        let [disks, snapshots] = [(); 2].map(|()| (0..=nodes.len()).map(|_| Disk::default()).collect());
        let loss = if random.random() { 0.0 } else { 0.05 };
        let network = Network {
            processes: BTreeMap::new(),
            apart: BTreeSet::new(),
            loss,
            random: StdRng::from_rng(&mut random),
            vote_random: StdRng::seed_from_u64(!seed),
        };
        let network = Arc::new(Mutex::new(network));
        let (requested, acknowledged, excused, damaged) = Default::default();

        Self {
            random,
            network,
            clocks: nodes.iter().map(|_| Clock::default()).collect(),
            zones: vec![""; nodes.len()],
            nodes,
            disks,
            snapshots,
            has_bucket: false,
            boots: 0,
            requested,
            acknowledged,
            excused,
            damaged,
            bug,
            has_mistakes,
            misconfigured: None,
        }
    }

    pub(crate) async fn run(mut self, is_verbose: bool) -> Result<Counts, String> {
        simulation::begin(clock::now(), START_MS);
        let bucket_from = self.random.random_range(0..5 * STEPS).saturating_sub(STEPS / 2);
        let mut counts = Counts::new();
        for step in 0..STEPS {
            self.has_bucket = step >= bucket_from;
            let node = self.random.random_range(0..self.nodes.len());
            self.start_nodes(if step == 0 { 1.0 } else { 0.4 }).await;

            let action = if self.has_mistakes && self.random.random_ratio(1, 8) {
                self.mistake(node)
            } else if self.random.random_ratio(3, 5) {
                self.request(node, step)
            } else {
                self.fault(node).await
            };

            *counts.entry(action).or_default() += 1;
            if is_verbose {
                let detail = if action == "request" { self.requested.last() } else { None };
                println!("{} n{node} {action} {detail:?}, bucket: {}", clock::calendar().unix_ms, self.has_bucket);
            }

            if self.random.random_ratio(3, 4) {
                self.network.lock().update_views();
            }
            sleep(Duration::from_millis([2, 20, 100, 500, 4_000][self.random.random_range(0..5)])).await;
        }

        self.heal().await;
        let promises = self.promises();

        let wanted_copies = if self.has_bucket { 1 } else { self.nodes.len().min(2) };
        for objects in (0..self.nodes.len()).filter_map(|node| self.objects(node)) {
            for promise in promises.difference(&self.excused) {
                let verdict = promise.check(&objects, &self.disks, wanted_copies).await;
                if is_verbose && verdict.is_err() {
                    self.print_copies(promise);
                }
                verdict?;
            }
        }

        counts.extend([
            ("kept", promises.difference(&self.excused).count()),
            ("last copy destroyed", promises.intersection(&self.excused).count()),
        ]);
        Ok(counts)
    }

    /// The acknowledged requests that no later one has undone.
    pub(crate) fn promises(&self) -> BTreeSet<Promise> {
        let mut promises = self.acknowledged.lock().clone();
        promises.retain(|promise| !self.requested.iter().any(|other| other.ends(promise)));
        promises
    }

    pub(crate) fn print_copies(&self, promise: &Promise) {
        for node in 0..self.nodes.len() {
            let entry = self.objects(node).and_then(|objects| objects.entry(&promise.entry().id));
            println!("n{node} has {} and {:?}", serde_json::json!(entry), self.disks[node].object(promise.key()));
        }
    }

    pub(crate) fn objects(&self, node: usize) -> Option<Arc<Objects>> {
        self.network.lock().processes.get(&self.nodes[node]).map(|process| Arc::clone(&process.objects))
    }

    pub(crate) fn request(&mut self, node: usize, step: usize) -> &'static str {
        let promise = match (self.random.random_range(0..10), self.requested.choose(&mut self.random).cloned()) {
            (0..2, Some(earlier)) => Promise::Deleted(earlier.key().into()),
            (2..4, Some(Promise::Attended(key, identity))) => Promise::Erased(key, identity),
            (4..8, Some(Promise::Attended(key, _))) => Promise::Attended(key, step.to_string()),
            (6..8, _) => Promise::Attended(format!("reports/RM_{step:012}.json"), step.to_string()),
            (8.., _) => Promise::Row(format!("recordings/EG_{step:012}/result")),
            _ if self.has_mistakes && self.random.random_ratio(1, 4) => Promise::Overdue(Promise::file_key(step, 200)),
            _ if self.has_mistakes => Promise::File(Promise::file_key(step, 100)),
            _ => Promise::File(format!("uploads/{:032}/FI_{step:020}/a.txt", 0)),
        };
        self.submit(node, promise)
    }

    /// Makes a request in a task of the node, if that runs.
    pub(crate) fn submit(&mut self, node: usize, promise: Promise) -> &'static str {
        let mut network = self.network.lock();
        let disk = self.disks[node].clone();
        let acknowledged = Arc::clone(&self.acknowledged);
        let Some(process) = network.processes.get_mut(&self.nodes[node]) else { return "nothing" };

        let objects = Arc::clone(&process.objects);
        self.requested.push(promise.clone());
        process.tasks.spawn(process.clock.run(async move {
            if promise.request(&objects).await.is_some() && disk.has_power() {
                acknowledged.lock().insert(promise);
            }
        }));

        "request"
    }

    /// Ends the previous mistake, and makes another one. The settings of a single node are those of its cluster.
    fn mistake(&mut self, node: usize) -> &'static str {
        self.correct_mistake();
        let kind = self.random.random_range(0..5);
        if kind % 2 == 0 {
            self.stop(node);
        }

        match kind {
            0 | 1 => self.clocks[node].set_ahead(200 * DAY_MS),
            2 | 3 => self.clocks[node].set_ahead(-200 * DAY_MS),
            _ if self.nodes.len() > 1 => self.misconfigured = Some(node),
            _ => return "nothing",
        }
        ["fast clock", "slow clock", "short retention"][kind / 2]
    }

    fn correct_mistake(&mut self) {
        self.clocks.iter().for_each(|clock| clock.set_ahead(0));
        if let Some(node) = self.misconfigured.take() {
            self.stop(node);
        }
    }

    async fn fault(&mut self, node: usize) -> &'static str {
        match self.random.random_range(0..20) {
            0..5 => {
                self.disks[node].state().writes_left.get_or_insert(self.random.random_range(0..20));
                "power loss during a write"
            }
            5..7 => {
                (0..self.nodes.len()).for_each(|node| self.stop(node));
                "power loss of all"
            }
            7..9 => {
                self.disks[node].state().is_full = true;
                "full disk"
            }
            9..11 => {
                self.network.lock().apart.insert(self.nodes[node].clone());
                "partition"
            }
            11..14 => {
                self.network.lock().apart.clear();
                self.disks.iter().for_each(|disk| disk.state().is_full = false);
                self.snapshots = self.disks.iter().map(Disk::snapshot).collect();
                "relief"
            }
            14 => self.drain(node).await,
            _ => self.destroy(node, false).await,
        }
    }

    /// A drained node loses its disk, which excuses the loss of no undamaged file.
    async fn drain(&mut self, node: usize) -> &'static str {
        let Some(objects) = self.objects(node) else { return "nothing" };
        objects.set_leaving(true);
        // Its requests end first, as its rooms do.
        sleep(Duration::from_secs(6)).await;
        if objects.evacuate(&mut Evacuation::default()).await == Unsecured::default() && self.disks[node].has_power() {
            return self.destroy(node, true).await;
        }
        objects.set_leaving(false);
        "refused drain"
    }

    async fn destroy(&mut self, node: usize, is_drained: bool) -> &'static str {
        let kind = if is_drained { 0 } else { self.random.random_range(1..6) };
        if kind < 4 {
            self.stop(node);
        }

        let elsewhere = stored_entries(&[&self.disks[..node], &self.disks[node + 1..]].concat()).await;
        let before = self.stored(node, elsewhere.clone()).await;
        match kind {
            0 | 1 => self.disks[node] = Disk::default(),
            2 => self.disks[node] = self.snapshots[node].snapshot(),
            3 => self.damage_database(node),
            _ => self.damage_object(node),
        }

        let after = self.stored(node, elsewhere).await;
        let was_evacuated = |it: &Promise| {
            is_drained && matches!(it, Promise::File(key) | Promise::Attended(key, _) if !self.damaged.contains(key))
        };
        self.excused.extend(before.difference(&after).filter(|it| !was_evacuated(it)).cloned());
        ["drain", "empty disk", "old disk", "damaged database", "damaged file"][kind.min(4)]
    }

    fn damage_database(&mut self, node: usize) {
        for file in &mut self.disks[node].state().files {
            for page in file.synced.pages.values_mut() {
                Arc::make_mut(page)[self.random.random_range(0..PAGE / 16)] ^= u8::from(self.random.random_ratio(1, 3));
            }
            file.written = file.synced.clone();
        }
    }

    fn damage_object(&mut self, node: usize) {
        let found =
            self.requested.iter().filter_map(|it| Some((it.key(), self.disks[node].object(it.key())?.to_vec())));
        let Some((key, mut bytes)) = found.choose(&mut self.random) else { return };

        if self.random.random() {
            bytes.truncate(bytes.len() / 2)
        } else {
            bytes.iter_mut().skip(12).take(1).for_each(|byte| *byte = b'x')
        }

        self.disks[node].state().objects.put(&key.into(), bytes.into()).now_or_never();
        self.damaged.insert(key.into());
    }

    /// The requests of which a good copy exists. `entries` are those of all disks but the node's.
    async fn stored(&self, node: usize, mut entries: Vec<Entry>) -> BTreeSet<Promise> {
        entries.extend(stored_entries(&self.disks[node..=node]).await);
        self.requested
            .iter()
            .filter(|it| it.is_stored(&self.disks, &entries, self.damaged.contains(it.key())))
            .cloned()
            .collect()
    }

    pub(crate) fn stop(&mut self, node: usize) {
        self.disks[node] = self.disks[node].crash(&mut self.random);
        self.network.lock().processes.remove(&self.nodes[node]);
    }

    async fn start_nodes(&mut self, share: f64) {
        for node in 0..self.nodes.len() {
            if !self.disks[node].has_power() {
                self.stop(node);
            }

            if self.objects(node).is_none() && self.random.random_bool(share) {
                self.start(node).await;
            }
        }
    }

    pub(crate) async fn start(&mut self, node: usize) {
        let disk = self.disks[node].clone();
        self.boots += 1;
        disk.state().bug = self.bug;

        if self.bug == Some(Bug::ForgottenDeletions) {
            let deleted = stored_entries(&self.disks[node..=node]).await.into_iter().filter(Entry::is_deleted);
            let _ = Database::in_directory(disk.clone()).write(TABLE, deleted.map(|it| (it.id, None)).collect()).await;
        }

        let me = MemberId { node_id: self.nodes[node].clone(), boot_id: BootId::after(None, self.boots) };
        let bucket = if self.has_bucket { self.disks.last().cloned() } else { None };
        let keep = match self.misconfigured {
            _ if !self.has_mistakes => Duration::ZERO,
            Some(wrong) if wrong == node => SHORT_KEEP,
            _ => KEEP,
        };

        let has_others = self.nodes.len() > 1 && self.bug != Some(Bug::LoneRetention);
        let config = settings(keep, has_others, self.bug != Some(Bug::TrustedClock));
        let zone = if self.bug == Some(Bug::NoZones) { "" } else { self.zones[node] };
        Network::start(&self.network, me, zone, disk, bucket, config, self.clocks[node].clone());
    }

    /// Ends all faults. As the manual says, the operator then deletes damaged databases.
    async fn heal(&mut self) {
        let had_slow_clock = self.clocks.iter().any(|clock| clock.ahead_ms() < 0);
        self.correct_mistake();
        for node in 0..self.nodes.len() {
            if !self.disks[node].has_power()
                || self.objects(node).is_some_and(|it| it.storage.shared().is_some() != self.has_bucket)
            {
                self.stop(node);
            }
            let mut state = self.disks[node].state();
            state.writes_left = None;
            state.is_full = false;
        }

        self.start_nodes(1.0).await;
        {
            let mut network = self.network.lock();
            network.apart = BTreeSet::new();
            network.loss = 0.0;
            network.update_views();
        }

        sleep(QUIET_TIME / 4).await;
        self.disks.iter().for_each(|disk| disk.state().names.retain(|name, _| !name.ends_with(".damaged")));
        sleep(QUIET_TIME).await;

        // Its last vote holds back the retention until the next one.
        if had_slow_clock {
            sleep(VOTE_INTERVAL).await;
        }
    }
}
