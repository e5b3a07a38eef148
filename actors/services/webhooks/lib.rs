//! Webhooks about rooms, recordings and ingresses. A running room keeps each event until it is delivered, and brings it to its next
//! host. Events that have no room, or that have to wait, are in a table too, from which another node adopts them if theirs is lost.
//!
//! - `sender`: queues for each receiver, retries and HTTP
//! - `state`, `table`: which node sends an event; `service` carries that out
//! - `order`: order of events between nodes
//! - `callback`: requests of integrations
//! - `erasure`: drops the events about an erased meeting or person

mod attempts;
mod callback;
mod config;
mod erasure;
mod order;
mod queue;
mod sender;
mod service;
mod state;
mod table;
#[cfg(test)]
mod tests;

pub use callback::Callback;
pub use config::{Webhook, WebhookFilter};
pub use erasure::QueuedEvent;
pub use order::OrderAnswer;
pub use queue::{EarlierEvents, OrderQuery, RoomStage, WebhookMessage, WebhookQueue};
pub use sender::{WebhookError, WebhookSender, check_webhooks, is_https, url_problem};
pub use service::Webhooks;
pub use starling_room_logic::requested_webhooks;
