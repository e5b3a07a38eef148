//! Tests of an SCTP association that continues at another host.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rtc_sctp::PayloadProtocolIdentifier as Protocol;

use crate::transport::dcep::Reliability;
use crate::transport::test_client::*;
use crate::transport::*;

const RELIABLE: u16 = 0;
const LOSSY: u16 = 2;

/// Moves the server. Its datagrams that have not left are lost.
fn migrate(net: &mut Net) {
    net.events.extend(std::iter::from_fn(|| net.server.poll_event()));
    let state = net.server.export(net.now).unwrap();
    assert!(state.sent.is_some(), "the association cannot continue");
    let state = rmp_serde::from_slice(&rmp_serde::to_vec_named(&state).unwrap()).unwrap();
    net.server = Transport::import(state, net.now).unwrap();
    net.server.use_imported_path(net.now, path());
    check(net.now, &mut net.server, path());
}

fn at_client(net: &Net, stream: u16) -> Vec<&[u8]> {
    let messages = net.client.messages.iter().filter(|(id, kind, _)| *id == stream && *kind == Protocol::Binary);
    messages.map(|(.., bytes)| &bytes[..]).collect()
}

fn numbered(number: usize, size: usize) -> Vec<u8> {
    let mut message = (number as u32).to_be_bytes().to_vec();
    message.resize(size, number as u8);
    message
}

fn number_of(message: &[u8]) -> usize {
    u32::from_be_bytes(*message.first_chunk().unwrap()) as usize
}

#[test]
fn messages_of_both_sides_survive_a_long_outage_around_a_move() {
    let mut net = with_channels();
    net.loss = 100;
    net.client.write(net.now, RELIABLE, b"up", Protocol::Binary);
    net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
    for _ in 0..3 {
        migrate(&mut net);
        net.run(2, |_| false);
    }

    net.loss = 0;
    net.server.send_data(net.now, Channel::Reliable, b"later").unwrap();
    assert!(net.run(20, |net| at_client(net, RELIABLE).len() == 2 && !net.received(Channel::Reliable).is_empty()));
    assert_eq!(at_client(&net, RELIABLE), [&b"down"[..], b"later"]);
    assert_eq!(net.received(Channel::Reliable), [b"up"]);
}

#[test]
fn messages_flow_at_once_after_a_move() {
    let mut net = with_channels();
    net.client.write(net.now, RELIABLE, b"up", Protocol::Binary);
    net.step();

    migrate(&mut net);
    let moved_at = net.now;
    net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE) == [b"down"]));
    assert!(net.now - moved_at <= Duration::from_millis(20), "{:?}", net.now - moved_at);
}

#[test]
fn message_that_was_sent_in_part_is_skipped() {
    let mut net = with_channels();
    net.server.send_data(net.now, Channel::Reliable, &[7; 100_000]).unwrap();
    net.exchange();

    migrate(&mut net);
    net.server.send_data(net.now, Channel::Reliable, b"next").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE) == [b"next"]));
}

#[test]
fn sequence_numbers_continue_beyond_their_wrap() {
    let mut net = with_channels();
    let mut sent = 0;
    for _ in 0..7 {
        for _ in 0..10_000 {
            net.client.write(net.now, RELIABLE, &numbered(sent, 4), Protocol::Binary);
            net.server.send_data(net.now, Channel::Reliable, &numbered(sent, 4)).unwrap();
            net.exchange();
            sent += 1;
        }
        assert!(net.run(9, |net| at_client(net, RELIABLE).len() == sent));
        migrate(&mut net);
    }

    assert!(net.run(9, |net| net.received(Channel::Reliable).len() == sent));
    assert!(net.received(Channel::Reliable).into_iter().map(number_of).eq(0..sent));
    assert!(at_client(&net, RELIABLE).into_iter().map(number_of).eq(0..sent));
}

