//! Runs all bots on one thread of their own.
#![expect(clippy::disallowed_methods, reason = "it measures stalls of the bots' thread")]

use super::bot_log::BotLog;
use super::context::{BotContext, Clock};
use super::load_balancer::LoadBalancer;
use super::options::BotOptions;
use super::session::run_bot;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_client::Certificate;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// Time between two chat messages of one bot.
const CHAT_INTERVAL: Duration = Duration::from_millis(500);
/// Interval of the stall measurement.
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// Delay of the bots' own thread that counts as a stall, milliseconds. Gaps in bot logs during a stall are caused by
/// this machine, not by the nodes.
pub const STALL_MS: u64 = 60;
/// Stalls that are recorded.
const STALLS_MAX: usize = 10_000;

/// Bots cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum BotPoolError {
    /// Creating the thread or its event loop failed.
    #[error("cannot start the thread of the bots")]
    Thread(#[from] std::io::Error),
    /// Generating the DTLS certificate failed.
    #[error("cannot generate the DTLS certificate of the bots: {0}")]
    Certificate(String),
}

/// Period in which the bots' thread did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    /// Start, milliseconds of the run.
    pub from_ms: u64,
    /// End.
    pub to_ms: u64,
}

struct Bot {
    log: Arc<Mutex<BotLog>>,
    leave: Option<oneshot::Sender<()>>,
}

/// All bots of a run.
pub struct BotPool {
    context: Arc<BotContext>,
    handle: Handle,
    bots: BTreeMap<String, Bot>,
    stalls: Arc<Mutex<Vec<Stall>>>,
    end: Option<oneshot::Sender<()>>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl std::fmt::Debug for BotPool {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("BotPool").field("bots", &self.bots.len()).finish_non_exhaustive()
    }
}

impl BotPool {
    /// Starts the thread, without bots.
    ///
    /// # Errors
    /// [`BotPoolError`] if the thread or the certificate cannot be created.
    pub fn start(clock: Clock, load_balancer: Arc<LoadBalancer>) -> Result<Self, BotPoolError> {
        let identity = Arc::new(Certificate::generate().map_err(|error| BotPoolError::Certificate(error.to_string()))?);
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let stalls = Arc::new(Mutex::new(Vec::new()));
        let (end, ended) = oneshot::channel();
        let stall_measurement = measure_stalls(clock, Arc::clone(&stalls));

        let thread = std::thread::Builder::new().name("bots".into()).spawn(move || {
            raise_priority();
            runtime.block_on(async move {
                tokio::select! { () = stall_measurement => {}, _ = ended => {} }
            });
        })?;

        let context = Arc::new(BotContext {
            clock,
            load_balancer,
            identity,
            chat_interval: CHAT_INTERVAL,
            update_bytes_max: usize::MAX,
            subscribes: true,
        });
        Ok(Self { context, handle, bots: BTreeMap::new(), stalls, end: Some(end), thread: Some(thread) })
    }

    /// Sets the time between two chat messages of the bots that join from now on.
    pub fn set_chat_interval(&mut self, chat_interval: Duration) {
        self.context = Arc::new(BotContext { chat_interval, ..BotContext::clone(&self.context) });
    }

    /// Bots that start from now on discard longer participant updates. All bots share a thread, on which a thousand rosters of a thousand
    /// participants would delay the sound for seconds.
    pub fn skip_updates_above(&mut self, update_bytes_max: usize) {
        self.context = Arc::new(BotContext { update_bytes_max, ..BotContext::clone(&self.context) });
    }

    /// Bots that start from now on receive no tracks.
    pub fn skip_subscriptions(&mut self) {
        self.context = Arc::new(BotContext { subscribes: false, ..BotContext::clone(&self.context) });
    }

    /// Starts a bot; a previous bot with this identity leaves.
    pub fn join(&mut self, options: BotOptions) {
        let is_listener = options.tracks.is_empty();
        let log = BotLog {
            is_listener,
            is_migratable: options.is_migratable,
            ..BotLog::new(&options.identity, &options.room)
        };

        let log = Arc::new(Mutex::new(log));
        let (leave, left) = oneshot::channel();
        let identity = options.identity.clone();
        self.handle.spawn(run_bot(options, Arc::clone(&self.context), Arc::clone(&log), left));
        self.bots.insert(identity, Bot { log, leave: Some(leave) });
    }

    /// Stops a bot; its log stays.
    pub fn leave(&mut self, identity: &str) {
        if let Some(leave) = self.bots.get_mut(identity).and_then(|bot| bot.leave.take()) {
            // Fails only if the bot has ended already.
            let _ = leave.send(());
        }
    }

    /// True from [`BotPool::join`] to [`BotPool::leave`].
    #[must_use]
    pub fn is_active(&self, identity: &str) -> bool {
        self.bots.get(identity).is_some_and(|bot| bot.leave.is_some())
    }

    /// Calls `visit` with the log of every bot.
    pub fn for_each_log(&self, mut visit: impl FnMut(&BotLog)) {
        for bot in self.bots.values() {
            visit(&bot.log.lock());
        }
    }

    /// Copies of all logs.
    #[must_use]
    pub fn logs(&self) -> Vec<BotLog> {
        let mut logs = Vec::with_capacity(self.bots.len());
        self.for_each_log(|log| logs.push(log.clone()));
        logs
    }

    /// Periods in which the bots' thread did not run.
    #[must_use]
    pub fn stalls(&self) -> Vec<Stall> {
        self.stalls.lock().clone()
    }
}

impl Drop for BotPool {
    fn drop(&mut self) {
        if let Some(end) = self.end.take() {
            let _ = end.send(());
        }
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Raises the thread's priority, so that busy nodes do not distort the measurement. Fails without privileges; stalls
/// are recorded in any case.
fn raise_priority() {
    let thread = std::fs::read_link("/proc/thread-self").unwrap_or_default();
    let number = thread.file_name().unwrap_or_default();
    let quietly = || std::process::Stdio::null();
    let mut command = std::process::Command::new("renice");
    let _ = command.args(["-n", "-10", "-p"]).arg(number).stdout(quietly()).stderr(quietly()).status();
}

async fn measure_stalls(clock: Clock, stalls: Arc<Mutex<Vec<Stall>>>) {
    let mut last = Instant::now();
    loop {
        tokio::time::sleep(STALL_CHECK_INTERVAL).await;
        let now = Instant::now();
        let from_ms = clock.ms(last);
        let to_ms = clock.ms(now);
        if to_ms - from_ms > STALL_MS {
            let mut stalls = stalls.lock();
            if stalls.len() < STALLS_MAX {
                stalls.push(Stall { from_ms, to_ms });
            }
        }

        last = now;
    }
}
