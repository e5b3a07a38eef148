//! A simulated room: the room's state, its replication, and responses that wait for acknowledgements, as the room's
//! actor drives them.

use super::outputs::{Answer, Links, Output};
use super::serve::RoomRequest;
use super::stage::Stage;
use super::{Replica, ReplicationMessage};
use crate::calls::wire::RoomAnswer;
use crate::config::{RoomsConfig, TokenSigner};
use crate::participant::{OutputCommit, ToParticipant};
use crate::replication::ParticipantRecord;
use crate::replication::replicator::{Failure, Replicator, ReplicatorEffect};
use crate::replication::wire::CHANNELS;
use crate::replication::wire::Message;
use crate::room::replica::{HELD_REPLIES_MAX, QUEUED_MESSAGES_MAX};
use crate::room::{FromParticipant, RoomEffect, RoomState};
use prost::Message as _;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_media::command::MediaCommand;
use starling_media::id::RoomKey;
use starling_placement::{Epoch, standby};
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use starling_runtime::clock::Calendar;
use starling_runtime::ids::Numbers;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The settings of simulated rooms.
#[derive(Clone, Debug)]
pub struct RoomKind {
    pub(super) config: Arc<RoomsConfig>,
    /// Start of the virtual time.
    start: Instant,
}

#[derive(Debug)]
struct NoSigner;

impl TokenSigner for NoSigner {
    fn sign(&self, _: &Claims) -> String {
        String::new()
    }
}

/// Calendar time at the start, milliseconds since 1970.
const START_UNIX_MS: i64 = 1_700_000_000_000;

impl RoomKind {
    /// Rooms that keep disconnected sessions for `grace_s` seconds and end `empty_s` seconds after the last one.
    #[must_use]
    pub fn new(start: Instant, grace_s: u32, empty_s: u32) -> Self {
        let mut config = RoomsConfig::new(Arc::new(NoSigner));
        config.reconnect_grace_s = grace_s;
        (config.room.empty_timeout_s, config.room.departure_timeout_s) = (empty_s, empty_s);
        Self { config: Arc::new(config), start }
    }

    pub(super) fn grace(&self) -> Duration {
        Duration::from_secs(self.config.reconnect_grace_s.into())
    }
}

/// The part of a participant's actor that affects the room document.
#[derive(Debug)]
pub(super) struct Present {
    pub(super) gate: OutputCommit<(u64, Answer)>,
    pub(super) record_number: u64,
    pub(super) record: ParticipantRecord,
    /// The session comes from another node, and its client has not sent its tracks yet.
    pub(super) is_away: bool,
    /// The time at which the client disconnected.
    pub(super) lost_at: Option<Instant>,
}

/// An output that waits until a version is acknowledged.
#[derive(Debug)]
pub(super) enum Held {
    Answer(u64, Answer),
    Recorded { sid: String, number: u64 },
}

#[derive(Debug)]
pub(super) struct Waiting {
    version: u64,
    /// Whether a standby was to receive the version.
    has_standby: bool,
    held: Held,
}

/// A simulated room.
#[derive(Debug)]
pub struct Room {
    pub(super) kind: RoomKind,
    pub(super) me: MemberId,
    pub(super) state: RoomState,
    pub(super) replicator: Replicator,
    held: VecDeque<Waiting>,
    pub(super) answers: Vec<Held>,
    /// Answers to calls of the server API that wait for the standby, with their version and number.
    pub(super) calls: VecDeque<(Option<u64>, u64, RoomAnswer)>,
    pub(super) stage: Stage,
    pub(super) present: BTreeMap<String, Present>,
    participants: usize,
    pub(super) outputs: Vec<Output>,
    pub(super) links: Links,
    /// Whether a standby has acknowledged the last released versions.
    standby_acknowledged: bool,
    closed: bool,
    /// Deliberate bug: the room sends no responses.
    pub withholds_answers: bool,
}

impl Room {
    /// Starts the room at the node `me`, from a replica or empty.
    #[must_use]
    pub fn start(
        kind: &RoomKind,
        me: &MemberId,
        name: &str,
        epoch: Epoch,
        replica: Option<Replica>,
        seed: u64,
        now: Instant,
    ) -> Self {
        let (key, numbers, config) = (RoomKey(1), Numbers::default(), Arc::clone(&kind.config));
        let passed = i64::try_from(now.saturating_duration_since(kind.start).as_millis()).unwrap_or(i64::MAX);
        let calendar = Calendar { at: now, unix_ms: START_UNIX_MS + passed };
        let (state, restored) = match replica {
            Some(replica) => RoomState::restore(config, key, name, *replica.document, numbers, calendar, seed),
            None => (RoomState::new(config, key, name, None, numbers, calendar, seed), Vec::new()),
        };
        let mut room = Self {
            kind: kind.clone(),
            me: me.clone(),
            state,
            replicator: Replicator::new(epoch),
            held: VecDeque::new(),
            answers: Vec::new(),
            calls: VecDeque::new(),
            stage: Stage::Serving,
            present: BTreeMap::new(),
            participants: 0,
            outputs: Vec::new(),
            links: Links::default(),
            standby_acknowledged: false,
            closed: false,
            withholds_answers: false,
        };
        room.add_participants(restored, now);
        room
    }

