//! Plays a timetable, one second after the other.

use crate::cluster::Cluster;
use crate::judge::{Counts, Judge};
use crate::load::{Demand, refuses_rooms};
use crate::timetable::{DAY_S, Meeting, NodeEvent, Timetable};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use starling_cluster_types::member::Load;
use starling_placement::limits::REBALANCE_PERCENT;
use starling_placement::{Effect, Input, PlacementSettings, RoomHints, RoomTraffic};
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Duration;

/// Interval at which the people of a room without a host try again, seconds.
const RETRY_S: u32 = 5;
/// Interval at which a node measures the traffic of its rooms, seconds.
const TRAFFIC_S: u32 = 5;
/// Time from the preview of a drain to its start, seconds.
const PREVIEW_S: u32 = 4;
/// Time from the start of a drain to the end of its node, seconds.
const DRAIN_S: u32 = 15;

/// A meeting whose room is open, or should be.
#[derive(Debug)]
pub(crate) struct Open {
    pub(crate) meeting: Meeting,
    pub(crate) demand: Demand,
    asked_at: Option<u32>,
}

/// The state of a day.
#[derive(Debug)]
pub(crate) struct Day {
    pub(crate) cluster: Cluster,
    pub(crate) open: BTreeMap<RoomName, Open>,
    pub(crate) second: u32,
    /// The loads that the nodes have measured, and publish a second later.
    pub(crate) measured: Vec<Load>,
    /// The node that an operator drains, and the time of its preview.
    drain: Option<(usize, u32)>,
    requests: u64,
    random: SmallRng,
}

/// Returns what has happened, or the first violation.
pub(crate) fn simulate(seed: u64, rebalances: bool, is_verbose: bool) -> Result<Counts, String> {
    let mut random = SmallRng::seed_from_u64(seed);
    let Timetable { machines, meetings, events } = Timetable::generate(&mut random);
    let rebalance_percent = if rebalances { REBALANCE_PERCENT } else { 0 };
    let mut cluster = Cluster::new(&machines, PlacementSettings { rebalance_percent, ..PlacementSettings::default() });
    for node in (0..machines.len()).filter(|node| machines[*node].runs_at_start) {
        cluster.start(node, random.random());
    }
    cluster.gossip();

    let measured = vec![Load::default(); machines.len()];
    let mut day = Day { cluster, open: BTreeMap::new(), second: 0, measured, drain: None, requests: 0, random };
    let mut judge = Judge::new(is_verbose);
    let mut meetings = meetings.into_iter().peekable();
    let mut events = events.into_iter().peekable();
    for second in 0..DAY_S {
        day.second = second;
        day.close_rooms();
        while let Some(meeting) = meetings.next_if(|meeting| meeting.open.start <= second) {
            day.open.insert(meeting.room.clone(), Open { meeting, demand: Demand::default(), asked_at: None });
        }

        let event = events.next_if(|(at, _)| *at <= second && day.drain.is_none());
        let checked = day.play_second(event.map(|(_, event)| event), &mut judge);
        checked.map_err(|violation| format!("after {second} s, {violation}"))?;
    }

    Ok(judge.counts)
}

impl Day {
    pub(crate) fn host_of(&self, room: &RoomName) -> Option<usize> {
        self.cluster.nodes.iter().position(|node| node.rooms.contains(room))
    }

    fn play_second(&mut self, event: Option<NodeEvent>, judge: &mut Judge) -> Result<(), String> {
        if let Some(event) = event {
            self.apply(event, judge)?;
        }
        self.continue_drain(judge)?;
        self.request_rooms();
        if judge.take_overdue_change(self.second) {
            self.cluster.input(self.cluster.serving()[0], Input::Rebalance { request: 0, is_preview: true });
        }
        self.cluster.run_until(self.cluster.now + Duration::from_secs(1));

        let outputs: Vec<(usize, Effect)> = std::mem::take(&mut self.cluster.outputs);
        outputs.into_iter().try_for_each(|(_, output)| judge.output(self, output))?;
        self.report_participants();
        self.measure();
        judge.second(self)
    }

    fn close_rooms(&mut self) {
        let second = self.second;
        let ended: Vec<_> = self.open.extract_if(.., |_, open| open.meeting.open.end <= second).collect();
        for (room, _) in ended {
            if let Some(host) = self.host_of(&room) {
                self.cluster.nodes[host].rooms.remove(&room);
                self.cluster.input(host, Input::RoomEnded { room });
            }
        }
    }

    fn request_rooms(&mut self) {
        let is_due = |open: &Open| open.asked_at.is_none_or(|at| at + RETRY_S <= self.second);
        let due = self.open.iter().filter(|(room, open)| is_due(open) && self.host_of(room).is_none());
        let due: Vec<RoomName> = due.map(|(room, _)| room.clone()).collect();

        for room in due {
            let Some(&node) = self.cluster.running().choose(&mut self.random) else { return };
            let Some(open) = self.open.get_mut(&room) else { continue };
            open.asked_at = Some(self.second);
            self.requests += 1;
            let hints = RoomHints { max_participants: open.meeting.limit, ..RoomHints::default() };
            let locate = Input::Locate { request: self.requests, room, create: true, hints, failed_host: None };
            self.cluster.input(node, locate);
        }
    }

