//! Fuzz target of `starling_rtmp::fuzz::fuzz_session`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| starling_rtmp::fuzz::fuzz_session(data));
