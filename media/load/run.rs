//! The shell of a test: it checks the cluster, drives the generators once a second, and deletes the rooms however the test ends.
#![expect(clippy::disallowed_methods, reason = "a test runs in real time")]

use crate::api::{Access, Api};
use crate::cpu::{CpuSource, watch_cpu};
use crate::error::Error;
use crate::figures::{Figures, NodeCpu, Period, Tick};
use crate::generator::{Generator, Share};
use crate::plan::{Plan, within};
use crate::report::{Log, Point, Report};
use crate::schedule::{Effect, Schedule};
use crate::sharing::{Link, Order, ask_all, gather};
use futures_util::{FutureExt as _, StreamExt as _};
use std::net::SocketAddr;
use std::num::NonZero;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, timeout};

const GENERATORS_MAX: usize = 100;
/// Ticks between two lines of progress.
const PROGRESS_TICKS: usize = 5;
/// Rooms that are deleted at once, and the time limit for all.
const DELETIONS_AT_ONCE: usize = 16;
const CLEAN_UP_TIME: Duration = Duration::from_secs(120);

/// How this process runs a test.
#[derive(Debug)]
pub struct Options {
    /// Runs the test although other people are in the cluster.
    pub allow_busy: bool,
    /// Threads for the people; by default as many as they need, up to the number of cores.
    pub threads: Option<usize>,
    /// Servers whose CPU is measured; empty for the nodes in Starling's admin API.
    pub cpu: Vec<CpuSource>,
    /// Number of generators including this one, and the address to which the others connect.
    pub generators: Option<(NonZero<usize>, SocketAddr)>,
}

/// A running test.
struct Test {
    access: Access,
    plan: Plan,
    generator: Generator,
    followers: Vec<Link>,
    cpu: watch::Receiver<Vec<NodeCpu>>,
    schedule: Schedule,
    log: Log,
}

/// Runs a test. When `stop` completes, the test ends early and fails. `progress` gets lines for the operator.
///
/// # Errors
/// [`Error`] if the test cannot start; no room has been created then.
pub async fn run(
    access: Access,
    plan: Plan,
    options: Options,
    stop: impl Future<Output = ()>,
    mut progress: impl FnMut(&str),
) -> Result<Report, Error> {
    let api = Arc::new(Api::new(access.clone())?);
    let mut stop = std::pin::pin!(stop);
    let mut test = tokio::select! {
        test = Test::prepare(access, plan, options, &api, &mut progress) => test?,
        () = &mut stop => return Err(Error::Stopped),
    };
    let ended = test.drive(stop, &mut progress).await;
    let Test { plan, generator, mut followers, schedule, mut log, .. } = test;
    let ((), left) = tokio::join!(generator.leave(), ask_all(&mut followers, &Order::Leave));

    log.failures.extend(ended.and(left).err().map(|error| error.to_string()));
    let cleaned = timeout(CLEAN_UP_TIME, delete_rooms(&api, &plan)).await;
    let cleaned = cleaned.unwrap_or_else(|_| Err(Error::Request(format!("it took more than {CLEAN_UP_TIME:?}"))));
    log.failures
        .extend(cleaned.err().map(|error| format!("not all rooms {}-* were deleted: {error}", plan.room_prefix)));
    Ok(Report::new(&plan, &schedule, log))
}

impl Test {
    async fn prepare(
        access: Access,
        plan: Plan,
        options: Options,
        api: &Arc<Api>,
        progress: &mut impl FnMut(&str),
    ) -> Result<Self, Error> {
        let count = options.generators.map_or(NonZero::<usize>::MIN, |(count, _)| count);
        within("--generators", count.get(), 1..=GENERATORS_MAX)?;
        let generator = Generator::start(access.clone(), plan.clone(), Share { index: 0, count }, options.threads)?;
        let urls = access.entrances.given().to_vec();
        let mut notes = check_cluster(api, &urls, &plan, options.allow_busy).await?;
        let (cpu, note) = watch_cpu(Arc::clone(api), options.cpu).await?;
        notes.extend(note);

        let followers = match options.generators {
            Some((count, address)) => gather(address, count, &access, &plan, progress).await?,
            None => Vec::new(),
        };
        let log = Log { urls, generators: count.get(), notes, ..Log::default() };
        Ok(Self { access, schedule: Schedule::new(plan.clone()), plan, generator, followers, cpu, log })
    }

