//! A SIP user agent (RFC 3261) without sockets or a clock, whose calls can be serialised and continued elsewhere.
//!
//! - `message`, `address`: the syntax
//! - `digest`: challenges and their answers
//! - `sdp`, `crypto`, `negotiation`: session descriptions, their keys, offers and answers
//! - `transaction`: retransmissions
//! - `dialog`: one call
//! - `registration`: one account at a registrar

mod address;
mod crypto;
mod dialog;
pub mod digest;
pub mod fuzz;
mod message;
mod negotiation;
mod registration;
mod sdp;
#[cfg(test)]
mod tests;
mod transaction;

pub use address::{Local, NameAddr, Peer, Transport, Uri};
pub use crypto::SrtpFormat;
pub use dialog::{ALLOW, Dialog, DialogEvent, DialogState, End, Invitation};
pub use message::{Headers, MESSAGE_BYTES_MAX, Message, ParseError, Status, check_header};
pub use negotiation::{Agreement, Encryption, MediaPolicy, Negotiation};
pub use registration::{Refusal, Registration};
pub use sdp::Codec;

/// The keys of a keypad, in the order of their event codes (RFC 4733 §3.2).
pub const KEYS: &str = "0123456789*#ABCD";

/// A random value for tags, branches and Call-IDs.
#[must_use]
pub fn random_token() -> String {
    format!("{:024x}", rand::random::<u128>() >> 32)
}
