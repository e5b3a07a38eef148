//! A room at its host: the decisions of [`RoomState`], the replication of their results, replies that wait for the standby, and the
//! stages of a migration. The room's actor and the simulation of clusters both run this state machine.

mod calls;
mod joins;
mod replication;
mod stage;
#[cfg(test)]
mod tests;

use crate::agents::{AgentEvent, JobAcceptance};
use crate::client::{Join, WebSocket};
use crate::continuity::replicator::{Failure, Replicator};
use crate::effect::{RequestId, RoomEffect, RoomReply};
use crate::endpoint::message::FromEndpoint;
use crate::input::RoomInput;
use crate::room::RoomState;
use crate::snapshot::RoomSnapshot;
use serde_json::{Value, json};
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

/// A room at its host. Pass it inputs with [`HostedRoom::handle`], then perform everything that [`HostedRoom::poll_effect`] returns.
#[derive(Debug)]
pub struct HostedRoom {
    room: RoomState,
    me: MemberId,
    /// The latest view, for the round trips to other nodes.
    view: Option<Arc<View>>,
    replicator: Replicator,
    /// When the room came by a migration, whose source keeps a document of it for a while.
    arrived_at: Option<Instant>,
    stage: stage::Stage,
    /// The latest migrations that were cancelled. A later one may have a lower epoch, if its directory node is new.
    cancelled: VecDeque<Epoch>,
    /// Outputs that wait for the standby, for `REPLICA_LAG_MAX` at most.
    held: replication::Held,
    /// Outputs of the server API, which wait for the standby without a limit.
    held_for_calls: replication::Held,
    /// Calls that wait for a client's response, by their id.
    rpcs: BTreeMap<String, RequestId>,
    /// Joins that wait for an attachment between root and subroom.
    held_joins: Vec<(Box<Join>, WebSocket)>,
    reported_load: (usize, bool),
    has_subrooms: bool,
    /// Whether the log says that the room is too large for its standby.
    reported_too_large: bool,
    effects: VecDeque<RoomEffect>,
}

impl HostedRoom {
    /// Hosts a new or restored room on the node `me`. The first input should be the view of the cluster.
    #[must_use]
    pub fn new(mut room: RoomState, me: MemberId, epoch: Epoch) -> Self {
        room.set_host(me.clone(), epoch.clone());
        Self {
            arrived_at: room.arrived_at(),
            room,
            me,
            view: None,
            replicator: Replicator::new(epoch),
            stage: stage::Stage::Serving,
            cancelled: VecDeque::new(),
            held: replication::Held::default(),
            held_for_calls: replication::Held::default(),
            rpcs: BTreeMap::new(),
            held_joins: Vec::new(),
            reported_load: (0, false),
            has_subrooms: false,
            reported_too_large: false,
            effects: VecDeque::new(),
        }
    }

    /// Handles an input, or queues it while the room migrates.
    pub fn handle(&mut self, input: RoomInput, now: Instant) {
        let mut due = VecDeque::from([input]);
        while let Some(input) = due.pop_front() {
            if let Some(input) = self.hold_back(input) {
                due.extend(self.apply(input, now));
            }
            self.finish_input(now);
            due.extend(self.enforce_stage_limits(now));
            due.extend(self.release_joins());
        }
    }

    /// Returns the next effect.
    pub fn poll_effect(&mut self) -> Option<RoomEffect> {
        self.effects.pop_front().or_else(|| self.room.poll_effect())
    }

