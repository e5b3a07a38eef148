//! Runs one link's [`EndpointState`]: a lock around the state, so that envelopes are sent in the order of their
//! numbers, and a timer.

use crate::clock;
use crate::gateway::envelope::Envelope;
use crate::gateway::state::{Dropped, Effect, EndpointState, InboundCall};
use crate::gateway::transport::Transport;
use crate::gateway::{LinkStatus, StatusChange};
use crate::member::MemberId;
use crate::messaging::{CallError, CallRejection, CastError, IncomingMessage, MessageHandler, Topic, Urgency};
use crate::metrics;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, mpsc, oneshot};

/// Receives the answer to a call.
pub(crate) type Answer = oneshot::Receiver<Result<Bytes, CallError>>;

/// This node's endpoint of one link.
#[derive(Debug)]
pub(crate) struct LinkEndpoint {
    pub(crate) member: MemberId,
    pub(crate) link: u64,
    inner: Mutex<Inner>,
    timer: Notify,
    handler: Arc<dyn MessageHandler>,
    status_changes: mpsc::UnboundedSender<StatusChange>,
}

#[derive(Debug)]
struct Inner {
    state: EndpointState,
    /// `None` until the peer's gateway is found.
    transport: Option<Box<dyn Transport>>,
    /// Envelopes to send once it is found; the window limits their number.
    held: Vec<Bytes>,
    callers: BTreeMap<u64, oneshot::Sender<Result<Bytes, CallError>>>,
    /// Time until which the timer sleeps.
    timer_due: Option<Instant>,
    ended: bool,
}

/// A received message. It is delivered after the lock is released, because the handler may send at once.
type Received = (Topic, Bytes, Option<InboundCall>);

impl LinkEndpoint {
    /// Creates an endpoint whose timer runs until [`LinkEndpoint::end`].
    pub(crate) fn open(
        member: MemberId,
        link: u64,
        handler: Arc<dyn MessageHandler>,
        status_changes: mpsc::UnboundedSender<StatusChange>,
    ) -> Arc<Self> {
        let state = EndpointState::new(member.clone(), link, clock::now());
        let callers = BTreeMap::new();
        let inner = Inner { state, transport: None, held: Vec::new(), callers, timer_due: None, ended: false };
        let endpoint =
            Arc::new(Self { member, link, inner: Mutex::new(inner), timer: Notify::new(), handler, status_changes });
        tokio::spawn(run_timer(Arc::clone(&endpoint)));
        endpoint
    }

    /// Sets the transport to the peer's gateway and sends the held envelopes. Returns false if there was a transport
    /// already.
    pub(crate) fn attach(&self, transport: Box<dyn Transport>) -> bool {
        let mut inner = self.lock();
        if inner.transport.is_some() || inner.ended {
            return false;
        }
        for envelope in std::mem::take(&mut inner.held) {
            transport.send(envelope);
        }
        inner.transport = Some(transport);
        true
    }

    /// See [`EndpointState::allow_rest`].
    pub(crate) fn allow_rest(&self) {
        self.lock().state.allow_rest();
    }

    /// See [`EndpointState::set_watched`].
    pub(crate) fn set_watched(&self, is_watched: bool) {
        let mut inner = self.lock();
        inner.state.set_watched(is_watched, clock::now());
        self.perform(&mut inner, Vec::new());
    }

    pub(crate) fn is_attached(&self) -> bool {
        self.lock().transport.is_some()
    }

    pub(crate) fn cast(&self, topic: Topic, urgency: Urgency, body: Bytes) -> Result<(), CastError> {
        let mut inner = self.lock();
        let now = clock::now();
        let mut effects = Vec::new();
        let result = inner.state.cast(topic, urgency, body, now, &mut effects);
        self.perform(&mut inner, effects);
        result
    }

    pub(crate) fn call(&self, topic: Topic, body: Bytes, timeout: Duration) -> Result<Answer, CastError> {
        let mut inner = self.lock();
        if inner.ended {
            return Err(CastError::NoLink(self.member.clone()));
        }

        let now = clock::now();
        let mut effects = Vec::new();
        let call = inner.state.call(topic, body, timeout, now, &mut effects);
        let answer = call.map(|call| {
            let (caller, answer) = oneshot::channel();
            inner.callers.insert(call, caller);
            answer
        });

        self.perform(&mut inner, effects);
        answer
    }

