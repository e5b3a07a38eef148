//! Tests of the chat history.

use crate::chat::*;
use crate::{Meeting, RECORDS_BYTES_MAX};
use flate2::Compression;
use flate2::write::DeflateEncoder;
use lk::data_stream::{Chunk, CompressionType, Header, Trailer};
use proptest::prelude::*;
use std::io::Write as _;

const NOW_MS: i64 = 1_800_000_000_000;

fn caller(identity: &str) -> Caller {
    Caller { identity: identity.into(), name: identity.to_uppercase(), ..Caller::default() }
}

fn send(meeting: &mut Meeting, from: &str, to: &[&str], value: Value) {
    let destination_identities = to.iter().map(|&identity| identity.to_owned()).collect();
    let packet = lk::DataPacket {
        participant_identity: from.into(),
        destination_identities,
        value: Some(value),
        ..Default::default()
    };
    meeting.observe(&caller(from), &packet, NOW_MS);
}

fn header(id: &str) -> Header {
    let about = ContentHeader::TextHeader(TextHeader::default());
    Header { stream_id: id.into(), topic: TOPIC.into(), content_header: Some(about), ..Default::default() }
}

fn inline(id: &str, text: &str) -> Value {
    Value::StreamHeader(Header { inline_content: Some(text.into()), ..header(id) })
}

fn chunk(id: &str, chunk_index: u64, content: impl Into<Vec<u8>>) -> Value {
    Value::StreamChunk(Chunk { stream_id: id.into(), chunk_index, content: content.into(), ..Default::default() })
}

fn trailer(id: &str, reason: &str) -> Value {
    Value::StreamTrailer(Trailer { stream_id: id.into(), reason: reason.into(), ..Default::default() })
}

fn deflate(text: &str) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(text.as_bytes()).unwrap();
    encoder.finish().unwrap()
}

fn messages(meeting: &mut Meeting, reader: &str) -> Vec<Message> {
    let reply = meeting.handle_request(&caller(reader), &"chat/history".into(), b"{}", NOW_MS);
    assert_eq!(reply.status, 200);
    let mut json: serde_json::Value = serde_json::from_slice(&reply.body.bytes()).unwrap();
    assert_eq!(json["now"], NOW_MS);
    serde_json::from_value(json["messages"].take()).unwrap()
}

fn texts(meeting: &mut Meeting, reader: &str) -> Vec<String> {
    messages(meeting, reader).into_iter().map(|message| message.text).collect()
}

#[test]
fn each_form_of_a_message_is_in_the_history() {
    let mut meeting = Meeting::default();
    send(&mut meeting, "ada", &[], Value::StreamHeader(Header { total_length: Some(4), ..header("1") }));
    send(&mut meeting, "ada", &[], chunk("1", 0, "o"));
    send(&mut meeting, "bob", &[], inline("2", "two"));
    send(&mut meeting, "ada", &[], chunk("1", 1, "né"));
    send(&mut meeting, "ada", &[], trailer("1", ""));

    let long = "three ".repeat(1000);
    let compression = CompressionType::DeflateRaw as i32;
    let compressed = Header { inline_content: Some(deflate(&long)), compression, ..header("3") };
    send(&mut meeting, "ada", &[], Value::StreamHeader(compressed));

    let older = lk::ChatMessage { id: "4".into(), message: "four".into(), ..Default::default() };
    send(&mut meeting, "ada", &[], Value::ChatMessage(older));
    let payload = br#"{"id": "5", "message": "five", "timestamp": 1}"#.to_vec();
    let json = lk::UserPacket { payload, topic: Some(JSON_TOPICS[0].into()), ..Default::default() };
    send(&mut meeting, "", &[], Value::User(json));
    assert_eq!(texts(&mut meeting, "late"), ["two", "oné", &long, "four", "five"]);

    let first = messages(&mut meeting, "late").remove(0);
    assert_eq!((&*first.id, &*first.identity, &*first.name, first.at), ("2", "bob", "BOB", NOW_MS));
}

