//! ICE for the server side of a connection (RFC 8445).
//!
//! The server answers authenticated checks and follows nominations, like an ICE-lite agent. It sends checks and
//! nominations itself in two cases: when it is the controlling agent, because the client answered its offer or because
//! the server has taken control, and after an import, to redirect the client to this node. It gathers no candidates, and keeps only paths on which an
//! authenticated message has arrived.

mod control;
mod own_checks;
mod path_selection;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Instant;

use super::TransportEvent;
use super::limits;
use super::stun::{Message, MessageType, Writer};
use crate::codec::IceCredentials;
use crate::command::PeerEnd;
use crate::id::Path;
use control::Takeover;

/// Highest possible tie-breaker: the server wins every role conflict.
const TIE_BREAKER: u64 = u64::MAX;

/// A path on which an authenticated STUN message has arrived.
#[derive(Clone, Debug)]
struct AuthenticatedPath {
    path: Path,
    last_received: Instant,
    /// The client's user name fragment in its last check. After an ICE restart, libwebrtc checks from its old ports
    /// with the old fragment until it has answered. These ports never accept requests for the new fragment.
    remote_ufrag: Box<str>,
    /// Whether the client has answered a check of the server on this path.
    answered: bool,
    /// Time of the client's first check. libwebrtc answers requests on a pair that it has pruned, but never sends on
    /// it.
    checked_since: Option<Instant>,
}

/// A binding request of the server that has no response yet.
#[derive(Clone, Copy, Debug)]
struct Request {
    transaction: [u8; 12],
    path: Path,
    controlling: bool,
    /// Set when the client has nominated the path: the server selects it once this request succeeds. The value says
    /// whether the nomination used the current credentials.
    select_on_success: Option<bool>,
}

/// ICE state of an exported transport.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct IceState {
    pub(super) local: IceCredentials,
    pub(super) previous: Option<IceCredentials>,
    pub(super) remote: Option<IceCredentials>,
    pub(super) controlling: bool,
    pub(super) tie_breaker: u64,
    pub(super) nomination: u32,
    /// The client's UDP addresses that were authenticated, the selected one first.
    pub(super) remotes: Vec<SocketAddr>,
}

/// The ICE part of a transport.
#[derive(Debug)]
pub(super) struct Ice {
    local: IceCredentials,
    /// Credentials before an ICE restart, valid until the first nomination with the new ones.
    previous: Option<IceCredentials>,
    remote: Option<IceCredentials>,
    controlling: bool,
    takeover: Takeover,
    tie_breaker: u64,
    nomination: u32,
    paths: Vec<AuthenticatedPath>,
    selected: Option<Path>,
    /// Whether the selected path was nominated with the credentials in `local`.
    nominated: bool,
    /// Authenticated UDP addresses from before an import.
    remotes: Vec<SocketAddr>,
    requests: VecDeque<Request>,
    /// Paths that the server nominates, or to which it redirects the client, in the order in which they are tried.
    targets: Vec<Path>,
    /// Number of requests sent to the first target so far.
    rounds: u32,
    /// Time of the next requests to the targets.
    next_round: Option<Instant>,
    next_keepalive: Option<Instant>,
    /// Time of the last authenticated message on any path.
    last_consent: Option<Instant>,
    pub(super) out: VecDeque<(Path, Vec<u8>)>,
    pub(super) events: VecDeque<TransportEvent>,
    /// Number of ignored messages.
    pub(super) dropped: u64,
}

impl Ice {
    pub(super) fn new(local: IceCredentials) -> Self {
        Self::import(
            IceState {
                local,
                previous: None,
                remote: None,
                controlling: false,
                tie_breaker: TIE_BREAKER,
                nomination: 0,
                remotes: Vec::new(),
            },
            None,
        )
    }

    /// Raises the nomination counter to the first value of a generation; each generation has 256. A controlled
    /// libwebrtc keeps its pair unless a nomination has a higher number, even if the old server no longer answers.
    pub(super) fn set_generation(&mut self, generation: u16) {
        self.nomination = self.nomination.max(u32::from(generation) << 8);
    }

    /// Generation of the latest nomination: the local preference of the server's candidates.
    pub(super) fn generation(&self) -> u16 {
        u16::try_from(self.nomination >> 8).unwrap_or(u16::MAX)
    }

