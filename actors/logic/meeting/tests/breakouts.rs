//! Breakout rooms, through the interface that rooms use.

use serde_json::{Value, json};
use starling_meeting::breakouts::{main_room, room_name};
use starling_meeting::{BreakoutEffect, Caller, Meeting, MeetingEffect, People};
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeMap;

const MINUTE_MS: i64 = 60_000;

/// A meeting with its rooms: room 0 is the main room.
struct Rooms {
    meeting: Meeting,
    /// Rooms of the participants.
    places: BTreeMap<ParticipantIdentity, usize>,
    /// Whether moves reach the participants. Otherwise they reconnect at this moment.
    is_reachable: bool,
    now_ms: i64,
}

fn person(identity: &str) -> Caller {
    Caller {
        identity: identity.into(),
        name: identity.to_uppercase(),
        is_host: identity == "host",
        may_write: true,
        ..Caller::default()
    }
}

impl Rooms {
    fn new(people: &[&str]) -> Self {
        let places = people.iter().map(|identity| ((*identity).into(), 0)).collect();
        Self { meeting: Meeting::default(), places, is_reachable: true, now_ms: 1_000 }
    }

    fn count_people(&mut self) {
        let present = self.places.iter().filter(|(_, room)| **room == 0);
        let present = present.map(|(identity, _)| (identity.clone(), person(identity))).collect();
        self.meeting.set_people(People { present, free_places: None, ..People::default() });
    }

    fn ask(&mut self, identity: &str, method: &str, body: &Value) -> (u16, Value) {
        self.count_people();
        let caller = match self.places.get(identity) {
            Some(0) => person(identity),
            _ => self.meeting.away(&identity.into()).expect("the main room knows everybody in breakout rooms"),
        };
        let body = body.to_string();
        let reply =
            self.meeting.handle_request(&caller, &format!("breakouts/{method}").into(), body.as_bytes(), self.now_ms);

        self.apply();
        let text = String::from_utf8(reply.body.bytes().to_vec()).expect("text");
        (reply.status, serde_json::from_str(&text).unwrap_or(Value::String(text)))
    }

    fn apply(&mut self) {
        while let Some(effect) = self.meeting.poll_effect() {
            match effect {
                MeetingEffect::Breakout(BreakoutEffect::Move { identities, from, to }) => {
                    identities.into_iter().for_each(|identity| self.travel(&identity, from, to));
                }
                MeetingEffect::Breakout(BreakoutEffect::Recall { room }) => {
                    for identity in self.places.keys().cloned().collect::<Vec<_>>() {
                        if !self.has_place(&identity, room) {
                            self.travel(&identity, room, 0);
                        }
                    }
                }
                _ => {}
            }
        }
    }

    fn travel(&mut self, identity: &str, from: usize, to: usize) {
        if self.is_reachable && self.places.get(identity) == Some(&from) {
            self.places.insert(identity.into(), to);
            if to == 0 {
                self.meeting.enter(&person(identity), self.now_ms).expect("few people");
                self.meeting.connected(&person(identity), self.now_ms);
            }
        }
    }

    /// The question that a node asks before it calls a participant back.
    fn has_place(&mut self, identity: &str, room: usize) -> bool {
        let Some(caller) = self.meeting.away(&identity.into()) else { return false };
        self.count_people();
        let reply = self.meeting.handle_request(&caller, &"breakouts/state".into(), b"", self.now_ms);
        let state: Value = serde_json::from_slice(&reply.body.bytes()).expect("JSON");
        state["open"] == true && state["room"] == room
    }

    fn pass(&mut self, ms: i64) {
        let end_ms = self.now_ms + ms;
        while let Some(at_ms) = self.meeting.poll_timeout().filter(|at_ms| *at_ms <= end_ms) {
            self.now_ms = self.now_ms.max(at_ms);
            self.meeting.handle_timeout(self.now_ms);
            self.apply();
        }
        self.now_ms = end_ms;
    }

    fn fail_over(&mut self) {
        self.meeting = Meeting::restore(self.meeting.records().clone());
    }
}

#[test]
fn everybody_comes_back_when_the_time_is_over() {
    let mut rooms = Rooms::new(&["host", "ana", "ben"]);
    let body = json!({ "id": "1", "rooms": ["Red", "Blue"], "places": { "ana": 1, "ben": 2 }, "minutes": 5 });
    assert_eq!(rooms.ask("host", "open", &body).0, 200);
    assert_eq!((rooms.places["ana"], rooms.places["ben"]), (1, 2));

    rooms.fail_over();
    rooms.pass(2 * MINUTE_MS);
    let (_, state) = rooms.ask("ana", "state", &json!({}));
    assert_eq!((&state["room"], &state["remaining_ms"]), (&json!(1), &json!(3 * MINUTE_MS)));
    assert_eq!(state.get("people"), None, "only hosts see who is where");

    // Ben reconnects when everybody is called back, and the host fails.
    rooms.is_reachable = false;
    rooms.pass(3 * MINUTE_MS);
    rooms.fail_over();
    rooms.is_reachable = true;
    rooms.pass(3_000);
    assert!(rooms.places.values().all(|room| *room == 0), "{:?}", rooms.places);
    assert!(rooms.meeting.has_breakouts(), "others may still reconnect");

    rooms.pass(MINUTE_MS);
    assert!(!rooms.meeting.has_breakouts() && rooms.meeting.records().is_empty());
}

