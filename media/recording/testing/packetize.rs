//! Splits frames into RTP payloads as WebRTC senders do.

use crate::codec::Codec;

/// The payloads of a frame in the form that `Depacketizer` returns, each with about `size` bytes at most.
pub(crate) fn packetize(codec: Codec, frame: &[u8], is_key: bool, size: usize) -> Vec<Vec<u8>> {
    match codec {
        Codec::Opus | Codec::Pcmu | Codec::Pcma => vec![frame.to_vec()],
        // A block header with the payload type, then the block.
        Codec::Red => vec![[&[111], frame].concat()],
        Codec::Vp8 => described(frame, size, |is_first, _| if is_first { 0x10 } else { 0 }),
        Codec::Vp9 => described(frame, size, |is_first, is_last| {
            u8::from(!is_key) << 6 | u8::from(is_first) << 3 | u8::from(is_last) << 2
        }),
        Codec::H264 => nal_units(frame, size, &[24]),
        Codec::H265 => nal_units(frame, size, &[48 << 1, 1]),
        Codec::Av1 => av1(frame, size),
    }
}

fn described(frame: &[u8], size: usize, descriptor: impl Fn(bool, bool) -> u8) -> Vec<Vec<u8>> {
    let count = frame.len().div_ceil(size);
    let parts = frame.chunks(size).enumerate();
    parts.map(|(index, part)| [&[descriptor(index == 0, index + 1 == count)], part].concat()).collect()
}

/// Short NAL units before the first long one share an aggregation packet.
fn nal_units(frame: &[u8], size: usize, aggregation: &[u8]) -> Vec<Vec<u8>> {
    let mut rest = frame;
    let mut short = aggregation.to_vec();
    let mut payloads = Vec::new();
    while let Some((length, units)) = rest.split_first_chunk::<4>() {
        let (unit, after) = units.split_at(u32::from_be_bytes(*length) as usize);
        rest = after;
        if unit.len() <= size && payloads.is_empty() {
            short.extend((unit.len() as u16).to_be_bytes());
            short.extend(unit);
            continue;
        }

        if short.len() > aggregation.len() {
            payloads.push(std::mem::replace(&mut short, aggregation.to_vec()));
        }

        if unit.len() <= size {
            payloads.push(unit.to_vec());
            continue;
        }

        let count = (unit.len() - aggregation.len()).div_ceil(size);
        for (index, part) in unit[aggregation.len()..].chunks(size).enumerate() {
            let edges = u8::from(index == 0) << 7 | u8::from(index + 1 == count) << 6;
            let header: &[u8] = match aggregation.len() {
                1 => &[unit[0] & 0xe0 | 28, edges | unit[0] & 0x1f],
                _ => &[49 << 1, unit[1], edges | unit[0] >> 1],
            };
            payloads.push([header, part].concat());
        }
    }

    if short.len() > aggregation.len() {
        payloads.push(short);
    }
    payloads
}

/// Each packet has one OBU element without a length field.
fn av1(frame: &[u8], size: usize) -> Vec<Vec<u8>> {
    let mut rest = frame;
    let mut payloads = Vec::new();
    while !rest.is_empty() {
        let head = 1 + usize::from(rest[0] & 4 != 0);
        let mut length = 0;
        let mut at = head;
        loop {
            length |= usize::from(rest[at] & 0x7f) << (7 * (at - head));
            at += 1;
            if rest[at - 1] & 0x80 == 0 {
                break;
            }
        }

        let unit = [&[rest[0] & !2], &rest[1..head], &rest[at..at + length]].concat();
        let count = unit.len().div_ceil(size);
        for (index, part) in unit.chunks(size).enumerate() {
            let flags = u8::from(index > 0) << 7 | u8::from(index + 1 < count) << 6;
            let begins = payloads.is_empty() && rest[0] >> 3 & 15 == 1;
            payloads.push([&[flags | 0x10 | u8::from(begins) << 3], part].concat());
        }

        rest = &rest[at + length..];
    }

    payloads
}
