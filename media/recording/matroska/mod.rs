//! A muxer that writes one track as Matroska, or as WebM where the codec allows it (RFC 9559). It returns bytes and uses no files.

mod ebml;
pub mod pipe;

use crate::codec::Codec;
use crate::depacketize::VideoParameters;
use crate::rotation::Rotation;
use ebml::{append_id, append_long_size, element, unsigned};

/// Longest cluster. Block times are 16-bit milliseconds relative to their cluster.
const CLUSTER_MS_MAX: i64 = 5000;
/// Cluster size that ends a cluster early.
const CLUSTER_BYTES_MAX: usize = 4 << 20;
/// Most cues of a file: 16 hours of clusters of 5 s. Later clusters have no cue.
const CUES_MAX: usize = 12_000;

mod id {
    pub(super) const EBML: u32 = 0x1a45_dfa3;
    pub(super) const SEGMENT: u32 = 0x1853_8067;
    pub(super) const SEEK_HEAD: u32 = 0x114d_9b74;
    pub(super) const INFO: u32 = 0x1549_a966;
    pub(super) const TRACKS: u32 = 0x1654_ae6b;
    pub(super) const CLUSTER: u32 = 0x1f43_b675;
    pub(super) const CUES: u32 = 0x1c53_bb6b;
    pub(super) const SIMPLE_BLOCK: u32 = 0xa3;
    pub(super) const BLOCK_GROUP: u32 = 0xa0;
}

/// Bytes to overwrite when a file is complete, such as its duration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Patch {
    /// Offset from the start of the file.
    pub at: u64,
    /// New bytes.
    pub bytes: Vec<u8>,
}

/// Writes one track. Call [`Muxer::take`] at any time for the bytes written so far.
#[derive(Clone, Debug)]
pub struct Muxer {
    is_video: bool,
    out: Vec<u8>,
    /// Number of bytes that [`Muxer::take`] has returned.
    taken: u64,
    cluster: Option<Cluster>,
    /// Start time in milliseconds and position of each cluster that begins with a key frame.
    cues: Vec<(i64, u64)>,
    /// Offset of the Matroska segment's body; positions in cues count from it.
    segment: u64,
    duration_at: u64,
    cues_position_at: u64,
    end_ms: i64,
}

#[derive(Clone, Debug)]
struct Cluster {
    start_ms: i64,
    begins_with_key: bool,
    body: Vec<u8>,
    /// Offset of the last block in the body, and the length of its content.
    last_block: (usize, usize),
}

impl Muxer {
    /// Starts a file. `parameters` come from the first key frame; audio has none.
    #[must_use]
    pub fn new(codec: Codec, parameters: Option<&VideoParameters>) -> Self {
        Self::rotated(codec, parameters, Rotation::None)
    }

    /// Starts a file whose pictures players have to turn.
    #[must_use]
    pub fn rotated(codec: Codec, parameters: Option<&VideoParameters>, rotation: Rotation) -> Self {
        let mut out = Vec::new();
        element(&mut out, id::EBML, &ebml_header(codec));
        append_id(&mut out, id::SEGMENT);
        append_long_size(&mut out, 0);

        let segment = out.len() as u64;

        // The cues follow the clusters, so their position is patched in at the end.
        let info = info();
        let tracks = tracks(codec, parameters, rotation);
        let seek_bytes = seek_head([0; 3]).len() as u64;
        let info_at = seek_bytes;
        let tracks_at = info_at + info.len() as u64;
        out.extend(seek_head([info_at, tracks_at, 0]));

        let cues_position_at = out.len() as u64 - 8;
        out.extend_from_slice(&info);
        let duration_at = out.len() as u64 - 8;
        out.extend_from_slice(&tracks);

        Self {
            is_video: codec.is_video(),
            out,
            taken: 0,
            cluster: None,
            cues: Vec::new(),
            segment,
            duration_at,
            cues_position_at,
            end_ms: 0,
        }
    }

