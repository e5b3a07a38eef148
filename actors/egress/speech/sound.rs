//! Finds the speech in the log of a recording, and writes it to a spool file. Blocks its thread.

use crate::composition::gaps::described;
use starling_protocol::livekit as lk;
use starling_recording::Source;
use starling_recording::manifest::{Gap, Manifest, Span, Track};
use starling_recording::remux::{TRACKS_FOLDER, remux_audio};
use starling_room_logic::Plan;
use starling_speech::request::{to_bytes, to_samples};
use starling_speech::{Failure, Interval, Missing, Speaker, Spoken, Utterance, read_utterances};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The samples of all utterances: 115 MB for an hour of speech.
const SPOOL_FILE: &str = "speech.pcm";
/// Difference between the lengths of log and video from which segments count as missing.
const LACKING_US_MIN: i64 = 2_000_000;

/// The speech of a recording. Times are those of its video.
#[derive(Debug, Default)]
pub(super) struct Sound {
    pub spoken: Vec<Spoken>,
    pub unread: Vec<Missing>,
    /// The languages that hosts have chosen, by the millisecond from which they apply.
    pub languages: BTreeMap<i64, String>,
    /// The log's time at the start of the video.
    origin_us: i64,
}

impl Sound {
    /// The sound of a recording whose log cannot be read.
    pub(super) fn lost(info: &lk::EgressInfo) -> Self {
        let mut sound = Self::default();
        let to_us = info.file_results.first().map_or(0, |file| file.duration / 1_000);
        sound.add_unread(Speaker::default(), Span { from_us: 0, to_us });
        sound
    }

    /// Reads the microphones in a folder with the recording's segments.
    pub(super) fn read(folder: &Path, info: &lk::EgressInfo) -> io::Result<Self> {
        let manifest = remux_audio(folder).map_err(io::Error::other)?;
        let mut sound = Self::aligned(&manifest, info);
        let spool = File::create(folder.join(SPOOL_FILE))?;
        sound.languages = manifest.languages.iter().map(|(at_us, it)| (sound.to_ms(*at_us), it.clone())).collect();

        for track in manifest.tracks.iter().filter(|track| track.source != Source::ScreenShareAudio) {
            let publisher = manifest.participants.iter().find(|it| it.sid == track.participant);
            let speaker = publisher.map(|it| Speaker { identity: it.identity.clone(), name: it.display_name().into() });
            let speaker = speaker.unwrap_or_default();

            let mut file = BufReader::new(File::open(folder.join(TRACKS_FOLDER).join(track.file_name()))?);
            if let Err(error) =
                read_utterances(&mut file, track.codec, &mut |it| sound.add(&spool, &speaker, track, &it))
            {
                tracing::warn!(recording = info.egress_id, track = track.sid, %error, "track not transcribed");
                sound.add_unread(speaker, track.span);
            }
        }

        Ok(sound)
    }

    /// Compares the log with the video. A node that was lost since the composition may have had the only copy of some segments.
    fn aligned(manifest: &Manifest, info: &lk::EgressInfo) -> Self {
        let mut sound = Self::default();
        let file = info.file_results.first().cloned().unwrap_or_default();
        let lacking_us = file.duration / 1_000 - manifest.duration_us;
        if Plan::of_request(info.request.as_ref()).is_ok_and(|plan| plan.composition.is_none()) {
            sound.origin_us = manifest.tracks.first().map_or(0, |track| track.span.from_us);
        }

        if lacking_us >= LACKING_US_MIN {
            let before_us = (manifest.started_unix_us.cast_signed() - file.started_at / 1_000).min(lacking_us);
            sound.origin_us -= if before_us >= LACKING_US_MIN { before_us } else { 0 };
            let end_us = sound.origin_us + file.duration / 1_000;
            sound.add_unread(Speaker::default(), Span { from_us: sound.origin_us, to_us: 0 });
            sound.add_unread(Speaker::default(), Span { from_us: manifest.duration_us, to_us: end_us });
        }

        let is_new = |gap: &&Gap| described(std::slice::from_ref(gap)).iter().any(|text| !info.details.contains(text));
        manifest.gaps.iter().filter(is_new).for_each(|gap| sound.add_unread(Speaker::default(), gap.span));
        sound
    }

    fn to_ms(&self, log_us: i64) -> i64 {
        (log_us - self.origin_us).max(0) / 1_000
    }

    fn add_unread(&mut self, speaker: Speaker, span: Span) {
        let time = Interval { start_ms: self.to_ms(span.from_us), end_ms: self.to_ms(span.to_us) };
        self.unread.extend((time.start_ms < time.end_ms).then_some(Missing {
            speaker,
            time,
            reason: Failure::NoSound,
        }));
    }

    fn add(&mut self, mut spool: &File, speaker: &Speaker, track: &Track, utterance: &Utterance) -> io::Result<()> {
        let Utterance { time, samples } = utterance;
        let from = (spool.metadata()?.len() / 2) as usize;
        spool.write_all(&to_bytes(samples))?;
        let [start_ms, end_ms] = [time.start_ms, time.end_ms].map(|ms| self.to_ms(track.span.from_us + ms * 1_000));
        let time = Interval { start_ms, end_ms };
        self.spoken.push(Spoken { speaker: speaker.clone(), time, samples: from..from + samples.len() });
        Ok(())
    }
}

/// Reads samples that [`Sound::read`] has spooled.
pub(super) fn spooled(folder: &Path, samples: Range<usize>) -> io::Result<Vec<i16>> {
    let mut bytes = vec![0; 2 * samples.len()];
    File::open(folder.join(SPOOL_FILE))?.read_exact_at(&mut bytes, 2 * samples.start as u64)?;
    Ok(to_samples(&bytes))
}
