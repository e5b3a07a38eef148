//! Polls. Everybody who may write can ask, everybody in the room can vote. Of an anonymous poll, nobody receives the voters' names.

use crate::method::PollsMethod;
use crate::records::Records;
use crate::request::{Caller, MeetingError, check_id, read};
use crate::shares::SharedLimit;
use crate::throttle::Throttle;
use crate::{Lock, Locks};
use serde::{Deserialize, Serialize};
use serde_json::json;
use starling_actor_types::shared_content::PollResult;
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;

/// Polls of one meeting.
const POLLS: SharedLimit = SharedLimit::in_quarters("number of polls", 100);
/// Length of a question, characters.
const QUESTION_MAX: usize = 500;
/// Options of one poll.
const OPTIONS_MAX: usize = 20;
/// Length of an option, characters.
const OPTION_MAX: usize = 200;

/// One poll, without its votes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Poll {
    created_at_ms: i64,
    author: ParticipantIdentity,
    #[serde(skip_serializing_if = "String::is_empty")]
    author_account: String,
    author_name: String,
    question: String,
    options: Vec<String>,
    is_anonymous: bool,
    /// Whether people may choose several options.
    is_multiple: bool,
    /// Whether the results are hidden until the poll is closed.
    is_secret: bool,
    is_closed: bool,
}

/// Vote of one person.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Vote {
    name: String,
    /// Indexes of the chosen options.
    choices: Vec<usize>,
}

/// New poll. The page chooses the id, so that a repeated request creates nothing.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "CreatePollBody"))]
pub(crate) struct CreateRequest {
    id: String,
    question: String,
    options: Vec<String>,
    anonymous: bool,
    multiple: bool,
    secret: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "PollVoteBody"))]
pub(crate) struct VoteRequest {
    id: String,
    choices: Vec<usize>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "PollBody"))]
pub(crate) struct PollRequest {
    id: String,
}

/// Reply to `polls/list`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PollList {
    /// Oldest first.
    polls: Vec<PollView>,
}

/// A poll as one participant sees it.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Poll"))]
pub(crate) struct PollView {
    id: String,
    created_at_ms: i64,
    author: String,
    question: String,
    options: Vec<String>,
    anonymous: bool,
    multiple: bool,
    secret: bool,
    closed: bool,
    /// Whether the participant may close and delete the poll.
    manages: bool,
    /// The participant's own vote; `null` without one.
    choices: Option<Vec<usize>>,
    /// Number of people who have voted.
    voters: usize,
    /// Votes for each option; `null` while the participant may not see them.
    results: Option<Vec<OptionResult>>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct OptionResult {
    votes: usize,
    /// Names of the voters; empty in an anonymous poll.
    names: Vec<String>,
}

/// Running totals of one poll.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    voters: usize,
    votes: [usize; OPTIONS_MAX],
}

impl Tally {
    /// Adds a vote (1) or takes it back (-1).
    fn count(&mut self, vote: &Vote, change: isize) {
        self.voters = self.voters.saturating_add_signed(change);
        for choice in &vote.choices {
            let Some(votes) = self.votes.get_mut(*choice) else { continue };
            *votes = votes.saturating_add_signed(change);
        }
    }
}

/// Tallies by id. A missing one is counted from the records when its poll is listed.
type Tallies = BTreeMap<String, Tally>;

/// Totals of the polls, and notifications about their changes.
#[derive(Debug, Default)]
pub(crate) struct Polls {
    pub(crate) tallies: Tallies,
    pub(crate) events: Throttle,
}

impl Polls {
    pub(crate) fn list(&mut self, records: &Records, caller: &Caller, hides_voters: bool) -> serde_json::Value {
        let mut polls = list(records, &mut self.tallies, caller);
        if hides_voters {
            polls.iter_mut().flat_map(|poll| &mut poll.results).flatten().for_each(|result| result.names.clear());
        }
        json!(PollList { polls })
    }

