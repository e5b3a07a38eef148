//! One call from its INVITE to its BYE. `requests` handles those of the other side, `responses` the answers to our own.

mod fallback;
mod probe;
mod requests;
mod responses;

use crate::address::{Local, NameAddr, Peer};
use crate::digest::Credentials;
use crate::message::{Headers, Message, Status};
use crate::negotiation::{Agreement, Negotiation};
use crate::transaction::{self, TIMEOUT, Transaction};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The methods that a call handles.
pub const ALLOW: &str = "INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE, INFO, NOTIFY";
/// Numbers that a successor skips, because its copy may lack the last requests of its predecessor.
const SEQUENCE_GAP: u32 = 1_000;
/// The same for versions of the session description.
const VERSION_GAP: u32 = 10;
/// Responses and ACKs that are kept for repeated messages.
const REPLIES_MAX: usize = 16;
/// Shortest session interval, seconds (RFC 4028 §4).
const INTERVAL_MIN_S: u32 = 90;

/// The first request of an outgoing call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The request URI.
    pub uri: String,
    /// The caller.
    pub from: NameAddr,
    /// The callee.
    pub to: NameAddr,
    /// Further headers.
    pub headers: Headers,
}

/// Everything with which another node continues an established call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialogState {
    /// The next hop.
    pub peer: Peer,
    /// The local tag, by which messages find the call.
    pub tag: String,
    /// The value of `Call-ID`.
    pub call_id: String,
    /// `From` and `To` of our requests.
    from: String,
    to: String,
    target: String,
    routes: Vec<String>,
    sequence: u32,
    remote_sequence: Option<u32>,
    credentials: Credentials,
    interval_s: Option<u32>,
    negotiation: Negotiation,
}

/// Reason why a call has ended without [`Dialog::hang_up`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The other side sent BYE or CANCEL.
    HungUp,
    /// The INVITE failed, or the other side no longer has the call.
    Failed(Status),
    /// The two sides have no codec or encryption in common. The text names the media of both.
    NoMedia(String),
    /// The other side has not acknowledged our answer.
    NoAck,
}

/// News of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DialogEvent {
    /// The callee's phone rings.
    Ringing,
    /// The callee has answered, with these headers.
    Answered(Headers),
    /// An offer was answered: [`Dialog::agreement`] is new.
    Negotiated,
    /// A key press in an INFO.
    Key(char),
    /// The final response to our re-INVITE.
    Reinvited(Status),
    /// The result of a transfer.
    Transferred(Status),
    /// The other side has not confirmed the call after [`Dialog::probe`].
    ProbeFailed(Status),
    /// The call is over.
    Ended(End),
}

#[derive(Debug)]
enum Stage {
    /// An incoming INVITE awaits its final response.
    Offered(Peer, Box<Message>),
    Calling,
    Established,
    /// An outgoing call was given up. CANCEL has to wait for a provisional response, and a 200 may still arrive.
    Cancelling {
        is_sent: bool,
    },
    /// BYE has to wait for the ACK.
    Closing(Headers),
    Ended,
}

/// One call.
#[derive(Debug)]
pub struct Dialog {
    state: DialogState,
    local: Local,
    stage: Stage,
    requests: Vec<Transaction>,
    /// Further addresses of the server, for an outgoing call that has not rung yet.
    fallbacks: VecDeque<Peer>,
    /// INVITEs to addresses that were silent.
    abandoned: Vec<Transaction>,
    unacknowledged: Option<Transaction>,
    /// The ACK has to carry the answer, because the INVITE had no offer.
    awaits_answer: bool,
    is_proceeding: bool,
    awaits_first_ack: bool,
    replies: VecDeque<(Peer, Message)>,
    refresh_at: Option<Instant>,
    outbox: VecDeque<(Peer, Message)>,
    events: VecDeque<DialogEvent>,
}

impl Dialog {
    fn new(state: DialogState, local: Local, stage: Stage) -> Self {
        Self {
            state,
            local,
            stage,
            requests: Vec::new(),
            fallbacks: VecDeque::new(),
            abandoned: Vec::new(),
            unacknowledged: None,
            awaits_answer: false,
            is_proceeding: false,
            awaits_first_ack: false,
            replies: VecDeque::new(),
            refresh_at: None,
            outbox: VecDeque::new(),
            events: VecDeque::new(),
        }
    }

