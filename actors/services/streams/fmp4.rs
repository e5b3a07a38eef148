//! Splits ffmpeg's fragmented MP4 into its initialization section and parts. The video is the first track.

/// A piece of the file.
#[derive(Debug, PartialEq, Eq)]
pub enum Fragment {
    /// The initialization section.
    Init(Vec<u8>),
    /// Fragments with at least one picture.
    Part {
        /// Boxes `moof` and `mdat`.
        bytes: Vec<u8>,
        /// Number of pictures.
        frames: u32,
        /// Whether the first picture is a key frame.
        is_independent: bool,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Fmp4Splitter {
    buffer: Vec<u8>,
    /// Length of the whole boxes at the start of `buffer`.
    parsed: usize,
    frames: u32,
}

impl Fmp4Splitter {
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Vec<Fragment> {
        self.buffer.extend_from_slice(bytes);
        let mut fragments = Vec::new();
        while let Some((kind, body)) = first_box(&self.buffer[self.parsed..]) {
            self.parsed += 8 + body.len();
            let is_independent = &kind == b"mdat" && starts_with_key_frame(body);
            match &kind {
                b"moof" => self.frames = video_frames(body).unwrap_or(0),
                b"moov" => fragments.push(Fragment::Init(self.take())),
                // Sound without a picture stays for the next part.
                b"mdat" if self.frames > 0 => {
                    fragments.push(Fragment::Part { frames: self.frames, is_independent, bytes: self.take() });
                }
                _ => {}
            }
        }

        fragments
    }

    fn take(&mut self) -> Vec<u8> {
        self.buffer.drain(..std::mem::take(&mut self.parsed)).collect()
    }
}

fn number(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Type and body of the first box, once it is whole.
fn first_box(bytes: &[u8]) -> Option<([u8; 4], &[u8])> {
    Some((number(bytes, 4)?.to_be_bytes(), bytes.get(8..number(bytes, 0)? as usize)?))
}

fn child(mut bytes: &[u8], wanted: [u8; 4]) -> Option<&[u8]> {
    loop {
        let (kind, body) = first_box(bytes)?;
        if kind == wanted {
            return Some(body);
        }
        bytes = &bytes[8 + body.len()..];
    }
}

fn video_frames(moof: &[u8]) -> Option<u32> {
    let track = child(moof, *b"traf")?;
    let frames = number(child(track, *b"trun")?, 4)?;
    let track_id = number(child(track, *b"tfhd")?, 4)?;
    (track_id == 1).then_some(frames)
}

/// Whether the first slice among these NAL units is of an IDR picture.
fn starts_with_key_frame(mut units: &[u8]) -> bool {
    while let (Some(length), Some(header)) = (number(units, 0), units.get(4)) {
        if matches!(header & 0x1f, 1 | 5) {
            return header & 0x1f == 5;
        }
        units = units[4..].get(length as usize..).unwrap_or_default();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn boxed(kind: &str, body: &[u8]) -> Vec<u8> {
        [&u32::try_from(body.len() + 8).unwrap().to_be_bytes(), kind.as_bytes(), body].concat()
    }

    fn fragment(track: u8, unit: u8) -> Vec<u8> {
        let track = [boxed("tfhd", &[0, 0, 0, 0, 0, 0, 0, track]), boxed("trun", &[0, 0, 0, 0, 0, 0, 0, 15])].concat();
        [boxed("moof", &boxed("traf", &track)), boxed("mdat", &[0, 0, 0, 1, 6, 0, 0, 0, 1, unit])].concat()
    }

    #[test]
    fn parts_are_found_bytewise_and_sound_alone_joins_the_next() {
        let init = [boxed("ftyp", b"isom"), boxed("moov", b"")].concat();
        let first = fragment(1, 0x65);
        let second = [fragment(2, 0x65), fragment(1, 0x41)].concat();
        let mut splitter = Fmp4Splitter::default();
        let found: Vec<_> = [&init[..], &first, &second].concat().chunks(1).flat_map(|it| splitter.push(it)).collect();
        let part = |bytes, is_independent| Fragment::Part { bytes, frames: 15, is_independent };
        assert_eq!(found, [Fragment::Init(init), part(first, true), part(second, false)]);
    }
}
