//! The node's one [`Reach`], which all services with jobs read.

use crate::clock;
use parking_lot::Mutex;
use starling_cluster::View;
use starling_jobs::Reach;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::sleep;

/// Keeps a [`Reach`] up to date until it is dropped.
#[derive(Debug)]
pub struct SharedReach {
    view: watch::Receiver<Arc<View>>,
    reach: Mutex<Reach>,
}

impl SharedReach {
    /// Starts the task that follows the view, and detects pauses of the process.
    #[must_use]
    pub fn start(view: watch::Receiver<Arc<View>>) -> Arc<Self> {
        let reach = Reach::new(Arc::clone(&view.borrow()), clock::now());
        let shared = Arc::new(Self { view, reach: Mutex::new(reach) });

        let weak = Arc::downgrade(&shared);
        tokio::spawn(async move {
            while weak.upgrade().map(|shared| shared.get()).is_some() {
                sleep(Reach::UPDATE_INTERVAL).await;
            }
        });
        shared
    }

    /// The present state. It is updated here too, because after a pause a service may run before the task.
    pub fn get(&self) -> Reach {
        let mut reach = self.reach.lock();
        let view = Arc::clone(&self.view.borrow());
        reach.update(&view, clock::now());
        reach.clone()
    }
}
