//! Parser and writers of RTCP compound packets (RFC 3550 §6, RFC 3611, RFC 4585, RFC 5104, transport-wide
//! congestion control).
//! Reduced-size packets (RFC 5506) are accepted. The parser does not allocate.

mod transport_cc;
mod write;

#[cfg(test)]
mod tests;

pub use transport_cc::{Statuses, TransportFeedback, WRITE_MAX as FEEDBACK_STATUSES_MAX, Written, transport_feedback};
pub use write::{bye, dlrr, fir, nack, pli, receiver_report, remb, rrtr, sender_report};

/// Packets in one compound; normal ones have a handful, but 375 packets of 4 bytes would fit into a datagram.
pub const PACKETS_MAX: usize = 64;
/// Parsed entries of one NACK packet; each entry requests up to 17 packets.
pub const NACK_ENTRIES_MAX: usize = 256;

const SENDER_REPORT: u8 = 200;
const RECEIVER_REPORT: u8 = 201;
const SOURCE_DESCRIPTION: u8 = 202;
const GOODBYE: u8 = 203;
const TRANSPORT_FEEDBACK: u8 = 205;
const PAYLOAD_FEEDBACK: u8 = 206;
const EXTENDED_REPORT: u8 = 207;

/// Receiver reference time report block (RFC 3611 §4.4).
const BLOCK_RRTR: u8 = 4;
/// Block with the delay since the last receiver reference time (RFC 3611 §4.5).
const BLOCK_DLRR: u8 = 5;

/// Generic NACK (RFC 4585 §6.2.1).
const FORMAT_NACK: u8 = 1;
/// Transport-wide congestion control feedback.
const FORMAT_TRANSPORT_CC: u8 = 15;
/// Picture loss indication (RFC 4585 §6.3.1).
const FORMAT_PLI: u8 = 1;
/// Full intra request (RFC 5104 §4.3.1).
const FORMAT_FIR: u8 = 4;
/// Application layer feedback, which carries REMB (draft-alvestrand-rmcat-remb-03).
const FORMAT_APPLICATION: u8 = 15;

/// Errors in an RTCP compound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RtcpError {
    /// A packet is shorter than its type or its length field requires.
    #[error("rtcp packet of type {packet_type} with {length} bytes, needs {needed}")]
    Truncated {
        /// RTCP packet type.
        packet_type: u8,
        /// Length in bytes.
        length: usize,
        /// Required length in bytes.
        needed: usize,
    },
    /// The version is not 2.
    #[error("rtcp version {0}, expected 2")]
    Version(u8),
    /// The padding count exceeds the packet.
    #[error("rtcp padding of {0} bytes does not fit its packet")]
    Padding(u8),
    /// The compound has more than [`PACKETS_MAX`] packets.
    #[error("rtcp compound of more than {PACKETS_MAX} packets")]
    TooManyPackets,
    /// A transport feedback reports on more packets than the limit.
    #[error("transport feedback for {0} packets, the limit is {limit}", limit = transport_cc::READ_MAX)]
    TooManyStatuses(u16),
}

/// One report block of a sender or receiver report (RFC 3550 §6.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReportBlock {
    /// SSRC of the reported stream.
    pub ssrc: u32,
    /// Fraction of packets lost since the last report, in 1/256.
    pub fraction_lost: u8,
    /// Number of packets lost since the start: 24 bits on the wire, negative after duplicates.
    pub cumulative_lost: i32,
    /// Extended highest sequence number received.
    pub highest: u32,
    /// Interarrival jitter in clock units.
    pub jitter: u32,
    /// Middle 32 bits of the NTP time in the last sender report; 0 if there was none.
    pub last_sr: u32,
    /// Time since that report in 1/65536 s.
    pub delay: u32,
}

