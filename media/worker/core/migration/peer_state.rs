//! Serializable state of a peer that migrates or has a checkpoint.

use super::super::track::SourceRate;
use crate::codec::{Channels, Codec, ExtensionIds, IceCredentials, SendSection};
use crate::command::Preference;
use crate::downtrack::{PeerSenderState, SubscriptionState};
use crate::id::TrackKey;
use crate::transport::{Certificate, TransportState};
use crate::uptrack::UptracksState;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

/// Version of [`PeerState`]. Other versions are refused.
pub(super) const VERSION: u16 = 3;

/// Serializable state of one peer.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct PeerState {
    pub(super) version: u16,
    pub(super) transport: PeerTransport,
    /// The exporter's socket and the client's address. Another worker of the same process can continue to send there.
    /// The socket has port 0 if the client is reached by ICE-TCP or by a datagram relay, which only the exporter can
    /// use.
    pub(super) path: Option<(SocketAddr, SocketAddr)>,
    pub(super) ufrags: Vec<Vec<u8>>,
    #[serde(rename = "ingress")]
    pub(super) uptracks: UptracksState,
    pub(super) layers: Vec<LayerState>,
    pub(super) senders: (ExtensionIds, Vec<SendSection>),
    pub(super) subscriptions: Vec<SubscriptionState>,
    /// The numbering of the source that each subscription was sent, by SSRC.
    #[serde(default, rename = "eras")]
    pub(super) numbering_ids: Vec<(u32, u64)>,
    #[serde(rename = "spent_ssrcs")]
    pub(super) used_ssrcs: BTreeSet<u32>,
    #[serde(rename = "link")]
    pub(super) peer_sender: Option<PeerSenderState>,
    pub(super) preferences: Vec<(TrackKey, Preference)>,
    pub(super) muted: Vec<TrackKey>,
    pub(super) allow_pause: Option<bool>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_fixed_address: bool,
    /// Reliable messages for a client that has fallen behind. Checkpoints have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) backlog: Vec<serde_bytes::ByteBuf>,
}

/// Connection state of an exported peer.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) enum PeerTransport {
    /// The peer has no remote description yet, so it can start anywhere.
    #[serde(rename = "Unopened")]
    NotConnected { local: IceCredentials, channels: Channels, certificate: Arc<Certificate> },
    /// The DTLS handshake is complete.
    Established(Box<TransportState>),
}

/// One incoming layer. It preserves the bit rates, so that layer selection continues unchanged.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct LayerState {
    /// Index of the stream in `Uptracks`.
    pub(super) stream: usize,
    pub(super) track: TrackKey,
    pub(super) layer: u8,
    pub(super) codec: Codec,
    pub(super) rate: SourceRate,
    #[serde(default, rename = "era")]
    pub(super) numbering_id: u64,
}

impl PeerState {
    /// Replaces the other node's track keys by those of this node.
    pub(super) fn renumber(&mut self, tracks: &BTreeMap<TrackKey, TrackKey>) -> Result<(), String> {
        let number = |track: &mut TrackKey| {
            *track = *tracks
                .get(track)
                .ok_or_else(|| format!("peer state refers to track {}, which this node does not have", track.0))?;
            Ok::<_, String>(())
        };
        self.uptracks.tracks_mut().try_for_each(number)?;
        self.layers.iter_mut().map(|layer| &mut layer.track).try_for_each(number)?;
        self.senders.1.iter_mut().map(|section| &mut section.track).try_for_each(number)?;

        // Preferences may refer to tracks that have ended.
        self.preferences.retain_mut(|(track, _)| number(track).is_ok());
        self.muted.retain_mut(|track| number(track).is_ok());
        Ok(())
    }
}
