//! Datagrams of clients that still use the address of their peer's former node, and the answers to them.

use super::state::WorkerCore;
use crate::id::{ConnectionId, Path, PeerId};
use crate::worker::arena::SendArena;
use crate::worker::socket::DATAGRAM_BYTES_MAX;
use bytes::Bytes;
use std::net::SocketAddr;
use std::time::Instant;

impl WorkerCore {
    pub(super) fn fix_address(&mut self, peer: PeerId) {
        if let Some(&index) = self.by_id.get(&peer) {
            self.peers[index].has_fixed_address = true;
        }
    }

    /// Closes the connection of a client with a fixed address, whose peer is at another node.
    pub(super) fn close_relayed(&self, peer: PeerId, arena: &mut SendArena) {
        if let Some((path, alert)) = self.migrated_peers.client_path(peer).zip(self.migrated_peers.close_alert(peer)) {
            arena.send(path, alert);
        }
    }

    /// Sends datagrams of a migrated peer's importer to the client.
    pub(super) fn send_relayed(&mut self, now: Instant, peer: PeerId, datagrams: &[Bytes], arena: &mut SendArena) {
        self.migrated_peers.importer_sent(now, peer);
        for datagram in datagrams.iter().take_while(|datagram| datagram.len() <= DATAGRAM_BYTES_MAX) {
            let delivery = self.migrated_peers.deliver(now, peer, datagram);
            for path in delivery.to {
                arena.send(path, datagram);
            }
            if let Some(path) = delivery.confirmed {
                self.route_relayed_path(now, path, arena);
            }
            if let Some(path) = delivery.forgotten {
                self.drop_path_route(path);
            }
        }
    }

    /// Processes datagrams that the client of an imported peer sent to the former node.
    pub(super) fn receive_relayed(
        &mut self,
        now: Instant,
        connection: ConnectionId,
        remote: SocketAddr,
        datagrams: &[Bytes],
        arena: &mut SendArena,
    ) {
        for datagram in datagrams {
            let path = Path::Tcp { connection, remote };
            self.handle_datagram(now, path, &mut datagram.to_vec(), arena);
        }
    }

    /// Ends a relay through the former node.
    pub(super) fn end_relay(&mut self, now: Instant, connection: ConnectionId, arena: &mut SendArena) {
        arena.connections.close(connection);
        self.close_connection(now, connection, arena);
    }
}
