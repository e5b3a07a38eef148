//! Ids, codecs and measurements of the media plane as plain values, for state machines that must not depend on a runtime.

pub mod codec;
pub mod credit;
pub mod id;
pub mod measurement;
pub mod reservation;