    async fn resize(&mut self, people: usize, progress: &mut impl FnMut(&str)) -> Result<(), Error> {
        let first = self.plan.room_name(0);
        let rooms = self.plan.rooms_of(people);
        let further = if rooms > 1 { format!(" to {}", self.plan.room_name(rooms - 1)) } else { String::new() };
        progress(&format!("{people} people in {first}{further}"));
        let order = Order::Resize(people);
        let generator = &mut self.generator;
        let (others, own) = tokio::join!(ask_all(&mut self.followers, &order), async { generator.resize(people) });
        others.and(own)
    }

    /// `stop` is checked between ticks only, so that no answer of a follower is cut off.
    async fn drive(
        &mut self,
        mut stop: impl Future<Output = ()> + Unpin,
        progress: &mut impl FnMut(&str),
    ) -> Result<(), Error> {
        let start = Instant::now();
        let mut before = Duration::ZERO;
        let mut ticks = interval(Duration::from_secs(1));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        self.resize(self.schedule.people(), progress).await?;

        loop {
            ticks.tick().await;
            let now = start.elapsed();
            let order = Order::Sample(self.access.entrances.named());
            let (own, others) = tokio::join!(self.generator.sample(), ask_all(&mut self.followers, &order));
            let mut sample = own?;
            sample.add(&others?);

            let tick =
                Tick { length: now - std::mem::replace(&mut before, now), sample, nodes: self.cpu.borrow().clone() };
            let point = Point::new(
                now,
                &Figures::new(&self.plan, self.schedule.people(), &Period::of(&tick), &tick.sample.counts),
            );
            self.log.timeline.push(point);

            let phase = self.schedule.phase_name();
            let effect = self.schedule.handle(&tick, now);
            if self.log.timeline.len().is_multiple_of(PROGRESS_TICKS) || phase != self.schedule.phase_name() {
                let refused = NonZero::new(self.schedule.refused()).map(|people| format!("; {people} refused"));
                let second = point.second;
                let phase = self.schedule.phase_name();
                progress(&format!("{second:4.0} s  {phase:9}  {point}{}", refused.unwrap_or_default()));
            }

            match effect {
                Effect::Finish => return Ok(()),
                _ if (&mut stop).now_or_never().is_some() => return Err(Error::Stopped),
                Effect::Resize(people) => self.resize(people, progress).await?,
                Effect::Continue => {}
            }
        }
    }
}

/// Refuses a cluster in use, and one of which no URL answers. Returns a note for each URL that does not.
async fn check_cluster(api: &Api, urls: &[String], plan: &Plan, allow_busy: bool) -> Result<Vec<String>, Error> {
    let mut errors = Vec::new();
    let mut has_answer = false;
    for listed in futures_util::future::join_all(urls.iter().map(|url| api.rooms(Some(url)))).await {
        let Ok(rooms) = listed.map_err(|error| errors.push(error.to_string())) else { continue };
        has_answer = true;
        let used = || rooms.iter().map(|room| u64::from(room.num_participants)).filter(|people| *people > 0);
        if !allow_busy && used().count() > 0 {
            return Err(Error::Busy { rooms: used().count(), people: used().sum() });
        }
        if let Some(room) = rooms.iter().find(|room| plan.has_room(&room.name)) {
            return Err(Error::RoomExists(room.name.clone()));
        }
    }

    if has_answer {
        Ok(errors.iter().map(|error| format!("At the start: {error}")).collect())
    } else {
        Err(Error::Request(errors.join("; ")))
    }
}

async fn delete_rooms(api: &Api, plan: &Plan) -> Result<(), Error> {
    let own = api.rooms(None).await?.into_iter().filter(|room| plan.has_room(&room.name));
    let deleted: Vec<_> = futures_util::stream::iter(own)
        .map(|room| api.delete_room(room.name))
        .buffer_unordered(DELETIONS_AT_ONCE)
        .collect()
        .await;
    deleted.into_iter().collect()
}
