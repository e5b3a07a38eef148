//! Filter in front of rtc-sctp: drops packets that would make it panic, loop or leak (RFC 9260 chunks, RFC 3758
//! FORWARD-TSN).

use std::collections::BTreeSet;

use super::limits;
use super::sctp::packet::{
    ABORT, COMMON_HEADER, DATA, DATA_HEADER, FORWARD_TSN, INIT, INIT_ACK, INITIAL_TSN, INITIATE_TAG, SACK,
    verification_tag,
};
use super::sctp_previous_association::PreviousAssociation;

const ERROR: u8 = 9;
/// Offset of the number of gap blocks in a SACK chunk.
const GAP_BLOCKS: usize = 12;

/// Whether the SACK with which a packet begins has gap blocks; `None` for other packets.
pub(super) fn reports_gaps(packet: &[u8]) -> Option<bool> {
    let sack = packet.get(COMMON_HEADER..).filter(|chunk| chunk.first() == Some(&SACK))?;
    Some(sack.get(GAP_BLOCKS..GAP_BLOCKS + 2)? != [0, 0])
}

/// Decision on one packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Pass the packet to rtc-sctp.
    Pass,
    /// Pass the packet: it is an INIT with this initiate tag.
    PassInit(u32),
    /// Drop the packet.
    Drop,
    /// The client has aborted the association.
    Aborted,
}

/// State of the filter: the client's highest TSN and the streams in use.
#[derive(Debug, Default)]
pub(super) struct PacketFilter {
    highest: Option<u32>,
    /// The server has sent INIT, and the client's first TSN is unknown until its INIT ACK.
    awaits_init_ack: bool,
    /// Initiate tag of the server's INIT, once that is sent.
    own_tag: Option<u32>,
    /// Initiate tag of the client's INIT or INIT ACK.
    client_tag: Option<u32>,
    /// Delivered messages of this association, for an export. At the next host it is the previous association.
    progress: Option<PreviousAssociation>,
    streams: BTreeSet<u16>,
}

impl PacketFilter {
    /// Creates the filter of an association that the server opens.
    pub(super) fn initiating() -> Self {
        Self { awaits_init_ack: true, ..Self::default() }
    }

    /// Creates the filter of an association that continues from a former host.
    pub(super) fn continuing(progress: PreviousAssociation) -> Self {
        let ahead = progress.out_of_order.last_key_value().map_or(0, |(ahead, _)| *ahead);
        let highest = Some(progress.highest_tsn.wrapping_add(ahead));
        Self { highest, client_tag: progress.client_tag, progress: Some(progress), ..Self::default() }
    }

    /// The client has closed a stream.
    pub(super) fn reset_stream(&mut self, stream: u16) {
        if let Some(progress) = &mut self.progress {
            progress.reset_stream(stream);
        }
    }

    /// Records the tag of an INIT that the server sends.
    pub(super) fn record_sent(&mut self, packet: &[u8]) {
        if packet.get(COMMON_HEADER) == Some(&INIT) {
            let tag = packet.get(COMMON_HEADER + INITIATE_TAG..).and_then(<[u8]>::first_chunk);
            self.own_tag = tag.copied().map(u32::from_be_bytes);
        }
    }

    /// Returns the state that the next host needs to receive the remaining messages of this association.
    pub(super) fn progress(&self) -> Option<PreviousAssociation> {
        self.progress.as_ref().map(PreviousAssociation::export)
    }

    /// Whether a packet has the server's verification tag.
    pub(super) fn owns(&self, packet: &[u8]) -> bool {
        self.progress.as_ref().is_some_and(|progress| progress.owns(packet))
    }

    /// Checks one packet.
    pub(super) fn check(&mut self, packet: &[u8]) -> Verdict {
        // After two migrations in a row, the client's answer to the INIT of the host between them may arrive here first.
        if self.awaits_init_ack
            && packet.get(COMMON_HEADER) == Some(&INIT_ACK)
            && verification_tag(packet) != self.own_tag
        {
            return Verdict::Drop;
        }

        let highest = self.highest;
        let verdict = self.check_chunks(packet);
        if verdict == Verdict::Pass
            && let Some((tag, highest)) = verification_tag(packet).zip(highest.or(self.highest))
        {
            let progress = self.progress.get_or_insert_with(|| PreviousAssociation::new(tag, highest));
            progress.tag = tag;
            progress.client_tag = self.client_tag;
            progress.track(packet);
        }

        verdict
    }

