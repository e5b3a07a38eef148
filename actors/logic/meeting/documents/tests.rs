//! Tests of shared documents.

use crate::{Caller, Meeting, MeetingEffect, Reply};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value, json};
use yrs::updates::decoder::Decode as _;
use yrs::updates::encoder::Encode as _;
use yrs::{Any, Doc, GetString as _, Map as _, OffsetKind, Options, ReadTxn as _, Text as _, Transact as _, Update};

fn caller(identity: &str) -> Caller {
    Caller { identity: identity.into(), may_write: true, ..Caller::default() }
}

fn post(meeting: &mut Meeting, from: &Caller, method: &str, body: &Value) -> Reply {
    meeting.handle_request(from, &format!("documents/{method}").into(), body.to_string().as_bytes(), 1000)
}

fn json_of(reply: &Reply) -> Value {
    assert_eq!(reply.status, 200, "{}", String::from_utf8_lossy(&reply.body.bytes()));
    serde_json::from_slice(&reply.body.bytes()).unwrap()
}

/// A page with the notes, which numbers characters in UTF-16 as browsers do.
struct Page {
    doc: Doc,
    me: Caller,
}

impl Page {
    fn new(id: u64) -> Self {
        let options = Options { offset_kind: OffsetKind::Utf16, ..Options::with_client_id(yrs::ClientID::new(id)) };
        let doc = Doc::with_options(options);
        doc.get_or_insert_text("text");
        doc.get_or_insert_map("elements");
        Self { doc, me: caller(&format!("page {id}")) }
    }

    fn text(&self) -> String {
        let transaction = self.doc.transact();
        transaction.get_text("text").unwrap().get_string(&transaction)
    }

    /// Replaces `deleted` characters at `at` by `inserted`; returns the update.
    fn write(&self, at: u32, deleted: u32, inserted: &str) -> Vec<u8> {
        let text = self.doc.get_or_insert_text("text");
        let mut transaction = self.doc.transact_mut();
        let length = text.len(&transaction);
        let at = at.min(length);
        text.remove_range(&mut transaction, at, deleted.min(length - at));
        text.insert(&mut transaction, at, inserted);
        transaction.encode_update_v1()
    }

    fn draw(&self, key: &str, value: &str) -> Vec<u8> {
        let elements = self.doc.get_or_insert_map("elements");
        let mut transaction = self.doc.transact_mut();
        elements.insert(&mut transaction, key, Any::from(value));
        transaction.encode_update_v1()
    }

    fn send(&self, meeting: &mut Meeting, document: &str, update: &[u8]) -> Reply {
        let body = json!({ "document": document, "update": BASE64_STANDARD.encode(update) });
        post(meeting, &self.me, "update", &body)
    }

    /// Requests what the page lacks, and sends what the host lacks.
    fn sync(&self, meeting: &mut Meeting, document: &str) {
        let vector = self.doc.transact().state_vector().encode_v1();
        let body = json!({ "document": document, "vector": BASE64_STANDARD.encode(vector) });
        let reply = json_of(&post(meeting, &self.me, "sync", &body));
        let bytes = |key: &str| BASE64_STANDARD.decode(reply[key].as_str().unwrap()).unwrap();
        self.doc.transact_mut().apply_update(Update::decode_v1(&bytes("update")).unwrap()).unwrap();
        let theirs = yrs::StateVector::decode_v1(&bytes("vector")).unwrap();
        let missing = self.doc.transact().encode_diff_v1(&theirs);
        json_of(&self.send(meeting, document, &missing));
    }
}

fn events(meeting: &mut Meeting) -> Vec<Value> {
    let mut events = Vec::new();
    while let Some(MeetingEffect::Send { payload, .. }) = meeting.poll_effect() {
        events.push(serde_json::from_slice(&payload).unwrap());
    }
    events
}

#[test]
fn an_update_reaches_the_other_pages_and_those_who_join_late() {
    let mut meeting = Meeting::default();
    let ada = Page::new(1);
    let bob = Page::new(2);
    let update = ada.write(0, 0, "Agenda 🙂");
    assert_eq!(json_of(&ada.send(&mut meeting, "notes", &update)), json!({ "complete": true }));

    let expected = json!({ "document": "notes", "update": BASE64_STANDARD.encode(&update), "from": "page 1" });
    assert_eq!(events(&mut meeting), [json!({ "type": "documents", "event": expected })]);
    json_of(&ada.send(&mut meeting, "notes", &update));
    assert_eq!(events(&mut meeting), [] as [Value; 0], "a repetition changes nothing");

    bob.sync(&mut meeting, "notes");
    assert_eq!(bob.text(), "Agenda 🙂");
}

