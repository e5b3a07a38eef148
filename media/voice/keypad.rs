//! Key presses for the phone, as events (RFC 4733) or tones, and the ringback tone.

use crate::{FRAME, Frame, RATE};
use starling_sip::KEYS;
use std::collections::VecDeque;

/// The keys row by row, and the two tones of each.
pub(crate) const LAYOUT: &str = "123A456B789C*0#D";
pub(crate) const ROW_HERTZ: [u16; 4] = [697, 770, 852, 941];
pub(crate) const COLUMN_HERTZ: [u16; 4] = [1_209, 1_336, 1_477, 1_633];
const WAITING_MAX: usize = 256;
/// Frames of a press. Its end is then sent three times, and a pause follows.
const PRESSED: u32 = 6;
const WITH_PAUSE: u32 = 12;
/// Frames of the key `w`.
const WAIT: u32 = 25;

/// One frame of a key press.
pub(crate) struct Press {
    key: char,
    /// Frames since its start.
    pub(crate) age: u32,
}

impl Press {
    pub(crate) fn event(&self, ticks_per_frame: u32) -> [u8; 4] {
        let [high, low] = (((self.age + 1).min(PRESSED) * ticks_per_frame) as u16).to_be_bytes();
        [KEYS.find(self.key).unwrap_or(0) as u8, u8::from(self.age >= PRESSED) << 7 | 10, high, low]
    }

    pub(crate) fn tone(&self) -> Frame {
        let place = LAYOUT.find(self.key).unwrap_or(0);
        tone([ROW_HERTZ[place / 4], COLUMN_HERTZ[place % 4]], 7_000.0, self.age)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Keypad {
    waiting: VecDeque<char>,
    age: u32,
}

impl Keypad {
    pub(crate) fn press(&mut self, keys: &str) {
        let keys = keys.chars().map(|key| key.to_ascii_uppercase()).filter(|key| *key == 'W' || KEYS.contains(*key));
        self.waiting.extend(keys.take(WAITING_MAX - self.waiting.len()));
    }

    pub(crate) fn is_busy(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn advance(&mut self) -> Option<Press> {
        let press = Press { key: *self.waiting.front()?, age: self.age };
        self.age = (self.age + 1) % if press.key == 'W' { WAIT } else { WITH_PAUSE };
        if self.age == 0 {
            self.waiting.pop_front();
        }
        (press.key != 'W' && press.age < PRESSED + 3).then_some(press)
    }
}

/// One frame of the tone that a caller hears while a phone rings: one second in five.
#[must_use]
pub fn ringback(frame: u32) -> Frame {
    if frame % 250 < 50 { tone([425, 425], 2_000.0, frame % 250) } else { [0; FRAME] }
}

pub(crate) fn tone(hertz: [u16; 2], amplitude: f64, frame: u32) -> Frame {
    std::array::from_fn(|at| {
        let angle = std::f64::consts::TAU * (frame as usize * FRAME + at) as f64 / RATE as f64;
        (hertz.iter().map(|hertz| (angle * f64::from(*hertz)).sin()).sum::<f64>() * amplitude) as i16
    })
}