    /// A call that has sent and received nothing. [`Self::invite`] or [`Self::ring`] starts it.
    #[must_use]
    pub fn idle(tag: String, local: Local, peer: Peer, credentials: Credentials, negotiation: Negotiation) -> Self {
        let (from, to, target, routes) = Default::default();
        let state = DialogState {
            peer,
            tag,
            call_id: crate::random_token(),
            from,
            to,
            target,
            routes,
            sequence: 0,
            remote_sequence: None,
            credentials,
            interval_s: None,
            negotiation,
        };
        Self::new(state, local, Stage::Ended)
    }

    /// Continues the call of another node, with a re-INVITE that names this node's addresses.
    #[must_use]
    pub fn take_over(mut state: DialogState, local: Local, rtp: SocketAddr, now: Instant) -> Self {
        state.negotiation.local = rtp;
        let mut dialog = Self::new(state, local, Stage::Established);
        dialog.skip_numbers();
        dialog.reinvite(now);
        dialog
    }

    /// Directs the phone back to this node after another one has tried to take over.
    pub fn take_back(&mut self, now: Instant) {
        self.skip_numbers();
        self.skip_numbers();
        self.reinvite(now);
    }

    fn skip_numbers(&mut self) {
        self.state.sequence += SEQUENCE_GAP;
        self.state.negotiation.version += VERSION_GAP;
    }

    /// Starts an outgoing call.
    pub fn invite(&mut self, invitation: Invitation, now: Instant) {
        self.state.from = format!("{};tag={}", invitation.from, self.state.tag);
        self.state.to = invitation.to.to_string();
        self.state.target = invitation.uri;
        self.stage = Stage::Calling;
        self.state.negotiation.prefer_srtp();
        self.send_offer(invitation.headers, now);
        self.limit_wait(now);
    }

    fn reinvite(&mut self, now: Instant) {
        if self.is_established() && self.own_invite().is_none() {
            let timer =
                self.state.interval_s.map(|seconds| ("Session-Expires".into(), format!("{seconds};refresher=uac")));
            self.send_offer(timer.into_iter().collect(), now);
        }
    }

    fn send_offer(&mut self, headers: Headers, now: Instant) {
        let request = self.next_request("INVITE").with_all(headers).with_sdp(self.state.negotiation.offer());
        self.send(self.with_contact(request), now);
    }

    /// Asks the other side to call this URI instead (RFC 3515).
    pub fn transfer(&mut self, uri: &str, headers: Headers, now: Instant) {
        let request = self.next_request("REFER").with("Refer-To", format!("<{uri}>")).with_all(headers);
        self.send(self.with_contact(request), now);
    }

    /// Ends the call in any stage. `code` refuses an incoming call that still rings.
    pub fn hang_up(&mut self, code: u16, headers: Headers, now: Instant) {
        match std::mem::replace(&mut self.stage, Stage::Ended) {
            Stage::Offered(peer, invite) => {
                self.respond(&peer, invite.response(code, &self.state.tag).with_all(headers), now)
            }
            Stage::Calling => {
                self.stage = Stage::Cancelling { is_sent: false };
                self.cancel(now);
            }
            Stage::Established if self.unacknowledged.is_some() => self.stage = Stage::Closing(headers),
            Stage::Established => self.bye(headers, now),
            ending => self.stage = ending,
        }
    }

    fn cancel(&mut self, now: Instant) {
        if matches!(self.stage, Stage::Cancelling { is_sent: false })
            && self.is_proceeding
            && let Some(at) = self.own_invite()
        {
            let invite = &mut self.requests[at];
            invite.deadline = Some(now + TIMEOUT);
            let cancel = invite.companion("CANCEL", &invite.message);
            self.stage = Stage::Cancelling { is_sent: true };
            self.send(cancel, now);
        }
    }

    fn bye(&mut self, headers: Headers, now: Instant) {
        let request = self.next_request("BYE").with_all(headers);
        self.stage = Stage::Ended;
        self.send(request, now);
    }

    fn end(&mut self, end: End) {
        self.stage = Stage::Ended;
        self.events.push_back(DialogEvent::Ended(end));
    }

    fn own_invite(&self) -> Option<usize> {
        self.requests.iter().position(|request| request.message.method == "INVITE")
    }

    fn next_request(&mut self, method: &str) -> Message {
        self.state.sequence += 1;
        self.state.request(method, self.state.sequence, self.local)
    }

