//! Protocol state of one link at this end: message order, send window, calls and their timeouts, pings and silence.
//! Pure.
//!
//! An end *rests* unless it is watched or waits for an acknowledgement or an answer: it sends no pings and expects none.
//! Each end decides that for itself, so one that does not rest sends its pings as probes,
//! which a resting peer answers.
//!
//! Each function may append effects, which the caller performs in order. The caller runs [`EndpointState::tick`] at
//! [`EndpointState::next_deadline`].

use crate::gateway::envelope::{self, AnswerBody, Content, Envelope, VERSION};
use crate::gateway::reassembly::Reassembly;
use crate::gateway::window::{Frame, Outgoing, Window};
use crate::limits;
use crate::member::MemberId;
use crate::messaging::{CallError, CallRejection, CastError, Topic, Urgency};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Work for the caller.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Send an envelope.
    Send(Bytes),
    /// Deliver a received message to this node.
    Deliver { topic: Topic, body: Bytes, call: Option<InboundCall> },
    /// A call that this node made has ended.
    Answered { call: u64, result: Result<Bytes, CallError> },
    /// Nothing was received for [`limits::LINK_SILENCE`].
    Silent,
    /// Data was received again after a silence.
    Recovered,
    /// Close the link; it is unusable.
    Close(CloseReason),
    /// Count a dropped message.
    Dropped(Dropped),
}

/// A received call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InboundCall {
    /// The call's number.
    pub(crate) call: u64,
    /// Time that the peer waits for the answer.
    pub(crate) timeout: Duration,
}

/// Reasons why this node closes a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseReason {
    /// The send window stayed full for [`limits::WINDOW_STALL_TIMEOUT`].
    Stalled,
    /// A message is missing, or the peer has acknowledged one that was never sent.
    Broken,
}

/// Reasons why a message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dropped {
    /// The message was received before.
    Duplicate,
    /// The answer arrived after its call had ended.
    LateAnswer,
    /// The message cannot be decoded, or is a misplaced part of a larger one.
    Unreadable,
    /// An answer for which the send window had no space.
    Answer,
    /// A message for which the send window had no space.
    Congested,
}

/// The protocol state of one link.
#[derive(Debug)]
pub(crate) struct EndpointState {
    to: MemberId,
    link: u64,
    window: Window,
    /// Time since when [`Urgency::Needed`] messages are refused without any acknowledgement from the peer.
    full_since: Option<Instant>,
    ping_at: Instant,
    calls: BTreeMap<u64, Waiting>,
    /// Calls in the order of their deadlines.
    deadlines: BTreeSet<(Instant, u64)>,
    last_call: u64,
    /// Received calls that wait for this node's answer.
    received_calls: BTreeSet<u64>,
    received_at: Instant,
    silent: bool,
    /// The peer answers probes.
    may_rest: bool,
    is_watched: bool,
    is_resting: bool,

    /// Sequence number of the last message that was handled.
    handled: u64,
    /// Messages that were handled since the last acknowledgement.
    unacknowledged_messages: u64,
    unacknowledged_bytes: usize,
    ack_at: Option<Instant>,
    reassembly: Reassembly,
}

/// A call of this node that waits for its answer.
#[derive(Clone, Copy, Debug)]
struct Waiting {
    deadline: Instant,
    timeout: Duration,
}

impl EndpointState {
    pub(crate) fn new(to: MemberId, link: u64, now: Instant) -> Self {
        Self {
            to,
            link,
            window: Window::default(),
            full_since: None,
            ping_at: now,
            calls: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            last_call: 0,
            received_calls: BTreeSet::new(),
            received_at: now,
            silent: false,
            may_rest: false,
            is_watched: true,
            is_resting: false,

            handled: 0,
            unacknowledged_messages: 0,
            unacknowledged_bytes: 0,
            ack_at: None,
            reassembly: Reassembly::default(),
        }
    }

    /// Records that the peer answers probes, and needs no pings unless it sends probes itself.
    pub(crate) fn allow_rest(&mut self) {
        self.may_rest = true;
    }

