//! SDP negotiation of an SFU: parses the clients' descriptions, and writes the server's offers and answers.
//!
//! [`Answerer`] serves connections on which the client makes the offers: the v0 publisher connection, and the single
//! connection of v1. [`Offerer`] serves the v0 subscriber connection. Both return text for the client and tables for
//! the media plane.

mod answer;
mod answered_section;
mod candidates;
mod codec_selection;
mod extensions;
pub mod fuzz;
mod import;
mod local_description;
mod media_attributes;
mod offer;
mod offer_size;
mod offered_media;
mod offered_payloads;
mod parse;
mod previous_description;
mod published_tracks;
mod remote_description;
mod subscribed_tracks;
mod validate;

pub use answer::{Answerer, MAX_TRACKS};
pub use candidates::{
    FIRST_LOCAL_PREFERENCE, GENERATION_STRIDE, MAX_LOCAL_CANDIDATES, candidate_line, candidate_line_with_generation,
    highest_local_preference, next_local_preference, standby_candidate_line,
};
pub use offer::Offerer;
pub use offered_media::{OfferedMedia, media_of_offer};
pub use parse::{MAX_BYTES, MAX_SECTIONS};
pub use previous_description::sections_of;
pub use validate::validate_local;

use crate::codec::{
    Candidate, Codec, ExtensionIds, IceCredentials, Kind, ReceiveSection, RemoteTransport, SendSection,
};
use crate::id::TrackKey;
use std::collections::BTreeMap;

/// Transport attributes of a peer connection's local descriptions.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct LocalTransport {
    /// Current ICE credentials of the server.
    pub ice: IceCredentials,
    /// SHA-256 fingerprint of the server's certificate.
    pub fingerprint: String,
    /// ICE candidates of the worker.
    pub candidates: Vec<Candidate>,
    /// Local preference of the candidates (RFC 8445 §5.1.2.1); higher in each new generation.
    pub local_preference: u16,
    /// Whether to write `a=ice-lite`.
    pub ice_lite: bool,
}

/// Codecs that the server accepts (`room.enabled_codecs`).
#[derive(Clone, Debug, Default)]
pub struct CodecPolicy {
    /// Enabled codecs, preferred ones first.
    pub enabled: Vec<Codec>,
    /// Enabled codecs that the client must not publish.
    pub receive_only: Vec<Codec>,
}

/// A track that the client has announced with AddTrack.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PublishedTrack {
    /// Key of the track in the media plane.
    pub track: TrackKey,
    /// Id of the client's MediaStreamTrack, the second token of `a=msid`.
    pub cid: String,
    /// Track ids of further codecs (`simulcast_codecs[].cid`), each with its codec.
    pub codec_cids: Vec<(Codec, String)>,
    /// Audio or video.
    pub kind: Kind,
    /// Write `usedtx=1` in the answer.
    pub dtx: bool,
    /// Write `stereo=1` in the answer.
    pub stereo: bool,
    /// Put RED first in the answer.
    pub red: bool,
}

/// A track to which the client is subscribed.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SubscribedTrack {
    /// Key of the track in the media plane.
    pub track: TrackKey,
    /// Sid of the track, `TR_…`.
    pub track_sid: String,
    /// Id of the media stream, the first token of `a=msid`. `PA_…|TR_…` with the sids of publisher
    /// and track, or `PA_…|camera` for clients with synchronised streams.
    pub stream_id: String,
    /// Audio or video.
    pub kind: Kind,
    /// Codecs of the publisher, preferred ones first, each with its `a=fmtp` parameters (H264 profile).
    pub codecs: Vec<(Codec, String)>,
    /// Codecs that the section lists after the track's own, although they are not sent: pion accepts in later sections only
    /// the codecs of its first video section.
    #[serde(default)]
    pub other_codecs: Vec<Codec>,
    /// SSRC of the media.
    pub ssrc: u32,
    /// SSRC of the retransmissions.
    pub rtx_ssrc: u32,
    /// Whether the publisher sends stereo audio.
    pub stereo: bool,
    /// Whether the server may send plain Opus as RED; not if the audio is encrypted end to end.
    #[serde(default)]
    pub may_build_red: bool,
}