    fn with_contact(&self, message: Message) -> Message {
        let user = NameAddr::parse(&self.state.from).map(|own| own.parts().user).filter(|user| !user.is_empty());
        message
            .with("Contact", self.local.contact(user.as_deref().unwrap_or("starling")))
            .with("Allow", ALLOW)
            .with("Supported", "timer")
    }

    fn send(&mut self, request: Message, now: Instant) {
        self.requests.push(Transaction::new(self.state.peer.clone(), request, now));
    }

    fn remember(&mut self, peer: &Peer, reply: &Message) {
        self.replies.truncate(REPLIES_MAX - 1);
        self.replies.push_front((peer.clone(), reply.clone()));
    }

    /// Starts the session timer. If the other side misses its refresh, a re-INVITE finds out whether it is still there.
    fn set_timer(&mut self, interval_s: Option<u32>, refreshes: bool, now: Instant) {
        self.state.interval_s = interval_s.map(|seconds| seconds.max(INTERVAL_MIN_S));
        let wait_s = self.state.interval_s.map(|seconds| if refreshes { seconds / 2 } else { seconds - 30 });
        self.refresh_at = wait_s.map(|seconds| now + Duration::from_secs(seconds.into()));
    }

    /// Handles a message that has the call's tag.
    pub fn handle(&mut self, from: &Peer, message: &Message, now: Instant) {
        match message.status {
            _ if message.call_id() != self.state.call_id => {}
            Some(_) => self.handle_response(message, now),
            None => self.handle_request(from, message, now),
        }
    }

    /// Runs the timers.
    pub fn handle_timeout(&mut self, now: Instant) {
        while let Some(at) = self.requests.iter().position(|request| request.has_expired(now)) {
            let request = self.requests.remove(at);
            self.handle_failure(&request, Status::of(408), now);
            if matches!(self.stage, Stage::Calling) && request.message.method == "INVITE" {
                self.abandoned.push(request);
            }
        }

        if let Some(lost) = self.unacknowledged.take_if(|response| response.has_expired(now))
            && (matches!(self.stage, Stage::Closing(_)) || self.is_established() && lost.message.code() == 200)
        {
            self.bye(Headers::new(), now);
            self.end(End::NoAck);
        }

        if self.refresh_at.take_if(|at| *at <= now).is_some() {
            self.set_timer(self.state.interval_s, true, now);
            self.reinvite(now);
        }
    }

    /// The next message to send.
    pub fn poll_transmit(&mut self, now: Instant) -> Option<(Peer, Message)> {
        let mut transactions = self.unacknowledged.iter_mut().chain(&mut self.requests);
        self.outbox.pop_front().or_else(|| transactions.find_map(|it| it.poll_transmit(now)))
    }

    /// The next event.
    pub fn poll_event(&mut self) -> Option<DialogEvent> {
        self.events.pop_front()
    }

    /// The state for a successor.
    #[must_use]
    pub const fn state(&self) -> &DialogState {
        &self.state
    }

    /// The media of the call.
    #[must_use]
    pub const fn agreement(&self) -> Option<&Agreement> {
        self.state.negotiation.agreement.as_ref()
    }

    /// Whether the call was answered and has not ended.
    #[must_use]
    pub const fn is_established(&self) -> bool {
        matches!(self.stage, Stage::Established)
    }

    /// Whether RTP may be sent. A call that rings at two nodes is answered by both, and a caller that acknowledges only one would play both.
    #[must_use]
    pub const fn may_send_media(&self) -> bool {
        !self.awaits_first_ack
    }

    /// Whether no message awaits an answer.
    #[must_use]
    pub const fn is_settled(&self) -> bool {
        self.requests.is_empty() && self.unacknowledged.is_none()
    }
}

impl DialogState {
    fn request(&self, method: &str, sequence: u32, local: Local) -> Message {
        let request =
            transaction::request(method, &self.target, sequence, local, [&self.from, &self.to, &self.call_id]);
        self.routes.iter().fold(request, |request, route| request.with("Route", route))
    }

    fn follow_contact(&mut self, message: &Message) {
        let Some(contact) = message.address("Contact") else { return };
        let route = self.routes.first().and_then(|route| NameAddr::parse(route));
        self.peer.aim_at(&route.as_ref().unwrap_or(&contact).parts());
        self.target = contact.uri;
    }
}

/// The interval in `Session-Expires`, and its refresher.
fn session_timer(message: &Message) -> Option<(u32, Option<&str>)> {
    let value = message.header("Session-Expires")?;
    Some((value.split(';').next()?.trim().parse().ok()?, crate::address::parameter(value, "refresher")))
}
