//! The received tracks of one client. It sends the RTCP of a browser, without which the server's congestion control would do no work,
//! and requests the size of each tile.

use super::arrivals::Arrivals;
use super::stamp::Stamp;
use super::stream::Stream;
use crate::counts::Counts;
use crate::options::Behaviour;
use starling_client::MediaKind;
use starling_client::sdp::{RemoteTrack, TRANSPORT_SEQUENCE};
use starling_media::packet::rtcp;
use starling_media::packet::rtp::RtpHeader;
use starling_protocol::livekit::{UpdateTrackSettings, VideoQuality};

/// Intervals of transport-wide feedback and of receiver reports, microseconds. The first is libwebrtc's 100 ms, less the variation of
/// the caller's turns.
const FEEDBACK_INTERVAL_US: i64 = 95_000;
const REPORT_INTERVAL_US: i64 = 1_000_000;
/// SSRC of the feedback: libwebrtc's for a receiver.
const SENDER_SSRC: u32 = 1;
/// Blocks in one receiver report.
const BLOCKS_MAX: usize = 31;
/// Estimate for a server that wants REMB instead of transport-wide feedback, bits per second: a line that is never the limit.
const REMB_BPS: u32 = 100_000_000;

#[derive(Debug)]
pub(crate) struct Receiver {
    streams: Vec<Stream>,
    /// SSRCs of media and of retransmissions, sorted, with the positions of their streams.
    routes: Vec<(u32, usize)>,
    arrivals: Arrivals,
    line_bps: Option<u32>,
    has_missing: bool,
    /// A tile may differ from the one that the server has been sent.
    needs_tiles: bool,
    /// Frames per second that the tiles need, and the time up to which they are counted.
    wanted_fps: u32,
    counted_us: i64,
    feedback_us: i64,
    report_us: i64,
}

impl Receiver {
    pub(crate) fn new(line_bps: Option<u32>, now_us: i64) -> Self {
        Self {
            streams: Vec::new(),
            routes: Vec::new(),
            arrivals: Arrivals::new(line_bps),
            line_bps,
            has_missing: false,
            needs_tiles: false,
            wanted_fps: 0,
            counted_us: now_us,
            feedback_us: now_us,
            report_us: now_us,
        }
    }

    /// Applies the tracks of an answer.
    pub(crate) fn set_tracks(&mut self, tracks: &[RemoteTrack], now_us: i64) {
        let mut before = std::mem::take(&mut self.streams);
        let stream = |track: &RemoteTrack| match before.iter().position(|stream| stream.track.sid == track.sid) {
            Some(at) => before.swap_remove(at).continued_as(track),
            None => Stream::new(track.clone(), now_us),
        };
        self.streams = tracks.iter().map(stream).collect();

        let ssrcs = |(at, track): (usize, &RemoteTrack)| {
            track.rtx_ssrc.into_iter().chain([track.ssrc]).map(move |ssrc| (ssrc, at))
        };
        self.routes = tracks.iter().enumerate().flat_map(ssrcs).collect();
        self.routes.sort_unstable();
        self.needs_tiles = true;
    }

    /// Continues with another server, which has its own sequence numbers.
    pub(crate) fn restart(&mut self) {
        self.arrivals = Arrivals::new(self.line_bps);
        self.streams.iter_mut().for_each(Stream::restart);
    }

    /// Has all tiles requested again, as the SDKs do after a resume.
    pub(crate) fn repeat_tiles(&mut self) {
        self.streams.iter_mut().for_each(|stream| stream.tile = None);
        self.needs_tiles = true;
    }

    /// Requests the tiles that have changed. `send` returns false if the request has to wait.
    pub(crate) fn request_tiles(&mut self, behaviour: &Behaviour, mut send: impl FnMut(UpdateTrackSettings) -> bool) {
        if !std::mem::take(&mut self.needs_tiles) {
            return;
        }

        self.wanted_fps = 0;
        for stream in self.streams.iter_mut().filter(|stream| stream.track.kind == MediaKind::Video) {
            let Some(tile) = behaviour.tile(stream.seat()) else { continue };
            stream.wanted_layer = tile.layer(behaviour.layers);
            self.wanted_fps += behaviour.layers.get(stream.wanted_layer).map_or(0, |layer| layer.fps);

            if stream.tile != Some(tile) {
                let settings = UpdateTrackSettings {
                    track_sids: vec![stream.track.sid.clone()],
                    quality: VideoQuality::High as i32,
                    width: tile.width.into(),
                    height: tile.height.into(),
                    ..Default::default()
                };
                stream.tile = send(settings).then_some(tile);
                self.needs_tiles |= stream.tile.is_none();
            }
        }
    }