    /// Appends a frame. `time_ms` counts from the start of the file and must not decrease.
    pub fn frame(&mut self, time_ms: i64, is_key: bool, data: &[u8]) {
        let is_over = self.cluster.as_ref().is_some_and(|cluster| {
            let seeks_here = self.is_video && is_key;
            seeks_here || time_ms - cluster.start_ms > CLUSTER_MS_MAX || cluster.body.len() > CLUSTER_BYTES_MAX
        });
        if is_over {
            self.end_cluster();
        }

        let cluster = self.cluster.get_or_insert_with(|| {
            let mut body = Vec::new();
            unsigned(&mut body, 0xe7, time_ms.max(0) as u64);
            Cluster { start_ms: time_ms, begins_with_key: is_key, body, last_block: (0, 0) }
        });

        let [high, low] = ((time_ms - cluster.start_ms) as i16).to_be_bytes();
        let mut block = Vec::with_capacity(data.len() + 4);
        block.extend_from_slice(&[0x81, high, low, if is_key { 0x80 } else { 0 }]);
        block.extend_from_slice(data);
        cluster.last_block = (cluster.body.len(), block.len());
        element(&mut cluster.body, id::SIMPLE_BLOCK, &block);
        self.end_ms = time_ms;
    }

    /// Lets the last frame last until `end_ms`; no frame may follow. Players end a file with its last frame, whatever the header says.
    pub fn hold_last_frame(&mut self, end_ms: i64) {
        let Some(Cluster { body, last_block: (at, length), .. }) = &mut self.cluster else { return };
        let mut block = body.split_off(body.len() - *length);
        body.truncate(*at);

        // In a group, a reference to an earlier frame takes the place of the flag for key frames.
        let is_key = std::mem::take(&mut block[3]) != 0;
        let mut group = Vec::new();
        element(&mut group, 0xa1, &block);
        unsigned(&mut group, 0x9b, (end_ms - self.end_ms).max(1).unsigned_abs());
        if !is_key {
            element(&mut group, 0xfb, &(-1_i8).to_be_bytes());
        }
        element(body, id::BLOCK_GROUP, &group);
    }

    /// Bytes to append to the file.
    pub fn take(&mut self) -> Vec<u8> {
        self.taken += self.out.len() as u64;
        std::mem::take(&mut self.out)
    }

    /// Ends the file at `end_ms`. Returns its last bytes, and patches for earlier ones.
    #[must_use]
    pub fn finish(mut self, end_ms: i64) -> (Vec<u8>, Vec<Patch>) {
        self.end_cluster();
        let cues_at = self.length() - self.segment;
        let mut cues = Vec::new();
        for (start_ms, position) in &self.cues {
            let mut cue_position = Vec::new();
            unsigned(&mut cue_position, 0xf7, 1);
            unsigned(&mut cue_position, 0xf1, *position);
            let mut point = Vec::new();
            unsigned(&mut point, 0xb3, (*start_ms).max(0) as u64);
            element(&mut point, 0xb7, &cue_position);
            element(&mut cues, 0xbb, &point);
        }

        element(&mut self.out, id::CUES, &cues);
        let mut size = Vec::new();
        append_long_size(&mut size, self.length() - self.segment);

        let duration = end_ms.max(self.end_ms) as f64;
        let patches = vec![
            Patch { at: self.segment - 8, bytes: size },
            Patch { at: self.cues_position_at, bytes: cues_at.to_be_bytes().to_vec() },
            Patch { at: self.duration_at, bytes: duration.to_be_bytes().to_vec() },
        ];
        (self.out, patches)
    }

    fn length(&self) -> u64 {
        self.taken + self.out.len() as u64
    }

    fn end_cluster(&mut self) {
        let Some(cluster) = self.cluster.take() else { return };
        // Audio needs cues too: Chromium uses them for seeking.
        if cluster.begins_with_key && self.cues.len() < CUES_MAX {
            self.cues.push((cluster.start_ms, self.length() - self.segment));
        }
        element(&mut self.out, id::CLUSTER, &cluster.body);
    }
}

fn ebml_header(codec: Codec) -> Vec<u8> {
    let mut body = Vec::new();
    for (id, value) in [(0x4286, 1), (0x42f7, 1), (0x42f2, 4), (0x42f3, 8)] {
        unsigned(&mut body, id, value);
    }
    let kind: &[u8] = if codec.fits_webm() { b"webm" } else { b"matroska" };
    element(&mut body, 0x4282, kind);
    unsigned(&mut body, 0x4287, 4);
    unsigned(&mut body, 0x4285, 2);
    body
}