    pub(crate) fn handle(
        &mut self,
        records: &mut Records,
        caller: &Caller,
        locks: Locks,
        method: PollsMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<serde_json::Value, MeetingError> {
        match method {
            PollsMethod::List => return Ok(self.list(records, caller, locks.has(Lock::People))),
            PollsMethod::Create => create(records, caller, read(body)?, now_ms)?,
            PollsMethod::Vote => vote(records, &mut self.tallies, caller, read(body)?, now_ms)?,
            PollsMethod::Close => {
                let PollRequest { id } = read(body)?;
                let poll = managed(records, caller, &id)?;
                records.put(&poll_key(&id), &Poll { is_closed: true, ..poll }, now_ms)?;
            }
            PollsMethod::Delete => {
                let PollRequest { id } = read(body)?;
                // A repeated request finds nothing to delete.
                if records.get::<Poll>(&poll_key(&id)).is_some() {
                    managed(records, caller, &id)?;
                    records.remove(&poll_key(&id));
                    records.remove_prefix(&votes_key(&id));
                    self.tallies.remove(&id);
                }
            }
        }

        self.events.note_change();
        Ok(json!({}))
    }
}

fn poll_key(id: &str) -> String {
    format!("polls/{id}")
}

/// Prefix of the votes of a poll, by person.
fn votes_key(id: &str) -> String {
    format!("votes/{id}/")
}

fn find(records: &Records, id: &str) -> Result<Poll, MeetingError> {
    records.get(&poll_key(id)).ok_or(MeetingError::NoSuch("poll"))
}

/// A poll that the caller may close and delete.
fn managed(records: &Records, caller: &Caller, id: &str) -> Result<Poll, MeetingError> {
    let poll = find(records, id)?;
    if !caller.is_author(&poll.author, &poll.author_account) {
        caller.require_host()?;
    }
    Ok(poll)
}

fn create(records: &mut Records, caller: &Caller, request: CreateRequest, now_ms: i64) -> Result<(), MeetingError> {
    caller.require_write()?;
    let CreateRequest { id, question, options, anonymous, multiple, secret } = request;
    check_id(&id)?;
    if records.get::<Poll>(&poll_key(&id)).is_some() {
        return Ok(());
    }

    let polls = || records.with_prefix::<Poll>("polls/").map(|(_, poll)| poll);
    let own = || polls().filter(|poll| caller.is_author(&poll.author, &poll.author_account)).count() + 1;
    POLLS.check(caller.is_host, polls().count() + 1, own)?;

    let question = question.trim().to_owned();
    let options = trimmed(options);
    check_length("question in characters", &question, QUESTION_MAX)?;
    options.iter().try_for_each(|option| check_length("option in characters", option, OPTION_MAX))?;

    if question.is_empty() || !(2..=OPTIONS_MAX).contains(&options.len()) {
        return Err(MeetingError::Body(format!("a poll needs a question and 2 to {OPTIONS_MAX} options")));
    }

    let poll = Poll {
        created_at_ms: now_ms,
        author: caller.identity.clone(),
        author_account: caller.token.account.clone(),
        author_name: caller.name.clone(),
        question,
        options,
        is_anonymous: anonymous,
        is_multiple: multiple,
        is_secret: secret,
        is_closed: false,
    };
    records.put(&poll_key(&id), &poll, now_ms)
}

fn trimmed(options: Vec<String>) -> Vec<String> {
    let options = options.into_iter().map(|option| option.trim().to_owned());
    options.filter(|option| !option.is_empty()).collect()
}

fn check_length(what: &'static str, text: &str, max: usize) -> Result<(), MeetingError> {
    if text.chars().count() > max { Err(MeetingError::TooLarge { what, max }) } else { Ok(()) }
}

fn vote(
    records: &mut Records,
    tallies: &mut Tallies,
    caller: &Caller,
    request: VoteRequest,
    now_ms: i64,
) -> Result<(), MeetingError> {
    let VoteRequest { id, mut choices } = request;
    let poll = find(records, &id)?;
    if poll.is_closed {
        return Err(MeetingError::Conflict("the poll is closed"));
    }

    choices.sort_unstable();
    choices.dedup();
    if choices.iter().any(|choice| *choice >= poll.options.len()) || (choices.len() > 1 && !poll.is_multiple) {
        return Err(MeetingError::Body("choices do not match the options of the poll".into()));
    }

    let prefix = votes_key(&id);
    // A vote that a released host has stored under the identity stays there.
    let stored = caller.keys(&prefix).find(|key| records.contains(key));
    let key = stored.unwrap_or_else(|| format!("{prefix}{}", caller.person()));
    let before = records.get::<Vote>(&key);

    // Without a name the results would show the key, which can be an account.
    let name = if caller.name.is_empty() { caller.identity.as_str() } else { &caller.name };
    let after = (!choices.is_empty()).then(|| Vote { name: name.to_owned(), choices });
    match &after {
        Some(vote) => records.put(&key, vote, now_ms)?,
        None => records.remove(&key),
    }

    if let Some(tally) = tallies.get_mut(&id) {
        before.inspect(|vote| tally.count(vote, -1));
        after.inspect(|vote| tally.count(vote, 1));
    }
    Ok(())
}

/// All polls, oldest first.
fn list(records: &Records, tallies: &mut Tallies, caller: &Caller) -> Vec<PollView> {
    let polls = records.with_prefix::<Poll>("polls/");
    let mut views: Vec<PollView> = polls.map(|(id, poll)| view(records, tallies, caller, id, poll)).collect();
    views.sort_by(|a, b| (a.created_at_ms, &a.id).cmp(&(b.created_at_ms, &b.id)));
    views
}

/// The results of all polls, without names.
pub(crate) fn totals(records: &Records) -> Vec<PollResult> {
    let result = |PollView { question, options, voters, results, .. }| {
        let votes = results.into_iter().flatten().map(|result| result.votes);
        PollResult { question, options: options.into_iter().zip(votes).collect(), voters }
    };
    list(records, &mut Tallies::new(), &Caller { is_host: true, ..Caller::default() }).into_iter().map(result).collect()
}

/// The votes for each option. Only the names, which are part of the response, need the records of the votes.
fn results(records: &Records, tally: &Tally, prefix: &str, poll: &Poll) -> Vec<OptionResult> {
    let totals = tally.votes.iter().take(poll.options.len());
    let mut results: Vec<_> = totals.map(|&votes| OptionResult { votes, names: Vec::new() }).collect();
    for (person, vote) in (!poll.is_anonymous).then(|| records.with_prefix::<Vote>(prefix)).into_iter().flatten() {
        for choice in &vote.choices {
            let Some(result) = results.get_mut(*choice) else { continue };
            result.names.push(if vote.name.is_empty() { person.to_owned() } else { vote.name.clone() });
        }
    }
    results
}

fn view(records: &Records, tallies: &mut Tallies, caller: &Caller, id: &str, poll: Poll) -> PollView {
    let prefix = votes_key(id);
    let tally = tallies.entry(id.to_owned()).or_insert_with(|| {
        let mut tally = Tally::default();
        records.with_prefix::<Vote>(&prefix).for_each(|(_, vote)| tally.count(&vote, 1));
        tally
    });

    let own = records.get_for::<Vote>(&prefix, caller).map(|vote| vote.choices);
    let manages = caller.is_host || caller.is_author(&poll.author, &poll.author_account);

    // People who have not voted yet should not follow the others.
    let sees_results = poll.is_closed || manages || (own.is_some() && !poll.is_secret);
    PollView {
        results: sees_results.then(|| results(records, tally, &prefix, &poll)),
        id: id.to_owned(),
        created_at_ms: poll.created_at_ms,
        author: if poll.author_name.is_empty() { poll.author.into() } else { poll.author_name },
        question: poll.question,
        options: poll.options,
        anonymous: poll.is_anonymous,
        multiple: poll.is_multiple,
        secret: poll.is_secret,
        closed: poll.is_closed,
        manages,
        choices: own,
        voters: tally.voters,
    }
}

#[cfg(test)]
mod tests {
    use crate::{Caller, Meeting, MeetingEffect, Reply};
    use serde_json::{Value, json};

