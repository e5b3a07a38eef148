//! One guest who takes all they can leaves enough for the next guest, and any number of guests leave enough for a host.

use crate::{Caller, Meeting};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use yrs::{Doc, Text as _, Transact as _};

/// Requests after which a guest must have reached a limit.
const REQUESTS_MAX: usize = 1_000;

/// The requests with which a person adds the thing with a unique number.
type Addition = fn(usize) -> Vec<(&'static str, Value)>;

fn poll(number: usize) -> Vec<(&'static str, Value)> {
    vec![("polls/create", json!({ "id": number.to_string(), "question": "?", "options": ["a", "b"] }))]
}

fn long_poll(number: usize) -> Vec<(&'static str, Value)> {
    let options = vec!["😀".repeat(200); 20];
    vec![("polls/create", json!({ "id": number.to_string(), "question": "?", "options": options }))]
}

fn deck(number: usize) -> Vec<(&'static str, Value)> {
    vec![("slides/add", json!({ "id": format!("FI_{number}") }))]
}

fn drawing(number: usize) -> Vec<(&'static str, Value)> {
    let id = format!("FI_{number}");
    let strokes = json!([{ "colour": "red", "points": vec![(1_000, 1_000); 3_000] }]);
    vec![
        ("slides/add", json!({ "id": id })),
        ("slides/present", json!({ "id": id })),
        ("slides/draw", json!({ "id": id, "page": 1, "strokes": strokes })),
    ]
}

fn insertion(document: &str, number: usize) -> Vec<(&'static str, Value)> {
    let doc = Doc::with_client_id(number as u64);
    let text = doc.get_or_insert_text("text");
    let mut transaction = doc.transact_mut();
    text.push(&mut transaction, &"x".repeat(12_000));
    let update = BASE64_STANDARD.encode(transaction.encode_update_v1());
    vec![("documents/update", json!({ "document": document, "update": update }))]
}

const ADDITIONS: [Addition; 6] =
    [poll, long_poll, deck, drawing, |number| insertion("notes", number), |number| insertion("whiteboard", number)];

#[derive(Default)]
struct Crowd {
    meeting: Meeting,
    additions: usize,
}

impl Crowd {
    fn add(&mut self, identity: &str, addition: Addition) -> bool {
        let who =
            Caller { identity: identity.into(), is_host: identity == "host", may_write: true, ..Caller::default() };
        self.additions += 1;
        addition(self.additions).into_iter().all(|(path, body)| {
            let status = self.meeting.handle_request(&who, &path.into(), body.to_string().as_bytes(), 1_000).status;
            assert!([200, 413].contains(&status), "{path}: {status}");
            status == 200
        })
    }

    /// Returns the number of accepted additions.
    fn fill(&mut self, identity: &str, addition: Addition) -> usize {
        (0..REQUESTS_MAX).position(|_| !self.add(identity, addition)).expect("a limit")
    }
}

#[test]
fn one_guest_leaves_space_for_another() {
    for (index, addition) in ADDITIONS.into_iter().enumerate() {
        let mut crowd = Crowd::default();
        assert!(crowd.fill("eve", addition) > 1, "addition {index}");
        assert!(crowd.add("bob", addition), "addition {index}");
    }
}

#[test]
fn guests_who_fill_everything_leave_space_for_a_host() {
    for first in 0..ADDITIONS.len() {
        let mut crowd = Crowd::default();
        for addition in ADDITIONS.into_iter().cycle().skip(first).take(ADDITIONS.len()) {
            let is_full = (0..100).any(|guest| crowd.fill(&format!("guest{guest}"), addition) == 0);
            assert!(is_full);
        }

        for (index, addition) in ADDITIONS.into_iter().enumerate() {
            assert!(crowd.add("host", addition), "addition {index} after {first}");
        }
    }
}
