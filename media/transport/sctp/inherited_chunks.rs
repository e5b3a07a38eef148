//! Retransmission of the chunks that a former host has sent and the client has not acknowledged.
//!
//! A FORWARD-TSN follows them. It skips the message that the former host was in the middle of, which the room sends again.

use std::collections::BTreeMap;
use std::time::Instant;

use bytes::Bytes;

use super::packet::{self, SACK_IMMEDIATELY, is_after};
use super::send_state::SendState;
use crate::transport::limits;

/// Chunks sent at once. The next ones wait for their acknowledgement.
const BURST: usize = 8;

#[derive(Debug)]
pub(super) struct InheritedChunks {
    /// The TSN that the final FORWARD-TSN takes up.
    end_tsn: u32,
    /// Next stream sequence numbers at `end_tsn`.
    next_sequence: BTreeMap<u16, u16>,
    /// Last TSN of the latest burst, and the time at which that burst is repeated.
    burst: Option<(u32, Instant)>,
    timeouts: u32,
}

impl InheritedChunks {
    /// Takes the next TSN of `state` for the final FORWARD-TSN.
    pub(super) fn new(state: &mut SendState) -> Self {
        state.last_tsn = state.last_tsn.wrapping_add(1);
        Self { end_tsn: state.last_tsn, next_sequence: state.next_sequence.clone(), burst: None, timeouts: 0 }
    }

    pub(super) const fn is_acknowledged(&self, state: &SendState) -> bool {
        !is_after(self.end_tsn, state.acknowledged_tsn)
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.burst.map(|(_, repeat_at)| repeat_at)
    }

    pub(super) fn handle_timeout(&mut self, now: Instant) {
        if self.burst.take_if(|(_, repeat_at)| *repeat_at <= now).is_some() {
            self.timeouts = self.timeouts.saturating_add(1);
        }
    }

    /// Sends the next burst, unless one is on its way.
    pub(super) fn poll_transmit(&mut self, now: Instant, state: &SendState, out: &mut Vec<Bytes>) {
        match self.burst {
            Some((tsn, _)) if is_after(tsn, state.acknowledged_tsn) => return,
            Some(_) => self.timeouts = 0,
            None => {}
        }

        let mut tsn = state.acknowledged_tsn;
        let inherited = || state.chunks.iter().take_while(|(tsn, _)| is_after(self.end_tsn, *tsn));
        for (next, chunk) in inherited().take(BURST) {
            if *next != tsn.wrapping_add(1) {
                break;
            }
            tsn = *next;
            let mut chunk = chunk.to_vec();
            if let Some(flags) = chunk.get_mut(1) {
                *flags |= SACK_IMMEDIATELY;
            }
            out.push(state.header.packet(&chunk).into());
        }

        // A FORWARD-TSN must not overtake chunks, or the client would skip them too.
        if tsn == state.acknowledged_tsn {
            let chunk = if let Some((next, _)) = inherited().next() {
                tsn = next.wrapping_sub(1);
                packet::forward_tsn(tsn, [])
            } else {
                tsn = self.end_tsn;
                let streams = self.next_sequence.iter().map(|(stream, next)| (*stream, next.wrapping_sub(1)));
                packet::forward_tsn(tsn, streams)
            };
            // A client acknowledges every second packet at once, and a single one only after 200 ms.
            let packet = Bytes::from(state.header.packet(&chunk));
            out.extend([packet.clone(), packet]);
        }

        self.burst = Some((tsn, now + limits::INHERITED_BACKOFF.pause(self.timeouts.saturating_add(1))));
    }
}
