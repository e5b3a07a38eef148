//! DTLS, as the server unless the remote side insists on that role. rtc-dtls does the handshake, within limits and with retransmissions by [`super::dtls_handshake`];
//! [`super::dtls_record`] encrypts and decrypts records after it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use super::certificate::Certificate;
use super::dtls_handshake::{Handshake, Outcome};
use super::dtls_record::{self, RecordLayer, Secrets, records};
use super::limits;
use super::srtp::SrtpProfile;
use crate::command::PeerEnd;

/// Events caused by a datagram or a timeout.
#[derive(Debug)]
pub(super) enum DtlsEvent {
    /// The handshake is complete, and the client's certificate matches the signalled fingerprint.
    Connected,
    /// Application data: one SCTP packet.
    Data(Vec<u8>),
    /// The session has ended.
    Ended(PeerEnd),
}

/// A session after its handshake.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) secrets: Secrets,
    pub(super) profile: SrtpProfile,
    /// Fingerprint of the client's certificate.
    pub(super) fingerprint: String,
    pub(super) record: RecordLayer,
    /// The server's last flight, kept for retransmission until the client sends application data or
    /// [`limits::LAST_FLIGHT_LIFETIME`] has passed.
    last_flight: Vec<Vec<u8>>,
    last_flight_until: Option<Instant>,
    /// Time of the next unrequested repeat of the last flight.
    next_repeat: Option<Instant>,
    repeats: u32,
    late_handshake: u32,
}

impl Session {
    pub(super) fn new(secrets: Secrets, profile: SrtpProfile, fingerprint: String, record: RecordLayer) -> Self {
        Self {
            secrets,
            profile,
            fingerprint,
            record,
            last_flight: Vec::new(),
            last_flight_until: None,
            next_repeat: None,
            repeats: 0,
            late_handshake: 0,
        }
    }

    /// Drops the last flight: the client has received it, or its lifetime is over.
    fn drop_last_flight(&mut self) {
        self.last_flight = Vec::new();
        self.next_repeat = None;
    }

    fn repeat_last_flight(&mut self, now: Instant, out: &mut VecDeque<Vec<u8>>) {
        out.extend(self.last_flight.iter().cloned());
        self.repeats += 1;
        let pause = limits::FLIGHT_BACKOFF.pause(self.repeats + 1);
        self.next_repeat = (self.repeats < limits::LAST_FLIGHT_REPEATS).then_some(now + pause);
    }
}

#[derive(Debug)]
enum State {
    /// The handshake. It keeps early datagrams until the remote description brings the client's fingerprint.
    Handshake(Box<Handshake>),
    Established(Box<Session>),
    Ended,
}

/// The DTLS part of a transport.
#[derive(Debug)]
pub(super) struct Dtls {
    state: State,
    out: VecDeque<Vec<u8>>,
    /// Number of ignored datagrams and records.
    pub(super) dropped: u64,
}

impl Dtls {
    pub(super) fn new(certificate: Arc<Certificate>, gcm: bool) -> Self {
        Self { state: State::Handshake(Box::new(Handshake::new(certificate, gcm))), out: VecDeque::new(), dropped: 0 }
    }

    /// Continues a session whose handshake was completed elsewhere.
    pub(super) fn established(session: Session) -> Self {
        Self { state: State::Established(Box::new(session)), out: VecDeque::new(), dropped: 0 }
    }

    pub(super) fn session(&self) -> Option<&Session> {
        match &self.state {
            State::Established(session) => Some(session),
            _ => None,
        }
    }

    /// Returns the record layer, once the handshake is complete.
    pub(super) fn record_mut(&mut self) -> Option<&mut RecordLayer> {
        match &mut self.state {
            State::Established(session) => Some(&mut session.record),
            _ => None,
        }
    }

    /// Certificate of the server; `None` once the handshake is complete.
    pub(super) fn certificate(&self) -> Option<&Arc<Certificate>> {
        match &self.state {
            State::Handshake(handshake) => Some(handshake.certificate()),
            _ => None,
        }
    }

    /// Uses AES-GCM only if the client offers nothing else.
    pub(super) fn avoid_gcm(&mut self) {
        if let State::Handshake(handshake) = &mut self.state {
            handshake.avoid_gcm();
        }
    }

    /// Sets the fingerprint that the client's certificate must have. A different one ends an established session.
    pub(super) fn set_remote(&mut self, fingerprint: &str, is_client: bool) -> Option<DtlsEvent> {
        match &mut self.state {
            State::Handshake(handshake) => handshake.set_remote(fingerprint, is_client),
            State::Established(session) if !session.fingerprint.eq_ignore_ascii_case(fingerprint) => {
                return Some(self.end(PeerEnd::HandshakeFailed));
            }
            State::Established(_) | State::Ended => {}
        }
        None
    }

    /// Sends the ClientHello, if this side is the DTLS client and has not sent it yet.
    pub(super) fn connect(&mut self, now: Instant, profile: SrtpProfile, events: &mut VecDeque<DtlsEvent>) {
        if let State::Handshake(handshake) = &mut self.state {
            let outcome = handshake.connect(now, profile, &mut self.out);
            self.apply_outcome(now, outcome, events);
        }
    }

