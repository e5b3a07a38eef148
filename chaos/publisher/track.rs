//! Published tracks without sockets or a clock: which frame of which file is due, and which simulcast layers are sent.

use super::media_file::VideoFile;
use super::packetizer::Packetizer;
use rtc_shared::error::Error;
use std::sync::Arc;
use std::time::Duration;

/// Shortest time between two key frames on request; libwebrtc's encoder ignores earlier requests too.
const KEY_FRAME_INTERVAL: Duration = Duration::from_millis(300);
/// A layer starts when the estimated bandwidth exceeds its need by this factor, so that it does not stop at once.
const START_MARGIN: f64 = 1.15;
/// RTP clock rate of video.
const CLOCK_RATE: f64 = 90_000.0;

/// RTP packet of a track.
#[derive(Debug)]
pub(super) struct MediaPacket {
    /// Index of the simulcast layer.
    pub(super) layer: usize,
    pub(super) sequence: u64,
    pub(super) time: u32,
    pub(super) is_last_of_frame: bool,
    pub(super) payload: Vec<u8>,
}

/// One encoding of a video track.
struct Layer {
    video: Arc<VideoFile>,
    packetizer: Packetizer,
    /// Next frame of the file.
    position: usize,
    sequence: u64,
}

/// Video track with simulcast. All layers show the same moment, and a request for one yields a key frame in each, as
/// with libwebrtc's VP8 encoder.
pub(super) struct VideoTrack {
    layers: Vec<Layer>,
    frame_interval: Duration,
    /// Number of frames since the start of the track.
    frames: u32,
    /// Number of layers that are sent, from the lowest.
    pub(super) active_layers: usize,
    needs_key_frame: bool,
    last_key_frame: Duration,
    pub(super) key_frame_requests: u32,
}

impl VideoTrack {
    /// A track with these encodings, from the lowest layer to the highest, all with the same frame rate.
    pub(super) fn new(files: &[Arc<VideoFile>]) -> Self {
        let layer = |video: &Arc<VideoFile>| Layer {
            video: Arc::clone(video),
            packetizer: Packetizer::new(video.codec),
            position: 0,
            sequence: 0,
        };

        Self {
            layers: files.iter().map(layer).collect(),
            frame_interval: files.first().map_or(Duration::from_secs(1), |file| file.frame_interval),
            frames: 0,
            active_layers: files.len(),
            needs_key_frame: false,
            last_key_frame: Duration::ZERO,
            key_frame_requests: 0,
        }
    }

    /// Time of the next frame since the start of the track.
    pub(super) fn due(&self) -> Duration {
        self.frame_interval * self.frames
    }

    /// Makes the next frame a key frame.
    pub(super) fn request_key_frame(&mut self) {
        self.key_frame_requests += 1;
        self.needs_key_frame = true;
    }

    /// Bitrate of each layer, bits per second.
    pub(super) fn bitrates(&self) -> impl Iterator<Item = f64> + '_ {
        self.layers.iter().map(|layer| layer.video.bitrate())
    }

    /// Sends this number of layers from now on. A layer that starts needs a key frame.
    pub(super) fn activate(&mut self, layers: usize) {
        self.needs_key_frame |= layers > self.active_layers;
        self.active_layers = layers;
    }

    /// Packets of the next frame in all active layers.
    ///
    /// # Errors
    ///
    /// The file has a frame that is not one of its codec.
    pub(super) fn next_frame(&mut self) -> Result<Vec<MediaPacket>, Error> {
        let due = self.due();
        let is_key = self.needs_key_frame && due.saturating_sub(self.last_key_frame) >= KEY_FRAME_INTERVAL;
        let time = (due.as_secs_f64() * CLOCK_RATE) as u64 as u32;

        let mut packets = Vec::new();
        for (index, layer) in self.layers.iter_mut().enumerate() {
            if is_key {
                layer.position = layer.video.next_key_frame(layer.position);
            }

            let frame = &layer.video.frames[layer.position];
            if frame.is_key {
                self.needs_key_frame = false;
                self.last_key_frame = due;
            }

            layer.position = (layer.position + 1) % layer.video.frames.len();
            if index >= self.active_layers {
                continue;
            }

            let payloads = layer.packetizer.payloads(frame)?;
            let count = payloads.len();
            for (number, payload) in payloads.into_iter().enumerate() {
                let sequence = layer.sequence;
                let is_last_of_frame = number + 1 == count;
                packets.push(MediaPacket { layer: index, sequence, time, is_last_of_frame, payload });
                layer.sequence += 1;
            }
        }

        self.frames += 1;
        Ok(packets)
    }
}

