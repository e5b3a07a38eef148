//! The messages of a backhaul other than media. None is acknowledged: each is repeated while it matters.
//!
//! The content of a datagram is a zero, then messages in MessagePack, each after its length. Readers skip messages that they do not know.

use super::cipher::CONTENT_BYTES_MAX;
use crate::codec::{Codec, Kind};
use crate::id::TrackKey;
use serde::{Deserialize, Serialize};

const FIRST_BYTE: u8 = 0;
/// Packets that one message names, so that the message fits into a datagram.
pub(crate) const PACKETS_PER_MESSAGE: usize = 48;
/// Sources that one message names: three layers in four codecs.
pub(crate) const SOURCES_PER_MESSAGE: usize = 12;

/// A message of the receiving end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Request {
    Interest(Interest),
    /// Layers (bits) of which subscribers need key frames.
    KeyFrames(TrackKey, u8),
    /// Numbers of packets that the backhaul has lost.
    Repeat(Vec<u64>),
    /// Packets that subscribers miss, by numbering and sequence number.
    Resend(TrackKey, Vec<(u64, u64)>),
    Feedback(Feedback),
}

/// A message of the sending end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Notice {
    Heartbeat(Heartbeat),
    Track(TrackState),
}

/// The layers of a track that the receiving node needs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Interest {
    pub(crate) track: TrackKey,
    /// Rises with each change.
    pub(crate) version: u64,
    /// Layers as bits; `None` = no subscriber is left.
    pub(crate) demand: Option<(u8, Kind)>,
    /// Numbering and sequence number of the last packets that subscriptions were sent.
    pub(crate) resume: Vec<(u64, u64)>,
}

/// Arrivals at the receiving end. Counts are totals, so a lost message costs nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Feedback {
    /// The time in the newest heartbeat, plus the time since its arrival.
    pub(crate) echo_us: Option<u64>,
    /// Shortest delay of the heartbeats since the last feedback, plus the unknown offset between the clocks.
    pub(crate) delay_us: Option<i64>,
    pub(crate) expected: u64,
    pub(crate) received: u64,
    pub(crate) bytes: u64,
    /// Recent share of lost datagrams.
    pub(crate) loss: f32,
    pub(crate) repaired: u64,
    pub(crate) unrepaired: u64,
}

/// Reveals lost packets that no other packet follows, and measures the path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    /// Time since the sending end was opened.
    pub(crate) at_us: u64,
    /// Number of the next packet.
    pub(crate) next_number: u64,
    pub(crate) round_trip_us: Option<u32>,
    pub(crate) is_congested: bool,
}

/// State of a track at its publisher's node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TrackState {
    pub(crate) track: TrackKey,
    /// Time since the sending end was opened.
    pub(crate) at_ms: u64,
    pub(crate) muted: bool,
    /// Start and end of the latest speech on the clock of `at_ms`. All tracks of a speaker have the same values.
    pub(crate) speech_ms: Option<(i64, i64)>,
    pub(crate) sources: Vec<SourceState>,
}

/// State of one source layer.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SourceState {
    pub(crate) layer: u8,
    pub(crate) codec: Codec,
    pub(crate) numbering_id: u64,
    /// By spatial layer.
    pub(crate) bps: [u32; 3],
    pub(crate) spatial_seen: u8,
    pub(crate) temporal_seen: u8,
    pub(crate) last_packet_age_ms: Option<u32>,
    pub(crate) pause_ms: u32,
    pub(crate) supply: Supply,
    /// The publisher's sender report: its age in microseconds, NTP time and RTP time.
    pub(crate) report: Option<(u32, u64, u32)>,
}

/// How a node knows whether a layer flows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Supply {
    /// By the time of its last packet.
    #[default]
    Measured,
    /// The layer flows at the publisher's node, but is not requested from there.
    Available,
    /// A congested backhaul does not carry the layer.
    Withheld,
}

/// Returns the contents of the datagrams that carry these messages.
pub(crate) fn encode<M: Serialize>(messages: &[M]) -> Vec<Vec<u8>> {
    let mut contents: Vec<Vec<u8>> = Vec::new();
    for bytes in messages.iter().filter_map(|message| rmp_serde::to_vec(message).ok()) {
        let framed = [&(bytes.len() as u16).to_be_bytes()[..], &bytes].concat();
        match contents.last_mut().filter(|last| last.len() + framed.len() <= CONTENT_BYTES_MAX) {
            Some(last) => last.extend(framed),
            None => contents.push([&[FIRST_BYTE][..], &framed].concat()),
        }
    }
    contents
}

/// Returns the readable messages in the content of a datagram.
pub(crate) fn decode<M: serde::de::DeserializeOwned>(content: &[u8]) -> impl Iterator<Item = M> {
    let mut rest = content.strip_prefix(&[FIRST_BYTE]).unwrap_or_default();
    let frames = std::iter::from_fn(move || {
        let (length, tail) = rest.split_first_chunk()?;
        let (frame, tail) = tail.split_at_checked(u16::from_be_bytes(*length).into())?;
        rest = tail;
        Some(frame)
    });
    frames.filter_map(|frame| rmp_serde::from_slice(frame).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_messages_fit_into_a_datagram() {
        let source = SourceState {
            layer: 2,
            codec: Codec::H264,
            numbering_id: !0,
            bps: [!0; 3],
            spatial_seen: 2,
            temporal_seen: 7,
            last_packet_age_ms: Some(!0),
            pause_ms: !0,
            supply: Supply::Available,
            report: Some((!0, !0, !0)),
        };

        let track = TrackKey(!0);
        let sources = vec![source; SOURCES_PER_MESSAGE];
        let state = TrackState { track, at_ms: !0, muted: true, speech_ms: Some((i64::MIN, i64::MIN)), sources };
        let notices = vec![Notice::Track(state); 3];
        let contents = encode(&notices);
        let resend = Request::Resend(track, vec![(!0, !0); PACKETS_PER_MESSAGE]);
        assert!(contents.iter().chain(&encode(&[resend])).all(|content| content.len() <= CONTENT_BYTES_MAX));
        assert_eq!(contents.iter().flat_map(|content| decode(content)).collect::<Vec<Notice>>(), notices);
    }

    #[test]
    fn unknown_message_is_skipped() {
        #[derive(Serialize)]
        enum Newer {
            Unknown(u8),
            Repeat(Vec<u64>),
        }
        let content = encode(&[Newer::Unknown(1), Newer::Repeat(vec![7])]).remove(0);
        assert_eq!(decode(&content).collect::<Vec<Request>>(), [Request::Repeat(vec![7])]);
    }
}