    fn caller(identity: &str, is_host: bool) -> Caller {
        Caller {
            identity: identity.into(),
            name: identity.to_uppercase(),
            is_host,
            may_write: true,
            ..Caller::default()
        }
    }

    fn request(meeting: &mut Meeting, from: &Caller, method: &str, body: &Value) -> Reply {
        meeting.handle_request(from, &format!("polls/{method}").into(), body.to_string().as_bytes(), 10_000)
    }

    fn done(meeting: &mut Meeting, from: &Caller, method: &str, body: &Value) {
        let reply = request(meeting, from, method, body);
        assert_eq!(reply.status, 200, "{:?}", reply.body.bytes());
    }

    fn list(meeting: &mut Meeting, from: &Caller) -> Value {
        serde_json::from_slice(&request(meeting, from, "list", &json!({})).body.bytes()).unwrap()
    }

    fn lunch(options: &Value) -> Value {
        json!({ "id": "lunch", "question": " Lunch? ", "options": options })
    }

    #[test]
    fn votes_are_counted_once_for_each_person_and_outlive_the_host() {
        let mut meeting = Meeting::default();
        let ada = caller("ada", false);
        let bob = caller("bob", false);

        // The second request repeats the first one.
        for _ in 0..2 {
            done(&mut meeting, &ada, "create", &lunch(&json!(["Soup", "", " Rice "])));
        }

        done(&mut meeting, &bob, "vote", &json!({ "id": "lunch", "choices": [0] }));
        done(&mut meeting, &bob, "vote", &json!({ "id": "lunch", "choices": [1] }));
        let mut meeting = Meeting::restore(meeting.records().clone());
        let poll = &list(&mut meeting, &bob)["polls"][0];
        assert_eq!((&poll["question"], &poll["options"]), (&json!("Lunch?"), &json!(["Soup", "Rice"])));
        assert_eq!((&poll["choices"], &poll["voters"]), (&json!([1]), &json!(1)));
        assert_eq!(poll["results"][1], json!({ "votes": 1, "names": ["BOB"] }));
        assert_eq!(list(&mut meeting, &caller("cem", false))["polls"][0]["results"], Value::Null);
    }

