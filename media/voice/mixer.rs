//! The sound for one caller: the three loudest tracks of the room, chosen before decoding, and prompts.

use crate::playout::Playout;
use crate::{FRAME, Frame, SILENT_BYTES_MAX};
use starling_sip::Codec;
use std::collections::VecDeque;
use std::sync::Arc;

const VOICES_MAX: usize = 3;
const PROMPTS_MAX: usize = 4;
/// Decibels by which a track must exceed the quietest voice to replace it.
const MARGIN: f32 = 6.0;
/// Decibels that a voice loses in a frame, so that it keeps its place between words.
const DECAY: f32 = 0.5;
/// The level of a track that reports none.
const SPEECH_LEVEL: u8 = 30;
const SILENCE: f32 = 127.0;

/// Mixer of one call.
#[derive(Debug, Default)]
pub struct Mixer {
    /// With their recent peak, in decibels below full scale.
    voices: Vec<(f32, Playout)>,
    prompts: VecDeque<Arc<[i16]>>,
    played: usize,
}

impl Mixer {
    /// Takes a packet of a track.
    pub fn push(&mut self, ssrc: u32, codec: Codec, timestamp: u32, level: Option<u8>, payload: &[u8]) {
        if payload.len() <= SILENT_BYTES_MAX {
            return;
        }

        let level = f32::from(level.unwrap_or(SPEECH_LEVEL));
        self.voices.retain(|(_, voice)| voice.ssrc != ssrc || voice.decoder.codec == codec);
        if self.voices.iter().all(|(_, voice)| voice.ssrc != ssrc) {
            self.voices.sort_by(|one, other| one.0.total_cmp(&other.0));
            if self.voices.get(VOICES_MAX - 1).is_some_and(|(quietest, _)| level + MARGIN > *quietest) {
                return;
            }
            self.voices.truncate(VOICES_MAX - 1);
            self.voices.push((level, Playout::new(ssrc, codec)));
        }

        if let Some((peak, voice)) = self.voices.iter_mut().find(|(_, voice)| voice.ssrc == ssrc) {
            *peak = peak.min(level);
            voice.push(timestamp, payload);
        }
    }

    /// Plays a prompt after those that wait.
    pub fn play(&mut self, prompt: Arc<[i16]>) {
        self.prompts.truncate(PROMPTS_MAX - 1);
        self.prompts.push_back(prompt);
    }

    /// Ends all prompts.
    pub fn interrupt(&mut self) {
        self.prompts.clear();
        self.played = 0;
    }

    /// Whether a prompt plays.
    #[must_use]
    pub fn is_playing(&self) -> bool {
        !self.prompts.is_empty()
    }

    /// The next frame. The room is quieter during a prompt.
    pub fn pull(&mut self) -> Frame {
        let mut sums = [0_i32; FRAME];
        self.voices.retain_mut(|(peak, voice)| {
            sums.iter_mut().zip(voice.pull()).for_each(|(sum, sample)| *sum += i32::from(sample));
            *peak += DECAY;
            *peak < SILENCE + MARGIN
        });

        if let Some(prompt) = self.prompts.front() {
            sums.iter_mut().zip(&prompt[self.played..]).for_each(|(sum, sample)| *sum = *sum / 3 + i32::from(*sample));
            self.played += FRAME;
            if self.played >= prompt.len() {
                self.prompts.pop_front();
                self.played = 0;
            }
        }

        sums.map(starling_live::limit)
    }
}