    /// Sets the links. Call this before every other input.
    pub fn set_links(&mut self, links: Links) {
        self.links = links;
    }

    /// The cluster changed.
    pub fn set_view(&mut self, view: &View, now: Instant) {
        if !self.state.retired {
            let standby = standby(view, &self.state.room.name, &self.me);
            self.replicator.view_changed(standby, |member| view.alive(member).is_some(), now);
        }
        self.finish(now);
    }

    /// The link to a process ended.
    pub fn link_lost(&mut self, member: &MemberId, now: Instant) {
        self.replicator.link_lost(member, now);
        self.finish(now);
    }

    /// Puts the room under this epoch.
    pub fn adopt(&mut self, epoch: Epoch, now: Instant) {
        self.replicator.set_epoch(epoch, now);
        self.finish(now);
    }

    /// Handles a message from a replica store or from the former host.
    pub fn receive(&mut self, from: &MemberId, message: ReplicationMessage, now: Instant) {
        match message.0 {
            Message::Ack { epoch, version, .. } => self.replicator.acknowledged(from, &epoch, version, now),
            Message::NeedSnapshot { epoch, .. } => self.replicator.snapshot_requested(from, &epoch, now),
            Message::KeepOnlyAsStandby { .. } => self.replicator.migration_cancelled(from, now),
            Message::Refused { .. } => self.replicator.refused(from, now),
            Message::LateData { messages, .. } => {
                for late in messages {
                    if let Some(channel) = CHANNELS.get(usize::from(late.channel)) {
                        self.state.data_from(&late.sid, *channel, &late.payload.bytes(), now);
                    }
                }
            }
            Message::Snapshot { .. } | Message::Changes { .. } | Message::Drop { .. } => {}
        }
        self.finish(now);
    }