impl SubscribedTrack {
    /// The track's own codecs, and then the other ones.
    fn listed_codecs(&self) -> Vec<(Codec, String)> {
        self.codecs.iter().cloned().chain(self.other_codecs.iter().map(|codec| (*codec, String::new()))).collect()
    }

    /// Whether a client with these codecs can receive the track.
    fn is_receivable(&self, mut codecs: impl Iterator<Item = Codec>) -> bool {
        codecs.any(|codec| !self.other_codecs.contains(&codec))
    }

    /// Takes the values of the same track in another state. A new stream id would end the browser's track, so the old one
    /// stays. Earlier versions of this server used `PA_…|camera`.
    fn replace_with(&mut self, track: Self) {
        let stream_id = std::mem::take(&mut self.stream_id);
        *self = Self { stream_id, ..track };
    }

    /// Continues with the stream id that the client already has for this track.
    fn keep_stream_id(&mut self, previous: &str) {
        let publisher = self.stream_id.split('|').next();
        if previous.contains('|') && previous.split('|').next() == publisher {
            previous.clone_into(&mut self.stream_id);
        }
    }
}

/// Errors in a session description.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SdpError {
    /// The description is larger than the limit.
    #[error("session description of {bytes} bytes is over the limit of {limit}")]
    TooLarge {
        /// Size in bytes.
        bytes: usize,
        /// Limit in bytes.
        limit: usize,
    },
    /// A line is invalid.
    #[error("line {line} of the session description: {reason}")]
    Malformed {
        /// Line number, from 1.
        line: usize,
        /// Description of the error.
        reason: &'static str,
    },
    /// A required attribute is missing.
    #[error("session description lacks {what}")]
    Missing {
        /// Name of the attribute.
        what: &'static str,
    },
    /// A list exceeds its limit.
    #[error("session description has {count} {what}, the limit is {limit}")]
    TooMany {
        /// Name of the list.
        what: &'static str,
        /// Its length.
        count: usize,
        /// The limit.
        limit: usize,
    },
    /// The description does not match the state of the negotiation.
    #[error("session description does not match the negotiation: {reason}")]
    Mismatch {
        /// Description of the difference.
        reason: &'static str,
    },
    /// The client's `a=setup` would make this server the DTLS client.
    #[error("remote description requires a=setup:passive; with data channels, this server is always the DTLS server")]
    UnsupportedSetup,
}

/// Result of a negotiation, for the media plane and for signalling.
#[derive(Clone, Debug)]
pub struct Negotiated {
    /// Transport attributes of the client.
    pub remote: RemoteTransport,
    /// Whether the client has restarted ICE: its credentials differ from the previous ones.
    pub ice_restart: bool,
    /// Extension ids of the BUNDLE group.
    pub extensions: ExtensionIds,
    /// Sections in which the client sends.
    pub receivers: Vec<ReceiveSection>,
    /// Sections in which the server sends.
    pub senders: Vec<SendSection>,
    /// Sections of the published tracks.
    pub published: Vec<PublishedSection>,
    /// LiveKit's `SessionDescription.mid_to_track_id`: the track sid in each section in which the server sends.
    pub mid_to_track_id: BTreeMap<String, String>,
    /// Numbers of audio and video subscriptions without a section, for `MediaSectionsRequirement`.
    pub unplaced: (u32, u32),
    /// Whether a data section (`m=application`) is negotiated.
    pub data: bool,
}

/// A section in which the client publishes a track.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedSection {
    /// Key of the track.
    pub track: TrackKey,
    /// Mid of the section.
    pub mid: String,
    /// Track id in `a=msid` (LiveKit's `sdp_cid`).
    pub sdp_cid: String,
    /// Codecs that the client may send, preferred ones first.
    pub codecs: Vec<Codec>,
    /// Simulcast rids, lowest layer first.
    pub rids: Vec<String>,
}

#[cfg(test)]
mod tests;
