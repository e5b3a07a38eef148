//! Requests that the client sent and the host may not have handled. They are sent again where the session continues.
//! Pure.

use prost::Message;
use starling_protocol::livekit::SignalRequest;
use std::collections::VecDeque;

/// Most requests that are stored. A client resumes if the new host lacks more.
const REQUESTS_MAX: usize = 64;
/// Largest total size of the stored requests' frames, bytes; the oldest request is removed first. The largest one does not count,
/// because an offer in a room with many cameras has a megabyte.
const REQUESTS_BYTES_MAX: usize = 256 * 1024;

/// Number of a session's requests, and the latest ones with the size of their frames. They are stored as protobuf, because
/// a decoded ping is as large as the largest kind of request.
#[derive(Debug, Default)]
pub(super) struct UnackedRequests {
    count: u64,
    recent: VecDeque<(Vec<u8>, usize)>,
    bytes: usize,
}

impl UnackedRequests {
    pub(super) fn push(&mut self, request: &SignalRequest, bytes: usize) {
        self.count += 1;
        self.bytes += bytes;
        self.recent.push_back((request.encode_to_vec(), bytes));
        while self.recent.len() > REQUESTS_MAX || self.is_too_large() {
            let Some((_, bytes)) = self.recent.pop_front() else { return };
            self.bytes -= bytes;
        }
    }

    fn is_too_large(&self) -> bool {
        let largest = || self.recent.iter().map(|(_, bytes)| *bytes).max().unwrap_or(0);
        self.bytes > REQUESTS_BYTES_MAX && self.bytes - largest() > REQUESTS_BYTES_MAX
    }

    /// Requests after the first `handled`; `None` if one of them is not stored any more.
    pub(super) fn after(&self, handled: u64) -> Option<Vec<(SignalRequest, usize)>> {
        let missing = usize::try_from(self.count.checked_sub(handled)?).ok()?;
        let begin = self.recent.len().checked_sub(missing)?;
        self.recent
            .iter()
            .skip(begin)
            .map(|(request, bytes)| Some((Message::decode(&request[..]).ok()?, *bytes)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_protocol::livekit::signal_request::Message as Request;

    fn ping(number: i64) -> SignalRequest {
        SignalRequest { message: Some(Request::Ping(number)) }
    }

    #[test]
    fn unhandled_requests_are_returned_in_order_while_stored() {
        let mut unacked = UnackedRequests::default();
        assert_eq!(unacked.after(0), Some(vec![]));
        for number in 0..100 {
            unacked.push(&ping(number), 10);
        }

        let again: Vec<_> = (97..100).map(|number| (ping(number), 10)).collect();
        assert_eq!(unacked.after(97), Some(again));
        assert_eq!(unacked.after(100), Some(vec![]));
        assert!(unacked.after(36).is_some() && unacked.after(35).is_none(), "an older one is not stored");
        assert_eq!(unacked.after(101), None, "more than were sent");

        unacked.push(&ping(100), REQUESTS_BYTES_MAX + 1);
        assert_eq!(unacked.after(99).unwrap().len(), 2, "one large request displaces no other");
        unacked.push(&ping(101), REQUESTS_BYTES_MAX + 1);
        assert_eq!(unacked.after(101).unwrap().len(), 1);
        assert_eq!(unacked.after(100), None, "two do");
    }
}
