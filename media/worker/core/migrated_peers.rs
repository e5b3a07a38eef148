//! Datagrams of peers that migrated to another worker or node. Until the client uses the new address, they are relayed
//! unread. Nothing is encrypted or decrypted for these peers here.

use super::relay_paths::{Delivery, RelayPaths};
use crate::command::RelayTarget;
use crate::id::{Path, PeerId};
use bytes::BytesMut;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::{Duration, Instant};

/// The relay ends when no datagram has arrived for this long. Clients switch within 100 ms and one round trip; a client
/// that cannot switch yet keeps sending to its old address, if idle only an ICE check every 2.5 s. The importer must be
/// known this long after the export, or the kept datagrams are dropped.
const RELAY_QUIET: Duration = Duration::from_secs(3);
/// Time after the export in which a client may still refuse the importer's address.
const SWITCH_MAX: Duration = Duration::from_secs(35);
/// Longest duration of a relay, so that no client can extend it forever. libwebrtc remembers an abandoned address for
/// 30 s, and a client that returns to a former node may need that long.
const RELAY_MAX: Duration = Duration::from_secs(120);
/// Silence of the importer after which a client with a fixed address is disconnected. The importer sends RTCP each second, and answers
/// consent checks at least every 6 s.
const IMPORTER_SILENCE: Duration = Duration::from_secs(7);
/// Datagrams of one peer that wait for its importer: about 100 ms of a busy publisher. Further ones are dropped.
const HELD_MAX: usize = 1024;
/// Paths of one peer that only the standby knows. Datagrams on further ones are dropped.
const STANDBY_PATHS_MAX: usize = 16;

/// A datagram to relay.
#[derive(Debug)]
pub(crate) struct RelayedDatagram {
    /// The peer, if it has migrated to another node.
    pub(crate) peer: PeerId,
    /// The worker or node that has the peer.
    pub(crate) to: RelayTarget,
    /// The path on which the datagram arrived.
    pub(crate) path: Path,
    pub(crate) datagram: BytesMut,
}

/// A peer that has migrated.
#[derive(Debug)]
struct MigratedPeer {
    /// End of the relay, unless another datagram arrives before.
    until: Instant,
    exported_at: Instant,
    /// The importer, once the control plane has named it.
    to: Option<RelayTarget>,
    client: RelayPaths,
    /// Paths on which this node has answered checks as the room's standby, and which the importer does not know.
    standby_paths: Vec<Path>,
    /// Datagrams that wait for the importer.
    held: VecDeque<(Path, BytesMut)>,
    /// The DTLS alert that closes the connection, if the client never switches to the address of another node.
    close_alert: Option<Vec<u8>>,
}

impl MigratedPeer {
    /// Continues the relay after a sign of life from the client, for at most `limit` after the export.
    fn extend(&mut self, now: Instant, limit: Duration) {
        if self.to.is_some() && self.close_alert.is_none() {
            self.until = (now + RELAY_QUIET).min(self.exported_at + limit).max(self.until);
        }
    }
}

/// The peers that have migrated recently.
#[derive(Debug, Default)]
pub(super) struct MigratedPeers {
    peers: BTreeMap<PeerId, MigratedPeer>,
    ufrags: HashMap<Box<[u8]>, PeerId>,
    paths: HashMap<Path, PeerId>,
    out: VecDeque<RelayedDatagram>,
    /// User name fragments and paths of the relays that have ended.
    removed: (Vec<Box<[u8]>>, Vec<Path>),
}

impl MigratedPeers {
    /// Starts to keep datagrams for a peer that is being exported.
    pub(super) fn add(
        &mut self,
        now: Instant,
        peer: PeerId,
        ufrags: Vec<Box<[u8]>>,
        paths: Vec<Path>,
        selected: Option<Path>,
    ) {
        self.ufrags.extend(ufrags.into_iter().map(|ufrag| (ufrag, peer)));
        self.paths.extend(paths.into_iter().map(|path| (path, peer)));
        self.peers.insert(
            peer,
            MigratedPeer {
                until: now + RELAY_QUIET,
                exported_at: now,
                to: None,
                client: RelayPaths::new(now, selected),
                standby_paths: Vec::new(),
                held: VecDeque::new(),
                close_alert: None,
            },
        );
    }

