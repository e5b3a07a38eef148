//! Asking, voting and moderating.

use crate::questions::{OPEN_PER_AUTHOR_MAX, QUESTIONS_MAX, TEXT_MAX, VOTES_MAX};
use crate::{Caller, Meeting, Reply};
use serde_json::{Value, json};

fn request(meeting: &mut Meeting, identity: &str, path: &str, body: &Value) -> Reply {
    let is_host = identity == "host";
    let may_write = identity != "reader";
    let from = Caller { identity: identity.into(), is_host, may_write, ..Caller::default() };
    meeting.handle_request(&from, &path.into(), body.to_string().as_bytes(), 10_000)
}

fn ask(meeting: &mut Meeting, identity: &str, id: &str, text: &str) -> u16 {
    request(meeting, identity, "questions/ask", &json!({ "id": id, "text": text })).status
}

fn vote(meeting: &mut Meeting, identity: &str, id: &str, voted: bool) -> u16 {
    request(meeting, identity, "questions/vote", &json!({ "id": id, "voted": voted })).status
}

/// Id, votes and own vote of each question, as Bob sees them.
fn list(meeting: &mut Meeting) -> Value {
    let reply = request(meeting, "bob", "questions/list", &json!({}));
    let reply: Value = serde_json::from_slice(&reply.body.bytes()).unwrap();
    reply["questions"].as_array().unwrap().iter().map(|it| json!([it["id"], it["votes"], it["voted"]])).collect()
}

/// A webinar with Ada's questions `a` and `b`.
fn webinar() -> Meeting {
    let mut meeting = Meeting::default();
    request(&mut meeting, "host", "webinar/mode", &json!({ "on": true }));
    assert_eq!([ask(&mut meeting, "ada", "a", "Why?"), ask(&mut meeting, "ada", "b", "How?")], [200, 200]);
    meeting
}

#[test]
fn votes_count_once_sort_the_list_and_outlive_the_host() {
    let mut meeting = webinar();
    let mut other_host = Meeting::restore(meeting.records().clone());
    for identity in ["bob", "bob", "cem", "dan"] {
        assert_eq!(vote(&mut meeting, identity, "b", true), 200);
    }

    vote(&mut meeting, "dan", "b", false);
    assert_eq!(list(&mut meeting), json!([["b", 2, true], ["a", 0, false]]));
    vote(&mut other_host, "eve", "a", true);
    meeting.merge(other_host.records().clone());

    let expected = json!([["b", 2, true], ["a", 1, false]]);
    assert_eq!(list(&mut meeting), expected);
    assert_eq!(list(&mut Meeting::restore(meeting.records().clone())), expected);
}

#[test]
fn only_hosts_answer_and_delete_and_deleted_questions_stay_away() {
    let mut meeting = webinar();
    vote(&mut meeting, "bob", "a", true);
    let answered = json!({ "id": "a", "answered": true });
    let deleted = json!({ "id": "a" });

    for (identity, status) in [("ada", 403), ("host", 200)] {
        assert_eq!(request(&mut meeting, identity, "questions/answer", &answered).status, status);
    }
    assert_eq!(list(&mut meeting), json!([["b", 0, false], ["a", 1, true]]));
    assert_eq!(vote(&mut meeting, "cem", "a", true), 409);

    for (identity, status) in [("ada", 403), ("host", 200), ("host", 200)] {
        assert_eq!(request(&mut meeting, identity, "questions/delete", &deleted).status, status);
    }
    assert_eq!(ask(&mut meeting, "ada", "a", "Why?"), 410);
    assert_eq!(list(&mut meeting), json!([["b", 0, false]]));
}

#[test]
fn changes_cause_one_event_each_second_and_repetitions_none() {
    let mut meeting = webinar();
    while meeting.poll_effect().is_some() {}
    for identity in ["bob", "cem"] {
        vote(&mut meeting, identity, "a", true);
    }
    assert_eq!((meeting.poll_effect(), meeting.poll_timeout()), (None, Some(11_000)));

    meeting.handle_timeout(11_000);
    assert!(meeting.poll_effect().is_some() && meeting.poll_effect().is_none());
    meeting.take_changes();
    assert_eq!([ask(&mut meeting, "ada", "a", "Why?"), vote(&mut meeting, "bob", "a", true)], [200, 200]);
    assert_eq!((meeting.has_changes(), meeting.poll_timeout()), (false, None));
}

#[test]
fn invalid_questions_are_refused() {
    assert_eq!(ask(&mut Meeting::default(), "ada", "a", "Why?"), 409);
    let mut meeting = webinar();
    let long = "x".repeat(TEXT_MAX + 1);
    let refusals = [
        ("bob", "a", "Why?", 409),
        ("bob", "c/d", "Why?", 400),
        ("bob", "c", " ", 400),
        ("bob", "c", &long, 413),
        ("reader", "c", "Why?", 403),
    ];

    for (identity, id, text, status) in refusals {
        assert_eq!(ask(&mut meeting, identity, id, text), status, "{identity} {id}");
    }
    assert_eq!(vote(&mut meeting, "bob", "c", true), 404);
}

#[test]
fn questions_and_votes_end_at_their_limits() {
    let mut meeting = webinar();
    let own = (0..10).filter(|n| ask(&mut meeting, "bob", &format!("bob-{n}"), "Why?") == 200).count();
    let others =
        (0..QUESTIONS_MAX).filter(|n| ask(&mut meeting, &n.to_string(), &n.to_string(), "Why?") == 200).count();
    assert_eq!((own, 2 + own + others), (OPEN_PER_AUTHOR_MAX, QUESTIONS_MAX));
    let votes = (0..=VOTES_MAX).filter(|n| vote(&mut meeting, &n.to_string(), "a", true) == 200).count();
    assert_eq!(votes, VOTES_MAX);
}
