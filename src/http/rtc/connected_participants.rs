//! Participants with a WebSocket at this node.

use parking_lot::Mutex;
use starling_node::ParticipantKey;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::mpsc;

/// Participants, and their number of WebSockets: two while a client resumes.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectedParticipants(Arc<Mutex<BTreeMap<ParticipantKey, usize>>>);

impl ConnectedParticipants {
    /// All participants.
    pub(crate) fn participants(&self) -> BTreeSet<ParticipantKey> {
        self.0.lock().keys().cloned().collect()
    }

    /// Number of participants.
    pub(crate) fn count(&self) -> usize {
        self.0.lock().len()
    }

    /// Number of all WebSockets.
    pub(crate) fn websockets(&self) -> usize {
        self.0.lock().values().sum()
    }

    /// Registers a WebSocket until the returned value is dropped. The stopping node waits until every `guard` is
    /// dropped.
    pub(crate) fn register(&self, participant: ParticipantKey, guard: mpsc::Sender<()>) -> Registration {
        *self.0.lock().entry(participant.clone()).or_default() += 1;
        Registration { connected: self.clone(), participant, _guard: guard }
    }
}

/// Registration of one WebSocket.
#[derive(Debug)]
pub(crate) struct Registration {
    connected: ConnectedParticipants,
    participant: ParticipantKey,
    _guard: mpsc::Sender<()>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut participants = self.connected.0.lock();
        if let Some(sockets) = participants.get_mut(&self.participant) {
            *sockets -= 1;
            if *sockets == 0 {
                participants.remove(&self.participant);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_protocol::{ParticipantIdentity, RoomName};

    #[test]
    fn participant_is_listed_until_the_last_websocket_closes() {
        let (guard, mut all_gone) = mpsc::channel(1);
        let connected = ConnectedParticipants::default();
        let ada = (RoomName::from("demo"), ParticipantIdentity::from("ada"));
        let first = connected.register(ada.clone(), guard.clone());
        let second = connected.register(ada.clone(), guard);
        drop(first);
        assert_eq!(connected.participants(), BTreeSet::from([ada]));
        assert_eq!(all_gone.try_recv(), Err(mpsc::error::TryRecvError::Empty));

        drop(second);
        assert!(connected.participants().is_empty());
        assert_eq!(all_gone.try_recv(), Err(mpsc::error::TryRecvError::Disconnected));
    }
}
