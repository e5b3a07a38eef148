//! Binding requests of the server: nominations, redirection of the client after an import, and consent checks.

use std::net::SocketAddr;
use std::time::Instant;

use aws_lc_rs::rand;

use super::{Ice, Request, TIE_BREAKER, Takeover};
use crate::id::Path;
use crate::transport::limits;
use crate::transport::stun::{Message, MessageType, Writer};

/// Base of the PRIORITY in the server's requests, below the priority of any host candidate (RFC 8445 §5.1.2.1).
///
/// The nomination counter, which starts with the generation's local preference, is added to it. The sum is above the
/// candidates of all earlier generations, because libwebrtc switches only to a strictly higher priority. It is below
/// the candidates of all later generations; otherwise libwebrtc would keep a path whose ports do not accept the new
/// credentials.
pub(super) const OWN_PRIORITY: u32 = (126 << 24) - 1;
/// ERROR-CODE of a role conflict.
const ROLE_CONFLICT: u16 = 487;

impl Ice {
    /// Nominates the path of a check that arrived before the client's description, if the server is controlling.
    pub(super) fn nominate_checked_path(&mut self) {
        let latest =
            self.paths.iter().filter(|entry| self.is_current_generation(entry)).max_by_key(|entry| entry.last_received);
        let latest = latest.map(|entry| (entry.last_received, entry.path));
        if let Some((at, path)) = latest
            && self.controlling
            && !self.nominated
            && self.next_round.is_none()
        {
            self.nominate_at(at, vec![path]);
        }
    }

    /// While the server is controlling: nominates `path` if the selected path is silent, slower, or from before an ICE
    /// restart.
    pub(super) fn renominate(&mut self, now: Instant, path: Path, current: bool) {
        // A NAT may give the client another port towards this node than the one at which the redirection tries it.
        let is_other_way_in = !path.is_relayed()
            && self.selected.is_none_or(Path::is_relayed)
            && !self.targets.iter().any(|target| self.is_used_by_peer(*target));
        let is_busy = self.next_round.is_some() && !is_other_way_in;
        if is_busy || self.selected == Some(path) && (self.nominated || !current) {
            return;
        }
        if !self.paths.iter().any(|entry| entry.path == path && self.is_current_generation(entry)) {
            return;
        }

        let slow = |selected: Path| {
            let is_tcp = matches!((selected, path), (Path::Tcp { .. }, Path::Udp { .. }));
            is_tcp || selected.is_relayed() && !path.is_relayed()
        };
        if current && !self.nominated
            || self.selected.is_none_or(|selected| self.is_silent(now, selected) || slow(selected))
        {
            self.nominate(now, vec![path]);
        }
    }

    pub(super) fn handle_response(&mut self, now: Instant, path: Path, response: &Message<'_>) -> Option<()> {
        let at = self
            .requests
            .iter()
            .position(|request| request.transaction == response.transaction && request.path == path)?;

        let remote = self.remote.as_ref()?;
        if !response.is_authentic(&remote.pwd) {
            return None;
        }

        let from = remote.ufrag.clone();
        let request = self.requests.remove(at)?;
        self.record_message(now, path, &from);
        if let Some(entry) = self.paths.iter_mut().find(|entry| entry.path == path) {
            entry.answered = response.kind == MessageType::Success;
        }

        if response.kind == MessageType::Error {
            if response.error_code == Some(ROLE_CONFLICT) && request.controlling == self.controlling {
                // RFC 8445 §7.2.5.1: switch the role and repeat the request. The higher priority makes the client
                // select the path.
                self.controlling = !self.controlling;
                if self.takeover == Takeover::Requested {
                    self.takeover = Takeover::Refused;
                }
                self.next_round = self.next_round.map(|_| now);
            }
            return Some(());
        }

        if self.next_round.is_some() && self.targets.contains(&path) {
            self.next_round = None;
            self.targets.clear();
            // The first path that answers wins: drop the other requests, so that later responses do not change the
            // selection.
            self.requests.clear();
        }

        if let Some(current) = request.select_on_success
            && !self.controlling
            && !self.is_premature_tcp(now, path)
        {
            self.select(path, current);
        }

        if request.controlling && self.controlling {
            // A response does not prove that the client has the new credentials; only its own check does.
            self.select(path, self.previous.is_none());
        }
        Some(())
    }