/// One item of a compound packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RtcpItem<'a> {
    /// Sender information of a sender report.
    SenderReport {
        /// SSRC of the sender.
        ssrc: u32,
        /// NTP time, 32.32 fixed point.
        ntp: u64,
        /// The same time as an RTP timestamp.
        rtp: u32,
        /// Packets sent.
        packets: u32,
        /// Payload bytes sent.
        octets: u32,
    },
    /// A report block.
    ReportBlock {
        /// SSRC of the reporting receiver.
        reporter: u32,
        /// The report.
        block: ReportBlock,
    },
    /// A request for retransmissions.
    Nack {
        /// SSRC of the requested stream.
        media_ssrc: u32,
        /// Requested sequence numbers.
        lost: NackIter<'a>,
    },
    /// Picture loss indication.
    Pli {
        /// SSRC of the requested stream.
        media_ssrc: u32,
    },
    /// Full intra request.
    Fir {
        /// SSRC of the requested stream.
        ssrc: u32,
        /// Command sequence number; a repeated request has the same one.
        sequence: u8,
    },
    /// Receiver estimated maximum bit rate.
    Remb {
        /// Bits per second.
        bitrate_bps: u64,
    },
    /// Arrival times of transport-wide sequence numbers.
    TransportFeedback(TransportFeedback<'a>),
    /// Time of a receiver, which the other side returns in a [`RtcpItem::Dlrr`].
    Rrtr {
        /// SSRC of the receiver.
        ssrc: u32,
        /// The receiver's time as 32.32 fixed point.
        ntp: u64,
    },
    /// The answer to a [`RtcpItem::Rrtr`], from which the receiver computes the round-trip time.
    Dlrr {
        /// SSRC of the receiver.
        ssrc: u32,
        /// Middle 32 bits of the receiver's time.
        last_rr: u32,
        /// Time since the receiver's report arrived, in 1/65536 s.
        delay: u32,
    },
    /// The end of a stream.
    Bye {
        /// SSRC of the stream.
        ssrc: u32,
    },
    /// Any other packet: SDES, APP and unknown types.
    Other,
}

/// Iterator over the sequence numbers in one NACK packet, up to 17 for each of [`NACK_ENTRIES_MAX`] entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NackIter<'a> {
    entries: &'a [u8],
    base: u16,
    mask: u32,
}

impl<'a> NackIter<'a> {
    fn new(entries: &'a [u8]) -> Self {
        let limit = entries.len().min(4 * NACK_ENTRIES_MAX);
        Self { entries: entries.get(..limit).unwrap_or_default(), base: 0, mask: 0 }
    }
}

impl Iterator for NackIter<'_> {
    type Item = u16;

    fn next(&mut self) -> Option<u16> {
        if self.mask == 0 {
            let (&[p0, p1, b0, b1], rest) = self.entries.split_first_chunk::<4>()?;
            self.entries = rest;
            self.base = u16::from_be_bytes([p0, p1]);
            self.mask = u32::from(u16::from_be_bytes([b0, b1])) << 1 | 1;
        }
        let offset = self.mask.trailing_zeros();
        self.mask &= self.mask - 1;
        Some(self.base.wrapping_add(offset as u16))
    }
}

/// Calls `f` for each item of a compound packet, in order.
///
/// After an error the remaining items are skipped; `f` has been called for the earlier ones.
pub fn visit<'a>(compound: &'a [u8], mut f: impl FnMut(RtcpItem<'a>)) -> Result<(), RtcpError> {
    let mut rest = compound;
    for _ in 0..PACKETS_MAX {
        let Some((&[first, packet_type, l0, l1], _)) = rest.split_first_chunk::<4>() else {
            if rest.is_empty() {
                return Ok(());
            }
            return Err(RtcpError::Truncated { packet_type: 0, length: rest.len(), needed: 4 });
        };
        if first >> 6 != 2 {
            return Err(RtcpError::Version(first >> 6));
        }

        let needed = 4 * (usize::from(u16::from_be_bytes([l0, l1])) + 1);
        let truncated = RtcpError::Truncated { packet_type, length: rest.len(), needed };
        let (packet, tail) = rest.split_at_checked(needed).ok_or(truncated)?;
        rest = tail;

        let mut body = packet.get(4..).unwrap_or_default();
        if first & 0x20 != 0 {
            let padding = body.last().copied().unwrap_or(0);
            let kept = body.len().checked_sub(usize::from(padding)).ok_or(RtcpError::Padding(padding))?;
            if padding == 0 {
                return Err(RtcpError::Padding(padding));
            }
            body = body.get(..kept).unwrap_or_default();
        }

        visit_packet(packet_type, first & 0x1f, body, &mut f)?;
    }

    if rest.is_empty() { Ok(()) } else { Err(RtcpError::TooManyPackets) }
}

