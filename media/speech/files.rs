//! A transcript as JSON, WebVTT and plain text. Each format names the missing parts.

use crate::cues::cues;
use crate::cutter::Interval;
use crate::pieces::Speaker;
use crate::request::one_line;
use crate::transcript::{Failure, Transcript};
use serde::Serialize;
use serde_json::json;

/// The format of a transcript's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// `{"pending": false, "cues": […], "missing": […]}`, with times in seconds.
    Json,
    /// Subtitles.
    Vtt,
    /// One line for each cue.
    Text,
}

/// A cue, or a missing part.
type Line<'a> = (Interval, &'a Speaker, Result<String, Failure>);

/// The contents of `transcript.json`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct TranscriptFile {
    /// Whether a job waits or runs.
    pending: bool,
    cues: Vec<TranscriptLine>,
    missing: Vec<TranscriptLine>,
}

/// A cue with its `text`, or a missing part with its `reason`. Times are seconds.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
struct TranscriptLine {
    identity: String,
    name: String,
    start: f64,
    end: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, ts(optional))]
    reason: Option<Failure>,
}

impl Transcript {
    /// The contents of a file. `is_pending`: a job waits or runs.
    #[must_use]
    pub fn file(&self, format: Format, is_pending: bool) -> String {
        let mut lines: Vec<Line<'_>> = self.missing.iter().map(|it| (it.time, &it.speaker, Err(it.reason))).collect();
        for answer in &self.answers {
            let cues = cues(&answer.text, &answer.utterances).into_iter().filter(|(_, text)| !text.is_empty());
            lines.extend(cues.map(|(time, text)| (time, &answer.speaker, Ok(text))));
        }

        lines.sort_by_key(|(time, ..)| *time);
        match format {
            Format::Json => {
                let list = |has_text| Vec::from_iter(lines.iter().filter(|it| it.2.is_ok() == has_text).map(json_item));
                json!(TranscriptFile { pending: is_pending, cues: list(true), missing: list(false) }).to_string()
            }
            Format::Vtt => ["WEBVTT\n".to_owned()].into_iter().chain(lines.iter().map(vtt_block)).collect(),
            Format::Text => lines.iter().map(text_line).collect(),
        }
    }
}

fn json_item((time, speaker, text): &Line<'_>) -> TranscriptLine {
    TranscriptLine {
        identity: speaker.identity.clone(),
        name: speaker.name.clone(),
        start: time.start_ms as f64 / 1e3,
        end: time.end_ms as f64 / 1e3,
        text: text.clone().ok(),
        reason: text.as_ref().err().copied(),
    }
}

fn vtt_block(line @ (time, speaker, text): &Line<'_>) -> String {
    let escape = |text: &str| html_escape::encode_text(&one_line(text)).into_owned();
    let [start, end] = [time.start_ms, time.end_ms].map(|ms| format!("{}.{:03}", clock(ms), ms % 1_000));
    match text {
        Ok(text) => format!("\n{start} --> {end}\n<v {}>{}\n", escape(&speaker.name), escape(text)),
        Err(_) => format!("\nNOTE {}\n", escape(&text_line(line))),
    }
}

fn text_line((time, speaker, text): &Line<'_>) -> String {
    let text = text.clone().unwrap_or_else(|reason| format!("[missing until {}: {reason}]", clock(time.end_ms)));
    let colon = if speaker.name.is_empty() { "" } else { ": " };
    format!("[{}] {}{colon}{text}\n", clock(time.start_ms), one_line(&speaker.name))
}

fn clock(ms: i64) -> String {
    format!("{:02}:{:02}:{:02}", ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typescript_is_up_to_date() {
        let mut types = starling_typescript::TypeScript::default();
        types.add::<TranscriptFile>();
        types.check("transcript");
    }
}
