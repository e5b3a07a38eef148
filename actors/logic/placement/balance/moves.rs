//! Performs the moves of a plan, a few per node at a time.

use crate::balance::report::BalanceMove;
use crate::context::Context;
use crate::effect::MoveRefusal;
use crate::limits::{
    BALANCE_MOVE_TRIES, BALANCE_MOVES_PER_NODE, BALANCE_MOVES_TIME, FAILED_MOVE_REST, MOVE_BACKOFF, MOVE_TIMEOUT,
};
use crate::message::{Message, MoveRequest};
use crate::move_cause::MoveCause;
use crate::rests::Rest;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::Instant;

/// The moves of one plan.
#[derive(Debug)]
pub(super) struct Moves {
    pub(super) all: Vec<BalanceMove>,
    cause: MoveCause,
    /// The request number of the first move; the others follow it.
    first: u64,
    /// The number of failures and the earliest next try of each move that has failed, by index.
    retries: BTreeMap<usize, (u32, Instant)>,
    /// Indices of the moves that wait for their turn.
    waiting: Vec<usize>,
    /// The deadline of each running move, by index.
    running: BTreeMap<usize, Instant>,
    /// Later moves are left to the next plan, because the loads have changed.
    last_start: Instant,
}

impl Moves {
    pub(super) fn new(all: Vec<BalanceMove>, cause: MoveCause, first: u64, now: Instant) -> Self {
        let waiting = (0..all.len()).collect();
        Self {
            all,
            cause,
            first,
            retries: BTreeMap::new(),
            waiting,
            running: BTreeMap::new(),
            last_start: now + BALANCE_MOVES_TIME,
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.waiting.is_empty() && self.running.is_empty()
    }

    /// Ends the moves that are overdue, and starts those whose nodes are free.
    pub(super) fn advance(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        let overdue: Vec<_> = self.running.extract_if(.., |_, ends_at| *ends_at <= now).collect();
        for (index, _) in overdue {
            self.fail(context, index, MoveRefusal::TimedOut);
        }

        let mut busy: BTreeMap<MemberId, usize> = BTreeMap::new();
        for node in self.running.keys().flat_map(|index| [&self.all[*index].from, &self.all[*index].to]) {
            *busy.entry(node.clone()).or_default() += 1;
        }

        for index in std::mem::take(&mut self.waiting) {
            let BalanceMove { room, from, to, error, .. } = &mut self.all[index];
            if now >= self.last_start || !context.cluster.takes_rooms(from) {
                *error = Some(MoveRefusal::Aborted { why: "its plan was outdated before its turn".to_owned() });
                continue;
            }
            let is_busy = |node: &MemberId| busy.get(node).is_some_and(|moves| *moves >= BALANCE_MOVES_PER_NODE);
            let is_paused = self.retries.get(&index).is_some_and(|(_, retry_at)| now < *retry_at);
            if is_paused || is_busy(from) || is_busy(to) {
                self.waiting.push(index);
                continue;
            }

            for node in [&*from, &*to] {
                *busy.entry(node.clone()).or_default() += 1;
            }
            self.running.insert(index, now + MOVE_TIMEOUT);
            let request = MoveRequest {
                asker: context.me.clone(),
                request: self.cause.mark(self.first + index as u64),
                room: room.clone(),
                to: Some(to.clone()),
                hops: 0,
            };
            context.send_to_directory(room, Message::Move(request));
        }
    }

    /// Records the end of a move, if the request is one of this plan. The next move starts with the next tick.
    pub(super) fn answered(
        &mut self,
        context: &mut Context<'_>,
        request: u64,
        room: &RoomName,
        error: Option<&MoveRefusal>,
    ) {
        let index = MoveCause::unmark(request).checked_sub(self.first).and_then(|index| usize::try_from(index).ok());
        if let Some(index) = index
            && self.all.get(index).is_some_and(|planned| planned.room == *room)
            && self.running.remove(&index).is_some()
            && let Some(error) = error
        {
            let failures = self.retries.get(&index).map_or(0, |(failures, _)| *failures) + 1;
            let may_pass = matches!(error, MoveRefusal::Aborted { .. } | MoveRefusal::TimedOut);
            if may_pass && failures < BALANCE_MOVE_TRIES {
                self.retries.insert(index, (failures, context.now + MOVE_BACKOFF.pause(failures)));
                self.waiting.push(index);
            } else {
                self.fail(context, index, error.clone());
            }
        }
    }

    /// Lets the room rest, so that the next plan takes another one.
    fn fail(&mut self, context: &mut Context<'_>, index: usize, why: MoveRefusal) {
        context.rests.extend(&[Rest::new(&self.all[index].room, FAILED_MOVE_REST)], context.now);
        self.all[index].error = Some(why);
    }
}
