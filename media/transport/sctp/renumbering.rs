//! Translation between the numbers of a continued association and those that rtc-sctp has chosen for its new one.

use std::collections::BTreeMap;

use super::packet::{self, CHUNK_HEADER, DATA, FORWARD_TSN, RECONFIG, SACK, STREAM, TAG, TSN, UNORDERED};
use super::send_state::SendState;

/// Parameter of a RECONFIG chunk that resets the sender's streams (RFC 6525 §4.1).
const RESET_REQUEST: u16 = 13;
/// Parameter of a RECONFIG chunk that answers a request (RFC 6525 §4.4).
const RESET_RESPONSE: u16 = 16;
/// Position of the request's number in both parameters.
const REQUEST_NUMBER: usize = 4;
/// Position in a request of the number of the other side's last request.
const ANSWERED_NUMBER: usize = 8;
/// Position of the sender's last TSN in a request.
const REQUEST_TSN: usize = 12;
/// Position of the streams in a request.
const REQUEST_STREAMS: usize = 16;

/// The offsets are added to rtc-sctp's numbers, and subtracted from the client's.
#[derive(Debug)]
pub(super) struct Renumbering {
    /// The verification tag that rtc-sctp expects.
    tag: u32,
    tsn_offset: u32,
    request_offset: u32,
    /// The number that rtc-sctp expects in the client's first request.
    first_client_request: u32,
    /// Known from the client's first request: an association that has answered one is not continued.
    client_request_offset: Option<u32>,
    sequence_offsets: BTreeMap<u16, u16>,
}

impl Renumbering {
    /// `tag` and `initial_tsn` are those in rtc-sctp's INIT ACK, and `client_tsn` is the initial TSN of the INIT that it has answered.
    pub(super) fn new(state: &SendState, tag: u32, initial_tsn: u32, client_tsn: u32) -> Self {
        Self {
            tag,
            tsn_offset: state.last_tsn.wrapping_add(1).wrapping_sub(initial_tsn),
            request_offset: state.initial_tsn.wrapping_sub(initial_tsn),
            first_client_request: client_tsn,
            client_request_offset: None,
            sequence_offsets: state.next_sequence.clone(),
        }
    }

    /// Translates a packet of the client, which must have a common header.
    pub(super) fn incoming(&mut self, received: &mut [u8]) {
        received[TAG..TAG + 4].copy_from_slice(&self.tag.to_be_bytes());
        packet::change_chunks(received, |chunk| match chunk[0] {
            SACK => add(chunk, TSN, self.tsn_offset.wrapping_neg()),
            RECONFIG => {
                change_parameters(chunk, RESET_REQUEST, |request| self.translate_client_request(request));
                change_parameters(chunk, RESET_RESPONSE, |response| {
                    add(response, REQUEST_NUMBER, self.request_offset.wrapping_neg());
                });
            }
            _ => {}
        });
    }

    /// Translates a packet of rtc-sctp.
    pub(super) fn outgoing(&mut self, sent: &mut [u8]) {
        packet::change_chunks(sent, |chunk| match chunk[0] {
            DATA => {
                add(chunk, TSN, self.tsn_offset);
                if chunk[1] & UNORDERED == 0 {
                    self.shift_sequence(chunk, STREAM);
                }
            }
            FORWARD_TSN => {
                add(chunk, TSN, self.tsn_offset);
                for at in (STREAM..chunk.len()).step_by(4) {
                    self.shift_sequence(chunk, at);
                }
            }
            RECONFIG => {
                change_parameters(chunk, RESET_REQUEST, |request| self.translate_request(request));
                change_parameters(chunk, RESET_RESPONSE, |response| {
                    add(response, REQUEST_NUMBER, self.client_request_offset.unwrap_or_default());
                });
            }
            _ => {}
        });
    }

    fn shift_sequence(&self, chunk: &mut [u8], at: usize) {
        if let Some((stream, sequence)) = packet::pair(chunk, at)
            && let Some(offset) = self.sequence_offsets.get(&stream)
        {
            chunk[at + 2..at + 4].copy_from_slice(&sequence.wrapping_add(*offset).to_be_bytes());
        }
    }

    fn translate_client_request(&mut self, request: &mut [u8]) {
        let Some(number) = packet::word(request, REQUEST_NUMBER) else { return };
        let offset = *self.client_request_offset.get_or_insert(number.wrapping_sub(self.first_client_request));
        add(request, REQUEST_NUMBER, offset.wrapping_neg());
        add(request, ANSWERED_NUMBER, self.request_offset.wrapping_neg());
    }

    /// Both sides number a stream from 0 after its reset.
    fn translate_request(&mut self, request: &mut [u8]) {
        add(request, REQUEST_NUMBER, self.request_offset);
        add(request, ANSWERED_NUMBER, self.client_request_offset.unwrap_or_default());
        add(request, REQUEST_TSN, self.tsn_offset);
        let (streams, _) = request.get(REQUEST_STREAMS..).unwrap_or_default().as_chunks();
        for stream in streams {
            self.sequence_offsets.remove(&u16::from_be_bytes(*stream));
        }
    }
}

fn add(bytes: &mut [u8], at: usize, offset: u32) {
    if let Some(number) = packet::word(bytes, at) {
        bytes[at..at + 4].copy_from_slice(&number.wrapping_add(offset).to_be_bytes());
    }
}

/// Calls `change` with each parameter of one type in a RECONFIG chunk.
fn change_parameters(chunk: &mut [u8], wanted: u16, mut change: impl FnMut(&mut [u8])) {
    let mut at = CHUNK_HEADER;
    while let Some(length) = chunk.get(at..).and_then(packet::length) {
        if chunk[at..].starts_with(&wanted.to_be_bytes()) {
            change(&mut chunk[at..at + length]);
        }
        at += length.next_multiple_of(4);
    }
}
