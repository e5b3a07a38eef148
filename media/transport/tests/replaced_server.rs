//! Tests of a new transport whose client kept its data channels and SCTP association from a dead server.

use rtc_sctp::PayloadProtocolIdentifier as Protocol;

use crate::transport::dcep::Reliability;
use crate::transport::test_client::*;
use crate::transport::*;

const KNOWN: [(u16, Channel); 2] = [(0, Channel::Reliable), (2, Channel::Lossy)];

fn both_open(net: &Net) -> bool {
    KNOWN.iter().all(|(_, channel)| net.has(&TransportEvent::ChannelOpen(*channel)))
}

/// Checks that messages flow in both directions on the existing streams, without DCEP.
fn assert_flows(net: &mut Net) {
    assert!(net.run(20, |net| net.client.up));
    net.client.write(net.now, 0, b"up", Protocol::Binary);
    net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
    assert!(net.run(20, |net| net.received(Channel::Reliable).contains(&&b"up"[..])));
    assert!(net.run(20, |net| net.client.messages.contains(&(0, Protocol::Binary, b"down".to_vec()))));
    assert!(net.client.messages.iter().all(|(_, protocol, _)| *protocol != Protocol::Dcep));
    let opened = net.events.iter().filter(|event| matches!(event, TransportEvent::ChannelOpen(_))).count();
    assert_eq!(opened, KNOWN.len());
}

#[test]
fn existing_channels_open_with_dtls_on_their_streams() {
    for (seed, loss) in [(1, 0), (2, 10), (3, 10), (4, 20)] {
        let mut net = with_channels();
        net.client.write(net.now, 0, b"lost with its server", Protocol::Binary);
        net.replace_server(Channels::Existing(KNOWN.to_vec()));
        net.client.up = false;
        net.loss = loss;
        net.seed(seed);
        assert!(net.run(20, both_open), "seed {seed}");
        assert!(net.server.is_connected());

        // The message waits for the association.
        net.server.send_data(net.now, Channel::Reliable, b"early").unwrap();
        assert_flows(&mut net);
        assert!(net.client.messages.contains(&(0, Protocol::Binary, b"early".to_vec())));
    }
}

#[test]
fn existing_channels_can_be_restored_later() {
    for connected in [false, true] {
        let mut net = with_channels();
        net.replace_server(Channels::OpenedByClient);
        net.client.up = false;

        if connected {
            assert!(net.run(5, |net| net.server.is_connected() && net.client.complete));
            net.client.write(net.now, 0, b"to an association that nobody knows", Protocol::Binary);
            net.run(1, |_| false);
            assert!(net.events.iter().all(|event| !matches!(event, TransportEvent::Data { .. })));
        }

        net.server.restore_channels(net.now, KNOWN.to_vec());
        assert!(net.run(5, both_open));
        assert_flows(&mut net);
    }
}

#[test]
fn channels_opened_by_the_old_server_are_restored() {
    let mut net = Net::new(true);
    assert!(net.run(5, |net| Channel::ALL.iter().all(|channel| net.has(&TransportEvent::ChannelOpen(*channel)))));
    net.replace_server(Channels::Existing(vec![(1, Channel::Reliable), (3, Channel::Lossy), (5, Channel::DataTrack)]));
    net.client.up = false;
    assert!(net.run(5, |net| net.client.up));
    net.server.send_data(net.now, Channel::DataTrack, b"frame").unwrap();
    assert!(net.run(5, |net| net.client.messages.contains(&(5, Protocol::Binary, b"frame".to_vec()))));
    assert!(net.client.messages.iter().all(|(_, protocol, _)| *protocol != Protocol::Dcep));
}

#[test]
fn restoring_channels_keeps_an_established_association() {
    let mut net = connected();
    net.client.open(net.now, 0, "_reliable", Reliability::RELIABLE);
    assert!(net.run(5, |net| net.has(&TransportEvent::ChannelOpen(Channel::Reliable))));

    net.server.restore_channels(net.now, KNOWN.to_vec());
    assert!(net.run(1, both_open));
    net.client.write(net.now, 2, b"lossy", Protocol::Binary);
    assert!(net.run(1, |net| net.received(Channel::Lossy) == [b"lossy"]));
    assert!(net.client.up);

    // The client can still open further channels.
    net.client.open(net.now, 4, "_data_track", Reliability::LOSSY);
    assert!(net.run(1, |net| net.has(&TransportEvent::ChannelOpen(Channel::DataTrack))));
}

#[test]
fn client_with_a_new_association_gets_its_channels() {
    let mut net = with_channels();
    net.replace_server(Channels::Existing(KNOWN.to_vec()));
    net.client.association = None;
    net.client.up = false;
    assert!(net.run(20, |net| net.client.up));

    net.client.open(net.now, 0, "_reliable", Reliability::RELIABLE);
    net.client.write(net.now, 0, b"anew", Protocol::Binary);
    assert!(net.run(5, |net| net.received(Channel::Reliable) == [b"anew"]));
    assert!(
        net.client.messages.iter().any(|(id, protocol, _)| (*id, *protocol) == (0, Protocol::Dcep)),
        "acknowledged"
    );
}

#[test]
fn duplicate_and_excess_channels_are_counted_and_ignored() {
    let mut net = with_channels();
    let many = (0..100).map(|id| (id, Channel::ALL[usize::from(id) % 3])).collect();
    net.replace_server(Channels::Existing(many));
    assert_eq!(net.server.drops().sctp, 97);
    assert!(net.run(5, |net| net.has(&TransportEvent::ChannelOpen(Channel::DataTrack))));
    assert_eq!(net.server.sctp.export().unwrap().keys().copied().collect::<Vec<_>>(), [0, 1, 2]);
}

#[test]
fn unconnected_config_contains_the_existing_channels() {
    let config = TransportConfig {
        certificate: server_certificate(),
        local: credentials("server"),
        channels: Channels::OpenedByClient,
        gcm: true,
    };

    let mut transport = Transport::new(config, start());
    transport.restore_channels(start(), KNOWN.to_vec());
    assert_eq!(
        transport.unconnected_config().map(|(_, channels, _)| channels),
        Some(Channels::Existing(KNOWN.to_vec()))
    );
    assert!(transport.poll_transmit().is_none() && transport.poll_event().is_none());
}
