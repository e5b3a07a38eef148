//! The path from the client to the room's standby. A NAT lets the standby's packets in only after the client has sent some to it,
//! and a host that has lost power cannot tell the client to do so. So the client gets the standby's candidates in advance.

use crate::participant::state::relayed_peer::CandidateSet;
use crate::participant::state::{ParticipantState, WebSocketState};
use starling_media::codec::Candidate;
use starling_media::id::PeerId;
use starling_media::sdp::{MAX_LOCAL_CANDIDATES, standby_candidate_line};
use starling_protocol::livekit::client_info::Sdk;
use std::time::{Duration, Instant};

/// Interval at which a client that controls ICE is sent the candidates again. The standby does not answer its checks, so it gives
/// up the pair after 15 s. Only a candidate that arrives after that creates a new one.
const REPEAT_INTERVAL: Duration = Duration::from_secs(18);

/// What the client was last told about the standby on one connection.
#[derive(Debug, Default)]
pub(crate) struct StandbyPath {
    announced: Option<Announcement>,
    announcements: u16,
    /// Present if the client controls ICE.
    repetition: Option<Repetition>,
}

/// Announced candidates that are sent again and again.
#[derive(Debug)]
struct Repetition {
    lines: Vec<String>,
    count: u32,
    at: Instant,
}

impl Repetition {
    fn new(lines: Vec<String>, now: Instant) -> Self {
        Self { lines, count: 0, at: now + REPEAT_INTERVAL }
    }

    /// Returns the candidates with new foundations, because libwebrtc ignores one that it has had before.
    fn renew(&mut self, now: Instant) -> Vec<String> {
        self.count = self.count.wrapping_add(1);
        self.at = now + REPEAT_INTERVAL;
        let start = format!("candidate:{}0", self.count);
        self.lines.iter().map(|line| line.replacen("candidate:", &start, 1)).collect()
    }
}

/// The client needs the candidates again when any of this changes.
#[derive(Debug, PartialEq, Eq)]
struct Announcement {
    term: u64,
    candidates: Vec<Candidate>,
    local_ufrag: String,
    remote_ufrag: Option<String>,
}

impl ParticipantState {
    /// Whether the client is libwebrtc with a server that may control ICE. A lite agent must not (RFC 8445 §6.1.1).
    fn keeps_standby_path(&self) -> bool {
        self.supports_migration && !self.publisher.local.ice_lite
    }

    /// Whether the server asks for control of ICE. Chromium would take it back whenever it negotiates, and then send its media to the
    /// standby, whose candidate has the higher priority.
    pub(crate) fn takes_ice_control(&self) -> bool {
        self.keeps_standby_path() && self.sdk != Sdk::Js as i32
    }

    /// When to call [`Self::repeat_standby`].
    pub(crate) fn standby_deadline(&self) -> Option<Instant> {
        self.publisher.standby_path.repetition.as_ref().map(|repetition| repetition.at)
    }

    /// Sends the standby's candidates again.
    pub(crate) fn repeat_standby(&mut self, now: Instant) {
        let Some(repetition) = &mut self.publisher.standby_path.repetition else { return };
        let lines = repetition.renew(now);
        if matches!(self.websocket, WebSocketState::Open(_)) {
            for line in lines {
                self.trickle(self.publisher.peer, &line);
            }
        }
    }

    /// The announced node is no longer the standby.
    pub(crate) fn forget_standby(&mut self) {
        self.publisher.standby_path.repetition = None;
    }

    /// Sends the client the candidates of the standby that has stored its checkpoint, unless it has them.
    pub(crate) fn announce_standby(&mut self, term: u64, candidates: &[Candidate], now: Instant) {
        let is_reachable = matches!(self.websocket, WebSocketState::Open(_));
        if candidates.is_empty() || !is_reachable || !self.keeps_standby_path() {
            return;
        }

        for peer in self.peers().collect::<Vec<_>>() {
            // The standby may be the former host, whose pair the announcement would replace.
            if self.relayed_peers.get(&peer).is_none_or(|relay| relay.has_switched) {
                self.announce_standby_on(peer, term, candidates, now);
            }
        }
    }

    fn announce_standby_on(&mut self, peer: PeerId, term: u64, candidates: &[Candidate], now: Instant) {
        let remote_ufrag = self.remote_ufrag.clone();
        let Some(transport) = self.transport_mut(peer).filter(|transport| transport.connected) else { return };
        let local_ufrag = transport.local.ice.ufrag.clone();
        let announcement = Some(Announcement { term, candidates: candidates.to_vec(), local_ufrag, remote_ufrag });
        let path = &mut transport.standby_path;
        if path.announced == announcement {
            return;
        }

        let count = path.announcements;
        path.announced = announcement;
        path.announcements = count.wrapping_add(1);
        let local_preference = transport.local.local_preference;
        let line = |(index, candidate)| standby_candidate_line(candidate, index, local_preference, count);
        let lines: Vec<String> = (0..MAX_LOCAL_CANDIDATES).zip(candidates).map(line).collect();
        for line in &lines {
            self.trickle(peer, line);
        }

        // The server controls a subscriber connection from its start, because it makes the offers.
        if peer == self.publisher.peer && !self.takes_ice_control() {
            self.publisher.standby_path.repetition = Some(Repetition::new(lines, now));
        }

        // libwebrtc forgets candidates of earlier generations, and would pair a new network with the standby only.
        self.send_candidates(peer, CandidateSet::Udp);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;

    #[test]
    fn each_repetition_has_another_foundation() {
        let now = clock::now();
        let mut repetition = Repetition::new(vec!["candidate:1 1 udp 7 192.0.2.1 7882 typ host".into()], now);
        assert_eq!(repetition.renew(now), ["candidate:101 1 udp 7 192.0.2.1 7882 typ host"]);
        assert_eq!(repetition.renew(now + REPEAT_INTERVAL), ["candidate:201 1 udp 7 192.0.2.1 7882 typ host"]);
        assert_eq!(repetition.at, now + 2 * REPEAT_INTERVAL);
    }
}
