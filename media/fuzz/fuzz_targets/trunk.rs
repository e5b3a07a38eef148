//! Fuzz target of `starling_media::trunk::fuzz::fuzz_trunk`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| starling_media::trunk::fuzz::fuzz_trunk(data));
