//! Divides the text of a piece into cues. Endpoints return no times, so these follow from the pauses and the number of letters.

use crate::cutter::Interval;

/// Letters of a cue: two lines of subtitles.
const CUE_LETTERS: i64 = 84;
/// Letters after which a script without spaces may be divided.
const WORD_LETTERS_MAX: usize = 40;
/// Distances from its estimated place within which a pause is assigned to the end of a sentence, or of a clause.
const SENTENCE_PULL_MS: i64 = 2_000;
const CLAUSE_PULL_MS: i64 = 800;
/// Letters below which a sentence shares the cue of the next one. It may be an abbreviation.
const SENTENCE_LETTERS_MIN: i64 = 16;

/// The cues of a text that was spoken in these utterances.
pub(crate) fn cues(text: &str, utterances: &[Interval]) -> Vec<(Interval, String)> {
    let words = words(text);
    let mut cues = Vec::new();
    let mut rest = &words[..];
    let mut rest_ms = utterances.iter().map(|it| it.length_ms()).sum::<i64>();
    for utterance in utterances {
        let own;
        (own, rest) = rest.split_at(words_within(rest, utterance.length_ms(), rest_ms));
        rest_ms -= utterance.length_ms();

        let at = |passed: i64| utterance.start_ms + utterance.length_ms() * passed / letters(own).max(1);
        let mut passed = 0;
        for line in lines(own) {
            let time = Interval { start_ms: at(passed), end_ms: at(passed + letters(line)) };
            cues.push((time, line.concat().trim().to_owned()));
            passed += letters(line);
        }
    }

    cues
}

/// The words with their punctuation and the following space.
fn words(text: &str) -> Vec<&str> {
    let mut length = 0;
    let is_end = |letter: char| {
        length = if " 。！？、，".contains(letter) { 0 } else { (length + 1) % WORD_LETTERS_MAX };
        length == 0
    };
    text.split_inclusive(is_end).collect()
}

fn letters(words: &[&str]) -> i64 {
    words.iter().map(|word| word.chars().count() as i64).sum()
}

fn pull_ms(word: &str) -> i64 {
    match word.trim_end_matches([' ', '"', '”', '»', ')']).chars().last() {
        Some('.' | '!' | '?' | '…' | '。' | '！' | '？' | '؟' | '।') => SENTENCE_PULL_MS,
        Some(',' | ';' | ':' | '、' | '，' | '،') => CLAUSE_PULL_MS,
        _ => 0,
    }
}

/// The number of words before the pause that follows `first_ms` of their `total_ms`.
fn words_within(words: &[&str], first_ms: i64, total_ms: i64) -> usize {
    if first_ms >= total_ms {
        return words.len();
    }

    let total = letters(words).max(1);
    let mut passed = 0;
    let costs = words.iter().zip(1..).map(|(word, count)| {
        passed += letters(&[word]);
        ((total_ms * passed / total - first_ms).abs() - pull_ms(word), count)
    });

    // An utterance may be a noise without words.
    costs.chain([(first_ms - CLAUSE_PULL_MS, 0)]).min().map_or(0, |(_, count)| count)
}

/// The sentences, of which long ones are divided evenly.
fn lines<'a>(words: &'a [&'a str]) -> impl Iterator<Item = &'a [&'a str]> {
    let sentences = split(words, |word, length| pull_ms(word) == SENTENCE_PULL_MS && length >= SENTENCE_LETTERS_MIN);
    sentences.flat_map(|sentence| {
        let share = letters(sentence) / (letters(sentence) / CUE_LETTERS + 1);
        split(sentence, move |_, length| length > share)
    })
}

/// Divides words after each one for which `is_end` holds, given the letters since the last division.
fn split<'a>(words: &'a [&'a str], is_end: impl Fn(&str, i64) -> bool) -> impl Iterator<Item = &'a [&'a str]> {
    let mut length = 0;
    words.split_inclusive(move |word| {
        length += letters(&[word]);
        let ends = is_end(word, length);
        length = if ends { 0 } else { length };
        ends
    })
}
