//! Tests of the messages that a client sends to a silent host, whose standby then continues from a checkpoint.

use std::time::Duration;

use rtc_sctp::PayloadProtocolIdentifier as Protocol;

use crate::transport::test_client::*;
use crate::transport::*;

const RELIABLE: u16 = 0;

fn checkpoint(net: &mut Net) -> TransportState {
    let mut checkpoint = net.server.export(net.now).unwrap();
    net.server.reserve_for_checkpoint(&mut checkpoint);
    rmp_serde::from_slice(&rmp_serde::to_vec_named(&checkpoint).unwrap()).unwrap()
}

fn take_over(net: &mut Net, checkpoint: TransportState) {
    net.loss = 0;
    net.server = Transport::import(checkpoint, net.now).unwrap();
    net.server.use_imported_path(net.now, path());
}

/// The client sends a numbered message of `size` bytes every 50 ms.
fn chat(net: &mut Net, sent: &mut Vec<Vec<u8>>, size: usize, time: Duration) {
    let end = net.now + time;
    while net.now < end {
        let mut message = sent.len().to_be_bytes().to_vec();
        message.resize(size, 0);
        net.client.write(net.now, RELIABLE, &message, Protocol::Binary);
        sent.push(message);
        (0..5).for_each(|_| net.step());
    }
}

#[test]
fn messages_sent_into_any_silence_arrive_once_and_in_order() {
    for silence_ms in [300, 900, 1_200, 2_000] {
        for size in [8, 1_000] {
            let mut net = with_channels();
            let mut sent = Vec::new();
            let checkpoint = checkpoint(&mut net);
            chat(&mut net, &mut sent, size, Duration::from_secs(1));
            net.run(1, |_| false);

            net.loss = 100;
            chat(&mut net, &mut sent, size, Duration::from_millis(silence_ms));
            take_over(&mut net, checkpoint);
            chat(&mut net, &mut sent, size, Duration::from_millis(500));
            net.run(8, |_| false);

            let received = net.received(Channel::Reliable);
            assert!(received == sent, "{} of {} with {size} bytes after {silence_ms} ms", received.len(), sent.len());
        }
    }
}

#[test]
fn messages_on_an_association_newer_than_the_checkpoint_arrive() {
    let mut net = with_channels();
    let mut sent = Vec::new();
    let first = checkpoint(&mut net);
    take_over(&mut net, first);
    let second = checkpoint(&mut net);
    net.run(3, |_| false);
    chat(&mut net, &mut sent, 8, Duration::from_secs(1));
    net.run(1, |_| false);

    net.loss = 100;
    chat(&mut net, &mut sent, 8, Duration::from_millis(300));
    take_over(&mut net, second);
    net.run(8, |_| false);

    assert_eq!(net.received(Channel::Reliable), sent);
}

#[test]
fn restart_of_the_association_outdates_the_checkpoint() {
    let mut net = with_channels();
    let first = checkpoint(&mut net);
    take_over(&mut net, first);
    checkpoint(&mut net);
    assert!(!net.server.needs_checkpoint());

    assert!(net.run(3, |net| net.server.needs_checkpoint()));

    checkpoint(&mut net);
    assert!(!net.server.needs_checkpoint());
}