#[test]
fn rooms_open_again_while_people_are_still_being_called_back() {
    let mut rooms = Rooms::new(&["host", "ana", "ben", "cem"]);
    rooms.ask(
        "host",
        "open",
        &json!({ "id": "1", "rooms": ["A", "B", "C"], "places": { "ana": 1, "ben": 2, "cem": 3 } }),
    );

    rooms.ask("ana", "choose", &json!({ "room": 0 }));
    // Ben and Cem are reconnecting, and miss the call back.
    rooms.is_reachable = false;
    rooms.ask("host", "close", &json!({}));
    rooms.is_reachable = true;

    let again = json!({ "id": "2", "rooms": ["Red"], "places": { "ana": 1, "ben": 1 } });
    assert_eq!(rooms.ask("host", "open", &again).0, 200);
    rooms.fail_over();

    for wait_ms in [3_000, MINUTE_MS] {
        rooms.pass(wait_ms);
        assert_eq!(["ana", "ben", "cem"].map(|who| rooms.places[who]), [1, 1, 0]);
    }
    assert_eq!(rooms.ask("ben", "state", &json!({})).1["room"], 1);
}

#[test]
fn participants_choose_rooms_only_if_the_host_allows_it() {
    let mut rooms = Rooms::new(&["host", "ana"]);
    rooms.ask("host", "open", &json!({ "id": "1", "rooms": ["Red"] }));
    assert_eq!(rooms.ask("ana", "choose", &json!({ "room": 1 })).0, 403);
    assert_eq!(rooms.ask("host", "choose", &json!({ "room": 1 })).0, 200, "hosts visit every room");
    assert_eq!(rooms.ask("host", "assign", &json!({ "places": { "ana": 1 } })).0, 200, "also from a breakout room");
    assert_eq!(rooms.ask("ana", "choose", &json!({ "room": 0 })).0, 200, "everybody may come back");

    rooms.ask("host", "close", &json!({}));
    rooms.pass(MINUTE_MS);
    rooms.ask("host", "open", &json!({ "id": "2", "rooms": ["Red"], "may_choose": true }));
    assert_eq!(rooms.ask("ana", "choose", &json!({ "room": 1 })).0, 200);
    assert_eq!(rooms.places["ana"], 1);
}

#[test]
fn bad_requests_are_refused_by_name() {
    let mut rooms = Rooms::new(&["host", "ana"]);
    let refused = [
        ("ana", "open", json!({ "id": "1", "rooms": ["Red"] }), 403, "only hosts"),
        ("host", "open", json!({ "id": "1", "rooms": vec!["Red"; 51] }), 413, "limit of 50"),
        ("host", "open", json!({ "id": "1", "rooms": ["Red"], "minutes": 999 }), 413, "limit of 240"),
        ("host", "open", json!({ "id": "1", "rooms": ["Red"], "places": { "ana": 2 } }), 404, "no such breakout room"),
        ("host", "open", json!({ "id": "1", "rooms": ["Red"], "places": { "eve": 1 } }), 404, "no such participant"),
        ("host", "assign", json!({ "places": { "ana": 1 } }), 409, "no breakout rooms are open"),
        ("host", "message", json!({ "text": "hello" }), 400, "missing field `id`"),
    ];

    for (identity, method, body, status, text) in refused {
        let reply = rooms.ask(identity, method, &body);
        assert!(reply.0 == status && reply.1.to_string().contains(text), "{method}: {reply:?}");
        assert!(!rooms.meeting.has_breakouts());
    }
}

#[test]
fn names_of_breakout_rooms_lead_to_the_main_room() {
    let board = RoomName::from("board");
    assert_eq!(main_room(&room_name(&board, 7)), Some((board.clone(), 7)));
    assert_eq!(room_name(&board, 0), board);

    for other in ["board", "board/breakout-", "board/breakout-0", "board/breakout-99", "/breakout-1"] {
        assert_eq!(main_room(&other.into()), None, "{other}");
    }
}

/// Pseudo-random numbers (xorshift).
struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % u64::try_from(sides).expect("a small number")).expect("a small number")
    }
}

