//! The files of the web pages, which `build.rs` embeds in the binary.

use flate2::bufread::GzDecoder;
use std::io::Read;

// Path and content of each file, as `PAGES`.
include!(concat!(env!("OUT_DIR"), "/pages.rs"));

pub(super) fn embedded(name: &str) -> Option<&'static [u8]> {
    PAGES.iter().find(|(path, _)| *path == name).map(|(_, content)| *content)
}

/// The content of a small file that the build has replaced by `NAME.gz`.
pub(super) fn uncompressed(name: &str) -> Option<Vec<u8>> {
    let mut content = Vec::new();
    GzDecoder::new(embedded(&format!("{name}.gz"))?).read_to_end(&mut content).ok()?;
    Some(content)
}
