//! Chapters of a composed file, each with the name of its main speaker.
//!
//! The time is divided into equal blocks. The participant who speaks longest in a block gives it the name, and neighbours with the same name
//! form one chapter. So short turns are merged, and the number of chapters has a limit.

use super::text::one_line;
use crate::manifest::{Manifest, Participant};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Most chapters of a file, so that people can take in the list.
const CHAPTERS_MAX: i64 = 40;
/// Shortest block in microseconds.
const BLOCK_US_MIN: i64 = 20_000_000;
/// The main speaker of a block has to speak for at least a quarter of it. Otherwise a chapter could last only a moment.
const SPOKEN_FRACTION: i64 = 4;
/// Longest title in characters. MP4 has 255 bytes for it.
const TITLE_CHARACTERS_MAX: usize = 60;

/// A chapter, which lasts until the next one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Chapter {
    pub(super) from_us: i64,
    pub(super) title: String,
}

/// Speaking time of a participant in a block, and the first time at which the participant speaks there.
#[derive(Clone, Copy)]
struct Speech {
    length_us: i64,
    from_us: i64,
}

/// The chapters of a recording; empty if there are less than two.
pub(super) fn chapters(manifest: &Manifest) -> Vec<Chapter> {
    let block_us = BLOCK_US_MIN.max(manifest.duration_us / CHAPTERS_MAX + 1);
    // A participant who joins again has another sid.
    let participants: BTreeMap<&str, &Participant> =
        manifest.participants.iter().map(|participant| (participant.sid.as_str(), participant)).collect();
    let mut blocks: BTreeMap<i64, BTreeMap<&str, (Speech, &Participant)>> = BTreeMap::new();

    let ends = manifest.speakers.iter().skip(1).map(|next| next.from_us).chain([manifest.duration_us]);
    for (speakers, to_us) in manifest.speakers.iter().zip(ends) {
        let speaker = speakers.participants.first().and_then(|sid| participants.get(sid.as_str()));
        let Some(speaker) = speaker else { continue };
        let mut from_us = speakers.from_us.max(0);
        let to_us = to_us.min(manifest.duration_us);
        while from_us < to_us {
            let block = from_us / block_us;
            let until_us = to_us.min((block + 1) * block_us);
            let speeches = blocks.entry(block).or_default();
            let (speech, _) = speeches.entry(&speaker.identity).or_insert((Speech { length_us: 0, from_us }, speaker));
            speech.length_us += until_us - from_us;
            from_us = until_us;
        }
    }

    let mut chapters: Vec<(Chapter, &str)> = Vec::new();
    for speeches in blocks.values() {
        let Some((identity, (speech, speaker))) = speeches.iter().max_by_key(|(_, (speech, _))| speech.length_us)
        else {
            continue;
        };
        if speech.length_us >= block_us / SPOKEN_FRACTION && chapters.last().is_none_or(|(_, last)| last != identity) {
            let from_us = if chapters.is_empty() { 0 } else { speech.from_us };
            chapters.push((Chapter { from_us, title: title(speaker.display_name()) }, identity));
        }
    }

    if chapters.len() < 2 { Vec::new() } else { chapters.into_iter().map(|(chapter, _)| chapter).collect() }
}

/// The chapters in ffmpeg's metadata format, in which a backslash makes syntax to text.
pub(super) fn metadata(chapters: &[Chapter], duration_us: i64) -> String {
    let mut text = ";FFMETADATA1\n".to_owned();
    let ends = chapters.iter().skip(1).map(|next| next.from_us).chain([duration_us]);
    for (Chapter { from_us, title }, to_us) in chapters.iter().zip(ends) {
        let _ = write!(text, "[CHAPTER]\nTIMEBASE=1/1000000\nSTART={from_us}\nEND={to_us}\ntitle=");
        for letter in title.chars() {
            text.extend("=;#\\".contains(letter).then_some('\\').into_iter().chain([letter]));
        }
        // ffmpeg continues a line after any backslash, even an escaped one. A NUL ends the title without becoming a part of it.
        text.extend(title.ends_with('\\').then_some('\0'));
        text.push('\n');
    }

    text
}

/// A name as one line.
fn title(name: &str) -> String {
    one_line(name).chars().take(TITLE_CHARACTERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::{Span, SpeakerChange};
    use proptest::prelude::*;

    const S: i64 = 1_000_000;

    fn manifest(seconds: i64, speakers: &[(i64, &str)]) -> Manifest {
        let mut manifest = Manifest::new(0);
        manifest.duration_us = seconds * S;
        for name in ["ada", "bob"] {
            let [sid, identity, name] = [name, name, name].map(str::to_owned);
            manifest.participants.push(Participant {
                sid,
                identity,
                name,
                is_agent: false,
                kind: 0,
                span: Span { from_us: 0, to_us: 1 },
            });
        }

        manifest.speakers = speakers
            .iter()
            .map(|(second, name)| SpeakerChange { from_us: second * S, participants: vec![(*name).to_owned()] })
            .collect();
        manifest
    }

    fn starts(manifest: &Manifest) -> Vec<(i64, String)> {
        chapters(manifest).into_iter().map(|chapter| (chapter.from_us / S, chapter.title)).collect()
    }

    #[test]
    fn short_turns_belong_to_the_chapter_of_the_main_speaker() {
        let speakers = [(3, "ada"), (30, "bob"), (32, "ada"), (70, "bob"), (90, "ada"), (91, "bob"), (200, "gone")];
        let expected = [(0, "ada".to_owned()), (70, "bob".to_owned())];
        assert_eq!(starts(&manifest(240, &speakers)), expected);
        assert_eq!(starts(&manifest(240, &speakers[..1])), [], "one speaker");
    }

    #[test]
    fn syntax_in_a_title_is_escaped() {
        let chapter = Chapter { from_us: 0, title: title("a=b;\n[CHAPTER]#\\") };
        let expected =
            ";FFMETADATA1\n[CHAPTER]\nTIMEBASE=1/1000000\nSTART=0\nEND=9\ntitle=a\\=b\\; [CHAPTER]\\#\\\\\0\n";
        assert_eq!(metadata(&[chapter], 9), expected);
    }

    proptest! {
        #[test]
        fn chapters_are_few_and_in_order(turns in proptest::collection::vec((0i64..30, any::<bool>()), 0..400), seconds in 0i64..9000) {
            let mut at = 0;
            let speakers: Vec<_> = turns.iter().map(|(length, is_ada)| { at += length; (at, if *is_ada { "ada" } else { "bob" }) }).collect();
            let chapters = starts(&manifest(seconds, &speakers));
            prop_assert!(chapters.len() <= CHAPTERS_MAX as usize);
            prop_assert!(chapters.windows(2).all(|pair| pair[0].0 + 5 <= pair[1].0 && pair[0].1 != pair[1].1));
        }
    }
}
