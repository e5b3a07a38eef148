//! State machine of a drain. Pure.

use super::DrainPlan;
use crate::drain::DataLeft;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// Longest wait for the clients of a stopping node to resume elsewhere. A WebSocket sends `Leave{RESUME}` when it is at
/// least 3 s old, and closes if its client does not react within another 5 s; for some SDKs, it closes when it is 6 s old
/// (`src/http/rtc/resume_prompt.rs`).
pub(crate) const WEBSOCKETS_LEAVE_MAX: Duration = Duration::from_secs(9);
/// Longest wait for clients to switch from the relay through this node to the address of their room's new host. A
/// client that used the new host before may have pruned its address: libwebrtc accepts a pruned address again after 30
/// s, and the new host checks the path every 35 s.
pub(crate) const DATAGRAM_RELAYS_END_MAX: Duration = Duration::from_secs(37);
/// Longest deadline of a drain; longer ones are shortened.
pub(crate) const DRAIN_DEADLINE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Time beyond the deadline in which the data of a node without rooms may still be counted.
const DATA_COUNT_GRACE: Duration = Duration::from_secs(1);

/// Stage of a node's drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DrainStage {
    /// The node does not drain.
    Serving,
    /// Rooms or data are moving to other nodes.
    Moving,
    /// The deadline has passed, and rooms or data are left. The node continues to move them.
    Late,
    /// No rooms are left, and the data is on other nodes, unless the node stops and cannot wait for that.
    Drained,
    /// The node is about to stop: its ports close, and its clients resume at other nodes.
    #[serde(rename = "away")]
    Disconnecting,
}

/// State of one drain.
#[derive(Debug)]
pub(crate) struct Drain {
    pub stage: DrainStage,
    /// Data that only this node has; `None` until it is counted, and while rooms may add to a count of nothing.
    pub data: Option<DataLeft>,
    /// Encoders and players that cannot leave the node. A node that has to stop disconnects them.
    pub streams: usize,
    began: Instant,
    plan: DrainPlan,
    /// Time at which the node started to disconnect its WebSockets.
    disconnecting_since: Option<Instant>,
}

/// Clients that reach rooms on other nodes through this node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TransitClients {
    /// WebSockets whose room is on another node.
    pub websockets: usize,
    /// Clients whose datagrams this node relays to their room's new host.
    pub datagram_relays: usize,
}

impl Drain {
    pub(crate) fn new(plan: DrainPlan, now: Instant) -> Self {
        Self { stage: DrainStage::Moving, data: None, streams: 0, began: now, plan, disconnecting_since: None }
    }

    /// Restarts the deadline. Completed work is not repeated, and a node that is about to stop still stops.
    pub(crate) fn restart(&mut self, plan: DrainPlan, now: Instant) {
        // A drain that an operator has started or repeated is the operator's.
        let is_scale_in = plan.is_scale_in && self.plan.is_scale_in;
        self.began = now;
        self.plan = DrainPlan { notice: plan.notice.or(self.plan.notice), is_scale_in, ..plan };
        if self.stage == DrainStage::Late {
            self.stage = DrainStage::Moving;
        }
    }

    /// Returns whether clients of this node have to resume at other nodes now. The caller checks this repeatedly,
    /// because the WebSockets of a room that has just moved become relayed a little later.
    pub(crate) fn disconnects_clients(&self) -> bool {
        self.stage == DrainStage::Disconnecting && !self.plan.keeps_websockets
    }

    pub(crate) fn is_scale_in(&self) -> bool {
        self.plan.is_scale_in
    }

