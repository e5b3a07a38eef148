//! Simulated applications: each reads its room and sends it messages through the server API, one call at a time and through any
//! node. This is the work that `actors/node/room_calls.rs` does around [`CallRoute`].

use crate::actors::{RoomRequest, numbered_message};
use crate::bug::Bug;
use crate::event::Event;
use crate::payload::Payload;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::{LinkState, MemberId};
use starling_placement::{AttachRefusal, Epoch, Input, LocateError, Located, RoomHints};
use starling_protocol::RoomName;
use starling_room_logic::{
    Attempt, CallEvent, CallRoute, CallStep, HeldRoom, Holdings, HostReply, RoomAnswer, RoomCall, Survey,
};

/// Interval at which an application starts a call or checks the pending one, milliseconds.
const CHECK_MS: u64 = 50;
/// Factor of this interval in rooms with subrooms, where a call costs more.
const LARGE_ROOM_PACE: u64 = 4;
/// Time for which the link to a host may be down before the caller locates the room again, milliseconds.
const SILENCE_MS: u64 = 2_000;
/// Numbers of applications' requests start here: above those of clients, and below those of merges.
pub(crate) const API_REQUESTS: u64 = 1 << 59;

/// A simulated application.
#[derive(Debug, Default)]
pub(crate) struct Application {
    pub(crate) room: RoomName,
    pub(crate) call: Option<PendingCall>,
    /// The room's sid in the last answer.
    pub(crate) sid: Option<String>,
    /// Time of a later answer that the room does not exist.
    pub(crate) missing_at: Option<u64>,
    /// Not an application, but a root's host that passes the attempt with this request number on to a subroom.
    pub(crate) delegated_for: Option<u64>,
}

/// A call without its final answer.
#[derive(Debug)]
pub(crate) struct PendingCall {
    /// The calling node.
    pub(crate) node: usize,
    boot: u64,
    /// Id of the call, and content of its message.
    pub(crate) number: u64,
    pub(crate) started_at: u64,
    pub(crate) call: RoomCall,
    /// The latest attempt.
    pub(crate) attempt: Option<Attempt>,
    route: CallRoute,
    /// Number of the current step's request; replies to others are ignored.
    request: u64,
    /// The host of the current attempt, and since when the link to it is down.
    host: Option<(MemberId, Option<u64>)>,
}

impl World {
    /// Starts one application for each room, if the plan has applications.
    pub(crate) fn start_applications(&mut self, at: u64) {
        if self.plan.applications || matches!(self.plan.bug, Some(Bug::SilenceMeansMissing | Bug::RepeatsChanges)) {
            for application in 0..self.plan.rooms {
                self.applications
                    .push(Application { room: format!("room-{application}").into(), ..Application::default() });
                self.schedule(at, Event::ApplicationTick { application });
            }
        }
    }

    pub(crate) fn application_tick(&mut self, application: usize) {
        let pace = if self.has_subrooms() { LARGE_ROOM_PACE } else { 1 };
        self.schedule(self.now + CHECK_MS * pace, Event::ApplicationTick { application });
        let now = self.now;
        let instant = self.instant();
        let Some(call) = &self.applications[application].call else { return self.start_call(application) };
        let node = call.node;
        if !self.nodes[node].runs(now) || self.nodes[node].boot != call.boot || instant >= call.route.deadline() {
            return self.finish_call(application, None);
        }
        let Some((host, down_since)) = call.host.clone() else { return };

        let link = self.view(node).alive(&host).map(|member| member.link);
        let down_since = (!matches!(link, Some(LinkState::Up | LinkState::Own))).then(|| down_since.unwrap_or(now));
        if let Some(call) = &mut self.applications[application].call {
            call.host = Some((host, down_since));
        }
        if link.is_none() || down_since.is_some_and(|since| now >= since + SILENCE_MS) {
            self.call_event(application, CallEvent::Unreachable { was_sent: true });
        }
    }

    fn start_call(&mut self, application: usize) {
        if self.is_quiet || self.applications[application].delegated_for.is_some() {
            return;
        }

        let node = self.random.random_range(0..self.nodes.len());
        if !self.nodes[node].runs(self.now) || self.now < self.nodes[node].ready_at {
            return;
        }

        self.numbered += 1;
        let number = self.numbered;
        let now = self.instant();

        let call = if self.has_subrooms() {
            self.call_for_large_room(&self.applications[application].room.clone(), number)
        } else if self.random.random() {
            RoomCall::Room
        } else {
            numbered_message(number)
        };
        let route = CallRoute::new(number.to_string(), &call, now);

        self.begin_call(application, node, number, call, route);
    }

    pub(crate) fn begin_call(
        &mut self,
        application: usize,
        node: usize,
        number: u64,
        call: RoomCall,
        mut route: CallRoute,
    ) {
        let now = self.instant();
        let is_here = self.nodes[node].rooms.contains_key(&self.applications[application].room);
        let step = route.start(is_here.then(|| self.nodes[node].member()), now);
        let boot = self.nodes[node].boot;
        let started_at = self.now;
        self.applications[application].call =
            Some(PendingCall { node, boot, number, started_at, call, attempt: None, route, request: 0, host: None });
        self.perform_step(application, step);
    }

    fn call_event(&mut self, application: usize, event: CallEvent) {
        let now = self.instant();
        let Some(call) = &mut self.applications[application].call else { return };
        let step = match event {
            CallEvent::Unreachable { .. } if self.plan.bug == Some(Bug::SilenceMeansMissing) => {
                CallStep::Finish(Ok(RoomAnswer::Nothing))
            }
            event => call.route.handle(event, now),
        };
        self.perform_step(application, step);
    }

