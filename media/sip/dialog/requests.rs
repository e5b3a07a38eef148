//! Requests of the other side.

use super::{ALLOW, Dialog, DialogEvent, End, INTERVAL_MIN_S, Stage, session_timer};
use crate::KEYS;
use crate::address::{Peer, quoted, value_of};
use crate::crypto::{SHORT_SUITE, SUITE};
use crate::message::{Headers, Message, Status};
use crate::negotiation::Encryption;
use crate::sdp;
use crate::transaction::Transaction;
use std::time::Instant;

impl Dialog {
    /// Starts an incoming call, which rings until [`Self::answer`], or refuses an INVITE that cannot be served.
    pub fn ring(&mut self, invite: Message, now: Instant) {
        let peer = self.state.peer.clone();
        let state = &mut self.state;
        state.from = format!("{};tag={}", invite.header("To").unwrap_or_default(), state.tag);
        state.to = invite.header("From").unwrap_or_default().into();
        state.call_id = invite.call_id().into();
        state.target = invite.address("From").unwrap_or_default().uri;
        state.routes = invite.list("Record-Route").map(String::from).collect();
        state.remote_sequence = Some(invite.sequence);
        state.follow_contact(&invite);

        if let Some(refusal) = self.refusal_of(&invite) {
            self.end(match refusal.code() {
                488 => End::NoMedia(self.mismatch(&invite)),
                code => End::Failed(Status::of(code)),
            });
            return self.respond(&peer, refusal, now);
        }

        self.respond(&peer, self.with_contact(invite.response(180, &self.state.tag)), now);
        self.stage = Stage::Offered(peer, Box::new(invite));
        self.awaits_first_ack = true;
    }

    /// Answers an incoming call, if it rings.
    pub fn answer(&mut self, headers: Headers, now: Instant) {
        match std::mem::replace(&mut self.stage, Stage::Established) {
            Stage::Offered(peer, invite) => self.accept(&peer, &invite, headers, now),
            other => self.stage = other,
        }
    }

    fn refusal_of(&self, request: &Message) -> Option<Message> {
        let response = |code| request.response(code, &self.state.tag);
        if let Some(extension) = request.list("Require").find(|name| *name != "timer") {
            return Some(response(420).with("Unsupported", extension));
        }
        if session_timer(request).is_some_and(|(seconds, _)| seconds < INTERVAL_MIN_S) {
            return Some(response(422).with("Min-SE", INTERVAL_MIN_S));
        }
        self.state.negotiation.clone().answer(request.sdp()?).is_none().then(|| {
            // RFC 3261 §20.43.
            response(488).with("Warning", format!("305 starling {}", quoted(&self.mismatch(request))))
        })
    }

    /// Names the media of an unusable offer or answer, and the allowed ones.
    pub(super) fn mismatch(&self, message: &Message) -> String {
        let theirs = sdp::summary(message.sdp().unwrap_or_default());
        let policy = &self.state.negotiation.policy;
        let suites = match policy.encryption {
            Encryption::Disable => String::new(),
            Encryption::Allow | Encryption::Require => format!(" ({SUITE} or {SHORT_SUITE})"),
        };
        format!("the other side offers {theirs}, and the trunk allows {policy}{suites}")
    }

    /// Accepts an INVITE or UPDATE.
    fn accept(&mut self, from: &Peer, request: &Message, headers: Headers, now: Instant) {
        let mut response = self.with_contact(request.response(200, &self.state.tag)).with_all(headers);
        if let Some(answer) = request.sdp().and_then(|offer| self.state.negotiation.answer(offer)) {
            response = response.with_sdp(answer);
            self.events.push_back(DialogEvent::Negotiated);
        } else if request.method == "INVITE" {
            response = response.with_sdp(self.state.negotiation.full_offer());
            self.awaits_answer = true;
        }

        let timer = session_timer(request);
        let has_timers = request.list("Supported").any(|name| name == "timer");
        let refreshes = !has_timers || matches!(timer, Some((_, Some("uas"))));
        if let Some((seconds, _)) = timer {
            response = response
                .with("Session-Expires", format!("{seconds};refresher={}", if refreshes { "uas" } else { "uac" }));
            response.headers.extend(has_timers.then(|| ("Require".into(), "timer".into())));
        }

        self.set_timer(timer.map(|(seconds, _)| seconds), refreshes, now);
        self.state.peer.source = from.source;
        self.state.follow_contact(request);
        self.respond(from, response, now);
    }