    /// Number of audio tracks of which no packet has arrived recently.
    pub(crate) fn silent_tracks(&self, now_us: i64) -> usize {
        self.streams.iter().filter(|stream| stream.track.kind == MediaKind::Audio && stream.is_silent(now_us)).count()
    }

    fn position(&self, ssrc: u32) -> Option<usize> {
        self.routes.binary_search_by_key(&ssrc, |(ssrc, _)| *ssrc).ok().map(|at| self.routes[at].1)
    }

    /// Handles a decrypted packet that arrived at `at_us`.
    pub(crate) fn handle_rtp(&mut self, header: &RtpHeader, packet: &[u8], at_us: i64, counts: &mut Counts) {
        let Some(at_us) = self.arrivals.pass_line(packet.len(), at_us) else { return };
        if let Some(&[high, low]) = header.extension(packet, TRANSPORT_SEQUENCE) {
            self.arrivals.record(u16::from_be_bytes([high, low]), at_us);
        }

        let Some(position) = self.position(header.ssrc) else { return };
        let payload = header.payload(packet).ok().and_then(|range| packet.get(range)).unwrap_or_default();
        let stream = &mut self.streams[position];
        let stamp = Stamp::read(payload);
        if header.ssrc == stream.track.ssrc {
            self.needs_tiles |= stream.seat().is_none() && stamp.is_some();
            stream.receive(header, stamp, at_us, counts);
            self.has_missing |= stream.has_missing();
        } else if let Some(original) = payload.first_chunk() {
            stream.repair(u16::from_be_bytes(*original), header.marker, stamp, at_us, counts);
        }
    }

    pub(crate) fn handle_sender_report(&mut self, ssrc: u32, ntp: u64, at_us: i64) {
        if let Some(position) = self.position(ssrc) {
            self.streams[position].sender_report = Some(((ntp >> 16) as u32, at_us));
        }
    }

    /// Sends the RTCP packets that are due. `packet` is an empty buffer.
    pub(crate) fn poll(&mut self, now_us: i64, counts: &mut Counts, packet: &mut Vec<u8>, mut send: impl FnMut(&[u8])) {
        let elapsed_us = now_us - std::mem::replace(&mut self.counted_us, now_us);
        counts.milliframes_wanted += (elapsed_us.max(0).cast_unsigned() * u64::from(self.wanted_fps) + 500) / 1_000;
        let mut flush = |packet: &mut Vec<u8>| {
            if !packet.is_empty() {
                send(packet);
                packet.clear();
            }
        };

        if std::mem::take(&mut self.has_missing) {
            for stream in self.streams.iter_mut().filter(|stream| stream.has_missing()) {
                stream.write_requests(SENDER_SSRC, now_us, counts, packet);
                self.has_missing |= stream.has_missing();
                flush(packet);
            }
        }

        if let Some((ssrc, _)) = self.routes.first()
            && self.feedback_us <= now_us
        {
            self.feedback_us = now_us + FEEDBACK_INTERVAL_US;
            let media = self.position(*ssrc).map_or(*ssrc, |position| self.streams[position].track.ssrc);
            self.arrivals.write(SENDER_SSRC, media, now_us, packet);
            flush(packet);
        }

        if self.report_us <= now_us {
            self.report_us = now_us + REPORT_INTERVAL_US;
            let blocks: Vec<_> = self.streams.iter_mut().filter_map(|stream| stream.report(now_us)).collect();
            for blocks in blocks.chunks(BLOCKS_MAX) {
                rtcp::receiver_report(packet, SENDER_SSRC, blocks);
                flush(packet);
            }

            let videos = self.streams.iter().filter(|stream| stream.track.kind == MediaKind::Video);
            let ssrcs: Vec<u32> =
                if self.arrivals.is_used() { Vec::new() } else { videos.map(|stream| stream.track.ssrc).collect() };
            if !ssrcs.is_empty() {
                rtcp::remb(packet, SENDER_SSRC, self.line_bps.unwrap_or(REMB_BPS).into(), &ssrcs);
                flush(packet);
            }
        }
    }

    /// Tracks of which a packet has arrived recently.
    pub(crate) fn flowing_tracks(&self, now_us: i64) -> usize {
        self.streams.iter().filter(|stream| stream.is_flowing(now_us)).count()
    }
}
