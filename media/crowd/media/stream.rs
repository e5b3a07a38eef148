//! One received track: its missing packets and their NACKs, its receiver report, and what it adds to the measurements.

use super::stamp::Stamp;
use crate::counts::Counts;
use crate::options::Tile;
use starling_client::MediaKind;
use starling_client::sdp::RemoteTrack;
use starling_media::packet::rtcp::{self, ReportBlock};
use starling_media::packet::rtp::RtpHeader;
use starling_media::packet::sequence;

/// A larger step of the sequence numbers is a new start, as after the crash of a host. Stamps then show what was lost.
const GAP_MAX: u64 = 256;
/// Missing packets that are requested; further ones count as lost at once.
const MISSING_MAX: usize = 1_000;
/// Time after which a missing packet is of no more use, microseconds.
const AUDIO_WAIT_US: i64 = 300_000;
const VIDEO_WAIT_US: i64 = 1_000_000;
/// Time between two NACKs for one packet, and between two requests for a key frame, microseconds.
const NACK_INTERVAL_US: i64 = 100_000;
const PLI_INTERVAL_US: i64 = 1_000_000;
/// Time without a packet after which a track counts as missing, microseconds: several packets of a silent microphone.
const SILENCE_US: i64 = 2_000_000;

#[derive(Clone, Copy, Debug)]
struct Missing {
    sequence: u16,
    since_us: i64,
    nack_us: i64,
}

#[derive(Debug)]
pub(super) struct Stream {
    pub(super) track: RemoteTrack,
    /// The tile that the server has been sent, and the layer that it needs.
    pub(super) tile: Option<Tile>,
    pub(super) wanted_layer: usize,
    subscribed_us: i64,
    highest: Option<u64>,
    missing: Vec<Missing>,
    /// Stamp and arrival of the latest media packet.
    latest: Option<(Stamp, i64)>,
    next_pli_us: i64,
    /// Packets expected and missed since the last receiver report, and missed in all.
    expected: u64,
    missed: u64,
    missed_in_all: u64,
    /// Interarrival jitter in sixteenths of a clock tick (RFC 3550 A.8), and the last transit time.
    jitter: u32,
    transit: Option<u32>,
    /// Middle of the NTP time in the last sender report, and its arrival.
    pub(super) sender_report: Option<(u32, i64)>,
}

impl Stream {
    pub(super) fn new(track: RemoteTrack, subscribed_us: i64) -> Self {
        Self {
            track,
            tile: None,
            wanted_layer: 0,
            subscribed_us,
            highest: None,
            missing: Vec::new(),
            latest: None,
            next_pli_us: 0,
            expected: 0,
            missed: 0,
            missed_in_all: 0,
            jitter: 0,
            transit: None,
            sender_report: None,
        }
    }

    /// The same track in a later answer. If a new host gives it another SSRC, the stamps still show what was lost in between.
    pub(super) fn continued_as(self, track: &RemoteTrack) -> Self {
        if self.track == *track {
            return self;
        }
        Self { latest: self.latest, ..Self::new(track.clone(), self.subscribed_us) }
    }

    /// Accepts any sequence number next: another server numbers the packets.
    pub(super) fn restart(&mut self) {
        self.highest = None;
        self.transit = None;
    }

    /// Seat of the publisher, once a packet has arrived.
    pub(super) fn seat(&self) -> Option<u32> {
        self.latest.map(|(stamp, _)| stamp.seat)
    }

    pub(super) fn is_flowing(&self, now_us: i64) -> bool {
        self.latest.is_some_and(|(_, at_us)| now_us - at_us < SILENCE_US)
    }

    /// Whether a packet is overdue. Unlike for [`Self::is_flowing`], a new subscription has time for its first one.
    pub(super) fn is_silent(&self, now_us: i64) -> bool {
        now_us - self.subscribed_us >= SILENCE_US && !self.is_flowing(now_us)
    }