#[test]
fn channel_closes_and_opens_again_after_a_move() {
    let mut net = with_channels();
    net.server.send_data(net.now, Channel::Reliable, b"before").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE).len() == 1));
    migrate(&mut net);
    net.run(1, |_| false);

    let (_, association) = net.client.association.as_mut().unwrap();
    association.stream(RELIABLE).unwrap().stop(net.now).unwrap();
    assert!(net.run(5, |net| net.has(&TransportEvent::ChannelClosed(Channel::Reliable))));
    net.run(5, |_| false);
    assert_eq!(net.server.sctp.poll_timeout(), None, "the server's reset of the stream is not answered");

    net.events.clear();
    net.client.open(net.now, RELIABLE, "_reliable", Reliability::RELIABLE);
    assert!(net.run(5, |net| net.has(&TransportEvent::ChannelOpen(Channel::Reliable))));
    net.server.send_data(net.now, Channel::Reliable, b"after").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE) == [&b"before"[..], b"after"]));
    assert!(net.server.export(net.now).unwrap().sent.is_none());

    let (_, association) = net.client.association.as_mut().unwrap();
    association.stream(LOSSY).unwrap().stop(net.now).unwrap();
    assert!(net.run(5, |net| net.has(&TransportEvent::ChannelClosed(Channel::Lossy))), "a second request");
}

#[test]
fn checkpoint_of_a_continued_association_restarts_it() {
    let mut net = with_channels();
    migrate(&mut net);
    let mut checkpoint = net.server.export(net.now).unwrap();
    net.server.reserve_for_checkpoint(&mut checkpoint);
    net.server.send_data(net.now, Channel::Reliable, b"host").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE).len() == 1));

    net.server = Transport::import(checkpoint, net.now).unwrap();
    net.server.use_imported_path(net.now, path());
    net.server.send_data(net.now, Channel::Reliable, b"standby").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE).len() == 2));

    net.run(1, |_| false);
    migrate(&mut net);
    net.server.send_data(net.now, Channel::Reliable, b"target").unwrap();
    assert!(net.run(5, |net| at_client(net, RELIABLE) == [&b"host"[..], b"standby", b"target"]));
}

/// Sends messages of all sizes in both directions on a bad network, and moves the server at any moment.
fn exchange_during_moves(seed: u64) {
    let mut random = StdRng::seed_from_u64(seed);
    let mut net = with_channels();
    net.seed(seed);
    net.loss = random.random_range(0..20);
    let size = |random: &mut StdRng| [4, 4, 4, 300, 3_000, 9_000][random.random_range(0..6)];
    let mut up = Vec::new();
    let mut down = Vec::new();
    let mut lossy = 0;

    for _ in 0..150 {
        match random.random_range(0..8) {
            0 => {
                up.push(numbered(up.len(), size(&mut random)));
                net.client.write(net.now, RELIABLE, up.last().unwrap(), Protocol::Binary);
            }
            1 => {
                down.push(numbered(down.len(), size(&mut random)));
                net.server.send_data(net.now, Channel::Reliable, down.last().unwrap()).unwrap();
            }
            2 => {
                lossy += 1;
                net.client.write(net.now, LOSSY, &numbered(lossy, size(&mut random)), Protocol::Binary);
                net.server.send_data(net.now, Channel::Lossy, &numbered(lossy, size(&mut random))).unwrap();
            }
            3 => {
                // Like the room, which repeats the messages that may not have left the former host.
                let arrived = at_client(&net, RELIABLE).into_iter().map(number_of).max().map_or(0, |last| last + 1);
                migrate(&mut net);
                for message in down.iter().skip(arrived).take(40) {
                    net.server.send_data(net.now, Channel::Reliable, message).unwrap();
                }
            }
            4 => net.client.out.reverse(),
            5 => net.exchange(),
            _ => (0..random.random_range(1..30)).for_each(|_| net.step()),
        }
    }

    net.loss = 0;
    let has_last = |net: &Net| down.last().is_none_or(|last| at_client(net, RELIABLE).contains(&&last[..]));
    assert!(net.run(200, |net| net.received(Channel::Reliable).len() >= up.len() && has_last(net)), "seed {seed}");
    assert!(net.received(Channel::Reliable) == up, "seed {seed}");

    // SDKs drop a message unless its number is the highest so far.
    let mut accepted: Vec<&[u8]> = Vec::new();
    for message in at_client(&net, RELIABLE) {
        if accepted.last().is_none_or(|last| number_of(message) > number_of(last)) {
            accepted.push(message);
        }
    }
    assert!(accepted == down, "seed {seed}");

    for messages in [net.received(Channel::Lossy), at_client(&net, LOSSY)] {
        let numbers: std::collections::BTreeSet<_> = messages.iter().map(|message| number_of(message)).collect();
        assert_eq!(numbers.len(), messages.len(), "seed {seed}: a lossy message is doubled");
    }
}

#[test]
fn moves_on_a_bad_network_lose_and_double_nothing() {
    (0..60).for_each(exchange_during_moves);
}
