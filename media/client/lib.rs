//! A LiveKit client that publishes, subscribes and resumes, and is cheap enough to run by the thousand. Its caller brings the RTP packets.
//!
//! Without sockets or a clock: `client` negotiates one connection, and `session` resumes and joins again as the SDKs do. `signal` is the
//! WebSocket, for callers outside a node.

mod chat;
mod client;
mod event;
mod options;
mod outbox;
pub mod sdp;
mod session;
mod signal;

pub use chat::ChatMessage;
pub use client::Client;
pub use event::Event;
pub use options::{ClientOptions, Codec, Feedback, MediaKind, Publication};
pub use outbox::Outbox;
pub use sdp::{LocalTrack, RemoteTrack};
pub use session::{Dial, Session};
pub use signal::{Dialer, Rosters, SignalConnection, SignalError, candidate_of};
pub use starling_media::transport::Certificate;
pub use starling_media::transport::client::MediaPacket;
