//! Responses to our own requests.

use super::probe::is_probe;
use super::{Dialog, DialogEvent, DialogState, End, REPLIES_MAX, Stage, session_timer};
use crate::address::{Peer, parameter};
use crate::message::{Headers, Message, Status};
use crate::transaction::Transaction;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

impl Dialog {
    pub(super) fn handle_response(&mut self, response: &Message, now: Instant) {
        let is_invite = response.method == "INVITE";
        let code = response.code();
        let Some(at) = self.requests.iter().position(|request| request.is_answered_by(response)) else {
            if !self.dismiss_late_response(response, now) && is_invite && code >= 200 {
                self.handle_further_answer(self.state.peer.clone(), response, now);
            }
            return;
        };

        if code < 200 {
            if is_invite {
                self.handle_progress(at, response, now);
            }
            return;
        }

        let request = self.requests.remove(at);
        if code < 300 {
            if is_invite {
                self.handle_acceptance(response, now);
            }
            return;
        }

        if is_invite {
            self.is_proceeding = false;
            self.acknowledge(request.peer.clone(), request.companion("ACK", response));
        }

        // Another node may have used higher numbers in an attempt to take over.
        let is_outdated = code == 500 && request.message.tag("To").is_some() && !is_probe(&response.method);
        if is_outdated {
            self.skip_numbers();
        }

        let sequence = self.state.sequence + 1;
        let again = match code {
            _ if matches!(self.stage, Stage::Cancelling { .. }) => None,
            _ if is_outdated => request.repeated(self.local, sequence, now),
            491 => request.repeated(self.local, sequence, now + Duration::from_millis(rand::random_range(200..2_000))),
            _ => request.authorized(self.local, sequence, response, &self.state.credentials, now),
        };

        if let Some(again) = again {
            self.state.sequence += 1;
            self.requests.push(again);
        } else if let Some(status) = response.status.clone() {
            self.handle_failure(&request, status, now);
        }
    }

    fn handle_progress(&mut self, at: usize, response: &Message, now: Instant) {
        self.requests[at].send_at = None;
        self.is_proceeding = true;
        if matches!(self.stage, Stage::Calling) {
            // The call's owner limits the ringing.
            self.requests[at].deadline = None;
            if response.code() > 100 {
                self.fallbacks.clear();
                self.events.push_back(DialogEvent::Ringing);
            }
            if response.sdp().is_some_and(|early| self.state.negotiation.accept_response(early)) {
                self.events.push_back(DialogEvent::Negotiated);
            }
        }

        self.cancel(now);
    }

    fn handle_acceptance(&mut self, response: &Message, now: Instant) {
        if matches!(self.stage, Stage::Calling | Stage::Cancelling { .. }) {
            self.state.confirm(response);
        } else {
            self.state.follow_contact(response);
        }

        self.acknowledge(self.state.peer.clone(), self.state.request("ACK", response.sequence, self.local));
        let event = match self.stage {
            Stage::Calling => DialogEvent::Answered(response.headers.clone()),
            Stage::Established => DialogEvent::Reinvited(Status::of(200)),
            Stage::Cancelling { .. } => return self.bye(Headers::new(), now),
            _ => return,
        };

        self.stage = Stage::Established;
        let timer = session_timer(response);
        self.set_timer(timer.map(|(seconds, _)| seconds), !matches!(timer, Some((_, Some("uas")))), now);
        self.apply_answer(response, now);

        if self.is_established() {
            self.events.push_back(event);
        }
    }

    /// A response whose ACK was lost, or the answer of a second phone to which a proxy has forked the call.
    pub(super) fn handle_further_answer(&mut self, peer: Peer, response: &Message, now: Instant) {
        let is_its_ack = |ack: &Message| {
            ack.method == "ACK" && ack.sequence == response.sequence && ack.tag("To") == response.tag("To")
        };
        if let Some(ack) = self.replies.iter().find(|(_, reply)| is_its_ack(reply)) {
            self.outbox.push_back(ack.clone());
        } else if response.code() < 300
            && response.tag("To") != parameter(&self.state.to, "tag")
            && self.requests.len() < REPLIES_MAX
        {
            let mut fork = DialogState { peer, ..self.state.clone() };
            fork.confirm(response);
            self.acknowledge(fork.peer.clone(), fork.request("ACK", response.sequence, self.local));
            self.requests.push(Transaction::new(
                fork.peer.clone(),
                fork.request("BYE", fork.sequence + 1, self.local),
                now,
            ));
        }
    }

    fn acknowledge(&mut self, to: Peer, ack: Message) {
        self.remember(&to, &ack);
        self.outbox.push_back((to, ack));
    }

    pub(super) fn apply_answer(&mut self, message: &Message, now: Instant) {
        let had_answer = self.agreement().is_some();
        let is_usable = match message.sdp() {
            None => had_answer,
            Some(answer) if message.status.is_some() => self.state.negotiation.accept_response(answer),
            Some(answer) => self.state.negotiation.accept(answer),
        };
        if is_usable {
            self.events.push_back(DialogEvent::Negotiated);
        } else {
            self.bye(Headers::new(), now);
            self.end(End::NoMedia(self.mismatch(message)));
        }
    }

    /// Fails the pending requests to an address to which no connection could be opened.
    pub fn handle_unreachable(&mut self, address: SocketAddr, reason: &str, now: Instant) {
        let failed =
            self.requests.extract_if(.., |request| [request.peer.address, request.peer.source].contains(&address));
        for request in Vec::from_iter(failed) {
            let code = if self.is_established() { 408 } else { 503 };
            self.handle_failure(&request, Status(code, reason.into()), now);
        }
    }

    pub(super) fn handle_failure(&mut self, request: &Transaction, status: Status, now: Instant) {
        match (request.message.method.as_str(), &self.stage) {
            ("INVITE", Stage::Calling) if matches!(status.0, 488 | 606) => self.handle_refused_offer(request, now),
            ("INVITE", Stage::Calling) => match self.fallbacks.pop_front() {
                Some(peer) if matches!(status.0, 408 | 503) => self.fall_back(peer, request, now),
                _ => self.end(End::Failed(status)),
            },
            ("REFER", _) => self.events.push_back(DialogEvent::Transferred(status)),
            // No BYE follows: another node may have the call by now.
            ("INVITE", Stage::Established) if matches!(status.0, 408 | 481) => self.end(End::Failed(status)),
            (method, Stage::Established) if is_probe(method) => self.handle_probe_failure(method, status, now),
            ("INVITE", Stage::Established) => self.events.push_back(DialogEvent::Reinvited(status)),
            _ => {}
        }
    }
}

impl DialogState {
    /// Takes the callee's tag, routes and contact from its answer.
    fn confirm(&mut self, response: &Message) {
        self.to = response.header("To").unwrap_or_default().into();
        self.routes = response.list("Record-Route").map(String::from).collect();
        self.routes.reverse();
        self.follow_contact(response);
    }
}