    fn perform_step(&mut self, application: usize, step: CallStep) {
        self.numbered += 1;
        let room = self.applications[application].room.clone();
        let Some(call) = &mut self.applications[application].call else { return };

        call.request = API_REQUESTS + self.numbered;
        call.host = None;
        let node = call.node;
        let boot = call.boot;
        let request = call.request;

        match step {
            CallStep::Locate { pause, create, failed_host } => {
                let input = Input::Locate { request, room, create, hints: RoomHints::default(), failed_host };
                let at = self.time_of(self.instant() + pause);
                self.schedule(at, Event::Local { node, boot, payload: Payload::Input(input) });
            }
            CallStep::Send { host, mut attempt } => {
                if self.plan.bug == Some(Bug::RepeatsChanges) {
                    attempt.id = request.to_string();
                    attempt.repeats_after_ms = None;
                }

                call.host = Some((host.clone(), None));
                call.attempt = Some(attempt.clone());
                let payload = Payload::Call { request, room, attempt, call: call.call.clone() };
                let peer = self.nodes.iter().position(|peer| peer.node_id == host.node_id);
                if !peer.is_some_and(|peer| self.relay(node, peer, host.boot_id.number(), payload)) {
                    self.call_event(application, CallEvent::Unreachable { was_sent: false });
                }
            }
            CallStep::Survey => {
                let is_absent = self.survey(node, &room).is_some_and(|survey| survey.is_absent(&room));
                self.call_event(application, CallEvent::Surveyed { is_absent });
            }
            CallStep::Finish(result) => self.finish_call(application, result.ok()),
        }
    }

    fn finish_call(&mut self, application: usize, answer: Option<RoomAnswer>) {
        let Application { call: Some(call), delegated_for, .. } = &self.applications[application] else { return };
        let runs = self.nodes[call.node].runs(self.now) && self.nodes[call.node].boot == call.boot;
        match (*delegated_for, answer) {
            (Some(request), answer) if runs => self.end_delegation(call.node, request, answer),
            (Some(_), _) => {}
            (None, Some(answer)) => self.judge_answer(application, answer),
            (None, None) => self.report.calls_unavailable += 1,
        }
        self.applications[application].call = None;
    }

    /// Asks the linked nodes for a room. They answer at once.
    pub(crate) fn survey(&self, node: usize, room: &RoomName) -> Option<Survey> {
        let view = self.view(node);
        let linked = view.living().filter(|member| matches!(member.link, LinkState::Up | LinkState::Own));
        let answers = linked.filter_map(|member| {
            let peer = self.node_of(&member.id).filter(|peer| self.reaches(node, *peer))?;
            let has_recent_loss = self.nodes[peer].losses.has_recent(&self.view(peer), self.instant());
            let peer = &self.nodes[peer];
            let mut unconfirmed = peer.core.iter().flat_map(|core| core.unconfirmed(self.instant()));
            let is_starting = peer.starting.contains_key(room) || unconfirmed.any(|it| it == *room);
            let mut held = peer.replica_store.held(room, self.instant());
            if is_starting || peer.rooms.contains_key(room) {
                held = vec![HeldRoom { name: room.clone(), replica_of: None, is_starting }];
            }
            Some((member.id.clone(), Holdings { rooms: held, has_recent_loss }))
        });
        Survey::of(&view, answers.collect())
    }

    /// The application that waits for the result of this request.
    pub(crate) fn application_of(&self, request: u64) -> Option<usize> {
        self.applications.iter().position(|it| it.call.as_ref().is_some_and(|call| call.request == request))
    }

    pub(crate) fn call_located(&mut self, request: u64, result: Result<Located, LocateError>) {
        let Some(application) = self.application_of(request) else { return };
        match result {
            Ok(located) => self.call_event(application, CallEvent::Located(located)),
            Err(LocateError::NotFound) => self.call_event(application, CallEvent::NotFound),
            Err(_) => self.perform_step(application, CallStep::Finish(Err(CallRoute::timed_out()))),
        }
    }

    /// An attempt arrives at a node, also one that its caller has given up. It enters the room like a session.
    pub(crate) fn receive_call(&mut self, node: usize, request: u64, room: RoomName, attempt: Attempt, call: RoomCall) {
        let epoch = attempt.epoch.clone();
        self.attaching_calls.insert(request, (room.clone(), RoomRequest::Call { attempt, call, number: request }));
        self.input(node, Input::Attach { request, room, epoch });
    }

    pub(crate) fn call_attached(&mut self, node: usize, request: u64, result: Result<Epoch, AttachRefusal>) {
        let Some((room, call)) = self.attaching_calls.remove(&request) else { return };
        match result {
            Ok(_) if self.nodes[node].rooms.contains_key(&room) => {
                self.with_room(node, &room, |core, now| core.request(call, now));
            }
            Err(AttachRefusal::Moved { winner, epoch }) => {
                self.send_call_reply(node, request, HostReply::Moved { host: winner, epoch });
            }
            _ => self.send_call_reply(node, request, HostReply::NotHere),
        }
    }

    pub(crate) fn send_call_reply(&mut self, node: usize, request: u64, reply: HostReply) {
        let Some(application) = self.application_of(request) else { return };
        if let HostReply::Answered(RoomAnswer::Delegated(subroom)) = reply {
            return self.delegate(node, application, request, subroom);
        }

        if reply == HostReply::Answered(RoomAnswer::Done) {
            self.judge_change(application, node);
        }

        if let Some(call) = &self.applications[application].call {
            let caller = call.node;
            let boot = call.boot;
            self.relay(node, caller, boot, Payload::CallReply { request, reply });
        }
    }

    pub(crate) fn receive_call_reply(&mut self, request: u64, reply: HostReply) {
        if let Some(application) = self.application_of(request) {
            self.call_event(application, CallEvent::Replied(reply));
        }
    }
}