    /// Lets the relay to another node last as long as that node sends to the client.
    pub(super) fn make_lasting(&mut self, now: Instant, peer: PeerId, close_alert: Option<Vec<u8>>) {
        self.peers.entry(peer).and_modify(|migrated_peer| migrated_peer.close_alert = close_alert);
        self.importer_sent(now, peer);
    }

    pub(super) fn importer_sent(&mut self, now: Instant, peer: PeerId) {
        if let Some(migrated_peer) = self.peers.get_mut(&peer).filter(|it| it.close_alert.is_some()) {
            migrated_peer.until = now + 2 * IMPORTER_SILENCE;
        }
    }

    pub(super) fn has_lost_importer(&self, now: Instant, peer: PeerId) -> bool {
        self.peers.get(&peer).is_some_and(|it| it.close_alert.is_some() && it.until <= now + IMPORTER_SILENCE)
    }

    pub(super) fn close_alert(&self, peer: PeerId) -> Option<&[u8]> {
        self.peers.get(&peer)?.close_alert.as_deref()
    }

    /// Sets the importer of a peer: waiting datagrams are relayed now, later ones at once.
    pub(super) fn relay_to(&mut self, peer: PeerId, to: RelayTarget) {
        let Some(migrated_peer) = self.peers.get_mut(&peer) else { return };
        let held = migrated_peer.held.drain(..);
        self.out.extend(held.map(|(path, datagram)| RelayedDatagram { peer, to: to.clone(), path, datagram }));
        migrated_peer.close_alert.take_if(|_| matches!(to, RelayTarget::Worker(_)));
        migrated_peer.to = Some(to);
    }

    /// Returns the path to the client of a migrated peer.
    pub(super) fn client_path(&self, peer: PeerId) -> Option<Path> {
        self.peers.get(&peer)?.client.selected
    }

    /// Finds the paths for a datagram of the importer. The client's datagrams on a path that it confirms are relayed from now on.
    pub(super) fn deliver(&mut self, now: Instant, peer: PeerId, datagram: &[u8]) -> Delivery {
        let Some(migrated_peer) = self.peers.get_mut(&peer) else { return Delivery::default() };
        let delivery = migrated_peer.client.importer_sent(now, datagram);
        if let Some(path) = delivery.confirmed {
            migrated_peer.standby_paths.retain(|known| *known != path);
            self.paths.entry(path).or_insert(peer);
        }
        if let Some(path) = delivery.forgotten.filter(|path| self.paths.get(path) == Some(&peer)) {
            self.paths.remove(&path);
        }
        delivery
    }

    /// Returns the migrated peer to which a datagram belongs.
    pub(super) fn find(&self, ufrag: Option<&[u8]>, path: &Path) -> Option<PeerId> {
        ufrag.and_then(|ufrag| self.ufrags.get(ufrag)).or_else(|| self.paths.get(path)).copied()
    }

    pub(super) fn has_ufrag(&self, ufrag: &[u8]) -> bool {
        self.ufrags.contains_key(ufrag)
    }

    /// Whether a peer's datagrams are relayed to another node.
    pub(super) fn has_left_node(&self, peer: PeerId) -> bool {
        self.peers.get(&peer).is_some_and(|migrated_peer| matches!(migrated_peer.to, Some(RelayTarget::Node(_))))
    }

    /// Returns the user name fragments and paths of the relays that have ended since the last call.
    pub(super) fn take_removed(&mut self) -> (Vec<Box<[u8]>>, Vec<Path>) {
        std::mem::take(&mut self.removed)
    }

