//! Identifiers of the media plane. They are valid within one process; an importing node assigns new ones.

/// One WebRTC connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct PeerId(pub u64);

/// One room: the group of peers between which media is forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct RoomKey(pub u64);

/// One published track, with all its simulcast layers and codecs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct TrackKey(pub u64);

/// One accepted ICE-TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct ConnectionId(pub u64);

/// Marks the virtual connection of a relayed peer. Accepted connections count up from 1.
const RELAYED_BIT: u64 = 1 << 63;

impl ConnectionId {
    /// Virtual connection of a peer whose datagrams the previous host relays.
    #[must_use]
    pub const fn relayed(peer: PeerId) -> Self {
        Self(RELAYED_BIT | peer.0)
    }

    /// Whether the previous host relays the datagrams of this connection.
    #[must_use]
    pub const fn is_relayed(self) -> bool {
        self.0 & RELAYED_BIT != 0
    }
}

/// Route of a peer's datagrams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Path {
    /// UDP, through one of the worker's sockets.
    Udp {
        /// Index of the worker's socket.
        socket: u8,
        /// The remote address.
        remote: std::net::SocketAddr,
    },
    /// An ICE-TCP connection (RFC 6544), framed by RFC 4571.
    Tcp {
        /// The connection.
        connection: ConnectionId,
        /// The remote address.
        remote: std::net::SocketAddr,
    },
}

impl Path {
    /// Remote address.
    #[must_use]
    pub fn remote(&self) -> std::net::SocketAddr {
        match self {
            Self::Udp { remote, .. } | Self::Tcp { remote, .. } => *remote,
        }
    }

    /// Whether the previous host relays the datagrams of this path.
    #[must_use]
    pub const fn is_relayed(self) -> bool {
        matches!(self, Self::Tcp { connection, .. } if connection.is_relayed())
    }
}
