//! The sending side of one peer, shared by all its subscriptions: keys, destination, extension ids, transport-wide
//! sequence numbers and bandwidth estimate.

use crate::bwe::{BandwidthEstimator, PacketId};
use crate::codec::ExtensionIds;
use crate::packet::{EncryptRtp, rtcp};
use crate::prefetch::prefetch;
use std::time::{Duration, Instant};

/// Share of the bandwidth estimate for retransmissions, and its increase with the share of lost packets: on a lossy path
/// copies are lost too, and requested packets are sent twice.
const RETRANSMIT_SHARE: f64 = 0.25;
const RETRANSMIT_SHARE_OF_LOSS: f64 = 1.5;
/// Retransmission rate in bytes per second that is always allowed: one low layer and its losses.
const RETRANSMIT_MIN_BYTES_PER_SECOND: f64 = 16_000.0;
/// The same while the path is congested: audio and some packets of key frames.
const RETRANSMIT_CONGESTED_BYTES_PER_SECOND: f64 = 4_000.0;
/// Seconds of the retransmission rate that may be spent at once: enough for a whole lost frame.
const RETRANSMIT_BURST_SECONDS: f64 = 0.5;
/// Time for which audio has transport-wide numbers after a connection has opened, and after the last video or loss. Without
/// numbers a client that only listens sends no feedback, which would cost a fifth of the CPU time for it.
const FIRST_FEEDBACK_TIME: Duration = Duration::from_secs(5);
const FEEDBACK_TIME: Duration = Duration::from_secs(30);
/// Round-trip time assumed until one is measured.
const RTT_DEFAULT: Duration = Duration::from_millis(100);

/// The sending side of one peer.
#[derive(Debug)]
pub struct PeerSender<S: EncryptRtp, D> {
    /// Encrypts RTP with the peer's keys.
    pub encryptor: S,
    /// The peer's address and socket.
    pub destination: D,
    /// Extension ids of the peer's BUNDLE group.
    pub extensions: ExtensionIds,
    /// Sender SSRC of the RTCP for this peer.
    pub reporter_ssrc: u32,
    /// Bandwidth estimator of the path.
    pub bwe: BandwidthEstimator,
    /// Last transport-wide sequence number used.
    transport_sequence: u16,
    /// Time until which audio has transport-wide numbers too.
    feedback_until: Instant,
    /// Zero of the abs-send-time.
    opened: Instant,
    rtt: Option<Duration>,
    /// The client's latest reference time, until it is answered: SSRC, middle 32 bits of the time, and arrival.
    reference_time: Option<(u32, u32, Instant)>,
    /// Bytes of retransmissions that may be sent now, and the time of the last update.
    retransmit_bytes: f64,
    retransmit_at: Instant,
}

/// The part of a [`PeerSender`] that migrates with the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PeerSenderState {
    /// Last transport-wide sequence number used.
    pub transport_sequence: u16,
    /// Sender SSRC of the RTCP for this peer.
    pub reporter_ssrc: u32,
    /// Bandwidth estimate in bits per second.
    pub estimate_bps: u64,
}

impl<S: EncryptRtp, D> PeerSender<S, D> {
    /// Creates the sending side of a peer that has just connected.
    #[must_use]
    pub fn new(encryptor: S, destination: D, extensions: ExtensionIds, reporter_ssrc: u32, now: Instant) -> Self {
        Self {
            encryptor,
            destination,
            extensions,
            reporter_ssrc,
            bwe: BandwidthEstimator::new(now),
            transport_sequence: 0,
            feedback_until: now + FIRST_FEEDBACK_TIME,
            opened: now,
            rtt: None,
            reference_time: None,
            retransmit_bytes: RETRANSMIT_MIN_BYTES_PER_SECOND * RETRANSMIT_BURST_SECONDS,
            retransmit_at: now,
        }
    }

    /// Starts loading the fields that every packet needs.
    #[inline]
    pub(crate) fn prefetch(&self) {
        prefetch(&self.encryptor);
        prefetch(&self.destination);
        prefetch(&self.extensions);
        prefetch(&self.opened);
        prefetch(&self.feedback_until);
    }

    /// Returns the state for another worker.
    #[must_use]
    pub fn export(&self) -> PeerSenderState {
        PeerSenderState {
            transport_sequence: self.transport_sequence,
            reporter_ssrc: self.reporter_ssrc,
            estimate_bps: self.bwe.estimate_bps(),
        }
    }