#[test]
fn nobody_stays_behind_whatever_happens() {
    for seed in 1..=300 {
        let mut dice = Dice(seed);
        let people = ["host", "ana", "ben", "cem"];
        let mut rooms = Rooms::new(&people);
        for step in 0..40 {
            let who = people[dice.roll(people.len())];
            let room = dice.roll(3);
            match dice.roll(8) {
                0 => drop(rooms.ask(
                    "host",
                    "open",
                    &json!({ "id": step.to_string(), "rooms": ["Red", "Blue"], "minutes": 3 }),
                )),
                1 | 2 => drop(rooms.ask("host", "assign", &json!({ "places": { who: room } }))),
                3 => drop(rooms.ask(who, "choose", &json!({ "room": room }))),
                4 => drop(rooms.ask("host", "close", &json!({}))),
                5 => rooms.fail_over(),
                6 => rooms.pass(i64::try_from(dice.roll(90)).unwrap() * 1_000),
                // A participant opens the link to the meeting again.
                _ => {
                    rooms.places.insert(who.into(), 0);
                    rooms.meeting.enter(&person(who), rooms.now_ms).unwrap();
                    rooms.meeting.connected(&person(who), rooms.now_ms);
                }
            }

            let is_away = rooms.places.values().any(|room| *room > 0);
            assert!(!is_away || rooms.meeting.has_breakouts(), "seed {seed}: the main room stays open");
        }

        rooms.pass(4 * MINUTE_MS);
        assert!(rooms.places.values().all(|room| *room == 0), "seed {seed}: {:?}", rooms.places);
    }
}

#[test]
fn countdown_outlives_the_host_and_is_not_extended_by_a_repetition() {
    let mut rooms = Rooms::new(&["host", "ana"]);
    rooms.ask("host", "open", &json!({ "id": "1", "rooms": ["Red"], "places": { "ana": 1 } }));
    for (by, seconds, status) in [("ana", 30, 403), ("host", -1, 400), ("host", 601, 413), ("host", 30, 200)] {
        assert_eq!(rooms.ask(by, "close", &json!({ "seconds": seconds })).0, status);
    }

    rooms.pass(29_000);
    rooms.fail_over();
    assert_eq!(rooms.ask("host", "close", &json!({ "seconds": 30 })).1["remaining_ms"], 1_000);
    assert_eq!(rooms.places["ana"], 1);

    rooms.pass(1_000);
    assert_eq!(rooms.places["ana"], 0);
}

#[test]
fn request_for_help_lasts_until_a_host_visits_the_room() {
    let mut rooms = Rooms::new(&["host", "ana", "ben"]);
    rooms.ask("host", "open", &json!({ "id": "1", "rooms": ["Red", "Blue"], "places": { "ana": 1, "ben": 2 } }));
    for (by, room, status) in [("ana", 2, 403), ("host", 3, 404), ("ben", 2, 200), ("ana", 1, 200), ("ben", 2, 200)] {
        assert_eq!(rooms.ask(by, "help", &json!({ "room": room, "wanted": true })).0, status);
    }

    rooms.fail_over();
    assert_eq!(rooms.ask("host", "state", &json!({})).1["help"], json!([2, 1]));
    assert_eq!(rooms.ask("ana", "state", &json!({})).1["help"], json!([1]));
    assert_eq!(rooms.ask("host", "choose", &json!({ "room": 2 })).1["help"], json!([1]));
    assert_eq!(rooms.ask("host", "close", &json!({})).1["help"], json!([]));
}

#[test]
fn everybody_comes_back_although_the_meeting_has_too_many_records() {
    let mut rooms = Rooms::new(&["host", "ada"]);
    let plan = json!({ "id": "a", "rooms": ["One"], "places": { "ada": 1 }, "minutes": 1 });
    assert_eq!((rooms.ask("host", "open", &plan).0, rooms.places["ada"]), (200, 1));

    let mut records = rooms.meeting.records().clone();
    let value = vec![0; starling_meeting::RECORDS_BYTES_MAX].into();
    records.insert("filler".into(), starling_meeting::Record { at_ms: 1, value });
    rooms.meeting = Meeting::restore(records);
    rooms.now_ms += MINUTE_MS;
    rooms.meeting.handle_timeout(rooms.now_ms);
    rooms.apply();
    assert_eq!(rooms.places["ada"], 0);
    assert!(rooms.meeting.poll_timeout() > Some(rooms.now_ms), "the room does not wake again at once");
}

#[test]
fn a_page_that_reconnects_gets_the_latest_message_from_the_next_host() {
    let mut rooms = Rooms::new(&["host", "bob"]);
    rooms.ask("host", "open", &json!({ "id": "a", "rooms": ["Red"], "places": { "bob": 1 } }));
    rooms.ask("host", "message", &json!({ "id": "b", "text": "Five minutes" }));
    rooms.meeting = Meeting::restore(rooms.meeting.records().clone());
    assert_eq!(rooms.ask("bob", "state", &json!({})).1["message"], json!({ "name": "HOST", "text": "Five minutes" }));
}