    pub(super) fn respond(&mut self, to: &Peer, response: Message, now: Instant) {
        self.remember(to, &response);
        if response.method == "INVITE" && response.code() >= 200 {
            self.unacknowledged = Some(Transaction::new(to.clone(), response, now));
        } else {
            self.outbox.push_back((to.clone(), response));
        }
    }

    pub(super) fn handle_request(&mut self, from: &Peer, request: &Message, now: Instant) {
        if request.method == "ACK" {
            return self.handle_ack(request, now);
        }

        let mut replies = self.replies.iter().map(|(_, reply)| reply);
        if let Some(reply) = replies.find(|reply| reply.sequence == request.sequence && reply.method == request.method)
        {
            return self.outbox.push_back((from.clone(), reply.clone()));
        }

        let is_old = Some(request.sequence) <= self.state.remote_sequence;
        self.state.remote_sequence = self.state.remote_sequence.max(Some(request.sequence));
        let is_offer = request.method == "INVITE" || request.sdp().is_some();
        let code = match (request.method.as_str(), &self.stage) {
            ("CANCEL" | "BYE", Stage::Offered(..)) => {
                self.hang_up(487, Headers::new(), now);
                self.end(End::HungUp);
                200
            }
            ("BYE", _) => {
                self.requests.clear();
                self.unacknowledged = None;
                self.end(End::HungUp);
                200
            }
            ("CANCEL", _) => 200,
            (_, Stage::Ended | Stage::Closing(_)) => 481,
            ("INVITE" | "UPDATE", _) if is_old => 500,
            ("INVITE" | "UPDATE", _) if is_offer && (!self.is_established() || self.is_offering()) => 491,
            ("INVITE" | "UPDATE", Stage::Established) => {
                return match self.refusal_of(request) {
                    Some(refusal) => self.respond(from, refusal, now),
                    None => self.accept(from, request, Headers::new(), now),
                };
            }
            ("INFO", _) => {
                self.events.extend(key_of(&request.body).map(DialogEvent::Key));
                200
            }
            ("NOTIFY", _) => {
                let status = request.body.lines().next().and_then(Status::parse).filter(|status| status.0 >= 200);
                self.events.extend(status.map(DialogEvent::Transferred));
                200
            }
            ("OPTIONS" | "UPDATE", _) => 200,
            _ => 405,
        };
        self.respond(from, request.response(code, &self.state.tag).with("Allow", ALLOW), now);
    }

    /// An INVITE that pauses after a 491 leaves the way to the other side.
    fn is_offering(&self) -> bool {
        self.own_invite().is_some_and(|at| self.requests[at].is_sent())
    }

    fn handle_ack(&mut self, ack: &Message, now: Instant) {
        if self.unacknowledged.take_if(|response| response.message.sequence == ack.sequence).is_none() {
            return;
        }
        self.awaits_first_ack = false;
        if let Stage::Closing(headers) = &self.stage {
            self.bye(headers.clone(), now);
        } else if std::mem::take(&mut self.awaits_answer) {
            self.apply_answer(ack, now);
        }
    }
}

/// The key in a body of `application/dtmf-relay` or `application/dtmf`.
fn key_of(body: &str) -> Option<char> {
    let signal = value_of(body.lines(), "Signal").unwrap_or(body.trim()).to_uppercase();
    KEYS.chars().nth(signal.parse().ok().or_else(|| KEYS.find(signal.parse::<char>().ok()?))?)
}