#[test]
fn a_new_host_receives_the_changes_that_died_with_the_old_one() {
    let mut meeting = Meeting::default();
    let ada = Page::new(1);
    let bob = Page::new(2);
    json_of(&ada.send(&mut meeting, "notes", &ada.write(0, 0, "one ")));

    let replica = meeting.records().clone();
    json_of(&ada.send(&mut meeting, "notes", &ada.write(4, 0, "two ")));

    let mut meeting = Meeting::restore(replica);
    let reply = json_of(&ada.send(&mut meeting, "notes", &ada.write(8, 0, "three")));
    assert_eq!(reply, json!({ "complete": false }), "the update depends on a lost one");

    let at = meeting.poll_timeout().unwrap();
    meeting.handle_timeout(at - 1);
    assert_eq!(events(&mut meeting), [] as [Value; 0], "connections have to resume first");

    meeting.handle_timeout(at);
    assert_eq!(events(&mut meeting), [json!({ "type": "documents", "event": null })]);
    assert_eq!(meeting.poll_timeout(), None);

    ada.sync(&mut meeting, "notes");
    bob.sync(&mut meeting, "notes");
    assert_eq!(bob.text(), "one two three");
}

#[test]
fn a_full_document_accepts_deletions_only_and_names_its_limit() {
    let mut meeting = Meeting::default();
    let mut ada = Page::new(1);
    ada.me.is_host = true;
    json_of(&ada.send(&mut meeting, "notes", &ada.write(0, 0, &"x".repeat(200_000))));
    let refused = Page::new(2);
    let reply = refused.send(&mut meeting, "notes", &refused.write(0, 0, &"y".repeat(100_000)));
    assert_eq!(reply.status, 413);
    assert_eq!(reply.body.bytes(), "size of the notes in bytes exceeds the limit of 262144");
    json_of(&ada.send(&mut meeting, "notes", &ada.write(0, 150_000, "")));
    json_of(&refused.send(&mut meeting, "notes", &refused.write(0, 0, &"y".repeat(100_000))));
}

#[test]
fn replaced_values_leave_the_records() {
    let mut meeting = Meeting::default();
    let ada = Page::new(1);
    let bob = Page::new(2);

    for round in 0..2000 {
        let stroke = format!("{round} {}", "stroke ".repeat(100));
        json_of(&ada.send(&mut meeting, "whiteboard", &ada.draw("one", &stroke)));
    }

    let bytes: usize = meeting.records().values().map(|record| record.value.len()).sum();
    assert!(bytes < 40_000, "{bytes} bytes in {} records", meeting.records().len());
    bob.sync(&mut meeting, "whiteboard");

    let transaction = bob.doc.transact();
    let value = transaction.get_map("elements").unwrap().get(&transaction, "one").unwrap();
    assert!(value.to_string(&transaction).starts_with("1999 "));
}

#[test]
fn bad_requests_name_their_fault() {
    let mut meeting = Meeting::default();
    let reader = Caller { may_write: false, ..caller("eve") };
    let nested = {
        let doc = Doc::with_client_id(9);
        let array = doc.get_or_insert_array("array");
        let mut transaction = doc.transact_mut();
        yrs::Array::push_back(&array, &mut transaction, Any::from(vec![Any::from("nested")]));
        BASE64_STANDARD.encode(transaction.encode_update_v1())
    };

    for (from, method, body, status, text) in [
        (&reader, "update", json!({ "document": "notes", "update": "AAA=" }), 403, "canPublishData"),
        (&caller("ada"), "update", json!({ "document": "novel", "update": "AAA=" }), 400, "unknown variant `novel`"),
        (&caller("ada"), "update", json!({ "document": "notes", "update": "?" }), 400, "invalid body: base64"),
        (&caller("ada"), "update", json!({ "document": "notes", "update": "/////w8=" }), 400, "ends too early"),
        (&caller("ada"), "update", json!({ "document": "notes", "update": nested }), 400, "content of the type 117"),
        (&caller("ada"), "sync", json!({ "document": "notes", "vector": "/////w8=" }), 400, "ends too early"),
        (&caller("ada"), "burn", json!({}), 404, "no such method: documents/burn"),
    ] {
        let reply = post(&mut meeting, from, method, &body);
        let said = String::from_utf8(reply.body.bytes().to_vec()).unwrap();
        assert!(reply.status == status && said.contains(text), "{} {said}", reply.status);
    }

    assert!(meeting.records().is_empty());
}

