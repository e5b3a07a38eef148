//! Questions in a webinar. Everybody who may write can ask, everybody in the room can upvote, and hosts mark questions as answered or
//! delete them.

use crate::method::QuestionsMethod;
use crate::records::Records;
use crate::request::{Caller, MeetingError, check_id, read};
use crate::throttle::Throttle;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_actor_types::shared_content::Post;
use starling_protocol::ParticipantIdentity;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Questions of one meeting.
const QUESTIONS_MAX: usize = 200;
/// Unanswered questions of one person, who could otherwise take all places.
const OPEN_PER_AUTHOR_MAX: usize = 5;
/// Length of a question, characters.
const TEXT_MAX: usize = 500;
/// Votes for all questions. Each one is a record, and the chat and the polls need the other half of the records.
const VOTES_MAX: usize = 10_000;
/// Ids of deleted questions that a repeated request cannot bring back.
const DELETED_MAX: usize = 1_000;

/// Prefix of the questions, by id.
const ASKED: &str = "questions/asked/";
/// Prefix of the votes: `ID/PERSON`.
const VOTES: &str = "questions/votes/";
const DELETED: &str = "questions/deleted/";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Question {
    created_at_ms: i64,
    author: ParticipantIdentity,
    #[serde(skip_serializing_if = "String::is_empty")]
    author_account: String,
    author_name: String,
    text: String,
    is_answered: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct AskBody {
    id: String,
    text: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "QuestionVoteBody"))]
pub(crate) struct VoteBody {
    id: String,
    voted: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct AnswerBody {
    id: String,
    answered: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "QuestionBody"))]
pub(crate) struct DeleteBody {
    id: String,
}

/// Reply to `questions/list`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct QuestionList {
    questions: Vec<QuestionView>,
}

/// A question as one participant sees it.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "Question"))]
struct QuestionView {
    id: String,
    text: String,
    /// The author's name, or the identity without one.
    author: String,
    /// The author's identity, only for hosts.
    #[cfg_attr(test, ts(as = "Option<String>"))]
    identity: Option<ParticipantIdentity>,
    answered: bool,
    votes: usize,
    /// Whether the participant has upvoted the question.
    voted: bool,
}

/// Totals of the votes, and notifications about changes.
#[derive(Debug, Default)]
pub(crate) struct Questions {
    /// Votes by the id of their question; `None` until they are counted from the records.
    pub(crate) tallies: Option<BTreeMap<String, usize>>,
    pub(crate) events: Throttle,
}

impl Questions {
    pub(crate) fn handle(
        &mut self,
        records: &mut Records,
        caller: &Caller,
        method: QuestionsMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        let is_changed = match method {
            QuestionsMethod::List => return Ok(json!(QuestionList { questions: self.list(records, caller) })),
            QuestionsMethod::Ask => ask(records, caller, read(body)?, now_ms)?,
            QuestionsMethod::Vote => self.vote(records, caller, &read(body)?, now_ms)?,
            QuestionsMethod::Answer => answer(records, caller, &read(body)?, now_ms)?,
            QuestionsMethod::Delete => self.delete(records, caller, &read(body)?, now_ms)?,
        };

        if is_changed {
            self.events.note_change();
        }
        Ok(json!({}))
    }

    fn tallies(&mut self, records: &Records) -> &mut BTreeMap<String, usize> {
        self.tallies.get_or_insert_with(|| {
            let mut tallies = BTreeMap::new();
            for (id, _) in records.with_prefix::<()>(VOTES).filter_map(|(key, ())| key.split_once('/')) {
                *tallies.entry(id.to_owned()).or_default() += 1;
            }
            tallies
        })
    }

    /// Open questions come first, then those with more votes, then older ones.
    fn list(&mut self, records: &Records, caller: &Caller) -> Vec<QuestionView> {
        let tallies = self.tallies(records);
        let votes = |id: &str| tallies.get(id).copied().unwrap_or(0);
        let mut questions: Vec<(&str, Question)> = records.with_prefix(ASKED).collect();
        questions.sort_by_key(|(id, question)| (question.is_answered, Reverse(votes(id)), question.created_at_ms));

        let view = |(id, question): (&str, Question)| QuestionView {
            id: id.to_owned(),
            text: question.text,
            author: if question.author_name.is_empty() { question.author.to_string() } else { question.author_name },
            identity: caller.is_host.then_some(question.author),
            answered: question.is_answered,
            votes: votes(id),
            voted: records.contains_for(&vote_key(id, ""), caller),
        };
        questions.into_iter().map(view).collect()
    }

