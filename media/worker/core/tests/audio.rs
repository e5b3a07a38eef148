//! Tests of audio on lossy paths.

use super::*;
use crate::codec::{Codec, Kind};
use crate::id::TrackKey;
use std::time::Duration;

/// Time that a jitter buffer waits for a late packet.
const PLAYOUT_DELAY: Duration = Duration::from_millis(100);

/// A publisher and a subscriber of audio.
struct Call {
    /// Whether the publisher sends RED.
    red: bool,
    /// Whether the subscriber supports RED, and whether it sends NACKs.
    supports_red: bool,
    nacks: bool,
    /// Loss between publisher and server, and between server and subscriber.
    loss: (f64, f64),
}

impl Call {
    /// Returns the share of audio frames that the subscriber lacks when it plays them.
    fn concealed(self) -> f64 {
        let mut world = World::new(61);
        world.join(0, 1, false);
        world.publish_audio(0, 10);
        world.clients[0].streams[0].red = self.red;
        world.clients[0].receivers[0].payloads.retain(|payload| self.red || payload.codec != Codec::Red);
        world.send_receivers(0);
        world.connected(1);
        world.subscribe(1, 10, Kind::Audio);

        let payloads = &mut world.clients[1].senders[0].payloads;
        payloads.retain(|payload| self.supports_red || payload.codec != Codec::Red);
        world.send_senders(1);
        world.clients[1].sink.allow_repeated_audio(self.nacks);
        (world.pipes[0].0.loss, world.pipes[1].1.loss) = self.loss;
        world.run(10_000);

        let before = world.clients[1].received.len();
        world.run(40_000);
        let received = &world.clients[1].of(TrackKey(10))[before..];

        // Delay of a packet against its timestamp.
        let first = &received[0];
        let delay = |packet: &Received| {
            let media = f64::from(packet.timestamp.wrapping_sub(first.timestamp).cast_signed()) / 48_000.0;
            packet.at.as_secs_f64() - media
        };
        let shortest = received.iter().map(delay).fold(f64::MAX, f64::min);
        let in_time = received.iter().filter(|packet| delay(packet) <= shortest + PLAYOUT_DELAY.as_secs_f64()).count();
        let sequences = || received.iter().map(|packet| packet.sequence);
        let expected = sequences().max().unwrap() - sequences().min().unwrap() + 1;

        1.0 - in_time as f64 / expected as f64
    }
}

#[test]
fn redundancy_hides_ten_percent_loss_to_the_subscriber() {
    let call = Call { red: false, supports_red: true, nacks: false, loss: (0.0, 0.1) };
    let concealed = call.concealed();
    assert!(concealed < 0.005, "{concealed}");
}

#[test]
fn nacks_hide_most_of_ten_percent_loss_to_a_subscriber_without_red() {
    let call = Call { red: false, supports_red: false, nacks: true, loss: (0.0, 0.1) };
    let concealed = call.concealed();
    assert!(concealed < 0.02, "{concealed}");
}

#[test]
fn redundancy_of_the_publisher_hides_its_losses_from_subscribers_without_red() {
    let call = Call { red: true, supports_red: false, nacks: false, loss: (0.1, 0.0) };
    let concealed = call.concealed();
    assert!(concealed < 0.02, "{concealed}");
}

#[test]
fn nacks_hide_the_losses_of_a_publisher_without_red() {
    let call = Call { red: false, supports_red: false, nacks: false, loss: (0.1, 0.0) };
    let concealed = call.concealed();
    assert!(concealed < 0.02, "{concealed}");
}

#[test]
fn audio_continues_at_ten_percent_loss_in_both_directions() {
    let call = Call { red: true, supports_red: true, nacks: true, loss: (0.1, 0.1) };
    let concealed = call.concealed();
    assert!(concealed < 0.02, "{concealed}");
}

#[test]
fn listener_sends_transport_feedback_only_while_it_loses_packets() {
    let mut world = World::new(62);
    world.connected(2);
    world.publish_audio(0, 10);
    world.subscribe(1, 10, Kind::Audio);
    world.clients[1].sink.allow_repeated_audio(true);

    // Datagrams that the node receives in 2 s besides the publisher's 100 packets.
    let others = |world: &mut World| {
        let before = world.inspect(0).datagrams_in;
        world.run(2_000);
        world.inspect(0).datagrams_in - before - 100
    };

    world.run(6_000);
    let quiet = others(&mut world);
    assert!(quiet < 12, "{quiet}");

    world.pipes[1].1.loss = 0.1;
    world.run(1_000);
    world.pipes[1].1.loss = 0.0;

    let lossy = others(&mut world);
    assert!(lossy > quiet + 12, "{lossy}");
    world.run(32_000);
    assert!(others(&mut world) < 12);
}
