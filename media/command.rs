//! Messages between the control plane and the media workers: `MediaCommand` to a worker, `MediaEvent` from it.

mod event;
mod shedding;
mod snapshot;

pub use event::{MediaEvent, PeerEnd};
pub use shedding::{Pressure, Shedding, VideoLimit};
pub use snapshot::{
    FeedbackCounts, KindCounts, LayerSnapshot, LinkSample, PeerActivity, PeerSnapshot, SubscriptionSnapshot,
    WorkerLoad, WorkerSnapshot,
};
pub use starling_media_types::credit::Credit;
pub(crate) use starling_media_types::credit::SenderWindow;
pub use starling_media_types::measurement::{Quality, SpeakerLevel};

use crate::backhaul::BackhaulCommand;
use crate::codec::{Channel, Channels, ExtensionIds, IceCredentials, ReceiveSection, RemoteTransport, SendSection};
use crate::id::{ConnectionId, PeerId, RoomKey, TrackKey};
use crate::transport::Certificate;
use crate::worker::CaptureWriter;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// A command of the control plane to the worker that serves a peer.
#[derive(Debug)]
pub enum MediaCommand {
    /// Opens a peer. The peer answers ICE checks for `local` at once; DTLS starts with [`MediaCommand::SetRemote`].
    OpenPeer {
        /// The new peer's id.
        peer: PeerId,
        /// The room whose tracks the peer may send and receive.
        room: RoomKey,
        /// Local ICE credentials from [`MediaPlane::new_credentials`](crate::worker::MediaPlane::new_credentials): the
        /// first character of the ufrag routes to the worker.
        local: IceCredentials,
        /// The session's DTLS certificate, whose fingerprint the session description announces.
        certificate: Arc<Certificate>,
        /// Which side opens the data channels, or the channels that the client has open already.
        channels: Channels,
        /// Local preference of the server's candidates. A client that comes from a dead server compares our nominations
        /// with those of that server, so each later generation has a higher preference.
        generation: u16,
        /// Whether congestion may pause the peer's subscriptions; `None` = the node's configuration decides.
        allow_pause: Option<bool>,
    },
    /// Sets or replaces the transport parameters of the remote description.
    SetRemote {
        /// The peer.
        peer: PeerId,
        /// ICE credentials, DTLS fingerprint and role.
        remote: RemoteTransport,
    },
    /// Restarts ICE with new local credentials. The old credentials stay valid until the first nomination.
    RestartIce {
        /// The peer.
        peer: PeerId,
        /// New local credentials.
        local: IceCredentials,
        /// Local preference of the new candidates.
        generation: u16,
    },
    /// Replaces the list of sections that the peer sends. A track without a section has ended.
    SetReceivers {
        /// The peer.
        peer: PeerId,
        /// Extension ids of the BUNDLE group.
        extensions: ExtensionIds,
        /// Every section that the peer sends.
        sections: Vec<ReceiveSection>,
    },
    /// Replaces the list of sections that the server sends to the peer. Sections that stay keep their RTP numbering.
    SetSenders {
        /// The peer.
        peer: PeerId,
        /// Extension ids of the BUNDLE group.
        extensions: ExtensionIds,
        /// Every section that the server sends.
        sections: Vec<SendSection>,
    },
    /// Sets the layers and priority that a subscriber requests of one track.
    SetPreference {
        /// The subscriber's peer.
        peer: PeerId,
        /// The subscribed track.
        track: TrackKey,
        /// The requested layers and priority.
        preference: Preference,
    },
    /// Mutes or unmutes a published track: muted tracks are not forwarded.
    SetMuted {
        /// The publisher's peer.
        peer: PeerId,
        /// The track.
        track: TrackKey,
        /// Whether it is muted.
        muted: bool,
    },
    /// Sends one message on the same data channel to many peers.
    SendData {
        /// Receivers.
        peers: Vec<PeerId>,
        /// Channel.
        channel: Channel,
        /// Message. With [`Credit::attach`], a slow receiver slows the message's sender.
        payload: Bytes,
    },
    /// Sets the data channels that the client opened before this peer existed, as [`Channels::Existing`] does, when the
    /// client sends that list after [`MediaCommand::OpenPeer`]. An SCTP association that is up stays up and gains the
    /// missing channels.
    SetChannels {
        /// The peer.
        peer: PeerId,
        /// SCTP stream and channel of each.
        channels: Vec<(u16, Channel)>,
    },
    /// Turns a peer without a client into a recorder's peer: its packets go to `capture`, unencrypted.
    Record {
        /// The peer, opened and without a remote description.
        peer: PeerId,
        /// Receives the packets.
        capture: CaptureWriter,
    },
    /// Requests a key frame from the publisher, as the subscriber's PLI does.
    RequestKeyFrame {
        /// The subscriber's peer.
        peer: PeerId,
        /// SSRC of the subscription.
        ssrc: u32,
    },
    /// Closes a peer with a DTLS alert, and drops its state.
    ClosePeer {
        /// The peer.
        peer: PeerId,
    },
    /// Drops the peer of a client that will resume. After an alert, libwebrtc would close its data channels for good.
    DropPeer {
        /// The peer.
        peer: PeerId,
    },
    /// Stops sending to a peer, replies with its whole transport state and drops the peer. Datagrams that still arrive
    /// for the peer are kept until [`MediaCommand::RelayPeer`] names their destination.
    ExportPeer {
        /// The peer.
        peer: PeerId,
        /// Receives the state, encoded by rmp-serde with a version. `None` for an unknown peer, and for a peer that is
        /// still connecting, which ends.
        reply: oneshot::Sender<Option<Vec<u8>>>,
    },
    /// Continues a transport that another worker exported.
    ImportPeer {
        /// The peer's id at this worker.
        peer: PeerId,
        /// Its room.
        room: RoomKey,
        /// State from [`MediaCommand::ExportPeer`].
        state: Vec<u8>,
        /// Values for the import from another node; `None` if the state comes from another worker of this process.
        context: Option<Box<ImportContext>>,
        /// Receives the result of the import, with the reason for a refusal.
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// Makes the server the controlling ICE agent of a peer whose client has settled on a UDP path, so that the client can
    /// check the standby's candidates without switching to them.
    TakeIceControl {
        /// The peer.
        peer: PeerId,
    },
    /// The client is sent candidates that replace its pairs, and may be unable to send for a moment. The restart of its data
    /// channels waits, because the client would give up the messages of that time.
    ExpectOutage {
        /// The peer.
        peer: PeerId,
    },
    /// Replies with a checkpoint of a peer: a state with which another node continues if this node dies. The peer stays
    /// here and never encrypts with an index at which a checkpoint starts.
    CheckpointPeer {
        /// The peer.
        peer: PeerId,
        /// Receives the state in the format of [`MediaCommand::ExportPeer`], or `None` for a peer that is unknown or
        /// still connecting.
        reply: oneshot::Sender<Option<Vec<u8>>>,
    },
    /// The standby has stored the peer's latest checkpoint and dropped all earlier ones, so the peer may use the
    /// indices up to it.
    ExtendReservation {
        /// The peer.
        peer: PeerId,
    },
    /// No node has a checkpoint of the peer any more, so the peer may use every index.
    ClearReservation {
        /// The peer.
        peer: PeerId,
    },
    /// Marks a peer whose client cannot switch to another address. After an export, its relay lasts as long as the importer uses it.
    FixAddress {
        /// The peer.
        peer: PeerId,
    },
    /// Closes the connection of such a peer after its export.
    CloseRelayed {
        /// The exported peer.
        peer: PeerId,
    },
    /// Relays late datagrams of an exported peer to the importer, until none has arrived for two seconds.
    RelayPeer {
        /// The peer.
        peer: PeerId,
        /// The importer.
        to: RelayTarget,
    },
    /// Sends datagrams of a peer's importer to the client, while the relay lasts.
    SendRelayed {
        /// The exported peer.
        peer: PeerId,
        /// Datagrams, encrypted by the importer.
        datagrams: Vec<Bytes>,
    },
    /// Receives datagrams that the client of an imported peer sent to its former node.
    ReceiveRelayed {
        /// The relay of [`ImportContext`].
        connection: ConnectionId,
        /// The client's address as the former node sees it.
        remote: SocketAddr,
        /// The datagrams, unchanged.
        datagrams: Vec<Bytes>,
    },
    /// Ends a datagram relay: the client sends to this node's own address, or never will.
    EndRelay {
        /// The relay of [`ImportContext`].
        connection: ConnectionId,
    },
    /// Requests a [`MediaEvent::Barrier`], which follows every event that the worker produced before.
    Barrier {
        /// The room that waits for the event.
        room: RoomKey,
    },
    /// Sets a room's home worker, which selects the room's active speakers. Without it, each worker reports the
    /// speakers of its own peers.
    SetHomeWorker {
        /// The room.
        room: RoomKey,
        /// Index of the home worker.
        worker: usize,
    },
    /// Opens, routes or inspects backhauls to other nodes.
    Backhaul(BackhaulCommand),
    /// Executes several commands without processing a datagram in between.
    Batch(Vec<MediaCommand>),
    /// Counts the peers whose datagrams arrive.
    CountPeers {
        /// Receives the numbers.
        reply: oneshot::Sender<PeerActivity>,
    },
    /// Replies at once, which shows that the worker runs.
    Ping {
        /// Receives the reply.
        reply: oneshot::Sender<()>,
    },
    /// Replies with the worker's load; cheap enough for every second, unlike [`Self::Inspect`].
    Measure {
        /// Receives the load.
        reply: oneshot::Sender<WorkerLoad>,
    },
    /// Replies with the signs of overload since the previous such command.
    MeasurePressure {
        /// Receives the measurement.
        reply: oneshot::Sender<Pressure>,
    },
    /// Sets how far video is reduced. It applies from each subscriber's next allocation on, and not to recorders or backhauls.
    Shed(Shedding),
    /// Signalling waits for the CPU so long that clients will resume. For this time, a worker whose media are late anyway rests
    /// between its turns.
    YieldToSignalling(Duration),
    /// Replies with the last sample of each connected peer.
    LinkSamples {
        /// Receives them.
        reply: oneshot::Sender<Vec<(PeerId, LinkSample)>>,
    },
    /// Replies with the worker's counters and the state of every peer.
    Inspect {
        /// Receives the snapshot.
        reply: oneshot::Sender<WorkerSnapshot>,
    },
    /// Drops a share of the datagrams (for tests and chaos runs).
    Impair {
        /// The share to drop, by kind of datagram.
        impairment: Impairment,
    },
}

/// The destination for late datagrams of an exported peer: its importer.
#[derive(Clone, Debug)]
pub enum RelayTarget {
    /// Another worker of this process, by index.
    Worker(usize),
    /// Another node. The queue is bounded; datagrams beyond its capacity are dropped.
    Node(mpsc::Sender<LateDatagram>),
}

/// A datagram that arrived for a peer after its migration to another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LateDatagram {
    /// The peer's id at its former node.
    pub peer: PeerId,
    /// The client's address.
    pub remote: SocketAddr,
    /// The datagram, unchanged.
    pub datagram: Bytes,
}