#[test]
fn a_message_sent_in_two_forms_is_in_the_history_once() {
    let mut meeting = Meeting::default();
    let mut stream = header("1");
    stream.attributes.insert("file.name".into(), "plan.pdf".into());
    stream.inline_content = Some("plan.pdf".into());

    let older = lk::ChatMessage { id: "1".into(), message: "plan.pdf".into(), ..Default::default() };
    send(&mut meeting, "ada", &[], Value::ChatMessage(older.clone()));
    send(&mut meeting, "ada", &[], Value::StreamHeader(stream));
    send(&mut meeting, "ada", &[], Value::ChatMessage(older));

    let [message] = &messages(&mut meeting, "bob")[..] else { panic!("one message") };
    assert_eq!(message.attributes["file.name"], "plan.pdf");
    assert!(!message.is_edited);
}

#[test]
fn incomplete_and_malformed_streams_are_not_in_the_history() {
    let mut meeting = Meeting::default();
    let mut stream = |id: &str, header: Header, chunks: &[(u64, &[u8])], reason: &str| {
        send(&mut meeting, "ada", &[], Value::StreamHeader(header));
        chunks.iter().for_each(|(index, content)| send(&mut meeting, "ada", &[], chunk(id, *index, *content)));
        send(&mut meeting, "ada", &[], trailer(id, reason));
    };
    stream("short", Header { total_length: Some(4), ..header("short") }, &[(0, b"one")], "");
    stream("long", Header { total_length: Some(2), ..header("long") }, &[(0, b"one")], "");
    stream("gap", header("gap"), &[(0, b"one"), (2, b"three")], "");
    stream("aborted", header("aborted"), &[(0, b"one")], "error");
    stream("huge", header("huge"), &[(0, &[b'x'; TEXT_BYTES_MAX]), (1, b"x")], "");
    stream("packed", Header { compression: 1, ..header("packed") }, &[(0, b"not compressed")], "");
    stream("unknown", Header { compression: 99, ..header("unknown") }, &[(0, b"one")], "");

    let bomb = deflate(&"x".repeat(20 * 1024 * 1024));
    stream("bomb", Header { compression: 1, ..header("bomb") }, &[(0, &bomb)], "");
    stream("topic", Header { topic: "notes".into(), ..header("topic") }, &[(0, b"one")], "");
    stream("", header(""), &[(0, b"no id")], "");
    stream("repeated", header("repeated"), &[(0, b"on"), (0, b"on"), (1, b"e")], "");
    assert_eq!(texts(&mut meeting, "bob"), ["one"], "only the repeated chunk does no harm");
}

#[test]
fn only_sender_and_recipients_have_private_messages() {
    let mut meeting = Meeting::default();
    send(&mut meeting, "ada", &["bob"], inline("1", "for bob"));
    send(&mut meeting, "ada", &[], inline("2", "for all"));

    // A header for all with a chunk for one is no message for all.
    send(&mut meeting, "ada", &[], Value::StreamHeader(header("3")));
    send(&mut meeting, "ada", &["bob"], chunk("3", 0, "hidden"));
    send(&mut meeting, "ada", &[], trailer("3", ""));
    assert_eq!(texts(&mut meeting, "ada"), ["for bob", "for all"]);
    assert_eq!(messages(&mut meeting, "bob")[0].to, ["bob"]);
    assert_eq!(texts(&mut meeting, "eve"), ["for all"]);
}

#[test]
fn an_edited_message_keeps_its_place_and_its_recipients() {
    let mut meeting = Meeting::default();
    send(&mut meeting, "ada", &[], inline("1", "helo"));
    send(&mut meeting, "ada", &[], inline("2", "second"));
    send(&mut meeting, "bob", &[], inline("1", "mine has the same id"));
    send(&mut meeting, "ada", &["bob"], inline("1", "private"));

    let edit =
        lk::ChatMessage { id: "1".into(), message: "hello".into(), edit_timestamp: Some(1), ..Default::default() };
    send(&mut meeting, "ada", &[], Value::ChatMessage(edit.clone()));
    assert_eq!(texts(&mut meeting, "eve"), ["hello", "second", "mine has the same id"]);
    assert!(messages(&mut meeting, "eve")[0].is_edited);

    send(&mut meeting, "ada", &[], Value::ChatMessage(lk::ChatMessage { deleted: true, ..edit }));
    assert_eq!(texts(&mut meeting, "eve"), ["second", "mine has the same id"]);
}

