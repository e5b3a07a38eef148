//! The queues through which one worker writes to TCP connections, and to the relays of migrated peers.

use crate::id::ConnectionId;
use crate::worker::arena::Destination;
use bytes::Bytes;
use std::collections::HashMap;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// A TCP connection is behind if this many datagrams have been waiting for this long. Its client would show old pictures.
const BEHIND_DATAGRAMS: usize = 16;
const BEHIND_TIME: Duration = Duration::from_millis(250);

/// The queue of a TCP connection.
#[derive(Debug)]
struct Connection {
    writer: mpsc::Sender<Bytes>,
    waiting_since: Option<Instant>,
}

/// The connections of one worker.
#[derive(Debug, Default)]
pub(crate) struct ConnectionTable {
    connections: HashMap<ConnectionId, Connection>,
}

impl ConnectionTable {
    pub(crate) fn open(&mut self, connection: ConnectionId, writer: mpsc::Sender<Bytes>) {
        self.connections.insert(connection, Connection { writer, waiting_since: None });
    }

    pub(crate) fn close(&mut self, connection: ConnectionId) {
        self.connections.remove(&connection);
    }

    /// Whether a destination is a TCP connection that does not keep up. Video for it should be dropped before it is
    /// encrypted. Relays of migrated peers are no such connections.
    #[inline]
    pub(crate) fn is_behind(&mut self, destination: &Destination, now: Instant) -> bool {
        let Destination::Tcp(id) = destination else { return false };
        let Some(connection) = self.connections.get_mut(id) else { return false };
        if id.is_relayed() {
            return false;
        }

        let waiting = connection.writer.max_capacity() - connection.writer.capacity();
        if waiting < BEHIND_DATAGRAMS {
            connection.waiting_since = None;
            return false;
        }
        now.saturating_duration_since(*connection.waiting_since.get_or_insert(now)) > BEHIND_TIME
    }

    /// Queues a datagram. Returns false if the connection is closed or its queue is full.
    pub(super) fn write(&self, connection: ConnectionId, datagram: &[u8]) -> bool {
        let connection = self.connections.get(&connection);
        connection.is_some_and(|connection| connection.writer.try_send(Bytes::copy_from_slice(datagram)).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tcp_connection_is_behind_while_datagrams_wait_in_its_queue() {
        let start = crate::downtrack::testing::start();
        let (writer, mut queue) = mpsc::channel(64);
        let mut table = ConnectionTable::default();
        table.open(ConnectionId(1), writer);

        let destination = Destination::Tcp(ConnectionId(1));
        for _ in 0..BEHIND_DATAGRAMS {
            assert!(table.write(ConnectionId(1), &[0x80; 20]));
        }
        assert!(!table.is_behind(&destination, start), "a burst");
        assert!(table.is_behind(&destination, start + BEHIND_TIME * 2));

        queue.try_recv().unwrap();
        assert!(!table.is_behind(&destination, start + BEHIND_TIME * 3));
    }
}
