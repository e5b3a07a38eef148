//! Runs a plan: all bots join and receive each other, faults are injected and reverted, and the
//! cluster has to recover. Returns the history for the invariants.

use crate::history::{ApiAnswers, History, ResourceUsage, UsageChange};
use crate::plan::{Size, Step, initial_bots, recorded_rooms};
use crate::testbed::{ApiPoller, Platform, Testbed, TestbedError, TestbedOptions};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::sleep;

/// Timeout for the start of all nodes, in a debug build on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(40);
/// Bots that join at the same moment, and the delay before the next ones: DTLS handshakes are expensive for the
/// nodes.
const JOINS_AT_ONCE: usize = 10;
const JOIN_DELAY: Duration = Duration::from_millis(200);
/// Time before the first fault. Gaps in this time are stalls of this machine. It also has to be as long as
/// `RESUME_SETTLE` of the node: the client of a younger WebSocket may still be in a resume.
const BASELINE: Duration = Duration::from_secs(3);
/// Interval of requests to the nodes, and of checks of the bots.
const REPORT_INTERVAL_MS: u64 = 500;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Age of the last audio packet up to which a publisher counts as received, milliseconds.
const RECENT_MS: u64 = 1_000;
/// Timeout for the recovery after all faults are reverted. The invariants have shorter limits; this one only ends the
/// run.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(40);
/// Time before the final reports of the nodes. A node closes a room up to 2 s after it learns about another host,
/// counts the room and its sessions for ten more seconds, and publishes the change a little later.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// Timeout for the end of empty rooms: LiveKit's departure timeout of 20 s after the last session has expired.
const EMPTY_ROOM_TIMEOUT: Duration = Duration::from_secs(45);
/// Time until nodes no longer list the bots that left, including those without a WebSocket for a leave request.
const LEAVE_TIME: Duration = Duration::from_millis(crate::history::SESSION_EXPIRY_MS);
/// Timeout for the shutdown of a node.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// Options of a run.
#[derive(Clone, Debug)]
pub struct RunOptions {
    /// Name of the scenario.
    pub scenario: String,
    /// Seed of the fault plan.
    pub seed: u64,
    /// The faults.
    pub steps: Vec<Step>,
    /// Size of the run.
    pub size: Size,
    /// Factor by which time limits are extended on a busy machine.
    pub slack: f64,
    /// Settings of every node, each as `NAME=VALUE`.
    pub settings: Vec<String>,
    /// Folder for logs and data.
    pub folder: PathBuf,
}

/// Runs a scenario; `print` receives a line for each step.
///
/// # Errors
/// [`TestbedError`] if the cluster does not start, or a command or device is not available.
pub async fn run(
    options: &RunOptions,
    platform: impl Platform + 'static,
    print: impl Fn(&str),
) -> Result<History, TestbedError> {
    let RunOptions { scenario, seed, steps, size, slack, settings, folder } = options;
    let options = TestbedOptions { folder: folder.clone(), nodes: size.nodes, settings: settings.clone() };
    let mut testbed = Testbed::open(options, platform)?;
    let webhooks = testbed.receive_webhooks()?;

    testbed.start_all(START_TIMEOUT).await?;
    print(&format!("{} nodes agree on the members after {} ms", size.nodes, testbed.clock.now_ms()));
    for (number, options) in initial_bots(*size).into_iter().enumerate() {
        if number > 0 && number.is_multiple_of(JOINS_AT_ONCE) {
            sleep(JOIN_DELAY).await;
        }
        testbed.bots.join(options);
    }

    let missing_media = await_media(&testbed, START_TIMEOUT).await;
    if let Some(first) = missing_media.first() {
        let condition = format!("all bots receive each other; {} problems, the first: {first}", missing_media.len());
        return Err(TestbedError::Timeout { condition, timeout: START_TIMEOUT });
    }

    for room in recorded_rooms(*size) {
        testbed.record(&room).await?;
    }

    sleep(BASELINE).await;
    let faults_start_ms = testbed.clock.now_ms();
    print(&format!("all bots receive each other after {faults_start_ms} ms"));
    testbed.baseline = testbed.resource_usage().await;

    let mut history = History {
        scenario: scenario.clone(),
        seed: *seed,
        slack: *slack,
        nodes: testbed.nodes.iter().map(|node| node.name.clone()).collect(),
        faults_start_ms,
        ..History::default()
    };

    let nodes = testbed.nodes.iter().map(|node| (node.name.clone(), node.http())).collect();
    let participants = initial_bots(*size).into_iter().map(|bot| (bot.room, bot.identity)).collect();
    let poller = ApiPoller::start(testbed.clock, nodes, participants);
    inject_faults(&mut testbed, &mut history, steps, &print).await?;
    recover(&mut testbed, &mut history, &print).await;
    history.api = poller.stop();

    let ApiAnswers { found, unavailable, missing } = &history.api;
    print(&format!("server API: {found} found, {} missing, {unavailable} without an answer", missing.len()));
    history.resource_usage = usage_changes(&testbed.baseline, &testbed.resource_usage().await);
    finish(testbed, &mut history).await;
    history.webhooks = webhooks.accepted();
    Ok(history)
}

