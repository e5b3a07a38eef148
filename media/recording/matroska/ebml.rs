//! EBML (RFC 8794): elements with an id, a size and a body.

/// Appends an element.
pub(super) fn element(out: &mut Vec<u8>, id: u32, body: &[u8]) {
    append_id(out, id);
    append_size(out, body.len() as u64);
    out.extend_from_slice(body);
}

/// Appends an unsigned integer element in its shortest encoding.
pub(super) fn unsigned(out: &mut Vec<u8>, id: u32, value: u64) {
    let skip = (value.leading_zeros() as usize / 8).min(7);
    element(out, id, &value.to_be_bytes()[skip..]);
}

pub(super) fn append_id(out: &mut Vec<u8>, id: u32) {
    let skip = id.leading_zeros() as usize / 8;
    out.extend_from_slice(&id.to_be_bytes()[skip..]);
}

/// Appends a size in eight bytes, so that it can be replaced by any value later.
pub(super) fn append_long_size(out: &mut Vec<u8>, size: u64) {
    out.extend_from_slice(&(size | 1 << 56).to_be_bytes());
}

fn append_size(out: &mut Vec<u8>, size: u64) {
    // A size of all ones means "unknown", so n bytes can encode sizes below 2^7n - 1.
    let bytes = (1..8).find(|bytes| size < (1 << (7 * bytes)) - 1).unwrap_or(8);
    let marked = size | 1 << (7 * bytes);
    out.extend_from_slice(&marked.to_be_bytes()[8 - bytes..]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_integers_have_their_shortest_encoding() {
        let mut out = Vec::new();
        unsigned(&mut out, 0xd7, 0);
        unsigned(&mut out, 0x4d80, 0x1234);
        assert_eq!(out, [0xd7, 0x81, 0, 0x4d, 0x80, 0x82, 0x12, 0x34]);

        let sizes = [126, 127, 16_382, 16_383].map(|size| {
            let mut out = Vec::new();
            append_size(&mut out, size);
            out
        });
        assert_eq!(sizes, [vec![0xfe], vec![0x40, 0x7f], vec![0x7f, 0xfe], vec![0x20, 0x3f, 0xff]]);
    }
}
