//! The stored form of a transcript. It is also the state of its job: any node can continue from it.

use crate::cutter::Interval;
use crate::pieces::{Piece, Speaker, Spoken};
use serde::{Deserialize, Serialize};

/// The reason why a part has no text. It quotes nothing from the endpoint, whose errors may repeat the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the messages describe the variants")]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "TranscriptFailure"))]
pub enum Failure {
    #[error("not transcribed yet")]
    Pending,
    #[error("the transcription service was unavailable")]
    Unavailable,
    #[error("the transcription service did not answer in time")]
    Timeout,
    #[error("the transcription service refused the request")]
    Refused,
    #[error("the answer of the transcription service was invalid")]
    Invalid,
    #[error("the captured sound was unavailable")]
    NoSound,
}

/// A part without text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missing {
    /// Empty if it concerns everybody.
    pub speaker: Speaker,
    /// Its time in the video.
    pub time: Interval,
    /// The cause.
    pub reason: Failure,
}

/// The endpoint's answer for one piece; its text may be empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub speaker: Speaker,
    pub utterances: Vec<Interval>,
    pub text: String,
}

/// The answers so far, and the parts that have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transcript {
    pub(crate) answers: Vec<Answer>,
    pub(crate) missing: Vec<Missing>,
}

impl Transcript {
    /// Begins an attempt with the speech that was found and the sound that could not be read. Returns the pieces that need a request.
    pub fn plan(&mut self, mut spoken: Vec<Spoken>, unread: Vec<Missing>) -> Vec<Piece> {
        spoken.retain(|it| !self.has_answer(it));
        let pieces = crate::pieces::pieces(spoken);
        let is_first = *self == Self::default();
        let earlier = std::mem::take(&mut self.missing);

        // Sound that has gone since an earlier attempt matters only where that attempt left a gap.
        let gaps = earlier.iter().flat_map(|gap| unread.iter().filter_map(|it| it.within(gap)));
        self.missing = if is_first { unread.clone() } else { gaps.collect() };
        self.missing.dedup();

        let pending = |it: &Piece| Missing { speaker: it.speaker.clone(), time: it.time, reason: Failure::Pending };
        self.missing.extend(pieces.iter().map(pending));
        pieces
    }

    /// Compares the middle, since a node with other segments cuts the same speech slightly differently.
    fn has_answer(&self, spoken: &Spoken) -> bool {
        let middle = spoken.time.start_ms.midpoint(spoken.time.end_ms);
        let covers = |it: &Interval| (it.start_ms..it.end_ms).contains(&middle);
        self.answers.iter().any(|it| it.utterances.iter().any(covers) && it.speaker.identity == spoken.speaker.identity)
    }

    /// Takes the result of a piece's request.
    pub fn answered(&mut self, Piece { speaker, time, utterances, .. }: Piece, result: Result<String, Failure>) {
        self.missing.retain(|it| it.time != time || it.speaker != speaker);
        match result {
            Ok(text) => self.answers.push(Answer { speaker, utterances, text }),
            Err(reason) => self.missing.push(Missing { speaker, time, reason }),
        }
    }

    /// Ends an attempt before all pieces were requested.
    pub fn abandon(&mut self, reason: Failure) {
        self.missing.iter_mut().filter(|it| it.reason == Failure::Pending).for_each(|it| it.reason = reason);
    }

    /// Whether no part is missing.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.missing.is_empty()
    }
}

impl Missing {
    /// The share of this part that lies in another one.
    fn within(&self, other: &Self) -> Option<Self> {
        let start_ms = self.time.start_ms.max(other.time.start_ms);
        let end_ms = self.time.end_ms.min(other.time.end_ms);
        let speaker = if self.speaker.identity.is_empty() { &other.speaker } else { &self.speaker };
        let is_shared = start_ms < end_ms && (other.speaker.identity.is_empty() || other.speaker == *speaker);
        is_shared.then(|| Self { speaker: speaker.clone(), time: Interval { start_ms, end_ms }, reason: self.reason })
    }
}