    /// Relays or keeps one datagram. Returns `false` if it was dropped.
    pub(super) fn receive(&mut self, now: Instant, peer: PeerId, path: Path, datagram: &[u8]) -> bool {
        let Some(migrated_peer) = self.peers.get_mut(&peer).filter(|migrated_peer| migrated_peer.until > now) else {
            return false;
        };

        migrated_peer.extend(now, RELAY_MAX);
        migrated_peer.client.client_sent(now, path, datagram);
        match &migrated_peer.to {
            Some(to) => self.out.push_back(RelayedDatagram { peer, to: to.clone(), path, datagram: datagram.into() }),
            None if migrated_peer.held.len() < HELD_MAX => migrated_peer.held.push_back((path, datagram.into())),
            None => return false,
        }

        true
    }

    /// Records a check that this node has answered as the room's standby. A client that has not switched yet takes the answer
    /// as proof that the path works, so its next message there must be relayed. Returns whether the path is new.
    pub(super) fn answered_as_standby(&mut self, now: Instant, peer: PeerId, path: Path) -> bool {
        let Some(migrated_peer) = self.peers.get_mut(&peer) else { return false };
        migrated_peer.extend(now, SWITCH_MAX);
        if self.paths.contains_key(&path) || migrated_peer.standby_paths.len() >= STANDBY_PATHS_MAX {
            return false;
        }

        migrated_peer.standby_paths.push(path);
        self.paths.insert(path, peer);
        true
    }

    /// If only the standby knows `path`: the client's path at the importer, which refuses datagrams on any other.
    pub(super) fn substitute_for(&self, peer: PeerId, path: Path) -> Option<Path> {
        let migrated_peer = self.peers.get(&peer)?;
        if migrated_peer.standby_paths.contains(&path) { migrated_peer.client.selected } else { None }
    }

    pub(super) fn poll(&mut self) -> Option<RelayedDatagram> {
        self.out.pop_front()
    }

    /// Ends the relay of a peer that has returned, or whose time is over. Returns the path to its client.
    pub(super) fn remove(&mut self, peer: PeerId) -> Option<Path> {
        let migrated_peer = self.peers.remove(&peer)?;
        self.removed.0.extend(self.ufrags.extract_if(|_, owner| *owner == peer).map(|(ufrag, _)| ufrag));
        self.removed.1.extend(self.paths.extract_if(|_, owner| *owner == peer).map(|(path, _)| path));
        migrated_peer.client.selected
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.peers.values().map(|migrated_peer| migrated_peer.until).min()
    }

