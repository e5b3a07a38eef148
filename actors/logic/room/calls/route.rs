//! The way of one call to its room, which may move or lose its host meanwhile. A state machine without I/O.

use crate::calls::wire::{Attempt, HostReply, RoomAnswer, RoomCall};
use starling_actor_types::unavailable::{REQUEST_WAIT_MAX, Unavailable};
use starling_backoff::Backoff;
use starling_cluster_types::member::MemberId;
use starling_placement::{Epoch, Located};
use std::time::{Duration, Instant};

/// Pauses before the room is located again.
const RETRY_BACKOFF: Backoff = Backoff::from_millis(5, 250);

/// Result of a [`CallStep`].
#[derive(Clone, Debug, PartialEq)]
pub enum CallEvent {
    /// The directory node has named the host.
    Located(Located),
    /// The directory node has no entry for the room.
    NotFound,
    /// The nodes were asked for the room. `is_absent`: it exists on none of them.
    Surveyed {
        /// No node hosts the room or is about to continue it.
        is_absent: bool,
    },
    /// The host has replied.
    Replied(HostReply),
    /// The attempt did not reach the room, because the link is full or the host overloaded.
    Congested,
    /// The link to the host is down or silent.
    Unreachable {
        /// The attempt has left this node, so it may have been applied.
        was_sent: bool,
    },
}

/// Next action of the caller.
#[derive(Clone, Debug, PartialEq)]
pub enum CallStep {
    /// Ask the room's directory node after a pause.
    Locate {
        /// The pause.
        pause: Duration,
        /// Whether placement assigns a missing room to a node.
        create: bool,
        /// A host that the directory node should probe, and replace if it does not answer.
        failed_host: Option<MemberId>,
    },
    /// Send the call to a node.
    Send {
        /// The node.
        host: MemberId,
        /// The attempt.
        attempt: Attempt,
    },
    /// Ask all nodes for the room: a new directory node has no entry for a room whose host has just failed.
    Survey,
    /// Return this result.
    Finish(Result<RoomAnswer, Unavailable>),
}

/// State of one call.
#[derive(Debug)]
pub struct CallRoute {
    id: String,
    deadline: Instant,
    /// The end of attempts that would be the first to reach the room. A later one would lack the time for its answer.
    last_start: Instant,
    /// The call closes the room, so a repetition that finds no room has succeeded.
    closes: bool,
    /// The call creates a missing room.
    creates: bool,
    /// The call waits for a client, which may have begun to work on it.
    calls_client: bool,
    /// A survey has found the room on no node. An earlier creation could replace a room that has just lost its host.
    is_absent: bool,
    failures: u32,
    /// Host and time of the latest attempt.
    sent: Option<(MemberId, Instant)>,
    /// Epoch of the latest attempt. Only redirects to a higher one are followed, so that they form no circle.
    epoch: Option<Epoch>,
    /// Time of the first attempt that may have been applied.
    uncertain_since: Option<Instant>,
}

impl CallRoute {
    /// Starts a call with an id that no other call has.
    #[must_use]
    pub fn new(id: String, call: &RoomCall, now: Instant) -> Self {
        Self {
            id: call.own_id().unwrap_or(id),
            deadline: now + REQUEST_WAIT_MAX + call.duration(),
            last_start: now + REQUEST_WAIT_MAX,
            closes: matches!(call, RoomCall::Close | RoomCall::Delete),
            creates: matches!(call, RoomCall::Create { .. }),
            calls_client: matches!(call, RoomCall::PerformRpc { .. }),
            is_absent: false,
            failures: 0,
            sent: None,
            epoch: None,
            uncertain_since: None,
        }
    }

    /// Starts the way of a call from a root to its subroom. Every attempt at the root has the same id there.
    #[must_use]
    pub fn delegated(attempt: &Attempt, call: &RoomCall, now: Instant) -> Self {
        let uncertain_since =
            attempt.repeats_after_ms.map(|ms| now.checked_sub(Duration::from_millis(ms.into())).unwrap_or(now));
        Self { uncertain_since, ..Self::new(attempt.id.clone(), call, now) }
    }

