//! Moves that even out the loads of the nodes (rule 16). They happen in rounds: one node asks the hosts for their rooms, plans all moves
//! at once, and requests them from the directory nodes. The *planner* starts rounds by itself; any node starts one for an operator.

mod moves;
mod plan;
mod report;
mod survey;

pub use report::{BalanceMove, BalanceReport, BalanceWait, NodeShare};
pub use survey::{ListedRoom, Listing};

use crate::balance::moves::Moves;
use crate::balance::plan::Move;
use crate::balance::survey::{Region, share};
use crate::context::Context;
use crate::effect::{Effect, MoveRefusal};
use crate::limits::{LOAD_SETTLE_TIME, PREVIEW_KEPT, REBALANCE_AFTER, REBALANCE_PERCENT, SURVEY_TIMEOUT};
use crate::membership::Membership;
use crate::message::Message;
use crate::move_cause::MoveCause;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// The reason for a round. A node runs at most one round of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    /// Loads have been uneven for long enough. Resting rooms stay.
    Automatic,
    /// An operator rebalances now.
    Ordered,
    /// An operator asks what [`Self::Ordered`] would do.
    Preview,
}

/// The state of load balancing.
#[derive(Debug)]
pub(super) struct Balancer {
    /// `cluster.rebalance_percent`; 0 = only for operators.
    percent: u8,
    /// The time since which each uneven region is so.
    uneven_since: BTreeMap<String, Instant>,
    /// The start of the next automatic round; `None` unless this node is the planner and a region is uneven.
    due_at: Option<Instant>,
    /// The earliest such start.
    paused_until: Option<Instant>,
    rounds: BTreeMap<Purpose, Round>,
    /// The rooms of the last preview, and the time until which an operator's plan prefers them.
    previewed: Option<(BTreeSet<RoomName>, Instant)>,
    /// The last number of a survey or a move.
    last_number: u64,
}

#[derive(Debug)]
struct Round {
    /// The operators' requests that receive the report.
    requests: Vec<u64>,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Surveying(Survey),
    Moving(BalanceReport, Moves),
}

#[derive(Debug)]
struct Survey {
    number: u64,
    ends_at: Instant,
    awaited: BTreeSet<MemberId>,
    listings: BTreeMap<MemberId, Listing>,
}

impl Balancer {
    pub(super) fn new(percent: u8) -> Self {
        Self {
            percent,
            uneven_since: BTreeMap::new(),
            due_at: None,
            paused_until: None,
            rounds: BTreeMap::new(),
            previewed: None,
            last_number: 0,
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.rounds.is_empty()
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.due_at
    }

    /// A member has appeared, drains or is lost. The loads say little until the rooms that this has displaced have settled.
    pub(super) fn cluster_changed(&mut self) {
        self.uneven_since.clear();
    }

    /// Follows the gossiped loads.
    pub(super) fn observe(&mut self, context: &Context<'_>) {
        let earlier = std::mem::take(&mut self.uneven_since);
        for region in self.regions(context.cluster).filter(Region::is_uneven) {
            let since = earlier.get(region.name).copied().unwrap_or(context.now);
            self.uneven_since.insert(region.name.to_owned(), since);
        }

        let may_start = self.percent > 0
            && context.cluster.planner() == Some(context.me)
            && !self.rounds.contains_key(&Purpose::Automatic);
        let since = if may_start { self.uneven_since.values().min() } else { None };
        self.due_at = since.map(|since| (*since + REBALANCE_AFTER).max(self.paused_until.unwrap_or(*since)));
    }

    /// An operator's request. It shares the result of a running round of its kind.
    pub(super) fn request(&mut self, context: &mut Context<'_>, request: u64, purpose: Purpose) {
        self.start(context, purpose).requests.push(request);
        self.advance(context);
    }

    pub(super) fn tick(&mut self, context: &mut Context<'_>) {
        if self.due_at.take_if(|at| *at <= context.now).is_some() {
            self.start(context, Purpose::Automatic);
        }
        self.advance(context);
    }

    pub(super) fn listed(&mut self, from: MemberId, number: u64, listing: Listing) {
        let survey = self.rounds.values_mut().find_map(|round| match &mut round.stage {
            Stage::Surveying(survey) if survey.number == number => Some(survey),
            _ => None,
        });
        if let Some(survey) = survey
            && survey.awaited.remove(&from)
        {
            survey.listings.insert(from, listing);
        }
    }

    pub(super) fn answered(
        &mut self,
        context: &mut Context<'_>,
        request: u64,
        room: &RoomName,
        error: Option<&MoveRefusal>,
    ) {
        for round in self.rounds.values_mut() {
            if let Stage::Moving(_, moves) = &mut round.stage {
                moves.answered(context, request, room, error);
            }
        }
    }

    fn limit_percent(&self) -> u8 {
        if self.percent == 0 { REBALANCE_PERCENT } else { self.percent }
    }

    fn regions<'a>(&self, cluster: &'a Membership) -> impl Iterator<Item = Region<'a>> + use<'a> {
        Region::all(cluster, f64::from(self.limit_percent()) / 100.0)
    }

    /// Asks the nodes of the uneven regions for their state, and the loaded ones for their rooms too.
    fn start(&mut self, context: &mut Context<'_>, purpose: Purpose) -> &mut Round {
        let regions = self.regions(context.cluster);
        self.rounds.entry(purpose).or_insert_with(|| {
            self.last_number += 1;
            let number = self.last_number;
            let mut awaited = BTreeSet::new();
            for region in regions.filter(Region::is_uneven) {
                for node in &region.nodes {
                    context.send(&node.member, Message::ListRooms { number, with_rooms: region.is_high(node) });
                    awaited.insert(node.member.clone());
                }
            }

            let ends_at = context.now + SURVEY_TIMEOUT + context.cluster.longest_round_trip();
            let survey = Survey { number, ends_at, awaited, listings: BTreeMap::new() };
            Round { requests: Vec::new(), stage: Stage::Surveying(survey) }
        })
    }