    /// When to pass [`RoomInput::Timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let room = self.is_serving().then(|| self.room.poll_timeout()).flatten();
        [room, self.stage.deadline(), self.replicator.next_deadline()].into_iter().flatten().min()
    }

    /// Applies an input. Returns the queued inputs that can be handled now.
    fn apply(&mut self, input: RoomInput, now: Instant) -> VecDeque<RoomInput> {
        match input {
            RoomInput::Join { join, websocket } => self.join(join, websocket, now),
            RoomInput::From { sid, message } => self.handle_endpoint(sid, *message, now),
            RoomInput::Data { sid, channel, payload, credit } => {
                self.room.data_from(&sid, channel, &payload, now);
                self.room.attach_credit(credit);
            }
            RoomInput::Speakers(levels) => self.room.levels_measured(&levels, now),
            RoomInput::Subroom(event) => self.room.handle_subroom_event(event, now),
            RoomInput::Call { request, attempt, call, is_node_full } => {
                self.call(request, attempt, call, is_node_full, now)
            }
            RoomInput::Applied { request, id, answer } => self.call_applied(request, id, answer, now),
            RoomInput::Forward(message) => self.room.handle_forward(message, now),
            RoomInput::Agent(AgentEvent::Kinds(kinds)) => self.room.with_agents(now, |it, cx| it.set_kinds(kinds, cx)),
            RoomInput::Agent(AgentEvent::Report(report)) => {
                self.room.with_agents(now, |it, cx| it.job_reported(report, cx))
            }
            RoomInput::AcceptJob { request, acceptance: JobAcceptance { job_id, worker_id, identity } } => {
                let is_waiting = self.room.with_agents(now, |it, cx| it.job_accepted(&job_id, worker_id, identity, cx));
                self.reply_after_commit(request, RoomReply::Done(is_waiting));
            }
            RoomInput::Recording { info, updates, epoch } => {
                self.room.with_recordings(now, |it, _| it.reported(*info, updates, epoch))
            }
            RoomInput::Caption(event) => self.room.handle_caption(event, now),
            RoomInput::RecordingWebhook(event) if !self.room.is_retired() => self.room.push_webhook(*event),
            RoomInput::RecordingWebhook(event) => self.emit(RoomEffect::KeepRecordingWebhook(event)),
            RoomInput::WebhookDelivered { id, url } => self.room.webhook_delivered(&id, &url),
            RoomInput::Close { reason, action } => self.room.close(reason, action, now),
            RoomInput::ResumeElsewhere { reason } => self.room.resume_elsewhere(reason, &BTreeSet::new()),
            RoomInput::LeftElsewhere { sid } => {
                self.room.disconnect(&sid, DisconnectReason::ClientInitiated, Action::Disconnect, now)
            }
            RoomInput::Timeout => self.handle_timeout(now),
            RoomInput::View(view) => {
                self.update_standby(&view, now);
                self.view = Some(view);
            }
            RoomInput::Replication { from, message } => return self.handle_replication(&from, *message, now),
            RoomInput::SendFailed { to, failure } => {
                if failure == Failure::NoLink {
                    self.room.node_lost(&to, now);
                }
                self.replicator.send_failed(&to, failure, now);
            }
            RoomInput::Adopt(epoch) => {
                self.room.set_host(self.me.clone(), epoch.clone());
                self.replicator.set_epoch(epoch, now);
            }
            RoomInput::Merge { request, document, source } => {
                self.room.merge_from(source, *document, now);
                // The losing host drops its sessions after this reply. If this node failed before the standby has them, they
                // would be lost.
                self.reply_after_commit(request, RoomReply::Done(true));
            }
            RoomInput::Freeze { to, epoch } => self.freeze(&to, epoch, now),
            RoomInput::Thaw(epoch) => return self.thaw(&epoch),
            RoomInput::ServedElsewhere { winner, epoch } => self.served_elsewhere(winner, epoch),
            RoomInput::Exporting => self.begin_export(),
            RoomInput::Depart { transferred } => return self.depart(&transferred, now),
            RoomInput::SessionsImported { sessions, late } => {
                self.room.sessions_imported(sessions, now);
                return stage::late_inputs(late);
            }
            RoomInput::WebSocketAttached { sid, websocket } => self.room.websocket_attached(&sid, &websocket, now),
        }

        VecDeque::new()
    }

    fn handle_endpoint(&mut self, sid: String, message: FromEndpoint, now: Instant) {
        let record = if let FromEndpoint::Record { number, .. } = &message { Some(*number) } else { None };
        if matches!(message, FromEndpoint::Left { reason: DisconnectReason::ClientInitiated }) {
            self.pass_on_departure(&sid);
        }

        self.room.handle_endpoint(&sid, message, now);
        if let Some(number) = record {
            self.held.push(RoomEffect::Recorded { sid, number, is_replicated: false });
        }
    }

    fn handle_timeout(&mut self, now: Instant) {
        if self.is_serving() {
            self.room.handle_timeout(now);
        }
        self.replicator.tick(now);
        self.check_freeze_timeout(now);
    }

    /// Completes an input: reports the load, replicates the changes, and releases the outputs that the standby allows.
    fn finish_input(&mut self, now: Instant) {
        self.room.finish_input(now);
        self.skip_held_data();
        let load @ (connected, is_pinned) = (self.room.connected_count(), self.room.is_pinned());
        if !self.room.is_retired() && std::mem::replace(&mut self.reported_load, load) != load {
            self.emit(RoomEffect::Load { participants: u32::try_from(connected).unwrap_or(u32::MAX), is_pinned });
        }

        self.report_subrooms();
        self.answer_finished_rpcs();
        if self.room.is_closed() {
            self.replicator.end();
            self.drop_document_at_source(now);
        }
        self.replicate(now);
        self.report_standby_limit();
    }

    /// Adds an effect after those of the room so far.
    fn emit(&mut self, effect: RoomEffect) {
        self.collect_effects();
        self.effects.push_back(effect);
    }

    fn collect_effects(&mut self) {
        self.effects.extend(std::iter::from_fn(|| self.room.poll_effect()));
    }

    /// Replies at once, to a request that depends on no change.
    fn reply(&mut self, request: RequestId, reply: RoomReply) {
        self.emit(RoomEffect::Reply { request, reply, is_replicated: false });
    }

    /// The room's decisions, for questions.
    #[must_use]
    pub fn room(&self) -> &RoomState {
        &self.room
    }

    /// A summary for operators.
    #[must_use]
    pub fn snapshot(&self, worker: usize) -> RoomSnapshot {
        let exceeds_standby = self.replicator.exceeds_standby();
        let standby = if exceeds_standby { None } else { self.standby().map(|standby| standby.node_id.clone()) };
        RoomSnapshot { exceeds_standby, ..self.room.snapshot(&self.me.node_id, standby, worker) }
    }

    /// The complete state for operators.
    #[must_use]
    pub fn describe(&self, worker: usize, now: Instant) -> Value {
        let mut state = self.room.describe(now);
        state["stage"] = json!(self.stage.name());
        state["epoch"] = json!(self.epoch().to_string());
        state["standby"] = json!(self.standby());
        state["exceeds_standby"] = json!(self.replicator.exceeds_standby());
        state["copy_version"] = json!(self.replicator.version());
        state["copy_received"] = json!(self.replicator.released());
        state["worker"] = json!(worker);
        state
    }
}
