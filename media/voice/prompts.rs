//! Spoken prompts: the built-in ones, and an operator's WAV files.

use crate::RATE;
use audio_codec::Decoder as _;
use audio_codec::g722::G722Decoder;
use hound::{SampleFormat, WavReader};
use std::sync::Arc;

const SECONDS_MAX: usize = 30;

macro_rules! prompts {
    ($($variant:ident $name:literal),*) => {
        /// A prompt. `prompts/texts.tsv` has the words.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Prompt {
            $(#[doc = $name] $variant),*
        }

        const BUILT_IN: &[(&str, &[u8])] = &[$(($name, include_bytes!(concat!("prompts/", $name, ".g722")))),*];
    };
}

prompts!(
    EnterPin "enter-pin", WrongPin "wrong-pin", Unavailable "unavailable", Waiting "waiting", Joined "joined", Muted "muted",
    Unmuted "unmuted", CannotUnmute "cannot-unmute", HandRaised "hand-raised", HandLowered "hand-lowered", Recording "recording",
    RecordingStopped "recording-stopped", Goodbye "goodbye", MayUnmute "may-unmute", Moved "moved"
);

/// The sound of all prompts.
#[derive(Debug)]
pub struct Prompts(Vec<Arc<[i16]>>);

impl Default for Prompts {
    fn default() -> Self {
        Self(BUILT_IN.iter().map(|(_, g722)| G722Decoder::new().decode(g722).into()).collect())
    }
}

impl Prompts {
    /// The samples of a prompt.
    #[must_use]
    pub fn get(&self, prompt: Prompt) -> Arc<[i16]> {
        Arc::clone(&self.0[prompt as usize])
    }

    /// Replaces a prompt by a WAV file of any sample rate and number of channels.
    ///
    /// # Errors
    /// A text if the name is unknown or the file cannot be used.
    pub fn replace(&mut self, name: &str, wav: impl std::io::Read) -> Result<(), String> {
        let names: Vec<&str> = BUILT_IN.iter().map(|(name, _)| *name).collect();
        let at =
            names.iter().position(|own| *own == name).ok_or_else(|| format!("the prompts are {}", names.join(", ")))?;
        let unreadable = |error: hound::Error| format!("not a WAV file with PCM samples ({error})");
        let mut reader = WavReader::new(wav).map_err(unreadable)?;
        let spec = reader.spec();

        let rate = reader.spec().sample_rate as usize;
        if !(8_000..=192_000).contains(&rate) {
            return Err(format!("the sample rate is {rate} Hz, and must be from 8 to 192 kHz"));
        }

        let channels = usize::from(spec.channels);
        let scale = 2_f32.powi(16 - i32::from(spec.bits_per_sample));
        if reader.duration() as usize > SECONDS_MAX * rate {
            return Err(format!("a prompt may last {SECONDS_MAX} s at most"));
        }

        let samples: Result<Vec<f32>, _> = match spec.sample_format {
            SampleFormat::Float => reader.samples::<f32>().map(|sample| Ok(sample? * 32_767.0)).collect(),
            SampleFormat::Int => reader.samples::<i32>().map(|sample| Ok(sample? as f32 * scale)).collect(),
        };
        let mono: Vec<i16> = samples
            .map_err(unreadable)?
            .chunks(channels)
            .map(|all| (all.iter().sum::<f32>() / channels as f32) as i16)
            .collect();
        self.0[at] = audio_codec::resample(&mono, spec.sample_rate, RATE as u32).into();

        Ok(())
    }
}