    /// Takes each round as far as it can go.
    fn advance(&mut self, context: &mut Context<'_>) {
        for (purpose, mut round) in std::mem::take(&mut self.rounds) {
            if let Stage::Surveying(survey) = &round.stage
                && (survey.awaited.is_empty() || survey.ends_at <= context.now)
            {
                round.stage = self.decide(context, purpose, &survey.listings);
            }
            if let Stage::Moving(_, moves) = &mut round.stage
                && purpose != Purpose::Preview
            {
                moves.advance(context);
            }

            match round.stage {
                Stage::Moving(report, moves) if purpose == Purpose::Preview || moves.is_done() => {
                    let report = BalanceReport { moves: moves.all, ..report };
                    let answer = |request| Effect::Rebalanced { request, report: report.clone() };
                    context.effects.extend(round.requests.into_iter().map(answer));
                    if purpose == Purpose::Automatic {
                        self.paused_until = Some(context.now + LOAD_SETTLE_TIME);
                        self.observe(context);
                    }
                }
                stage => {
                    self.rounds.insert(purpose, Round { stage, ..round });
                }
            }
        }
    }

    fn decide(&mut self, context: &Context<'_>, purpose: Purpose, listings: &BTreeMap<MemberId, Listing>) -> Stage {
        let regions: Vec<Region<'_>> = self.regions(context.cluster).collect();
        let is_automatic = purpose == Purpose::Automatic;
        let planned = if is_automatic {
            self.automatic_plan(context, &regions, listings)
        } else {
            self.operator_plan(&regions, listings, context.now)
        };

        let uneven = regions.iter().find(|region| region.is_uneven());
        let report = BalanceReport {
            limit_percent: self.limit_percent(),
            waits: uneven.map(|region| self.why_uneven(context, region, listings)),
            nodes: report::shares(&regions, &planned),
            moves: Vec::new(),
        };

        let first = self.last_number + 1;
        self.last_number += planned.len() as u64;
        let cause = if is_automatic { MoveCause::Balance } else { MoveCause::OrderedBalance };
        let moves = planned.into_iter().map(BalanceMove::from).collect();
        Stage::Moving(report, Moves::new(moves, cause, first, context.now))
    }

    fn automatic_plan(
        &self,
        context: &Context<'_>,
        regions: &[Region<'_>],
        listings: &BTreeMap<MemberId, Listing>,
    ) -> Vec<Move> {
        let has_lasted = |region: &&Region<'_>| {
            self.uneven_since.get(region.name).is_some_and(|since| *since + REBALANCE_AFTER <= context.now)
        };
        let may_move = |listed: &ListedRoom| !listed.is_pinned && !context.rests.contains(&listed.room, context.now);
        regions.iter().filter(has_lasted).flat_map(|region| region.plan(listings, may_move)).collect()
    }

    /// Keeps the rooms of the last preview while as many moves are needed. Noise would otherwise decide between similar rooms.
    fn operator_plan(
        &mut self,
        regions: &[Region<'_>],
        listings: &BTreeMap<MemberId, Listing>,
        now: Instant,
    ) -> Vec<Move> {
        let plan = |is_wanted: &dyn Fn(&RoomName) -> bool| -> Vec<Move> {
            let may_move = |listed: &ListedRoom| !listed.is_pinned && is_wanted(&listed.room);
            regions.iter().flat_map(|region| region.plan(listings, may_move)).collect()
        };

        let fresh = plan(&|_| true);
        if let Some((rooms, until)) = &self.previewed
            && now < *until
        {
            let kept = plan(&|room| rooms.contains(room));
            if kept.len() == fresh.len() {
                return kept;
            }
        }

        let rooms = fresh.iter().map(|planned| planned.room.room.clone()).collect();
        self.previewed = Some((rooms, now + PREVIEW_KEPT));
        fresh
    }

    fn why_uneven(
        &self,
        context: &Context<'_>,
        region: &Region<'_>,
        listings: &BTreeMap<MemberId, Listing>,
    ) -> BalanceWait {
        let helps = |may_move: &dyn Fn(&ListedRoom) -> bool| !region.plan(listings, may_move).is_empty();
        let mut answers = region.nodes.iter().filter_map(|node| listings.get(&node.member));
        let silent = region.nodes.iter().find(|node| region.is_high(node) && !listings.contains_key(&node.member));
        let lowest = region.nodes.iter().min_by(|one, other| share(one).total_cmp(&share(other)));
        let overloaded = lowest.filter(|node| listings.get(&node.member).is_some_and(|it| it.was_overloaded));

        if answers.any(|listing| listing.is_settling) {
            BalanceWait::Settling
        } else if self.percent == 0 && helps(&|listed| !listed.is_pinned) {
            BalanceWait::Off
        } else if helps(&|listed| !listed.is_pinned && !context.rests.contains(&listed.room, context.now)) {
            BalanceWait::Observing
        } else if helps(&|listed| !listed.is_pinned) {
            BalanceWait::Resting
        } else if helps(&|_| true) {
            BalanceWait::Pinned
        } else if let Some(node) = silent {
            BalanceWait::Silent(node.member.clone())
        } else if let Some(node) = overloaded {
            BalanceWait::Overloaded(node.member.clone())
        } else {
            BalanceWait::NoRoom
        }
    }
}
