//! The UDP sockets through which one worker sends. A path names its socket by the index in this table.

use crate::id::Path;
use crate::worker::socket::BatchSocket;
use std::net::{IpAddr, SocketAddr};
use std::ops::{Index, IndexMut};

/// The sockets of one worker.
#[derive(Debug)]
pub(crate) struct SocketTable {
    /// The worker's own sockets, then handles of other workers' sockets, through which migrated peers are still
    /// reached, and handles of both kinds for the addresses of sockets that are bound to all addresses.
    sockets: Vec<BatchSocket>,
    /// Indices of the worker's own sockets.
    own: Vec<u8>,
    /// The last result of [`Self::socket_for`], because most datagrams of a node are sent to one address.
    last_asked: Option<(u8, IpAddr, u8)>,
    #[cfg(test)]
    is_imitated: bool,
    /// Whether the imitated socket has the address of all other workers' sockets.
    #[cfg(test)]
    pub(crate) imitates_shared_port: bool,
}

impl SocketTable {
    pub(super) fn new(sockets: Vec<BatchSocket>) -> Self {
        Self {
            // A worker has at most a few sockets.
            own: (0..sockets.len() as u8).collect(),
            sockets,
            last_asked: None,
            #[cfg(test)]
            is_imitated: false,
            #[cfg(test)]
            imitates_shared_port: false,
        }
    }

    /// Creates an empty table that answers as if it had one own socket.
    #[cfg(test)]
    pub(super) fn imitated() -> Self {
        Self { is_imitated: true, ..Self::new(Vec::new()) }
    }

    /// Returns the worker's own sockets with their indices.
    pub(crate) fn own(&self) -> impl Iterator<Item = (u8, &BatchSocket)> {
        self.own.iter().map(|index| (*index, &self.sockets[usize::from(*index)]))
    }

    /// Number of datagrams that did not fit into the receive buffers of the own sockets.
    pub(crate) fn receive_drops(&self) -> u64 {
        self.own().map(|(_, socket)| u64::from(socket.receive_drops())).sum()
    }

    /// Adds an own socket or a handle of another worker's. It takes the place of the socket at `replaces`, whose address is
    /// gone.
    pub(crate) fn add(&mut self, socket: BatchSocket, replaces: Option<SocketAddr>) {
        self.last_asked = None;
        let is_gone = |known: &BatchSocket| known.is_shared() == socket.is_shared() && Some(known.local()) == replaces;
        if let Some(place) = self.sockets.iter().position(is_gone) {
            self.sockets[place] = socket;
            return;
        }

        // A path stores the index in one byte. Peers that migrate from a further socket receive nothing until they use this
        // worker's address.
        let Ok(index) = u8::try_from(self.sockets.len()) else { return };
        if !socket.is_shared() {
            self.own.push(index);
        }
        self.sockets.push(socket);
    }

    /// Returns the local address of an own or shared socket.
    pub(crate) fn local_of(&self, socket: u8) -> Option<SocketAddr> {
        #[cfg(test)]
        if self.is_imitated {
            return Some(([192, 0, 2, 250], 1).into());
        }
        self.sockets.get(usize::from(socket)).map(BatchSocket::local)
    }

    /// Whether a path uses another worker's socket.
    pub(crate) fn is_shared(&self, path: Path) -> bool {
        #[cfg(test)]
        if self.is_imitated {
            return false;
        }
        let Path::Udp { socket, .. } = path else { return false };
        self.sockets.get(usize::from(socket)).is_none_or(BatchSocket::is_shared)
    }

    /// Returns the own or shared socket that sends from this local address.
    pub(crate) fn socket_at(&mut self, local: SocketAddr) -> Option<u8> {
        #[cfg(test)]
        if self.imitates_shared_port {
            return Some(0);
        }
        if let Some(socket) = self.sockets.iter().position(|socket| socket.local() == local) {
            return Some(socket as u8);
        }

        let is_bound_to_all = |socket: &&BatchSocket| {
            let bound = socket.local();
            bound.ip().is_unspecified() && bound.is_ipv4() == local.is_ipv4() && bound.port() == local.port()
        };
        let socket = self.sockets.iter().find(is_bound_to_all)?.with_source(local.ip());

        // A path stores the index in one byte.
        let index = u8::try_from(self.sockets.len()).ok()?;
        self.sockets.push(socket);
        Some(index)
    }

    /// Returns the socket whose answers leave from the address to which a client has sent a datagram. `asked` is that address
    /// if `socket` is bound to all addresses.
    pub(crate) fn socket_for(&mut self, socket: u8, asked: Option<IpAddr>) -> u8 {
        let Some(asked) = asked else { return socket };
        if let Some((of, address, found)) = self.last_asked
            && (of, address) == (socket, asked)
        {
            return found;
        }

        let port = self.sockets[usize::from(socket)].local().port();
        // Without a further entry the kernel chooses the source address by the route.
        let found = self.socket_at(SocketAddr::new(asked, port)).unwrap_or(socket);
        self.last_asked = Some((socket, asked, found));
        found
    }

    /// Returns the own sockets from which a remote address may be reachable: those bound to the same IP address as
    /// `beside`, or else all of the remote's address family.
    pub(crate) fn towards(&self, remote: SocketAddr, beside: Option<SocketAddr>) -> Vec<u8> {
        #[cfg(test)]
        if self.is_imitated {
            return vec![0];
        }

        let those = |fits: &dyn Fn(SocketAddr) -> bool| -> Vec<u8> {
            self.own().filter(|(_, socket)| fits(socket.local())).map(|(index, _)| index).collect()
        };
        let same_family = |local: SocketAddr| local.is_ipv4() == remote.is_ipv4();
        let same = those(&|local| same_family(local) && beside.is_some_and(|beside| beside.ip() == local.ip()));
        if same.is_empty() { those(&same_family) } else { same }
    }
}

impl Index<u8> for SocketTable {
    type Output = BatchSocket;

    fn index(&self, socket: u8) -> &BatchSocket {
        &self.sockets[usize::from(socket)]
    }
}

impl IndexMut<u8> for SocketTable {
    fn index_mut(&mut self, socket: u8) -> &mut BatchSocket {
        &mut self.sockets[usize::from(socket)]
    }
}
