//! Events that a media worker reports to the control plane.

use super::{Credit, Quality, SpeakerLevel, VideoLimit};
use crate::codec::{Channel, Codec};
use crate::id::{PeerId, RoomKey, TrackKey};
use bytes::Bytes;

/// Reason for the end of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum PeerEnd {
    /// The remote side closed DTLS.
    Closed,
    /// The DTLS handshake failed.
    HandshakeFailed,
    /// No authenticated ICE message arrived within the consent time (RFC 7675), the connection was not established in
    /// time, or an ICE-TCP client could not follow its peer to another worker.
    ConsentExpired,
    /// The peer cannot continue: a protocol library or the worker panicked, the worker has too many peers, the peer
    /// was exported while it was still connecting, or its client does not read its reliable messages.
    Fault,
}

/// An event that a media worker reports to the control plane.
#[derive(Debug)]
pub enum MediaEvent {
    /// ICE has a path and the DTLS handshake is complete.
    PeerConnected {
        /// The peer.
        peer: PeerId,
    },
    /// A connected client uses a new path in both directions.
    PathChanged {
        /// The peer.
        peer: PeerId,
        /// The client's new address.
        remote: std::net::SocketAddr,
    },
    /// The peer has ended and the worker has dropped its state.
    PeerEnded {
        /// The peer.
        peer: PeerId,
        /// The reason.
        end: PeerEnd,
    },
    /// A data channel is open.
    ChannelOpen {
        /// The peer.
        peer: PeerId,
        /// The channel.
        channel: Channel,
    },
    /// A data channel message arrived.
    Data {
        /// The peer.
        peer: PeerId,
        /// Its channel.
        channel: Channel,
        /// The message.
        payload: Bytes,
        /// Its part of the sender's window, if the channel is reliable.
        credit: Option<Credit>,
    },
    /// The first packet of a layer of a published track arrived.
    LayerStarted {
        /// The publisher's peer.
        peer: PeerId,
        /// The track.
        track: TrackKey,
        /// Codec of the layer.
        codec: Codec,
        /// Simulcast layer, 0 lowest.
        layer: u8,
        /// SSRC of the layer.
        ssrc: u32,
    },
    /// Active speakers of a room: one event per update interval while there are any, then one with an empty list.
    Speakers {
        /// The room.
        room: RoomKey,
        /// Active speakers, loudest first.
        levels: Vec<SpeakerLevel>,
    },
    /// A peer's connection quality changed.
    Quality {
        /// The peer.
        peer: PeerId,
        /// The new quality.
        quality: Quality,
        /// Mean opinion score, 1.0 to 4.5, as in LiveKit's `ConnectionQualityInfo`.
        score: f32,
    },
    /// The response to [`MediaCommand::Barrier`](super::MediaCommand::Barrier).
    Barrier {
        /// The room.
        room: RoomKey,
    },
    /// The peer has used half of the indices that were reserved with its latest checkpoint, so a new checkpoint is
    /// needed.
    CheckpointDue {
        /// The peer.
        peer: PeerId,
    },
    /// The client has fallen behind with its reliable messages, or has caught up.
    ReaderLag {
        /// The peer.
        peer: PeerId,
        /// Whether it is behind.
        is_behind: bool,
    },
    /// The limit that load shedding puts on a subscription has changed. A worker also reports its first one, which replaces that
    /// of the subscription's previous worker.
    VideoLimited {
        /// The subscriber's peer.
        peer: PeerId,
        /// The track.
        track: TrackKey,
        /// The new limit.
        limit: VideoLimit,
    },
    /// Congestion or load shedding paused or resumed a subscription.
    StreamPaused {
        /// The subscriber's peer.
        peer: PeerId,
        /// The track.
        track: TrackKey,
        /// Whether it is paused.
        paused: bool,
    },
}
