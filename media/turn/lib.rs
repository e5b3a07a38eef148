//! TURN server (RFC 8656) for UDP relays, whose clients use TLS, TCP or UDP. Its relays send only to the media addresses that
//! [`Peers`] allows.
//!
//! `session` is the state machine of one client, and `server` has its sockets. `datagrams`
//! serves clients that use UDP.

mod credentials;
mod datagrams;
mod message;
mod peers;
mod server;
mod session;
#[cfg(test)]
mod tests;

pub use credentials::Credentials;
pub use datagrams::{ClientPath, SendToClient};
pub use peers::Peers;
pub use server::TurnServer;