    /// Continues from the state of another worker.
    pub fn import(&mut self, state: PeerSenderState, now: Instant) {
        self.transport_sequence = state.transport_sequence;
        self.reporter_ssrc = state.reporter_ssrc;
        self.bwe = BandwidthEstimator::with_estimate(state.estimate_bps, now);
    }

    /// Records a client's receiver reference time report (RFC 3611 §4.4).
    pub fn handle_rrtr(&mut self, ssrc: u32, ntp: u64, now: Instant) {
        self.reference_time = Some((ssrc, (ntp >> 16) as u32, now));
    }

    /// Appends the answer to the latest reference time report, if there was one. It gives the round-trip time to clients
    /// that send no media. Without one they repeat NACKs too late.
    pub fn write_dlrr(&mut self, now: Instant, out: &mut Vec<u8>) {
        let Some((ssrc, last_rr, at)) = self.reference_time.take() else { return };
        let delay = now.saturating_duration_since(at).as_secs_f64() * 65_536.0;
        rtcp::dlrr(out, self.reporter_ssrc, ssrc, last_rr, delay as u32);
    }

    /// Adds a round-trip time sample from RTCP report blocks.
    pub fn set_rtt(&mut self, rtt: Duration) {
        self.rtt = Some(match self.rtt {
            Some(old) => (old * 7 + rtt) / 8,
            None => rtt,
        });
    }

    /// Returns the round-trip time from report blocks, or else from transport-wide feedback.
    #[must_use]
    pub fn rtt(&self) -> Option<Duration> {
        self.rtt.or_else(|| self.bwe.rtt())
    }

    pub(super) fn rtt_or_default(&self) -> Duration {
        self.rtt().unwrap_or(RTT_DEFAULT)
    }

    /// Has audio numbered for transport-wide feedback for some time, because the peer receives video or loses packets.
    pub fn request_feedback(&mut self, now: Instant) {
        self.feedback_until = now + FEEDBACK_TIME;
    }

    /// Whether audio gets transport-wide numbers.
    pub(super) fn numbers_audio(&self, now: Instant) -> bool {
        now < self.feedback_until
    }

    /// Assigns the next transport-wide sequence number to a packet of `size` bytes; `None` if the extension was not
    /// negotiated.
    pub(super) fn next_transport_sequence(
        &mut self,
        size: usize,
        packet_id: Option<PacketId>,
        now: Instant,
    ) -> Option<u16> {
        self.extensions.transport_cc?;
        self.transport_sequence = self.transport_sequence.wrapping_add(1);
        self.bwe.on_sent(self.transport_sequence, size, packet_id, now);
        Some(self.transport_sequence)
    }

    /// Returns the abs-send-time: seconds as 24-bit 6.18 fixed point.
    pub(super) fn abs_send_time(&self, now: Instant) -> u32 {
        // The field wraps every 64 s; the fraction keeps it below 2²⁴.
        let elapsed = now.saturating_duration_since(self.opened);
        let micros = elapsed.as_secs() % 64 * 1_000_000 + u64::from(elapsed.subsec_micros());
        ((micros << 18) / 1_000_000) as u32
    }

    /// Takes `bytes` from the retransmission budget. Returns `false` if less than the share `kept` of the burst would
    /// be left.
    pub(super) fn spend_retransmission_budget(&mut self, bytes: usize, kept: f64, now: Instant) -> bool {
        let rate = match self.bwe.congested_spare_bps(now) {
            Some(spare) => (spare as f64 / 8.0).max(RETRANSMIT_CONGESTED_BYTES_PER_SECOND),
            None => {
                let share = RETRANSMIT_SHARE + RETRANSMIT_SHARE_OF_LOSS * self.bwe.loss();
                (self.bwe.estimate_bps() as f64 / 8.0 * share).max(RETRANSMIT_MIN_BYTES_PER_SECOND)
            }
        };

        let elapsed = now.saturating_duration_since(self.retransmit_at).as_secs_f64();
        self.retransmit_at = now;
        self.retransmit_bytes = (self.retransmit_bytes + elapsed * rate).min(rate * RETRANSMIT_BURST_SECONDS);
        if self.retransmit_bytes < bytes as f64 + kept * rate * RETRANSMIT_BURST_SECONDS {
            return false;
        }

        self.retransmit_bytes -= bytes as f64;
        true
    }
}
