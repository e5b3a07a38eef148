//! Bots: participants that join over LiveKit's signaling protocol, publish numbered packets, subscribe to everything,
//! chat, and reconnect when their node fails. Hundreds of them share one thread.
//!
//! `client` is a LiveKit client without sockets or a clock. It uses `peer`, a WebRTC connection on the protocol
//! crates of webrtc-rs; `session` adds sockets and the clock. Each bot writes a `bot_log`, which `invariant` judges
//! later.

mod bot_log;
mod bot_pool;
mod chat;
mod client;
mod context;
mod load_balancer;
mod media;
mod peer;
mod sdp;
mod session;
mod signal_connection;

pub use bot_log::{BotEvent, BotLog, CHAT_MAX, EVENTS_MAX, GAP_MS, GAPS_MAX, Gap, Message, ReceivedTrack, source};
pub use bot_pool::{BotPool, BotPoolError, STALL_MS, Stall};
pub use client::BotOptions;
pub use context::{Clock, access_token, development_token, join_claims};
pub use load_balancer::LoadBalancer;
pub use media::MediaKind;
pub use signal_connection::{SignalConnection, SignalError, candidate_of};