    /// Handles a packet with the track's own SSRC.
    pub(super) fn receive(&mut self, header: &RtpHeader, stamp: Option<Stamp>, at_us: i64, counts: &mut Counts) {
        let number = self.highest.map(|highest| (highest, sequence::unwrap(highest, header.sequence)));
        let gap = match number {
            Some((highest, number)) if number <= highest && highest - number <= MISSING_MAX as u64 => {
                return self.repair(header.sequence, header.marker, stamp, at_us, counts);
            }
            Some((highest, number)) => number.checked_sub(highest + 1).filter(|gap| *gap <= GAP_MAX),
            None => None,
        };

        self.highest = match number {
            Some((_, number)) if gap.is_some() => Some(number),
            _ => Some(sequence::first(header.sequence)),
        };

        let missed = gap.unwrap_or(0);
        self.expected = self.expected + missed + 1;
        self.missed += missed;

        for behind in (1..=missed as u16).rev() {
            if self.missing.len() < MISSING_MAX {
                self.missing.push(Missing {
                    sequence: header.sequence.wrapping_sub(behind),
                    since_us: at_us,
                    nack_us: 0,
                });
            } else {
                self.count_lost(1, counts);
            }
        }

        let Some(stamp) = stamp else { return };
        // Servers may leave out temporal layers of video on purpose, but no audio.
        if let Some((before, _)) = self.latest.filter(|(before, _)| before.layer == stamp.layer)
            && (gap.is_none() || self.track.kind == MediaKind::Audio)
        {
            self.count_lost(u64::from(stamp.number.saturating_sub(before.number)).saturating_sub(missed + 1), counts);
        }

        self.latest = Some((stamp, at_us));
        self.count(header.marker, stamp, at_us, counts);
        let transit = super::rtp_writer::timestamp(self.track.kind, at_us).wrapping_sub(header.timestamp);
        let change =
            transit.wrapping_sub(self.transit.replace(transit).unwrap_or(transit)).cast_signed().unsigned_abs();
        self.jitter = self.jitter + change.min(self.track.kind.clock_rate()) - ((self.jitter + 8) >> 4);
    }

    /// Handles a late or repeated packet. It counts only if it was missing.
    pub(super) fn repair(
        &mut self,
        sequence: u16,
        marker: bool,
        stamp: Option<Stamp>,
        at_us: i64,
        counts: &mut Counts,
    ) {
        let Some(at) = self.missing.iter().position(|missing| missing.sequence == sequence) else { return };
        self.missing.remove(at);
        if let Some(stamp) = stamp {
            counts.packets_repaired += 1;
            self.count(marker, stamp, at_us, counts);
        }
    }

    fn count(&self, marker: bool, stamp: Stamp, at_us: i64, counts: &mut Counts) {
        counts.packets_received += 1;
        let is_frame = marker && self.track.kind == MediaKind::Video;
        if is_frame || self.track.kind == MediaKind::Audio {
            let of_kind = if is_frame { &mut counts.video_delay } else { &mut counts.audio_delay };
            of_kind.record_us(stamp.delay_us(at_us));
            counts.delay.record_us(stamp.delay_us(at_us));
            counts.audio_received += u64::from(!is_frame);
        }

        if let Some(frames) = counts.frames.get_mut(usize::from(stamp.layer))
            && is_frame
        {
            *frames += 1;
            counts.frames_as_wanted += u64::from(usize::from(stamp.layer) >= self.wanted_layer);
        }
    }

    fn count_lost(&self, packets: u64, counts: &mut Counts) {
        counts.packets_lost += packets;
        if self.track.kind == MediaKind::Audio {
            counts.audio_lost += packets;
        }
    }

    pub(super) fn has_missing(&self) -> bool {
        !self.missing.is_empty()
    }

    /// Appends the NACKs that are due. Packets that have been missing for too long count as lost, and video then needs a key frame.
    pub(super) fn write_requests(&mut self, sender: u32, now_us: i64, counts: &mut Counts, out: &mut Vec<u8>) {
        let is_video = self.track.kind == MediaKind::Video;
        let wait_us = if is_video { VIDEO_WAIT_US } else { AUDIO_WAIT_US };
        let lost = self.missing.extract_if(.., |missing| now_us - missing.since_us > wait_us).count();
        self.count_lost(lost as u64, counts);

        if lost > 0 && is_video && self.next_pli_us <= now_us {
            self.next_pli_us = now_us + PLI_INTERVAL_US;
            rtcp::pli(out, sender, self.track.ssrc);
        }

        let due = self.missing.iter_mut().filter(|missing| missing.nack_us <= now_us).take(GAP_MAX as usize);
        let requested: Vec<u16> = due
            .map(|missing| {
                missing.nack_us = now_us + NACK_INTERVAL_US;
                missing.sequence
            })
            .collect();
        rtcp::nack(out, sender, self.track.ssrc, &requested);
    }

    /// Returns the report block since the previous one; `None` without packets.
    pub(super) fn report(&mut self, now_us: i64) -> Option<ReportBlock> {
        let expected = std::mem::take(&mut self.expected);
        let missed = std::mem::take(&mut self.missed);
        self.missed_in_all += missed;

        let since = |at_us: i64| ((now_us - at_us).max(0) * 65_536 / 1_000_000) as u32;
        let (last_sr, delay) = self.sender_report.map_or((0, 0), |(ntp, at_us)| (ntp, since(at_us)));
        Some(ReportBlock {
            ssrc: self.track.ssrc,
            fraction_lost: (missed * 256).checked_div(expected)? as u8,
            cumulative_lost: i32::try_from(self.missed_in_all).unwrap_or(i32::MAX),
            highest: self.highest?.wrapping_sub(sequence::FIRST_EXTENDED) as u32,
            jitter: self.jitter >> 4,
            last_sr,
            delay,
        })
    }
}