    /// Time since the drain started, or restarted.
    pub(crate) fn age(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.began)
    }

    /// Updates the stage after counting the node's rooms; returns whether the stage has changed.
    pub(crate) fn update(&mut self, rooms: usize, now: Instant) -> bool {
        let age = self.age(now);
        let grace = if rooms == 0 && self.data.is_none() { DATA_COUNT_GRACE } else { Duration::ZERO };
        let is_late = age >= self.plan.deadline.min(DRAIN_DEADLINE_MAX) + grace;
        let is_hopeless = rooms == 0 && self.data.is_some_and(|data| data.lacks_target);

        // A node that has to stop does so in order, and leaves its data on its disk.
        let stops_anyway = self.plan.notice.is_some() && (is_hopeless || is_late);
        let keeps_streams = self.streams > 0 && self.plan.notice.is_none();
        let is_empty = rooms == 0 && !keeps_streams && (self.data.is_some_and(|data| data.is_empty()) || stops_anyway);
        let next = match self.stage {
            DrainStage::Serving | DrainStage::Disconnecting => self.stage,
            DrainStage::Drained if is_empty && self.plan.notice.is_some_and(|notice| age >= notice) => {
                DrainStage::Disconnecting
            }
            _ if is_empty => DrainStage::Drained,
            _ if is_late || is_hopeless => DrainStage::Late,
            _ => DrainStage::Moving,
        };

        if next == DrainStage::Disconnecting {
            self.disconnecting_since.get_or_insert(now);
        }
        std::mem::replace(&mut self.stage, next) != next
    }

    /// Returns whether the process must wait for clients before it ends. If a client lost first its WebSocket and then
    /// its media path, it would treat the second loss as a failed resume, and join again.
    pub(crate) fn must_wait_for_clients(&self, transit: TransitClients, now: Instant) -> bool {
        let Some(disconnecting_since) = self.disconnecting_since else { return false };
        let ends = self.began + self.plan.deadline.min(DRAIN_DEADLINE_MAX);
        transit.websockets > 0 && self.disconnects_clients() && now < disconnecting_since + WEBSOCKETS_LEAVE_MAX
            || transit.datagram_relays > 0 && now < ends.min(disconnecting_since + DATAGRAM_RELAYS_END_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn plan(deadline: u64, notice: u64) -> DrainPlan {
        DrainPlan {
            deadline: Duration::from_secs(deadline),
            notice: Some(Duration::from_secs(notice)),
            keeps_websockets: false,
            is_scale_in: false,
        }
    }

    fn without_data(plan: DrainPlan, now: Instant) -> Drain {
        Drain { data: Some(DataLeft::default()), ..Drain::new(plan, now) }
    }

    #[test]
    fn data_delays_a_drain_and_only_a_stopping_node_goes_on_without_it() {
        let start = starling_runtime::clock::now();
        let left = |lacks_target| Some(DataLeft { objects: 1, recordings: 0, lacks_target });
        let stopping = plan(60, 2);
        let operators = DrainPlan { notice: None, ..plan(60, 0) };
        for (plan, data, seconds, expected) in [
            (stopping, None, 60, DrainStage::Moving),
            (stopping, left(false), 59, DrainStage::Moving),
            (stopping, left(false), 60, DrainStage::Drained),
            (stopping, left(true), 0, DrainStage::Drained),
            (operators, left(false), 60, DrainStage::Late),
            (operators, left(true), 0, DrainStage::Late),
            (operators, None, 61, DrainStage::Late),
        ] {
            let mut drain = Drain { data, ..Drain::new(plan, start) };
            drain.update(0, start + Duration::from_secs(seconds));
            assert_eq!(drain.stage, expected, "{plan:?} with {data:?} after {seconds} s");
        }
    }

    #[test]
    fn clients_are_disconnected_after_the_rooms_and_the_notice() {
        let start = starling_runtime::clock::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut drain = without_data(plan(60, 2), start);
        assert!(!drain.update(3, at(1)));
        assert!(drain.update(0, at(1)) && drain.stage == DrainStage::Drained);
        assert!(drain.update(1, at(1)) && drain.stage == DrainStage::Moving, "one came back");
        assert!(drain.update(0, at(2)) && drain.stage == DrainStage::Drained);
        assert!(drain.update(0, at(2)) && drain.stage == DrainStage::Disconnecting);
        assert!(!drain.update(1, at(90)), "and it is over");
    }

    #[test]
    fn drained_node_keeps_websockets_until_it_has_to_stop() {
        let start = starling_runtime::clock::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let operators = DrainPlan { notice: None, ..plan(60, 0) };
        let mut drain = without_data(operators, start);
        assert!(drain.update(0, at(1)) && drain.stage == DrainStage::Drained);
        assert!(!drain.update(0, at(1_000)));

        drain.restart(plan(60, 2), at(1_000));
        assert!(!drain.update(0, at(1_001)) && drain.update(0, at(1_002)) && drain.stage == DrainStage::Disconnecting);
        let mut stopping = without_data(plan(60, 2), start);
        stopping.restart(operators, at(1));
        assert!(stopping.update(0, at(3)) && stopping.update(0, at(3)) && stopping.stage == DrainStage::Disconnecting);
    }

    #[test]
    fn process_waits_for_transit_clients_until_the_limits() {
        let start = starling_runtime::clock::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let through = |websockets, datagram_relays| TransitClients { websockets, datagram_relays };
        let mut drain = without_data(plan(60, 2), start);
        assert!(!drain.must_wait_for_clients(through(1, 1), at(1)), "no client was asked to leave");

        drain.update(0, at(2));
        drain.update(0, at(2));
        assert!(drain.must_wait_for_clients(through(1, 0), at(3)) && drain.must_wait_for_clients(through(0, 1), at(3)));
        assert!(!drain.must_wait_for_clients(through(0, 0), at(3)));
        assert!(!drain.must_wait_for_clients(through(1, 0), at(2) + WEBSOCKETS_LEAVE_MAX));
        assert!(
            drain.must_wait_for_clients(through(0, 1), at(2) + WEBSOCKETS_LEAVE_MAX),
            "its client follows in half a minute"
        );
        assert!(!drain.must_wait_for_clients(through(0, 1), at(2) + DATAGRAM_RELAYS_END_MAX));

        let mut hurried = without_data(plan(10, 2), start);
        hurried.update(0, at(2));
        hurried.update(0, at(2));
        assert!(
            hurried.must_wait_for_clients(through(0, 1), at(9))
                && !hurried.must_wait_for_clients(through(0, 1), at(10))
        );
    }

    #[test]
    fn websockets_kept_for_the_next_process_do_not_delay_the_end() {
        let start = starling_runtime::clock::now();
        let mut drain = without_data(DrainPlan { keeps_websockets: true, ..plan(60, 0) }, start);
        drain.update(0, start);
        drain.update(0, start);
        assert_eq!((drain.stage, drain.disconnects_clients()), (DrainStage::Disconnecting, false));
        assert!(!drain.must_wait_for_clients(TransitClients { websockets: 1, datagram_relays: 0 }, start));
        assert!(
            drain.must_wait_for_clients(TransitClients { websockets: 0, datagram_relays: 1 }, start),
            "media may still pass this node"
        );
    }

    #[test]
    fn late_drain_is_reported_once_and_can_still_complete() {
        let start = starling_runtime::clock::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut drain = without_data(plan(10, 0), start);
        assert!(drain.update(3, at(10)) && drain.stage == DrainStage::Late);
        assert!(!drain.update(2, at(20)));
        drain.restart(plan(10, 0), at(20));
        assert_eq!(drain.stage, DrainStage::Moving);
        assert!(drain.update(2, at(30)) && drain.stage == DrainStage::Late);
        assert!(drain.update(0, at(31)) && drain.stage == DrainStage::Drained);
    }
}
