//! Migration of a room, controlled by its directory node (rule 11): prepare, freeze, commit. The directory entry
//! changes only at the commit. After any earlier failure the entry stays as it was, and the epoch is never used again.

use crate::context::Context;
use crate::directory::Directory;
use crate::directory::assign::next_epoch;
use crate::directory::claim::send_decision;
use crate::directory::records::{DrainTarget, Entry, Migration, Stage};
use crate::effect::{MessageRefusal, MoveRefusal, PlacementEvent};
use crate::epoch::{Epoch, Located, RoomHints};
use crate::limits::{COMMIT_TIMEOUT, HOPS_MAX, MOVES_MAX, PREPARE_TIMEOUT, REBALANCE_COOLDOWN, TOO_LOW_MAX};
use crate::message::{FreezeRefusal, Message, MoveRequest, PrepareRefusal};
use crate::move_cause::MoveCause;
use crate::obstacle::Obstacle;
use crate::rests::Rest;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::subroom::is_subroom;

impl Directory {
    /// An operator moves a room. The request is handled here or forwarded to the directory node of this node's view.
    pub(crate) fn request_move(&mut self, context: &mut Context<'_>, asked: MoveRequest) {
        let cluster = context.cluster;
        let result = match cluster.directory_node(&asked.room) {
            Some(directory_node) if directory_node == context.me => self.request_move_here(context, &asked),
            Some(directory_node) if asked.hops < HOPS_MAX => {
                let hops = asked.hops + 1;
                context.send(directory_node, Message::Move(MoveRequest { hops, ..asked }));
                return;
            }
            _ => Err(aborted("the nodes' views name different directory nodes")),
        };

        // A migration that has started is answered when it ends.
        if let Some(result) = result.transpose() {
            answer(context, &asked.room, (asked.asker, asked.request), result);
        }
    }

    fn request_move_here(
        &mut self,
        context: &mut Context<'_>,
        asked: &MoveRequest,
    ) -> Result<Option<Located>, MoveRefusal> {
        let MoveRequest { asker, request, room, to, .. } = asked;
        if self.migrations.contains_key(room) {
            return Err(MoveRefusal::AlreadyMoving);
        }
        let Some(entry) = self.entries.get(room).filter(|entry| self.is_active(context, &entry.host)) else {
            let is_placing = self.settling.is_open(context.now) || self.assignments.contains_key(room);
            return Err(if is_placing { aborted("the room is being placed") } else { MoveRefusal::NoSuchRoom });
        };
        if to.as_ref() == Some(&entry.host) {
            return Ok(Some(Located { host: entry.host.clone(), epoch: entry.epoch.clone() }));
        }

        let cause = MoveCause::of(*request);
        if cause == MoveCause::Balance && context.rests.contains(room, context.now) {
            return Err(aborted("the room has moved recently"));
        }

        self.start_migration(context, room, to.as_ref(), cause, Some((asker.clone(), *request)))?;
        Ok(None)
    }

    /// Selects the target and requests a replica there.
    pub(super) fn start_migration(
        &mut self,
        context: &mut Context<'_>,
        room: &RoomName,
        wanted: Option<&MemberId>,
        cause: MoveCause,
        asker: Option<(MemberId, u64)>,
    ) -> Result<(), MoveRefusal> {
        if self.migrations.len() >= MOVES_MAX {
            return Err(aborted("too many rooms are being moved"));
        }
        let Some(entry) = self.entries.get(room) else { return Err(MoveRefusal::NoSuchRoom) };

        let from = entry.host.clone();
        if let Some(wanted) = wanted {
            self.check_target(context, wanted)?;
        }

        let failed = &self.failed;
        let excluded = |member: &MemberId| {
            let is_meant = *member != from && wanted.is_none_or(|wanted| wanted == member);
            !is_meant || failed.get(member).is_some_and(|until| context.now < *until)
        };

        // Nodes in the region of the current host are preferred.
        let region = context.cluster.member(&from).map(|member| member.region().to_owned()).unwrap_or_default();

        // Without participants a room is charged for its peak, which a subroom does not reach again.
        let hints =
            RoomHints { max_participants: entry.participants.max(is_subroom(room).into()), region, is_return: false };
        let to = match self.selector.choose(room, &hints, excluded, context.cluster, context.now) {
            Ok(to) => to,
            Err(obstacles) => return Err(MoveRefusal::NoCapacity { why: obstacles.to_string() }),
        };
        let participants = self.selector.participants(room, &hints);

        let migration = Migration {
            from,
            to,
            epoch: next_epoch(context, room),
            stage: Stage::Preparing,
            epoch_retries: 0,
            participants,
            ends_at: context.now + PREPARE_TIMEOUT,
            began: context.now,
            frozen_at: context.now,
            asker,
            cause,
        };
        send_prepare(context, room, &migration);
        self.migrations.insert(room.to_owned(), migration);

        Ok(())
    }