    #[test]
    fn running_totals_follow_votes_merges_and_deletion() {
        let mut meeting = Meeting::default();
        let ada = caller("ada", false);
        let bob = caller("bob", false);
        let totals = |meeting: &mut Meeting| {
            let poll = &list(meeting, &ada)["polls"][0];
            json!([poll["voters"], poll["results"][0]["votes"], poll["results"][1]["votes"]])
        };
        let poll = json!({ "id": "lunch", "question": "Lunch?", "options": ["a", "b"], "multiple": true });

        done(&mut meeting, &ada, "create", &poll);
        let mut other_host = Meeting::restore(meeting.records().clone());
        for (choices, expected) in [(&[0, 1][..], [1, 1, 1]), (&[1], [1, 0, 1]), (&[], [0, 0, 0]), (&[0], [1, 1, 0])] {
            done(&mut meeting, &bob, "vote", &json!({ "id": "lunch", "choices": choices }));
            assert_eq!(totals(&mut meeting), json!(expected));
        }

        done(&mut other_host, &ada, "vote", &json!({ "id": "lunch", "choices": [0] }));
        meeting.merge(other_host.records().clone());
        assert_eq!(totals(&mut meeting), json!([2, 2, 0]));

        done(&mut meeting, &ada, "delete", &json!({ "id": "lunch" }));
        done(&mut meeting, &ada, "create", &poll);
        assert_eq!(totals(&mut meeting), json!([0, 0, 0]));
    }

    #[test]
    fn secret_and_anonymous_polls_show_nothing_too_early_and_no_names() {
        let mut meeting = Meeting::default();
        let ada = caller("ada", false);
        let bob = caller("bob", false);
        let mut poll = lunch(&json!(["Soup", "Rice"]));
        poll["anonymous"] = true.into();
        poll["secret"] = true.into();
        done(&mut meeting, &ada, "create", &poll);
        done(&mut meeting, &bob, "vote", &json!({ "id": "lunch", "choices": [0] }));
        assert_eq!(list(&mut meeting, &bob)["polls"][0]["results"], Value::Null);
        assert_eq!(request(&mut meeting, &bob, "close", &json!({ "id": "lunch" })).status, 403);

        done(&mut meeting, &caller("host", true), "close", &json!({ "id": "lunch" }));
        let result = &list(&mut meeting, &bob)["polls"][0]["results"][0];
        assert_eq!(result, &json!({ "votes": 1, "names": [] }));
        assert_eq!(request(&mut meeting, &bob, "vote", &json!({ "id": "lunch", "choices": [1] })).status, 409);
    }

    #[test]
    fn bad_requests_are_refused_with_the_limit() {
        let mut meeting = Meeting::default();
        let ada = caller("ada", false);
        let refusals = [
            ("create", lunch(&json!(["only one"])), 400, "2 to 20 options"),
            ("create", lunch(&json!(["a", "x".repeat(201)])), 413, "200"),
            ("create", json!({ "id": "a/b" }), 400, "id must have"),
            ("vote", json!({ "id": "none", "choices": [0] }), 404, "no such poll"),
            ("vote", json!({ "id": 3 }), 400, "invalid body"),
        ];

        for (method, body, status, text) in refusals {
            let reply = request(&mut meeting, &ada, method, &body);
            let answer = String::from_utf8(reply.body.bytes().to_vec()).unwrap();
            assert!(reply.status == status && answer.contains(text), "{body}: {} {answer}", reply.status);
        }

        done(&mut meeting, &ada, "create", &lunch(&json!(["a", "b"])));
        for choices in [json!([0, 1]), json!([2])] {
            assert_eq!(request(&mut meeting, &ada, "vote", &json!({ "id": "lunch", "choices": choices })).status, 400);
        }
        let reader = Caller { may_write: false, ..ada };
        assert_eq!(request(&mut meeting, &reader, "create", &lunch(&json!(["a", "b"]))).status, 403);
    }

    #[test]
    fn many_votes_cause_one_event_each_second() {
        let mut meeting = Meeting::default();
        done(&mut meeting, &caller("ada", false), "create", &lunch(&json!(["a", "b"])));
        assert!(matches!(meeting.poll_effect(), Some(MeetingEffect::Send { .. })), "the first event is sent at once");

        for number in 0..50 {
            done(
                &mut meeting,
                &caller(&format!("p{number}"), false),
                "vote",
                &json!({ "id": "lunch", "choices": [0] }),
            );
        }

        assert_eq!((meeting.poll_effect(), meeting.poll_timeout()), (None, Some(11_000)));
        meeting.handle_timeout(11_000);
        assert!(meeting.poll_effect().is_some() && meeting.poll_effect().is_none());
        assert_eq!(meeting.poll_timeout(), None);
    }
}