/// Updates that Yjs 13.6 has made: a text with an emoji, and a map with JSON; in the second one, changes between are missing.
const MERGED: &str = "AQaB0KzzDgAEAQR0ZXh0FEFnZW5kYSDwn5mCIGbDvHIgQWRhxIHQrPMOBIHQrPMOBQFuKAEIZWxlbWVudHMBYQF3HXsiaWQiOiJhIiwicG9pbnRzIjpbWzEuNSwyXV19iIHQrPMOEgF3I3siaWQiOiJhIiwicG9pbnRzIjpbWzEuNSwyXSxbMyw0XV19KAEIZWxlbWVudHMBYgF3AXhBgdCs8w4AAQGB0KzzDgMDAhIBFAI=";
const GAP: &str =
    "AQOB0KzzDgAEAQR0ZXh0FEFnZW5kYSDwn5mCIGbDvHIgQWRhCgEoAQhlbGVtZW50cwFhAXcdeyJpZCI6ImEiLCJwb2ludHMiOltbMS41LDJdXX0A";

#[test]
fn updates_of_browsers_are_accepted() {
    let mut meeting = Meeting::default();
    let ada = caller("ada");
    let page = Page::new(1);
    let gap = post(&mut meeting, &ada, "update", &json!({ "document": "notes", "update": GAP }));
    assert_eq!(json_of(&gap), json!({ "complete": false }));

    let merged = post(&mut meeting, &ada, "update", &json!({ "document": "notes", "update": MERGED }));
    assert_eq!(json_of(&merged), json!({ "complete": true }));
    json_of(&post(&mut meeting, &ada, "sync", &json!({ "document": "notes", "vector": "AYHQrPMOFg==" })));
    page.sync(&mut meeting, "notes");
    assert_eq!(page.text(), "Agena 🙂 für Ada");

    let transaction = page.doc.transact();
    let element = transaction.get_map("elements").unwrap().get(&transaction, "a").unwrap();
    assert_eq!(element.to_string(&transaction), r#"{"id":"a","points":[[1.5,2],[3,4]]}"#);
}

#[derive(Clone, Debug)]
enum Step {
    Write {
        page: usize,
        at: u32,
        deleted: u32,
        text: String,
        lost: bool,
    },
    Draw {
        page: usize,
        key: u8,
        lost: bool,
    },
    /// The host dies; the next one has the records of an earlier moment.
    Fail,
    Replicate,
    /// Two hosts after a partition.
    Part,
}

fn step() -> impl Strategy<Value = Step> {
    let write = (0..3_usize, 0..60_u32, 0..4_u32, "[a-cжé]{0,6}", any::<bool>());
    prop_oneof![
        8 => write.prop_map(|(page, at, deleted, text, lost)| Step::Write { page, at, deleted, text, lost }),
        4 => (0..3_usize, 0..4_u8, any::<bool>()).prop_map(|(page, key, lost)| Step::Draw { page, key, lost }),
        1 => Just(Step::Fail),
        2 => Just(Step::Replicate),
        1 => Just(Step::Part),
    ]
}

proptest! {
    #[test]
    fn all_pages_have_the_same_text_after_failures_and_partitions(steps in vec(step(), 1..60)) {
        let pages = [Page::new(1), Page::new(2), Page::new(3)];
        let mut meeting = Meeting::default();
        let mut replica = meeting.records().clone();
        for step in steps {
            match step {
                Step::Write { page, at, deleted, text, lost } => {
                    let update = pages[page].write(at, deleted, &text);
                    if !lost { json_of(&pages[page].send(&mut meeting, "notes", &update)); }
                }
                Step::Draw { page, key, lost } => {
                    let update = pages[page].draw(&key.to_string(), &format!("{page} {key}"));
                    if !lost { json_of(&pages[page].send(&mut meeting, "notes", &update)); }
                }
                Step::Fail => meeting = Meeting::restore(replica.clone()),
                Step::Replicate => replica = meeting.records().clone(),
                Step::Part => {
                    let mut other = Meeting::restore(replica.clone());
                    pages[0].sync(&mut other, "notes");
                    meeting.merge(other.records().clone());
                }
            }
        }

        for page in pages.iter().chain(&pages) { page.sync(&mut meeting, "notes"); }
        let restored = Meeting::restore(meeting.records().clone());
        let late = Page::new(4);
        late.sync(&mut { restored }, "notes");
        for page in &pages { prop_assert_eq!(page.text(), late.text()); }
    }

    #[test]
    fn damaged_updates_never_panic(steps in vec((0..40_u32, 0..4_u32, "[a-c🙂]{0,6}"), 1..8), damage in vec((any::<prop::sample::Index>(), any::<u8>()), 1..4)) {
        let mut meeting = Meeting::default();
let page = Page::new(1);
        for (at, deleted, text) in steps {
            let mut update = page.write(at, deleted, &text);
            json_of(&page.send(&mut meeting, "notes", &update));
            for (place, byte) in &damage {
                let place = place.index(update.len());
                update[place] = *byte;
            }
            let reply = page.send(&mut meeting, "notes", &update);
            prop_assert!(!reply.body.bytes().ends_with(b"cannot be applied"), "yrs panicked");
        }
    }
}

fn as_host(meeting: &mut Meeting, method: &str, body: &Value) -> Value {
    json_of(&post(meeting, &Caller { is_host: true, ..caller("teacher") }, method, body))
}

/// A page with each version of a document, the newest first.
fn versions(meeting: &mut Meeting, document: &str) -> Vec<Page> {
    let list = as_host(meeting, "versions", &json!({ "document": document }));
    let open = |version: &Value| {
        let reply = as_host(meeting, "version", &json!({ "document": document, "id": version["id"] }));
        let page = Page::new(99);
        let update = BASE64_STANDARD.decode(reply["update"].as_str().unwrap()).unwrap();
        page.doc.transact_mut().apply_update(Update::decode_v1(&update).unwrap()).unwrap();
        page
    };
    list["versions"].as_array().unwrap().iter().map(open).collect()
}

/// Text that compresses badly.
fn noise(seed: usize, bytes: usize) -> String {
    (0..bytes / 32).map(|part| crate::records::digest(format!("{seed} {part}").as_bytes())).collect()
}

#[test]
fn version_before_a_wipe_outlives_further_changes_and_the_host() {
    let mut meeting = Meeting::default();
    let teacher = Page::new(1);
    let pupil = Page::new(2);
    json_of(&teacher.send(&mut meeting, "notes", &teacher.write(0, 0, "Homework: page 12")));
    pupil.sync(&mut meeting, "notes");
    json_of(&pupil.send(&mut meeting, "notes", &pupil.write(0, u32::MAX, "lol")));

    let list = as_host(&mut meeting, "versions", &json!({ "document": "notes" }));
    assert_eq!(list["versions"], json!([{ "id": "00000000001000", "at": 1000, "names": ["page 1"] }]));
    assert_eq!(post(&mut meeting, &pupil.me, "versions", &json!({ "document": "notes" })).status, 403);

    for round in 0..100 {
        let bytes = if round < 8 { 60_000 } else { 64 };
        json_of(&pupil.send(&mut meeting, "notes", &pupil.write(0, u32::MAX, &noise(round, bytes))));
        let stored: usize = meeting.records.sizes("versions/").map(|(_, bytes)| bytes).sum();
        assert!(stored < 2 * 256 * 1024, "{stored} bytes");
    }

    let kept = versions(&mut Meeting::restore(meeting.records().clone()), "notes");
    assert_eq!(kept.len(), super::versions::VERSIONS_MAX);
    assert_eq!(kept.last().unwrap().text(), "Homework: page 12");
}

#[test]
fn deleting_letter_by_letter_keeps_the_text_before_the_first_one() {
    let mut meeting = Meeting::default();
    let teacher = Page::new(1);
    let pupil = Page::new(2);
    let text = noise(0, 640);
    json_of(&teacher.send(&mut meeting, "notes", &teacher.write(0, 0, &text)));
    pupil.sync(&mut meeting, "notes");

    for _ in 0..text.len() {
        json_of(&pupil.send(&mut meeting, "notes", &pupil.write(0, 1, "")));
    }
    assert_eq!(versions(&mut meeting, "notes").last().unwrap().text(), text);
}

#[test]
fn cleared_board_has_a_version_even_in_a_full_meeting() {
    let mut meeting = Meeting::default();
    let teacher = Page::new(1);
    let pupil = Page::new(2);
    for step in 0..20 {
        json_of(&teacher.send(&mut meeting, "whiteboard", &teacher.draw("circle", &format!("at {step}"))));
    }
    assert!(versions(&mut meeting, "whiteboard").is_empty(), "dragging an own element makes no version");

    pupil.sync(&mut meeting, "whiteboard");
    let used: usize = meeting.records.sizes("documents/").map(|(_, bytes)| bytes).sum();
    let filler = starling_actor_types::blob::Blob::from(vec![0; crate::RECORDS_BYTES_MAX - used - 200]);
    meeting.records.put("filler", &filler, 0).unwrap();

    let elements = pupil.doc.get_or_insert_map("elements");
    let update = {
        let mut transaction = pupil.doc.transact_mut();
        elements.clear(&mut transaction);
        transaction.encode_update_v1()
    };
    json_of(&pupil.send(&mut meeting, "whiteboard", &update));

    let [page] = &versions(&mut meeting, "whiteboard")[..] else { panic!("one version") };
    let circle = page.doc.get_or_insert_map("elements").get(&page.doc.transact(), "circle");
    assert_eq!(circle, Some(Any::from("at 19").into()));
}
