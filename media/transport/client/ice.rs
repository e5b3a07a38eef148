//! ICE agent of a client. It checks the server's candidates and the addresses from which the server sends checks. Like
//! libwebrtc, it selects the highest priority until the server takes control, and then the latest nomination. Time is an argument; datagrams leave through a queue.

use crate::codec::IceCredentials;
use crate::transport::stun::{Message, MessageType, Writer};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Interval of checks to a new candidate without a response.
const FAST_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Period in which a new candidate is checked at the short interval.
const FAST_CHECK_PERIOD: Duration = Duration::from_secs(3);
/// Interval of checks to every other candidate.
const SLOW_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of checks to the selected address while other datagrams arrive from it: libwebrtc's for a stable connection.
const STABLE_CHECK_INTERVAL: Duration = Duration::from_millis(2_500);
/// Silence after which the selected address is replaced by any other that responds: libwebrtc's receiving timeout.
const RECEIVING_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Candidates that are stored; beyond this the oldest that is not selected is dropped.
const CANDIDATES_MAX: usize = 16;
/// Checks without a response that are stored.
const PENDING_MAX: usize = 64;
/// Lowest priority of the candidates by which a server asks clients to follow it to a new address; all its other
/// candidates have lower ones. Such a priority is valid for one ICE generation.
const FOLLOW_PRIORITY: u32 = (126 << 24) | (65_535 << 8) | 255;
/// Priority of our address in checks: that of a peer-reflexive candidate (RFC 8445 §5.1.2.1).
const OWN_PRIORITY: u32 = (110 << 24) | (65_535 << 8) | 255;

fn random_credentials() -> IceCredentials {
    IceCredentials { ufrag: format!("{:08x}", rand::random::<u32>()), pwd: format!("{:032x}", rand::random::<u128>()) }
}

#[derive(Clone, Debug)]
struct Candidate {
    address: SocketAddr,
    priority: u32,
    since: Instant,
    last_check: Option<Instant>,
    has_answered: bool,
}

/// ICE state of a client.
pub(super) struct Ice {
    local: IceCredentials,
    /// Credentials of an offer that has no answer yet.
    offered: Option<IceCredentials>,
    /// Credentials before the last ICE restart: checks that use them may still arrive.
    previous: Option<IceCredentials>,
    remote: Option<IceCredentials>,
    candidates: Vec<Candidate>,
    pending: VecDeque<([u8; 12], SocketAddr)>,
    selected: Option<(SocketAddr, u32)>,
    /// The server's highest nomination and its address; `None` while this agent is controlling.
    nominated: Option<(u32, SocketAddr)>,
    last_received: Option<Instant>,
    /// Time of the last response to a check of the selected address.
    pub(super) last_consent: Option<Instant>,
    pub(super) out: VecDeque<(SocketAddr, Vec<u8>)>,
}

impl Ice {
    pub(super) fn new() -> Self {
        Self {
            local: random_credentials(),
            offered: None,
            previous: None,
            remote: None,
            candidates: Vec::new(),
            pending: VecDeque::new(),
            selected: None,
            nominated: None,
            last_received: None,
            last_consent: None,
            out: VecDeque::new(),
        }
    }

    /// Credentials for the next offer.
    pub(super) fn offered(&self) -> &IceCredentials {
        self.offered.as_ref().unwrap_or(&self.local)
    }

    /// Makes the next offer restart ICE.
    pub(super) fn restart(&mut self) {
        self.offered = Some(random_credentials());
    }