    fn check_target(&self, context: &Context<'_>, to: &MemberId) -> Result<(), MoveRefusal> {
        let has_failed = self.failed.get(to).is_some_and(|until| context.now < *until);
        let why = match context.cluster.member(to).map(|member| (member.takes_rooms(), Obstacle::of(member))) {
            None => "it is not a member".to_owned(),
            Some((false, Some(Obstacle::OutOfService))) => {
                "it is out of service; `starling status` has the reason".to_owned()
            }
            Some((false, Some(obstacle))) => format!("it is {}", obstacle.words()),
            Some(_) if has_failed => "it did not answer a recent probe".to_owned(),
            Some(_) => return Ok(()),
        };
        Err(MoveRefusal::TargetNotAble { target: to.clone(), why })
    }

    /// The target has its replica: the source has to freeze the room.
    pub(crate) fn prepared(&mut self, context: &mut Context<'_>, from: &MemberId, room: RoomName, epoch: Epoch) {
        let is_due = |migration: &&mut Migration| {
            migration.to == *from
                && migration.epoch == epoch
                && migration.stage == Stage::Preparing
                && context.now < migration.ends_at
        };

        if let Some(migration) = self.migrations.get_mut(&room).filter(is_due) {
            // This node asks the source, which asks the target. That takes no longer than by way of this node.
            let network = 2 * context.cluster.round_trip(&migration.from) + context.cluster.round_trip(&migration.to);
            migration.stage = Stage::Freezing;
            migration.ends_at = context.now + COMMIT_TIMEOUT + network;
            migration.frozen_at = context.now;
            context.send(&migration.from, Message::Freeze { room, epoch, to: migration.to.clone() });
            return;
        }

        context.refuse(from, MessageRefusal::Unsolicited);
        let goes_on = self.migrations.get(&room).is_some_and(|migration| migration.epoch == epoch);
        let is_committed = self.entries.get(&room).is_some_and(|entry| entry.host == *from && entry.epoch >= epoch);

        // The target has the replica of a cancelled migration, and did not receive the cancellation.
        if !goes_on && !is_committed && epoch.decider == *context.me {
            context.send(from, Message::Abort { room, epoch });
        }
    }

    /// The target creates no replica.
    pub(crate) fn prepare_refused(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: &RoomName,
        epoch: &Epoch,
        why: PrepareRefusal,
    ) {
        let is_asked = |migration: &&mut Migration| migration.to == *from && migration.epoch == *epoch;
        let Some(migration) = self.migrations.get_mut(room).filter(is_asked) else {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        };

        self.selector.refund(from, room, migration.participants, context.now);
        let mut reason = why.to_string();
        if let PrepareRefusal::EpochTooLow { known } = why
            && migration.epoch_retries < TOO_LOW_MAX
        {
            context.floors.raise(room, &known);
            // Rule 2: try again with a higher epoch, if the target still accepts the room.
            if self.selector.try_charge(from, room, migration.participants, context.cluster, context.now) {
                migration.epoch_retries += 1;
                migration.epoch = next_epoch(context, room);
                send_prepare(context, room, migration);
                return;
            }
            "it filled up or no longer accepts rooms".clone_into(&mut reason);
        }

        let target = from.clone();
        self.abort_migrations(context, &MoveRefusal::TargetNotAble { target, why: reason }, |of, _| of == room);
    }

    /// The target has every change. This is the only point at which a room moves.
    pub(crate) fn synced(&mut self, context: &mut Context<'_>, from: &MemberId, room: &RoomName, epoch: &Epoch) {
        let is_due = |migration: &&Migration| {
            migration.from == *from && migration.epoch == *epoch && migration.stage == Stage::Freezing
        };
        let Some(migration) = self.migrations.get(room).filter(is_due) else {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        };

        // After the deadline the source has thawed the room, and its new changes do not reach the target.
        if context.now >= migration.ends_at {
            self.abort_migrations(context, &MoveRefusal::TimedOut, |of, _| of == room);
            return;
        }

        if !context.cluster.takes_rooms(&migration.to) {
            let target = migration.to.clone();
            let why = "it no longer accepts rooms".to_owned();
            self.abort_migrations(context, &MoveRefusal::TargetNotAble { target, why }, |of, _| of == room);
            return;
        }

        let standby = context.cluster.standby(room, &migration.to);
        let is_unchanged = |entry: &&mut Entry| entry.host == *from && entry.epoch < *epoch;
        let Some(entry) = self.entries.get_mut(room).filter(is_unchanged) else {
            self.abort_migrations(context, &aborted("the room has another host now"), |of, _| of == room);
            return;
        };
        let Some(migration) = self.migrations.remove(room) else { return };

        let Migration { from, to, epoch, asker, cause, began, frozen_at, .. } = migration;
        entry.host = to.clone();
        entry.epoch = epoch.clone();
        entry.registered_at = context.now;
        entry.standby = standby;
        entry.since = context.now;
        entry.decided_at = Some(context.now);
        entry.previous_host = Some(from.clone());
        entry.failed_moves = 0;
        entry.next_move_at = None;
        entry.drain_target = DrainTarget::Unknown;

        // Inform the target first, so that clients sent there find the room.
        send_decision(context, &to, room, entry);
        send_decision(context, &from, room, entry);
        if cause != MoveCause::Drain {
            start_rest(context, room);
        }

        let located = Located { host: to.clone(), epoch: epoch.clone() };
        let copied = frozen_at.saturating_duration_since(began);
        let frozen = context.now.saturating_duration_since(frozen_at);
        context.event(PlacementEvent::Moved { room: room.to_owned(), from, host: to, epoch, cause, copied, frozen });

        if let Some(asker) = asker {
            answer(context, room, asker, Ok(located));
        }
    }