    /// Handles an envelope of this link. Only the gateway actor calls this function, so that messages are delivered in
    /// order.
    pub(crate) fn receive(self: &Arc<Self>, envelope: Envelope) {
        let received = {
            let mut inner = self.lock();
            if inner.ended {
                return;
            }
            let now = clock::now();
            let mut effects = Vec::new();
            inner.state.receive(envelope, now, &mut effects);
            self.perform(&mut inner, effects)
        };

        for (topic, body, call) in received {
            let reply = call.map(|call| self.answer_later(call));
            self.handler.handle_message(IncomingMessage { from: self.member.clone(), topic, body, reply });
        }
    }

    /// Ends the link. Only the gateway actor calls this function, so that no message is delivered afterwards.
    pub(crate) fn end(&self) {
        {
            let mut inner = self.lock();
            if std::mem::replace(&mut inner.ended, true) {
                return;
            }
            let mut effects = Vec::new();
            inner.state.end(&mut effects);
            self.perform(&mut inner, effects);
            inner.transport = None;
        }

        self.timer.notify_one();
        self.handler.link_lost(&self.member);
    }

    fn answer_later(self: &Arc<Self>, call: InboundCall) -> oneshot::Sender<Result<Bytes, CallRejection>> {
        let (reply, answer) = oneshot::channel();
        let endpoint = Arc::clone(self);
        tokio::spawn(async move {
            let result = tokio::time::timeout(call.timeout, answer).await.ok().and_then(Result::ok);
            let mut inner = endpoint.lock();
            if !inner.ended {
                let now = clock::now();
                let mut effects = Vec::new();
                inner.state.answer(call.call, result, now, &mut effects);
                endpoint.perform(&mut inner, effects);
            }
        });

        reply
    }

    /// Performs all effects except message delivery, which is left to the caller.
    fn perform(&self, inner: &mut MutexGuard<'_, Inner>, effects: Vec<Effect>) -> Vec<Received> {
        let mut received = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send(envelope) => match &inner.transport {
                    Some(transport) => transport.send(envelope),
                    None => inner.held.push(envelope),
                },
                Effect::Deliver { topic, body, call } => received.push((topic, body, call)),
                Effect::Answered { call, result } => {
                    if let Some(caller) = inner.callers.remove(&call) {
                        // A caller that has stopped waiting needs no answer.
                        let _ = caller.send(result);
                    }
                }
                Effect::Silent => self.report(LinkStatus::Silent),
                Effect::Recovered => self.report(LinkStatus::Recovered),
                Effect::Close(reason) => self.report(LinkStatus::Failed(reason)),
                Effect::Dropped(dropped) => count(dropped),
            }
        }

        let next = inner.state.next_deadline();
        if inner.timer_due.is_some_and(|until| next < until) {
            self.timer.notify_one();
        }
        received
    }

    fn report(&self, status: LinkStatus) {
        // Sending fails after the links were stopped; then the status no longer matters.
        let _ = self.status_changes.send(StatusChange { link: self.link, status });
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        // A panic under the lock has ended the task that held it. The state is still good enough to close the link.
        self.inner.lock()
    }
}

/// Runs the deadlines of an endpoint until its link ends.
async fn run_timer(endpoint: Arc<LinkEndpoint>) {
    loop {
        let next = {
            let mut inner = endpoint.lock();
            if inner.ended {
                return;
            }
            let next = inner.state.next_deadline();
            inner.timer_due = Some(next);
            next
        };

        tokio::select! {
            biased;
            () = endpoint.timer.notified() => continue,
            () = tokio::time::sleep_until(next.into()) => {}
        }

        let mut inner = endpoint.lock();
        if inner.ended {
            return;
        }

        let mut effects = Vec::new();
        inner.state.tick(clock::now(), &mut effects);
        endpoint.perform(&mut inner, effects);
    }
}

