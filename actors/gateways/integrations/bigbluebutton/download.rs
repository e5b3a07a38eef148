//! Decides which address of a file is read next, and which documents get the result. Without I/O.
//!
//! Moodle puts a key into the address of a presentation, and replaces that key at each `create`. Two requests use up the current key,
//! also requests with an older one. So the documents with one source share a download, which reads only the newest address.

use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use starling_backoff::Backoff;
use starling_objects::ChatFile;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Precedes the file area and the key in an address of Moodle.
const MOODLE_COMPONENT: &str = "/mod_bigbluebuttonbn/";
/// Time in which calls of `create` that were sent together arrive.
const GATHER: Duration = Duration::from_millis(250);
/// Time after a refusal in which the `create` that has replaced the key arrives. An earlier request would use up that key.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);
/// Time after the refusal of the last address in which a slow `create` may still bring another one.
const LAST_ADDRESS_WAIT: Duration = Duration::from_secs(5);
/// Time for which a file replaces a refused address. A teacher may upload another file with the same name later.
const REUSE: Duration = Duration::from_secs(60);
const ADDRESSES_MAX: usize = 4;
const ATTEMPTS: u32 = 4;
const BACKOFF: Backoff = Backoff::from_secs(1, 4);
const RIVALS_HINT: &str = "Moodle withdraws its links when lessons start at the same moment";

/// An address of Moodle without its key; `None` for any other address.
pub(super) fn moodle_file(url: &str) -> Option<String> {
    let url = percent_decode_str(url).decode_utf8_lossy();
    let (site, rest) = url.split_once(MOODLE_COMPONENT)?;
    let (area, rest) = rest.split_once('/')?;
    let (key, name) = rest.split_once('/')?;
    key.parse::<u64>().is_ok().then(|| format!("{site}{MOODLE_COMPONENT}{area}/{name}"))
}

/// A document of a meeting.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Target {
    pub(super) meeting: String,
    pub(super) document: String,
}

/// A request to fetch a document.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) application: String,
    pub(super) target: Target,
    pub(super) url: String,
    /// Time since the application sent the address. Unlike a date, it does not depend on the clocks of two nodes.
    pub(super) age_ms: u64,
    /// Whether the address comes from the table, and not from a call that has just arrived.
    pub(super) is_repeat: bool,
}

impl Order {
    /// The name under which documents share a download.
    pub(super) fn source(&self) -> String {
        match moodle_file(&self.url) {
            Some(file) => format!("{} {file}", self.application),
            None => format!("{}/{}", self.target.meeting, self.target.document),
        }
    }
}

/// Reasons for which a request has brought no file. Each has a text for the moderators.
#[derive(Debug)]
pub(super) enum ReadError {
    /// The application does not accept the address, and another request would not change that.
    Refused(String),
    /// The network, the application or the storage has failed.
    Temporary(String),
    /// The file cannot be used.
    Unusable(String),
}

/// A stored file with the id of its meeting, or the reason why there is none.
pub(super) type Outcome = Result<(String, ChatFile), String>;

#[derive(Debug, PartialEq)]
pub(super) enum Step {
    /// Store the file at this address in this document's meeting, and call [`Download::record`].
    Read(String, Target),
    /// Save the outcomes in these documents, which then no longer need the file.
    Deliver(Vec<(Target, Outcome)>),
    Wait,
    Finish,
}

#[derive(Debug)]
struct Address {
    url: String,
    sent: Instant,
    is_refused: bool,
}

/// The work on one source.
#[derive(Debug, Default)]
pub(super) struct Download {
    /// The documents that have not saved an outcome.
    targets: BTreeMap<Target, Option<Outcome>>,
    /// The newest is the last.
    addresses: Vec<Address>,
    paused_until: Option<Instant>,
    failures: u32,
    /// The reason that is reported once all addresses are refused.
    problem: Option<String>,
    /// The latest file that was read, and the end of its reuse.
    latest: Option<(Outcome, Instant)>,
    is_shared: bool,
}

impl Download {
    pub(super) fn add(&mut self, order: Order, now: Instant) {
        if order.is_repeat && self.targets.contains_key(&order.target) {
            return;
        }

        self.is_shared = moodle_file(&order.url).is_some();
        let is_decided = self.targets.entry(order.target).or_default().is_some();
        if is_decided || self.addresses.iter().any(|it| it.url == order.url) {
            return;
        }

        if self.is_shared && self.addresses.is_empty() {
            self.paused_until = Some(now + GATHER);
        }
        let sent = now.checked_sub(Duration::from_millis(order.age_ms)).unwrap_or(now);
        self.addresses.push(Address { url: order.url, sent, is_refused: false });
        self.addresses.sort_by_key(|it| it.sent);
        if self.addresses.len() > ADDRESSES_MAX {
            self.addresses.remove(0);
        }
    }

