//! Tests of whole connections, and of the packetizer.

use crate::amf::Value;
use crate::h264::{Packetizer, display_delay_ms};
use crate::session::{COMMAND, HANDSHAKE_BYTES};
use crate::{Event, RtmpError, Session, chunk};

fn message(chunk_stream: u8, kind: u8, body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    chunk::write(&mut bytes, chunk_stream, kind, 1, body);
    bytes
}

fn publish(key: &str) -> Vec<u8> {
    let mut body = Vec::new();
    [Value::text("publish"), Value::Number(5.0), Value::Null, Value::text(key)]
        .iter()
        .for_each(|it| it.write(&mut body));
    message(3, COMMAND, &body)
}

fn play(bytes: &[u8], piece: usize) -> Result<Vec<Event>, RtmpError> {
    let mut session = Session::default();
    let mut events = Vec::new();
    for piece in [&[3; 1 + 2 * HANDSHAKE_BYTES], bytes].concat().chunks(piece) {
        session.receive(piece);
        while let Some(event) = session.poll_event()? {
            if matches!(event, Event::Publish(_)) {
                session.accept();
            }
            events.push(event);
        }
    }

    Ok(events)
}

#[test]
fn times_and_bodies_do_not_depend_on_how_tcp_cuts_the_bytes() {
    let extended =
        [&[4, 0xff, 0xff, 0xff, 0, 0, 130, 9, 1, 0, 0, 0, 1, 0, 0, 0][..], &[7; 128], &[0xc4, 1, 0, 0, 0, 7, 7]]
            .concat();
    let deltas = [0x44, 0, 0, 33, 0, 0, 1, 9, 7, 0xc4, 7];
    let bytes = [&message(4, 9, &[1]), &publish("key?a=b"), &extended, &deltas[..]].concat();

    for piece in [1, 7, 10_000] {
        let events = play(&bytes, piece).unwrap();
        assert_eq!(events[0], Event::Publish("key".into()), "media before the key are dropped");
        let media = events[1..].iter().map(|event| match event {
            Event::Media(media) => (media.at_ms - (1 << 24), media.body.len()),
            other => panic!("{other:?}"),
        });
        assert_eq!(media.collect::<Vec<_>>(), [(0, 130), (33, 1), (66, 1)]);
    }
}

/// The bodies that remain of tags of one type.
fn kept(kind: u8, tags: &[&[u8]]) -> Result<Vec<Vec<u8>>, RtmpError> {
    let mut bytes = publish("key");
    bytes.extend(tags.iter().flat_map(|tag| message(4, kind, tag)));
    let bodies = play(&bytes, 4_096)?.into_iter().filter_map(|event| match event {
        Event::Media(media) => Some(media.body),
        _ => None,
    });
    Ok(bodies.collect())
}

#[test]
fn only_the_first_sound_track_is_kept_and_becomes_plain_flv() {
    let tags: [&[u8]; 7] = [
        b"\xaf\x00A",
        b"\x95\x00mp4a\x01second",
        b"\x94mp4a\x01\x02channels",
        b"\x91mp4aB",
        b"\x95\x11mp4a\x01\0\0\x06second\x00\0\0\x01C",
        b"\x95\x21.mp3\x00\0\0\x01DOpus\x01\0\0\x06second",
        b"\x97\x02nan\x05\x01Opus\x00E",
    ];
    let expected: [&[u8]; 5] = [b"\xaf\x00A", b"\xaf\x01B", b"\xaf\x01C", b"\x2fD", b"\x91OpusE"];
    assert_eq!(kept(8, &tags).unwrap(), expected);

    let without_track_0: [&[u8]; 2] = [b"\x95\x01mp4a\x01A", b"\x95\x01mp4a\x02B"];
    assert_eq!(kept(8, &without_track_0).unwrap(), [b"\xaf\x01A"]);
    assert!(kept(8, &[b"\x95\x11mp4a\x00\0\0\x09short"]).is_err());
}

#[test]
fn only_the_first_video_track_is_kept_and_becomes_plain_flv() {
    let tags: [&[u8]; 6] = [
        b"\x90avc1A",
        b"\x96\x00hvc1\x01second",
        b"\xd4avc1colours",
        b"\x96\x01avc1\x00\0\0\x21B",
        b"\xa3avc1C",
        b"\x92avc1",
    ];
    let expected: [&[u8]; 3] = [b"\x17\0\0\0\0A", b"\x17\x01\0\0\x21B", b"\x27\x01\0\0\0C"];
    assert_eq!(kept(9, &tags).unwrap(), expected);
}

#[test]
fn each_limit_is_named_in_its_error() {
    let streams: Vec<u8> = (3..30).flat_map(|id| message(id, 0, &[0])).collect();
    for (bytes, expected) in [
        (message(2, 1, &[0x7f, 0, 0, 0]), "chunk size exceeds the limit of 1048576"),
        (message(2, 1, &[0; 4]), "the chunk size is 0"),
        (message(3, COMMAND, &[3, 0, 1, b'a'].repeat(10_000)), "AMF nesting exceeds the limit of 8"),
        (message(3, COMMAND, &[10, 0xff, 0xff, 0xff, 0xff]), "cut off"),
        (message(4, 9, &vec![0; 70_000]), "message size exceeds the limit of 65536"),
        (streams, "chunk streams exceeds the limit of 16"),
        ([publish("a"), publish("b")].concat(), "a second stream"),
    ] {
        let error = play(&bytes, 4_096).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_key_frame_gets_its_parameter_sets_and_is_fragmented() {
    let mut packetizer = Packetizer::default();
    let config = [0x17, 0, 0, 0, 0, 1, 0x42, 0, 0x1f, 0xff, 0xe1, 0, 2, 0x67, 1, 1, 0, 2, 0x68, 2];
    assert_eq!(packetizer.payloads(&config), Ok(Vec::new()));

    let key = [&[0x17, 1, 0, 0, 0, 0, 0, 0, 1, 9, 0, 0, 8, 0, 0x65][..], &[3; 2_047]].concat();
    let payloads = packetizer.payloads(&key).unwrap();
    let starts: Vec<_> = payloads.iter().map(|it| (it[0], it[1], it.len())).collect();
    assert_eq!(starts, [(0x67, 1, 2), (0x68, 2, 2), (0x7c, 0x85, 1_150), (0x7c, 0x45, 901)]);
    assert!(packetizer.payloads(&key[..100]).is_err());
    assert_eq!(
        [&key[..], &config, &[0x27, 1, 0xff, 0xff, 0xfe]].map(display_delay_ms),
        [Ok(Some(0)), Ok(None), Ok(Some(-2))]
    );
    assert!(display_delay_ms(b"\x90hvc1").is_err());
}
