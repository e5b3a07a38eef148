//! Tests of a link's protocol between two endpoints in memory, with virtual time and peers that are slow, frozen or
//! gone.

use crate::gateway::envelope::{self, AnswerBody, Content, Envelope};
use crate::gateway::state::{CloseReason, Dropped, Effect, EndpointState, InboundCall};
use crate::limits;
use crate::link::testing::member;
use crate::messaging::{CallError, CallRejection, CastError, Topic, Urgency};
use bytes::Bytes;
use serde::Serialize;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

const TOPIC: Topic = Topic(1);

/// One endpoint and the envelopes on their way to it.
struct End {
    state: EndpointState,
    inbox: VecDeque<Bytes>,
    effects: Vec<Effect>,
}

/// A link that delivers everything at once and in order, unless its right endpoint is frozen.
struct Link {
    left: End,
    right: End,
    now: Instant,
    right_is_frozen: bool,
}

impl Link {
    fn new() -> Self {
        #[expect(clippy::disallowed_methods, reason = "an Instant has no other source; tests only add to it")]
        let now = Instant::now();
        let end = |name| End {
            state: EndpointState::new(member(name, 1), 9, now),
            inbox: VecDeque::new(),
            effects: Vec::new(),
        };
        Self { left: end("ND_right"), right: end("ND_left"), now, right_is_frozen: false }
    }

    fn cast(&mut self, urgency: Urgency, body: &[u8]) -> Result<(), CastError> {
        let mut effects = Vec::new();
        let body = Bytes::copy_from_slice(body);
        let result = self.left.state.cast(TOPIC, urgency, body, self.now, &mut effects);
        self.collect_left(effects);
        result
    }

    fn call(&mut self, body: &[u8], timeout: Duration) -> Result<u64, CastError> {
        let mut effects = Vec::new();
        let body = Bytes::copy_from_slice(body);
        let result = self.left.state.call(TOPIC, body, timeout, self.now, &mut effects);
        self.collect_left(effects);
        result
    }

    fn answer(&mut self, call: u64, result: Result<Bytes, CallRejection>) {
        let mut effects = Vec::new();
        self.right.state.answer(call, Some(result), self.now, &mut effects);
        self.collect_right(effects);
    }

    /// Delivers until no envelope is on its way.
    fn deliver_all(&mut self) {
        loop {
            let mut effects = Vec::new();
            if let Some(bytes) = self.left.inbox.pop_front() {
                self.left.state.receive(envelope::decode_envelope(&bytes).unwrap(), self.now, &mut effects);
                self.collect_left(effects);
            } else if self.right_is_frozen {
                return;
            } else if let Some(bytes) = self.right.inbox.pop_front() {
                self.right.state.receive(envelope::decode_envelope(&bytes).unwrap(), self.now, &mut effects);
                self.collect_right(effects);
            } else {
                return;
            }
        }
    }

    /// Advances the time and runs every deadline in between.
    fn advance(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            self.deliver_all();
            let left = self.left.state.next_deadline();
            let right = if self.right_is_frozen { end } else { self.right.state.next_deadline() };
            let next = left.min(right);
            if next > end {
                break;
            }

            self.now = self.now.max(next);
            let mut effects = Vec::new();
            self.left.state.tick(self.now, &mut effects);
            self.collect_left(effects);

            if !self.right_is_frozen {
                let mut effects = Vec::new();
                self.right.state.tick(self.now, &mut effects);
                self.collect_right(effects);
            } else if next == end {
                break;
            }
        }