    /// Drops the documents that no longer need the file.
    pub(super) fn retain(&mut self, is_due: impl Fn(&Target) -> bool) {
        self.targets.retain(|target, _| is_due(target));
        if self.targets.is_empty() {
            self.reset();
        }
    }

    pub(super) fn next_step(&mut self, now: Instant) -> Step {
        let decided: Vec<_> =
            self.targets.iter().filter_map(|(target, outcome)| Some((target.clone(), outcome.clone()?))).collect();
        if !decided.is_empty() {
            return Step::Deliver(decided);
        }

        let Some(target) = self.targets.keys().next() else {
            return if self.reusable(now).is_some() { Step::Wait } else { Step::Finish };
        };
        if self.paused_until.is_some_and(|until| now < until) {
            return Step::Wait;
        }
        if let Some(address) = self.addresses.iter().rfind(|it| !it.is_refused) {
            return Step::Read(address.url.clone(), target.clone());
        }

        if self.paused_until.is_none_or(|until| now >= until + LAST_ADDRESS_WAIT) {
            let problem = self.problem.take().unwrap_or_default();
            self.decide(&Err(problem));
        }
        Step::Wait
    }

    /// Takes the result of [`Step::Read`].
    pub(super) fn record(&mut self, url: &str, result: Result<(String, ChatFile), ReadError>, now: Instant) {
        match result {
            Ok(file) => {
                let outcome = Ok(file);
                self.decide(&outcome);
                self.latest = self.is_shared.then(|| (outcome, now + REUSE));
            }
            Err(ReadError::Unusable(problem)) => self.decide(&Err(problem)),
            Err(ReadError::Temporary(problem)) if self.failures + 1 == ATTEMPTS => self.decide(&Err(problem)),
            Err(ReadError::Temporary(problem)) => {
                self.paused_until = Some(now + BACKOFF.pause(self.failures));
                self.failures += 1;
                self.problem = Some(problem);
            }
            Err(ReadError::Refused(problem)) => self.record_refusal(url, problem, now),
        }
    }

    fn record_refusal(&mut self, url: &str, problem: String, now: Instant) {
        if let Some(outcome) = self.reusable(now).cloned() {
            return self.decide(&outcome);
        }

        if let Some(address) = self.addresses.iter_mut().find(|it| it.url == url) {
            address.is_refused = true;
        }
        self.paused_until = self.is_shared.then(|| now + REFUSAL_PAUSE);

        // After a temporary failure, the address may only be refused because that request has used it up.
        if self.failures == 0 {
            let has_rivals = self.addresses.len() > 1;
            self.problem = Some(if has_rivals { format!("{problem}; {RIVALS_HINT}") } else { problem });
        }
    }

    fn reusable(&self, now: Instant) -> Option<&Outcome> {
        self.latest.as_ref().filter(|(_, until)| now < *until).map(|(outcome, _)| outcome)
    }

    fn decide(&mut self, outcome: &Outcome) {
        for undecided in self.targets.values_mut().filter(|it| it.is_none()) {
            *undecided = Some(outcome.clone());
        }
        self.reset();
    }

