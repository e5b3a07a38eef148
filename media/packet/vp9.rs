//! Parser and writer of the VP9 payload descriptor (RFC 9628 §4.2), in flexible and non-flexible mode.

use super::cursor::{Cursor, PayloadError};
use super::{PayloadInfo, picture_id};

/// Reference indices of one frame in flexible mode (P_DIFF, RFC 9628 §4.2).
const REFERENCES_MAX: usize = 3;

/// A parsed descriptor with the offset of TL0PICIDX. The picture id is always at offset 1.
struct Descriptor {
    info: PayloadInfo,
    tl0_at: Option<usize>,
}

/// Parses the descriptor. `key_frame` is true for all packets of a key picture's lowest spatial layer.
pub fn info(payload: &[u8]) -> Result<PayloadInfo, PayloadError> {
    read(payload).map(|descriptor| descriptor.info)
}

/// Overwrites picture id and TL0PICIDX where they are present, and keeps their widths.
pub fn rewrite(payload: &mut [u8], picture_id: Option<u16>, tl0: Option<u8>) -> Result<(), PayloadError> {
    let descriptor = read(payload)?;
    if let (Some(id), Some((_, width))) = (picture_id, descriptor.info.picture_id) {
        picture_id::write(payload, 1, id, width);
    }

    if let (Some(tl0), Some(at)) = (tl0, descriptor.tl0_at)
        && let Some(field) = payload.get_mut(at)
    {
        *field = tl0;
    }

    Ok(())
}

fn read(payload: &[u8]) -> Result<Descriptor, PayloadError> {
    let mut cursor = Cursor::new(payload);
    let flags = cursor.byte()?;
    let [picture_id, predicted, layers, flexible] = [0x80, 0x40, 0x20, 0x10].map(|bit| flags & bit != 0);

    let mut info = PayloadInfo {
        frame_start: flags & 0x08 != 0,
        frame_end: flags & 0x04 != 0,
        not_referenced_above: flags & 0x01 != 0,
        ..PayloadInfo::default()
    };

    if picture_id {
        info.picture_id = Some(picture_id::read(&mut cursor)?);
    }

    let mut tl0_at = None;
    if layers {
        let byte = cursor.byte()?;
        info.temporal = byte >> 5;
        info.temporal_switch = byte & 0x10 != 0;
        info.spatial = byte >> 1 & 0x07;
        if !flexible {
            tl0_at = Some(cursor.position());
            info.tl0_picture_index = Some(cursor.byte()?);
        }
    }

    if flexible && predicted {
        let mut count = 0;
        while cursor.byte()? & 1 != 0 {
            count += 1;
            if count == REFERENCES_MAX {
                return Err(PayloadError::Malformed("more than 3 vp9 reference indices"));
            }
        }
    }

    if flags & 0x02 != 0 {
        skip_structure(&mut cursor)?;
    }

    cursor.take(1)?;
    info.key_frame = !predicted && info.spatial == 0;
    Ok(Descriptor { info, tl0_at })
}

fn skip_structure(cursor: &mut Cursor<'_>) -> Result<(), PayloadError> {
    let header = cursor.byte()?;
    if header & 0x10 != 0 {
        cursor.take(4 * (usize::from(header >> 5) + 1))?;
    }

    if header & 0x08 != 0 {
        for _ in 0..cursor.byte()? {
            let references = cursor.byte()? >> 2 & 0x03;
            cursor.take(usize::from(references))?;
        }
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_picture_with_scalability_structure_is_parsed() {
        // I=1 L=1 B=1 V=1, 15-bit picture id, TID 0 SID 0, TL0PICIDX, scalability structure with 2 layers, resolutions
        // and 2 pictures.
        let mut payload = vec![0xaa, 0x81, 0x02, 0x00, 0x07, 0b0011_1000];
        payload.extend([0; 8]);
        payload.extend([2, 0b0000_0100, 1, 0b0010_1000, 1, 2, 0xaa]);

        let info = info(&payload).unwrap();
        assert!(info.key_frame && info.frame_start && !info.frame_end);
        assert_eq!(info.picture_id, Some((0x0102, 15)));

        payload.truncate(payload.len() - 1);
        assert!(super::info(&payload).is_err());
    }

    #[test]
    fn layers_and_switching_points_are_parsed() {
        let info = info(&[0b1110_0101, 0x05, 0b0101_0101, 9, 0xaa]).unwrap();
        assert_eq!((info.temporal, info.spatial, info.temporal_switch), (2, 2, true));
        assert!(!info.key_frame && info.frame_end && info.not_referenced_above);
        assert_eq!(info.picture_id, Some((5, 7)));
    }

    #[test]
    fn rewriting_keeps_the_width_of_the_picture_id() {
        let mut short = [0b1110_0101, 0x05, 0b0101_0101, 9, 0xaa];
        rewrite(&mut short, Some(0x1ff), Some(7)).unwrap();
        assert_eq!(short, [0b1110_0101, 0x7f, 0b0101_0101, 7, 0xaa]);
        let mut long = [0b1000_1000, 0x80, 0x05, 0xaa];
        rewrite(&mut long, Some(0x1ff), Some(7)).unwrap();
        assert_eq!(long, [0b1000_1000, 0x81, 0xff, 0xaa]);
    }

    #[test]
    fn upper_layer_of_a_key_picture_is_no_key_frame() {
        assert!(!info(&[0b0010_1000, 0b0000_0011, 0, 0xaa]).unwrap().key_frame);
    }

    #[test]
    fn flexible_references_are_skipped_and_limited() {
        assert!(info(&[0b0101_1000, 3, 5, 2, 0xaa]).is_ok());
        assert!(info(&[0b0101_1000, 3, 5, 3, 2, 0xaa]).is_err());
    }
}