/// The seek head with the positions of info, tracks and cues, each in eight bytes.
fn seek_head(positions: [u64; 3]) -> Vec<u8> {
    let mut body = Vec::new();
    for (target, position) in [id::INFO, id::TRACKS, id::CUES].into_iter().zip(positions) {
        let mut seek = Vec::new();
        element(&mut seek, 0x53ab, &target.to_be_bytes());
        element(&mut seek, 0x53ac, &position.to_be_bytes());
        element(&mut body, 0x4dbb, &seek);
    }

    let mut out = Vec::new();
    element(&mut out, id::SEEK_HEAD, &body);
    out
}

/// The info element, with a time unit of one millisecond. The duration comes last, where [`Muxer::finish`] overwrites it.
fn info() -> Vec<u8> {
    let mut body = Vec::new();
    unsigned(&mut body, 0x2a_d7b1, 1_000_000);
    element(&mut body, 0x4d80, b"starling");
    element(&mut body, 0x5741, b"starling");
    element(&mut body, 0x4489, &0f64.to_be_bytes());
    let mut out = Vec::new();
    element(&mut out, id::INFO, &body);
    out
}

fn tracks(codec: Codec, parameters: Option<&VideoParameters>, rotation: Rotation) -> Vec<u8> {
    let mut track = Vec::new();
    unsigned(&mut track, 0xd7, 1);
    unsigned(&mut track, 0x73c5, 1);
    unsigned(&mut track, 0x83, if codec.is_video() { 1 } else { 2 });
    unsigned(&mut track, 0x9c, 0);

    let name = match codec {
        Codec::Opus | Codec::Red => "A_OPUS",
        Codec::Vp8 => "V_VP8",
        Codec::Vp9 => "V_VP9",
        Codec::H264 => "V_MPEG4/ISO/AVC",
        Codec::Av1 => "V_AV1",
        Codec::H265 => "V_MPEGH/ISO/HEVC",
        Codec::Pcmu | Codec::Pcma => "A_MS/ACM",
    };
    element(&mut track, 0x86, name.as_bytes());

    if let Some(parameters) = parameters {
        if !parameters.codec_private.is_empty() {
            element(&mut track, 0x63a2, &parameters.codec_private);
        }
        let mut video = Vec::new();
        unsigned(&mut video, 0xb0, u64::from(parameters.width));
        unsigned(&mut video, 0xba, u64::from(parameters.height));
        if rotation != Rotation::None {
            // A rectangular projection with a roll.
            let mut projection = Vec::new();
            unsigned(&mut projection, 0x7671, 0);
            element(&mut projection, 0x7675, &f64::from(rotation.counterclockwise_degrees()).to_be_bytes());
            element(&mut video, 0x7670, &projection);
        }
        element(&mut track, 0xe0, &video);
    } else if matches!(codec, Codec::Pcmu | Codec::Pcma) {
        // WAVEFORMATEX: the format's tag, one channel, and 8,000 samples of one byte per second.
        let format: [u16; 9] = [if codec == Codec::Pcmu { 7 } else { 6 }, 1, 8_000, 0, 8_000, 0, 1, 8, 0];
        element(&mut track, 0x63a2, format.map(u16::to_le_bytes).as_flattened());
        let mut audio = Vec::new();
        element(&mut audio, 0xb5, &8_000f64.to_be_bytes());
        element(&mut track, 0xe1, &audio);
    } else {
        element(&mut track, 0x63a2, &OPUS_HEAD);
        // Decoders need 80 ms of audio before a seek target (RFC 7845 §4.6).
        unsigned(&mut track, 0x56bb, 80_000_000);
        let mut audio = Vec::new();
        element(&mut audio, 0xb5, &48_000f64.to_be_bytes());
        unsigned(&mut audio, 0x9f, 2);
        element(&mut track, 0xe1, &audio);
    }

    let mut body = Vec::new();
    element(&mut body, 0xae, &track);
    let mut out = Vec::new();
    element(&mut out, id::TRACKS, &body);
    out
}

/// Opus identification header (RFC 7845 §5.1): version 1, two channels, no pre-skip, 48 kHz.
const OPUS_HEAD: [u8; 19] = *b"OpusHead\x01\x02\0\0\x80\xbb\0\0\0\0\0";
