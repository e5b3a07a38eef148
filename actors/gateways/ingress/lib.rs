//! Streams into rooms by WHIP and RTMP, and out of them by WHEP.
//!
//! Each sender is a participant, whose signalling the node that accepted it does on its behalf.
//!
//! - `request`, `encoding`: LiveKit's requests, and the tracks that follow from them
//! - `table`: the ingresses, which every node has and stores
//! - `service`, `running`, `calls`: the API, the senders at this node, and those at other nodes
//! - `signalling`: the channel to the room
//! - `whip`, `whep`: sessions with one offer and one answer
//! - `rtmp`, `reservations`: the RTMP port, ffmpeg and its CPU, and a WebRTC connection to the room's host

mod calls;
mod encoding;
mod error;
mod request;
mod reservations;
mod rtmp;
mod running;
mod service;
mod signalling;
mod table;
mod whep;
mod whip;

pub use error::IngressError;
pub use reservations::Reservations;
pub use service::Ingress;
pub use whip::Answer;
