//! Sequence state of relayed sessions, used by both sides. Pure.

use starling_cluster::member::MemberId;
use std::collections::BTreeMap;

/// Result of checking the sequence numbers of incoming frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// The frames follow the previous ones.
    InOrder,
    /// Frames are missing or repeated. The session was removed and has to end.
    Gap {
        /// Expected sequence number.
        due: u64,
        /// Received sequence number.
        came: u64,
    },
    /// There is no such session with the sending node.
    Unknown,
}

/// Sessions of one side with the next expected frame of each. The signal node's keys are session numbers, the host's
/// keys are pairs of signal node and session number.
#[derive(Debug)]
pub(crate) struct SessionTable<K> {
    sessions: BTreeMap<K, RelayedSession>,
    max: usize,
}

#[derive(Debug)]
struct RelayedSession {
    peer: MemberId,
    next: u64,
}

/// The table is full, or has the session already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NotAdded;

impl<K: Ord + Clone> SessionTable<K> {
    /// Creates a table for at most `max` sessions.
    pub(crate) fn new(max: usize) -> Self {
        Self { sessions: BTreeMap::new(), max }
    }

    /// Adds a session with the node `peer`.
    pub(crate) fn open(&mut self, key: K, peer: MemberId) -> Result<(), NotAdded> {
        if self.sessions.len() >= self.max || self.sessions.contains_key(&key) {
            return Err(NotAdded);
        }
        self.sessions.insert(key, RelayedSession { peer, next: 0 });
        Ok(())
    }

    /// Checks the sequence number of `count` incoming frames and advances it.
    pub(crate) fn check_frames(&mut self, key: &K, from: &MemberId, first: u64, count: u64) -> Arrival {
        let Some(session) = self.sessions.get_mut(key).filter(|session| session.peer == *from) else {
            return Arrival::Unknown;
        };
        if session.next != first {
            let due = session.next;
            self.sessions.remove(key);
            return Arrival::Gap { due, came: first };
        }

        session.next = session.next.saturating_add(count);
        Arrival::InOrder
    }

    /// Removes a session that the other side has ended; returns whether there was one.
    pub(crate) fn ended(&mut self, key: &K, from: &MemberId) -> bool {
        let known = self.sessions.get(key).is_some_and(|session| session.peer == *from);
        if known {
            self.sessions.remove(key);
        }
        known
    }

    /// Removes a session that this side ends; returns the node to inform.
    pub(crate) fn close(&mut self, key: &K) -> Option<MemberId> {
        self.sessions.remove(key).map(|session| session.peer)
    }

    /// Removes and returns all sessions with a member whose link is lost.
    pub(crate) fn remove_member(&mut self, member: &MemberId) -> Vec<K> {
        let lost: Vec<K> =
            self.sessions.iter().filter(|(_, session)| session.peer == *member).map(|(key, _)| key.clone()).collect();
        for key in &lost {
            self.sessions.remove(key);
        }
        lost
    }

    /// Sessions with the given member.
    pub(crate) fn of_member<'a>(&'a self, member: &'a MemberId) -> impl Iterator<Item = &'a K> {
        self.sessions.iter().filter(move |(_, session)| session.peer == *member).map(|(key, _)| key)
    }

    /// The other node of a session.
    pub(crate) fn peer(&self, key: &K) -> Option<&MemberId> {
        self.sessions.get(key).map(|session| &session.peer)
    }

    /// Returns whether the session exists.
    pub(crate) fn contains(&self, key: &K) -> bool {
        self.sessions.contains_key(key)
    }

    /// Number of sessions.
    pub(crate) fn len(&self) -> usize {
        self.sessions.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: &str) -> MemberId {
        crate::tests::node_metadata(node).member
    }

    #[test]
    fn missing_or_repeated_frame_removes_the_session() {
        for wrong in [3, 1] {
            let mut sessions = SessionTable::new(4);
            sessions.open(7, member("ND_a")).unwrap();
            assert_eq!(sessions.check_frames(&7, &member("ND_a"), 0, 2), Arrival::InOrder);
            assert_eq!(sessions.check_frames(&7, &member("ND_a"), wrong, 1), Arrival::Gap { due: 2, came: wrong });
            assert_eq!(sessions.check_frames(&7, &member("ND_a"), 2, 1), Arrival::Unknown, "it is forgotten");
        }
    }

    #[test]
    fn frames_and_closes_from_another_node_are_ignored() {
        let mut sessions = SessionTable::new(4);
        sessions.open(7, member("ND_a")).unwrap();
        assert_eq!(sessions.check_frames(&7, &member("ND_b"), 0, 1), Arrival::Unknown);
        assert!(!sessions.ended(&7, &member("ND_b")));
        assert_eq!(sessions.check_frames(&7, &member("ND_a"), 0, 1), Arrival::InOrder);
        assert!(sessions.ended(&7, &member("ND_a")));
    }

    #[test]
    fn table_refuses_duplicate_and_excess_sessions() {
        let mut sessions = SessionTable::new(2);
        sessions.open(1, member("ND_a")).unwrap();
        assert_eq!(sessions.open(1, member("ND_a")), Err(NotAdded));
        sessions.open(2, member("ND_a")).unwrap();
        assert_eq!(sessions.open(3, member("ND_a")), Err(NotAdded));
        assert_eq!(sessions.close(&1), Some(member("ND_a")));
        assert_eq!(sessions.open(3, member("ND_a")), Ok(()));
    }

    #[test]
    fn lost_link_removes_only_its_sessions() {
        let mut sessions = SessionTable::new(9);
        sessions.open(1, member("ND_a")).unwrap();
        sessions.open(2, member("ND_b")).unwrap();
        sessions.open(3, member("ND_a")).unwrap();
        assert_eq!(sessions.remove_member(&member("ND_a")), [1, 3]);
        assert_eq!(sessions.len(), 1);
        assert_eq!(sessions.remove_member(&member("ND_a")), Vec::<u64>::new());
    }
}
