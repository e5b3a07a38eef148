//! Chunk streams (RTMP specification §5.3). Memory grows only with the bytes that have arrived.

use crate::{RtmpError, take, take_number, within};
use std::collections::BTreeMap;

const DEFAULT_CHUNK_BYTES: usize = 128;
/// OBS uses 4,096 and ffmpeg 128, but some encoders announce much more than they use.
pub(crate) const CHUNK_BYTES_MAX: usize = 1 << 20;
pub(crate) const CHUNK_STREAMS_MAX: usize = 16;
/// A timestamp with this value continues in four further bytes.
const EXTENDED: u32 = 0xff_ffff;

#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) kind: u8,
    pub(crate) at_ms: u32,
    pub(crate) body: Vec<u8>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Header {
    at_ms: u32,
    delta_ms: u32,
    is_extended: bool,
    length: usize,
    kind: u8,
}

#[derive(Debug)]
pub(crate) struct ChunkReader {
    chunk_bytes: usize,
    /// The last header and the unfinished message of each chunk stream.
    streams: BTreeMap<u32, (Header, Vec<u8>)>,
}

impl Default for ChunkReader {
    fn default() -> Self {
        Self { chunk_bytes: DEFAULT_CHUNK_BYTES, streams: BTreeMap::new() }
    }
}

impl ChunkReader {
    pub(crate) fn set_chunk_bytes(&mut self, bytes: u32) -> Result<(), RtmpError> {
        self.chunk_bytes = within("chunk size", bytes as usize, CHUNK_BYTES_MAX)?;
        if bytes == 0 { Err(RtmpError::Malformed("the chunk size is 0")) } else { Ok(()) }
    }

    pub(crate) fn abort(&mut self, id: u32) {
        self.streams.entry(id).and_modify(|(_, body)| body.clear());
    }

    /// Removes whole chunks from `input` until a message is complete. Unfinished messages have `bytes_max` in all.
    pub(crate) fn read(&mut self, input: &mut &[u8], bytes_max: usize) -> Result<Option<Message>, RtmpError> {
        loop {
            let mut rest = *input;
            let Some((id, header)) = self.read_header(&mut rest) else { return Ok(None) };
            within("message size", header.length, bytes_max)?;

            let waiting: usize = self.streams.values().map(|(_, body)| body.len()).sum();
            within("unfinished messages' size", waiting, bytes_max)?;
            within("number of chunk streams", self.streams.len(), CHUNK_STREAMS_MAX)?;

            let (known, body) = self.streams.entry(id).or_default();
            let missing = header.length.checked_sub(body.len()).ok_or(RtmpError::Malformed("a message has shrunk"))?;
            let Some(payload) = take(&mut rest, missing.min(self.chunk_bytes)) else { return Ok(None) };

            body.extend_from_slice(payload);
            *known = header;
            *input = rest;
            if body.len() == header.length {
                return Ok(Some(Message { kind: header.kind, at_ms: header.at_ms, body: std::mem::take(body) }));
            }
        }
    }

    /// `None` if the header is not complete yet.
    fn read_header(&self, bytes: &mut &[u8]) -> Option<(u32, Header)> {
        let first = take_number(bytes, 1)?;
        let (format, id) = match first & 0x3f {
            0 => (first >> 6, 64 + take_number(bytes, 1)?),
            1 => (first >> 6, 64 + take_number(bytes, 1)? + 256 * take_number(bytes, 1)?),
            id => (first >> 6, id),
        };

        let known = self.streams.get(&id);
        let (mut header, is_first) = known.map_or((Header::default(), true), |(it, body)| (*it, body.is_empty()));
        if format <= 2 {
            header.delta_ms = take_number(bytes, 3)?;
            header.is_extended = header.delta_ms == EXTENDED;
        }

        if format <= 1 {
            header.length = take_number(bytes, 3)? as usize;
            header.kind = take_number(bytes, 1)? as u8;
        }

        if format == 0 {
            take(bytes, 4)?;
        }

        if header.is_extended {
            // Older versions of librtmp do not repeat the timestamp in the further chunks of a message.
            let mut rest = *bytes;
            let extended = take_number(&mut rest, 4)?;
            if format < 3 || is_first || extended == header.delta_ms {
                header.delta_ms = extended;
                *bytes = rest;
            }
        }

        if is_first {
            header.at_ms = if format == 0 { header.delta_ms } else { header.at_ms.wrapping_add(header.delta_ms) };
        }
        Some((id, header))
    }
}

/// Appends a message at time 0 in chunks of the default size.
pub(crate) fn write(out: &mut Vec<u8>, chunk_stream: u8, kind: u8, stream: u32, body: &[u8]) {
    out.extend([chunk_stream, 0, 0, 0]);
    out.extend(&(body.len() as u32).to_be_bytes()[1..]);
    out.push(kind);
    out.extend(stream.to_le_bytes());
    for (index, chunk) in body.chunks(DEFAULT_CHUNK_BYTES).enumerate() {
        out.extend((index > 0).then_some(0xc0 | chunk_stream));
        out.extend(chunk);
    }
}
