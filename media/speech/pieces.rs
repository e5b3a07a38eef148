//! Joins the utterances of a recording into pieces, one for each request. Whisper takes nearly as long for a word as for 25 s.

use crate::cutter::{Interval, SAMPLES_PER_MS};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// Longest sound of a request. Some servers silently ignore everything after 30 s.
pub(crate) const PIECE_MS_MAX: usize = 25_000;
/// Longest pause within a piece. A word that is assigned to the wrong side of a pause is shown this much too early or late.
const PAUSE_MS_MAX: i64 = 2_000;

/// The participant whose microphone has the speech.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Speaker {
    /// Identity from the participant's token.
    pub identity: String,
    /// Display name, or else the identity.
    pub name: String,
}

/// An utterance of a recording, whose samples the caller stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spoken {
    /// The speaker.
    pub speaker: Speaker,
    /// Its time in the video.
    pub time: Interval,
    /// The place of its samples in the caller's store.
    pub samples: Range<usize>,
}

/// Consecutive utterances of one speaker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// The speaker.
    pub speaker: Speaker,
    /// From the first word to the last.
    pub time: Interval,
    /// The samples of all utterances.
    pub samples: Range<usize>,
    pub(crate) utterances: Vec<Interval>,
}

/// The pieces in the order of their start. Utterances are joined only if their samples are adjacent, and nobody spoke between them.
#[must_use]
pub fn pieces(mut spoken: Vec<Spoken>) -> Vec<Piece> {
    spoken.sort_by_key(|it| it.time);
    let mut pieces: Vec<Piece> = Vec::new();
    for Spoken { speaker, time, samples } in spoken {
        let continues = |last: &&mut Piece| {
            (&last.speaker, last.samples.end) == (&speaker, samples.start)
                && (0..=PAUSE_MS_MAX).contains(&(time.start_ms - last.time.end_ms))
                && last.samples.len() + samples.len() <= PIECE_MS_MAX * SAMPLES_PER_MS
        };

        if let Some(last) = pieces.last_mut().filter(continues) {
            last.time.end_ms = time.end_ms;
            last.samples.end = samples.end;
            last.utterances.push(time);
        } else {
            pieces.push(Piece { speaker, time, samples, utterances: vec![time] });
        }
    }

    pieces
}
