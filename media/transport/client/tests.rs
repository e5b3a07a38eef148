//! A client against the server's transport.

use super::*;
use crate::codec::{Channels, RemoteTransport, Setup};
use crate::id::Path;
use crate::transport::{Transport, TransportConfig};

/// Connects to a new server, whose priority is its port.
fn connect(client: &mut ClientTransport, port: u16, now: Instant) -> (Transport, SocketAddr) {
    let certificate = Arc::new(Certificate::generate().unwrap());
    let address = ([127, 0, 0, 1], port).into();
    let ufrag = format!("srv{port}");
    let pwd = "secret".to_owned();
    let candidates = vec![(port.into(), address)];
    let local = IceCredentials { ufrag: ufrag.clone(), pwd: pwd.clone() };
    let answer = RemoteDescription { ufrag, pwd, fingerprint: certificate.fingerprint(), candidates };
    let mut server =
        Transport::new(TransportConfig { certificate, local, channels: Channels::OpenedByClient, gcm: true }, now);

    client.restart();
    let (ice, fingerprint) = client.local();
    server.set_remote(RemoteTransport { ice: ice.clone(), fingerprint, setup: Setup::Active, sctp_port: Some(5_000) });
    assert!(!client.handle_answer(&answer, now));

    let path = Path::Udp { socket: 0, remote: ([127, 0, 0, 1], 9).into() };
    while let Some((to, datagram)) = client.poll_transmit() {
        match datagram[0] {
            _ if to != address => {}
            0..=3 => server.handle_stun(now, path, &datagram),
            _ => server.handle_dtls(now, path, &datagram),
        }
        while let Some((_, mut datagram)) = server.poll_transmit() {
            client.handle(address, &mut datagram, now);
        }
    }

    (server, address)
}

fn packet(ssrc: u32, sequence: u16) -> Vec<u8> {
    [&[0x80, 96][..], &sequence.to_be_bytes(), &[0; 4], &ssrc.to_be_bytes(), b"abc"].concat()
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
fn media_flow_across_a_rollover_and_with_the_next_server() {
    let mut client = ClientTransport::new(Arc::new(Certificate::generate().unwrap()));
    let now = Instant::now();
    for (port, sequences) in [(1, [65_535, 0]), (2, [1, 2])] {
        let (mut server, address) = connect(&mut client, port, now);
        for sequence in sequences {
            let mut sent = Vec::new();
            assert_eq!(client.encrypt(&packet(7, sequence), &mut sent), Some(address));
            let length = server.decrypt_rtp(&mut sent, 12).unwrap();
            assert_eq!(sent[..length], packet(7, sequence));
        }

        // More sources than a server accepts from a client.
        for ssrc in 0..300 {
            let mut sent = [packet(ssrc, 1), vec![0; 16]].concat();
            server.rtp_encryptor().unwrap().encrypt(&mut sent, 12, 1);
            assert!(
                matches!(client.handle(address, &mut sent, now), Some(MediaPacket::Rtp(_, plain)) if plain == packet(ssrc, 1))
            );
        }
    }
}