/// Injects and reverts every fault at its time, and requests the nodes' state in between.
async fn inject_faults(
    testbed: &mut Testbed,
    history: &mut History,
    steps: &[Step],
    print: &impl Fn(&str),
) -> Result<(), TestbedError> {
    let begins = steps.iter().enumerate().map(|(number, step)| (step.from_ms, number, true));
    let ends = steps.iter().enumerate().map(|(number, step)| (step.to_ms, number, false));
    let mut turns: Vec<(u64, usize, bool)> = begins.chain(ends).collect();
    turns.sort_by_key(|(at_ms, number, begins)| (*at_ms, !begins, *number));

    let mut injected = BTreeMap::new();
    // A fault that lasts longer than planned, such as a slow shutdown, delays all later ones.
    let mut start_ms = history.faults_start_ms;
    for (at_ms, number, begins) in turns {
        start_ms = start_ms.max(testbed.clock.now_ms().saturating_sub(at_ms));
        observe_until(testbed, start_ms + at_ms).await;
        if begins {
            let fault = steps[number].fault.aim(testbed).await;
            let now_ms = testbed.clock.now_ms();
            let record = fault.record(&history.nodes, now_ms, u64::MAX);
            print(&format!("{now_ms:>7} ms  {} {}: {}", record.kind, record.nodes.join(" "), record.description));
            fault.inject(number, testbed).await?;
            injected.insert(number, (history.faults.len(), fault));
            history.faults.push(record);
        } else if let Some((index, fault)) = injected.remove(&number) {
            fault.revert(number, testbed).await?;
            history.faults[index].to_ms = testbed.clock.now_ms();
        }
    }

    Ok(())
}

async fn observe_until(testbed: &mut Testbed, at_ms: u64) {
    loop {
        let now_ms = testbed.clock.now_ms();
        if now_ms >= at_ms {
            return;
        }

        if at_ms - now_ms > REPORT_INTERVAL_MS {
            testbed.reap();
            testbed.request_next_report().await;
        }
        let left_ms = at_ms.saturating_sub(testbed.clock.now_ms());
        sleep(Duration::from_millis(left_ms.min(REPORT_INTERVAL_MS))).await;
    }
}

/// Waits for the recovery and records how long it takes.
async fn recover(testbed: &mut Testbed, history: &mut History, print: &impl Fn(&str)) {
    for node in 0..testbed.nodes.len() {
        // A node that does not come back shows up in the history below.
        let _ = testbed.await_ready(node, RECOVERY_TIMEOUT).await;
    }

    history.faults_end_ms = testbed.clock.now_ms();
    if testbed.await_agreement(RECOVERY_TIMEOUT).await.is_ok() {
        history.agreed_ms = Some(testbed.clock.now_ms());
    }

    history.missing = await_media(testbed, RECOVERY_TIMEOUT).await;
    if history.missing.is_empty() {
        history.recovered_ms = Some(testbed.clock.now_ms());
    }

    let since = |at: Option<u64>| at.map_or("never".into(), |at| format!("{} ms", at - history.faults_end_ms));
    print(&format!(
        "faults reverted; members agreed after {}, media recovered after {}",
        since(history.agreed_ms),
        since(history.recovered_ms)
    ));

    await_end_of_empty_rooms(testbed).await;
    let settled_ms = testbed.clock.now_ms() + u64::try_from(SETTLE_TIME.as_millis()).unwrap_or(0);
    observe_until(testbed, settled_ms).await;
    history.final_reports = testbed.request_reports().await;
}