    /// The address to which datagrams are sent.
    pub(super) fn selected(&self) -> Option<SocketAddr> {
        self.selected.map(|(address, _)| address)
    }

    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        self.candidates.iter().map(|candidate| candidate.address).collect()
    }

    /// Time since the last authenticated datagram from the selected address.
    pub(super) fn silence(&self, now: Instant) -> Option<Duration> {
        self.last_received.map(|last_received| now.saturating_duration_since(last_received))
    }

    /// Records an authenticated datagram.
    pub(super) fn touch(&mut self, from: SocketAddr, now: Instant) {
        if self.selected() == Some(from) {
            self.last_received = Some(now);
        }
    }

    /// Applies the credentials and candidates of an answer.
    pub(super) fn handle_answer(&mut self, remote: IceCredentials, candidates: &[(u32, SocketAddr)], now: Instant) {
        if let Some(offered) = self.offered.take() {
            self.previous = Some(std::mem::replace(&mut self.local, offered));
        }

        if self.remote.as_ref() != Some(&remote) {
            self.candidates.clear();
            self.pending.clear();
            self.remote = Some(remote);
            // Another host may begin a new connection, which numbers its nominations anew.
            self.nominated = self.nominated.map(|(_, address)| (0, address));
            if let Some((_, priority)) = self.selected.as_mut().filter(|(_, priority)| *priority >= FOLLOW_PRIORITY) {
                *priority = 0;
            }
        }

        for (priority, address) in candidates {
            self.add(*address, *priority, now);
        }
        self.handle_timeout(now);
    }

    /// Adds a candidate, or raises the priority of a known one.
    pub(super) fn add(&mut self, address: SocketAddr, priority: u32, now: Instant) {
        if let Some(candidate) = self.candidates.iter_mut().find(|candidate| candidate.address == address) {
            if priority > candidate.priority {
                candidate.priority = priority;
                candidate.last_check = None;
            }
            return;
        }

        if self.candidates.len() >= CANDIDATES_MAX {
            let selected = self.selected();
            if let Some(at) = self.candidates.iter().position(|candidate| Some(candidate.address) != selected) {
                self.candidates.remove(at);
            }
        }

        self.candidates.push(Candidate { address, priority, since: now, last_check: None, has_answered: false });
    }

    /// Handles a STUN message; returns true if another address is selected now.
    pub(super) fn handle(&mut self, from: SocketAddr, datagram: &[u8], now: Instant) -> bool {
        let Some(message) = Message::parse(datagram) else { return false };
        let before = self.selected();
        match message.kind {
            MessageType::Request => self.handle_request(from, &message, now),
            MessageType::Success => self.handle_response(from, &message, now),
            MessageType::Error | MessageType::Indication => {}
        }
        self.selected() != before
    }

    fn handle_request(&mut self, from: SocketAddr, message: &Message<'_>, now: Instant) {
        let ours = [Some(&self.local), self.offered.as_ref(), self.previous.as_ref()];
        let Some(password) = ours.into_iter().flatten().map(|one| &one.pwd).find(|pwd| message.is_authentic(pwd))
        else {
            return;
        };

        self.out.push_back((
            from,
            Writer::new(MessageType::Success, message.transaction).xor_mapped_address(from).finish(password),
        ));
        self.touch(from, now);

        // A known candidate keeps the priority that the server signaled.
        if self.remote.is_some() && !self.candidates.iter().any(|candidate| candidate.address == from) {
            self.add(from, message.priority.unwrap_or(0), now);
            self.handle_timeout(now);
        }

        if let Some(nomination) = message.nomination {
            self.follow_nomination(from, nomination, now);
        }
    }

    /// Yields control to the server, whose tie-breaker is the highest. The address is selected once it has answered a check.
    fn follow_nomination(&mut self, address: SocketAddr, nomination: u32, now: Instant) {
        if self.nominated.is_some_and(|(highest, _)| nomination < highest) {
            return;
        }

        self.nominated = Some((nomination, address));
        if self.selected() != Some(address) {
            self.send_check(address, now);
        }
    }

    /// Handles the response to a check. Its address is selected if it is better than the selected one, or if that one is silent.
    fn handle_response(&mut self, from: SocketAddr, message: &Message<'_>, now: Instant) {
        let Some(at) = self.pending.iter().position(|(transaction, _)| *transaction == message.transaction) else {
            return;
        };
        let Some((_, last_check)) = self.pending.remove(at) else { return };

        let remote = self.remote.as_ref().map(|remote| remote.pwd.clone()).unwrap_or_default();
        if last_check != from || !message.is_authentic(&remote) {
            return;
        }
        let Some(candidate) = self.candidates.iter_mut().find(|candidate| candidate.address == from) else {
            return;
        };

        candidate.has_answered = true;
        let priority = candidate.priority;
        self.touch(from, now);
        if self.selected() == Some(from) {
            self.last_consent = Some(now);
        }

        let is_silent = self.silence(now).is_none_or(|silence| silence > RECEIVING_TIMEOUT);
        let is_better = self.selected.is_none_or(|(selected, best)| match self.nominated {
            Some((_, nominated)) => from == nominated && from != selected,
            None => priority > best,
        });
        if !is_better && !is_silent {
            return;
        }

        self.selected = Some((from, priority));
        self.last_received = Some(now);
        self.send_check(from, now);
    }

    /// Sends the checks that are due. Candidates with a lower priority than a working address are skipped, as
    /// libwebrtc prunes them.
    pub(super) fn handle_timeout(&mut self, now: Instant) {
        let works = self.silence(now).is_some_and(|silence| silence <= RECEIVING_TIMEOUT);
        let (selected, best) = if works { self.selected.unzip() } else { (None, None) };
        let stable =
            if self.silence(now).is_some_and(|silence| silence < SLOW_CHECK_INTERVAL) { selected } else { None };
        let is_useful = |candidate: &&Candidate| {
            Some(candidate.address) == selected || best.is_none_or(|best| candidate.priority > best)
        };

        let due: Vec<SocketAddr> = self
            .candidates
            .iter()
            .filter(is_useful)
            .filter(|candidate| {
                let is_new =
                    !candidate.has_answered && now.saturating_duration_since(candidate.since) < FAST_CHECK_PERIOD;
                let is_standby = works && candidate.has_answered && Some(candidate.address) != selected;
                let usual = if is_standby || Some(candidate.address) == stable {
                    STABLE_CHECK_INTERVAL
                } else {
                    SLOW_CHECK_INTERVAL
                };
                let interval = if is_new { FAST_CHECK_INTERVAL } else { usual };
                candidate.last_check.is_none_or(|last_check| now.saturating_duration_since(last_check) >= interval)
            })
            .map(|candidate| candidate.address)
            .collect();

        for address in due {
            self.send_check(address, now);
        }
    }

    /// Sends a connectivity check to an address.
    fn send_check(&mut self, address: SocketAddr, now: Instant) {
        let Some(remote) = &self.remote else { return };
        let transaction = rand::random();
        let username = format!("{}:{}", remote.ufrag, self.local.ufrag);
        let check = Writer::new(MessageType::Request, transaction).username(&username).priority(OWN_PRIORITY);
        let check = match self.nominated {
            Some(_) => check.controlled(1),
            None if self.selected() == Some(address) => check.controlling(1).use_candidate(),
            None => check.controlling(1),
        };
        self.out.push_back((address, check.finish(&remote.pwd)));

        if self.pending.len() >= PENDING_MAX {
            self.pending.pop_front();
        }

        self.pending.push_back((transaction, address));
        if let Some(candidate) = self.candidates.iter_mut().find(|candidate| candidate.address == address) {
            candidate.last_check = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PRIORITY: u32 = 1_000;

    fn address(port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], port))
    }

    /// Response of a server at `from` to the latest check that it received.
    fn response(ice: &mut Ice, from: SocketAddr, password: &str) -> Vec<u8> {
        let sent = ice.out.drain(..).rfind(|(to, _)| *to == from).expect("a check").1;
        let transaction = Message::parse(&sent).expect("a message").transaction;
        Writer::new(MessageType::Success, transaction).finish(password)
    }

    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn connected() -> (Ice, Instant) {
        let now = Instant::now();
        let mut ice = Ice::new();
        ice.handle_answer(
            IceCredentials { ufrag: "aaaa".into(), pwd: "secret".into() },
            &[(PRIORITY, address(1))],
            now,
        );

        let response = response(&mut ice, address(1), "secret");
        assert!(ice.handle(address(1), &response, now) && ice.selected() == Some(address(1)));
        (ice, now)
    }

    #[test]
    fn a_working_address_is_only_replaced_by_a_higher_priority() {
        let (mut ice, now) = connected();
        ice.add(address(2), PRIORITY, now);
        ice.handle_timeout(now);
        assert!(ice.out.drain(..).all(|(to, _)| to != address(2)), "a candidate of the same priority is not checked");
        ice.add(address(2), PRIORITY + 1, now);
        ice.handle_timeout(now);
        let response = response(&mut ice, address(2), "secret");
        assert!(ice.handle(address(2), &response, now));
    }

    #[test]
    fn a_controlled_client_checks_a_higher_priority_and_follows_only_nominations() {
        let (mut ice, now) = connected();
        let nomination = |ice: &Ice, number| {
            let request = Writer::new(MessageType::Request, [7; 12]).username(&format!("{}:aaaa", ice.local.ufrag));
            request.controlling(u64::MAX).nominate(number).finish(&ice.local.pwd)
        };
        ice.handle(address(1), &nomination(&ice, 1), now);
        ice.add(address(2), PRIORITY + 1, now);
        ice.handle_timeout(now);
        let answer = response(&mut ice, address(2), "secret");
        assert!(!ice.handle(address(2), &answer, now));

        ice.handle(address(2), &nomination(&ice, 2), now);
        let answer = response(&mut ice, address(2), "secret");
        assert!(ice.handle(address(2), &answer, now));
        assert_eq!(ice.selected(), Some(address(2)));
    }

    #[test]
    fn a_silent_address_is_replaced_by_any_other() {
        let (mut ice, now) = connected();
        ice.add(address(2), 1, now);
        let later = now + RECEIVING_TIMEOUT + FAST_CHECK_INTERVAL;
        ice.handle_timeout(later);
        let response = response(&mut ice, address(2), "secret");
        assert!(ice.handle(address(2), &response, later));
    }

    #[test]
    fn a_response_with_a_wrong_password_is_ignored() {
        let (mut ice, now) = connected();
        ice.add(address(2), PRIORITY + 1, now);
        ice.handle_timeout(now);
        let response = response(&mut ice, address(2), "Secret");
        assert!(!ice.handle(address(2), &response, now));
    }

    #[test]
    fn a_server_address_with_a_higher_priority_is_followed() {
        let (mut ice, now) = connected();
        let username = format!("{}:aaaa", ice.local.ufrag);
        let request = Writer::new(MessageType::Request, [7; 12])
            .username(&username)
            .priority(PRIORITY + 7)
            .finish(&ice.local.pwd);
        ice.handle(address(3), &request, now);

        let response = response(&mut ice, address(3), "secret");
        assert!(ice.handle(address(3), &response, now));
        assert_eq!(ice.selected(), Some(address(3)));
    }
}