    /// Sends an unanswered flight again, because the remote side has another address.
    pub(super) fn repeat_flight(&mut self, now: Instant) {
        if let State::Handshake(handshake) = &mut self.state {
            handshake.repeat_flight(now, &mut self.out);
        }
    }

    fn end(&mut self, reason: PeerEnd) -> DtlsEvent {
        self.state = State::Ended;
        DtlsEvent::Ended(reason)
    }

    /// Handles one datagram.
    pub(super) fn handle(&mut self, now: Instant, datagram: &[u8], events: &mut VecDeque<DtlsEvent>) {
        match &mut self.state {
            State::Handshake(handshake) => {
                let outcome = handshake.handle(now, datagram, &mut self.out);
                self.apply_outcome(now, outcome, events);
            }
            State::Established(_) => self.handle_records(now, datagram, events),
            State::Ended => self.dropped += 1,
        }
    }

    fn apply_outcome(&mut self, now: Instant, outcome: Outcome, events: &mut VecDeque<DtlsEvent>) {
        match outcome {
            Outcome::Pending => {}
            Outcome::Dropped => self.dropped += 1,
            Outcome::Ended(reason) => events.push_back(self.end(reason)),
            Outcome::Complete { mut session, early } => {
                session.last_flight = self.out.iter().cloned().collect();
                session.last_flight_until = Some(now + limits::LAST_FLIGHT_LIFETIME);
                session.next_repeat = Some(now + limits::FLIGHT_BACKOFF.first);
                self.state = State::Established(session);
                events.push_back(DtlsEvent::Connected);
                events.extend(early.into_iter().map(DtlsEvent::Data));
            }
        }
    }

    fn handle_records(&mut self, now: Instant, datagram: &[u8], events: &mut VecDeque<DtlsEvent>) {
        let State::Established(session) = &mut self.state else { return };
        let mut repeats_flight = false;
        for record in records(datagram) {
            if record.epoch == 0 || record.content_type == dtls_record::HANDSHAKE {
                repeats_flight |= record.content_type == dtls_record::HANDSHAKE;
                continue;
            }
            let Some(plain) = session.record.decrypt(&record) else {
                self.dropped += 1;
                continue;
            };

            match record.content_type {
                dtls_record::APPLICATION_DATA => {
                    // The client sends data only after it has received the last flight.
                    session.drop_last_flight();
                    events.push_back(DtlsEvent::Data(plain));
                }
                dtls_record::ALERT if plain == dtls_record::CLOSE_NOTIFY || plain.first() == Some(&2) => {
                    self.out.extend(session.record.encrypt(dtls_record::ALERT, &dtls_record::CLOSE_NOTIFY));
                    events.push_back(self.end(PeerEnd::Closed));
                    return;
                }
                _ => self.dropped += 1,
            }
        }

        // Records of epoch 0 are not authenticated, so the number of responses is limited.
        if repeats_flight {
            session.late_handshake += 1;
            let kept = session.last_flight_until.is_some_and(|until| now < until);
            if session.late_handshake <= limits::LATE_HANDSHAKE_DATAGRAMS && kept {
                self.out.extend(session.last_flight.iter().cloned());
            } else {
                session.drop_last_flight();
                self.dropped += 1;
            }
        }
    }

    /// Sends application data, once established.
    pub(super) fn send(&mut self, payload: &[u8]) {
        if let State::Established(session) = &mut self.state {
            self.out.extend(session.record.encrypt(dtls_record::APPLICATION_DATA, payload));
        }
    }

    /// Ends the session with `close_notify`.
    pub(super) fn close(&mut self) {
        if let State::Established(session) = &mut self.state {
            self.out.extend(session.record.encrypt(dtls_record::ALERT, &dtls_record::CLOSE_NOTIFY));
        }
        self.state = State::Ended;
    }

    pub(super) fn poll_transmit(&mut self) -> Option<Vec<u8>> {
        self.out.pop_front()
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        match &self.state {
            State::Handshake(handshake) => handshake.poll_timeout(),
            State::Established(session) => [session.last_flight_until, session.next_repeat].into_iter().flatten().min(),
            State::Ended => None,
        }
    }

    pub(super) fn handle_timeout(&mut self, now: Instant, events: &mut VecDeque<DtlsEvent>) {
        match &mut self.state {
            State::Handshake(handshake) => {
                let outcome = handshake.handle_timeout(now, &mut self.out);
                self.apply_outcome(now, outcome, events);
            }
            State::Established(session) => {
                if session.last_flight_until.is_some_and(|until| until <= now) {
                    session.last_flight_until = None;
                    session.drop_last_flight();
                }
                if session.next_repeat.is_some_and(|at| at <= now) {
                    session.repeat_last_flight(now, &mut self.out);
                }
            }
            State::Ended => {}
        }
    }
}
