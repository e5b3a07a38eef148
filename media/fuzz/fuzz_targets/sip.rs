//! Fuzz target of `starling_sip::fuzz::fuzz_call`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| starling_sip::fuzz::fuzz_call(data, std::time::Instant::now()));