    /// Time at which the caller stops waiting for a step, and returns [`CallRoute::timed_out`].
    #[must_use]
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// The error at the deadline.
    #[must_use]
    pub fn timed_out() -> Unavailable {
        Unavailable::new("the room is moving, or its node does not answer")
    }

    /// Whether the call goes on although placement has no host for its room. A host that may have applied it can return with the answer.
    #[must_use]
    pub fn awaits_its_host(&self) -> bool {
        self.uncertain_since.is_some() && !self.is_absent
    }

    /// The first step. `host` is this node if it hosts the room.
    pub fn start(&mut self, host: Option<MemberId>, now: Instant) -> CallStep {
        match host {
            Some(host) => self.send(host, None, now),
            None => self.locate(Duration::ZERO, None),
        }
    }

    /// The step after an event.
    pub fn handle(&mut self, event: CallEvent, now: Instant) -> CallStep {
        let is_late = now >= self.last_start && self.uncertain_since.is_none();
        match event {
            CallEvent::Congested if is_late => {
                CallStep::Finish(Err(Unavailable::new("too many calls wait at the room's node")))
            }
            CallEvent::Surveyed { is_absent: false }
            | CallEvent::Unreachable { was_sent: false }
            | CallEvent::Replied(HostReply::NotHere)
                if is_late =>
            {
                CallStep::Finish(Err(Self::timed_out()))
            }
            CallEvent::Located(Located { host, epoch }) => self.send(host, Some(epoch), now),
            CallEvent::NotFound => CallStep::Survey,
            CallEvent::Surveyed { is_absent: true } if self.creates => {
                self.is_absent = true;
                self.locate(Duration::ZERO, None)
            }
            CallEvent::Surveyed { is_absent: true } if self.calls_client && self.uncertain_since.is_some() => {
                self.replied(HostReply::Forgotten, now)
            }
            CallEvent::Surveyed { is_absent: true } => {
                CallStep::Finish(Ok(RoomAnswer::done(self.closes && self.uncertain_since.is_some())))
            }
            CallEvent::Surveyed { is_absent: false } | CallEvent::Congested => self.locate_again(None),
            CallEvent::Replied(reply) => self.replied(reply, now),
            CallEvent::Unreachable { was_sent } => {
                if was_sent {
                    self.mark_uncertain();
                }
                self.locate_again(self.sent.clone().map(|(host, _)| host))
            }
        }
    }

    fn replied(&mut self, reply: HostReply, now: Instant) -> CallStep {
        match reply {
            HostReply::Answered(answer) => CallStep::Finish(Ok(answer)),
            HostReply::Moved { host, epoch } if Some(&epoch) > self.epoch.as_ref() => self.send(host, Some(epoch), now),
            HostReply::Moved { .. } | HostReply::NotHere => self.locate_again(None),
            HostReply::Interrupted => {
                self.mark_uncertain();
                self.locate_again(None)
            }
            HostReply::Forgotten => {
                CallStep::Finish(Err(Unavailable::new("the room's node failed, and may have applied the request")))
            }
        }
    }

    fn send(&mut self, host: MemberId, epoch: Option<Epoch>, now: Instant) -> CallStep {
        let since = |at: Instant| u32::try_from(now.saturating_duration_since(at).as_millis()).unwrap_or(u32::MAX);
        let repeats_after_ms = self.uncertain_since.map(since);
        self.sent = Some((host.clone(), now));
        self.epoch = epoch.clone();
        CallStep::Send { host, attempt: Attempt { id: self.id.clone(), epoch, repeats_after_ms } }
    }

    fn mark_uncertain(&mut self) {
        self.uncertain_since = self.uncertain_since.or(self.sent.as_ref().map(|(_, at)| *at));
    }

    fn locate_again(&mut self, failed_host: Option<MemberId>) -> CallStep {
        self.failures += 1;
        self.locate(RETRY_BACKOFF.pause(self.failures), failed_host)
    }

