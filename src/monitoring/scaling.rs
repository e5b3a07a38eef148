//! The scaling advice of this node: runs the advisor over the view each second, and publishes its numbers as gauges.

use parking_lot::Mutex;
use starling_cluster::View;
use starling_runtime::clock;
use starling_scaling::{Advice, Advisor, Policy};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Interval of the samples.
const INTERVAL: Duration = Duration::from_secs(1);

/// The policy, and the advice that follows from it.
#[derive(Debug)]
pub(crate) struct ScalingState {
    policy: watch::Sender<Arc<Policy>>,
    advisor: Mutex<Advisor>,
}

impl ScalingState {
    pub(crate) fn new(policy: Policy) -> Self {
        Self { policy: watch::Sender::new(Arc::new(policy)), advisor: Mutex::default() }
    }

    pub(crate) fn set_policy(&self, policy: Policy) {
        self.policy.send_replace(Arc::new(policy));
    }

    /// The advice of the last sample. Without pools or before the first sample, it takes one of `view`.
    pub(crate) fn advice(&self, view: Arc<View>) -> Option<Advice> {
        let advice = self.advisor.lock().advice().filter(|advice| !advice.pools.is_empty());
        advice.or_else(|| {
            self.sample(view);
            self.advisor.lock().advice()
        })
    }

    /// Takes samples while there are pools, until the cluster stops.
    pub(crate) async fn run(&self, view: watch::Receiver<Arc<View>>) {
        let mut policy = self.policy.subscribe();
        while policy.wait_for(|policy| !policy.pools.is_empty()).await.is_ok() && view.has_changed().is_ok() {
            let current = Arc::clone(&view.borrow());
            self.sample(current);
            tokio::time::sleep(INTERVAL).await;
        }
    }

    fn sample(&self, view: Arc<View>) {
        let policy = Arc::clone(&self.policy.borrow());
        let now = clock::calendar();
        let mut advisor = self.advisor.lock();
        advisor.update(policy, view, now.at, now.unix_ms);

        for (pool, size) in advisor.sizes() {
            metrics::gauge!("starling_nodes_wanted", "pool" => pool.to_owned()).set(size.wanted);
            metrics::gauge!("starling_nodes_running", "pool" => pool.to_owned()).set(size.running);
            metrics::gauge!("starling_nodes_needed", "pool" => pool.to_owned()).set(size.needed);
            metrics::gauge!("starling_scaling_held", "pool" => pool.to_owned()).set(u8::from(size.is_held));
        }
    }
}
