//! Tests of export, import and redirection of established connections.

use rtc_sctp::PayloadProtocolIdentifier as Protocol;

use crate::packet::EncryptRtp;
use crate::transport::dtls_handshake::VIRTUAL_PEER;
use crate::transport::stun::{MessageType, Writer};
use crate::transport::test_client::*;
use crate::transport::*;

/// Imports a transport without the sending half of its association.
fn restarted(server: &Transport, now: Instant) -> Transport {
    let state = TransportState { sent: None, ..server.export(now).unwrap() };
    Transport::import(state, now).unwrap()
}

#[test]
fn imported_transport_continues_without_reusing_an_index() {
    let mut net = with_channels();
    let mut control = vec![0x80, 201, 0, 1, 0, 0, 0, 9];
    net.server.encrypt_rtcp(&mut control).unwrap();
    net.client.write(net.now, 0, b"before", Protocol::Binary);
    assert!(net.run(1, |net| net.received(Channel::Reliable) == [b"before"]));

    let state = net.server.export(net.now).unwrap();
    let bytes = rmp_serde::to_vec(&state).unwrap();
    let read: TransportState = rmp_serde::from_slice(&bytes).unwrap();
    assert_eq!(read, state);

    let mut spare = read;
    net.server.reserve_for_checkpoint(&mut spare);
    let mut moved = Transport::import(spare, net.now).unwrap();
    assert!(moved.is_connected() && moved.selected_path().is_none());
    assert_eq!(moved.srtp.as_ref().unwrap().next_rtcp_index, 2 + limits::RESERVED_PACKETS);
    assert_eq!(
        moved.dtls.session().unwrap().record.next_sequence,
        state.next_record + u64::from(limits::RESERVED_PACKETS)
    );

    // Messages sent before the SCTP restart is complete wait for it.
    moved.send_data(net.now, Channel::Reliable, b"early").unwrap();
    assert!(moved.poll_transmit().is_none(), "no datagram is sent without a path");
    assert_eq!(moved.redirect_peer(net.now, |_| vec![0]), 1);

    let (to, request) = moved.poll_transmit().unwrap();
    assert_eq!((to, classify(&request)), (path(), DatagramClass::Stun));
    let answer = Writer::new(MessageType::Success, request[8..20].try_into().unwrap())
        .xor_mapped_address(path().remote())
        .finish(&credentials("client").pwd);
    moved.handle_stun(net.now, path(), &answer);
    check(net.now, &mut moved, path());
    assert_eq!(moved.selected_path(), Some(path()));

    net.server = moved;
    net.client.messages.clear();
    net.events.clear();
    assert!(net.run(5, |net| net.client.messages.contains(&(0, Protocol::Binary, b"early".to_vec()))));

    net.server.send_data(net.now, Channel::Lossy, b"after").unwrap();
    net.client.write(net.now, 0, b"up", Protocol::Binary);
    assert!(net.run(5, |net| net.received(Channel::Reliable) == [b"up"]));
    assert!(net.client.messages.contains(&(2, Protocol::Binary, b"after".to_vec())));
    assert!(net.client.messages.iter().all(|(_, kind, _)| *kind != Protocol::Dcep), "there is no further DCEP message");

    let mut again = vec![0x80, 201, 0, 1, 0, 0, 0, 9];
    net.server.encrypt_rtcp(&mut again).unwrap();
    let index = |packet: &[u8]| u32::from_be_bytes(*packet.last_chunk().unwrap()) & 0x7fff_ffff;
    assert!(index(&again) >= index(&control) + limits::RESERVED_PACKETS);
}

