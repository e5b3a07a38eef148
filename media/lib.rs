//! The media plane: receives RTP from publishers and forwards it to subscribers. Room rules and the membership of the
//! cluster are not its concern.
//!
//! The way of a packet: `worker` receives a batch of datagrams and finds the peer of each. `transport` handles STUN,
//! DTLS and SCTP, and decrypts SRTP in place. `uptrack` finds the stream, restores retransmitted packets, drops
//! duplicates and requests missing ones. `worker/core/forward.rs` offers the packet to every subscription of its track.
//! `downtrack` sends it to those whose layers include it: it renumbers and encrypts the packet into the send arena, and
//! keeps the payload for retransmissions. The worker sends the arena with GSO.
//!
//! `forward` and `bwe` choose the layers of each subscription, a few times per second and not for each packet.
//!
//! Everything except `worker` is pure: the time is a parameter, and output is returned. Within `worker`, so is `core`.

pub mod bwe;

pub mod command;
pub mod downtrack;
pub mod forward;

pub mod packet;
mod prefetch;
pub mod uptrack;

pub mod backhaul;
pub mod sdp;
pub mod transport;
pub mod worker;

pub use starling_media_types::{codec, id, reservation};

pub use transport::stun_client;
