//! Texts from LiveKit's text streams. A stream is a header, chunks and a trailer, or one header that contains the text. The text can be
//! compressed.

use flate2::read::DeflateDecoder;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::data_stream::{Chunk, CompressionType, Header, Trailer};
use std::collections::VecDeque;
use std::io::Read;

/// Longest text, bytes. Longer ones are left out.
pub(crate) const TEXT_BYTES_MAX: usize = 64 * 1024;
/// Unfinished streams of all senders. The oldest is dropped first, such as those of senders that left.
const UNFINISHED_MAX: usize = 32;
/// Unfinished streams of one sender.
const UNFINISHED_OF_SENDER_MAX: usize = 8;

/// A stream that has ended.
#[derive(Debug, PartialEq)]
pub(crate) struct FinishedStream {
    pub header: Header,
    /// Identities of the recipients; empty for all.
    pub to: Vec<ParticipantIdentity>,
    pub text: String,
}

#[derive(Debug)]
struct Unfinished {
    sender: ParticipantIdentity,
    header: Header,
    to: Vec<ParticipantIdentity>,
    content: Vec<u8>,
    next_chunk: u64,
}

/// Streams whose trailer has not arrived.
#[derive(Debug, Default)]
pub(crate) struct TextStreams(VecDeque<Unfinished>);

impl TextStreams {
    /// Begins a stream, or returns it if the header contains its text.
    pub(crate) fn begin(
        &mut self,
        sender: &ParticipantIdentity,
        mut header: Header,
        to: Vec<ParticipantIdentity>,
    ) -> Option<FinishedStream> {
        self.drop_stream(sender, &header.stream_id);
        if let Some(content) = header.inline_content.take() {
            return finish(header, to, &content);
        }

        let of_sender = |stream: &Unfinished| stream.sender == *sender;
        if self.0.iter().filter(|stream| of_sender(stream)).count() >= UNFINISHED_OF_SENDER_MAX {
            self.0.iter().position(of_sender).and_then(|oldest| self.0.remove(oldest));
        } else if self.0.len() >= UNFINISHED_MAX {
            self.0.pop_front();
        }

        self.0.push_back(Unfinished { sender: sender.clone(), header, to, content: Vec::new(), next_chunk: 0 });
        None
    }

    /// Adds a chunk. Repeated chunks change nothing. A stream ends unread if it is too long, a chunk is missing, or the chunk has other
    /// recipients than the header.
    pub(crate) fn add_chunk(&mut self, sender: &ParticipantIdentity, chunk: &Chunk, to: &[ParticipantIdentity]) {
        let Some(stream) = self.0.iter_mut().find(|stream| stream.is(sender, &chunk.stream_id)) else { return };
        if chunk.chunk_index < stream.next_chunk {
            return;
        }

        let is_next = chunk.chunk_index == stream.next_chunk;
        if is_next && stream.to == to && stream.content.len() + chunk.content.len() <= TEXT_BYTES_MAX {
            stream.content.extend_from_slice(&chunk.content);
            stream.next_chunk += 1;
        } else {
            self.drop_stream(sender, &chunk.stream_id);
        }
    }

    /// Ends a stream. `None` if it was aborted or is incomplete.
    pub(crate) fn end(&mut self, sender: &ParticipantIdentity, trailer: Trailer) -> Option<FinishedStream> {
        let Unfinished { mut header, to, content, .. } = self.drop_stream(sender, &trailer.stream_id)?;
        header.attributes.extend(trailer.attributes);
        if trailer.reason.is_empty() { finish(header, to, &content) } else { None }
    }

    fn drop_stream(&mut self, sender: &ParticipantIdentity, id: &str) -> Option<Unfinished> {
        let index = self.0.iter().position(|stream| stream.is(sender, id))?;
        self.0.remove(index)
    }
}

impl Unfinished {
    fn is(&self, sender: &ParticipantIdentity, id: &str) -> bool {
        self.sender == *sender && self.header.stream_id == id
    }
}

fn finish(header: Header, to: Vec<ParticipantIdentity>, content: &[u8]) -> Option<FinishedStream> {
    let bytes = match CompressionType::try_from(header.compression).ok()? {
        CompressionType::None => content.to_vec(),
        CompressionType::DeflateRaw => inflate(content)?,
    };
    let has_length = header.total_length.is_none_or(|length| length == bytes.len() as u64);
    if !has_length || bytes.len() > TEXT_BYTES_MAX {
        return None;
    }

    // LiveKit's clients show the same replacement characters.
    Some(FinishedStream { header, to, text: String::from_utf8_lossy(&bytes).into_owned() })
}

/// Reads at most one byte more than the limit: a few bytes can contain gigabytes.
fn inflate(content: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    DeflateDecoder::new(content).take(TEXT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
