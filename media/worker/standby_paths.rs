//! Paths that clients keep open to this node while it is the standby of their rooms. The node records their ICE checks, answers
//! those of controlled clients, and tries these paths first when it continues their connections.

use crate::codec::IceCredentials;
use crate::transport::{StandbyCheck, read_standby_check};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

/// Time after its last check for which a path counts as open. libwebrtc checks every 2.5 s, or about every 3 s if it gets no answers.
const PATH_LIFETIME: Duration = Duration::from_secs(10);
/// Paths of one connection. A client has one for each of its interfaces and each of this node's addresses.
const PATHS_MAX: usize = 8;
/// Time for which a client that sends media or messages here gets no answers. It would wait here instead of looking for its host.
const MISDIRECTED_PAUSE: Duration = Duration::from_secs(5);

/// A path on which a client has checked this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StandbyPath {
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    pub(crate) remote_ufrag: String,
    /// The latest check of a controlling client. Its response makes the client switch, so that waits for a takeover.
    pub(crate) unanswered_check: Option<Vec<u8>>,
    checked_at: Instant,
}

impl StandbyPath {
    fn is_open(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.checked_at) < PATH_LIFETIME
    }
}

#[derive(Debug, Default)]
struct Connection {
    /// Alive as long as the connection's checkpoint is stored. The paths outlive it, because an import takes the checkpoint first.
    credentials: Weak<IceCredentials>,
    paths: Vec<StandbyPath>,
}

#[derive(Debug, Default)]
struct Table {
    /// By the server's user name fragment.
    connections: HashMap<Box<[u8]>, Connection>,
    /// The clients' addresses in all paths, each with the time of its last media.
    clients: HashMap<SocketAddr, Option<Instant>>,
    pruned_at: Option<Instant>,
}

/// The open paths of all workers. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct StandbyPaths(Arc<Mutex<Table>>);

impl StandbyPaths {
    /// Answers checks with these credentials for as long as the returned value lives.
    #[must_use]
    pub fn answer_for(&self, credentials: IceCredentials, now: Instant) -> Arc<IceCredentials> {
        let mut table = self.table();
        table.prune(now);
        let connection = table.connections.entry(credentials.ufrag.as_bytes().into()).or_default();
        let kept = connection.credentials.upgrade().filter(|kept| **kept == credentials);
        let kept = kept.unwrap_or_else(|| Arc::new(credentials));
        connection.credentials = Arc::downgrade(&kept);
        kept
    }