        self.now = end;
        self.deliver_all();
    }

    /// Delivers an envelope to `right` as if `left` had sent it.
    fn inject(&mut self, envelope: Envelope) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.right.state.receive(envelope, self.now, &mut effects);
        effects
    }

    fn collect_left(&mut self, effects: Vec<Effect>) {
        split(effects, &mut self.right.inbox, &mut self.left.effects);
    }

    fn collect_right(&mut self, effects: Vec<Effect>) {
        split(effects, &mut self.left.inbox, &mut self.right.effects);
    }

    fn left_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.left.effects)
    }

    fn delivered(&mut self) -> Vec<(Bytes, Option<InboundCall>)> {
        let effects = std::mem::take(&mut self.right.effects).into_iter();
        effects
            .map(|effect| match effect {
                Effect::Deliver { topic: TOPIC, body, call } => (body, call),
                other => panic!("{other:?}"),
            })
            .collect()
    }
}

fn split(effects: Vec<Effect>, sent: &mut VecDeque<Bytes>, others: &mut Vec<Effect>) {
    for effect in effects {
        match effect {
            Effect::Send(bytes) => sent.push_back(bytes),
            other => others.push(other),
        }
    }
}

fn envelope_of(seq: u64, content: &impl Serialize) -> Envelope {
    let content = envelope::encode(content);
    Envelope { version: envelope::VERSION, link: 9, seq, ack: 0, call: 0, answer: 0, content }
}

fn small(body: &'static [u8]) -> Content {
    Content::Cast { topic: TOPIC, body: Bytes::from_static(body) }
}

#[test]
fn casts_arrive_once_and_in_order() {
    let mut link = Link::new();
    for number in 0..limits::WINDOW_MESSAGES as u64 {
        assert_eq!(link.cast(Urgency::Needed, &number.to_be_bytes()), Ok(()));
    }
    link.deliver_all();
    let delivered = link.delivered();
    assert_eq!(delivered.len(), limits::WINDOW_MESSAGES);
    assert!(delivered.iter().zip(0_u64..).all(|((body, _), number)| body[..] == number.to_be_bytes()));
}

#[test]
fn answers_are_matched_to_calls_by_number() {
    let mut link = Link::new();
    let second = (link.call(b"a", limits::CALL_TIMEOUT_MAX), link.call(b"b", limits::CALL_TIMEOUT_MAX));
    assert_eq!(second, (Ok(1), Ok(2)));

    link.deliver_all();
    let calls: Vec<u64> = link.delivered().into_iter().filter_map(|(_, call)| Some(call?.call)).collect();
    assert_eq!(calls, [1, 2]);

    link.answer(2, Ok(Bytes::from_static(b"B")));
    link.answer(1, Err(CallRejection::Unsupported("odd".into())));
    link.deliver_all();

    let unreadable = CallError::Unsupported { to: member("ND_right", 1), why: "odd".into() };
    let expected = [
        Effect::Answered { call: 2, result: Ok(Bytes::from_static(b"B")) },
        Effect::Answered { call: 1, result: Err(unreadable) },
    ];
    assert_eq!(link.left_effects(), expected);
}

#[test]
fn a_busy_service_and_an_oversized_answer_are_not_taken_for_another_version() {
    let mut link = Link::new();
    link.call(b"a", limits::CALL_TIMEOUT_MAX).unwrap();
    link.call(b"b", limits::CALL_TIMEOUT_MAX).unwrap();
    link.deliver_all();

    let limit = limits::BODY_BYTES_MAX;
    link.answer(1, Err(CallRejection::Busy));
    link.answer(2, Ok(vec![0; limit + 1].into()));
    link.deliver_all();

    let expected = [
        Effect::Answered { call: 1, result: Err(CallError::Busy(member("ND_right", 1))) },
        Effect::Answered { call: 2, result: Err(CallError::TooLarge { bytes: limit + 1, limit }) },
    ];
    assert_eq!(link.left_effects(), expected);
}

