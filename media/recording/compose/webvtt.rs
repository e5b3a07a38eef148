//! WebVTT files of a composition: the names of speakers, and the positions of preview pictures.

use super::ffmpeg_task::{SPRITE_COLUMNS, SPRITE_WIDTH};
use super::text::one_line;
use crate::layout::Canvas;
use crate::manifest::Manifest;
use std::fmt::Write as _;

/// Subtitles with the names of the active speakers.
#[must_use]
pub fn speaker_subtitles(manifest: &Manifest) -> String {
    let name = |sid: &String| {
        let participant = manifest.participants.iter().find(|participant| participant.sid == *sid);
        participant.map(|participant| participant.display_name())
    };
    let ends = manifest.speakers.iter().skip(1).map(|next| next.from_us).chain([manifest.duration_us]);
    let cues = manifest.speakers.iter().zip(ends).filter_map(|(speakers, to_us)| {
        let names: Vec<_> = speakers.participants.iter().filter_map(name).map(escape).collect();
        (!names.is_empty()).then(|| (speakers.from_us, to_us, names.join(", ")))
    });

    file(cues)
}

/// The position in the preview file of the picture for each interval.
pub(super) fn previews(sprite: &str, canvas: Canvas, interval_s: i64, count: i64, duration_us: i64) -> String {
    let height = (SPRITE_WIDTH * canvas.height() / canvas.width()) & !1;
    let cues = (0..count).map(|index| {
        let (x, y) = (index % SPRITE_COLUMNS * i64::from(SPRITE_WIDTH), index / SPRITE_COLUMNS * i64::from(height));
        let text = format!("{sprite}#xywh={x},{y},{SPRITE_WIDTH},{height}");
        (index * interval_s * 1_000_000, ((index + 1) * interval_s * 1_000_000).min(duration_us), text)
    });
    file(cues)
}

fn file(cues: impl Iterator<Item = (i64, i64, String)>) -> String {
    let mut text = "WEBVTT\n".to_owned();
    for (from_us, to_us, content) in cues.filter(|(from_us, to_us, _)| from_us < to_us) {
        let _ = write!(text, "\n{} --> {}\n{content}\n", time(from_us), time(to_us));
    }
    text
}

fn time(us: i64) -> String {
    let ms = us.max(0) / 1000;
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}

/// A name as one line of plain text.
fn escape(name: &str) -> String {
    html_escape::encode_text(&one_line(name)).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::{Participant, Span, SpeakerChange};

    #[test]
    fn speaker_names_are_escaped_and_silence_has_no_cue() {
        let mut manifest = Manifest::new(0);
        manifest.duration_us = 3_700_000_000;
        let span = Span { from_us: 0, to_us: 1 };
        for (sid, name) in [("PA_1", "Ada\0\n\n<b>--> & co"), ("PA_2", "")] {
            let sid = sid.to_owned();
            let identity = "bob".to_owned();
            let name = name.to_owned();
            manifest.participants.push(Participant { sid, identity, name, is_agent: false, kind: 0, span });
        }

        for (from_us, sids) in
            [(1_500_000, &["PA_1", "PA_2"][..]), (2_000_000, &[]), (3_600_000_000, &["PA_2", "PA_9"])]
        {
            let participants = sids.iter().map(|sid| (*sid).to_owned()).collect();
            manifest.speakers.push(SpeakerChange { from_us, participants });
        }

        let expected = "WEBVTT\n\n00:00:01.500 --> 00:00:02.000\nAda &lt;b&gt;--&gt; &amp; co, bob\n\n01:00:00.000 --> 01:01:40.000\nbob\n";
        assert_eq!(speaker_subtitles(&manifest), expected);
    }

    #[test]
    fn preview_pictures_are_in_rows_of_ten() {
        let text = previews("s.jpg", Canvas::DEFAULT, 2, 12, 23_000_000);
        assert!(text.ends_with("\n00:00:22.000 --> 00:00:23.000\ns.jpg#xywh=160,90,160,90\n"), "{text}");
    }
}