    fn report_participants(&mut self) {
        let mut changed = std::mem::take(&mut self.cluster.started);
        for (node, room) in
            self.cluster.nodes.iter().enumerate().flat_map(|(it, node)| node.rooms.iter().map(move |room| (it, room)))
        {
            let Some(open) = self.open.get_mut(room) else { continue };
            let demand = open.meeting.demand(self.second);
            if std::mem::replace(&mut open.demand, demand).people != demand.people {
                changed.push((node, room.clone()));
            }
        }

        for (node, room) in changed {
            let input = match self.open.get(&room) {
                Some(open) => {
                    Input::RoomLoad { room, participants: open.demand.people, is_pinned: open.meeting.is_pinned }
                }
                // The meeting has ended while its room was being placed.
                None => {
                    self.cluster.nodes[node].rooms.remove(&room);
                    Input::RoomEnded { room }
                }
            };
            self.cluster.input(node, input);
        }
    }

    /// Publishes the loads of the previous second, and measures new ones.
    fn measure(&mut self) {
        let mut has_changed = false;
        for number in self.cluster.running() {
            let node = &mut self.cluster.nodes[number];
            let capacity = node.metadata.capacity;
            let rooms = || node.rooms.iter().filter_map(|room| self.open.get_key_value(room));
            let demand: Demand = rooms().map(|(_, open)| open.demand).sum();
            let load = demand.measured(node.rooms.len(), self.random.random_range(10.0..30.0), &capacity);
            let traffic = self.second.is_multiple_of(TRAFFIC_S).then(|| rooms().map(traffic).collect());

            let published = std::mem::replace(&mut self.measured[number], load);
            has_changed |= std::mem::replace(&mut node.metadata.load, published) != published;
            self.cluster.input(number, Input::RefusesNewRooms(refuses_rooms(&load, &capacity)));
            if let Some(traffic) = traffic {
                self.cluster.input(number, Input::Traffic(traffic));
            }
        }

        if has_changed {
            self.cluster.gossip();
        }
    }

    fn apply(&mut self, event: NodeEvent, judge: &mut Judge) -> Result<(), String> {
        let running = self.cluster.running();
        let stopped: Vec<usize> = (0..self.cluster.nodes.len()).filter(|node| !running.contains(node)).collect();
        let Some(&one) = running.choose(&mut self.random) else { return Ok(()) };
        let zone = &self.cluster.nodes[one].metadata.zone;
        let is_in_zone =
            |node: &usize| *node == one || (!zone.is_empty() && self.cluster.nodes[*node].metadata.zone == *zone);
        let of_zone: Vec<usize> = running.iter().copied().filter(is_in_zone).collect();

        match event {
            NodeEvent::Start if !stopped.is_empty() => self.start(&stopped[..1]),
            NodeEvent::StartAll if !stopped.is_empty() => self.start(&stopped),
            NodeEvent::Crash if running.len() > 2 => self.crash(&[one])?,
            NodeEvent::ZoneCrash if running.len() > of_zone.len() + 1 => self.crash(&of_zone)?,
            NodeEvent::Drain if running.len() > 2 => {
                self.drain = Some((one, self.second));
                self.cluster.input(one, Input::ListDrainMoves { request: 0, is_preview: true });
                return Ok(());
            }
            _ => return Ok(()),
        }

        judge.nodes_changed(self, &format!("{event:?}"));
        Ok(())
    }

    fn continue_drain(&mut self, judge: &mut Judge) -> Result<(), String> {
        let Some((node, previewed_at)) = self.drain else { return Ok(()) };
        if self.second == previewed_at + PREVIEW_S {
            self.cluster.nodes[node].metadata.draining = true;
            self.cluster.gossip();
            judge.nodes_changed(self, "drain");
        } else if self.second == previewed_at + PREVIEW_S + DRAIN_S {
            self.drain = None;
            judge.drain_ended(self, node)?;
            self.crash(&[node])?;
            judge.nodes_changed(self, "end of the drain");
        }
        Ok(())
    }

    fn start(&mut self, nodes: &[usize]) {
        for node in nodes {
            self.cluster.start(*node, self.random.random());
            self.measured[*node] = Load::default();
        }
        self.cluster.gossip();
    }

    /// Stops nodes at once. The standbys of their rooms report them.
    fn crash(&mut self, nodes: &[usize]) -> Result<(), String> {
        let mut orphans = Vec::new();
        for node in nodes {
            let lost = &self.cluster.nodes[*node];
            let rooms = lost.core.iter().flat_map(|core| core.snapshot().rooms);
            orphans.extend(rooms.map(|hosted| (lost.metadata.member.clone(), hosted)));
            self.cluster.stop(*node);
        }
        self.cluster.gossip();

        for (host, hosted) in orphans {
            let room = hosted.room;
            let standby = hosted.standby.and_then(|standby| self.cluster.find(&standby));
            let standby = standby.ok_or_else(|| format!("{room} has lost its standby together with its host"))?;
            if let Some(open) = self.open.get_mut(&room) {
                open.asked_at = Some(self.second);
            }
            self.cluster.input(standby, Input::Orphaned { room, epoch: hosted.epoch, host });
        }
        Ok(())
    }
}

fn traffic((room, open): (&RoomName, &Open)) -> (RoomName, RoomTraffic) {
    let traffic = RoomTraffic {
        egress_kbps: (open.demand.mbps * 1_000.0) as u32,
        packets_per_second: open.demand.packets as u32,
        is_noticed: open.meeting.is_noticed,
    };
    (room.clone(), traffic)
}