#[test]
fn an_answer_after_the_timeout_is_dropped() {
    let mut link = Link::new();
    let timeout = Duration::from_secs(1);
    link.call(b"a", timeout).unwrap();
    link.advance(timeout);

    let result = Err(CallError::TimedOut { to: member("ND_right", 1), timeout });
    assert_eq!(link.left_effects(), [Effect::Answered { call: 1, result }]);
    link.answer(1, Ok(Bytes::new()));
    link.deliver_all();
    assert_eq!(link.left_effects(), [Effect::Dropped(Dropped::LateAnswer)]);

    link.answer(1, Ok(Bytes::new()));
    link.deliver_all();
    assert_eq!(link.left_effects(), [], "a second answer is not sent");
}

#[test]
fn the_end_of_a_link_fails_all_calls() {
    let mut link = Link::new();
    link.call(b"a", limits::CALL_TIMEOUT_MAX).unwrap();
    link.call(b"b", limits::CALL_TIMEOUT_MAX).unwrap();
    let mut effects = Vec::new();
    link.left.state.end(&mut effects);
    let error = CallError::Unreachable { to: member("ND_right", 1), was_sent: true };
    let lost = |call| Effect::Answered { call, result: Err(error.clone()) };
    assert_eq!(effects, [lost(1), lost(2)]);
}

#[test]
fn unanswered_calls_are_limited_on_both_sides() {
    let mut link = Link::new();
    for _ in 0..limits::CALLS_MAX {
        link.call(b"a", limits::CALL_TIMEOUT_MAX).unwrap();
        link.deliver_all();
    }

    let congested = Err(CastError::Congested(member("ND_right", 1)));
    assert_eq!(link.call(b"a", limits::CALL_TIMEOUT_MAX), congested);

    // A peer that exceeds the limit gets an error, and its call is not carried out.
    link.delivered();
    let seq = limits::CALLS_MAX as u64 + 1;
    let content = Content::Call { topic: TOPIC, timeout_ms: 1, body: Bytes::new() };
    let effects = link.inject(Envelope { call: seq, ..envelope_of(seq, &content) });
    let [Effect::Send(bytes)] = &effects[..] else { panic!("{effects:?}") };

    let answer = envelope::decode_envelope(bytes).unwrap();
    assert_eq!(
        (answer.answer, envelope::decode_content(&answer.content).unwrap()),
        (seq, Content::Answer(AnswerBody::Busy))
    );
}

#[test]
fn a_frozen_peer_fills_one_window_and_loses_its_link() {
    let mut link = Link::new();
    link.deliver_all();
    link.right_is_frozen = true;
    link.advance(limits::LINK_SILENCE);
    assert_eq!(link.left_effects(), [Effect::Silent]);

    let taken = |link: &mut Link, urgency| (0..5_000).map(|_| link.cast(urgency, b"x")).filter(Result::is_ok).count();
    assert_eq!(taken(&mut link, Urgency::Droppable), limits::WINDOW_MESSAGES / 2);
    assert_eq!(taken(&mut link, Urgency::Needed), limits::WINDOW_MESSAGES / 2);

    link.left_effects();
    link.advance(limits::WINDOW_STALL_TIMEOUT - Duration::from_millis(1));
    assert_eq!(link.left_effects(), []);

    link.advance(Duration::from_millis(1));
    assert_eq!(link.left_effects(), [Effect::Close(CloseReason::Stalled)]);
}

#[test]
fn a_peer_that_recovers_in_time_empties_the_window() {
    let mut link = Link::new();
    link.right_is_frozen = true;
    while link.cast(Urgency::Needed, b"x").is_ok() {}
    link.advance(limits::WINDOW_STALL_TIMEOUT / 2);
    link.right_is_frozen = false;
    link.left_effects();
    link.advance(limits::WINDOW_STALL_TIMEOUT * 2);
    assert_eq!(link.left_effects(), [Effect::Recovered]);

    let delivered = std::mem::take(&mut link.right.effects);
    assert_eq!(
        delivered.iter().filter(|effect| matches!(effect, Effect::Deliver { .. })).count(),
        limits::WINDOW_MESSAGES
    );
    assert_eq!(link.cast(Urgency::Droppable, b"x"), Ok(()));
}