fn count(dropped: Dropped) {
    match dropped {
        Dropped::Duplicate => metrics::message_dropped("duplicate"),
        Dropped::LateAnswer => metrics::message_dropped("late_answer"),
        Dropped::Answer => metrics::message_dropped("answer"),
        Dropped::Unreadable => metrics::unreadable(),
        Dropped::Congested => metrics::window_refused(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::envelope;
    use crate::limits;
    use crate::link::testing::member;
    use std::sync::OnceLock;

    const TOPIC: Topic = Topic(1);

    /// Sends envelopes to a task that represents the other node's gateway.
    #[derive(Debug)]
    struct Wire(mpsc::UnboundedSender<Bytes>);

    impl Transport for Wire {
        fn send(&self, envelope: Bytes) {
            // The receiving task may have ended first.
            let _ = self.0.send(envelope);
        }
    }

    /// Answers calls with their body, and the first cast with a cast from within the handler.
    #[derive(Debug, Default)]
    struct Echo {
        endpoint: OnceLock<Arc<LinkEndpoint>>,
        received: Mutex<Vec<Bytes>>,
        lost: Notify,
    }

    impl MessageHandler for Echo {
        fn handle_message(&self, inbound: IncomingMessage) {
            match inbound.reply {
                Some(reply) if inbound.body.is_empty() => drop(reply),
                Some(reply) => drop(reply.send(Ok(inbound.body))),
                None => {
                    let first = self.received.lock().is_empty();
                    self.received.lock().push(inbound.body.clone());
                    if first {
                        self.endpoint.get().unwrap().cast(TOPIC, Urgency::Needed, inbound.body).unwrap();
                    }
                }
            }
        }

        fn link_lost(&self, _: &MemberId) {
            self.lost.notify_one();
        }
    }

    fn endpoint(name: &str) -> (Arc<LinkEndpoint>, Arc<Echo>, mpsc::UnboundedReceiver<StatusChange>) {
        let echo = Arc::new(Echo::default());
        let (status_changes, statuses) = mpsc::unbounded_channel();
        let endpoint =
            LinkEndpoint::open(member(name, 1), 9, Arc::clone(&echo) as Arc<dyn MessageHandler>, status_changes);
        echo.endpoint.set(Arc::clone(&endpoint)).unwrap();
        (endpoint, echo, statuses)
    }

    fn connect(from: &Arc<LinkEndpoint>, to: &Arc<LinkEndpoint>) {
        let (wire, mut arriving) = mpsc::unbounded_channel::<Bytes>();
        let to = Arc::clone(to);
        tokio::spawn(async move {
            while let Some(bytes) = arriving.recv().await {
                to.receive(envelope::decode_envelope(&bytes).unwrap());
            }
        });
        assert!(from.attach(Box::new(Wire(wire))));
    }

    #[tokio::test(start_paused = true)]
    async fn messages_sent_before_attaching_are_delivered() {
        let (left, left_handler, _statuses) = endpoint("ND_right");
        let (right, right_handler, _right_statuses) = endpoint("ND_left");
        left.cast(TOPIC, Urgency::Needed, Bytes::from_static(b"early")).unwrap();
        let answer = left.call(TOPIC, Bytes::from_static(b"echo"), Duration::from_secs(1)).unwrap();
        connect(&left, &right);
        connect(&right, &left);
        assert_eq!(answer.await.unwrap(), Ok(Bytes::from_static(b"echo")));
        assert_eq!(right_handler.received.lock().first(), Some(&Bytes::from_static(b"early")));
        assert_eq!(left_handler.received.lock().first(), Some(&Bytes::from_static(b"early")));
    }

    #[tokio::test(start_paused = true)]
    async fn unanswered_calls_end_by_timeout_or_with_the_link() {
        let (left, handler, mut statuses) = endpoint("ND_right");
        let (right, _handler, _statuses) = endpoint("ND_left");
        connect(&left, &right);
        connect(&right, &left);

        let timeout = Duration::from_millis(70);
        let answer = left.call(TOPIC, Bytes::new(), timeout).unwrap();
        let to = member("ND_right", 1);
        assert_eq!(answer.await.unwrap(), Err(CallError::TimedOut { to: to.clone(), timeout }));

        let answer = left.call(TOPIC, Bytes::new(), limits::CALL_TIMEOUT_MAX).unwrap();
        right.end();
        assert!(matches!(statuses.recv().await, Some(StatusChange { link: 9, status: LinkStatus::Silent })));

        left.end();
        assert_eq!(answer.await.unwrap(), Err(CallError::Unreachable { to: to.clone(), was_sent: true }));
        handler.lost.notified().await;
        assert!(left.call(TOPIC, Bytes::new(), timeout).is_err());
    }
}