    /// Continues from an exported state. The connection ends if no authenticated message arrives within the consent
    /// lifetime after `now`.
    pub(super) fn import(state: IceState, now: Option<Instant>) -> Self {
        Self {
            local: state.local,
            previous: state.previous,
            remote: state.remote,
            controlling: state.controlling,
            takeover: Takeover::None,
            tie_breaker: state.tie_breaker,
            nomination: state.nomination,
            paths: Vec::new(),
            selected: None,
            nominated: false,
            remotes: state.remotes,
            requests: VecDeque::new(),
            targets: Vec::new(),
            rounds: 0,
            next_round: None,
            next_keepalive: None,
            last_consent: now,
            out: VecDeque::new(),
            events: VecDeque::new(),
            dropped: 0,
        }
    }

    pub(super) fn export(&self) -> IceState {
        let mut remotes: Vec<SocketAddr> = self.selected.and_then(udp_remote).into_iter().collect();
        let others = self.paths.iter().filter_map(|entry| udp_remote(entry.path));
        for remote in others.chain(self.remotes.iter().copied()) {
            if !remotes.contains(&remote) && remotes.len() < limits::MAX_PATHS {
                remotes.push(remote);
            }
        }

        IceState {
            local: self.local.clone(),
            previous: self.previous.clone(),
            remote: self.remote.clone(),
            controlling: self.controlling,
            tie_breaker: self.tie_breaker,
            nomination: self.nomination,
            remotes,
        }
    }

    pub(super) fn set_remote(&mut self, remote: IceCredentials) {
        if self.remote.as_ref() != Some(&remote) {
            // Responses to earlier requests would be checked against the new password.
            self.requests.clear();
            self.remote = Some(remote);
            if self.controlling {
                self.next_round = None;
                self.targets.clear();
                // The client has new ports, also if the server keeps its own credentials.
                self.nominated = false;
            }
            self.nominate_checked_path();
        }
    }

    /// Whether the last check on a path used the client's current credentials. Only then does the client accept the
    /// server's requests there.
    fn is_current_generation(&self, entry: &AuthenticatedPath) -> bool {
        self.remote.as_ref().is_some_and(|remote| *remote.ufrag == *entry.remote_ufrag)
    }

    pub(super) fn local_ufrag(&self) -> &str {
        &self.local.ufrag
    }

    pub(super) fn local_ufrags(&self) -> impl Iterator<Item = &str> {
        self.previous.iter().chain([&self.local]).map(|credentials| credentials.ufrag.as_str())
    }

    pub(super) fn last_received_on(&self, path: Path) -> Option<Instant> {
        self.paths.iter().find(|entry| entry.path == path).map(|entry| entry.last_received)
    }

    pub(super) fn local(&self) -> &IceCredentials {
        &self.local
    }

    pub(super) fn has_remote_credentials(&self) -> bool {
        self.remote.is_some()
    }

    pub(super) fn restart(&mut self, local: IceCredentials) {
        let before = std::mem::replace(&mut self.local, local);
        // After two restarts without a nomination in between, the client still uses the first credentials.
        if self.nominated || self.previous.is_none() {
            self.previous = Some(before);
        }
        self.nominated = false;
    }

    pub(super) fn selected(&self) -> Option<Path> {
        self.selected
    }

    /// Path with the latest message, for responses before any nomination.
    pub(super) fn latest_path(&self) -> Option<Path> {
        self.paths.iter().max_by_key(|entry| entry.last_received).map(|entry| entry.path)
    }

    pub(super) fn handle(&mut self, now: Instant, path: Path, datagram: &[u8]) {
        let handled = Message::parse(datagram).and_then(|message| match message.kind {
            MessageType::Request => self.handle_request(now, path, &message),
            MessageType::Success | MessageType::Error => self.handle_response(now, path, &message),
            MessageType::Indication => None,
        });
        if handled.is_none() {
            self.dropped += 1;
        }
    }

    fn handle_request(&mut self, now: Instant, path: Path, request: &Message<'_>) -> Option<()> {
        let (ufrag, from) = std::str::from_utf8(request.username?).ok()?.split_once(':')?;
        let current = ufrag == self.local.ufrag;
        let previous = self.previous.as_ref().filter(|previous| previous.ufrag == ufrag);
        let credentials = if current { &self.local } else { previous? };
        let password = credentials.pwd.clone();
        if !request.is_authentic(&password) {
            return None;
        }

        let was_selected = self.selected == Some(path);
        self.record_message(now, path, from);
        if self.resolve_role_conflict(request) {
            let reply = Writer::new(MessageType::Error, request.transaction).role_conflict();
            self.out.push_back((path, reply.finish(&password)));
            return Some(());
        }

        let reply = Writer::new(MessageType::Success, request.transaction).xor_mapped_address(path.remote());
        self.out.push_back((path, reply.finish(&password)));
        if self.record_check(now, path) && was_selected {
            self.events.push_back(TransportEvent::PathChanged(path));
        }

        if self.controlling {
            if current {
                self.previous = None;
            }
            if was_selected && request.controlling.is_some() {
                // The client has not received the request by which the server takes control.
                self.send_request(path, None);
            } else if was_selected && self.is_newly_used(now, path) {
                // Until now the client only answered here: it had pruned the pair. Its new pair has no nomination, so
                // nominate it again.
                self.send_request(path, None);
            }
            self.renominate(now, path, current);
        } else if request.use_candidate
            && (current || self.selected.is_none_or(|selected| self.is_silent(now, selected)))
        {
            self.follow_nomination(now, path, current);
        }

        Some(())
    }