    /// Sets whether silence has to be detected even without messages.
    pub(crate) fn set_watched(&mut self, is_watched: bool, now: Instant) {
        self.is_watched = is_watched;
        if is_watched {
            self.wake(now);
        }
    }

    /// Sends a message without waiting for an answer.
    ///
    /// # Errors
    /// [`CastError`]: the message is not sent.
    pub(crate) fn cast(
        &mut self,
        topic: Topic,
        urgency: Urgency,
        body: Bytes,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) -> Result<(), CastError> {
        check_size(&body)?;
        let content = envelope::encode(&Content::Cast { topic, body });
        self.send(Outgoing { topic: Some(topic), call: 0, answer: 0, content }, urgency, now, effects)
    }

    /// Sends a call and returns its number. [`Effect::Answered`] follows in every case.
    ///
    /// # Errors
    /// [`CastError`]: the call is not sent.
    pub(crate) fn call(
        &mut self,
        topic: Topic,
        body: Bytes,
        timeout: Duration,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) -> Result<u64, CastError> {
        check_size(&body)?;
        if self.calls.len() >= limits::CALLS_MAX {
            effects.push(Effect::Dropped(Dropped::Congested));
            return Err(CastError::Congested(self.to.clone()));
        }

        let call = self.last_call + 1;
        let timeout = timeout.min(limits::CALL_TIMEOUT_MAX);
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let content = envelope::encode(&Content::Call { topic, timeout_ms, body });
        self.send(Outgoing { topic: Some(topic), call, answer: 0, content }, Urgency::Needed, now, effects)?;
        self.last_call = call;
        self.calls.insert(call, Waiting { deadline: now + timeout, timeout });
        self.deadlines.insert((now + timeout, call));

        Ok(call)
    }

    /// Answers a received call; `None` = there is no answer, and the call times out.
    pub(crate) fn answer(
        &mut self,
        call: u64,
        result: Option<Result<Bytes, CallRejection>>,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if !self.received_calls.remove(&call) {
            return;
        }

        let body = match result {
            Some(Ok(body)) if body.len() > limits::BODY_BYTES_MAX => AnswerBody::TooLarge { bytes: body.len() },
            Some(Ok(body)) => AnswerBody::Done(body),
            Some(Err(CallRejection::Busy)) => AnswerBody::Busy,
            Some(Err(CallRejection::Unsupported(why))) => AnswerBody::Unreadable { why },
            None => return,
        };
        self.send_answer(call, body, now, effects);
    }

    /// Handles a received envelope of this link.
    pub(crate) fn receive(&mut self, envelope: Envelope, now: Instant, effects: &mut Vec<Effect>) {
        self.received_at = now;
        if std::mem::take(&mut self.silent) {
            effects.push(Effect::Recovered);
        }

        match self.window.acknowledge(envelope.ack) {
            None => return effects.push(Effect::Close(CloseReason::Broken)),
            Some(true) => self.full_since = None,
            Some(false) => {}
        }

        if envelope.seq != 0 {
            if envelope.seq <= self.handled {
                return effects.push(Effect::Dropped(Dropped::Duplicate));
            }
            if envelope.seq != self.handled + 1 {
                return effects.push(Effect::Close(CloseReason::Broken));
            }

            self.handled = envelope.seq;
            self.unacknowledged_messages += 1;
            self.unacknowledged_bytes += envelope.content.len();
            self.ack_at.get_or_insert(now + limits::ACK_DELAY);
        }

        self.handle_content(&envelope, &envelope.content, true, now, effects);
        self.send_waiting(now, effects);
        self.acknowledge_if_due(now, effects);
    }

    /// Does everything that is due.
    pub(crate) fn tick(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        while let Some((_, call)) = self.deadlines.first().copied().filter(|(deadline, _)| *deadline <= now) {
            if let Some(Waiting { timeout, .. }) = self.remove_call(call) {
                let result = Err(CallError::TimedOut { to: self.to.clone(), timeout });
                effects.push(Effect::Answered { call, result });
            }
        }

        if !self.silent && !self.is_resting && self.received_at + limits::LINK_SILENCE <= now {
            self.silent = true;
            effects.push(Effect::Silent);
        }

        if self.full_since.is_some_and(|since| since + limits::WINDOW_STALL_TIMEOUT <= now) {
            self.full_since = None;
            effects.push(Effect::Close(CloseReason::Stalled));
        }

        let is_unused = self.calls.is_empty() && self.window.is_empty();
        if self.may_rest && !self.is_watched && !self.silent && is_unused && !self.is_resting {
            self.is_resting = true;
            self.ping_at = now + limits::RESTING_PING_INTERVAL;
        }

        self.acknowledge_if_due(now, effects);
        if self.ping_at <= now {
            self.ping(now, effects);
        }
    }

