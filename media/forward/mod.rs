//! Decisions about forwarding: layers by preference and bandwidth, active speakers, connection quality. The packets
//! themselves are forwarded by `worker/core/forward.rs`.
//!
//! These are pure calculations on the worker's tables. Only [`speaker::SpeakerMeter::observe`] runs per packet.

pub mod allocation;
pub mod bit_rate;
pub mod layer;
pub mod priority;
pub mod probation;
pub mod quality;
pub mod speaker;
