//! Fuzz target of `starling_voice::fuzz::fuzz_line`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| starling_voice::fuzz::fuzz_line(data));
