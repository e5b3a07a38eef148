//! Fuzz target of `starling_media::backhaul::fuzz::fuzz_backhaul`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| starling_media::backhaul::fuzz::fuzz_backhaul(data));
