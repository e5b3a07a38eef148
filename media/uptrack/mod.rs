//! Incoming RTP of one peer: binds streams, unwraps RTX, drops duplicates, requests missing packets and reports
//! arrivals.
//!
//! Input is decrypted RTP, output is RTCP appended to a buffer. The caller passes the time.

mod accepted;
mod arrivals;
mod binding;
mod feedback;
mod flexfec;
mod key_frame;
mod missing;
mod reception;
mod redundancy;
mod state;
mod stream;
mod window;

#[cfg(test)]
mod tests;

pub use accepted::{Accepted, AudioLevel, EXTENSION_BYTES_MAX, ExtensionBytes};
pub use feedback::{COMPOUND_BYTES_MAX, FEEDBACK_SSRC};
pub use state::{UptracksState, UptracksStateError};

use crate::codec::{Codec, ExtensionIds, Kind, Payload, ReceiveSection};
use crate::command::LayerSnapshot;
use crate::id::TrackKey;
use crate::packet::rtp::{self, RtpHeader};
use crate::prefetch::prefetch_slice;
use arrivals::Arrivals;
use flexfec::FlexFecDecoder;
use reception::SenderReport;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};
use stream::{Extensions, MediaPacket, ReceivedPacket, Stream};

/// Streams of one peer: 3 layers for each of the 64 tracks that a participant may publish by default.
pub const STREAMS_MAX: usize = 192;

/// Streams of one peer that FlexFEC repairs; each needs up to 350 kB. Further ones have retransmissions only.
const FLEXFEC_STREAMS_MAX: usize = 4;

/// Longest round-trip time in microseconds with which repeated audio arrives before it is played. libwebrtc's jitter buffer
/// grows to the delay of repeated packets, which would become noticeable in a conversation.
const AUDIO_RTT_MAX_US: i64 = 150_000;

/// Dropped packets and sent requests of one peer since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UptrackCounters {
    /// Packets whose SSRC is not bound to a stream.
    pub unbound: u64,
    /// Streams refused because of [`STREAMS_MAX`].
    pub streams_refused: u64,
    /// Packets with invalid padding, an unknown payload type or an unreadable payload.
    pub malformed: u64,
    /// Unreadable dependency descriptors; their packets were forwarded.
    pub descriptors_refused: u64,
    /// Packets received before, including redundant retransmissions.
    pub duplicates: u64,
    /// Packets older than the window or the stream.
    pub stale: u64,
    /// Padding-only packets.
    pub padding: u64,
    /// Key-frame requests sent.
    pub key_frame_requests: u64,
    /// Packets requested again by NACKs.
    pub packets_requested: u64,
}

/// Statistics of one layer since the previous call of [`Uptracks::track_stats`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TrackStats {
    /// The track.
    pub track: TrackKey,
    /// Simulcast layer, 0 lowest.
    pub layer: u8,
    /// Packets expected by their sequence numbers.
    pub expected: u64,
    /// Expected packets that never arrived, not even as a retransmission.
    pub lost: u64,
    /// Packets that arrived only as a retransmission.
    pub recovered: u64,
    /// Interarrival jitter in milliseconds.
    pub jitter_ms: f32,
    /// Round-trip time in milliseconds, once measured.
    pub rtt_ms: Option<f32>,
    /// Bits per second.
    pub bitrate_bps: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Route {
    stream: usize,
    /// Whether the SSRC carries retransmissions of the stream.
    repair: bool,
}

/// One peer's incoming RTP.
#[derive(Debug)]
pub struct Uptracks {
    /// Time of creation. All times that end in `_us` count microseconds from here, plus `clock_offset_us`.
    epoch: Instant,
    /// Clock reading at `epoch`; not 0 if the state was imported.
    clock_offset_us: i64,
    extensions: ExtensionIds,
    sections: Vec<ReceiveSection>,
    streams: Vec<Option<Stream>>,
    /// At most two SSRCs per stream.
    routes: BTreeMap<u32, Route>,
    /// SSRCs that a newer one has replaced, each with the time until which its late packets are ignored.
    replaced_ssrcs: VecDeque<(u32, i64)>,
    flexfec: Vec<FlexFecDecoder>,
    arrivals: Arrivals,
    rtt_us: Option<i64>,
    next_report_us: Option<i64>,
    /// Index of the first stream in the next receiver report; not 0 if the last one could not cover all streams.
    next_reported: usize,
    /// Whether the client may be asked to repeat audio without RTX.
    repeats_audio: bool,
    counters: UptrackCounters,
    /// Buffer for sequence numbers to request, reused.
    due: Vec<u16>,
}