    fn check_chunks(&mut self, packet: &[u8]) -> Verdict {
        let Some(mut rest) = packet.get(COMMON_HEADER..) else { return Verdict::Drop };
        let mut chunks = 0;
        let mut verdict = Verdict::Drop;
        while rest.len() >= 4 {
            let length = usize::from(u16::from_be_bytes([rest[2], rest[3]]));
            chunks += 1;
            if length < 4 || length > rest.len() || chunks > limits::MAX_CHUNKS {
                return Verdict::Drop;
            }

            verdict = match self.check_chunk(rest[0], &rest[..length]) {
                // An INIT must be the only chunk of its packet.
                Some(init @ Verdict::PassInit(_)) if chunks == 1 && length.next_multiple_of(4) >= rest.len() => init,
                Some(Verdict::Pass) => Verdict::Pass,
                Some(Verdict::Aborted) => return Verdict::Aborted,
                _ => return Verdict::Drop,
            };

            rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        }

        verdict
    }

    fn check_chunk(&mut self, kind: u8, chunk: &[u8]) -> Option<Verdict> {
        let word = |at: usize| chunk.get(at..)?.first_chunk().map(|bytes| u32::from_be_bytes(*bytes));
        match kind {
            // rtc-sctp panics if an error cause in these chunks has a wrong length.
            ABORT => Some(Verdict::Aborted),
            ERROR => None,
            DATA => {
                if self.awaits_init_ack || chunk.len() <= DATA_HEADER {
                    return None;
                }

                let tsn = word(4)?;
                let stream = (word(8)? >> 16) as u16;
                if !self.streams.contains(&stream) && self.streams.len() >= limits::MAX_STREAMS {
                    return None;
                }

                let highest = self.highest.unwrap_or(tsn.wrapping_sub(1));
                let ahead = tsn.wrapping_sub(highest);
                if ahead < 1 << 31 {
                    if ahead > limits::MAX_TSN_AHEAD {
                        return None;
                    }
                    self.highest = Some(tsn);
                }

                self.streams.insert(stream);
                Some(Verdict::Pass)
            }
            INIT => {
                let tsn = word(INITIAL_TSN)?;
                self.highest.get_or_insert(tsn.wrapping_sub(1));
                let tag = word(INITIATE_TAG)?;
                self.client_tag.get_or_insert(tag);
                Some(Verdict::PassInit(tag))
            }
            INIT_ACK => {
                if !self.awaits_init_ack {
                    return None;
                }
                self.highest = Some(word(INITIAL_TSN)?.wrapping_sub(1));
                self.client_tag = word(INITIATE_TAG);
                self.awaits_init_ack = false;
                Some(Verdict::Pass)
            }
            FORWARD_TSN => {
                // rtc-sctp loops once for each skipped TSN.
                let ahead = word(4)?.wrapping_sub(self.highest?);
                (ahead >= 1 << 31 || ahead <= limits::MAX_FORWARD_TSN).then_some(Verdict::Pass)
            }
            _ => Some(Verdict::Pass),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn packet(chunks: &[(u8, &[u8])]) -> Vec<u8> {
        let mut bytes = vec![0; COMMON_HEADER];
        for (kind, body) in chunks {
            bytes.extend_from_slice(&[*kind, 3]);
            bytes.extend_from_slice(&((body.len() + 4) as u16).to_be_bytes());
            bytes.extend_from_slice(body);
            bytes.resize(bytes.len().next_multiple_of(4), 0);
        }
        bytes
    }

    fn data(tsn: u32, stream: u16) -> Vec<u8> {
        let mut body = tsn.to_be_bytes().to_vec();
        body.extend_from_slice(&stream.to_be_bytes());
        body.extend_from_slice(&[0, 0, 0, 0, 0, 53, 7]);
        body
    }

    fn init(tsn: u32) -> Vec<u8> {
        let mut body = vec![0, 0, 0, 1, 0, 1, 0, 0, 0, 1, 0, 1];
        body.extend_from_slice(&tsn.to_be_bytes());
        body
    }

    #[test]
    fn abort_with_a_malformed_cause_ends_the_association() {
        let verdict = PacketFilter::default().check(&packet(&[(ABORT, &[0, 12, 0, 1])]));
        assert_eq!(verdict, Verdict::Aborted);
        assert_eq!(PacketFilter::default().check(&packet(&[(ERROR, &[0, 12, 0, 1])])), Verdict::Drop);
    }

    #[test]
    fn forward_tsn_beyond_the_limit_is_dropped() {
        let mut guard = PacketFilter::default();
        assert_eq!(guard.check(&packet(&[(INIT, &init(u32::MAX))])), Verdict::PassInit(1));
        assert_eq!(guard.check(&packet(&[(DATA, &data(u32::MAX, 1))])), Verdict::Pass);
        assert_eq!(guard.check(&packet(&[(FORWARD_TSN, &4_000u32.to_be_bytes())])), Verdict::Pass);
        assert_eq!(guard.check(&packet(&[(FORWARD_TSN, &5_000u32.to_be_bytes())])), Verdict::Drop);
        assert_eq!(guard.check(&packet(&[(FORWARD_TSN, &[0, 0])])), Verdict::Drop);
        assert_eq!(guard.check(&packet(&[(DATA, &data(30_000, 1))])), Verdict::Drop);
    }

    #[test]
    fn forward_tsn_before_the_first_tsn_is_dropped() {
        assert_eq!(PacketFilter::default().check(&packet(&[(FORWARD_TSN, &[0; 4])])), Verdict::Drop);
    }

    #[test]
    fn first_tsn_is_taken_from_the_init_ack() {
        let mut guard = PacketFilter::initiating();
        assert_eq!(guard.check(&packet(&[(DATA, &data(9, 1))])), Verdict::Drop);
        guard.record_sent(&packet(&[(INIT, &init(7))]));
        let mut answer = packet(&[(INIT_ACK, &init(1_000_000))]);
        assert_eq!(guard.check(&answer), Verdict::Drop, "it answers another INIT");
        answer[4..8].copy_from_slice(&1u32.to_be_bytes());
        assert_eq!(guard.check(&answer), Verdict::Pass);
        assert_eq!(guard.check(&packet(&[(DATA, &data(1_000_000, 1))])), Verdict::Pass);
        assert_eq!(guard.check(&packet(&[(INIT_ACK, &init(5))])), Verdict::Drop);
    }

    #[test]
    fn bundled_init_and_excess_chunks_and_streams_are_dropped() {
        let init = init(1);
        assert_eq!(PacketFilter::default().check(&packet(&[(INIT, &init), (10, &[])])), Verdict::Drop);
        assert_eq!(PacketFilter::default().check(&packet(&[(10, &[]), (INIT, &init)])), Verdict::Drop);

        let many: Vec<(u8, &[u8])> = vec![(10, &[]); limits::MAX_CHUNKS + 1];
        assert_eq!(PacketFilter::default().check(&packet(&many)), Verdict::Drop);
        let mut guard = PacketFilter::default();
        for stream in 0..limits::MAX_STREAMS as u16 {
            assert_eq!(guard.check(&packet(&[(DATA, &data(u32::from(stream), stream))])), Verdict::Pass);
        }
        assert_eq!(guard.check(&packet(&[(DATA, &data(64, 999))])), Verdict::Drop);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(300))]
        #[test]
        fn random_packets_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..120)) {
            let mut guard = PacketFilter::default();
            let short = bytes.len() < COMMON_HEADER + 4;
            let verdict = guard.check(&bytes);
            prop_assert!(!short || verdict == Verdict::Drop);
        }
    }
}
