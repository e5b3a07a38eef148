//! The incomplete last message of a WebSocket (RFC 6455 §5). Pure.
//!
//! When another process takes over a WebSocket, these are the only received bytes that it needs.

use crate::limits::SIGNAL_FRAME_BYTES_MAX;

/// Stored bytes at most: the largest message, and the headers of its frames.
const PARTIAL_BYTES_MAX: usize = SIGNAL_FRAME_BYTES_MAX + 64 * 1024;
/// RFC 6455 §5.2: opcodes from this value on belong to control frames, which may arrive between the frames of a
/// message.
const CONTROL_FRAMES: u8 = 0x8;

/// The received bytes of a WebSocket after its last complete message, without control frames.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartialMessage {
    bytes: Vec<u8>,
    /// Offset of the incomplete frame.
    frame: usize,
    is_too_long: bool,
}

/// Kind of a complete frame.
enum Frame {
    Control,
    /// A frame that is not the last one of its message.
    NotLast,
    /// The last frame of a message.
    Last,
}

impl PartialMessage {
    /// Adds received bytes and removes complete messages.
    pub fn read(&mut self, bytes: &[u8]) {
        if self.is_too_long {
            return;
        }

        self.bytes.extend_from_slice(bytes);
        while let Some((frame, length)) = complete_frame(&self.bytes[self.frame..]) {
            let end = self.frame + length;
            match frame {
                Frame::Control => drop(self.bytes.drain(self.frame..end)),
                Frame::NotLast => self.frame = end,
                Frame::Last => {
                    self.bytes.drain(..end);
                    self.frame = 0;
                }
            }
        }

        self.is_too_long = self.bytes.len() > PARTIAL_BYTES_MAX;
        if self.bytes.is_empty() || self.is_too_long {
            // Frees the buffer, so that a large message does not occupy memory for the rest of the session.
            self.bytes = Vec::new();
        }
    }

    /// The bytes that the next process has to read first; `None` if they exceeded the largest message.
    #[must_use]
    pub fn into_bytes(self) -> Option<Vec<u8>> {
        (!self.is_too_long).then_some(self.bytes)
    }
}

/// The kind and length of the first frame, if it is complete.
fn complete_frame(bytes: &[u8]) -> Option<(Frame, usize)> {
    let [first, second, rest @ ..] = bytes else { return None };
    let (extended, payload) = match second & 0x7f {
        126 => (2, u64::from(u16::from_be_bytes(*rest.first_chunk()?))),
        127 => (8, u64::from_be_bytes(*rest.first_chunk()?)),
        short => (0, u64::from(short)),
    };

    let mask = if second & 0x80 == 0 { 0 } else { 4 };
    let length = usize::try_from(payload).ok()?.checked_add(2 + extended + mask)?;
    let frame = match (first & 0x0f, first & 0x80) {
        (CONTROL_FRAMES.., _) => Frame::Control,
        (_, 0) => Frame::NotLast,
        _ => Frame::Last,
    };
    (bytes.len() >= length).then_some((frame, length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A client's frame; `head` is its first byte.
    fn frame(head: u8, payload: usize) -> Vec<u8> {
        let mut bytes = vec![head];
        match payload {
            0..126 => bytes.push(0x80 | u8::try_from(payload).unwrap()),
            126..65_536 => {
                bytes.push(0x80 | 126);
                bytes.extend(u16::try_from(payload).unwrap().to_be_bytes());
            }
            _ => {
                bytes.push(0x80 | 127);
                bytes.extend((payload as u64).to_be_bytes());
            }
        }

        bytes.extend([1, 2, 3, 4]);
        bytes.extend((0..payload).map(|at| at.to_le_bytes()[0]));
        bytes
    }

    fn partial(parts: &[&[u8]]) -> Option<Vec<u8>> {
        let mut message = PartialMessage::default();
        parts.iter().for_each(|part| message.read(part));
        message.into_bytes()
    }

    const BINARY: u8 = 0x82;
    const BEGIN: u8 = 0x02;
    const MORE: u8 = 0x00;
    const LAST: u8 = 0x80;
    const PING: u8 = 0x89;

    #[test]
    fn only_an_incomplete_message_is_kept() {
        let small = frame(BINARY, 3);
        let large = frame(BINARY, 70_000);
        assert_eq!(partial(&[&small, &large, &frame(BINARY, 126)]), Some(vec![]));
        assert_eq!(partial(&[&small, &large[..69_999]]), Some(large[..69_999].to_vec()));
        assert_eq!(partial(&[&small, &small[..1]]), Some(small[..1].to_vec()));
    }

    #[test]
    fn a_fragmented_message_is_kept_without_its_pings() {
        let begin = frame(BEGIN, 5);
        let more = frame(MORE, 6);
        let last = frame(LAST, 7);
        let ping = frame(PING, 4);
        let kept = [begin.clone(), more.clone()].concat();
        assert_eq!(partial(&[&ping, &begin, &ping, &more, &ping]), Some(kept.clone()));
        assert_eq!(partial(&[&begin, &more, &ping[..3]]), Some([kept, ping[..3].to_vec()].concat()));
        assert_eq!(partial(&[&begin, &more, &ping, &last]), Some(vec![]));
    }

    #[test]
    fn too_long_messages_are_not_kept() {
        let mut endless = PartialMessage::default();
        endless.read(&frame(BEGIN, 0));
        let empty = frame(MORE, 0).repeat(1_000);
        for _ in 0..=SIGNAL_FRAME_BYTES_MAX.div_ceil(empty.len()) * 2 {
            endless.read(&empty);
        }
        assert_eq!((endless.bytes.capacity(), endless.into_bytes()), (0, None));
        assert_eq!(partial(&[&[BINARY, 0xff], &[0xff; 8], &[0]]).map(|bytes| bytes.len()), Some(11), "a length of 2⁶⁴");
    }

    proptest! {
            #[test]
            fn the_result_does_not_depend_on_the_size_of_reads(
                frames in prop::collection::vec((prop::sample::select(vec![BINARY, BEGIN, MORE, LAST, PING]), 0_usize..300), 0..20),
                cuts in prop::collection::vec(1_usize..400, 1..40),
                missing in 0_usize..200,
            ) {
                let mut bytes: Vec<u8> = frames.iter().flat_map(|(head, payload)| frame(*head, *payload)).collect();
                bytes.truncate(bytes.len().saturating_sub(missing));
                let mut parts = PartialMessage::default();
    let mut rest = bytes.as_slice();
                for cut in cuts.iter().cycle() {
                    let (part, others) = rest.split_at((*cut).min(rest.len()));
                    parts.read(part);
                    rest = others;
                    if rest.is_empty() {
                        break;
                    }
                }

                prop_assert_eq!(parts.into_bytes(), partial(&[&bytes]));
            }
        }
}