/// Waits until empty rooms have ended; nodes keep them open for a while for participants that return.
async fn await_end_of_empty_rooms(testbed: &mut Testbed) {
    let end_ms = testbed.clock.now_ms() + u64::try_from(EMPTY_ROOM_TIMEOUT.as_millis()).unwrap_or(0);
    while testbed.clock.now_ms() < end_ms {
        let reports = testbed.request_reports().await;
        if reports.iter().flat_map(|report| &report.rooms).all(|room| !room.participants.is_empty()) {
            return;
        }
        observe_until(testbed, testbed.clock.now_ms() + REPORT_INTERVAL_MS).await;
    }
}

/// Collects the results: the logs of the bots, participants that nodes still list after all bots have left, and what
/// the stopped nodes have written to their disks.
async fn finish(mut testbed: Testbed, history: &mut History) {
    history.bot_logs = testbed.bots.logs();
    history.ended_ms = testbed.clock.now_ms();
    for log in &history.bot_logs {
        testbed.bots.leave(&log.identity);
    }

    history.stale_participants = await_departures(&testbed).await;
    testbed.stop(STOP_TIMEOUT).await;
    history.recordings = testbed.recorded();
    history.stalls = testbed.bots.stalls();
    history.reports = std::mem::take(&mut testbed.reports);
    history.node_events = std::mem::take(&mut testbed.node_events).into_iter().collect();
    history.exits = std::mem::take(&mut testbed.exits);
    let panics =
        testbed.nodes.iter().flat_map(|node| node.service.panics().into_iter().map(|line| (node.name.clone(), line)));

    history.panics = panics.collect();
}

/// Waits until no node lists a participant; returns those that are still listed after [`LEAVE_TIME`], as `ROOM/IDENTITY`.
async fn await_departures(testbed: &Testbed) -> Vec<String> {
    let end_ms = testbed.clock.now_ms() + u64::try_from(LEAVE_TIME.as_millis()).unwrap_or(0);
    loop {
        sleep(Duration::from_millis(REPORT_INTERVAL_MS)).await;

        let mut listed = BTreeSet::new();
        for room in testbed.request_reports().await.into_iter().flat_map(|report| report.rooms) {
            listed.extend(room.participants.iter().map(|(identity, _)| format!("{}/{identity}", room.name)));
        }
        if listed.is_empty() || testbed.clock.now_ms() >= end_ms {
            return listed.into_iter().collect();
        }
    }
}

/// Waits until all bots are in their rooms and receive each other; returns the remaining problems after the timeout.
pub async fn await_media(testbed: &Testbed, timeout: Duration) -> Vec<String> {
    let end_ms = testbed.clock.now_ms() + u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    loop {
        let missing_media = missing_media(testbed);
        if missing_media.is_empty() || testbed.clock.now_ms() > end_ms {
            return missing_media;
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Bots that are not in their rooms, and publishers that a bot does not receive.
fn missing_media(testbed: &Testbed) -> Vec<String> {
    let now_ms = testbed.clock.now_ms();
    let mut rooms: BTreeMap<String, Vec<(String, bool, BTreeSet<String>)>> = BTreeMap::new();
    let mut listeners = BTreeSet::new();
    testbed.bots.for_each_log(|log| {
        if testbed.bots.is_active(&log.identity) {
            if log.is_listener {
                listeners.insert(log.identity.clone());
            }
            let received = log.recent_publishers(now_ms, RECENT_MS).map(str::to_owned).collect();
            let bot = (log.identity.clone(), log.is_joined, received);
            rooms.entry(log.room.clone()).or_default().push(bot);
        }
    });

    let mut missing_media = Vec::new();
    for participants in rooms.values() {
        for (identity, is_joined, received) in participants {
            if !is_joined {
                missing_media.push(format!("{identity} is not in its room"));
            }

            let others = participants
                .iter()
                .map(|(other, ..)| other)
                .filter(|other| *other != identity && !listeners.contains(*other));
            missing_media.extend(
                others
                    .filter(|other| !received.contains(*other))
                    .map(|other| format!("{identity} does not receive {other}")),
            );
        }
    }

    missing_media
}

/// Resource usage of the processes that ran from the baseline to the end.
fn usage_changes(
    before: &BTreeMap<(String, u32), ResourceUsage>,
    now: &BTreeMap<(String, u32), ResourceUsage>,
) -> Vec<UsageChange> {
    let of = |((node, pid), before): (&(String, u32), &ResourceUsage)| {
        let after = *now.get(&(node.clone(), *pid))?;
        Some(UsageChange { node: node.clone(), before: *before, after })
    };
    before.iter().filter_map(of).collect()
}
