//! The body and the answer of OpenAI's `POST /audio/transcriptions`.

use crate::cutter::SAMPLES_PER_MS;
use crate::transcript::Failure;

/// Letters for each second of sound, and beyond those, above which an answer is a model's endless repetition. Fast speech has 25.
const LETTERS_PER_SECOND_MAX: usize = 50;
const EXTRA_LETTERS_MAX: usize = 100;

/// A `multipart/form-data` body. `boundary` must be random, because a participant controls the samples.
#[must_use]
pub fn body(boundary: &str, model: &str, language: &str, samples: &[i16]) -> Vec<u8> {
    let part = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
    let mut body = Vec::new();
    for (name, value) in [("model", model), ("language", language), ("response_format", "json")] {
        if !value.is_empty() {
            body.extend(format!("{part}\"{name}\"\r\n\r\n{value}\r\n").bytes());
        }
    }

    body.extend(format!("{part}\"file\"; filename=\"speech.wav\"\r\nContent-Type: audio/wav\r\n\r\n").bytes());
    body.extend(wav_header(2 * samples.len() as u32));
    body.extend(to_bytes(samples));
    body.extend(format!("\r\n--{boundary}--\r\n").bytes());
    body
}

fn wav_header(bytes: u32) -> Vec<u8> {
    let rate = 1_000 * SAMPLES_PER_MS as u32;
    let number = u32::to_le_bytes;
    // PCM with one channel; samples per second; bytes per second; two bytes and 16 bits per sample.
    let format = [[1, 0, 1, 0], number(rate), number(2 * rate), [2, 0, 16, 0]].concat();
    [&b"RIFF"[..], &number(36 + bytes), b"WAVEfmt ", &number(16), &format, b"data", &number(bytes)].concat()
}

/// Samples in little-endian order.
#[must_use]
pub fn to_bytes(samples: &[i16]) -> Vec<u8> {
    samples.iter().flat_map(|sample| sample.to_le_bytes()).collect()
}

/// The reverse of [`to_bytes`].
#[must_use]
pub fn to_samples(bytes: &[u8]) -> Vec<i16> {
    bytes.as_chunks().0.iter().copied().map(i16::from_le_bytes).collect()
}

/// The text in the answer for this number of samples, on one line; empty if the endpoint found no words.
///
/// # Errors
/// [`Failure::Invalid`] without a text, and for one that is too long for the sound.
pub fn text(answer: &[u8], samples: usize) -> Result<String, Failure> {
    let answer: serde_json::Value = serde_json::from_slice(answer).map_err(|_| Failure::Invalid)?;
    let text = join_segments(answer["text"].as_str().ok_or(Failure::Invalid)?);
    // whisper.cpp has this mark for silence.
    let text = one_line(&text.replace("[BLANK_AUDIO]", ""));
    if text.chars().count() > EXTRA_LETTERS_MAX + samples / SAMPLES_PER_MS * LETTERS_PER_SECOND_MAX / 1_000 {
        return Err(Failure::Invalid);
    }
    Ok(if has_words(&text) { text } else { String::new() })
}

/// Whisper describes other sounds than speech in brackets, as in `[Bell]` or `(music)`.
fn has_words(text: &str) -> bool {
    let mut depth = 0_usize;
    for letter in text.chars() {
        match letter {
            '[' | '(' => depth += 1,
            ']' | ')' => depth = depth.saturating_sub(1),
            _ if depth == 0 && letter.is_alphanumeric() => return true,
            _ => {}
        }
    }
    false
}

/// whisper.cpp ends each segment with a line break, also inside a word. A segment that begins a word has a space of its own.
fn join_segments(text: &str) -> String {
    if !text.ends_with('\n') {
        return text.to_owned();
    }

    let mut joined = String::new();
    for line in text.lines() {
        joined += line;
        if line.ends_with(['.', '!', '?']) {
            joined.push(' ');
        }
    }
    joined
}

pub(crate) fn one_line(text: &str) -> String {
    let words = text.split(|letter: char| letter.is_whitespace() || letter.is_control());
    Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ")
}
