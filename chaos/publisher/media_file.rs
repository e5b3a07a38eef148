//! Encoded media in files: video in IVF, Opus in Ogg (RFC 3533, RFC 7845).

use super::codec::VideoCodec;
use std::io;
use std::time::Duration;

const IVF_FILE_HEADER: usize = 32;
const IVF_FRAME_HEADER: usize = 12;
const OGG_PAGE_HEADER: usize = 27;
/// `OpusHead` and `OpusTags` precede the audio.
const OPUS_HEADERS: usize = 2;

/// One encoded frame.
pub(super) struct Frame {
    pub(super) bytes: Vec<u8>,
    pub(super) is_key: bool,
}

/// One encoding of a video. It begins with a key frame.
pub(super) struct VideoFile {
    pub(super) codec: VideoCodec,
    pub(super) width: u32,
    pub(super) height: u32,
    pub(super) frames: Vec<Frame>,
    pub(super) frame_interval: Duration,
}

impl VideoFile {
    /// Average bitrate, bits per second.
    pub(super) fn bitrate(&self) -> f64 {
        let bytes: usize = self.frames.iter().map(|frame| frame.bytes.len()).sum();
        8.0 * bytes as f64 / (self.frame_interval.as_secs_f64() * self.frames.len() as f64)
    }

    /// Index of the first key frame after a frame; after the last one, the file starts again.
    pub(super) fn next_key_frame(&self, after: usize) -> usize {
        let rest = self.frames.iter().enumerate().skip(after + 1);
        rest.filter(|(_, frame)| frame.is_key).map(|(index, _)| index).next().unwrap_or(0)
    }
}

/// Parses an IVF file.
pub(super) fn read_ivf(file: &[u8]) -> io::Result<VideoFile> {
    let header = file.get(..IVF_FILE_HEADER).filter(|header| header.starts_with(b"DKIF"));
    let header = header.ok_or_else(|| invalid("not an IVF file"))?;
    let codec = VideoCodec::from_code(&header[8..12]).ok_or_else(|| invalid("IVF file with an unknown codec"))?;
    let rate = long(header, 16);

    let scale = long(header, 20);
    if rate == 0 || scale == 0 {
        return Err(invalid("IVF file without a frame rate"));
    }

    let mut frames = Vec::new();
    let mut rest = &file[IVF_FILE_HEADER..];
    while !rest.is_empty() {
        let end = rest.get(..IVF_FRAME_HEADER).map(|header| IVF_FRAME_HEADER + long(header, 0) as usize);
        let bytes = end.and_then(|end| rest.get(IVF_FRAME_HEADER..end)).filter(|bytes| !bytes.is_empty());
        let bytes = bytes.ok_or_else(|| invalid("IVF file ends within a frame"))?.to_vec();
        rest = &rest[IVF_FRAME_HEADER + bytes.len()..];
        frames.push(Frame { is_key: codec.is_key(&bytes), bytes });
    }

    if !frames.first().is_some_and(|frame| frame.is_key) {
        return Err(invalid("IVF file does not begin with a key frame"));
    }

    Ok(VideoFile {
        codec,
        width: u16::from_le_bytes([header[12], header[13]]).into(),
        height: u16::from_le_bytes([header[14], header[15]]).into(),
        frames,
        frame_interval: Duration::from_secs_f64(f64::from(scale) / f64::from(rate)),
    })
}

/// Parses an Ogg file with Opus into its packets.
pub(super) fn read_opus(file: &[u8]) -> io::Result<Vec<Vec<u8>>> {
    let mut packets = Vec::new();
    let mut packet = Vec::new();
    let mut rest = file;
    while !rest.is_empty() {
        let header = rest.get(..OGG_PAGE_HEADER).filter(|header| header.starts_with(b"OggS"));
        let segments = header.and_then(|header| rest.get(OGG_PAGE_HEADER..)?.get(..usize::from(header[26])));
        let segments = segments.ok_or_else(|| invalid("not an Ogg file"))?;
        rest = &rest[OGG_PAGE_HEADER + segments.len()..];

        for length in segments {
            let (segment, behind) =
                rest.split_at_checked((*length).into()).ok_or_else(|| invalid("Ogg file ends within a page"))?;
            packet.extend_from_slice(segment);
            rest = behind;
            // A segment of 255 bytes continues in the next one.
            if *length < 255 {
                packets.push(std::mem::take(&mut packet));
            }
        }
    }

    if packets.len() <= OPUS_HEADERS {
        return Err(invalid("Ogg file without audio"));
    }
    Ok(packets.split_off(OPUS_HEADERS))
}

fn long(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ivf(frames: &[&[u8]]) -> Vec<u8> {
        let mut file = b"DKIF\0\0\x20\0VP80".to_vec();
        file.extend_from_slice(&[0x40, 1, 0xb4, 0, 20, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
        for frame in frames {
            file.extend_from_slice(&(frame.len() as u32).to_le_bytes());
            file.extend_from_slice(&[0; 8]);
            file.extend_from_slice(frame);
        }
        file
    }

    #[test]
    fn an_ivf_file_is_parsed_and_its_key_frames_found() {
        let video = read_ivf(&ivf(&[&[0x10, 1], &[0x11], &[0x10], &[0x11]])).unwrap();
        assert_eq!((video.width, video.height, video.frames.len()), (320, 180, 4));
        assert_eq!(video.frame_interval, Duration::from_millis(50));
        assert_eq!([0, 1, 2, 3].map(|after| video.next_key_frame(after)), [2, 2, 0, 0]);
        assert!((video.bitrate() - 200.0).abs() < 1e-6);
    }

    #[test]
    fn an_ogg_file_is_parsed_into_audio_packets() {
        let mut file = Vec::new();
        let long = [7; 300];
        for segments in [&[&b"OpusHead"[..]][..], &[b"OpusTags"], &[&[1, 2], &long[..255], &long[255..]]] {
            file.extend_from_slice(b"OggS");
            file.extend_from_slice(&[0; 22]);
            file.push(segments.len() as u8);
            file.extend(segments.iter().map(|segment| segment.len() as u8));
            segments.iter().for_each(|segment| file.extend_from_slice(segment));
        }

        assert_eq!(read_opus(&file).unwrap(), [vec![1, 2], long.to_vec()]);
    }

    #[test]
    fn damaged_files_are_rejected() {
        let whole = ivf(&[&[0x10, 1]]);
        for file in [&whole[..whole.len() - 1], &whole[..20], b"", &ivf(&[&[0x11]])] {
            assert!(read_ivf(file).is_err());
        }
        for file in [&b"OggS"[..], b"no audio at all, but longer than a header", b""] {
            assert!(read_opus(file).is_err());
        }
    }
}