#[test]
fn imported_receive_state_refuses_replayed_packets() {
    let mut net = connected();
    let state = net.client.dtls.get_connection_state(VIRTUAL_PEER).unwrap();
    let material = state.export_keying_material(SRTP_LABEL, &[], 56).unwrap();
    let (client, _) = Keys::from_keying_material(SrtpProfile::AeadAes128Gcm, material.as_ref()).unwrap();
    let (other, _) = Keys::from_keying_material(SrtpProfile::AeadAes128Gcm, material.as_ref()).unwrap();
    let encryptor = Srtp::new((other, client)).encryptor();

    let seal = |index: u64| {
        let mut packet = vec![0x80, 96, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9, 1, 2, 3];
        packet[2..4].copy_from_slice(&(index as u16).to_be_bytes());
        packet.resize(15 + 16, 0);
        encryptor.encrypt(&mut packet, 12, index);
        packet
    };

    for index in [60_000, 70_000, 70_002] {
        net.server.decrypt_rtp(&mut seal(index), 12).unwrap();
    }

    let mut moved = Transport::import(net.server.export(net.now).unwrap(), net.now).unwrap();
    assert_eq!(moved.decrypt_rtp(&mut seal(70_000), 12), Err(SrtpError::Replayed));

    // The rollover counter is 1; without it these packets could not be decrypted.
    assert!(moved.decrypt_rtp(&mut seal(70_001), 12).is_ok());
    assert!(moved.decrypt_rtp(&mut seal(70_003), 12).is_ok());
}

#[test]
fn import_refuses_another_version_and_invalid_values() {
    let net = connected();
    let state = net.server.export(net.now).unwrap();
    let import = |state| Transport::import(state, net.now).map(|_| ());
    assert_eq!(import(state.clone()), Ok(()));
    let other = TransportState { version: 9, ..state.clone() };
    assert_eq!(import(other), Err(ImportError::Version { found: 9, expected: STATE_VERSION }));
    let mut short = state;
    short.secrets.master.clear();
    assert_eq!(import(short), Err(ImportError::Invalid("master secret")));
}

#[test]
fn incomplete_and_reordered_messages_survive_an_import() {
    let mut net = with_channels();
    let long = vec![7; 3_000];
    for message in [&b"first"[..], b"second", &long] {
        net.client.write(net.now, 0, message, Protocol::Binary);
    }

    let mut sent = std::mem::take(&mut net.client.out);
    assert!(sent.len() >= 4, "{} datagrams", sent.len());
    let first = sent.remove(0);
    let last = sent.pop().unwrap();
    let mut received = Vec::new();

    let mut deliver = |server: &mut Transport, datagram: &[u8]| {
        server.handle_dtls(net.now, path(), datagram);
        while let Some(event) = server.poll_event() {
            received.extend(match event {
                TransportEvent::Data { payload, .. } => Some(payload),
                _ => None,
            });
        }
    };

    for datagram in &sent {
        deliver(&mut net.server, datagram);
    }

    let mut moved = restarted(&net.server, net.now);
    deliver(&mut moved, &last);
    deliver(&mut moved, &first);
    assert_eq!(received, [&b"first"[..], b"second", &long]);
}

#[test]
fn sctp_restart_waits_for_the_retransmission_of_lost_messages() {
    for has_gap in [false, true] {
        let mut net = with_channels();
        net.client.write(net.now, 0, b"lost", Protocol::Binary);
        net.client.out.clear();

        let mut expected = vec![b"lost"];
        if has_gap {
            net.client.write(net.now, 0, b"next", Protocol::Binary);
            net.step();
            expected.push(b"next");
        }

        net.events.clear();
        net.server = restarted(&net.server, net.now);
        net.server.use_imported_path(net.now, path());
        net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
        assert!(net.run(5, |net| net.client.messages.contains(&(0, Protocol::Binary, b"down".to_vec()))));
        assert_eq!(net.received(Channel::Reliable), expected, "with a gap: {has_gap}");
    }
}

#[test]
fn sctp_restart_ignores_the_answer_to_the_previous_host() {
    let mut net = with_channels();
    net.now += limits::RETRANSMISSION_WAIT;
    for _ in 0..2 {
        net.server = restarted(&net.server, net.now);
        net.server.use_imported_path(net.now, path());
        net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
        net.exchange();
        assert!(!net.client.out.is_empty(), "the client's INIT ACK is on its way");
    }

    assert!(net.run(5, |net| net.client.messages.contains(&(0, Protocol::Binary, b"down".to_vec()))));
}

