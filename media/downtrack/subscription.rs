//! One track sent to one peer. The forwarding path iterates over these records.

use super::header::Header;
use super::layer_target::LayerTarget;
use super::numbering::{Numbering, Numbers, PacketOutput};
use super::packetize::{OutgoingPacket, PayloadTable, PictureIds, body, write_packet};
use super::peer_sender::PeerSender;
use super::redundancy::{Redundancy, opus_frame};
use super::report::Reports;
use super::retransmission_limiter::RetransmissionLimiter;
use super::sent_audio::SentAudio;
use super::sink::PacketSink;
use super::state::IndexReservations;
use crate::bwe::PacketId;
use crate::codec::{Codec, Kind, PlayoutDelay, SendSection};
use crate::command::SubscriptionSnapshot;
use crate::id::TrackKey;
use crate::packet::{EncryptRtp, SourcePacket};
use crate::prefetch::prefetch;
use std::time::{Duration, Instant};

/// Number of first packets that carry the MID extension. By then the receiver has bound the SSRC to the section.
const MID_PACKETS: u64 = 50;
/// Longest MID in a one-byte extension element. Our MIDs are short numbers.
const MID_BYTES: usize = 16;
/// Interval of requests for the same key frame. `Uptracks` throttles the requests of all subscribers together.
const KEY_FRAME_INTERVAL: Duration = Duration::from_millis(500);
/// Largest difference between a mapped timestamp and the elapsed time. Beyond it the source's clock is wrong.
const TIMESTAMP_SLACK: Duration = Duration::from_secs(1);
/// Frame rate assumed for the shortest timestamp step at a layer switch.
const SWITCH_FRAME_RATE: u32 = 30;
/// Payload of a padding-only packet: one byte that counts itself (RFC 3550 §5.1).
pub(super) const PADDING: &[u8] = &[1];

/// One track sent to one peer.
#[derive(Debug)]
pub struct Subscription {
    track: TrackKey,
    kind: Kind,
    pub(super) ssrc: u32,
    pub(super) rtx_ssrc: u32,
    pub(super) payloads: PayloadTable,
    mid: [u8; MID_BYTES],
    mid_length: u8,
    /// The count of packets from which on they have no MID.
    mid_until: u64,
    playout_delay: Option<[u8; 3]>,
    pub(super) paused: bool,
    pub(super) target: Option<LayerTarget>,
    pub(super) codec: Option<Codec>,
    pub(super) numbering: Numbering,
    pub(super) counters: Counters,
    pub(super) limiter: RetransmissionLimiter,
    pub(super) reports: Reports,
    pub(super) reserved: IndexReservations,
    pub(super) started: Instant,
    /// Time at which the newest timestamp was sent.
    pub(super) last_at: Instant,
    /// Earliest time of the next key frame request.
    key_frame_due: Option<Instant>,
    /// Recent packets of a receiver of audio that loses some.
    pub(super) redundancy: Option<Box<Redundancy>>,
    pub(super) sent_audio: Option<Box<SentAudio>>,
}

/// Counts since the subscription started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Counters {
    pub(super) packets: u64,
    pub(super) octets: u64,
    pub(super) retransmissions: u64,
    pub(super) nacks: u64,
}

/// Result of [`Subscription::forward`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Forwarded {
    /// Whether a packet was committed to the sink.
    pub sent: bool,
}

/// First indices of media and of retransmissions. They are below 2¹⁵, which leaves room for reordering around the first
/// wrap (RFC 3711 §3.3.1).
const fn first_indices(section: &SendSection) -> (u16, u16) {
    let mix = section.ssrc.wrapping_mul(0x9e37_79b1);
    ((mix >> 17) as u16, (mix & 0x7fff) as u16)
}

impl Subscription {
    /// Creates the subscription of a section. Audio is forwarded at once, video after [`Subscription::set_target`].
    ///
    /// An SSRC must be used for only one subscription per peer. Otherwise its indices would start again with the same
    /// key. Pause the subscription instead, or use a new SSRC.
    #[must_use]
    pub fn new(section: &SendSection, now: Instant) -> Self {
        let (first, first_rtx) = first_indices(section);
        let mut subscription = Self {
            track: section.track,
            kind: section.kind,
            ssrc: section.ssrc,
            rtx_ssrc: section.rtx_ssrc,
            payloads: PayloadTable::new(section),
            mid: [0; MID_BYTES],
            mid_length: 0,
            mid_until: MID_PACKETS,
            playout_delay: section.playout_delay.map(PlayoutDelay::encode),
            paused: false,
            target: (section.kind == Kind::Audio).then_some(LayerTarget::WHOLE),
            codec: None,
            numbering: Numbering::new(first, first_rtx),
            counters: Counters::default(),
            limiter: RetransmissionLimiter::default(),
            reports: Reports::default(),
            reserved: IndexReservations::default(),
            started: now,
            last_at: now,
            key_frame_due: None,
            redundancy: None,
            sent_audio: None,
        };
        subscription.set_mid(&section.mid);

        subscription
    }

