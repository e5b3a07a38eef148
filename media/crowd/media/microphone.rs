//! Opus packets of 20 ms with audio levels, with RED or DTX.

use super::rtp_writer::{RtpWriter, Source, fill, timestamp};
use super::stamp::Stamp;
use crate::options::Microphone;
use starling_client::MediaKind;
use starling_client::sdp::{AUDIO_LEVEL, LocalTrack, RED};

/// Time between the packets of speech and of silence, microseconds.
const SPEECH_US: i64 = 20_000;
const SILENCE_US: i64 = 400_000;
/// Overdue packets of speech that are sent at once, as time; after a longer delay the rest is skipped.
const CATCH_UP_US: i64 = 200_000;
/// First byte of an Opus packet of 20 ms.
const OPUS_TOC: u8 = 0x78;
/// Values of the audio level extension (RFC 6464): voice at −25 dBov, and silence.
const VOICE: u8 = 0x80 | 25;
const SILENCE: u8 = 127;

#[derive(Debug)]
pub(super) struct MicrophoneTrack {
    options: Microphone,
    pub(super) source: Source,
    due_us: i64,
    /// Timestamp and stamp of the last packet, which RED repeats.
    previous: Option<(u32, Stamp)>,
}

impl MicrophoneTrack {
    pub(super) fn new(options: Microphone, track: &LocalTrack, now_us: i64) -> Self {
        Self { options, source: Source::new(track.ssrcs[0].0, track.mid), due_us: now_us, previous: None }
    }

    /// Returns the next packet that is due.
    pub(super) fn poll<'a>(
        &mut self,
        writer: &'a mut RtpWriter,
        seat: u32,
        accepts_red: bool,
        now_us: i64,
    ) -> Option<&'a [u8]> {
        if self.due_us > now_us {
            return None;
        }

        let Microphone { bitrate, has_red, speaks } = self.options;
        let (interval_us, level, bytes) =
            if speaks { (SPEECH_US, VOICE, bitrate as usize / 400) } else { (SILENCE_US, SILENCE, 0) };
        let at_us = self.due_us.max(now_us - CATCH_UP_US);
        self.due_us = at_us + interval_us;

        let time = timestamp(MediaKind::Audio, at_us);
        let bytes = bytes.max(1 + Stamp::BYTES);
        let stamp = Stamp { seat, number: self.source.packets, sent_us: now_us as u32, layer: 0 };
        let previous = self.previous.replace((time, stamp)).filter(|(before, _)| time.wrapping_sub(*before) < 1 << 14);
        let opus = MediaKind::Audio.payload_type();
        let has_red = has_red && accepts_red;

        let frame = |out: &mut Vec<u8>, stamp: Stamp| {
            out.push(OPUS_TOC);
            fill(out, bytes - 1 - Stamp::BYTES);
            stamp.write(out);
        };

        Some(writer.write(
            &mut self.source,
            (if has_red { RED } else { opus }, time),
            Some((AUDIO_LEVEL, level)),
            |out| {
                match previous {
                    // RFC 2198 §3: the earlier frame's header has 14 bits for its age and 10 for its length.
                    Some((before, earlier)) if has_red => {
                        let header = u32::from(0x80 | opus) << 24 | time.wrapping_sub(before) << 10 | bytes as u32;
                        out.extend_from_slice(&header.to_be_bytes());
                        out.push(opus);
                        frame(out, earlier);
                    }
                    _ => out.extend(has_red.then_some(opus)),
                }

                frame(out, stamp);
            },
        ))
    }
}
