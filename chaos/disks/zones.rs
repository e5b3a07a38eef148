//! One seed of a cluster in three zones: requests, short cuts, outages and drains, and then the loss of one zone with its disks.
//! Nothing excuses a broken promise here.

use crate::disk::Disk;
use crate::mistakes::START_MS;
use crate::promises::Promise;
use crate::world::{Counts, QUIET_TIME, World};
use rand::prelude::*;
use starling_objects::{Evacuation, Unsecured};
use starling_runtime::zones::SECOND_COPY_WAIT;
use starling_runtime::{clock, simulation};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const ZONES: [&str; 3] = ["a", "b", "c"];
const STEPS_MAX: usize = 30;
/// Longest cut that the membership does not notice, milliseconds.
const CUT_MS_MAX: u64 = 1_500;
/// Time in which a request ends, whatever has failed.
const REQUEST_TIME: Duration = SECOND_COPY_WAIT.saturating_mul(2);

impl World {
    pub(crate) async fn lose_zone(mut self, is_verbose: bool) -> Result<Counts, String> {
        simulation::begin(clock::now(), START_MS);
        for (node, zone) in self.zones.iter_mut().enumerate() {
            *zone = ZONES[if node < ZONES.len() { node } else { self.random.random_range(0..ZONES.len()) }];
        }
        self.start_zones(&ZONES).await;
        sleep(REQUEST_TIME).await;

        let mut counts = Counts::new();
        let mut node = 0;
        for step in 0..self.random.random_range(1..=STEPS_MAX) {
            self.start_zones(&ZONES).await;
            node = self.random.random_range(0..self.nodes.len());
            let action = match self.random.random_range(0..16) {
                0 => self.work_alone(node, step).await?,
                1 | 2 => self.replace(node).await,
                3..6 => self.cut_off(node, step).await,
                _ => self.request(node, step),
            };

            *counts.entry(action).or_default() += 1;
            if is_verbose {
                println!(
                    "{} n{node} in {} {action} {:?}",
                    clock::calendar().unix_ms,
                    self.zones[node],
                    self.requested.last()
                );
            }
            sleep(Duration::from_millis([2, 20, 100, 500, 4_000][self.random.random_range(0..5)])).await;
        }

        // The zone of the last step is the most likely to have the only copy of something.
        let lost =
            if self.random.random() { self.zones[node] } else { ZONES[self.random.random_range(0..ZONES.len())] };
        let remaining: Vec<&str> = ZONES.into_iter().filter(|zone| *zone != lost).collect();
        for node in self.nodes_in(lost) {
            self.stop(node);
            self.disks[node] = Disk::default();
        }

        self.network.lock().apart.clear();
        self.network.lock().loss = 0.0;
        self.start_zones(&remaining).await;
        sleep(QUIET_TIME).await;

        let promises = self.promises();
        for promise in &promises {
            let verdict = self.check_in(&remaining, promise).await;
            if is_verbose && verdict.is_err() {
                self.print_copies(promise);
            }
            verdict.map_err(|violation| format!("without zone {lost}, {violation}"))?;
        }

        counts.insert("kept", promises.len());
        Ok(counts)
    }

    /// Each node of these zones must serve the promise, and each of the zones must have its bytes.
    async fn check_in(&self, zones: &[&str], promise: &Promise) -> Result<(), String> {
        for objects in (0..self.nodes.len()).filter_map(|node| self.objects(node)) {
            promise.check(&objects, &self.disks, 2).await?;
        }

        for zone in zones {
            let disks: Vec<Disk> = self.nodes_in(zone).into_iter().map(|node| self.disks[node].clone()).collect();
            if matches!(promise, Promise::File(_) | Promise::Attended(..)) && promise.copies(&disks) == 0 {
                return Err(format!("{promise:?} has no copy in zone {zone}"));
            }
        }
        Ok(())
    }

    /// Separates the node's zone from the others for a moment, during which the node gets a request.
    async fn cut_off(&mut self, node: usize, step: usize) -> &'static str {
        // Cuts in a row would outlast the time for which a write waits.
        sleep(REQUEST_TIME).await;
        let apart = self.nodes_in(self.zones[node]).into_iter().map(|node| self.nodes[node].clone());
        self.network.lock().apart = apart.collect();

        let network = Arc::clone(&self.network);
        let length = Duration::from_millis(self.random.random_range(0..CUT_MS_MAX));
        tokio::spawn(async move {
            sleep(length).await;
            network.lock().apart.clear();
        });

        self.request(node, step);
        "short cut"
    }

    /// Stops the other zones. The node must acknowledge a file anyway, also before it notices, and the repair must spread the file later.
    async fn work_alone(&mut self, node: usize, step: usize) -> Result<&'static str, String> {
        sleep(REQUEST_TIME).await;
        for other in 0..self.nodes.len() {
            if self.zones[other] != self.zones[node] {
                self.stop(other);
            }
        }
        if self.random.random() {
            self.network.lock().update_views();
        }

        let file = Promise::File(Promise::file_key(step, 0));
        self.submit(node, file.clone());
        sleep(REQUEST_TIME).await;
        if !self.acknowledged.lock().contains(&file) {
            return Err(format!("{file:?} is not acknowledged while the other zones are down"));
        }

        self.start_zones(&ZONES).await;
        sleep(QUIET_TIME).await;
        Ok("outage of two zones")
    }

    /// Drains the node, and empties its disk.
    async fn replace(&mut self, node: usize) -> &'static str {
        let Some(objects) = self.objects(node) else { return "nothing" };
        // Its requests end first, as its rooms do.
        sleep(REQUEST_TIME).await;
        objects.set_leaving(true);
        if objects.evacuate(&mut Evacuation::default()).await != Unsecured::default() {
            objects.set_leaving(false);
            return "refused drain";
        }

        self.stop(node);
        self.disks[node] = Disk::default();
        self.network.lock().update_views();
        "drain"
    }

    /// Starts the nodes of these zones that do not run. The views stay as they are during a cut.
    async fn start_zones(&mut self, zones: &[&str]) {
        for node in 0..self.nodes.len() {
            if zones.contains(&self.zones[node]) && self.objects(node).is_none() {
                self.start(node).await;
            }
        }

        let network = self.network.lock();
        if network.apart.is_empty() {
            network.update_views();
        }
    }

    fn nodes_in(&self, zone: &str) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.zones[*node] == zone).collect()
    }
}