#[test]
fn an_idle_link_is_never_silent() {
    let mut link = Link::new();
    link.advance(Duration::from_secs(60));
    assert_eq!((link.left_effects(), link.delivered().len()), (vec![], 0));
}

#[test]
fn acknowledgements_are_sent_without_return_traffic() {
    let mut link = Link::new();
    link.advance(limits::PING_INTERVAL / 2);
    link.cast(Urgency::Needed, b"x").unwrap();
    link.deliver_all();
    assert!(link.right.state.next_deadline() <= link.now + limits::ACK_DELAY);
}

#[test]
fn small_messages_overtake_a_large_body() {
    let mut link = Link::new();
    let large: Vec<u8> = (0..limits::BODY_BYTES_MAX).map(|number| number.to_le_bytes()[0]).collect();
    link.cast(Urgency::Needed, &large).unwrap();

    let mut effects = Vec::new();
    let small = Bytes::from_static(b"small");
    link.left.state.cast(Topic(2), Urgency::Needed, small.clone(), link.now, &mut effects).unwrap();
    link.collect_left(effects);
    link.deliver_all();

    let delivered: Vec<(Topic, usize)> = std::mem::take(&mut link.right.effects)
        .into_iter()
        .map(|effect| match effect {
            Effect::Deliver { topic, body, .. } if topic == TOPIC => {
                assert!(body == large);
                (topic, body.len())
            }
            Effect::Deliver { topic, body, .. } => (topic, body.len()),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(delivered, [(Topic(2), small.len()), (TOPIC, large.len())]);

    let too_large = vec![0; limits::BODY_BYTES_MAX + 1];
    let bytes = too_large.len();
    let limit = limits::BODY_BYTES_MAX;
    assert_eq!(link.cast(Urgency::Needed, &too_large), Err(CastError::TooLarge { bytes, limit }));
}

#[test]
fn a_duplicate_message_is_dropped() {
    let mut link = Link::new();
    let envelope = envelope_of(1, &small(b"a"));
    assert!(matches!(link.inject(envelope.clone())[..], [Effect::Deliver { .. }]));
    assert_eq!(link.inject(envelope), [Effect::Dropped(Dropped::Duplicate)]);
}

#[test]
fn a_missing_message_or_false_acknowledgement_closes_the_link() {
    let mut link = Link::new();
    assert_eq!(link.inject(envelope_of(2, &small(b"a"))), [Effect::Close(CloseReason::Broken)]);
    let mut link = Link::new();
    let envelope = Envelope { ack: 1, ..envelope_of(1, &small(b"a")) };
    assert_eq!(link.inject(envelope), [Effect::Close(CloseReason::Broken)]);
}

#[test]
fn a_message_of_another_version_does_not_close_the_link() {
    #[derive(Serialize)]
    enum Later {
        Teleport { place: u8 },
    }

    let later = Later::Teleport { place: 3 };
    let mut link = Link::new();
    assert_eq!(link.inject(envelope_of(1, &later)), [Effect::Dropped(Dropped::Unreadable)]);

    let effects = link.inject(Envelope { version: 2, call: 7, ..envelope_of(2, &later) });
    let [Effect::Dropped(Dropped::Unreadable), Effect::Send(bytes)] = &effects[..] else { panic!("{effects:?}") };
    let answer = envelope::decode_envelope(bytes).unwrap();
    assert_eq!(answer.answer, 7);

    let Ok(Content::Answer(AnswerBody::Unreadable { why })) = envelope::decode_content(&answer.content) else {
        panic!("{answer:?}")
    };
    assert!(why.starts_with("content of version 2 cannot be decoded by version 1"), "{why}");
    assert!(matches!(link.inject(envelope_of(3, &small(b"a")))[..], [Effect::Deliver { .. }]));
}

#[test]
fn an_answer_of_another_version_ends_its_call() {
    let mut link = Link::new();
    link.call(b"a", limits::CALL_TIMEOUT_MAX).unwrap();
    let mut effects = Vec::new();
    let answer = Envelope { version: 2, answer: 1, ..envelope_of(1, &"?") };
    link.left.state.receive(answer, link.now, &mut effects);
    let [Effect::Dropped(Dropped::Unreadable), Effect::Answered { call: 1, result }] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert!(matches!(result, Err(CallError::Unsupported { .. })));
}

#[test]
fn a_misplaced_part_is_dropped() {
    let mut link = Link::new();
    let part = Content::Part { offset: 5, total: 9, bytes: Bytes::from_static(b"a") };
    assert_eq!(link.inject(envelope_of(1, &part)), [Effect::Dropped(Dropped::Unreadable)]);
    let within = envelope::encode(&Content::Part { offset: 0, total: 1, bytes: Bytes::from_static(b"a") });
    let nested = Content::Part { offset: 0, total: u32::try_from(within.len()).unwrap(), bytes: within };
    assert_eq!(link.inject(envelope_of(2, &nested)), [Effect::Dropped(Dropped::Unreadable)]);
    assert!(matches!(link.inject(envelope_of(3, &small(b"a")))[..], [Effect::Deliver { .. }]));
}

const A_WHILE: Duration = Duration::from_secs(10);

/// A link whose ends have rested for a while.
fn resting_link() -> Link {
    let mut link = Link::new();
    for end in [&mut link.left, &mut link.right] {
        end.state.allow_rest();
        end.state.set_watched(false, link.now);
    }
    link.advance(2 * A_WHILE);
    link
}

fn is_resting(link: &Link) -> bool {
    [&link.left, &link.right].iter().all(|end| end.state.next_deadline() > link.now + Duration::from_secs(60))
}

#[test]
fn an_unused_link_rests_without_becoming_silent() {
    let mut link = resting_link();
    assert!(is_resting(&link));
    link.cast(Urgency::Needed, b"news").unwrap();
    assert!(!is_resting(&link));
    link.advance(2 * limits::PING_INTERVAL);
    assert!(is_resting(&link));
    assert_eq!(link.left.effects, []);
    assert_eq!(link.right.effects, [Effect::Deliver { topic: TOPIC, body: Bytes::from_static(b"news"), call: None }]);
}

#[test]
fn a_resting_peer_answers_the_end_that_watches_it() {
    let mut link = resting_link();
    link.left.state.set_watched(true, link.now);
    link.advance(6 * A_WHILE);
    assert!(link.left.effects.is_empty() && link.right.effects.is_empty());
    link.right_is_frozen = true;
    link.advance(limits::LINK_SILENCE);
    assert_eq!(link.left_effects(), [Effect::Silent]);
}

#[test]
fn a_message_to_a_frozen_peer_makes_a_resting_link_silent() {
    let mut link = resting_link();
    link.right_is_frozen = true;
    link.cast(Urgency::Needed, b"news").unwrap();
    link.advance(limits::LINK_SILENCE - Duration::from_millis(1));
    assert_eq!(link.left_effects(), []);

    link.advance(3 * A_WHILE);
    assert_eq!(link.left_effects(), [Effect::Silent]);
    link.right_is_frozen = false;
    link.advance(2 * A_WHILE);
    assert_eq!(link.left_effects(), [Effect::Recovered]);
    assert!(is_resting(&link));
}

#[test]
fn a_link_to_a_released_node_never_rests_or_probes() {
    let mut link = Link::new();
    link.left.state.set_watched(false, link.now);
    link.right_is_frozen = true;
    link.advance(2 * A_WHILE);
    assert!(link.right.inbox.len() >= 40);
    for bytes in &link.right.inbox {
        let content = envelope::decode_envelope(bytes).unwrap().content;
        assert_eq!(envelope::decode_content(&content).unwrap(), Content::Ping);
    }
}
