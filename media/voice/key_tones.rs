//! Key presses from the phone as tones in its sound (ITU-T Q.23, Q.24), found by Goertzel's algorithm.

use crate::RATE;
use crate::keypad::{COLUMN_HERTZ, LAYOUT, ROW_HERTZ};

/// Samples that are judged together: 12.75 ms separate the rows, and tolerate tones that are 1.5 % off.
const BLOCK: usize = 204;
/// Blocks in a row that start a press, and that end it. A tone of 40 ms fills two, and a lost packet spoils up to two.
const START_BLOCKS: u8 = 2;
const END_BLOCKS: u8 = 3;
/// Amplitude of the weakest tone: 44 dB below full scale.
const AMPLITUDE_MIN: f32 = 200.0;
/// Ratio of powers, 8 dB: the most between the two tones, and the least between a tone and the others of its group.
const POWER_RATIO: f32 = 6.3;
/// Share of a block's energy that the two tones must have. Speech spreads its energy further.
const SHARE_MIN: f32 = 0.8;

#[derive(Debug)]
pub(crate) struct KeyTones {
    coefficients: [f32; 8],
    samples: Vec<i16>,
    /// The result of the last block, and the number of blocks in a row that had it.
    last: (Option<char>, u8),
    pressed: Option<char>,
}

impl Default for KeyTones {
    fn default() -> Self {
        let hertz = [ROW_HERTZ, COLUMN_HERTZ];
        let coefficient =
            |at: usize| 2.0 * (std::f32::consts::TAU * f32::from(hertz[at / 4][at % 4]) / RATE as f32).cos();
        Self { coefficients: std::array::from_fn(coefficient), samples: Vec::new(), last: (None, 0), pressed: None }
    }
}

impl KeyTones {
    /// Returns the keys whose presses start in this sound.
    pub(crate) fn push(&mut self, sound: &[i16]) -> Vec<char> {
        let mut started = Vec::new();
        self.samples.extend(sound);
        while self.samples.len() >= BLOCK {
            let key = self.key_in(&self.samples[..BLOCK]);
            self.samples.drain(..BLOCK);
            self.last = (key, if key == self.last.0 { self.last.1.saturating_add(1) } else { 1 });
            if key != self.pressed && self.last.1 >= if key.is_some() { START_BLOCKS } else { END_BLOCKS } {
                self.pressed = key;
                started.extend(key);
            }
        }
        started
    }

    pub(crate) fn is_pressed(&self) -> bool {
        self.pressed.is_some()
    }

    fn key_in(&self, block: &[i16]) -> Option<char> {
        let mut newer = [0.0_f32; 8];
        let mut older = [0.0_f32; 8];
        let mut energy = 0.0;
        for sample in block.iter().copied().map(f32::from) {
            energy += sample * sample;
            let next = std::array::from_fn(|at| sample + self.coefficients[at] * newer[at] - older[at]);
            older = std::mem::replace(&mut newer, next);
        }

        // Scaled so that a pure tone has the energy of its block.
        let tones: [f32; 8] = std::array::from_fn(|at| {
            let square = newer[at].powi(2) + older[at].powi(2) - self.coefficients[at] * newer[at] * older[at];
            square * 2.0 / BLOCK as f32
        });
        let (row, low) = only_tone(&tones[..4])?;
        let (column, high) = only_tone(&tones[4..])?;

        let is_loud = low.min(high) >= AMPLITUDE_MIN.powi(2) * BLOCK as f32 / 2.0;
        let is_balanced = low.max(high) <= POWER_RATIO * low.min(high);
        let is_pure = low + high >= SHARE_MIN * energy;
        (is_loud && is_balanced && is_pure).then(|| char::from(LAYOUT.as_bytes()[4 * row + column]))
    }
}

/// Place and energy of the strongest tone, if the others are much weaker.
fn only_tone(group: &[f32]) -> Option<(usize, f32)> {
    let (place, strongest) = group.iter().copied().enumerate().max_by(|one, other| one.1.total_cmp(&other.1))?;
    let rivals = group.iter().filter(|energy| **energy * POWER_RATIO > strongest).count();
    (rivals == 1).then_some((place, strongest))
}
