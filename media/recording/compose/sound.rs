//! The sound of a composition: its pieces, and the command lines of ffmpeg that mix them.
//!
//! AAC is encoded in pieces, like the video. Each is mixed with a lead-in and a lead-out, which are cut off between two AAC frames.
//! Neighbouring frames overlap, so the decoder blends the pieces.

use super::audio_input::AudioInput;
use super::composition::{Channel, Composition, FileType};
use super::ffmpeg_task::{FfmpegTask, NULL_FORMAT, seconds};
use super::scene::PART_S;
use crate::manifest::Span;
use std::fmt::Write as _;
use std::ops::Range;

/// Most inputs of one mix. More inputs are first mixed in groups.
pub(super) const MIX_INPUTS_MAX: usize = 32;
/// Default bit rate of the audio in kbit/s.
const AUDIO_KBPS: u32 = 128;
/// Bit rate in kbit/s from which ffmpeg's fast AAC coder is as good as its default one, which takes twice as long.
const FAST_CODER_KBPS_MIN: u32 = 128;
/// Samples per second of the audio, unless requested otherwise.
const AUDIO_HZ: u32 = 48_000;
/// Samples of an AAC frame.
const FRAME_SAMPLES: i64 = 1_024;
/// Frames before a piece, in which the Opus decoders and the encoder's rate control settle, and frames after it.
const LEAD_IN_FRAMES: i64 = 16;
const LEAD_OUT_FRAMES: i64 = 3;
/// A shorter rest belongs to the piece before it.
const LAST_PIECE_US_MIN: i64 = 2_000_000;

/// A piece of the sound.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SoundPiece {
    /// The interval that is mixed.
    pub(super) span: Span,
    /// The AAC frames of its file that belong to the sound; `None` if the file is the whole sound.
    pub(super) frames: Option<Range<usize>>,
}

/// The pieces of the sound of a recording.
pub(super) fn sound_pieces(composition: &Composition, duration_us: i64) -> Vec<SoundPiece> {
    if composition.file_type != FileType::Mp4 {
        return vec![SoundPiece { span: Span { from_us: 0, to_us: duration_us.max(1) }, frames: None }];
    }

    let hz = i64::from(composition.encoding.audio_hz.unwrap_or(AUDIO_HZ));
    let to_us = |frame: i64| frame * FRAME_SAMPLES * 1_000_000 / hz;
    let end = ((duration_us * hz / 1_000_000 + FRAME_SAMPLES / 2) / FRAME_SAMPLES).max(1);
    let start_of = |number: i64| match number * PART_S * hz / FRAME_SAMPLES {
        start if number == 0 || to_us(end - start) >= LAST_PIECE_US_MIN => start,
        _ => end,
    };

    let piece = |number: i64| {
        let from = start_of(number);
        let to = start_of(number + 1);
        let first = (from - LEAD_IN_FRAMES).max(0);
        // The encoder begins with one frame of its own.
        let frames = (from - first + 1) as usize..(to - first + 1) as usize;
        SoundPiece { span: Span { from_us: to_us(first), to_us: to_us(to + LEAD_OUT_FRAMES) }, frames: Some(frames) }
    };
    (0..).take_while(|number| start_of(*number) < end).map(piece).collect()
}

/// Some frames of an ADTS stream (ISO/IEC 14496-3, 1.A.3); `None` if it lacks any of them.
pub(super) fn adts_frames<'a>(stream: &'a [u8], frames: &Range<usize>) -> Option<&'a [u8]> {
    let mut start = 0;
    let mut end = 0;
    for index in 0..frames.end {
        if index == frames.start {
            start = end;
        }
        let &[0xff, _, _, high, middle, low] = stream.get(end..)?.first_chunk()? else { return None };
        end += usize::from(high & 3) << 11 | usize::from(middle) << 3 | usize::from(low >> 5);
    }
    stream.get(start..end)
}

/// ffmpeg's name of the format of the pieces.
pub(super) const fn piece_format(file_type: FileType) -> &'static str {
    match file_type {
        FileType::Mp4 => "adts",
        other => other.ending(),
    }
}