/// Values that an import needs besides the state when the state comes from another node.
#[derive(Debug)]
pub struct ImportContext {
    /// Maps the other node's track keys to those of this node. A state with a track that is not in the map is refused.
    pub tracks: BTreeMap<TrackKey, TrackKey>,
    /// The relay through the former node, used until the client sends to this node's address. The worker treats it like
    /// a TCP connection of this one peer.
    pub relay: Option<DatagramRelay>,
    /// Local preference of the candidates that the client receives from this node.
    pub generation: u16,
    /// Age of the state; zero unless the state is a checkpoint.
    pub age: Duration,
}

/// A relay of datagrams to a client through its former node.
#[derive(Debug)]
pub struct DatagramRelay {
    /// Id of the relay, unique within the process.
    pub connection: ConnectionId,
    /// Queue of datagrams for the client; datagrams beyond its capacity are dropped.
    pub out: mpsc::Sender<Bytes>,
}

/// Layers and priority that a subscriber requests of one video track.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Preference {
    /// Whether the track is requested at all.
    pub enabled: bool,
    /// Highest spatial layer requested: 0 low, 1 medium, 2 high.
    pub spatial_max: u8,
    /// Highest temporal layer requested, 3 = all.
    pub temporal_max: u8,
    /// LiveKit's `priority` for bandwidth: 1 is the highest, 0 means none.
    pub priority: u32,
    /// Whether the track is a screen share, which gets bandwidth before all cameras.
    #[serde(default)]
    pub is_screen: bool,
    /// Whether this is only the default of a client with adaptive stream, which is about to send its settings.
    #[serde(skip)]
    pub is_provisional: bool,
}

impl Default for Preference {
    fn default() -> Self {
        Self { enabled: true, spatial_max: 2, temporal_max: 3, priority: 0, is_screen: false, is_provisional: false }
    }
}

/// Shares of datagrams that a test switch drops, 0.0 to 1.0.
#[derive(Clone, Copy, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Impairment {
    /// SRTP and SRTCP from clients.
    pub media_in: f64,
    /// SRTP and SRTCP to clients.
    pub media_out: f64,
    /// DTLS handshake datagrams, both ways.
    pub handshake: f64,
    /// DTLS application data (SCTP), both ways.
    pub data: f64,
}

/// Threshold of speech.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpeechThreshold {
    /// Levels of at most this many −dBov count as speech.
    pub active_level: u8,
    /// Percentage of an interval that must be speech.
    pub min_percentile: u8,
}

impl Default for SpeechThreshold {
    fn default() -> Self {
        Self { active_level: 30, min_percentile: 40 }
    }
}