    fn reset(&mut self) {
        self.addresses.clear();
        self.paused_until = None;
        self.failures = 0;
        self.problem = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;

    const TICK_MS: u64 = 50;

    fn address(key: u64) -> String {
        format!("https://school.example/pluginfile.php/21/mod_bigbluebuttonbn/presentation/{key}/Week%201.pdf")
    }

    fn order(meeting: u64, url: String, age_ms: u64) -> Order {
        let target = Target { meeting: meeting.to_string(), document: "d".into() };
        Order { application: "moodle".into(), target, url, age_ms, is_repeat: false }
    }

    /// Runs a download against Moodle's rule for keys. Each lesson has the time of its key and the delay of its `create`; a request
    /// takes `read_ms`. Returns the problem of each lesson, and the number of requests.
    fn run(lessons: &[(u64, u64)], read_ms: u64) -> (Vec<Option<String>>, usize) {
        let start = clock::now();
        let mut download = Download::default();
        let mut key = 0;
        let mut reads_left = 0;
        let mut requests = 0;
        let mut reading: Option<(String, u64)> = None;
        let mut problems = BTreeMap::new();

        for ms in (0..3_000).map(|tick| tick * TICK_MS) {
            let now = start + Duration::from_millis(ms);
            for (number, (key_ms, delay_ms)) in (1..).zip(lessons) {
                if ms == *key_ms {
                    key = number;
                    reads_left = 2;
                }
                if ms == key_ms + delay_ms {
                    download.add(order(number, address(number), 0), now);
                }
            }

            if let Some((url, _)) = reading.take_if(|(_, end_ms)| ms >= *end_ms) {
                let is_valid = reads_left > 0 && url == address(key);
                reads_left -= 1;
                let file = (String::new(), ChatFile { id: "FI_1".into(), name: String::new(), bytes: 1 });
                download.record(&url, is_valid.then_some(file).ok_or(ReadError::Refused("404".into())), now);
            }
            if reading.is_some() {
                continue;
            }

            download.retain(|target| !problems.contains_key(target));
            match download.next_step(now) {
                Step::Read(url, _) => {
                    requests += 1;
                    reading = Some((url, ms + read_ms));
                }
                Step::Deliver(all) => problems.extend(all.into_iter().map(|(target, it)| (target, it.err()))),
                Step::Wait | Step::Finish => {}
            }
        }

        assert_eq!(download.next_step(start + REUSE * 10), Step::Finish);
        (problems.into_values().collect(), requests)
    }

    #[test]
    fn lessons_get_the_file_at_any_distance_and_speed_of_moodle() {
        for count in [1, 2, 3, 30] {
            for distance_ms in [0, 50, 200, 400, 1_000, 2_500] {
                for read_ms in [50, 400, 3_000] {
                    let lessons: Vec<_> = (0..count).map(|number| (number * distance_ms, 100)).collect();
                    let (problems, _) = run(&lessons, read_ms);
                    assert_eq!(problems, vec![None; lessons.len()], "{distance_ms} ms apart, read in {read_ms} ms");
                }
            }
        }
    }

    #[test]
    fn lessons_that_start_together_need_one_request() {
        assert_eq!(run(&[(0, 50), (50, 50), (100, 50)], 50), (vec![None; 3], 1));
    }

    #[test]
    fn overtaken_and_slow_calls_still_bring_the_valid_key() {
        assert_eq!(run(&[(0, 150), (50, 50)], 50), (vec![None; 2], 2));
        assert_eq!(run(&[(0, 50), (50, 4_000)], 50), (vec![None; 2], 2));
    }

    #[test]
    fn used_up_key_is_replaced_by_a_recent_file_or_reported() {
        let reversed = |at_ms: u64| [(at_ms, 250), (at_ms + 50, 150), (at_ms + 100, 50)];
        let after_a_lesson = |at_ms| run(&[&[(0, 50)], &reversed(at_ms)[..]].concat(), 50).0;
        assert_eq!(after_a_lesson(30_000), vec![None; 4]);
        assert_eq!(after_a_lesson(90_000)[1..], vec![Some(format!("404; {RIVALS_HINT}")); 3]);
    }

    #[test]
    fn refusal_after_a_failure_reports_that_failure() {
        let now = clock::now();
        let url = "https://cloud.example/once";
        let mut download = Download::default();
        download.add(order(1, url.into(), 0), now);
        download.record(url, Err(ReadError::Temporary("timed out".into())), now);
        download.record(url, Err(ReadError::Refused("404".into())), now);
        assert_eq!(download.next_step(now), Step::Wait);
        assert!(matches!(download.next_step(now), Step::Deliver(all) if all[0].1 == Err("timed out".into())));
    }

    #[test]
    fn only_one_file_of_one_application_shares_a_download() {
        let source = |meeting, url: &str| order(meeting, url.into(), 0).source();
        assert_eq!(source(1, &address(7)), source(2, &address(8)));
        assert_ne!(source(1, &address(7)), source(2, &address(7).replace("/21/", "/22/")));
        assert_ne!(source(1, &address(7)), Order { application: "other".into(), ..order(1, address(7), 0) }.source());
        assert_ne!(source(1, "https://a.example/1/a.pdf"), source(2, "https://a.example/1/a.pdf"));

        let in_query =
            "https://a.example/pluginfile.php?file=%2F1%2Fmod_bigbluebuttonbn%2Fpresentationdefault%2F5%2Fa.pdf";
        assert_eq!(source(1, in_query), source(2, &in_query.replace("%2F5", "%2F6")));
    }
}
