//! Packets in flight by transport-wide sequence number, and the losses that feedback reveals.

use std::time::Duration;

/// Packets kept at most, 16 bytes each: over 1 s at 10 Mbit/s.
const FLIGHT_PACKETS: usize = 1024;
/// Size of the ring at the first packet, which is enough for a listener. It doubles rather than overwrite a packet that is needed.
const FIRST_PACKETS: usize = 64;
/// Microseconds for which a packet is needed after it has arrived, to recognise its copies, and otherwise.
const ARRIVED_KEPT_US: u32 = 1_000_000;
const UNANSWERED_KEPT_US: u32 = 20_000_000;
/// Later packets that must have arrived before a missing packet counts as lost and not as reordered (three duplicates
/// in RFC 5681).
const LATER_ARRIVALS: u16 = 3;
/// Shortest time in microseconds that separates loss from reordering: a packet sent this much later has arrived, or the
/// feedback came this much later than a round trip.
const LATER_SENT_US: u32 = 15_000;
/// Missing packets that wait for the next feedback. Further ones are repaired by NACKs only.
const SUSPECTS_MAX: usize = 128;
/// Lost packets that one feedback may submit for repair. Further ones are repaired by NACKs only.
const LOST_MAX: usize = 64;
/// Oldest lost packet that is repaired without a NACK: later the receiver has requested a key frame or skipped the
/// frame.
const REPAIR_AGE_MAX: Duration = Duration::from_millis(500);
/// Copies of one packet after which it is no longer repaired without a NACK.
const COPIES_MAX: u8 = 6;
/// Transport-wide numbers before a lost copy that are searched for an earlier copy. All copies are sent within a round
/// trip.
const EARLIER_COPIES: u16 = 256;

/// The media packet that was sent with a transport-wide number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PacketId {
    /// SSRC of the media, also for a retransmission.
    pub ssrc: u32,
    /// Sequence number of the media packet.
    pub sequence: u16,
    /// 0 for the original packet, 1 for its first copy, and so on.
    pub copy: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum PacketState {
    /// No packet was sent with the number.
    #[default]
    Unused,
    /// No feedback has covered the packet.
    InFlight,
    /// Feedback covered later packets as received, but not this one.
    Suspected,
    Lost,
    Arrived,
}

#[derive(Clone, Copy, Debug, Default)]
struct Sent {
    /// Send time in microseconds since the peer was opened, modulo 2³².
    at: u32,
    /// 0 if the packet needs no repair.
    ssrc: u32,
    original: u16,
    sequence: u16,
    size: u16,
    copy: u8,
    state: PacketState,
}

impl Sent {
    fn is_needed(&self, now: u32) -> bool {
        let kept = match self.state {
            PacketState::Unused => 0,
            PacketState::Arrived => ARRIVED_KEPT_US,
            PacketState::InFlight | PacketState::Suspected | PacketState::Lost => UNANSWERED_KEPT_US,
        };
        now.wrapping_sub(self.at) < kept
    }
}

/// A packet that feedback reported as missing and that may still arrive.
#[derive(Clone, Copy, Debug)]
struct Suspect {
    sequence: u16,
    /// Packets of the current feedback that arrived before this one; `None` once that feedback is processed.
    arrived_before: Option<u16>,
}

/// A packet that feedback has just acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Arrived {
    /// Microseconds since the packet was sent.
    pub(super) age: u32,
    pub(super) size: u16,
}

/// New information from feedback about one packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StatusChange {
    Arrived(Arrived),
    /// A packet of this size is missing. A later feedback may still report it.
    Missing(u16),
}

/// The packets in flight.
#[derive(Debug, Default)]
pub(super) struct Flight {
    ring: Vec<Sent>,
    newest: u16,
    /// Number of packets that the current feedback has acknowledged, and the send time of the last one.
    arrivals: u16,
    last_arrived: Option<u32>,
    suspects: Vec<Suspect>,
    /// Lost packets to repair, in reverse order.
    lost: Vec<u16>,
}

impl Flight {
    /// Records a sent packet. `at` is in microseconds of the caller's clock, modulo 2³².
    #[inline]
    pub(super) fn sent(&mut self, sequence: u16, size: usize, packet_id: Option<PacketId>, at: u32) {
        if self.ring.len() < FLIGHT_PACKETS && self.ring.get(self.place(sequence)).is_none_or(|old| old.is_needed(at)) {
            self.grow();
        }
        self.newest = sequence;
        let PacketId { ssrc, sequence: original, copy } = packet_id.unwrap_or_default();
        let size = u16::try_from(size).unwrap_or(u16::MAX);
        let place = self.place(sequence);
        self.ring[place] = Sent { at, ssrc, original, sequence, size, copy, state: PacketState::InFlight };
    }

    /// The index of a packet in the ring, whose length is a power of two.
    fn place(&self, sequence: u16) -> usize {
        usize::from(sequence) & self.ring.len().wrapping_sub(1)
    }