#[test]
fn message_that_overtakes_the_end_of_a_restart_survives_the_next_move() {
    let mut net = with_channels();
    let migrate = |net: &mut Net| {
        net.server = restarted(&net.server, net.now);
        net.server.use_imported_path(net.now, path());
        net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
    };
    net.now += limits::RETRANSMISSION_WAIT;
    migrate(&mut net);
    net.exchange();
    net.exchange();
    assert_eq!(std::mem::take(&mut net.client.out).len(), 1, "the client's COOKIE ACK is late");

    net.client.write(net.now, 0, b"up", Protocol::Binary);
    net.step();
    assert!(net.server.holds_data_messages());

    migrate(&mut net);
    assert!(net.run(5, |net| net.client.messages.contains(&(0, Protocol::Binary, b"down".to_vec()))));
    assert_eq!(net.received(Channel::Reliable), [b"up"]);
}

#[test]
fn sctp_restart_waits_for_messages_that_are_lost_while_the_client_replaces_its_pairs() {
    let mut net = with_channels();
    net.server = restarted(&net.server, net.now);
    net.server.use_imported_path(net.now, path());
    net.server.expect_outage(net.now);
    net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();

    net.client.write(net.now, 0, b"before", Protocol::Binary);
    net.exchange();
    net.client.write(net.now, 0, b"lost", Protocol::Binary);
    net.client.out.pop().unwrap();

    assert!(net.run(5, |net| net.client.messages.contains(&(0, Protocol::Binary, b"down".to_vec()))));
    assert_eq!(net.received(Channel::Reliable), [&b"before"[..], b"lost"]);
}

#[test]
fn message_that_is_lost_after_many_quick_moves_is_sent_again_in_time() {
    let mut net = with_channels();
    let mut sent = Vec::new();
    for number in 0..9_u8 {
        net.server = restarted(&net.server, net.now);
        net.server.use_imported_path(net.now, path());
        net.server.expect_outage(net.now);

        sent.push([number]);
        net.client.write(net.now, 0, &[number], Protocol::Binary);
        if number == 8 {
            net.client.out.pop().unwrap();
        }

        let next_move = net.now + limits::OUTAGE * 9 / 10;
        net.run(1, |net| net.now >= next_move);
    }

    assert!(net.run(5, |net| !net.server.holds_data_messages()));
    assert_eq!(net.received(Channel::Reliable), sent);
}

#[test]
fn standby_receives_the_messages_that_were_sent_to_the_lost_host() {
    let mut net = with_channels();
    let mut checkpoint = net.server.export(net.now).unwrap();
    net.server.reserve_for_checkpoint(&mut checkpoint);
    net.client.write(net.now, 0, b"lost", Protocol::Binary);
    net.client.out.clear();

    net.server = Transport::import(checkpoint, net.now).unwrap();
    net.server.use_imported_path(net.now, path());
    net.server.send_data(net.now, Channel::Reliable, b"down").unwrap();
    assert!(net.run(5, |net| net.client.messages.contains(&(0, Protocol::Binary, b"down".to_vec()))));
    assert_eq!(net.received(Channel::Reliable), [b"lost"]);
}

#[test]
fn data_stop_before_the_record_numbers_of_a_checkpoint() {
    let mut net = with_channels();
    let mut checkpoint = net.server.export(net.now).unwrap();
    net.server.reserve_for_checkpoint(&mut checkpoint);
    assert!(!net.server.needs_checkpoint());

    let dtls = &mut net.server.dtls;
    while dtls.poll_transmit().is_some() {}
    dtls.record_mut().unwrap().next_sequence = checkpoint.next_record - 1;
    dtls.send(b"last");
    dtls.send(b"too many");
    assert!(dtls.poll_transmit().is_some() && dtls.poll_transmit().is_none());
    assert!(net.server.needs_checkpoint());

    net.server.clear_reservation();
    net.server.dtls.send(b"again");
    assert!(net.server.dtls.poll_transmit().is_some() && !net.server.needs_checkpoint());
}
