//! The threads of a gateway, which the control plane cannot delay: one for SIP, and one for the calls of each core.

use std::io;
use std::sync::Arc;
use tokio::runtime::{Builder, Handle, Runtime};

/// Calls that a thread takes before the next one gets any. They share a wake-up and warm caches, and take about a quarter of a core.
const CALLS_TOGETHER: usize = 16;

/// Stops the threads without blocking when it is dropped.
#[derive(Default)]
pub(crate) struct Runtimes(Vec<Runtime>);

impl Drop for Runtimes {
    fn drop(&mut self) {
        self.0.drain(..).for_each(Runtime::shutdown_background);
    }
}

impl Runtimes {
    pub(crate) fn start(&mut self, cores: usize) -> io::Result<Threads> {
        let mut start = |name: &str| -> io::Result<Handle> {
            let runtime = Builder::new_multi_thread().worker_threads(1).thread_name(name).enable_all().build()?;
            let handle = runtime.handle().clone();
            self.0.push(runtime);
            Ok(handle)
        };
        let calls = (0..cores).map(|_| start("telephone").map(Arc::new)).collect::<io::Result<_>>()?;
        Ok(Threads { sip: start("sip")?.into(), calls })
    }
}

#[derive(Debug)]
pub(crate) struct Threads {
    pub(crate) sip: Arc<Handle>,
    calls: Vec<Arc<Handle>>,
}

impl Threads {
    /// The thread of a new call, which counts there until it drops the reference.
    pub(crate) fn assign(&self) -> Arc<Handle> {
        let least_busy = self.calls.iter().min_by_key(|thread| Arc::strong_count(thread).max(CALLS_TOGETHER));
        Arc::clone(least_busy.unwrap_or(&self.sip))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_calls_share_a_thread_and_many_spread_evenly() {
        let threads = Runtimes::default().start(3).unwrap();
        let mut calls = Vec::new();
        for (count, expected) in
            [(16, [16, 0, 0]), (17, [16, 1, 0]), (100, [34, 33, 33]), (2, [2, 0, 0]), (3, [3, 0, 0])]
        {
            calls.resize_with(count, || threads.assign());
            assert_eq!(Vec::from_iter(threads.calls.iter().map(|thread| Arc::strong_count(thread) - 1)), expected);
        }
    }
}
