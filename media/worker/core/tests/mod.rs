//! Tests of the whole worker core in virtual time: clients, a lossy network and one or more cores, without sockets.

mod audio;
mod backhauls;
mod browser;
mod cascade;
mod checkpoint;
mod client;
mod congestion;
mod hostile;
mod layers;
mod lifecycle;
mod load;
mod loss;
mod media;
mod migration;
mod observer;
mod pipe;
mod reconnect;
mod recorder;
mod repair;
mod sender;
mod shared_port;
mod shedding;
mod slow_reader;
mod world;

use client::Received;
use world::{VIDEO_LAYERS, World};

/// Returns the packets of one subscription in the order of their sequence numbers.
fn in_order(received: &[Received]) -> Vec<&Received> {
    let mut packets: Vec<&Received> = received.iter().collect();
    packets.sort_by_key(|packet| packet.sequence);
    packets
}

/// Asserts that every sequence number between the first and the last arrived exactly once.
fn assert_whole(packets: &[&Received]) {
    for pair in packets.windows(2) {
        assert_eq!(pair[1].sequence, pair[0].sequence + 1, "a hole or a repeat before {:?}", pair[1].at);
    }
}

/// Asserts that a decoder could use the packets: no gap, timestamps never decrease, picture ids are continuous, and
/// layers change only at key frames.
fn assert_decodable(packets: &[&Received]) {
    assert_whole(packets);
    for pair in packets.windows(2) {
        let one = pair[0];
        let other = pair[1];
        let step = other.timestamp.wrapping_sub(one.timestamp).cast_signed();
        let pictures = other.picture_id().wrapping_sub(one.picture_id()) & 0x7fff;
        if one.marker {
            assert!(step > 0 && step < 90_000 * 20, "timestamp steps by {step}");
            assert_eq!(pictures, 1, "picture id {} follows {}", other.picture_id(), one.picture_id());
            assert!(other.starts_frame());
        } else {
            assert_eq!((step, pictures), (0, 0), "one frame, one time");
        }

        if other.layer() != one.layer() {
            assert!(other.is_key() && other.starts_frame(), "layer changed without a key frame");
        }
    }
}