    /// Ends the use of the datagram relay once the client sends media directly to this node and answers checks there.
    /// Its nomination may take seconds, and the relay closes when the client no longer uses it. Returns whether
    /// datagrams or events are pending.
    pub(in crate::transport) fn media_received_on(&mut self, now: Instant, path: Path) -> bool {
        if path.is_relayed() || !self.selected.is_some_and(Path::is_relayed) {
            return false;
        }
        if self.paths.iter().any(|entry| entry.path == path && entry.answered) {
            self.record_check(now, path);
            self.select(path, false);
            return true;
        }

        // Another address of the client may have answered the redirection before this one was tried.
        let is_new = !self.requests.iter().any(|request| request.path == path);
        if is_new {
            self.targets.retain(|target| *target != path);
            self.targets.insert(0, path);
            self.rounds = 0;
            self.next_round = Some(now);
            self.send_due_requests(now);
        }

        is_new
    }

    /// Asks the client to switch to this node: sends checks to each of its addresses, from the sockets that `reach`
    /// returns. Returns the number of paths tried.
    ///
    /// A controlling server nominates the path. A controlled one sends a higher priority than before, and libwebrtc
    /// then nominates the path. Forcing a role conflict instead would make libwebrtc stall for seconds.
    pub(in crate::transport) fn redirect_peer(&mut self, now: Instant, reach: impl Fn(SocketAddr) -> Vec<u8>) -> usize {
        // A path that the client has checked is open in its NAT.
        let is_open = |path: &Path| matches!(path, Path::Udp { .. }) && self.is_used_by_peer(*path);
        let mut targets: Vec<Path> = match self.selected {
            Some(Path::Udp { .. }) => Vec::new(),
            _ => self.paths.iter().map(|entry| entry.path).filter(is_open).collect(),
        };

        for remote in self.export().remotes {
            for path in reach(remote).into_iter().map(|socket| Path::Udp { socket, remote }) {
                if targets.len() < limits::MAX_PATHS && !targets.contains(&path) {
                    targets.push(path);
                }
            }
        }

        self.tie_breaker = TIE_BREAKER;
        self.nominate(now, targets);
        self.targets.len()
    }

    /// Whether a UDP address of the client is known.
    pub(in crate::transport) fn has_remote_addresses(&self) -> bool {
        self.remote.is_some() && !self.export().remotes.is_empty()
    }

    /// Paths on which the server currently nominates or redirects.
    pub(in crate::transport) fn targets(&self) -> &[Path] {
        &self.targets
    }

    pub(super) fn nominate(&mut self, now: Instant, targets: Vec<Path>) {
        if self.remote.is_some() && !targets.is_empty() {
            self.nominate_at(now, targets);
            self.send_due_requests(now);
        }
    }

    pub(super) fn nominate_at(&mut self, at: Instant, targets: Vec<Path>) {
        self.nomination = self.nomination.saturating_add(1);
        self.targets = targets;
        self.rounds = 0;
        self.next_round = Some(at);
        self.next_keepalive = None;
    }

    pub(super) fn send_due_requests(&mut self, now: Instant) {
        if self.next_round.is_some_and(|at| at <= now) {
            // Two nominated paths would make the client switch twice. Try the others only if the first does not answer.
            let count = if self.rounds < limits::FIRST_TARGET_ROUNDS { 1 } else { self.targets.len() };
            for path in self.targets.clone().into_iter().take(count) {
                self.send_request(path, None);
            }
            self.rounds += 1;
            self.next_round = (self.rounds < limits::REQUEST_ROUNDS).then(|| now + limits::REQUEST_INTERVAL);
        }

        if !self.controlling || self.next_round.is_some() {
            self.next_keepalive = None;
            return;
        }

        if self.next_keepalive.is_some_and(|at| at <= now)
            && let Some(path) = self.selected
        {
            self.send_request(path, None);
            self.next_keepalive = None;
        }

        self.next_keepalive.get_or_insert(now + limits::KEEPALIVE_INTERVAL);
    }

    pub(super) fn send_request(&mut self, path: Path, select_on_success: Option<bool>) {
        let Some(remote) = &self.remote else { return };
        let mut transaction = [0; 12];
        if rand::fill(&mut transaction).is_err() {
            return;
        }

        let name = format!("{}:{}", remote.ufrag, self.local.ufrag);
        let request = Writer::new(MessageType::Request, transaction)
            .username(&name)
            .priority(OWN_PRIORITY.saturating_add(self.nomination).min(i32::MAX as u32));
        let request = if self.controlling {
            request.controlling(self.tie_breaker).nominate(self.nomination)
        } else {
            request.controlled(self.tie_breaker)
        };

        if self.requests.len() >= limits::MAX_PENDING_REQUESTS {
            self.requests.pop_front();
        }
        self.out.push_back((path, request.finish(&remote.pwd)));
        self.requests.push_back(Request { transaction, path, controlling: self.controlling, select_on_success });
    }
}