    /// Applies a new description of the section. With the same SSRC the numbering continues. A new SSRC starts a new
    /// numbering and must never have been used with this peer's keys.
    pub fn reconfigure(&mut self, section: &SendSection, now: Instant) {
        if section.ssrc == self.ssrc && section.rtx_ssrc != self.rtx_ssrc {
            self.rtx_ssrc = section.rtx_ssrc;
            self.numbering.next_rtx = u64::from(first_indices(section).1);
        }

        if section.ssrc != self.ssrc {
            let target = self.target;
            let paused = self.paused;
            *self = Self::new(section, now);
            self.target = target;
            self.paused = paused;
            return;
        }

        if section.track != self.track {
            self.track = section.track;
            self.redundancy = None;
            for layer in 0..3 {
                self.reports.remove_source_clock(layer);
            }
            self.numbering.end_segment();
        }

        self.payloads = PayloadTable::new(section);
        self.playout_delay = section.playout_delay.map(PlayoutDelay::encode);
        self.set_mid(&section.mid);
    }

    /// The subscribed track.
    #[must_use]
    pub fn track(&self) -> TrackKey {
        self.track
    }

    /// SSRC of the media.
    #[must_use]
    pub fn ssrc(&self) -> u32 {
        self.ssrc
    }

    /// SSRC of the retransmissions.
    #[must_use]
    pub fn rtx_ssrc(&self) -> u32 {
        self.rtx_ssrc
    }

    /// Sets the layers to send. `None` stops; video then needs a new target and a key frame.
    pub fn set_target(&mut self, target: Option<LayerTarget>) {
        if target.map(|it| it.layer) != self.target.map(|it| it.layer) {
            self.key_frame_due = None;
        }
        if target.is_none() {
            self.numbering.end_segment();
        }
        self.target = target;
    }

    /// Whether a source layer is being sent, so that its packets must not be skipped.
    #[must_use]
    pub fn is_sending(&self) -> bool {
        self.numbering.current().is_some() && !self.paused
    }

    /// The target layer, if nothing is sent until its next key frame.
    #[must_use]
    pub fn awaited_layer(&self) -> Option<u8> {
        if !self.paused && self.numbering.current().is_none() { self.target.map(|target| target.layer) } else { None }
    }

    /// Whether packets of a source layer may be sent: it is the current layer or the next one.
    #[must_use]
    pub fn accepts(&self, layer: u8) -> bool {
        let target = if self.paused { None } else { self.target };
        target.is_some_and(|target| target.layer == layer || self.numbering.current() == Some(layer))
    }

    /// Whether a packet starts a layer switch, so that earlier packets need not be sent any more.
    #[must_use]
    pub fn switches_at(&self, layer: u8, packet: &SourcePacket<'_>) -> bool {
        self.numbering.current() != Some(layer) && self.accepts(layer) && self.can_start(packet)
    }

    /// Sends nothing before the next key frame of the target layer.
    pub fn stop_until_key_frame(&mut self) {
        self.numbering.end_segment();
        self.key_frame_due = None;
    }

    /// Returns the source layer being sent and the source sequence number of its newest packet.
    #[must_use]
    pub fn newest_source(&self) -> Option<(u8, u64)> {
        self.numbering.newest_source()
    }

    /// Returns the layers to send.
    #[must_use]
    pub fn target(&self) -> Option<LayerTarget> {
        self.target
    }

    /// Stops forwarding, whatever the target is.
    pub fn pause(&mut self) {
        self.paused = true;
        self.numbering.end_segment();
    }

    /// Resumes forwarding; video continues at the next key frame.
    pub fn resume(&mut self) {
        self.paused = false;
        self.key_frame_due = None;
    }

    /// Ends the mapping of a source layer whose SSRC and numbering have changed.
    pub fn source_restarted(&mut self, layer: u8) {
        self.reports.remove_source_clock(layer);
        if self.numbering.current() == Some(layer) {
            self.numbering.end_segment();
        }
    }

    /// Sets the earliest time of the next key frame request for the target layer.
    pub fn set_key_frame_due(&mut self, due: Instant) {
        self.key_frame_due = Some(due);
    }

    /// Returns the layer from which a key frame is needed, at most every 500 ms.
    pub fn wants_key_frame(&mut self, now: Instant) -> Option<u8> {
        let target = self.target?;
        if self.kind != Kind::Video || self.paused {
            return None;
        }

        let started = self.numbering.current() == Some(target.layer);
        if started && !self.numbering.needs_higher_spatial_layer(target) {
            self.key_frame_due = None;
            return None;
        }
        if self.key_frame_due.is_some_and(|due| now < due) {
            return None;
        }

        self.key_frame_due = Some(now + KEY_FRAME_INTERVAL);
        Some(target.layer)
    }

