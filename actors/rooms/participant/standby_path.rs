//! The path from the client to the room's standby. A NAT lets the standby's packets in only after the client has sent some to it,
//! and a host that has lost power cannot tell the client to do so. So the client gets the standby's candidates in advance.

use crate::participant::state::relayed_peer::CandidateSet;
use crate::participant::state::{ParticipantState, WebSocketState};
use starling_media::codec::Candidate;
use starling_media::id::PeerId;
use starling_media::sdp::{MAX_LOCAL_CANDIDATES, standby_candidate_line};

/// What the client was last told about the standby on one connection.
#[derive(Debug, Default)]
pub(crate) struct StandbyPath {
    announced: Option<Announcement>,
    announcements: u16,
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
    pub(crate) fn keeps_standby_path(&self) -> bool {
        self.supports_migration && !self.publisher.local.ice_lite
    }

    /// Sends the client the candidates of the standby that has stored its checkpoint, unless it has them.
    pub(crate) fn announce_standby(&mut self, term: u64, candidates: &[Candidate]) {
        let is_reachable = matches!(self.websocket, WebSocketState::Open(_));
        if candidates.is_empty() || !is_reachable || !self.keeps_standby_path() {
            return;
        }

        for peer in self.peers().collect::<Vec<_>>() {
            // The standby may be the former host, whose pair the announcement would replace.
            if self.relayed_peers.get(&peer).is_none_or(|relay| relay.has_switched) {
                self.announce_standby_on(peer, term, candidates);
            }
        }
    }

    fn announce_standby_on(&mut self, peer: PeerId, term: u64, candidates: &[Candidate]) {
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
        for (index, candidate) in (0..MAX_LOCAL_CANDIDATES).zip(candidates) {
            self.trickle(peer, &standby_candidate_line(candidate, index, local_preference, count));
        }

        // libwebrtc forgets candidates of earlier generations, and would pair a new network with the standby only.
        self.send_candidates(peer, CandidateSet::Udp);
    }
}