impl Uptracks {
    /// Starts without sections: every packet is dropped until [`Uptracks::configure`].
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            epoch: now,
            clock_offset_us: 0,
            extensions: ExtensionIds::default(),
            sections: Vec::new(),
            streams: Vec::new(),
            routes: BTreeMap::new(),
            replaced_ssrcs: VecDeque::new(),
            flexfec: Vec::new(),
            arrivals: Arrivals::default(),
            rtt_us: None,
            next_report_us: None,
            next_reported: 0,
            repeats_audio: false,
            counters: UptrackCounters::default(),
            due: Vec::new(),
        }
    }

    /// Replaces the list of sections. Streams end if their track has no section any more.
    pub fn configure(&mut self, _now: Instant, extensions: ExtensionIds, sections: Vec<ReceiveSection>) {
        self.extensions = extensions;
        let protected = sections.iter().filter_map(|section| section.flexfec).take(FLEXFEC_STREAMS_MAX);
        if !protected.clone().eq(self.flexfec.iter().map(|decoder| decoder.streams)) {
            self.flexfec = protected.map(FlexFecDecoder::new).collect();
        }

        self.sections = sections;
        for index in 0..self.streams.len() {
            let Some(stream) = self.streams.get_mut(index).and_then(Option::as_mut) else { continue };
            let kept = |section: &ReceiveSection| section.mid == stream.mid && section.track == stream.track;
            match self.sections.iter().position(kept) {
                Some(section) => stream.section = section,
                None => drop(self.remove(index)),
            }
        }
    }

    /// Sets whether the client may be asked to repeat audio without RTX. Without RTX, clients repeat a packet with the same
    /// SRTP index and changed header extensions, which not every cipher allows.
    pub const fn allow_repeated_audio(&mut self, allowed: bool) {
        self.repeats_audio = allowed;
    }

    /// Whether to request lost packets of a payload type. libwebrtc repeats Opus although its offers do not contain NACK
    /// for it.
    fn requests(&self, payload: &Payload) -> bool {
        let answered = payload.nack || matches!(payload.codec, Codec::Opus | Codec::Red);
        let in_time = self.rtt_us.is_none_or(|rtt| rtt <= AUDIO_RTT_MAX_US);
        payload.codec.kind() == Kind::Video || answered && in_time && (payload.rtx_pt.is_some() || self.repeats_audio)
    }

    /// Processes one decrypted RTP packet. Returns the packet to forward, if any.
    pub fn handle_rtp(&mut self, now: Instant, header: &RtpHeader, packet: &[u8]) -> Option<Accepted> {
        let at_us = self.micros(now);
        let extensions = Extensions::read(&self.extensions, header, packet);
        if let Some(sequence) = extensions.transport_cc {
            self.arrivals.record(at_us, sequence, header.ssrc);
        }
        self.receive(at_us, &ReceivedPacket { header, packet, extensions }, false)
    }

    /// Returns a lost packet that FlexFEC has restored, with its bytes. Call it after [`Uptracks::handle_rtp`] until it returns
    /// `None`.
    pub fn recover_protected(&mut self, now: Instant) -> Option<(Accepted, Vec<u8>)> {
        loop {
            let packet = self.flexfec.iter_mut().find_map(FlexFecDecoder::restore)?;
            let Ok(header) = rtp::parse(&packet) else { continue };
            let extensions = Extensions::read(&self.extensions, &header, &packet);
            let restored = ReceivedPacket { header: &header, packet: &packet, extensions };
            if let Some(accepted) = self.receive(self.micros(now), &restored, true) {
                return Some((accepted, packet));
            }
        }
    }

    fn receive(&mut self, at_us: i64, wire: &ReceivedPacket<'_>, is_restored: bool) -> Option<Accepted> {
        let header = wire.header;
        let packet = wire.packet;
        for decoder in &mut self.flexfec {
            if header.ssrc == decoder.streams.protected_ssrc {
                decoder.add_media(&self.extensions, header, packet);
            } else if header.ssrc == decoder.streams.ssrc {
                let payload = header.payload(packet).ok().and_then(|payload| packet.get(payload));
                self.counters.malformed += u64::from(!decoder.add_repair(payload.unwrap_or_default()));
                return None;
            }
        }

        let known = self.routes.get(&header.ssrc).copied();
        let Some(route) = known.or_else(|| self.bind(at_us, header, &wire.extensions)) else {
            self.counters.unbound += 1;
            return None;
        };

        let section = self.sections.get(self.streams.get(route.stream)?.as_ref()?.section)?;
        let Ok(payload) = header.payload(packet) else {
            self.counters.malformed += 1;
            return None;
        };

        let table = section.payloads.iter().find(|payload| {
            if route.repair { payload.rtx_pt == Some(header.payload_type) } else { payload.pt == header.payload_type }
        });
        let Some(table) = table else {
            self.counters.malformed += 1;
            if !route.repair {
                self.streams.get_mut(route.stream)?.as_mut()?.skip(header.sequence);
            }
            return None;
        };

        let codec = table.codec;
        let nack = self.requests(table);
        let mut media = MediaPacket { sequence: header.sequence, payload, codec, nack, recovered: is_restored };
        if route.repair {
            let (original, _) = packet.get(media.payload.clone())?.split_first_chunk::<2>().or_else(|| {
                self.counters.padding += 1;
                None
            })?;
            media.sequence = u16::from_be_bytes(*original);
            media.payload.start += 2;
            media.recovered = true;

            if media.payload.is_empty() {
                self.counters.padding += 1;
                return None;
            }
        }

        // A restored packet is no answer to a NACK, so its delay is no round-trip time.
        let rtt_us = if is_restored { &mut None } else { &mut self.rtt_us };
        let stream = self.streams.get_mut(route.stream)?.as_mut()?;
        let mut accepted = stream.accept(at_us, wire, media, rtt_us, &mut self.counters)?;
        accepted.stream = route.stream;
        Some(accepted)
    }

    /// Starts loading the tables that every packet needs.
    pub(crate) fn prefetch_streams(&self) {
        prefetch_slice(&self.streams);
        prefetch_slice(&self.sections);
    }

    /// Records the publisher's clock from a sender report.
    pub fn handle_sender_report(&mut self, now: Instant, ssrc: u32, ntp: u64, rtp: u32) {
        let at_us = self.micros(now);
        if let Some(stream) = self.stream_of(ssrc) {
            stream.reception.sender_report = Some(SenderReport { ntp, rtp, at_us });
        }
    }

    /// Processes a BYE. The SSRC stays bound: libwebrtc sends BYE for a layer that it pauses, and later continues with
    /// the same SSRC without sending MID and RID again.
    pub fn handle_bye(&mut self, ssrc: u32) {
        if let Some(stream) = self.stream_of(ssrc) {
            stream.missing.clear();
            stream.key_frames.arrived();
        }
    }

    /// Requests a key frame of a layer. [`Uptracks::handle_timeout`] sends the request as soon as the throttle allows
    /// and repeats it until a key frame arrives. If the layer has no stream of its own (SVC), the request is for the
    /// track's only stream.
    pub fn request_key_frame(&mut self, now: Instant, track: TrackKey, layer: u8) {
        let at_us = self.micros(now);
        let mut streams = self.streams.iter().flatten().filter(|stream| stream.track == track);
        let exact = streams.any(|stream| stream.layer == layer);
        let single = self.streams.iter().flatten().filter(|stream| stream.track == track).count() == 1;
        for stream in self.streams.iter_mut().flatten().filter(|stream| stream.track == track) {
            if (stream.layer == layer || (!exact && single)) && stream.kind == Kind::Video {
                stream.key_frames.request(at_us);
            }
        }
    }

    /// Withdraws the requests that this packet answers, if it starts a key frame.
    pub fn answer_key_frame_requests(&mut self, accepted: &Accepted) {
        if let Some(Some(stream)) = self.streams.get_mut(accepted.stream)
            && accepted.info.key_frame
            && accepted.info.frame_start
        {
            stream.key_frames.arrived();
        }
    }

    /// Returns a layer whose video cannot be decoded before its next key frame, because packets were lost for good.
    /// Returns it once for each loss.
    pub fn take_broken_layer(&mut self) -> Option<(TrackKey, u8)> {
        let stream = self.streams.iter_mut().flatten().find(|stream| stream.is_broken)?;
        stream.is_broken = false;
        Some((stream.track, stream.layer))
    }

    /// Returns a snapshot of every stream.
    #[must_use]
    pub fn layers(&self) -> Vec<LayerSnapshot> {
        let snapshot = |stream: &Stream| LayerSnapshot {
            track: stream.track,
            layer: stream.layer,
            ssrc: stream.ssrc,
            packets: stream.reception.packets(),
            missing: stream.reception.missing(&stream.window),
            recovered: stream.reception.recovered(),
            nacked: stream.reception.nacked,
            bitrate_bps: stream.reception.rate_bps(),
        };
        self.streams.iter().flatten().map(snapshot).collect()
    }

    /// Returns the statistics of every stream since the previous call.
    pub fn track_stats(&mut self, now: Instant) -> Vec<TrackStats> {
        let at_us = self.micros(now);
        let rtt_ms = self.rtt_us.map(|rtt| rtt as f32 / 1000.0);
        let stats = |stream: &mut Stream| {
            let interval = stream.reception.interval(at_us, &stream.window);
            let clock = stream.codec.map_or(90_000, Codec::clock_rate);
            TrackStats {
                track: stream.track,
                layer: stream.layer,
                expected: interval.expected,
                lost: interval.lost,
                recovered: interval.recovered,
                jitter_ms: stream.reception.jitter() as f32 * 1000.0 / clock as f32,
                rtt_ms,
                bitrate_bps: interval.bitrate_bps,
            }
        };
        self.streams.iter_mut().flatten().map(stats).collect()
    }

    /// Returns the round-trip time, once measured.
    #[must_use]
    pub fn rtt(&self) -> Option<Duration> {
        self.rtt_us.map(|rtt| Duration::from_micros(rtt.max(0).cast_unsigned()))
    }

    /// Adds a round-trip time sample from elsewhere, for example from a report block about outgoing RTP.
    pub fn observe_rtt(&mut self, sample: Duration) {
        stream::smooth(&mut self.rtt_us, i64::try_from(sample.as_micros()).unwrap_or(i64::MAX));
    }

    /// Returns the counters.
    #[must_use]
    pub const fn counters(&self) -> UptrackCounters {
        self.counters
    }

    /// Returns the track and layer that an SSRC carries.
    #[must_use]
    pub fn layer_of(&self, ssrc: u32) -> Option<(TrackKey, u8)> {
        let route = self.routes.get(&ssrc).filter(|route| !route.repair)?;
        let stream = self.streams.get(route.stream)?.as_ref()?;
        Some((stream.track, stream.layer))
    }

    /// Returns the sections that the peer sends.
    #[must_use]
    pub fn sections(&self) -> &[ReceiveSection] {
        &self.sections
    }

    fn stream_of(&mut self, ssrc: u32) -> Option<&mut Stream> {
        let route = self.routes.get(&ssrc).filter(|route| !route.repair)?;
        self.streams.get_mut(route.stream)?.as_mut()
    }

    fn micros(&self, now: Instant) -> i64 {
        let elapsed = now.saturating_duration_since(self.epoch).as_micros();
        self.clock_offset_us.saturating_add(i64::try_from(elapsed).unwrap_or(i64::MAX))
    }

    /// Converts a clock reading to an `Instant`; readings before `epoch` become `epoch`.
    fn instant(&self, at_us: i64) -> Instant {
        let since = at_us.saturating_sub(self.clock_offset_us).max(0).cast_unsigned();
        self.epoch + Duration::from_micros(since)
    }
}