    /// Starts loading the fields that [`Self::forward`] needs for every packet.
    #[inline]
    pub(crate) fn prefetch(&self) {
        prefetch(&self.ssrc);
        prefetch(&self.payloads);
        prefetch(&self.target);
        prefetch(&self.counters);
        prefetch(&self.reserved);
        prefetch(&self.last_at);
        prefetch(&self.redundancy);
        self.numbering.prefetch();
    }

    /// Sends a source packet if it belongs to the target layers.
    #[inline]
    pub fn forward<S: EncryptRtp, K: PacketSink>(
        &mut self,
        now: Instant,
        layer: u8,
        packet: &SourcePacket<'_>,
        peer_sender: &mut PeerSender<S, K::Destination>,
        sink: &mut K,
    ) -> Forwarded {
        let nothing = Forwarded { sent: false };
        let Some(target) = self.target else { return nothing };
        if self.paused {
            return nothing;
        }
        if !self.reserved.allows_media(self.numbering.next_output()) {
            return nothing;
        }
        let Some(codec) = self.payloads.outgoing(packet.codec) else { return nothing };
        let Some(body) = body(packet, codec, self.payloads.strips_trailers) else { return nothing };

        if self.numbering.current() != Some(layer) || self.changes_codec(packet, codec) {
            if layer != target.layer || !self.can_start(packet) {
                return nothing;
            }
            let timestamp = self.mapped_timestamp(now, layer, packet);
            self.numbering.start_segment(layer, packet, timestamp, target);
            self.codec = Some(codec);
        }

        let (numbers, padding) = match self.numbering.number_packet(packet, target, !body.is_empty()) {
            PacketOutput::Send(numbers) => (numbers, false),
            PacketOutput::Pad(numbers) => (numbers, true),
            PacketOutput::Drop => return nothing,
        };

        // A late packet can have the newest timestamp too, if the packets after it were filtered out.
        let ahead = numbers.timestamp.wrapping_sub(self.numbering.last_timestamp).cast_signed() > 0;
        if ahead || self.counters.packets == 0 {
            self.numbering.last_timestamp = numbers.timestamp;
            self.last_at = now;
        }

        let repairable = !padding && self.payloads.rtx(codec).is_some();
        // Both stay `None` for subscribers without losses.
        let mut redundancy = None;
        let mut sent_audio = None;
        let is_audio = self.kind == Kind::Audio && !padding;
        if is_audio {
            redundancy = self.take_redundancy(now, packet, &peer_sender.bwe);
            sent_audio = self.sent_audio.take().filter(|sent| sent.is_wanted(now));
        }

        let red = redundancy.as_mut().zip(self.payloads.red()).and_then(|(redundancy, (red, opus))| {
            Some((red, redundancy.build(numbers.timestamp, opus, opus_frame(packet)?)?))
        });
        let (payload_type, body) = red.unwrap_or((self.payloads.media[codec as usize], body));
        let outgoing = OutgoingPacket {
            header: self.header(payload_type, packet, &numbers, padding),
            index: numbers.index,
            original_sequence: None,
            transport_cc: self.payloads.transport_cc && (self.kind == Kind::Video || peer_sender.numbers_audio(now)),
            packet_id: repairable.then_some(PacketId { ssrc: self.ssrc, sequence: numbers.index as u16, copy: 0 }),
            body: if padding { PADDING } else { body },
            picture_ids: (!padding).then_some(PictureIds { codec, picture_id: numbers.picture_id, tl0: numbers.tl0 }),
            copy: sent_audio.as_mut().map(|sent| sent.buffer(numbers.index)),
        };

        let octets = outgoing.body.len();
        let transport_number = write_packet(now, outgoing, peer_sender, sink);
        if let Some(sent) = &mut sent_audio {
            sent.set_transport_number(numbers.index, transport_number);
        }

        if is_audio {
            self.redundancy = redundancy;
            self.sent_audio = sent_audio;
        }

        self.counters.packets += 1;
        self.counters.octets += octets as u64;
        Forwarded { sent: true }
    }

    /// Returns counters for tests, metrics and the admin API.
    #[must_use]
    pub fn snapshot(&self) -> SubscriptionSnapshot {
        SubscriptionSnapshot {
            track: self.track,
            layer: self.numbering.current(),
            target: self.target.map(LayerTarget::quality),
            packets: self.counters.packets,
            retransmissions: self.counters.retransmissions,
            nacks: self.counters.nacks,
        }
    }

