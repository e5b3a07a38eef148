//! Send window of one link, and the queue in which large messages are sent part by part.
//!
//! Messages with one topic keep their order; small messages with other topics may overtake the parts of a large one.

use crate::gateway::envelope::{self, Content};
use crate::limits;
use crate::messaging::{Topic, Urgency};
use bytes::Bytes;
use std::collections::{BTreeSet, VecDeque};

/// An encoded message that is not yet sent completely.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Outgoing {
    /// `None` = the order does not matter (answers).
    pub(crate) topic: Option<Topic>,
    /// As in [`envelope::Envelope`].
    pub(crate) call: u64,
    /// As in [`envelope::Envelope`].
    pub(crate) answer: u64,
    /// Encoded [`Content`].
    pub(crate) content: Bytes,
}

/// The variable fields of the next envelope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) seq: u64,
    pub(crate) call: u64,
    pub(crate) answer: u64,
    pub(crate) content: Bytes,
}

/// A sent frame without acknowledgement.
#[derive(Clone, Copy, Debug)]
struct Unacked {
    seq: u64,
    bytes: usize,
    /// True for the last or only frame of a message.
    ends: bool,
    /// True for a part of a large message.
    part: bool,
}

/// The sending side of a link.
#[derive(Debug, Default)]
pub(crate) struct Window {
    sent_seq: u64,
    unacked: VecDeque<Unacked>,
    waiting: VecDeque<Outgoing>,
    /// Bytes of the first large message in `waiting` that were sent.
    offset: usize,
    parts_in_flight: usize,
    /// Messages that were accepted and are not yet acknowledged.
    messages: usize,
    /// Bytes of these messages.
    bytes: usize,
}

impl Window {
    /// True if all messages are acknowledged.
    pub(crate) fn is_empty(&self) -> bool {
        self.messages == 0
    }

    /// True if a message of this size is accepted now.
    pub(crate) fn has_room(&self, bytes: usize, urgency: Urgency) -> bool {
        let share = match urgency {
            Urgency::Droppable => 2,
            Urgency::Needed => 1,
        };
        self.messages < limits::WINDOW_MESSAGES / share && self.bytes + bytes <= limits::WINDOW_BYTES / share
    }

    /// Accepts a message; [`Window::next_frame`] returns what to send.
    pub(crate) fn push(&mut self, outgoing: Outgoing) {
        self.messages += 1;
        self.bytes += outgoing.content.len();
        self.waiting.push_back(outgoing);
    }

    /// The next frame to send, if the window allows one.
    pub(crate) fn next_frame(&mut self) -> Option<Frame> {
        let mut blocked = BTreeSet::new();
        let mut large_seen = false;
        for index in 0..self.waiting.len() {
            let outgoing = &self.waiting[index];
            let is_blocked = outgoing.topic.is_some_and(|topic| blocked.contains(&topic));
            let is_large = outgoing.content.len() > limits::PART_BYTES;
            if !is_blocked && !is_large {
                return self.whole(index);
            }
            if !is_blocked && is_large && !large_seen && self.parts_in_flight < limits::PARTS_IN_FLIGHT {
                return self.part(index);
            }

            large_seen |= is_large;
            blocked.extend(outgoing.topic);
        }

        None
    }

    fn whole(&mut self, index: usize) -> Option<Frame> {
        let Outgoing { call, answer, content, .. } = self.waiting.remove(index)?;
        let seq = self.record_sent(content.len(), true, false);
        Some(Frame { seq, call, answer, content })
    }

    fn part(&mut self, index: usize) -> Option<Frame> {
        let outgoing = self.waiting.get(index)?;
        let call = outgoing.call;
        let answer = outgoing.answer;
        let total = outgoing.content.len();
        let end = (self.offset + limits::PART_BYTES).min(total);
        let bytes = outgoing.content.slice(self.offset..end);
        let length = bytes.len();
        let small = |number: usize| u32::try_from(number).expect("bodies are smaller than 4 GiB");
        let content = envelope::encode(&Content::Part { offset: small(self.offset), total: small(total), bytes });
        let ends = end == total;

        self.offset = if ends { 0 } else { end };
        if ends {
            self.waiting.remove(index);
        }

        self.parts_in_flight += 1;
        let seq = self.record_sent(length, ends, true);
        Some(Frame { seq, call, answer, content })
    }

    fn record_sent(&mut self, bytes: usize, ends: bool, part: bool) -> u64 {
        self.sent_seq += 1;
        self.unacked.push_back(Unacked { seq: self.sent_seq, bytes, ends, part });
        self.sent_seq
    }

    /// Handles the acknowledgement of everything up to `ack`. Returns true if something was still unacknowledged, and
    /// `None` if `ack` was never sent.
    pub(crate) fn acknowledge(&mut self, ack: u64) -> Option<bool> {
        if ack > self.sent_seq {
            return None;
        }

        let mut is_progress = false;
        while let Some(first) = self.unacked.front().copied().filter(|first| first.seq <= ack) {
            self.unacked.pop_front();
            self.bytes -= first.bytes;
            self.messages -= usize::from(first.ends);
            self.parts_in_flight -= usize::from(first.part);
            is_progress = true;
        }

        self.check();
        Some(is_progress)
    }