    #[cold]
    fn grow(&mut self) {
        let larger = vec![Sent::default(); FIRST_PACKETS.max(2 * self.ring.len())];
        for sent in
            std::mem::replace(&mut self.ring, larger).into_iter().filter(|sent| sent.state != PacketState::Unused)
        {
            let place = self.place(sent.sequence);
            self.ring[place] = sent;
        }
    }

    fn get(&self, sequence: u16) -> Option<&Sent> {
        self.ring.get(self.place(sequence)).filter(|sent| sent.sequence == sequence)
    }

    /// Ignores later feedback about a packet.
    pub(super) fn forget(&mut self, sequence: u16) {
        let place = self.place(sequence);
        let sent = self.ring.get_mut(place);
        if let Some(sent) = sent.filter(|sent| sent.sequence == sequence) {
            sent.state = PacketState::Unused;
        }
    }

    /// Processes one status of a feedback. Returns `None` if the packet is unknown or the status is not new.
    pub(super) fn on_status(&mut self, sequence: u16, arrived: bool, now: u32) -> Option<StatusChange> {
        let place = self.place(sequence);
        let sent = self.ring.get_mut(place).filter(|sent| sent.sequence == sequence)?;
        if matches!(sent.state, PacketState::Unused | PacketState::Arrived) {
            return None;
        }

        if arrived {
            sent.state = PacketState::Arrived;
            self.arrivals = self.arrivals.saturating_add(1);
            self.last_arrived = Some(sent.at);
            return Some(StatusChange::Arrived(Arrived { age: now.wrapping_sub(sent.at), size: sent.size }));
        }

        let size = sent.size;
        let repairable = sent.ssrc != 0 && sent.copy < COPIES_MAX;
        if sent.state == PacketState::InFlight && repairable && self.suspects.len() < SUSPECTS_MAX {
            sent.state = PacketState::Suspected;
            self.suspects.push(Suspect { sequence, arrived_before: Some(self.arrivals) });
        }

        Some(StatusChange::Missing(size))
    }

    /// Ends the processing of a feedback and decides which missing packets are lost: those overtaken by enough later
    /// packets, those that had enough time to arrive, and those missing in a second feedback. `round_trip` is in
    /// microseconds.
    pub(super) fn finish_feedback(&mut self, now: u32, round_trip: Option<u32>) {
        let arrivals = std::mem::take(&mut self.arrivals);
        let last_arrived = self.last_arrived.take();
        let mask = self.place(u16::MAX);
        let ring = &mut self.ring;
        let lost = &mut self.lost;
        lost.clear();

        self.suspects.retain_mut(|suspect| {
            let sent = ring.get_mut(usize::from(suspect.sequence) & mask);
            let Some(sent) =
                sent.filter(|sent| sent.sequence == suspect.sequence && sent.state == PacketState::Suspected)
            else {
                return false;
            };

            let before = suspect.arrived_before.take();
            let later = last_arrived.map_or(0, |last| last.wrapping_sub(sent.at).cast_signed());
            let after = before.map_or(arrivals, |before| arrivals - before);
            let age = now.wrapping_sub(sent.at);
            let had_time = round_trip.is_some_and(|time| age >= time.saturating_add(LATER_SENT_US));
            let is_lost = after >= LATER_ARRIVALS
                || after > 0 && (before.is_none() || had_time)
                || later >= LATER_SENT_US.cast_signed();
            if is_lost {
                sent.state = PacketState::Lost;
                if lost.len() < LOST_MAX {
                    lost.push(suspect.sequence);
                }
            }

            !is_lost
        });

        lost.reverse();
    }

    /// Returns the next lost packet to repair. Packets of which another copy has arrived, or may still arrive, are
    /// skipped.
    pub(super) fn next_lost(&mut self, now: u32) -> Option<PacketId> {
        while let Some(sequence) = self.lost.pop() {
            let Some(sent) = self.get(sequence) else { continue };
            let age = Duration::from_micros(u64::from(now.wrapping_sub(sent.at)));
            let packet_id = PacketId { ssrc: sent.ssrc, sequence: sent.original, copy: sent.copy };
            if age <= REPAIR_AGE_MAX && !self.has_other_copy(sequence, packet_id) {
                return Some(packet_id);
            }
        }
        None
    }

    fn has_other_copy(&self, sequence: u16, packet_id: PacketId) -> bool {
        let after = self.newest.wrapping_sub(sequence).min(FLIGHT_PACKETS as u16);
        (1..=EARLIER_COPIES).any(|back| self.is_copy(sequence.wrapping_sub(back), packet_id, &[PacketState::Arrived]))
            || (1..=after).any(|ahead| {
                let hopeful = [PacketState::InFlight, PacketState::Suspected, PacketState::Arrived];
                self.is_copy(sequence.wrapping_add(ahead), packet_id, &hopeful)
            })
    }