    fn vote(
        &mut self,
        records: &mut Records,
        caller: &Caller,
        VoteBody { id, voted }: &VoteBody,
        now_ms: i64,
    ) -> Result<bool, MeetingError> {
        let question = find(records, id)?;
        let stored = caller.keys(&vote_key(id, "")).find(|key| records.contains(key));
        let key = stored.unwrap_or_else(|| vote_key(id, caller.person()));
        if records.contains(&key) == *voted {
            return Ok(false);
        }
        if question.is_answered {
            return Err(MeetingError::Conflict("the question has been answered"));
        }

        let tallies = self.tallies(records);
        if !voted {
            records.remove(&key);
        } else if tallies.values().sum::<usize>() < VOTES_MAX {
            records.put(&key, &(), now_ms)?;
        } else {
            return Err(MeetingError::TooLarge { what: "number of votes for questions", max: VOTES_MAX });
        }

        let votes = tallies.entry(id.clone()).or_default();
        *votes = votes.saturating_add_signed(if *voted { 1 } else { -1 });
        Ok(true)
    }

    fn delete(
        &mut self,
        records: &mut Records,
        caller: &Caller,
        DeleteBody { id }: &DeleteBody,
        now_ms: i64,
    ) -> Result<bool, MeetingError> {
        caller.require_host()?;
        if !records.contains(&question_key(id)) {
            return Ok(false);
        }
        records.remove(&question_key(id));
        records.remove_prefix(&vote_key(id, ""));
        records.mark(DELETED, id, DELETED_MAX, now_ms);
        self.tallies(records).remove(id);
        Ok(true)
    }
}

fn question_key(id: &str) -> String {
    format!("{ASKED}{id}")
}

fn vote_key(id: &str, person: &str) -> String {
    format!("{VOTES}{id}/{person}")
}

/// All questions, oldest first.
pub(crate) fn all(records: &Records) -> Vec<Post> {
    let post = |(_, it): (&str, Question)| Post {
        at_ms: it.created_at_ms,
        identity: it.author,
        name: it.author_name,
        text: it.text,
        file: String::new(),
    };
    let mut posts: Vec<Post> = records.with_prefix(ASKED).map(post).collect();
    posts.sort();
    posts
}

fn find(records: &Records, id: &str) -> Result<Question, MeetingError> {
    records.get(&question_key(id)).ok_or(MeetingError::NoSuch("question"))
}

fn ask(records: &mut Records, caller: &Caller, body: AskBody, now_ms: i64) -> Result<bool, MeetingError> {
    caller.require_write()?;
    let AskBody { id, text } = body;
    check_id(&id)?;

    match find(records, &id) {
        Ok(known) if caller.is_author(&known.author, &known.author_account) => return Ok(false),
        Ok(_) => return Err(MeetingError::Conflict("the question of another participant has this id")),
        Err(_) if records.contains(&format!("{DELETED}{id}")) => return Err(MeetingError::Deleted("question")),
        Err(_) => {}
    }

    let text = text.trim().to_owned();
    if text.is_empty() {
        return Err(MeetingError::Body("a question needs a text".into()));
    }
    if text.chars().count() > TEXT_MAX {
        return Err(MeetingError::TooLarge { what: "question in characters", max: TEXT_MAX });
    }
    if records.sizes(ASKED).count() >= QUESTIONS_MAX {
        return Err(MeetingError::TooLarge { what: "number of questions", max: QUESTIONS_MAX });
    }

    let is_own_open = |(_, question): &(&str, Question)| {
        caller.is_author(&question.author, &question.author_account) && !question.is_answered
    };
    if records.with_prefix(ASKED).filter(is_own_open).count() >= OPEN_PER_AUTHOR_MAX {
        return Err(MeetingError::TooLarge { what: "number of your unanswered questions", max: OPEN_PER_AUTHOR_MAX });
    }

    let author = caller.identity.clone();
    let author_name = caller.name.clone();
    let author_account = caller.token.account.clone();
    let question = Question { created_at_ms: now_ms, author, author_account, author_name, text, is_answered: false };
    records.put(&question_key(&id), &question, now_ms)?;
    Ok(true)
}

fn answer(records: &mut Records, caller: &Caller, body: &AnswerBody, now_ms: i64) -> Result<bool, MeetingError> {
    caller.require_host()?;
    let question = find(records, &body.id)?;
    let is_changed = question.is_answered != body.answered;
    if is_changed {
        records.change(&question_key(&body.id), &Question { is_answered: body.answered, ..question }, now_ms);
    }
    Ok(is_changed)
}

#[cfg(test)]
mod tests;
