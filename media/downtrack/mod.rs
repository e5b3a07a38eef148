//! Outgoing RTP: each subscription renumbers and encrypts packets into the send arena and answers NACKs.
//!
//! Layers are chosen in `forward`, bandwidth is estimated in `bwe`, and sockets and GSO are in `worker`.

mod frame_offsets;
mod header;
mod history;
mod layer_target;
mod numbering;
mod opening;
mod packetize;
mod peer_sender;
mod redundancy;
mod report;
mod retransmission_limiter;
mod retransmit;
mod sent_audio;
mod sequence_window;
mod sink;
mod state;
mod subscription;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
mod vp8_picture_ids;

pub use history::{AUDIO_HISTORY_PACKETS, History, KeyFrame, MAX_PACKET_BYTES, VIDEO_HISTORY_PACKETS};
pub use layer_target::LayerTarget;
pub use peer_sender::{PeerSender, PeerSenderState};
pub use report::ReceptionReport;
pub use sink::PacketSink;
pub use state::{ImportError, SubscriptionState};
pub use subscription::{Forwarded, Subscription};