#[test]
fn the_oldest_messages_are_dropped_beyond_the_limits() {
    let mut meeting = Meeting::default();
    for number in 0..MESSAGES_MAX + 10 {
        send(&mut meeting, "ada", &[], inline(&number.to_string(), &format!("message {number}")));
    }
    let kept = texts(&mut meeting, "bob");
    assert_eq!((kept.len(), &*kept[0]), (MESSAGES_MAX, "message 10"));
    let large = "x".repeat(TEXT_BYTES_MAX - 10);
    (0..20).for_each(|number| send(&mut meeting, "ada", &[], inline(&format!("large{number}"), &large)));
    assert_eq!(texts(&mut meeting, "bob").len(), HISTORY_BYTES_MAX / TEXT_BYTES_MAX - 1, "records have keys");
}

#[test]
fn a_message_replaces_older_ones_if_others_have_filled_the_records() {
    let mut meeting = Meeting::default();
    (0..3).for_each(|number| send(&mut meeting, "ada", &[], inline(&number.to_string(), &"x".repeat(200))));
    let others = vec![0; RECORDS_BYTES_MAX - 1200];
    meeting.records.put("notes", &starling_actor_types::blob::Blob::from(others), NOW_MS).unwrap();
    send(&mut meeting, "ada", &[], inline("last", &"y".repeat(300)));
    assert!(texts(&mut meeting, "bob").last().unwrap().starts_with('y'));
}

#[test]
fn another_host_continues_with_the_history() {
    let mut meeting = Meeting::default();
    send(&mut meeting, "ada", &["bob"], inline("1", "before"));
    let begun = lk::DataPacket { value: Some(Value::StreamHeader(header("3"))), ..Default::default() };
    meeting.observe(&caller("ada"), &begun, NOW_MS);

    let mut next = Meeting::restore(meeting.records().clone());
    next.observe_again(&caller("ada"), &begun);
    send(&mut next, "ada", &[], inline("2", "after"));
    send(&mut next, "ada", &[], chunk("3", 0, "continued"));
    send(&mut next, "ada", &[], trailer("3", ""));
    assert_eq!(texts(&mut next, "bob"), ["before", "after", "continued"]);
    assert_eq!(texts(&mut next, "eve"), ["after", "continued"]);
}

const PEOPLE: [&str; 4] = ["ada", "bob", "eve", "joe"];

/// A packet of a confused client: any order, ids that others use too, and any recipient. The text names sender and recipient.
fn packet() -> impl Strategy<Value = (usize, Option<usize>, u8, u8, u64)> {
    (0..4_usize, proptest::option::of(0..4_usize), 0..6_u8, 0..3_u8, 0..3_u64)
}

proptest! {
    #[test]
    fn packets_in_any_order_never_show_a_private_message_to_others(packets in prop::collection::vec(packet(), 1..200)) {
        let mut meeting = Meeting::default();
        for (from, to, kind, id, index) in packets {
            let from = PEOPLE[from];
let to = to.map(|to| PEOPLE[to]);
let id = id.to_string();
            let text = format!("[{from}>{}]", to.unwrap_or("all"));
            let value = match kind {
                0 => Value::StreamHeader(header(&id)),
                1 => chunk(&id, index, text),
                2 => trailer(&id, ""),
                3 => inline(&id, &text),
                4 => Value::ChatMessage(lk::ChatMessage { id, message: text, ..Default::default() }),
                _ => Value::ChatMessage(lk::ChatMessage { id, deleted: true, ..Default::default() }),
            };
            send(&mut meeting, from, to.as_slice(), value);
        }

        for reader in PEOPLE {
            for Message { identity, text, .. } in messages(&mut meeting, reader) {
                for part in text.trim_matches(['[', ']']).split("][") {
                    let (from, to) = part.split_once('>').unwrap();
                    prop_assert_eq!(from, identity.as_str());
                    prop_assert!(to == "all" || [from, to].contains(&reader), "{reader} reads {text}");
                }
            }
        }

        prop_assert!(meeting.records().len() <= PEOPLE.len() * 3);
    }

    #[test]
    fn random_content_does_not_panic(content in prop::collection::vec(any::<u8>(), 0..300), compression in 0..3_i32) {
        let mut meeting = Meeting::default();
        let json = lk::UserPacket { payload: content.clone(), topic: Some(JSON_TOPICS[1].into()), ..Default::default() };
        send(&mut meeting, "ada", &[], Value::User(json));
        send(&mut meeting, "ada", &[], Value::StreamHeader(Header { compression, inline_content: Some(content), ..header("1") }));
        messages(&mut meeting, "bob");
    }
}