    /// Takes all outputs so far.
    pub fn take_outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.outputs)
    }

    /// The number of responses that wait for an acknowledgement.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.held.len()
    }

    /// The intended standby.
    #[must_use]
    pub fn standby(&self) -> Option<&MemberId> {
        self.replicator.standby()
    }

    /// The time at which [`Room::tick`] is needed.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        if self.closed {
            return None;
        }
        let state = self.is_serving().then(|| self.state.poll_timeout()).flatten();
        let grace = self.kind.grace();
        let lost = self.present.values().filter_map(|present| present.lost_at.map(|at| at + grace)).min();
        let lost = lost.filter(|_| self.is_serving());
        let gates = self.present.values().filter_map(|present| present.gate.poll_timeout()).min();
        [state, lost, gates, self.stage.deadline(), self.replicator.next_deadline()].into_iter().flatten().min()
    }

    /// Handles timeouts.
    pub fn tick(&mut self, now: Instant) {
        if self.is_serving() {
            self.state.handle_timeout(now);
            self.end_graces(now);
        }
        for present in self.present.values_mut() {
            let late = present.gate.handle_timeout(now).into_iter();
            self.outputs.extend(late.map(|(number, answer)| Output::Answer { number, answer, is_acknowledged: false }));
        }
        self.replicator.tick(now);
        self.check_freeze_timeout(now);
        self.finish(now);
    }

    /// Removes participants whose grace period is over.
    fn end_graces(&mut self, now: Instant) {
        let grace = self.kind.grace();
        let over = self.present.iter().filter(|(_, present)| present.lost_at.is_some_and(|at| at + grace <= now));
        let over: Vec<String> = over.map(|(sid, _)| sid.clone()).collect();
        for sid in over {
            let reason = lk::DisconnectReason::ConnectionTimeout;
            self.state.handle_participant(&sid, FromParticipant::Left { reason }, now);
        }
    }

    /// The actor's work after each input: performs effects, replicates changes, releases responses, and handles queued
    /// requests that may continue.
    pub(super) fn finish(&mut self, now: Instant) {
        let mut due: VecDeque<RoomRequest> = self.turn(now);
        while let Some(request) = due.pop_front() {
            if let Some(request) = self.hold_back(request) {
                self.serve(request, now);
            }
            due.extend(self.turn(now));
        }
    }

    fn turn(&mut self, now: Instant) -> VecDeque<RoomRequest> {
        self.perform();
        self.stream(now);
        let due = self.stash_overflow(now, QUEUED_MESSAGES_MAX);
        if self.stage.is_over(now) {
            self.replicator.end();
            self.stream(now);
            self.close();
        }
        due
    }

    fn close(&mut self) {
        if !std::mem::replace(&mut self.closed, true) {
            self.outputs.push(Output::Closed);
        }
    }

    fn perform(&mut self) {
        let members = self.state.connected_count();
        if members != self.participants && !self.state.retired {
            self.participants = members;
            self.outputs.push(Output::Load(u32::try_from(members).unwrap_or(u32::MAX)));
        }
        while let Some(effect) = self.state.poll_effect() {
            match effect {
                RoomEffect::Media(MediaCommand::SendData { peers, payload, .. }) => {
                    let Ok(packet) = lk::DataPacket::decode(payload) else { continue };
                    for (sid, _) in self.state.members.iter().filter(|(_, member)| peers.contains(&member.data_peer)) {
                        let (sender, sequence) = (packet.participant_sid.clone(), packet.sequence);
                        self.outputs.push(Output::Data { to: sid.clone(), sender, sequence });
                    }
                }
                RoomEffect::Forget { sid } => {
                    self.present.remove(&sid);
                    self.outputs.push(Output::Ended { sid });
                }
                RoomEffect::Closed => {
                    self.replicator.end();
                    self.close();
                }
                RoomEffect::To { sid, message } => {
                    if let ToParticipant::ReplaceRecord(restored) = *message
                        && let Some(present) = self.present.get_mut(&sid).filter(|present| present.lost_at.is_some())
                    {
                        present.record = restored.record;
                    }
                }
                RoomEffect::Media(_)
                | RoomEffect::Record { .. }
                | RoomEffect::OrderRecording { .. }
                | RoomEffect::Roster(_)
                | RoomEffect::Speaking(_)
                | RoomEffect::Agent(_)
                | RoomEffect::Forward { .. }
                | RoomEffect::Breakout(_)
                | RoomEffect::ToForwardingRoom { .. }
                | RoomEffect::RpcFinished { .. }
                | RoomEffect::Webhook(_) => {}
            }
        }
    }

    /// Sends changes to the replicas and releases the responses that they have acknowledged.
    pub(super) fn stream(&mut self, now: Instant) {
        if self.replicator.has_followers() {
            let changes = self.state.take_changes();
            self.replicator.changed(&changes, now);
        }
        let version = self.replicator.version();
        let has_standby = self.replicator.standby().is_some();
        let answers = std::mem::take(&mut self.answers);
        self.held.extend(answers.into_iter().map(|held| Waiting { version, has_standby, held }));
        while let Some(out) = self.replicator.poll(now) {
            self.send_out(out, now);
        }
        self.release(self.replicator.released());
        self.release_calls();
    }

    fn release(&mut self, released: u64) {
        while let Some(waiting) = self.held.front() {
            let overflows = self.held.len() > HELD_REPLIES_MAX;
            if self.withholds_answers || (waiting.version > released && !overflows) {
                break;
            }
            let Some(Waiting { has_standby, held, .. }) = self.held.pop_front() else { break };
            let is_acknowledged = has_standby && self.standby_acknowledged && !overflows;
            match held {
                Held::Answer(number, answer) => self.outputs.push(Output::Answer { number, answer, is_acknowledged }),
                Held::Recorded { sid, number } => {
                    let Some(present) = self.present.get_mut(&sid) else { continue };
                    let answers = present.gate.recorded(number).into_iter();
                    self.outputs.extend(answers.map(|(number, answer)| Output::Answer {
                        number,
                        answer,
                        is_acknowledged,
                    }));
                }
            }
        }
    }

    fn send_out(&mut self, out: ReplicatorEffect, now: Instant) {
        let (room, epoch) = (self.state.room.name.clone(), self.replicator.epoch().clone());
        let (to, message) = match out {
            ReplicatorEffect::Snapshot { to, version } => {
                let document = Box::new(self.state.document());
                (to, Message::Snapshot { room, epoch, version, document })
            }
            ReplicatorEffect::Changes { to, after, version, changes } => {
                (to, Message::Changes { room, epoch, after, version, changes })
            }
            ReplicatorEffect::Drop { to } => {
                // A replica store without a link drops the replica by itself.
                let _ = self.cast(&to, Message::Drop { room, epoch });
                return;
            }
            ReplicatorEffect::Released { version, unreplicated } => {
                self.standby_acknowledged = unreplicated == 0 && self.replicator.standby().is_some();
                self.release(version);
                return;
            }
            ReplicatorEffect::TargetCaughtUp { .. } => {
                self.synced();
                return;
            }
        };
        if let Err(failure) = self.cast(&to, message) {
            self.replicator.send_failed(&to, failure, now);
        }
    }

    pub(super) fn cast(&mut self, to: &MemberId, message: Message) -> Result<(), Failure> {
        if !self.links.up.contains(to) {
            return Err(Failure::NoLink);
        }
        if self.links.congested && !matches!(message, Message::Drop { .. }) {
            return Err(Failure::Congested);
        }
        self.outputs.push(Output::Cast { to: to.clone(), message: ReplicationMessage(message) });
        Ok(())
    }
}
