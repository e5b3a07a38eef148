//! AV1 (AOM's RTP payload format 1.0). Packets carry OBUs without size fields, possibly fragmented; frames store them with size fields.

use super::frame::FrameAssembly;
use crate::rtp::PayloadError;

const SEQUENCE_HEADER: u8 = 1;
const TEMPORAL_DELIMITER: u8 = 2;
const TILE_LIST: u8 = 8;
/// Bytes reserved for an OBU's size until it is known. LEB128 allows a longer encoding than necessary.
const SIZE_BYTES: usize = 4;

pub(super) fn append(payload: &[u8], assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let (&aggregation, mut rest) = payload.split_first().ok_or(PayloadError::Truncated)?;
    let [continues, is_continued, begins_sequence] = [0x80, 0x40, 0x08].map(|bit| aggregation & bit != 0);
    if !assembly.is_intact && (assembly.at_frame_start || begins_sequence) && !continues {
        assembly.begin();
    }

    if !assembly.is_intact {
        return Ok(());
    }
    if continues != assembly.open_unit.is_some() {
        return Err(PayloadError::Malformed("AV1 OBU fragment without the previous one"));
    }

    let count = aggregation >> 4 & 3;
    let mut index = 0;
    while !rest.is_empty() {
        index += 1;
        let element = if index == count { std::mem::take(&mut rest) } else { take_sized(&mut rest)? };
        let is_open = is_continued && rest.is_empty();
        append_element(element, is_open, assembly)?;
    }

    Ok(())
}

/// Appends an OBU element or fragment. `is_open` means that the next packet continues it.
fn append_element(element: &[u8], is_open: bool, assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let begin = match assembly.open_unit.take() {
        Some(begin) => {
            assembly.append(element)?;
            begin
        }
        None => {
            let begin = assembly.data.len();
            append_header(element, assembly)?;
            begin
        }
    };

    if is_open {
        assembly.open_unit = Some(begin);
        return Ok(());
    }
    close(begin, assembly);
    Ok(())
}

/// Appends an OBU's header, reserved bytes for its size, and the first part of its body.
fn append_header(element: &[u8], assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let &header = element.first().ok_or(PayloadError::Truncated)?;
    let [has_extension, has_size] = [0x04, 0x02].map(|bit| header & bit != 0);
    let (head, mut body) = element.split_at_checked(1 + usize::from(has_extension)).ok_or(PayloadError::Truncated)?;
    if has_size {
        leb128(&mut body)?;
    }

    assembly.append(&[header | 0x02])?;
    assembly.append(&head[1..])?;
    assembly.append(&[0; SIZE_BYTES])?;
    assembly.append(body)
}

/// Completes the OBU at `begin` by writing its size. Temporal delimiters and tile lists are removed: containers do not store them.
fn close(begin: usize, assembly: &mut FrameAssembly) {
    let kind = assembly.data[begin] >> 3 & 0x0f;
    if matches!(kind, TEMPORAL_DELIMITER | TILE_LIST) {
        assembly.data.truncate(begin);
        return;
    }

    assembly.key |= kind == SEQUENCE_HEADER;
    let size_at = begin + 1 + usize::from(assembly.data[begin] & 0x04 != 0);
    let size = assembly.data.len() - size_at - SIZE_BYTES;
    for (index, byte) in assembly.data[size_at..size_at + SIZE_BYTES].iter_mut().enumerate() {
        let more = if index + 1 < SIZE_BYTES { 0x80 } else { 0 };
        *byte = (size >> (7 * index)) as u8 & 0x7f | more;
    }
}

fn take_sized<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], PayloadError> {
    let length = leb128(rest)?;
    let (element, after) = rest.split_at_checked(length).ok_or(PayloadError::Truncated)?;
    *rest = after;
    Ok(element)
}

/// Reads a LEB128 number: seven bits per byte, the lowest first.
pub(super) fn leb128(rest: &mut &[u8]) -> Result<usize, PayloadError> {
    let mut value = 0;
    for shift in (0..SIZE_BYTES).map(|index| 7 * index) {
        let (&byte, after) = rest.split_first().ok_or(PayloadError::Truncated)?;
        *rest = after;
        value |= usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }

    Err(PayloadError::Malformed("AV1 size of more than four bytes"))
}
