//! Joins, resumes and new joins of a participant, without sockets or a clock. They follow the Rust SDK: at once, then after 0.3 s,
//! doubling up to 7 s; after ten attempts to resume, a new client joins.

use crate::client::{Client, LeaveAction};
use crate::event::Event;
use crate::options::ClientOptions;
use crate::signal::SignalError;
use starling_backoff::Backoff;
use starling_media::transport::Certificate;
use starling_protocol::livekit::JoinRequest;
use starling_protocol::livekit::signal_response::Message as Response;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Attempts to resume before a new client joins.
const ATTEMPTS_MAX: u32 = 10;
/// Delay before the second attempt, and the longest delay.
const DIAL_BACKOFF: Backoff = Backoff::from_millis(300, 7_000);
/// Delay before a new join after the server ended a session.
const ENDED_DELAY: Duration = Duration::from_secs(1);

/// Order to close the WebSocket, if there is one, and to open another.
#[derive(Debug)]
pub struct Dial {
    /// Time to wait in between.
    pub delay: Duration,
    /// Request of the new WebSocket.
    pub request: Box<JoinRequest>,
}

/// A participant over all its WebSockets and clients. After each input, the caller takes all events and then the next [`Dial`].
#[derive(Debug)]
pub struct Session {
    /// The current client.
    pub client: Client,
    identity: Arc<Certificate>,
    /// Time at which the last WebSocket was lost, or the session started; and failed attempts since then.
    disconnected_at: Instant,
    attempts: u32,
    dial_after: Option<Duration>,
}

impl Session {
    /// Starts to join.
    #[must_use]
    pub fn new(options: ClientOptions, identity: Arc<Certificate>, now: Instant) -> Self {
        let client = Client::new(options, Arc::clone(&identity));
        Self { client, identity, disconnected_at: now, attempts: 0, dial_after: Some(Duration::ZERO) }
    }

    /// Handles a message on the latest WebSocket.
    pub fn handle_signal(&mut self, message: &Response, now: Instant) {
        let took = now.saturating_duration_since(self.disconnected_at);
        let event = match message {
            Response::Join(join) => Some(Event::Joined {
                sid: join.participant.as_ref().map(|own| own.sid.clone()).unwrap_or_default(),
                room_sid: join.room.as_ref().map(|room| room.sid.clone()).unwrap_or_default(),
                took,
            }),
            Response::Reconnect(_) => Some(Event::Resumed { took }),
            _ => None,
        };

        if let Some(event) = event {
            self.attempts = 0;
            self.client.events.push_back(event);
        }
        self.client.handle_signal(message, now);
    }

    /// Handles the failure of the latest WebSocket, or of the attempt to open it.
    pub fn handle_signal_error(&mut self, error: SignalError, now: Instant) {
        if self.client.has_signal() {
            // The server's own order, which may have come just before, decides.
            self.client.leave_action.get_or_insert_with(|| LeaveAction::Resume(error.to_string()));
            return;
        }

        self.attempts = self.attempts.saturating_add(1);
        if self.client.sid().is_empty() {
            self.client.events.push_back(Event::Refused(error));
        } else if self.attempts >= ATTEMPTS_MAX {
            return self.reconnect(format!("{ATTEMPTS_MAX} failed attempts to resume: {error}"), Duration::ZERO, now);
        }

        let delay = DIAL_BACKOFF.pause(self.attempts);
        self.dial_after = Some(delay.mul_f64(0.5 + rand::random::<f64>()));
    }

    fn reconnect(&mut self, why: String, delay: Duration, now: Instant) {
        let events = std::mem::take(&mut self.client.events);
        self.client = Client::new(self.client.options().clone(), Arc::clone(&self.identity));
        self.client.events = events;
        self.client.events.push_back(Event::Reconnecting(why));
        self.disconnected_at = now;
        self.attempts = 0;
        self.dial_after = Some(delay);
    }

    /// The next event.
    pub fn poll_event(&mut self, now: Instant) -> Option<Event> {
        // A server that sends every join away must not cause a loop without pauses.
        let delay = if self.client.sid().is_empty() { DIAL_BACKOFF.first } else { Duration::ZERO };
        match self.client.leave_action.take() {
            Some(LeaveAction::Resume(why)) => {
                self.client.signal_lost();
                self.client.events.push_back(Event::SignalLost(why));
                self.disconnected_at = now;
                self.attempts = 0;
                self.dial_after = Some(delay);
            }
            Some(LeaveAction::Reconnect(why)) => self.reconnect(why, delay, now),
            Some(LeaveAction::Disconnect(reason)) => {
                self.client.events.push_back(Event::Disconnected(reason.clone()));
                self.reconnect(reason, ENDED_DELAY, now);
            }
            None => {}
        }

        self.client.events.pop_front()
    }

    /// The WebSocket to open next.
    pub fn poll_dial(&mut self) -> Option<Dial> {
        self.dial_after.take().map(|delay| Dial { delay, request: Box::new(self.client.join_request()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_protocol::livekit::{self as proto, leave_request::Action};

    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn joined() -> (Session, Instant) {
        let identity = "ada".into();
        let now = Instant::now();
        let options = ClientOptions {
            identity,
            tracks: Vec::new(),
            subscribes: true,
            feedback: crate::Feedback::Browser,
            is_migratable: true,
        };

        let mut session = Session::new(options, Arc::new(Certificate::generate().unwrap()), now);
        assert!(session.poll_dial().unwrap().request.publisher_offer.is_some());
        let participant = Some(proto::ParticipantInfo { sid: "PA_1".into(), ..Default::default() });
        session.handle_signal(&Response::Join(proto::JoinResponse { participant, ..Default::default() }), now);
        assert!(matches!(session.poll_event(now), Some(Event::Joined { sid, .. }) if sid == "PA_1"));
        (session, now)
    }

    #[test]
    fn a_lost_websocket_is_resumed_ten_times_before_a_new_join() {
        let (mut session, now) = joined();
        session.handle_signal_error(SignalError::Closed, now);
        assert!(matches!(session.poll_event(now), Some(Event::SignalLost(_))));

        for _ in 0..ATTEMPTS_MAX {
            assert!(session.poll_event(now).is_none());
            assert_eq!(session.poll_dial().unwrap().request.participant_sid, "PA_1");
            session.handle_signal_error(SignalError::Closed, now);
        }

        assert!(matches!(session.poll_event(now), Some(Event::Reconnecting(_))));
        assert!(!session.poll_dial().unwrap().request.reconnect);
    }

    #[test]
    fn a_leave_request_outranks_the_close_after_it() {
        let (mut session, now) = joined();
        let leave = proto::LeaveRequest { action: Action::Disconnect as i32, ..Default::default() };
        session.handle_signal(&Response::Leave(leave), now);
        session.handle_signal_error(SignalError::Closed, now);
        assert!(matches!(session.poll_event(now), Some(Event::Disconnected(_))));
        assert_eq!(session.poll_dial().unwrap().delay, ENDED_DELAY);
    }
}
