//! A ring buffer from one worker to another, without locks. Each entry is a header and some bytes.
//!
//! The first entry allocates the buffers. There are rings between every two workers, and most are never used: on 62 cores
//! they would take 9 GB, because the allocator's huge pages make even untouched buffers resident.

use rtrb::{Consumer, Producer, RingBuffer};

type Producers<H> = (Producer<(H, usize)>, Producer<u8>);
type Consumers<H> = (Consumer<(H, usize)>, Consumer<u8>);

/// The writing end.
#[derive(Debug)]
pub(super) struct Writer<H> {
    entries_max: usize,
    bytes_max: usize,
    buffers: Option<Producers<H>>,
    /// Passes the other ends of new buffers to the reader.
    new_buffers: Producer<Consumers<H>>,
}

/// The reading end.
#[derive(Debug)]
pub(super) struct Reader<H> {
    buffers: Option<Consumers<H>>,
    new_buffers: Consumer<Consumers<H>>,
}

/// Creates a ring.
pub(super) fn ring<H>(entries_max: usize, bytes_max: usize) -> (Writer<H>, Reader<H>) {
    let (producer, consumer) = RingBuffer::new(1);
    (
        Writer { entries_max, bytes_max, buffers: None, new_buffers: producer },
        Reader { buffers: None, new_buffers: consumer },
    )
}

impl<H> Writer<H> {
    /// Writes one entry, whose bytes are these parts. Returns `false`, and writes nothing, if the ring is full.
    pub(super) fn push(&mut self, header: H, parts: &[&[u8]]) -> bool {
        let (headers, bytes) = self.buffers.get_or_insert_with(|| {
            let headers = RingBuffer::new(self.entries_max);
            let bytes = RingBuffer::new(self.bytes_max);
            // There is room, because this happens once.
            let _ = self.new_buffers.push((headers.1, bytes.1));
            (headers.0, bytes.0)
        });

        let length = parts.iter().map(|part| part.len()).sum();
        // The header is written last, so that a reader that sees it also finds the bytes.
        !headers.is_full()
            && bytes.slots() >= length
            && parts.iter().all(|part| bytes.push_entire_slice(part).is_ok())
            && headers.push((header, length)).is_ok()
    }
}

impl<H> Reader<H> {
    /// Whether [`Self::pop`] has nothing to do.
    pub(super) fn is_empty(&self) -> bool {
        self.buffers.as_ref().map_or_else(|| self.new_buffers.is_empty(), |(headers, _)| headers.is_empty())
    }

    /// Reads the oldest entry. Its bytes replace the content of `content`.
    pub(super) fn pop(&mut self, content: &mut Vec<u8>) -> Option<H> {
        if self.buffers.is_none() {
            self.buffers = Some(self.new_buffers.pop().ok()?);
        }
        let (headers, bytes) = self.buffers.as_mut()?;
        let (header, length) = headers.pop().ok()?;
        content.resize(length, 0);
        bytes.pop_entire_slice(content).ok()?;
        Some(header)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ring_has_no_buffers_before_its_first_entry() {
        let (mut writer, mut reader) = ring(2, 8);
        let mut content = Vec::new();
        assert!(reader.is_empty() && reader.pop(&mut content).is_none() && writer.buffers.is_none());
        assert!(writer.push('a', &[b"one", b"two"]) && !reader.is_empty());
        assert!(!writer.push('b', &[b"x", b"yz"]), "only its first part fits");
        assert!(writer.push('c', &[b"ok"]));
        assert_eq!((reader.pop(&mut content), &content[..]), (Some('a'), &b"onetwo"[..]));
        assert_eq!((reader.pop(&mut content), &content[..]), (Some('c'), &b"ok"[..]));
        assert!(reader.is_empty());
    }
}
