//! The sending half of an association as the client sees it, read from the packets. rtc-sctp cannot export it.

use std::collections::{BTreeMap, VecDeque};

use serde_bytes::ByteBuf;

use super::packet::{
    self, COOKIE_ECHO, DATA, FORWARD_TSN, Header, INIT, INIT_ACK, INITIAL_TSN, RECONFIG, SACK, STREAM, TSN, UNORDERED,
    is_after,
};
use crate::transport::limits;

/// Numbers and unacknowledged chunks, with which another host continues the association.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct SendState {
    pub(super) header: Header,
    /// The initial TSN, which is also the number of the server's first RECONFIG request.
    pub(super) initial_tsn: u32,
    pub(super) last_tsn: u32,
    /// The client's cumulative acknowledgement.
    pub(super) acknowledged_tsn: u32,
    /// Next stream sequence number of each ordered stream.
    pub(super) next_sequence: BTreeMap<u16, u16>,
    /// Unacknowledged DATA chunks with their TSNs. Abandoned ones may be missing.
    pub(super) chunks: VecDeque<(u32, ByteBuf)>,
}

/// Follows the packets of an association, and keeps its [`SendState`].
#[derive(Debug, Default)]
pub(super) struct SendTracker {
    pub(super) state: SendState,
    /// Size of the chunks in `state`.
    bytes: usize,
    /// TSN of the last chunk that did not fit into [`limits::MAX_UNACKNOWLEDGED`], until it is acknowledged.
    discarded_tsn: Option<u32>,
    /// The client has finished the handshake.
    is_established: bool,
    has_reset_streams: bool,
}

impl SendTracker {
    /// Continues with the state of a former host.
    pub(super) fn import(state: SendState) -> Self {
        let bytes = state.chunks.iter().map(|(_, chunk)| chunk.len()).sum();
        Self { state, bytes, is_established: true, ..Self::default() }
    }

    /// `None` if the state is not enough to continue the association.
    pub(super) fn export(&self) -> Option<SendState> {
        let is_whole = self.is_established && self.discarded_tsn.is_none() && !self.has_reset_streams;
        is_whole.then(|| self.state.clone())
    }

    /// Records a packet of the server.
    pub(super) fn record_sent(&mut self, sent: &[u8]) {
        for (kind, flags, chunk) in packet::chunks(sent) {
            match kind {
                INIT | INIT_ACK => self.start(packet::word(chunk, INITIAL_TSN).unwrap_or_default()),
                DATA => self.record_data(flags, chunk),
                FORWARD_TSN => self.record_skipped(chunk),
                RECONFIG => self.has_reset_streams = true,
                _ => {}
            }
        }

        self.state.header = Header::of(sent).unwrap_or_default();
    }

    /// Records a packet that the client has sent on this association.
    pub(super) fn record_received(&mut self, received: &[u8]) {
        let first = packet::chunks(received).next();
        self.is_established |= first.is_some_and(|(kind, ..)| !matches!(kind, INIT | INIT_ACK | COOKIE_ECHO));

        for (kind, _, chunk) in packet::chunks(received) {
            if kind == SACK
                && let Some(tsn) = packet::word(chunk, TSN)
                && is_after(tsn, self.state.acknowledged_tsn)
                && !is_after(tsn, self.state.last_tsn)
            {
                self.acknowledge(tsn);
            }
        }
    }

    fn start(&mut self, initial_tsn: u32) {
        *self = Self::default();
        self.state.initial_tsn = initial_tsn;
        self.state.last_tsn = initial_tsn.wrapping_sub(1);
        self.state.acknowledged_tsn = self.state.last_tsn;
    }

    fn record_data(&mut self, flags: u8, chunk: &[u8]) {
        let Some(tsn) = packet::word(chunk, TSN).filter(|tsn| is_after(*tsn, self.state.last_tsn)) else { return };
        self.state.last_tsn = tsn;
        if flags & UNORDERED == 0
            && let Some((stream, sequence)) = packet::pair(chunk, STREAM)
        {
            self.record_sequence(stream, sequence);
        }

        self.bytes += chunk.len();
        self.state.chunks.push_back((tsn, ByteBuf::from(chunk)));
        while let Some((tsn, chunk)) = self.state.chunks.pop_front_if(|_| self.bytes > limits::MAX_UNACKNOWLEDGED) {
            self.bytes -= chunk.len();
            self.discarded_tsn = Some(tsn);
        }
    }

    /// A FORWARD-TSN can skip numbers that were never sent.
    fn record_skipped(&mut self, chunk: &[u8]) {
        if let Some(tsn) = packet::word(chunk, TSN).filter(|tsn| is_after(*tsn, self.state.last_tsn)) {
            self.state.last_tsn = tsn;
        }
        for (stream, sequence) in packet::skipped_streams(chunk) {
            self.record_sequence(stream, sequence);
        }
    }

    fn record_sequence(&mut self, stream: u16, sequence: u16) {
        let next = self.state.next_sequence.entry(stream).or_default();
        if sequence.wrapping_sub(*next).cast_signed() >= 0 {
            *next = sequence.wrapping_add(1);
        }
    }

    fn acknowledge(&mut self, tsn: u32) {
        self.state.acknowledged_tsn = tsn;
        self.discarded_tsn.take_if(|discarded| !is_after(*discarded, tsn));
        while let Some((_, chunk)) = self.state.chunks.pop_front_if(|(first, _)| !is_after(*first, tsn)) {
            self.bytes -= chunk.len();
        }
    }
}
