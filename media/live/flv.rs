//! The encoder's output: FLV tags, and the start that a new destination needs.

use std::io::{self, Read};
use std::sync::Arc;

/// The start of a file with audio and video.
const FILE_HEADER: [u8; 13] = *b"FLV\x01\x05\0\0\0\x09\0\0\0\0";
const TAG_HEADER_BYTES: usize = 11;
const AUDIO: u8 = 8;
const VIDEO: u8 = 9;

/// A tag with its header and the size after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tag(Arc<[u8]>);

impl Tag {
    /// Skips the header of the file.
    pub(crate) fn skip_file_header(input: &mut impl Read) -> io::Result<()> {
        input.read_exact(&mut [0; FILE_HEADER.len()])
    }

    /// Reads the next tag, whose size is less than 16 MiB.
    ///
    /// # Errors
    /// At the end of the input.
    pub fn read(input: &mut impl Read) -> io::Result<Self> {
        let mut bytes = vec![0; TAG_HEADER_BYTES];
        input.read_exact(&mut bytes)?;
        let size = u32::from_be_bytes([0, bytes[1], bytes[2], bytes[3]]);
        bytes.resize(TAG_HEADER_BYTES + size as usize + 4, 0);
        input.read_exact(&mut bytes[TAG_HEADER_BYTES..])?;
        Ok(Self(bytes.into()))
    }

    /// The bytes between its header and its size.
    #[must_use]
    pub fn body(&self) -> &[u8] {
        &self.0[TAG_HEADER_BYTES..self.0.len() - 4]
    }

    /// Time in milliseconds.
    #[must_use]
    pub fn at_ms(&self) -> u32 {
        u32::from_be_bytes([self.0[7], self.0[4], self.0[5], self.0[6]])
    }

    /// Whether it is metadata or the configuration of a codec.
    #[must_use]
    pub fn is_header(&self) -> bool {
        !matches!(self.0[0], AUDIO | VIDEO) || self.0[TAG_HEADER_BYTES + 1] == 0
    }

    /// Whether it is a picture.
    #[must_use]
    pub fn is_picture(&self) -> bool {
        self.0[0] == VIDEO && self.0[TAG_HEADER_BYTES + 1] == 1
    }

    /// Whether it is a picture with which decoding can start.
    #[must_use]
    pub fn is_key_frame(&self) -> bool {
        self.is_picture() && self.0[TAG_HEADER_BYTES] >> 4 == 1
    }

    fn append(&self, at_ms: u32, out: &mut Vec<u8>) {
        let start = out.len();
        let [extended, high, middle, low] = at_ms.to_be_bytes();
        out.extend_from_slice(&self.0);
        out[start + 4..start + 8].copy_from_slice(&[high, middle, low, extended]);
    }
}

/// Writes the tags from some point of a stream on as a file of their own, which starts with a key frame at time 0.
#[derive(Debug)]
pub struct FlvWriter {
    start_ms: Option<u32>,
    headers: Vec<Tag>,
}

impl FlvWriter {
    /// `headers` are the stream's header tags so far.
    #[must_use]
    pub const fn new(headers: Vec<Tag>) -> Self {
        Self { start_ms: None, headers }
    }

    /// The bytes for a tag; none before the first key frame.
    pub fn write(&mut self, tag: &Tag) -> Vec<u8> {
        let mut out = Vec::new();
        if self.start_ms.is_none() && tag.is_key_frame() {
            self.start_ms = Some(tag.at_ms());
            out.extend(FILE_HEADER);
            self.headers.drain(..).for_each(|header| header.append(0, &mut out));
        }

        match self.start_ms {
            Some(start_ms) => tag.append(tag.at_ms().saturating_sub(start_ms), &mut out),
            None if tag.is_header() => self.headers.push(tag.clone()),
            None => {}
        }

        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tag(kind: u8, at_ms: u32, body: [u8; 2]) -> Tag {
        let [extended, high, middle, low] = at_ms.to_be_bytes();
        let bytes = [kind, 0, 0, 2, high, middle, low, extended, 0, 0, 0, body[0], body[1], 0, 0, 0, 13];
        Tag::read(&mut &bytes[..]).unwrap()
    }

    #[test]
    fn new_file_starts_with_the_headers_and_a_key_frame_at_zero() {
        let start = 20_000_000;
        let headers = [tag(VIDEO, 0, [0x17, 0]), tag(AUDIO, 0, [0xaf, 0])];
        let mut writer = FlvWriter::new(headers[..1].to_vec());
        let key = [0x17, 1];
        let delta = [0x27, 1];
        let sound = [0xaf, 1];
        let tags =
            [headers[1].clone(), tag(VIDEO, start - 33, delta), tag(VIDEO, start, key), tag(AUDIO, start + 9, sound)];
        let written: Vec<u8> = tags.iter().flat_map(|tag| writer.write(tag)).collect();
        let expected = [&headers[0], &headers[1], &tag(VIDEO, 0, key), &tag(AUDIO, 9, sound)].map(|tag| tag.0.to_vec());

        assert_eq!(written, [FILE_HEADER.to_vec(), expected.concat()].concat());
    }
}
