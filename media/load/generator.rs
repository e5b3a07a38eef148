//! The people that this process generates: all of a test, or every n-th if generators share it.
#![expect(clippy::disallowed_methods, reason = "people join at real times")]

use crate::api::Access;
use crate::error::Error;
use crate::plan::{Plan, within};
use serde::{Deserialize, Serialize};
use starling_crowd::{Crowd, CrowdError, Guest, Sample, allow_open_files};
use starling_protocol::keys::Secret;
use starling_protocol::token::{Claims, VideoGrants};
use std::num::NonZero;
use std::time::{Duration, Instant};

/// Each person needs a UDP and a TCP port, of which Linux offers 28,232.
const PEOPLE_MAX: usize = 20_000;
const THREADS_MAX: usize = 256;
/// People for which a further thread is worth its idle cost.
const PEOPLE_PER_THREAD: usize = 50;
/// Open files besides those of the people.
const OTHER_FILES: usize = 1_000;
/// Time for which a token outlasts the test.
const TOKEN_MARGIN: Duration = Duration::from_secs(600);

/// Position of a generator among those of a test.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Share {
    pub(crate) index: usize,
    pub(crate) count: NonZero<usize>,
}

#[derive(Debug)]
pub(crate) struct Generator {
    crowd: Crowd,
    access: Access,
    plan: Plan,
    share: Share,
    /// People of all generators.
    people: usize,
}

impl Generator {
    pub(crate) fn start(access: Access, plan: Plan, share: Share, threads: Option<usize>) -> Result<Self, Error> {
        plan.check()?;
        let own = plan.people.div_ceil(share.count.get());
        within("--people for each generator", own, 1..=PEOPLE_MAX)?;
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let threads = threads.unwrap_or(cores.min(own.div_ceil(PEOPLE_PER_THREAD)).min(THREADS_MAX));
        within("--threads", threads, 1..=THREADS_MAX)?;
        allow_open_files(2 * own + OTHER_FILES).map_err(CrowdError::from)?;
        Ok(Self { crowd: Crowd::start(&access.entrances, threads)?, access, plan, share, people: 0 })
    }

    /// Has people join at the plan's rate, or the last ones leave, until the test has so many.
    pub(crate) fn resize(&mut self, people: usize) -> Result<(), Error> {
        let people = people.min(self.plan.people);
        let now = Instant::now();
        let before = std::mem::replace(&mut self.people, people);
        self.crowd.remove_from(people);

        let valid = self.plan.join_time(people) + self.plan.duration + TOKEN_MARGIN;
        for number in (before..people).filter(|number| *number % self.share.count == self.share.index) {
            let (room, client, behaviour) = self.plan.person(number);
            // Some clusters create no room for a token without `room_create`.
            let video = VideoGrants { room_join: true, room_create: true, room: room.into(), ..VideoGrants::default() };
            let token =
                self.access.sign(Claims { sub: client.identity.as_str().into(), video, ..Claims::default() }, valid)?;
            let start = now + self.plan.join_time(number - before);
            self.crowd.add(Guest { number, start, token: Secret::new(token), client, behaviour });
        }

        Ok(())
    }

    pub(crate) async fn sample(&self) -> Result<Sample, Error> {
        Ok(self.crowd.sample().await?)
    }

    pub(crate) async fn leave(self) {
        self.crowd.leave().await;
    }
}