    /// Ends relays whose time is over. Returns the paths to their clients.
    pub(super) fn handle_timeout(&mut self, now: Instant) -> Vec<Path> {
        let due = |migrated_peer: &MigratedPeer| migrated_peer.until <= now;
        let over: Vec<PeerId> = self.peers.iter().filter(|(_, one)| due(one)).map(|(peer, _)| *peer).collect();
        over.into_iter().filter_map(|peer| self.remove(peer)).collect()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "any instant is a start")]

    use super::*;

    fn path(port: u16) -> Path {
        Path::Udp { socket: 0, remote: ([192, 0, 2, 1], port).into() }
    }

    #[test]
    fn datagrams_of_a_migrated_peer_wait_for_its_importer_in_order() {
        let mut migrated_peers = MigratedPeers::default();
        let now = Instant::now();
        let peer = PeerId(1);
        migrated_peers.add(now, peer, vec![b"frag"[..].into()], vec![path(1)], Some(path(1)));
        assert_eq!(migrated_peers.find(Some(b"frag"), &path(2)), Some(peer));
        assert_eq!(migrated_peers.find(None, &path(2)), None);
        assert!(migrated_peers.receive(now, peer, path(1), b"a") && migrated_peers.poll().is_none());

        migrated_peers.relay_to(peer, RelayTarget::Worker(3));
        assert_eq!(migrated_peers.client_path(peer), Some(path(1)));
        assert!(migrated_peers.receive(now, peer, path(1), b"b"));

        for datagram in [b"a", b"b"] {
            let relayed = migrated_peers.poll().unwrap();
            assert!(matches!(relayed.to, RelayTarget::Worker(3)));
            assert_eq!((relayed.path, &relayed.datagram[..]), (path(1), &datagram[..]));
        }
    }

    #[test]
    fn lasting_relay_ends_only_when_its_importer_is_silent() {
        let mut migrated_peers = MigratedPeers::default();
        let mut now = Instant::now();
        let peer = PeerId(1);
        migrated_peers.add(now, peer, Vec::new(), vec![path(1)], Some(path(1)));
        migrated_peers.make_lasting(now, peer, Some(b"alert".to_vec()));
        migrated_peers.relay_to(peer, RelayTarget::Node(tokio::sync::mpsc::channel(1).0));

        for _ in 0..1_000 {
            now += Duration::from_secs(6);
            assert!(
                migrated_peers.receive(now, peer, path(1), b"check") && !migrated_peers.has_lost_importer(now, peer)
            );
            migrated_peers.importer_sent(now, peer);
        }

        now += IMPORTER_SILENCE;
        assert!(migrated_peers.receive(now, peer, path(1), b"media") && migrated_peers.has_lost_importer(now, peer));
        assert_eq!(migrated_peers.handle_timeout(now + IMPORTER_SILENCE), [path(1)]);
    }

    #[test]
    fn relay_outlasts_the_pauses_between_the_checks_of_an_idle_client() {
        let check_interval = Duration::from_millis(2_500);
        for (is_standby, limit) in [(false, RELAY_MAX), (true, SWITCH_MAX)] {
            let mut migrated_peers = MigratedPeers::default();
            let start = Instant::now();
            let peer = PeerId(1);
            migrated_peers.add(start, peer, Vec::new(), vec![path(1)], Some(path(1)));
            migrated_peers.relay_to(peer, RelayTarget::Worker(3));

            let mut now = start + check_interval;
            while migrated_peers.handle_timeout(now).is_empty() {
                if is_standby {
                    migrated_peers.answered_as_standby(now, peer, path(1));
                } else {
                    assert!(migrated_peers.receive(now, peer, path(1), b"check"));
                }
                now += check_interval;
            }

            assert_eq!(now - start, limit);
        }
    }

    #[test]
    fn paths_of_the_standby_are_bounded_and_end_with_the_relay() {
        let mut migrated_peers = MigratedPeers::default();
        let now = Instant::now();
        let peer = PeerId(1);
        migrated_peers.add(now, peer, Vec::new(), vec![path(1)], Some(path(1)));

        let added = (1..100).filter(|port| migrated_peers.answered_as_standby(now, peer, path(*port))).count();
        assert_eq!(added, STANDBY_PATHS_MAX);
        assert_eq!(migrated_peers.substitute_for(peer, path(1)), None);
        assert_eq!(migrated_peers.substitute_for(peer, path(2)), Some(path(1)));

        migrated_peers.remove(peer);
        assert_eq!(migrated_peers.find(None, &path(2)), None);
        assert_eq!(migrated_peers.take_removed().1.len(), STANDBY_PATHS_MAX + 1);
    }

    #[test]
    fn datagrams_of_a_migrated_peer_are_bounded_and_expire() {
        let mut migrated_peers = MigratedPeers::default();
        let now = Instant::now();
        let peer = PeerId(1);
        migrated_peers.add(now, peer, Vec::new(), vec![path(1)], None);

        let taken: usize =
            (0..HELD_MAX + 10).map(|_| usize::from(migrated_peers.receive(now, peer, path(1), b"a"))).sum();
        assert_eq!(taken, HELD_MAX);

        let end = migrated_peers.poll_timeout().unwrap();
        assert!(!migrated_peers.receive(end, peer, path(1), b"late"));
        assert_eq!(migrated_peers.handle_timeout(end), []);
        assert_eq!((migrated_peers.find(None, &path(1)), migrated_peers.poll_timeout()), (None, None));
    }
}