fn visit_packet<'a>(
    packet_type: u8,
    count: u8,
    body: &'a [u8],
    f: &mut impl FnMut(RtcpItem<'a>),
) -> Result<(), RtcpError> {
    let need = |needed: usize| {
        if body.len() < needed { Err(RtcpError::Truncated { packet_type, length: body.len(), needed }) } else { Ok(()) }
    };
    match (packet_type, count) {
        (SENDER_REPORT, _) => {
            need(24 + 24 * usize::from(count))?;
            f(RtcpItem::SenderReport {
                ssrc: word(body, 0),
                ntp: u64::from(word(body, 4)) << 32 | u64::from(word(body, 8)),
                rtp: word(body, 12),
                packets: word(body, 16),
                octets: word(body, 20),
            });
            visit_blocks(body, 24, count, f);
        }
        (RECEIVER_REPORT, _) => {
            need(4 + 24 * usize::from(count))?;
            visit_blocks(body, 4, count, f);
        }
        (GOODBYE, _) => {
            need(4 * usize::from(count))?;
            for index in 0..usize::from(count) {
                f(RtcpItem::Bye { ssrc: word(body, 4 * index) });
            }
        }
        (TRANSPORT_FEEDBACK, FORMAT_NACK) => {
            need(12)?;
            f(RtcpItem::Nack { media_ssrc: word(body, 4), lost: NackIter::new(body.get(8..).unwrap_or_default()) });
        }
        (TRANSPORT_FEEDBACK, FORMAT_TRANSPORT_CC) => {
            f(RtcpItem::TransportFeedback(TransportFeedback::read(body)?));
        }
        (PAYLOAD_FEEDBACK, FORMAT_PLI) => {
            need(8)?;
            f(RtcpItem::Pli { media_ssrc: word(body, 4) });
        }
        (PAYLOAD_FEEDBACK, FORMAT_FIR) => {
            need(16)?;
            for entry in body.get(8..).unwrap_or_default().as_chunks::<8>().0 {
                f(RtcpItem::Fir { ssrc: word(entry, 0), sequence: entry.get(4).copied().unwrap_or(0) });
            }
        }
        (PAYLOAD_FEEDBACK, FORMAT_APPLICATION) if body.get(8..12) == Some(b"REMB") => {
            need(16)?;
            let value = word(body, 12);
            let exponent = value >> 18 & 0x3f;
            let mantissa = u64::from(value & 0x3_ffff);
            let bitrate_bps = if mantissa.leading_zeros() >= exponent { mantissa << exponent } else { u64::MAX };
            f(RtcpItem::Remb { bitrate_bps });
        }
        (EXTENDED_REPORT, _) => {
            need(4)?;
            visit_extended_report(body, f);
        }
        _ => f(RtcpItem::Other),
    }

    Ok(())
}

/// Visits the blocks about reference times, and ignores all others. Stops at a truncated block.
fn visit_extended_report<'a>(body: &'a [u8], f: &mut impl FnMut(RtcpItem<'a>)) {
    let ssrc = word(body, 0);
    let mut rest = body.get(4..).unwrap_or_default();
    while let Some((&[block_type, _, l0, l1], tail)) = rest.split_first_chunk::<4>() {
        let length = 4 * usize::from(u16::from_be_bytes([l0, l1]));
        let Some((content, tail)) = tail.split_at_checked(length) else { return };
        rest = tail;

        match block_type {
            BLOCK_RRTR if length == 8 => {
                f(RtcpItem::Rrtr { ssrc, ntp: u64::from(word(content, 0)) << 32 | u64::from(word(content, 4)) });
            }
            BLOCK_DLRR => {
                for entry in content.as_chunks::<12>().0 {
                    f(RtcpItem::Dlrr { ssrc: word(entry, 0), last_rr: word(entry, 4), delay: word(entry, 8) });
                }
            }
            _ => {}
        }
    }
}

fn visit_blocks<'a>(body: &'a [u8], start: usize, count: u8, f: &mut impl FnMut(RtcpItem<'a>)) {
    let reporter = word(body, 0);
    let blocks = body.get(start..).unwrap_or_default().as_chunks::<24>().0;
    for bytes in blocks.iter().take(usize::from(count)) {
        let lost = word(bytes, 4);
        let block = ReportBlock {
            ssrc: word(bytes, 0),
            fraction_lost: (lost >> 24) as u8,
            cumulative_lost: (lost << 8).cast_signed() >> 8,
            highest: word(bytes, 8),
            jitter: word(bytes, 12),
            last_sr: word(bytes, 16),
            delay: word(bytes, 20),
        };
        f(RtcpItem::ReportBlock { reporter, block });
    }
}

/// Reads a big-endian 32-bit number; returns 0 beyond the end, where no caller reads.
fn word(bytes: &[u8], at: usize) -> u32 {
    match bytes.get(at..at + 4) {
        Some(&[a, b, c, d]) => u32::from_be_bytes([a, b, c, d]),
        _ => 0,
    }
}
