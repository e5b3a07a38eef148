//! Bots: participants that publish numbered packets, subscribe to everything, chat, and reconnect when their node fails. Hundreds of
//! them share one thread.
//!
//! A bot is a session of the crate `starling-client`, to which `session` adds sockets and the clock. Each bot writes a `bot_log`, which
//! `invariant` judges later.

mod bot_log;
mod bot_pool;
mod calls;
mod context;
mod load_balancer;
mod media;
mod options;
mod roster;
mod session;

pub use bot_log::{BotEvent, BotLog, CHAT_MAX, EVENTS_MAX, GAP_MS, GAPS_MAX, Gap, Message, ReceivedTrack, source};
pub use bot_pool::{BotPool, BotPoolError, STALL_MS, Stall};
pub use context::{Clock, access_token, development_token, join_claims};
pub use load_balancer::LoadBalancer;
pub use options::BotOptions;
pub use starling_client::MediaKind;