    /// Time of the next [`EndpointState::tick`].
    pub(crate) fn next_deadline(&self) -> Instant {
        let calls = self.deadlines.first().map(|(deadline, _)| *deadline);
        let silence = (!self.silent && !self.is_resting).then_some(self.received_at + limits::LINK_SILENCE);
        let stall = self.full_since.map(|since| since + limits::WINDOW_STALL_TIMEOUT);
        [calls, silence, stall, self.ack_at].into_iter().flatten().fold(self.ping_at, Instant::min)
    }

    /// Ends the link: all waiting calls fail.
    pub(crate) fn end(&mut self, effects: &mut Vec<Effect>) {
        for call in std::mem::take(&mut self.calls).into_keys() {
            let result = Err(CallError::Unreachable { to: self.to.clone(), was_sent: true });
            effects.push(Effect::Answered { call, result });
        }
        self.deadlines.clear();
        self.received_calls.clear();
    }

    /// Ends a rest. Silence counts from now.
    fn wake(&mut self, now: Instant) {
        if std::mem::take(&mut self.is_resting) {
            self.received_at = now;
            self.ping_at = now;
        }
    }

    fn remove_call(&mut self, call: u64) -> Option<Waiting> {
        let waiting = self.calls.remove(&call)?;
        self.deadlines.remove(&(waiting.deadline, call));
        debug_assert_eq!(self.calls.len(), self.deadlines.len(), "every call has a deadline");
        Some(waiting)
    }

    /// Handles the content of an envelope. `may_be_part` is false for a reassembled message, so that parts cannot be
    /// nested.
    fn handle_content(
        &mut self,
        envelope: &Envelope,
        content: &[u8],
        may_be_part: bool,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        match envelope::decode_content(content) {
            Ok(Content::Probe) if self.is_resting => self.ping(now, effects),
            Ok(Content::Ping | Content::Probe) => {}
            Ok(Content::Cast { topic, body }) => effects.push(Effect::Deliver { topic, body, call: None }),
            Ok(Content::Call { topic, timeout_ms, body }) => {
                self.handle_call(envelope.call, topic, timeout_ms, body, now, effects);
            }
            Ok(Content::Answer(body)) => self.handle_answer(envelope.answer, body, effects),
            Ok(Content::Part { offset, total, bytes }) if may_be_part => {
                match self.reassembly.push(offset as usize, total as usize, &bytes) {
                    Ok(None) => {}
                    Ok(Some(whole)) => self.handle_content(envelope, &whole, false, now, effects),
                    Err(error) => self.handle_undecodable(envelope, error.to_string(), now, effects),
                }
            }
            Ok(Content::Part { .. }) => {
                self.handle_undecodable(envelope, "a part contains another part".into(), now, effects)
            }
            Err(error) => {
                let why =
                    format!("content of version {} cannot be decoded by version {VERSION}: {error}", envelope.version);
                self.handle_undecodable(envelope, why, now, effects);
            }
        }
    }

    /// Delivers a received call, or refuses it if too many others wait for an answer.
    fn handle_call(
        &mut self,
        call: u64,
        topic: Topic,
        timeout_ms: u32,
        body: Bytes,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.received_calls.len() >= limits::CALLS_MAX {
            return self.send_answer(call, AnswerBody::Busy, now, effects);
        }
        if !self.received_calls.insert(call) {
            return effects.push(Effect::Dropped(Dropped::Duplicate));
        }
        let timeout = Duration::from_millis(timeout_ms.into()).min(limits::CALL_TIMEOUT_MAX);
        effects.push(Effect::Deliver { topic, body, call: Some(InboundCall { call, timeout }) });
    }