fn keeping() -> Meeting {
    let mut meeting = Meeting::default();
    meeting.set_keeps_content(true, NOW_MS);
    meeting
}

fn kept_texts(meeting: &Meeting) -> Vec<String> {
    meeting.kept_content().unwrap().chat.into_iter().map(|post| post.text).collect()
}

#[test]
fn a_flood_displaces_and_omits_only_its_senders_messages() {
    let mut meeting = keeping();
    send(&mut meeting, "ada", &[], inline("first", "agenda"));
    for number in 0..200 {
        send(&mut meeting, "eve", &[], inline(&number.to_string(), &"x".repeat(30_000)));
    }
    assert_eq!(texts(&mut meeting, "late")[0], "agenda");

    for number in 0..2 * MESSAGES_MAX {
        send(&mut meeting, "bob", &[], inline(&number.to_string(), "later"));
    }
    let kept = meeting.kept_content().unwrap();
    let count = |author: &str| kept.chat.iter().filter(|post| post.identity == author).count();
    assert_eq!([count("ada"), count("bob"), count("eve") + kept.omitted_messages], [1, 2 * MESSAGES_MAX, 200]);
    assert!(kept.omitted_messages > 100);
}

#[test]
fn the_archive_holds_about_fifteen_thousand_lines_of_guests() {
    let mut records = Records::default();
    let mut archive = Archive::default();
    let mut add = |number: u32| {
        let id = crate::records::digest(&number.to_be_bytes());
        let sender = ParticipantIdentity::from(format!("guest-{}", number % 300));
        let text = format!("Could you explain exercise {} once more?", &crate::records::digest(id.as_bytes())[..24]);
        let at_ms = NOW_MS + i64::from(number) * 777;
        let post = Post { at_ms, identity: sender.clone(), name: sender.to_string(), text, file: String::new() };
        archive.add(&mut records, &Archived { id, sender, is_host: false, post }, NOW_MS);
        archive::omitted(&records) > 0
    };
    let lines = (0..30_000).position(&mut add).expect("a limit");
    assert!((13_000..18_000).contains(&lines), "{lines}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2))]

    #[test]
    fn the_kept_chat_is_the_public_one_after_all_changes(
        steps in prop::collection::vec((0..4_usize, 0..40_u8, any::<prop::sample::Index>()), 1_200..1_500),
    ) {
        let mut meeting = keeping();
        let mut expected: Vec<(&str, String, String)> = Vec::new();
        for (step, (from, kind, earlier)) in steps.into_iter().enumerate() {
            let text = format!("{step} {}", "word ".repeat(30));
            let index = earlier.index(expected.len().max(1));
            match (kind, expected.get(index).cloned()) {
                (0, _) => meeting = Meeting::restore(meeting.records().clone()),
                (1..4, _) => send(&mut meeting, PEOPLE[from], &["joe"], inline(&step.to_string(), "private")),
                (4..6, Some((author, id, _))) => {
                    send(&mut meeting, author, &[], inline(&id, &text));
                    expected[index].2 = text;
                }
                (6, Some((author, id, _))) => {
                    let deletion = lk::ChatMessage { id, deleted: true, ..Default::default() };
                    send(&mut meeting, author, &[], Value::ChatMessage(deletion));
                    expected.remove(index);
                }
                (7, Some((author, id, _))) => {
                    let host = Caller { is_host: true, ..caller("host") };
                    let body = serde_json::json!({ "id": id, "identity": author }).to_string();
                    meeting.handle_request(&host, &"chat/delete".into(), body.as_bytes(), NOW_MS);
                    expected.remove(index);
                }
                _ => {
                    send(&mut meeting, PEOPLE[from], &[], inline(&step.to_string(), &text));
                    expected.push((PEOPLE[from], step.to_string(), text));
                }
            }
        }

        let expected: Vec<String> = expected.into_iter().map(|(.., text)| text).collect();
        prop_assert_eq!(kept_texts(&meeting), expected);
    }
}