/// Selects the layers that fit into the estimated bandwidth, as libwebrtc does: the lowest layer of each track is always
/// sent, then the second ones follow, and so on.
pub(super) fn allocate(tracks: &mut [VideoTrack], estimate: f64) {
    let mut needed: f64 = tracks.iter().filter_map(|track| track.bitrates().next()).sum();
    let mut counts: Vec<usize> = tracks.iter().map(|_| 1).collect();
    let most = tracks.iter().map(|track| track.layers.len()).max().unwrap_or(0);

    for layer in 1..most {
        for (track, count) in tracks.iter().zip(&mut counts) {
            let Some(bitrate) = track.bitrates().nth(layer) else { continue };
            if *count != layer {
                continue;
            }
            let margin = if track.active_layers > layer { 1.0 } else { START_MARGIN };
            if (needed + bitrate) * margin <= estimate {
                needed += bitrate;
                *count += 1;
            }
        }
    }

    for (track, count) in tracks.iter_mut().zip(counts) {
        track.activate(count);
    }
}

#[cfg(test)]
mod tests {
    use super::super::codec::VideoCodec;
    use super::super::media_file::Frame;
    use super::*;

    /// Ten frames per second, every fifth a key frame.
    fn file(frame_bytes: usize) -> Arc<VideoFile> {
        let frame = |index| Frame { bytes: vec![0; frame_bytes], is_key: index % 5 == 0 };
        let frame_interval = Duration::from_millis(100);
        let frames = (0..20).map(frame).collect();
        Arc::new(VideoFile { codec: VideoCodec::Vp8, width: 2, height: 2, frames, frame_interval })
    }

    #[test]
    fn a_request_yields_a_key_frame_in_all_layers() {
        let mut track = VideoTrack::new(&[file(100), file(2_000)]);
        (0..4).for_each(|_| drop(track.next_frame().unwrap()));
        track.request_key_frame();

        let packets = track.next_frame().unwrap();
        assert_eq!(packets.iter().map(|packet| packet.layer).collect::<Vec<_>>(), [0, 1, 1]);
        assert_eq!(packets[2].time, 36_000);
        assert!(packets[2].is_last_of_frame && !packets[1].is_last_of_frame);
        assert_eq!(track.layers[1].position, 6);

        track.request_key_frame();
        track.next_frame().unwrap();
        assert_eq!(track.layers[1].position, 7, "requests within 300 ms wait");
    }

    #[test]
    fn layers_follow_the_estimated_bandwidth() {
        // 8 and 160 kbit/s.
        let mut tracks = [VideoTrack::new(&[file(100), file(2_000)]), VideoTrack::new(&[file(100), file(2_000)])];
        let mut active = |estimate| {
            allocate(&mut tracks, estimate);
            tracks.each_ref().map(|track| track.active_layers)
        };
        assert_eq!(active(1e6), [2, 2]);
        assert_eq!(active(180e3), [2, 1]);
        assert_eq!(active(10e3), [1, 1]);
        assert_eq!(active(180e3), [1, 1], "a layer starts only with a margin");
        assert_eq!(active(250e3), [2, 1]);
    }
}