    fn handle_answer(&mut self, call: u64, body: AnswerBody, effects: &mut Vec<Effect>) {
        if self.remove_call(call).is_none() {
            return effects.push(Effect::Dropped(Dropped::LateAnswer));
        }
        let result = match body {
            AnswerBody::Done(body) => Ok(body),
            AnswerBody::Unreadable { why } => Err(CallError::Unsupported { to: self.to.clone(), why }),
            AnswerBody::Busy => Err(CallError::Busy(self.to.clone())),
            AnswerBody::TooLarge { bytes } => Err(CallError::TooLarge { bytes, limit: limits::BODY_BYTES_MAX }),
        };
        effects.push(Effect::Answered { call, result });
    }

    /// Handles a message that cannot be decoded. A received call is answered with the error, an answer fails this
    /// node's call, and a cast is only counted.
    fn handle_undecodable(&mut self, envelope: &Envelope, why: String, now: Instant, effects: &mut Vec<Effect>) {
        effects.push(Effect::Dropped(Dropped::Unreadable));
        if envelope.answer != 0 && self.remove_call(envelope.answer).is_some() {
            let result = Err(CallError::Unsupported { to: self.to.clone(), why });
            effects.push(Effect::Answered { call: envelope.answer, result });
        } else if envelope.call != 0 {
            self.send_answer(envelope.call, AnswerBody::Unreadable { why }, now, effects);
        }
    }

    fn send_answer(&mut self, call: u64, body: AnswerBody, now: Instant, effects: &mut Vec<Effect>) {
        let content = envelope::encode(&Content::Answer(body));
        let outgoing = Outgoing { topic: None, call: 0, answer: call, content };
        if self.send(outgoing, Urgency::Needed, now, effects).is_err() {
            effects.push(Effect::Dropped(Dropped::Answer));
        }
    }

    /// Puts a message into the send window, and sends what the window allows.
    fn send(
        &mut self,
        outgoing: Outgoing,
        urgency: Urgency,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) -> Result<(), CastError> {
        self.wake(now);
        if !self.window.has_room(outgoing.content.len(), urgency) {
            if urgency == Urgency::Needed {
                self.full_since.get_or_insert(now);
            }
            effects.push(Effect::Dropped(Dropped::Congested));
            return Err(CastError::Congested(self.to.clone()));
        }

        self.window.push(outgoing);
        self.send_waiting(now, effects);
        Ok(())
    }

    fn send_waiting(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        while let Some(frame) = self.window.next_frame() {
            self.send_frame(frame, now, effects);
        }
    }

    fn acknowledge_if_due(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let much =
            self.unacknowledged_messages >= limits::ACK_MESSAGES || self.unacknowledged_bytes >= limits::ACK_BYTES;
        if much || self.ack_at.is_some_and(|at| at <= now) {
            self.ping(now, effects);
        }
    }

    fn ping(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let content = if self.may_rest && !self.is_resting { Content::Probe } else { Content::Ping };
        self.send_frame(Frame { seq: 0, call: 0, answer: 0, content: envelope::encode(&content) }, now, effects);
    }

    /// Sends a frame. Every envelope carries an acknowledgement and replaces a ping.
    fn send_frame(&mut self, frame: Frame, now: Instant, effects: &mut Vec<Effect>) {
        let Frame { seq, call, answer, content } = frame;
        let envelope = Envelope { version: VERSION, link: self.link, seq, ack: self.handled, call, answer, content };
        effects.push(Effect::Send(envelope::encode(&envelope)));
        self.ping_at = now + if self.is_resting { limits::RESTING_PING_INTERVAL } else { limits::PING_INTERVAL };
        self.ack_at = None;
        self.unacknowledged_messages = 0;
        self.unacknowledged_bytes = 0;
    }
}

fn check_size(body: &Bytes) -> Result<(), CastError> {
    let bytes = body.len();
    let limit = limits::BODY_BYTES_MAX;
    if bytes > limit { Err(CastError::TooLarge { bytes, limit }) } else { Ok(()) }
}
