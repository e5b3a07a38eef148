//! A LiveKit client that is cheap enough to run by the thousand: for `starling load-test`, the bots of the chaos tests and the
//! benchmarks.
//!
//! Without sockets or a clock, from the bottom: `peer` is a WebRTC connection, `client` negotiates it, `session` resumes and joins
//! again as the SDKs do, and `person` adds the synthetic camera, microphone and feedback of `media`.
//!
//! With sockets: `signal` is the WebSocket, and `crowd` runs people on a few threads.

mod chat;
mod client;
mod counts;
mod crowd;
mod event;
mod media;
mod options;
mod outbox;
mod peer;
mod person;
mod sdp;
mod session;
mod signal;
mod uplink;

pub use chat::ChatMessage;
pub use client::Client;
pub use counts::{Counts, Histogram, Sample};
pub use crowd::{Crowd, CrowdError, Entrances, Guest, allow_open_files};
pub use event::Event;
pub use options::{Behaviour, ClientOptions, Layer, MediaKind, Microphone, SIMULCAST, Tile};
pub use outbox::Outbox;
pub use peer::{DtlsIdentity, MediaPacket};
pub use sdp::{LocalTrack, RemoteTrack};
pub use session::{Dial, Session};
pub use signal::{Dialer, Rosters, SignalConnection, SignalError, candidate_of};
pub use uplink::Uplink;