    /// The source keeps the room.
    pub(crate) fn freeze_failed(
        &mut self,
        context: &mut Context<'_>,
        from: &MemberId,
        room: &RoomName,
        epoch: &Epoch,
        why: FreezeRefusal,
    ) {
        let known =
            self.migrations.get(room).is_some_and(|migration| migration.from == *from && migration.epoch == *epoch);
        if known {
            self.abort_migrations(context, &aborted(&format!("the source keeps the room: {why}")), |of, _| of == room);
        } else {
            context.refuse(from, MessageRefusal::Unsolicited);
        }
    }

    /// Cancels the migrations that `fails` selects. Source and target continue as before.
    pub(super) fn abort_migrations(
        &mut self,
        context: &mut Context<'_>,
        why: &MoveRefusal,
        fails: impl Fn(&RoomName, &Migration) -> bool,
    ) {
        let ended: Vec<_> = self.migrations.extract_if(.., |room, migration| fails(room, migration)).collect();
        for (room, Migration { from, to, epoch, asker, .. }) in ended {
            for side in [&from, &to] {
                context.send(side, Message::Abort { room: room.clone(), epoch: epoch.clone() });
            }

            if let Some(entry) = self.entries.get_mut(&room) {
                entry.back_off(context.now);
                entry.since = context.now;
            }

            context.event(PlacementEvent::MoveAborted { room: room.clone(), from, to, why: why.clone() });
            if let Some(asker) = asker {
                answer(context, &room, asker, Err(why.clone()));
            }
        }
    }

    /// Members joined, left or drain, or names belong to other directory nodes.
    pub(super) fn migrations_cluster_changed(&mut self, context: &mut Context<'_>) {
        let cluster = context.cluster;
        let me = context.me;
        let is_lost = |migration: &Migration| !cluster.is_alive(&migration.from) || !cluster.is_alive(&migration.to);
        self.abort_migrations(context, &aborted("the source or the target is lost"), |_, migration| is_lost(migration));
        let why = aborted("the room's name belongs to another directory node now");
        self.abort_migrations(context, &why, |room, _| cluster.directory_node(room) != Some(me));
        self.abort_cancelled_drains(context);
    }

    fn abort_cancelled_drains(&mut self, context: &mut Context<'_>) {
        let cluster = context.cluster;
        let is_cancelled =
            |migration: &Migration| migration.cause == MoveCause::Drain && !cluster.is_member_draining(&migration.from);
        self.abort_migrations(context, &aborted("the drain was cancelled"), |_, migration| is_cancelled(migration));
    }

    pub(super) fn tick_migrations(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        self.abort_migrations(context, &MoveRefusal::TimedOut, |_, migration| migration.ends_at <= now);
        self.abort_cancelled_drains(context);
        if !self.settling.is_open(now) && context.cluster.draining().next().is_some() {
            self.drain(context);
        }
        if !self.settling.is_open(now) {
            self.gather_subroom(context);
        }
    }
}

fn send_prepare(context: &mut Context<'_>, room: &RoomName, migration: &Migration) {
    let epoch = migration.epoch.clone();
    let from = migration.from.clone();
    context.send(&migration.to, Message::Prepare { room: room.to_owned(), epoch, from });
}

/// Keeps all nodes from moving the room for balance.
fn start_rest(context: &mut Context<'_>, room: &RoomName) {
    let rest = Rest::new(room, REBALANCE_COOLDOWN);
    let cluster = context.cluster;
    for member in cluster.living() {
        context.send(member, Message::Rests { rests: vec![rest] });
    }
}

fn aborted(why: &str) -> MoveRefusal {
    MoveRefusal::Aborted { why: why.to_owned() }
}

fn answer(context: &mut Context<'_>, room: &RoomName, asker: (MemberId, u64), result: Result<Located, MoveRefusal>) {
    let (asker, request) = asker;
    context.send(&asker, Message::MoveAnswer { request, room: room.to_owned(), result });
}