    fn locate(&self, pause: Duration, failed_host: Option<MemberId>) -> CallStep {
        CallStep::Locate { pause, create: self.is_absent, failed_host }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::node_metadata;

    fn at(host: &str, counter: u64) -> Located {
        Located { host: node_metadata(host).member, epoch: Epoch { counter, decider: node_metadata("ND_o").member } }
    }

    fn sent_to_a(call: &RoomCall, now: Instant) -> CallRoute {
        let mut route = CallRoute::new("id".into(), call, now);
        route.handle(CallEvent::Located(at("ND_a", 2)), now);
        route
    }

    #[test]
    fn only_an_attempt_that_may_have_been_applied_makes_a_repetition() {
        let now = crate::tests::now();
        for (event, expected) in [
            (CallEvent::Unreachable { was_sent: true }, Some(2_000)),
            (CallEvent::Replied(HostReply::Interrupted), Some(2_000)),
            (CallEvent::Unreachable { was_sent: false }, None),
            (CallEvent::Replied(HostReply::NotHere), None),
            (CallEvent::Congested, None),
        ] {
            let mut route = sent_to_a(&RoomCall::Close, now);
            assert!(matches!(route.handle(event, now), CallStep::Locate { .. }));
            let step = route.handle(CallEvent::Located(at("ND_b", 3)), now + Duration::from_secs(2));
            let CallStep::Send { attempt, .. } = step else { panic!("{step:?}") };
            assert_eq!((attempt.id.as_str(), attempt.repeats_after_ms), ("id", expected));
        }
    }

    #[test]
    fn a_long_call_that_has_not_reached_its_room_in_time_is_refused() {
        let now = crate::tests::now();
        let call = RoomCall::PerformRpc { request: Default::default(), timeout_ms: 60_000 };
        let late = now + REQUEST_WAIT_MAX;
        for event in [
            CallEvent::Congested,
            CallEvent::Unreachable { was_sent: false },
            CallEvent::Replied(HostReply::NotHere),
            CallEvent::Surveyed { is_absent: false },
        ] {
            let mut route = sent_to_a(&call, now);
            assert!(matches!(route.handle(event.clone(), now), CallStep::Locate { .. }));
            assert!(matches!(route.handle(event.clone(), late), CallStep::Finish(Err(_))));

            // The answer to a call that has arrived is still fetched.
            let mut route = sent_to_a(&call, now);
            route.handle(CallEvent::Replied(HostReply::Interrupted), late);
            assert!(matches!(route.handle(event, late), CallStep::Locate { .. }));
        }
    }

    #[test]
    fn room_is_missing_only_if_the_survey_confirms_it() {
        let now = crate::tests::now();
        let mut route = CallRoute::new("id".into(), &RoomCall::Close, now);
        assert_eq!(route.handle(CallEvent::NotFound, now), CallStep::Survey);
        assert!(matches!(route.handle(CallEvent::Surveyed { is_absent: false }, now), CallStep::Locate { .. }));
        let absent = CallEvent::Surveyed { is_absent: true };
        assert_eq!(route.handle(absent.clone(), now), CallStep::Finish(Ok(RoomAnswer::Nothing)));

        let mut route = sent_to_a(&RoomCall::Close, now);
        route.handle(CallEvent::Unreachable { was_sent: true }, now);
        assert_eq!(route.handle(absent, now), CallStep::Finish(Ok(RoomAnswer::Done)), "the first attempt closed it");
    }

    #[test]
    fn redirects_are_followed_only_to_a_higher_epoch() {
        let now = crate::tests::now();
        let moved = |Located { host, epoch }| CallEvent::Replied(HostReply::Moved { host, epoch });
        let mut route = sent_to_a(&RoomCall::Room, now);
        assert!(matches!(route.handle(moved(at("ND_b", 3)), now), CallStep::Send { .. }));
        assert!(matches!(route.handle(moved(at("ND_a", 2)), now), CallStep::Locate { .. }));
    }
}
