//! Waiting room, lock and co-hosts, through the interface that rooms use.

use serde_json::{Value, json};
use starling_meeting::{Caller, EntryMode, Meeting, MeetingEffect, People, WAITING_MAX};
use starling_protocol::ParticipantIdentity;
use std::collections::{BTreeMap, BTreeSet};

/// A room as the meeting sees it.
#[derive(Default)]
struct Room {
    meeting: Meeting,
    present: BTreeSet<ParticipantIdentity>,
    waiting: BTreeSet<ParticipantIdentity>,
    free_places: Option<(usize, usize)>,
    now_ms: i64,
}

fn person(identity: &str, is_host: bool) -> Caller {
    Caller { identity: identity.into(), name: identity.to_uppercase(), is_host, may_write: true, ..Caller::default() }
}

impl Room {
    fn join(&mut self, identity: &str, is_host: bool) {
        self.now_ms += 1;
        match self.meeting.enter(&person(identity, is_host), self.now_ms).expect("few people") {
            true => self.waiting.insert(identity.into()),
            false => self.present.insert(identity.into()),
        };
        self.apply();
    }

    fn leave(&mut self, identity: &str, is_removed: bool) {
        self.present.remove(identity);
        self.waiting.remove(identity);
        if is_removed {
            self.meeting.remove(&person(identity, false), self.now_ms);
        }
        self.meeting.leave(&identity.into(), self.now_ms);
        self.apply();
    }

    fn ask(&mut self, is_host: bool, method: &str, body: &Value) -> (u16, Value) {
        self.now_ms += 1;
        let present = self.present.iter().map(|identity| (identity.clone(), person(identity, false))).collect();
        self.meeting.set_people(People { present, free_places: self.free_places, ..People::default() });
        let path = format!("entry/{method}");
        let body = body.to_string();
        let reply = self.meeting.handle_request(&person("host", is_host), &path.into(), body.as_bytes(), self.now_ms);
        self.apply();
        let text = String::from_utf8(reply.body.bytes().to_vec()).expect("text");
        (reply.status, serde_json::from_str(&text).unwrap_or(Value::String(text)))
    }

    fn apply(&mut self) {
        while let Some(effect) = self.meeting.poll_effect() {
            match effect {
                MeetingEffect::Admit { identity } => {
                    assert!(self.waiting.remove(&identity), "{identity} does not wait");
                    self.present.insert(identity);
                }
                MeetingEffect::Remove { identity } => {
                    self.leave(&identity, true);
                }
                _ => {}
            }
        }
    }

    /// Continues with another host, which has the replicated records.
    fn fail_over(&mut self) {
        self.meeting = Meeting::restore(self.meeting.records().clone());
    }
}

#[test]
fn guests_wait_until_admitted_and_return_without_waiting() {
    let mut room = Room::default();
    room.join("host", true);
    room.join("early", false);
    assert_eq!(room.ask(true, "mode", &json!({ "mode": "waiting" })).0, 200);

    room.join("late", false);
    room.fail_over();
    let (_, state) = room.ask(true, "state", &json!({}));
    assert_eq!((&state["mode"], &state["waiting"][0]["name"]), (&json!("waiting"), &json!("LATE")));

    room.ask(true, "admit", &json!({ "identities": ["late"] }));
    for identity in ["early", "late"] {
        room.leave(identity, false);
        room.join(identity, false);
        assert!(room.present.contains(identity), "{identity} was admitted before");
    }

    room.leave("late", true);
    room.join("late", false);
    assert!(room.waiting.contains("late"), "a removed participant is asked again");
}

#[test]
fn bad_requests_are_refused_by_name() {
    let mut room = Room::default();
    room.join("host", true);
    assert_eq!(room.ask(false, "mode", &json!({ "mode": "locked" })).0, 403);

    let (status, text) = room.ask(true, "mode", &json!({ "mode": "ajar" }));
    assert!(status == 400 && text.to_string().contains("ajar"), "{text}");
    assert_eq!(room.ask(true, "admit", &json!({ "identities": ["nobody"] })).0, 404);
    assert_eq!(room.ask(true, "cohost", &json!({ "identity": "nobody" })).0, 404);

    room.ask(true, "mode", &json!({ "mode": "locked" }));
    room.join("guest", false);
    room.free_places = Some((0, 1));

    let (status, text) = room.ask(true, "mode", &json!({ "mode": "open" }));
    assert_eq!((status, text), (413, json!("number of participants of the room exceeds the limit of 1")));
    assert_eq!(room.meeting.entry_mode(), EntryMode::Locked);
}

#[test]
fn number_of_waiting_people_has_a_limit() {
    let mut room = Room::default();
    room.ask(true, "mode", &json!({ "mode": "waiting" }));
    (0..WAITING_MAX).for_each(|number| room.join(&format!("guest-{number}"), false));
    let error = room.meeting.enter(&person("another", false), 1).unwrap_err();
    assert!(error.to_string().contains(&WAITING_MAX.to_string()), "{error}");
    room.join("guest-7", false);
}

#[test]
fn two_hosts_of_a_partition_agree_that_a_guest_was_admitted() {
    let mut room = Room::default();
    room.ask(true, "mode", &json!({ "mode": "waiting" }));
    room.join("guest", false);
    let mut other = Meeting::restore(room.meeting.records().clone());
    room.ask(true, "admit", &json!({}));
    let ours = room.meeting.records().clone();
    room.meeting.merge(other.records().clone());
    other.merge(ours);
    assert!(!room.meeting.is_waiting(&"guest".into()) && !other.is_waiting(&"guest".into()));
}

/// Pseudo-random numbers (xorshift).
struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % sides
    }
}

#[test]
fn nobody_enters_a_closed_room_unasked_whatever_happens() {
    for seed in 1..=300 {
        let mut dice = Dice(seed);
        let mut room = Room::default();

        // Guests that a host has let in since the room was closed, or that were in it then.
        let mut known: BTreeMap<ParticipantIdentity, bool> = BTreeMap::new();
        for _ in 0..60 {
            let identity = ParticipantIdentity::from(format!("guest-{}", dice.roll(5)));
            let is_open = room.meeting.entry_mode() == EntryMode::Open;
            match dice.roll(8) {
                0 | 1 => {
                    room.join(&identity, false);
                    let may_enter = is_open || known.get(&identity).copied().unwrap_or_default();
                    assert_eq!(room.present.contains(&identity), may_enter, "seed {seed}: {identity}");
                }
                2 => room.leave(&identity, false),
                3 => {
                    room.leave(&identity, true);
                    known.remove(&identity);
                }
                4 => {
                    let mode = ["open", "waiting", "locked"][usize::try_from(dice.roll(3)).unwrap()];
                    room.ask(true, "mode", &json!({ "mode": mode }));
                    if mode == "open" {
                        known.clear();
                        assert!(room.waiting.is_empty(), "seed {seed}");
                    }
                }
                5 => drop(room.ask(true, "admit", &json!({}))),
                6 => drop(room.ask(true, "refuse", &json!({ "identities": [identity] }))),
                _ => room.fail_over(),
            }

            if room.meeting.entry_mode() != EntryMode::Open {
                known.extend(room.present.iter().map(|identity| (identity.clone(), true)));
            }
            let waiting = room.waiting.iter().all(|identity| room.meeting.is_waiting(identity));
            assert!(waiting && !room.present.iter().any(|identity| room.meeting.is_waiting(identity)), "seed {seed}");
        }
    }
}