    /// Returns the bytes of all payloads so far.
    #[must_use]
    pub const fn octets(&self) -> u64 {
        self.counters.octets
    }

    /// Returns the layer being sent, its timestamp offset, and the newest timestamp with its time; `None` before the
    /// first packet.
    pub(super) fn clock_state(&self) -> Option<(u8, u32, (u32, Instant))> {
        let segment = self.numbering.segment()?;
        if self.counters.packets == 0 {
            return None;
        }
        Some((segment.layer, segment.timestamp_offset, (self.numbering.last_timestamp, self.last_at)))
    }

    pub(super) fn clock_rate(&self) -> u32 {
        match (self.codec, self.kind) {
            (Some(codec), _) => codec.clock_rate(),
            (None, Kind::Audio) => 48_000,
            (None, Kind::Video) => 90_000,
        }
    }

    /// Once Firefox has seen a section's MID, it drops every SSRC that has never carried it. So each RTX packet has the MID, and so have
    /// the following media packets, in case the first ones were lost.
    pub(super) fn repeat_mid(&mut self) {
        self.mid_until = self.counters.packets + MID_PACKETS;
    }

    pub(super) fn due_mid(&self) -> &[u8] {
        if self.counters.packets < self.mid_until { &self.mid[..usize::from(self.mid_length)] } else { &[] }
    }

    pub(super) fn header<'a>(
        &'a self,
        pt: u8,
        packet: &'a SourcePacket<'a>,
        numbers: &Numbers,
        padding: bool,
    ) -> Header<'a> {
        Header {
            payload_type: pt,
            marker: (packet.marker || numbers.marker) && !padding,
            padding,
            // The low half of the index is the sequence number.
            sequence: numbers.index as u16,
            timestamp: numbers.timestamp,
            ssrc: self.ssrc,
            mid: self.due_mid(),
            transport_cc: None,
            playout_delay: if padding { None } else { self.playout_delay },
            abs_send_time: 0,
            frame_number: numbers.frame_number,
            forwarded: (!padding && !packet.extension_bytes.is_empty()).then_some(packet),
        }
    }

    /// Whether the stream switches to another codec, which needs a new segment.
    fn changes_codec(&self, packet: &SourcePacket<'_>, codec: Codec) -> bool {
        self.kind == Kind::Video && self.codec.is_some_and(|old| old != codec) && self.can_start(packet)
    }

    fn can_start(&self, packet: &SourcePacket<'_>) -> bool {
        let info = &packet.info;
        let decodable = self.kind == Kind::Audio || (info.key_frame && info.frame_start && info.spatial == 0);
        decodable && !packet.payload.is_empty()
    }

    /// Returns the output timestamp of the first packet of a segment: from the publisher's clocks if both layers have
    /// one, otherwise from the elapsed time. The step is at least one frame.
    fn mapped_timestamp(&self, now: Instant, layer: u8, packet: &SourcePacket<'_>) -> u32 {
        if self.counters.packets == 0 {
            return packet.timestamp;
        }

        let rate = packet.codec.clock_rate();
        let newest = self.numbering.last_timestamp;
        let passed = now.saturating_duration_since(self.last_at).as_secs_f64() * f64::from(rate);
        let slack = TIMESTAMP_SLACK.as_secs_f64() * f64::from(rate);

        // Without a segment only padding was sent.
        let by_source = self.numbering.segment().and_then(|last| {
            if last.layer == layer {
                let mapped = packet.timestamp.wrapping_add(last.timestamp_offset);
                return Some(f64::from(mapped.wrapping_sub(newest).cast_signed()));
            }
            let old = self.reports.source(last.layer)?;
            let new = self.reports.source(layer)?;
            let source_newest = newest.wrapping_sub(last.timestamp_offset);
            Some((new.ntp_of(packet.timestamp, rate) - old.ntp_of(source_newest, rate)) * f64::from(rate))
        });

        let step = by_source.filter(|step| (step - passed).abs() <= slack).unwrap_or(passed);
        let frame = match self.kind {
            Kind::Video => rate / SWITCH_FRAME_RATE,
            Kind::Audio => 1,
        };

        // Below 2³¹, so that the receiver sees the timestamp increase.
        newest.wrapping_add((step.clamp(f64::from(frame), f64::from(i32::MAX))) as u32)
    }

    #[cfg(test)]
    pub(super) fn numbering_for_tests(&self) -> &Numbering {
        &self.numbering
    }

    fn set_mid(&mut self, mid: &str) {
        let bytes = mid.as_bytes();
        let length = if bytes.len() > MID_BYTES { 0 } else { bytes.len() };
        self.mid[..length].copy_from_slice(&bytes[..length]);
        // At most 16.
        self.mid_length = length as u8;
    }
}
