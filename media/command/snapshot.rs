//! Load and counters of a media worker, and the state of its peers.

use crate::id::{PeerId, TrackKey};
use std::time::Duration;

/// Load of one worker. The counters restart from zero if the worker panics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerLoad {
    /// Bytes sent, in datagrams of any kind.
    pub bytes_sent: u64,
    /// RTP packets forwarded.
    pub packets_forwarded: u64,
    /// Retransmissions sent.
    pub retransmissions: u64,
    /// Bytes received, in datagrams of any kind.
    pub bytes_received: u64,
    /// Datagrams received, of any kind.
    pub datagrams_received: u64,
    /// Those of them that belonged to a peer of another worker.
    pub datagrams_handed_over: u64,
    /// RTP packets received from publishers, with padding and retransmissions.
    pub packets_received: u64,
    /// RTCP requests sent to publishers.
    pub to_publishers: FeedbackCounts,
    /// RTCP requests received from subscribers.
    pub from_subscribers: FeedbackCounts,
    /// Published tracks; each counts at its publisher's worker only.
    pub tracks: KindCounts,
    /// Subscriptions.
    pub subscriptions: KindCounts,
    /// Longest time that a datagram or a timer may have waited since the last [`MediaCommand::Measure`](super::MediaCommand::Measure).
    pub lag: Duration,
}

/// Numbers of peers, by the datagrams that arrive from their clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerActivity {
    /// Peers that have a client.
    pub peers: usize,
    /// Peers whose RTP or RTCP arrives.
    pub sending: usize,
    /// Sending peers that came from another node. Their clients follow this node's ICE checks, whatever address it announces.
    pub migrated: usize,
    /// Peers whose RTP and RTCP have ended in the last seconds.
    pub stopped: usize,
    /// Peers from which not even ICE checks arrive.
    pub silent: usize,
}

/// RTCP requests for media that a receiver lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FeedbackCounts {
    /// Packets requested again by NACKs (RFC 4585 §6.2.1).
    pub nacks: u64,
    /// Picture loss indications (RFC 4585 §6.3.1).
    pub plis: u64,
    /// Full intra requests (RFC 5104 §4.3.1).
    pub firs: u64,
}

/// Numbers of audio and video tracks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindCounts {
    /// Audio.
    pub audio: usize,
    /// Video.
    pub video: usize,
}

impl KindCounts {
    /// Number of tracks of both kinds.
    #[must_use]
    pub fn total(self) -> usize {
        self.audio + self.video
    }
}

/// Counters of one worker, for tests, metrics and the admin API.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct WorkerSnapshot {
    /// Connected and connecting peers.
    pub peers: usize,
    /// Published tracks.
    pub tracks: usize,
    /// Subscriptions.
    pub subscriptions: usize,
    /// Remote addresses bound to peers.
    pub paths: usize,
    /// Datagrams received.
    pub datagrams_in: u64,
    /// Those of them that belonged to a peer of another worker.
    #[serde(default)]
    pub datagrams_handed_over: u64,
    /// RTP packets forwarded.
    pub packets_forwarded: u64,
    /// Retransmissions sent.
    pub retransmissions: u64,
    /// Key-frame requests sent to publishers.
    pub key_frame_requests: u64,
    /// Packets sent to other workers; one for each worker with subscribers.
    #[serde(default)]
    pub packets_handed: u64,
    /// Packets dropped because the ring to another worker was full.
    #[serde(default)]
    pub handed_overflowed: u64,
    /// Packets from other workers whose subscribers have left.
    #[serde(default)]
    pub handed_stale: u64,
    /// Datagrams dropped because they did not authenticate, did not parse or matched no peer.
    pub datagrams_refused: u64,
    /// Per-peer details.
    pub peer_details: Vec<PeerSnapshot>,
}

/// State of one peer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct PeerSnapshot {
    /// The peer.
    pub peer: PeerId,
    /// Whether DTLS is complete.
    pub connected: bool,
    /// Send-side bandwidth estimate, bits per second.
    pub bandwidth_bps: u64,
    /// Round-trip time in milliseconds, once measured.
    pub rtt_ms: Option<f32>,
    /// Incoming layers.
    pub layers: Vec<LayerSnapshot>,
    /// Outgoing subscriptions.
    pub subscriptions: Vec<SubscriptionSnapshot>,
}

/// State of one incoming layer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct LayerSnapshot {
    /// Its track.
    pub track: TrackKey,
    /// Layer, 0 lowest.
    pub layer: u8,
    /// SSRC of the layer.
    pub ssrc: u32,
    /// Packets received, without duplicates.
    pub packets: u64,
    /// Sequence numbers that never arrived.
    pub missing: u64,
    /// Packets recovered by retransmission.
    pub recovered: u64,
    /// Sequence numbers requested by NACK.
    pub nacked: u64,
    /// Incoming bit rate, bits per second.
    pub bitrate_bps: u64,
}

/// State of one outgoing subscription.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct SubscriptionSnapshot {
    /// Its track.
    pub track: TrackKey,
    /// Layer being sent, if any.
    pub layer: Option<u8>,
    /// Layer chosen by bandwidth allocation.
    pub target: Option<u8>,
    /// Packets sent.
    pub packets: u64,
    /// Retransmissions sent.
    pub retransmissions: u64,
    /// NACKed sequence numbers received.
    pub nacks: u64,
}

/// The network path of a peer during its last evaluation of quality. Pairs have the way from the client first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkSample {
    /// Packets that were sent.
    pub packets: [u64; 2],
    /// Packets that were lost, even if a retransmission has arrived.
    pub lost: [u64; 2],
    /// Bits per second.
    pub bps: [u64; 2],
    /// Round-trip time, once measured.
    pub rtt: Option<std::time::Duration>,
    /// Whether the path is ICE-TCP.
    pub is_tcp: bool,
    /// The address from which the packets come.
    pub remote: std::net::IpAddr,
}
