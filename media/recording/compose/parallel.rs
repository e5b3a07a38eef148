//! Encodes the parts of a composition on several cores, and takes those that are finished elsewhere.
#![expect(clippy::disallowed_methods, reason = "the speed of the encoder needs the real clock")]

use super::ffmpeg_process::FfmpegError;
use super::part_encoder::{PartEncoder, PartFile};
use super::parts::Part;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZero;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Longest time between two looks at the parts that are finished elsewhere.
const EXCHANGE_INTERVAL: Duration = Duration::from_secs(1);

/// The cores and the other nodes that a composition may use.
pub trait Resources: Sync {
    /// The most parts that are encoded at a time.
    fn cores(&self) -> usize;

    /// Waits for a free core and runs `work`. Returns without running it if the composition is cancelled.
    fn with_core(&self, work: &mut dyn FnMut());

    /// Takes the names of the parts that nothing here has begun, the most urgent first. Returns those that are finished elsewhere.
    fn exchange(&self, _waiting: &[&str]) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// Copies a part that is finished elsewhere to `path`, completely or not at all. Returns whether it has.
    fn fetch(&self, _name: &str, _path: &Path) -> bool {
        false
    }
}

/// All cores of this machine, and no other node.
#[derive(Clone, Copy, Debug)]
pub struct ThisMachine;

impl Resources for ThisMachine {
    fn cores(&self) -> usize {
        std::thread::available_parallelism().map_or(1, NonZero::get)
    }

    fn with_core(&self, work: &mut dyn FnMut()) {
        work();
    }
}

/// The files of the finished parts, by the name of the part. `on_finished` gets each part with the time for which it had a core here;
/// `None` if it is reused. A cancelled composition lacks parts.
pub(super) fn encode_parts(
    encoder: &PartEncoder<'_>,
    parts: &[Part],
    resources: &dyn Resources,
    mut on_finished: impl FnMut(&Part, Option<Duration>),
) -> Result<BTreeMap<String, PartFile>, FfmpegError> {
    let mut files = BTreeMap::new();
    let mut finish = |part: &Part, encoded: Option<(PartFile, Duration)>| {
        let (file, took) = encoded.unzip();
        let reused = || PartFile { name: part.name.clone(), ..PartFile::default() };
        files.insert(part.name.clone(), file.unwrap_or_else(reused));
        on_finished(part, took);
    };

    let (existing, missing): (VecDeque<&Part>, _) = parts.iter().partition(|part| encoder.path(&part.name).exists());
    existing.into_iter().for_each(|part| finish(part, None));

    let queue = Queue { waiting: Mutex::new(missing), is_stopped: AtomicBool::new(false) };
    queue.take_finished(encoder, resources).into_iter().for_each(|part| finish(part, None));

    // A part whose copy fails returns to the queue, possibly after the threads have ended.
    while !queue.is_stopped.load(Ordering::Relaxed) && !queue.waiting().is_empty() {
        std::thread::scope(|scope| {
            let (results, finished) = mpsc::channel();
            let threads = resources.cores().min(queue.waiting().len()).max(1);
            for _ in 0..threads {
                let results = results.clone();
                let queue = &queue;
                scope.spawn(move || queue.work(encoder, resources, &results));
            }
            drop(results);

            loop {
                match finished.recv_timeout(EXCHANGE_INTERVAL) {
                    Ok((part, result)) => finish(part, Some(result?)),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return Ok::<(), FfmpegError>(()),
                }
                queue.take_finished(encoder, resources).into_iter().for_each(|part| finish(part, None));
            }
        })?;
    }

    Ok(files)
}

type PartResult<'a> = (&'a Part, Result<(PartFile, Duration), FfmpegError>);

/// The parts that no thread has begun.
struct Queue<'a> {
    waiting: Mutex<VecDeque<&'a Part>>,
    /// Set after a failure or a cancellation.
    is_stopped: AtomicBool,
}

impl<'a> Queue<'a> {
    fn waiting(&self) -> MutexGuard<'_, VecDeque<&'a Part>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Encodes parts until none is left.
    fn work(&self, encoder: &PartEncoder<'_>, resources: &dyn Resources, results: &mpsc::Sender<PartResult<'a>>) {
        while !self.is_stopped.load(Ordering::Relaxed) && !self.waiting().is_empty() {
            let mut may_continue = false;
            resources.with_core(&mut || {
                let next = self.waiting().pop_front();
                may_continue = next.is_none_or(|part| {
                    let start = Instant::now();
                    let result = encoder.encode(part).map(|file| (file, start.elapsed()));
                    let is_encoded = result.is_ok();
                    results.send((part, result)).is_ok() && is_encoded
                });
            });
            self.is_stopped.fetch_or(!may_continue, Ordering::Relaxed);
        }
    }

    /// Fetches the waiting parts that are finished elsewhere, and returns them.
    fn take_finished(&self, encoder: &PartEncoder<'_>, resources: &dyn Resources) -> Vec<&'a Part> {
        let names: Vec<&str> = self.waiting().iter().map(|part| part.name.as_str()).collect();
        let finished = resources.exchange(&names);

        let mut waiting = self.waiting();
        let (elsewhere, rest): (VecDeque<&Part>, _) = waiting.drain(..).partition(|part| finished.contains(&part.name));
        *waiting = rest;
        drop(waiting);

        let (fetched, failed): (Vec<&Part>, Vec<&Part>) =
            elsewhere.into_iter().partition(|part| resources.fetch(&part.name, &encoder.path(&part.name)));
        self.waiting().extend(failed);
        fetched
    }
}