/// Mixes inputs without loss, so that the result can be mixed again.
pub(super) fn mix_group(inputs: &[AudioInput], span: Span) -> FfmpegTask {
    render_mix(inputs, span).encoded("-c:a flac", "flac")
}

/// Mixes inputs into a piece of the sound.
pub(super) fn encode_mix(inputs: &[AudioInput], span: Span, composition: &Composition) -> FfmpegTask {
    let Composition { encoding, file_type, .. } = composition;
    let kbps = encoding.audio_kbps.unwrap_or(AUDIO_KBPS);
    let hz = encoding.audio_hz.unwrap_or(AUDIO_HZ);
    let encoder = match file_type {
        FileType::Mp4 if kbps >= FAST_CODER_KBPS_MIN => format!("-c:a aac -aac_coder fast -b:a {kbps}k -ar {hz}"),
        FileType::Mp4 => format!("-c:a aac -b:a {kbps}k -ar {hz}"),
        // Opus is always decoded at 48 kHz. libopus refuses more than 256 kbit/s for each channel.
        FileType::Ogg => format!("-c:a libopus -b:a {}k -ar {AUDIO_HZ}", kbps.min(510)),
        FileType::Mp3 => format!("-c:a libmp3lame -b:a {}k -ar {}", kbps.min(320), hz.min(AUDIO_HZ)),
    };
    render_mix(inputs, span).encoded(&encoder, piece_format(*file_type))
}

/// Mixes exactly `span` of the inputs and discards the result, to test whether they can be decoded.
pub(super) fn render_mix(inputs: &[AudioInput], span: Span) -> FfmpegTask {
    const SILENCE: &str = "anullsrc=r=48000:cl=stereo";
    const FORMAT: &str = "aformat=sample_fmts=fltp:sample_rates=48000:channel_layouts=stereo";

    let mut arguments = String::new();
    let mut graph = String::new();
    for (index, input) in inputs.iter().enumerate() {
        let offset_us = input.span.from_us - span.from_us;
        if offset_us < 0 {
            let _ = write!(arguments, "-ss {} ", seconds(-offset_us));
        }
        let _ = write!(arguments, "-i {} ", input.path);

        let pan = match input.channel {
            Channel::Both => "",
            Channel::Left => ",pan=stereo|c0=0.5*c0+0.5*c1|c1=0*c1",
            Channel::Right => ",pan=stereo|c0=0*c0|c1=0.5*c0+0.5*c1",
        };

        // async=1000 compensates for a drifting microphone, but combined with first_pts=0 it inserts silence in the middle, so the start is
        // delayed by prepended silence. adelay would buffer the whole delay in memory.
        let samples = (offset_us * 48 / 1000).max(1);
        let _ = write!(graph, "[{index}:a]aresample=48000:async=1000,{FORMAT}{pan}[heard{index}];");
        let _ = write!(graph, "{SILENCE},atrim=end_sample={samples},{FORMAT}[before{index}];");
        let _ = write!(graph, "[before{index}][heard{index}]concat=n=2:v=0:a=1[in{index}];");
    }

    for index in 0..inputs.len() {
        let _ = write!(graph, "[in{index}]");
    }
    graph += &match inputs.len() {
        0 => SILENCE.to_owned(),
        // Without normalization the levels stay constant when participants join or leave.
        count => format!("amix=inputs={count}:normalize=0:dropout_transition=0,alimiter=limit=0.9:level=0"),
    };

    let length_us = span.to_us - span.from_us;
    let length = seconds(length_us);
    let _ = write!(graph, ",apad=whole_dur={length},atrim=end={length}[out]");
    let title = format!("audio of {} tracks from {} s", inputs.len(), (span.from_us + 500_000) / 1_000_000);
    FfmpegTask::new(&arguments, NULL_FORMAT, title, length_us)
        .with("-filter_complex", graph)
        .with("-map", "[out]".to_owned())
}