    fn check(&self) {
        debug_assert!(self.bytes <= limits::WINDOW_BYTES, "the window is never exceeded");
        debug_assert!(self.messages <= limits::WINDOW_MESSAGES, "the window is never exceeded");
        let idle = self.unacked.is_empty() && self.waiting.is_empty();
        debug_assert!(!idle || (self.messages == 0 && self.bytes == 0), "an idle window is empty");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::reassembly::Reassembly;
    use proptest::prelude::*;

    fn outgoing(topic: u16, bytes: usize) -> Outgoing {
        Outgoing { topic: Some(Topic(topic)), call: 0, answer: 0, content: Bytes::from(vec![7; bytes]) }
    }

    fn frames(window: &mut Window) -> Vec<Frame> {
        std::iter::from_fn(|| window.next_frame()).collect()
    }

    #[test]
    fn droppable_messages_are_refused_at_half_the_window() {
        let mut window = Window::default();
        for taken in 0..limits::WINDOW_MESSAGES {
            assert_eq!(window.has_room(1, Urgency::Droppable), taken < limits::WINDOW_MESSAGES / 2);
            assert!(window.has_room(1, Urgency::Needed));
            window.push(outgoing(1, 1));
        }

        assert!(!window.has_room(1, Urgency::Needed));
        assert_eq!(frames(&mut window).len(), limits::WINDOW_MESSAGES);
        assert_eq!(window.acknowledge(1), Some(true));
        assert_eq!(window.acknowledge(1), Some(false), "a repeated acknowledgement changes nothing");
        assert!(window.has_room(1, Urgency::Needed));
    }

    #[test]
    fn the_window_limits_bytes() {
        let mut window = Window::default();
        let half = limits::WINDOW_BYTES / 2;
        window.push(outgoing(1, half - 10));
        assert!(window.has_room(10, Urgency::Droppable) && !window.has_room(11, Urgency::Droppable));
        window.push(outgoing(1, half));
        assert!(window.has_room(10, Urgency::Needed) && !window.has_room(11, Urgency::Needed));
    }

    #[test]
    fn small_messages_of_other_topics_overtake_a_large_one() {
        let mut window = Window::default();
        let large = limits::PART_BYTES * (limits::PARTS_IN_FLIGHT + 1);
        window.push(outgoing(1, large));
        assert_eq!(frames(&mut window).len(), limits::PARTS_IN_FLIGHT);

        window.push(outgoing(1, 5));
        window.push(outgoing(2, 6));
        let passing = frames(&mut window);
        assert_eq!(passing.iter().map(|frame| frame.content.len()).collect::<Vec<_>>(), [6]);
        assert_eq!(window.acknowledge(1), Some(true));

        let rest = frames(&mut window);
        assert_eq!(rest.len(), 2, "the last part, then the message behind it");
        assert_eq!(rest[1].content.len(), 5);
        assert_eq!(window.acknowledge(rest[1].seq), Some(true));
        assert_eq!((window.messages, window.bytes, window.parts_in_flight), (0, 0, 0));
    }

    #[test]
    fn large_messages_are_sent_one_after_the_other() {
        let mut window = Window::default();
        window.push(outgoing(1, limits::PART_BYTES + 1));
        window.push(outgoing(2, limits::PART_BYTES + 2));

        let offsets: Vec<_> = frames(&mut window)
            .iter()
            .map(|frame| match envelope::decode_content(&frame.content) {
                Ok(Content::Part { offset, total, .. }) => (offset as usize, total as usize - limits::PART_BYTES),
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(offsets, [(0, 1), (limits::PART_BYTES, 1), (0, 2), (limits::PART_BYTES, 2)]);
    }

    /// The complete messages that the receiver has after these frames.
    fn received(frames: &[Frame], reassembly: &mut Reassembly) -> Vec<Bytes> {
        let whole = |frame: &Frame| match envelope::decode_content(&frame.content) {
            Ok(Content::Part { offset, total, bytes }) => {
                reassembly.push(offset as usize, total as usize, &bytes).expect("parts of one message, in order")
            }
            _ => Some(frame.content.clone()),
        };
        frames.iter().filter_map(whole).collect()
    }

    proptest! {
            #![proptest_config(ProptestConfig::with_cases(48))]
            #[test]
            fn messages_of_a_topic_arrive_completely_and_in_order(
                steps in proptest::collection::vec((0_u8..3, 0_usize..5, 0_u64..8), 1..24),
            ) {
                let mut window = Window::default();
    let mut reassembly = Reassembly::default();
                let mut pushed = Vec::new();
    let mut arrived = Vec::new();
    let mut acknowledged = 0;
                for (number, (topic, size, progress)) in (0_u8..).zip(steps) {
                    let bytes = if size < 3 { 2 } else { limits::PART_BYTES * (size - 2) + 1 };
                    // No MessagePack value begins with 0xc1, so a complete message cannot be mistaken for a part.
                    let mut content = vec![0xc1; bytes.max(4)];
                    content[1] = topic;
    content[2] = number;

                    let mut outgoing = outgoing(topic.into(), 0);
                    outgoing.content = content.into();
                    pushed.push(outgoing.content.clone());
                    window.push(outgoing);
                    arrived.extend(received(&frames(&mut window), &mut reassembly));
                    acknowledged = (acknowledged + progress).min(window.sent_seq);
                    prop_assert!(window.acknowledge(acknowledged).is_some());
                }

                while !window.waiting.is_empty() || !window.unacked.is_empty() {
                    arrived.extend(received(&frames(&mut window), &mut reassembly));
                    window.acknowledge(window.sent_seq);
                }

                for topic in 0..3 {
                    let of = |all: &[Bytes]| -> Vec<u8> {
                        all.iter().filter(|content| content[1] == topic).map(|content| content[2]).collect()
                    };
                    prop_assert_eq!(of(&pushed), of(&arrived));
                }

                prop_assert_eq!((window.messages, window.bytes, window.parts_in_flight), (0, 0, 0));
            }
        }

    #[test]
    fn an_acknowledgement_of_an_unsent_frame_is_an_error() {
        let mut window = Window::default();
        window.push(outgoing(1, 1));
        assert_eq!(window.acknowledge(1), None);
    }
}
