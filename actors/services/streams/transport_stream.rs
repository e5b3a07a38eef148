//! Splits ffmpeg's MPEG transport stream into segments. ffmpeg repeats the program tables before each key frame.

const PACKET_BYTES: usize = 188;
/// The PID of ffmpeg's first stream.
const VIDEO_PID: u16 = 0x100;

/// A segment that starts with the program tables and a key frame.
#[derive(Debug, PartialEq, Eq)]
pub struct Segment {
    /// Its packets.
    pub bytes: Vec<u8>,
    /// Number of pictures.
    pub frames: u32,
}

#[derive(Debug, Default)]
pub(crate) struct TsSplitter {
    frames_min: u32,
    buffer: Vec<u8>,
    /// Length of the packets in `buffer` that were read.
    parsed: usize,
    /// Position of the program association table, if no picture has started since.
    tables_at: Option<usize>,
    frames: u32,
}

impl TsSplitter {
    /// A segment ends before the first key frame after `frames_min` pictures.
    pub(crate) fn new(frames_min: u32) -> Self {
        Self { frames_min, ..Self::default() }
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) -> Vec<Segment> {
        self.buffer.extend_from_slice(bytes);
        let mut segments = Vec::new();
        while let Some(packet) = self.buffer[self.parsed..].first_chunk::<PACKET_BYTES>() {
            let pid = u16::from_be_bytes([packet[1] & 0x1f, packet[2]]);
            let is_start = packet[1] & 0x40 != 0;
            let is_random_access = packet[3] & 0x20 != 0 && packet[4] > 0 && packet[5] & 0x40 != 0;
            if pid == 0 {
                self.tables_at = Some(self.parsed);
            } else if pid == VIDEO_PID && is_start {
                if let Some(end) = self.tables_at.take()
                    && is_random_access
                    && self.frames >= self.frames_min
                {
                    segments.push(Segment { bytes: self.buffer.drain(..end).collect(), frames: self.frames });
                    self.parsed -= end;
                    self.frames = 0;
                }
                self.frames += 1;
            }

            self.parsed += PACKET_BYTES;
        }

        segments
    }

    /// The last segment.
    pub(crate) fn finish(self) -> Option<Segment> {
        (self.frames > 0).then_some(Segment { bytes: self.buffer, frames: self.frames })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_ends_before_the_tables_of_a_key_frame() {
        let packet = |kind| {
            let head = match kind {
                't' => [0x47, 0x40, 0, 0x10, 0, 0],
                'K' => [0x47, 0x41, 0, 0x30, 7, 0x50],
                _ => [0x47, 0x41, 0, 0x10, 0, 0],
            };
            head.into_iter().chain([0; PACKET_BYTES - 6])
        };

        let mut splitter = TsSplitter::new(3);
        let bytes = "tKptKtptKp".chars().flat_map(packet).collect::<Vec<u8>>();
        let mut segments: Vec<_> = bytes.chunks(100).flat_map(|chunk| splitter.push(chunk)).collect();
        segments.extend(splitter.finish());
        let sizes: Vec<_> = segments.iter().map(|it| (it.bytes.len() / PACKET_BYTES, it.frames)).collect();
        assert_eq!(sizes, [(7, 4), (3, 2)]);
    }
}