    /// Resolves a role conflict (RFC 8445 §7.3.1.1). Returns true if the request must be refused.
    fn resolve_role_conflict(&mut self, request: &Message<'_>) -> bool {
        match (self.controlling, request.controlling, request.controlled) {
            (true, Some(theirs), _) if theirs > self.tie_breaker => {
                self.controlling = false;
                false
            }
            // libwebrtc switches its role for each refusal, also if it has just switched for the server's request.
            (true, Some(_), _) => self.takeover != Takeover::Requested,
            // The client answered the server's offer, and neither side is lite: the server is controlling (RFC 8445
            // §6.1.1).
            (false, _, Some(_)) => {
                self.controlling = true;
                false
            }
            _ => false,
        }
    }

    fn record_message(&mut self, now: Instant, path: Path, from: &str) {
        self.last_consent = Some(now);
        if let Some(entry) = self.paths.iter_mut().find(|entry| entry.path == path) {
            entry.last_received = now;
            if *entry.remote_ufrag != *from {
                entry.remote_ufrag = from.into();
            }
            return;
        }

        if self.paths.len() >= limits::MAX_PATHS {
            let oldest = (0..self.paths.len())
                .filter(|at| Some(self.paths[*at].path) != self.selected)
                .min_by_key(|at| self.paths[*at].last_received);
            if let Some(at) = oldest {
                let entry = self.paths.remove(at);
                self.events.push_back(TransportEvent::PathExpired(entry.path));
            }
        }

        self.paths.push(AuthenticatedPath {
            path,
            last_received: now,
            remote_ufrag: from.into(),
            answered: false,
            checked_since: None,
        });

        self.events.push_back(TransportEvent::PathAuthenticated(path));
    }

    fn select(&mut self, path: Path, current: bool) {
        if current {
            self.previous = None;
            self.nominated = true;
        }
        if self.selected != Some(path) {
            self.selected = Some(path);
            self.events.push_back(TransportEvent::PathChanged(path));
        }
    }

    /// Selects the path that the exporting transport used and that still reaches this one, until a better path is
    /// nominated.
    pub(super) fn use_imported_path(&mut self, now: Instant, path: Path) {
        let from = self.remote.as_ref().map_or_else(String::new, |remote| remote.ufrag.clone());
        self.record_message(now, path, &from);
        self.select(path, false);
    }

    /// Removes a path whose connection has closed.
    pub(super) fn close_path(&mut self, path: Path) {
        self.paths.retain(|entry| entry.path != path);
        self.targets.retain(|target| *target != path);
        if self.selected == Some(path) {
            self.selected = None;
            if let Some(latest) = self.latest_path() {
                self.select(latest, false);
            }
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let expiry = self.paths.iter().map(|entry| entry.last_received + limits::PATH_LIFETIME);
        let consent = self.last_consent.map(|last| last + limits::CONSENT_LIFETIME);
        expiry.chain(consent).chain(self.next_round).chain(self.next_keepalive).min()
    }

    pub(super) fn handle_timeout(&mut self, now: Instant) {
        let is_over = |last: Instant, lifetime| now.saturating_duration_since(last) >= lifetime;
        if self.last_consent.is_some_and(|last| is_over(last, limits::CONSENT_LIFETIME)) {
            self.last_consent = None;
            self.events.push_back(TransportEvent::Closed(PeerEnd::ConsentExpired));
            return;
        }

        let expired: Vec<Path> = self
            .paths
            .iter()
            .filter(|entry| is_over(entry.last_received, limits::PATH_LIFETIME))
            .map(|entry| entry.path)
            .collect();

        for path in expired {
            self.close_path(path);
            self.events.push_back(TransportEvent::PathExpired(path));
        }
        self.send_due_requests(now);
    }
}

/// Address of a UDP path; `None` for TCP, since a TCP connection cannot migrate.
fn udp_remote(path: Path) -> Option<SocketAddr> {
    matches!(path, Path::Udp { .. }).then(|| path.remote())
}

#[cfg(test)]
mod tests;