    fn is_copy(&self, sequence: u16, packet_id: PacketId, states: &[PacketState]) -> bool {
        self.get(sequence).is_some_and(|sent| {
            sent.original == packet_id.sequence && sent.ssrc == packet_id.ssrc && states.contains(&sent.state)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SSRC: u32 = 7;

    fn packet_id(sequence: u16, copy: u8) -> Option<PacketId> {
        Some(PacketId { ssrc: SSRC, sequence, copy })
    }

    /// Packets `from..to`, each sent with the media packet of the same number.
    fn flight(from: u16, to: u16) -> Flight {
        let mut flight = Flight::default();
        for sequence in from..to {
            flight.sent(sequence, 1_000, packet_id(sequence, 0), 0);
        }
        flight
    }

    #[test]
    fn ring_grows_only_for_packets_that_are_needed() {
        let mut listener = Flight::default();
        for sequence in 0..5_000 {
            let at = u32::from(sequence) * 20_000;
            listener.sent(sequence, 100, None, at);
            assert!(listener.on_status(sequence, true, at).is_some());
        }
        assert_eq!(listener.ring.len(), FIRST_PACKETS);
        let mut unanswered = flight(0, 1_000);
        assert!((0..1_000).all(|sequence| unanswered.on_status(sequence, true, 0).is_some()));
    }

    /// Processes one feedback about `range` without `missing`. Returns the packets to repair.
    fn feedback(flight: &mut Flight, range: std::ops::Range<u16>, missing: &[u16], now: u32) -> Vec<u16> {
        for sequence in range {
            flight.on_status(sequence, !missing.contains(&sequence), now);
        }
        flight.finish_feedback(now, None);
        std::iter::from_fn(|| flight.next_lost(now)).map(|packet_id| packet_id.sequence).collect()
    }

    #[test]
    fn packet_is_lost_after_three_later_arrivals() {
        let mut flight = flight(10, 40);
        assert_eq!(feedback(&mut flight, 10..20, &[11, 12, 17], 0), [11, 12], "17 has two after it");
        assert_eq!(feedback(&mut flight, 20..21, &[], 0), [17]);
        assert_eq!(feedback(&mut flight, 10..30, &[11, 12, 17], 0), [0_u16; 0], "once");
    }

    #[test]
    fn packet_is_lost_after_arrival_of_one_sent_much_later() {
        let mut flight = flight(10, 12);
        flight.sent(12, 1_000, packet_id(12, 0), LATER_SENT_US - 1);
        assert_eq!(feedback(&mut flight, 10..13, &[11], 0), [0_u16; 0]);
        flight.sent(13, 1_000, packet_id(13, 0), 1_000);
        flight.sent(14, 1_000, packet_id(14, 0), 1_000 + LATER_SENT_US);
        assert_eq!(feedback(&mut flight, 13..15, &[13], 20_000), [11, 13]);
    }

    #[test]
    fn late_packet_is_not_reported_as_lost() {
        let mut flight = flight(10, 40);
        assert_eq!(feedback(&mut flight, 10..14, &[12], 0), [0_u16; 0]);
        assert_eq!(feedback(&mut flight, 12..20, &[], 0), [0_u16; 0]);
        assert_eq!(feedback(&mut flight, 20..30, &[], 0), [0_u16; 0]);
    }

    #[test]
    fn lost_packet_with_a_copy_in_flight_is_not_repaired() {
        let mut flight = flight(10, 20);
        flight.sent(20, 1_000, packet_id(12, 1), 0);
        flight.sent(21, 1_000, packet_id(13, 1), 0);

        assert_eq!(
            feedback(&mut flight, 10..21, &[12, 13, 14], 0),
            [14],
            "the copy of 12 has arrived, the copy of 13 may arrive"
        );

        for sequence in 22..30 {
            flight.sent(sequence, 1_000, packet_id(sequence, 0), 0);
        }
        assert_eq!(feedback(&mut flight, 21..30, &[21], 0), [13], "the copy is lost as well");
    }

    #[test]
    fn loss_of_one_of_two_copies_needs_no_repair() {
        let mut flight = flight(10, 20);
        flight.sent(20, 1_000, packet_id(12, 1), 0);
        flight.sent(21, 1_000, packet_id(12, 1), 0);
        for sequence in 22..30 {
            flight.sent(sequence, 1_000, packet_id(sequence, 0), 0);
        }
        assert_eq!(feedback(&mut flight, 10..30, &[12, 21], 0), [0_u16; 0]);
    }

    #[test]
    fn old_or_often_copied_packets_are_not_repaired() {
        let mut flight = flight(10, 20);
        let old = REPAIR_AGE_MAX.as_micros() as u32 + 1;
        assert_eq!(feedback(&mut flight, 10..20, &[12], old), [0_u16; 0]);
        for sequence in 20..30 {
            flight.sent(sequence, 1_000, packet_id(sequence, COPIES_MAX), 0);
        }
        assert_eq!(feedback(&mut flight, 20..30, &[22], 0), [0_u16; 0]);
    }

    #[test]
    fn repairs_per_feedback_are_limited() {
        let mut flight = flight(0, 1_000);
        let missing: Vec<u16> = (0..990).collect();
        assert_eq!(feedback(&mut flight, 0..1_000, &missing, 0).len(), LOST_MAX);
        assert!(flight.suspects.len() <= SUSPECTS_MAX);
    }

    #[test]
    fn packets_in_flight_fit_into_16_kib() {
        assert!(FLIGHT_PACKETS * size_of::<Sent>() <= 16 * 1024);
    }
}