    /// Records a check with the server's `ufrag`, if this node is the connection's standby.
    pub(crate) fn receive<'a>(
        &self,
        now: Instant,
        ufrag: &[u8],
        local: SocketAddr,
        remote: SocketAddr,
        datagram: &'a [u8],
    ) -> Option<StandbyCheck<'a>> {
        let mut table = self.table();
        let Table { connections, clients, .. } = &mut *table;
        let connection = connections.get_mut(ufrag)?;
        let mut check = read_standby_check(datagram, remote, &connection.credentials.upgrade()?.pwd)?;

        let paths = &mut connection.paths;
        let unanswered_check = check.response.is_none().then(|| datagram.to_vec());
        let path = StandbyPath {
            local,
            remote,
            remote_ufrag: check.remote_ufrag.to_owned(),
            unanswered_check,
            checked_at: now,
        };
        if let Some(known) = paths.iter_mut().find(|known| known.local == local && known.remote == remote) {
            *known = path;
        } else {
            if paths.len() >= PATHS_MAX {
                paths.sort_by_key(|path| path.checked_at);
                clients.remove(&paths.remove(0).remote);
            }
            paths.push(path);
        }

        let media_at = *clients.entry(remote).or_default();
        if media_at.is_some_and(|at| now.saturating_duration_since(at) < MISDIRECTED_PAUSE) {
            check.response = None;
        }

        Some(check)
    }

    /// Records a datagram on a path that the client's host does not know.
    pub(crate) fn media_received(&self, now: Instant, remote: SocketAddr) {
        if let Some(media_at) = self.table().clients.get_mut(&remote) {
            *media_at = Some(now);
        }
    }

    /// Removes a connection that continues on this node, and returns its open paths. Those from the address `used` come first:
    /// a client with several interfaces should stay on the one that it has chosen.
    pub(crate) fn take(&self, now: Instant, ufrag: &[u8], used: Option<SocketAddr>) -> Vec<StandbyPath> {
        let mut paths = self.table().connections.remove(ufrag).map(|connection| connection.paths).unwrap_or_default();
        paths.retain(|path| path.is_open(now));
        paths.sort_by_key(|path| (Some(path.remote) != used, Some(path.remote.ip()) != used.map(|used| used.ip())));
        paths
    }

    /// The table is consistent after every statement that could panic.
    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    /// Removes closed paths, and connections without a checkpoint.
    fn prune(&mut self, now: Instant) {
        if self.pruned_at.is_some_and(|at| now.saturating_duration_since(at) < PATH_LIFETIME) {
            return;
        }

        self.pruned_at = Some(now);
        self.connections.retain(|_, connection| {
            connection.paths.retain(|path| path.is_open(now));
            connection.credentials.strong_count() > 0 || !connection.paths.is_empty()
        });
        let remotes = self.connections.values().flat_map(|connection| &connection.paths).map(|path| path.remote);
        self.clients = remotes.map(|remote| (remote, self.clients.get(&remote).copied().flatten())).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::downtrack::testing::start;
    use crate::transport::{controlled_check, controlling_check};

    fn address(port: u16) -> SocketAddr {
        SocketAddr::from(([192, 0, 2, 1], port))
    }

    fn credentials(ufrag: &str) -> IceCredentials {
        IceCredentials { ufrag: ufrag.into(), pwd: "secret".into() }
    }

    fn is_answered(paths: &StandbyPaths, port: u16, now: Instant) -> bool {
        let check = controlled_check("server:client", "secret");
        paths.receive(now, b"server", address(1), address(port), &check).is_some_and(|check| check.response.is_some())
    }

    #[test]
    fn path_of_a_controlling_client_is_recorded_without_an_answer() {
        let paths = StandbyPaths::default();
        let now = start();
        let _stored = paths.answer_for(credentials("server"), now);
        let check = controlling_check("server:client", "secret");
        assert_eq!(paths.receive(now, b"server", address(1), address(10), &check).unwrap().response, None);

        let taken = paths.take(now, b"server", None).remove(0);
        assert_eq!(taken.remote, address(10));
        assert_eq!(taken.unanswered_check, Some(check));
    }

    #[test]
    fn checks_are_answered_while_a_checkpoint_is_stored_and_their_paths_outlive_it() {
        let paths = StandbyPaths::default();
        let now = start();
        assert!(!is_answered(&paths, 10, now));

        let first = paths.answer_for(credentials("server"), now);
        let second = paths.answer_for(credentials("server"), now);
        drop(first);
        assert!(is_answered(&paths, 10, now));
        assert!(is_answered(&paths, 11, now));

        drop(second);
        assert!(!is_answered(&paths, 12, now));
        let taken = paths.take(now, b"server", Some(address(11)));
        assert_eq!(taken.iter().map(|path| path.remote.port()).collect::<Vec<_>>(), [11, 10]);
    }

    #[test]
    fn client_that_sends_media_gets_no_answers_for_a_while() {
        let paths = StandbyPaths::default();
        let now = start();
        let _stored = paths.answer_for(credentials("server"), now);
        assert!(is_answered(&paths, 10, now));
        paths.media_received(now, address(10));
        assert!(!is_answered(&paths, 10, now));
        assert!(is_answered(&paths, 10, now + MISDIRECTED_PAUSE));
    }

    #[test]
    fn table_is_bounded_and_forgets_ended_connections() {
        let paths = StandbyPaths::default();
        let now = start();
        let stored = paths.answer_for(credentials("server"), now);
        assert!((10..100).all(|port| is_answered(&paths, port, now)));
        paths.media_received(now, address(200));
        assert_eq!(paths.table().clients.len(), PATHS_MAX);

        drop(stored);
        let _other = paths.answer_for(credentials("other"), now + PATH_LIFETIME);
        assert_eq!(paths.table().connections.len(), 1);
        assert!(paths.table().clients.is_empty());
    }
}
