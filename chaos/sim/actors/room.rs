//! A simulated room: the core that nodes run, with a shell that turns its effects into outputs of the simulation.

use super::outputs::{Answer, Links, Output};
use super::roster::Roster;
use super::{Replica, ReplicationMessage};
use crate::plan::Plan;
use prost::Message as _;
use starling_actor_types::calendar::{Calendar, millis};
use starling_actor_types::ids::Numbers;
use starling_cluster_types::member::MemberId;
use starling_media_types::id::{PeerId, RoomKey, TrackKey};
use starling_placement::Epoch;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;
use starling_protocol::token::Claims;
use starling_room_logic::continuity::wire::Message;
use starling_room_logic::{
    Failure, FromEndpoint, HostReply, HostedRoom, JoinError, OutputCommit, ParticipantRecord, RequestId, Resume,
    RoomAnswer, RoomEffect, RoomInput, RoomReply, RoomState, RoomsConfig, SessionOrigin, SessionStart, ToEndpoint,
    TokenSigner, signal,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The replica from which a room starts, if any.
pub(crate) struct RoomOrigin {
    pub(crate) replica: Option<Replica>,
    /// Whether the previous host failed, instead of handing the room over.
    pub(crate) is_rescued: bool,
}

/// The settings of simulated rooms.
#[derive(Clone, Debug)]
pub(crate) struct RoomKind {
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
    pub(crate) fn new(start: Instant, grace_s: u32, empty_s: u32, plan: &Plan) -> Self {
        let mut config = RoomsConfig::new(Arc::new(NoSigner));
        config.reconnect_grace_s = grace_s;
        config.room.subroom_size = plan.subroom_size;
        config.room.listed_max = plan.listed_max;
        config.room.defaults.empty_timeout_s = empty_s;
        config.room.defaults.departure_timeout_s = empty_s;
        Self { config: Arc::new(config), start }
    }

    pub(super) fn grace(&self) -> Duration {
        Duration::from_secs(self.config.reconnect_grace_s.into())
    }
}

/// The part of a session's actor that affects the room document.
#[derive(Debug)]
pub(super) struct SimulatedSession {
    pub output_commit: OutputCommit<(u64, Answer)>,
    pub record_number: u64,
    pub record: ParticipantRecord,
    pub peer: PeerId,
    pub websocket: u64,
    /// The time at which the client disconnected.
    pub lost_at: Option<Instant>,
    /// The request to leave that the client was sent.
    pub leave: Option<(lk::DisconnectReason, lk::leave_request::Action)>,
    /// Keys of the session's tracks, by sid.
    pub published: BTreeMap<String, TrackKey>,
    pub roster: Roster,
}

/// A caller that waits for a reply of the core, with the number of its request in the simulation.
#[derive(Debug)]
pub(super) enum Caller {
    Join { number: u64 },
    Resume { number: u64, sid: String, tracks: Vec<String>, is_rebuilt: bool },
    Change { number: u64 },
    Call { number: u64 },
}

/// A simulated room.
#[derive(Debug)]
pub(crate) struct Room {
    kind: RoomKind,
    pub(super) me: MemberId,
    pub(super) core: HostedRoom,
    pub(super) numbers: Numbers,
    pub(super) sessions: BTreeMap<String, SimulatedSession>,
    callers: BTreeMap<RequestId, Caller>,
    pub(super) outputs: Vec<Output>,
    links: Links,
    is_ended: bool,
    /// Deliberate bug: the room sends no responses.
    pub(crate) withholds_answers: bool,
    withheld: usize,
    /// The node of each track of a large room.
    pub(super) sources: BTreeMap<TrackKey, MemberId>,
    /// Deliberate bug: a track keeps its first source.
    pub(crate) keeps_sources: bool,
}

impl Room {
    /// Starts the room at the node `me`, from a replica or empty.
    #[must_use]
    pub(crate) fn start(
        kind: &RoomKind,
        me: &MemberId,
        name: &str,
        epoch: Epoch,
        origin: RoomOrigin,
        seed: u64,
        now: Instant,
    ) -> Self {
        let RoomOrigin { replica, is_rescued } = origin;
        let numbers = Numbers::with_track_base(seed);
        let calendar = Calendar { at: now, unix_ms: START_UNIX_MS + millis(now.saturating_duration_since(kind.start)) };

        let mut state =
            RoomState::new(Arc::clone(&kind.config), RoomKey(1), &name.into(), numbers.clone(), calendar, seed);
        if let Some(replica) = replica {
            state = if is_rescued { state.restore(*replica.document) } else { state.arrive(*replica.document) };
        }

        let mut room = Self {
            kind: kind.clone(),
            me: me.clone(),
            core: HostedRoom::new(state, me.clone(), epoch),
            numbers,
            sessions: BTreeMap::new(),
            callers: BTreeMap::new(),
            outputs: Vec::new(),
            links: Links::default(),
            is_ended: false,
            withholds_answers: false,
            withheld: 0,
            sources: BTreeMap::new(),
            keeps_sources: false,
        };
        room.perform(now);

        room
    }

    /// Sets the links. Call this before every other input.
    pub(crate) fn set_links(&mut self, links: Links) {
        self.links = links;
    }

    /// Passes an input to the core, and performs its effects.
    pub(crate) fn input(&mut self, input: RoomInput, now: Instant) {
        self.core.handle(input, now);
        self.perform(now);
    }

    /// The state machine, for questions.
    pub(crate) fn hosted(&self) -> &HostedRoom {
        &self.core
    }

    /// Takes all outputs so far.
    pub(crate) fn take_outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.outputs)
    }

    /// The number of responses that wait for an acknowledgement.
    #[must_use]
    pub(crate) fn waiting(&self) -> usize {
        self.core.held_replies() + self.withheld
    }

    /// The time at which [`Room::tick`] is needed.
    #[must_use]
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let graces = self.sessions.values().filter_map(|session| self.grace_end(session));
        let commits = self.sessions.values().filter_map(|session| session.output_commit.poll_timeout());
        if self.is_ended { None } else { graces.chain(commits).chain(self.core.poll_timeout()).min() }
    }

    /// Handles timeouts.
    pub(crate) fn tick(&mut self, now: Instant) {
        self.core.handle(RoomInput::Timeout, now);
        let over = self.sessions.iter().filter(|(_, session)| self.grace_end(session).is_some_and(|at| at <= now));
        for sid in over.map(|(sid, _)| sid.clone()).collect::<Vec<_>>() {
            self.send_to_room(&sid, FromEndpoint::Left { reason: lk::DisconnectReason::ConnectionTimeout }, now);
        }
        let late = self.sessions.values_mut().flat_map(|session| session.output_commit.handle_timeout(now));
        self.outputs.extend(late.map(|(number, answer)| Output::Answer { number, answer, is_acknowledged: false }));
        self.perform(now);
    }

    fn grace_end(&self, session: &SimulatedSession) -> Option<Instant> {
        if self.core.is_serving() { session.lost_at.map(|at| at + self.kind.grace()) } else { None }
    }

    pub(super) fn send_to_room(&mut self, sid: &str, message: FromEndpoint, now: Instant) {
        self.core.handle(RoomInput::From { sid: sid.into(), message: Box::new(message) }, now);
    }

    pub(super) fn register(&mut self, caller: Caller) -> RequestId {
        let request = self.numbers.next();
        self.callers.insert(request, caller);
        request
    }

    pub(super) fn perform(&mut self, now: Instant) {
        while let Some(effect) = self.core.poll_effect() {
            match effect {
                RoomEffect::StartSession(start) => self.start_session(*start, now),
                RoomEffect::ResumeSession { sid, websocket, resume } => {
                    self.resume_session(&sid, websocket, *resume, now)
                }
                RoomEffect::To { sid, message } => self.send_to_session(&sid, *message),
                RoomEffect::TrackSources(mut sources) => {
                    if self.keeps_sources {
                        sources.append(&mut self.sources);
                    }
                    self.sources = sources;
                }
                RoomEffect::SessionEnded { sid } => {
                    let leave = self.sessions.remove(&sid).and_then(|session| session.leave);
                    self.outputs.push(Output::Ended { sid, leave });
                }
                RoomEffect::SendData { peers, payload, .. } => self.send_data(&peers, &payload),
                RoomEffect::Reply { .. } | RoomEffect::Recorded { .. } if self.withholds_answers => self.withheld += 1,
                RoomEffect::Reply { request, reply, is_replicated } => self.reply(request, reply, is_replicated),
                RoomEffect::Recorded { sid, number, is_replicated: is_acknowledged } => {
                    let answers =
                        self.sessions.get_mut(&sid).into_iter().flat_map(|it| it.output_commit.recorded(number));
                    self.outputs.extend(answers.map(|(number, answer)| Output::Answer {
                        number,
                        answer,
                        is_acknowledged,
                    }));
                }
                RoomEffect::AwaitSession { request, id, answer, .. } => {
                    self.core.handle(RoomInput::Applied { request, id, answer }, now)
                }
                RoomEffect::AnswerAfterDrop { answers, .. } => {
                    answers.into_iter().for_each(|(request, _)| self.reply(request, RoomReply::Dropped, false));
                }
                RoomEffect::Replicate { to, message } => self.replicate(to, *message, now),
                // Simulated clients have no connections to transfer, and resume.
                RoomEffect::TransferSessions { .. } => {
                    self.core.handle(RoomInput::Depart { transferred: BTreeSet::new() }, now)
                }
                RoomEffect::Closed { .. } | RoomEffect::Stop if !self.is_ended => {
                    self.is_ended = true;
                    self.outputs.push(Output::Closed);
                }
                effect => self.outputs.extend(self.output(effect)),
            }
        }
    }

    /// The output for an effect that concerns the node.
    fn output(&self, effect: RoomEffect) -> Option<Output> {
        let replica = |document| Replica { epoch: self.core.epoch().clone(), document };
        Some(match effect {
            RoomEffect::Load { participants, .. } => Output::Load(participants),
            RoomEffect::ToPart { to, message } => Output::ToPart { to, message },
            RoomEffect::LocateRoot { failed_host, create } => Output::LocateRoot { failed_host, create },
            RoomEffect::HasSubrooms(has_subrooms) => Output::HasSubrooms(has_subrooms),
            RoomEffect::TargetCaughtUp { epoch } => Output::Synced { epoch },
            RoomEffect::FreezeFailed { epoch } => Output::FreezeFailed { epoch },
            RoomEffect::KeepDeparted(departed) => Output::KeepDeparted(departed),
            RoomEffect::MergeInto { winner, document, .. } => Output::Merge { winner, replica: replica(document) },
            RoomEffect::Departed { winner, epoch } => Output::Redirect { winner, epoch },
            _ => return None,
        })
    }

    fn start_session(&mut self, start: SessionStart, now: Instant) {
        let (websocket, lost_at) = match start.origin {
            SessionOrigin::Joined { websocket, .. } => (websocket, None),
            SessionOrigin::Restored | SessionOrigin::Rebuilt => (0, Some(now)),
        };

        if start.origin == SessionOrigin::Rebuilt {
            for caller in self.callers.values_mut() {
                if let Caller::Resume { sid, is_rebuilt, .. } = caller {
                    *is_rebuilt |= *sid == start.info.sid;
                }
            }
        }

        let output_commit = OutputCommit::default();
        let peer = self.numbers.peer();
        if lost_at.is_none() {
            // Before the end of the session that this one replaces.
            self.outputs
                .insert(0, Output::Started { sid: start.info.sid.clone(), identity: start.info.identity.into() });
        }

        let session = SimulatedSession {
            output_commit,
            record_number: 0,
            record: start.record,
            peer,
            websocket,
            lost_at,
            leave: None,
            published: start.tracks,
            roster: Roster::default(),
        };
        self.sessions.insert(start.info.sid, session);
    }

    fn send_to_session(&mut self, sid: &str, message: ToEndpoint) {
        let Some(session) = self.sessions.get_mut(sid) else { return };
        match message {
            ToEndpoint::ReplaceRecord(start) if session.lost_at.is_some() => {
                session.record = start.record;
                session.published = start.tracks;
            }
            ToEndpoint::Leave { reason, action } => session.leave = Some((reason, action)),
            message if self.kind.config.room.subroom_size > 0 => session.roster.receive(message),
            _ => {}
        }
    }

    fn resume_session(&mut self, sid: &str, websocket: u64, resume: Resume, now: Instant) {
        if let Some(session) = self.sessions.get_mut(sid) {
            session.lost_at = None;
            session.websocket = websocket;
            session.roster.received = resume.updates;
        }
        if let Some(Caller::Resume { tracks, is_rebuilt, .. }) = self.callers.get(&websocket) {
            self.sync_tracks(sid, tracks.clone(), *is_rebuilt, now);
        }
    }

    fn send_data(&mut self, peers: &[PeerId], payload: &[u8]) {
        let Ok(lk::DataPacket { participant_sid: sender, sequence, .. }) = lk::DataPacket::decode(payload) else {
            return;
        };
        let receivers = self.sessions.iter().filter(|(_, session)| peers.contains(&session.peer));
        self.outputs.extend(receivers.map(|(sid, _)| Output::Data {
            to: sid.clone(),
            sender: sender.clone(),
            sequence,
        }));
    }

    fn reply(&mut self, request: RequestId, reply: RoomReply, is_acknowledged: bool) {
        let may_grow = self.kind.config.room.subroom_size > 0;
        let (number, answer) = match (self.callers.remove(&request), reply) {
            (Some(Caller::Call { number }), reply) => {
                let reply = if let RoomReply::Call(reply) = reply { reply } else { HostReply::Interrupted };
                return self.outputs.push(Output::CallReply { number, reply });
            }
            (Some(Caller::Join { number } | Caller::Resume { number, .. }), RoomReply::Subroom(ticket)) => {
                (number, Answer::Subroom(ticket))
            }
            (Some(Caller::Join { number }), RoomReply::Session(Err(JoinError::NodeFull { .. }))) => {
                (number, Answer::Full)
            }
            (
                Some(Caller::Join { number } | Caller::Resume { number, .. }),
                RoomReply::Session(Err(_)) | RoomReply::Dropped,
            ) if may_grow => (number, Answer::Unavailable),
            (Some(Caller::Join { number }), RoomReply::Session(first)) => {
                (number, first.ok().and_then(|first| self.joined(first)).unwrap_or(Answer::Refused))
            }
            (Some(Caller::Resume { number, sid, is_rebuilt, .. }), RoomReply::Session(first)) => {
                let Some(signal::Message::Reconnect(response)) = first.ok().and_then(|first| first.message()) else {
                    return self.outputs.push(Output::Answer {
                        number,
                        answer: Answer::Refused,
                        is_acknowledged: false,
                    });
                };
                (number, Answer::Resumed { sid, last_sequence: response.last_message_seq, is_rebuilt })
            }
            (Some(Caller::Change { number }), RoomReply::Call(HostReply::Answered(answer))) => {
                let is_done = answer.is_done() && !matches!(answer, RoomAnswer::Delegated(_));
                (number, if is_done { Answer::Done } else { Answer::NotThere })
            }
            (Some(Caller::Change { number }), RoomReply::Done(_)) => (number, Answer::Done),
            _ => return,
        };
        self.outputs.push(Output::Answer { number, answer, is_acknowledged });
    }

    /// The client receives the join response before the messages that its session was sent meanwhile.
    fn joined(&mut self, first: EncodedResponse) -> Option<Answer> {
        let sid = first.joined_sid()?;
        if let Some(session) = self.sessions.get_mut(&sid) {
            session.roster.received.insert(0, first);
        }
        Some(Answer::Joined { sid })
    }

    fn replicate(&mut self, to: MemberId, message: Message, now: Instant) {
        let is_congested = self.links.congested && !matches!(message, Message::Drop { .. });
        let failure = if self.links.up.contains(&to) {
            is_congested.then_some(Failure::Congested)
        } else {
            Some(Failure::NoLink)
        };

        match (failure, &message) {
            (None, _) => self.outputs.push(Output::Cast { to, message: ReplicationMessage(message) }),
            (Some(failure), Message::Snapshot { .. } | Message::Changes { .. }) => {
                self.core.handle(RoomInput::SendFailed { to, failure }, now)
            }
            (Some(_), _) => {}
        }
    }
}
