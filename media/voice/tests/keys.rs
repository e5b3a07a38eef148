//! Keys as the events and tones that gateways send.

use crate::fuzz::{PHONE, line};
use crate::key_events::KeyEvents;
use crate::key_tones::KeyTones;
use crate::keypad::{COLUMN_HERTZ, LAYOUT, ROW_HERTZ};
use crate::*;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use starling_sip::KEYS;

#[test]
fn press_counts_once_whichever_of_its_packets_have_later_timestamps() {
    // The timestamps of a press with three packets and three ends. `None` is a lost packet.
    for offsets in [
        [0, 0, 0, 0, 0, 0].map(Some),
        [0, 0, 0, 0, 160, 320].map(Some),
        [0, 0, 0, 480, 640, 800].map(Some),
        [0, 160, 320, 480, 640, 800].map(Some),
        [None, None, None, Some(0), Some(0), Some(0)],
        [None, Some(0), Some(0), None, None, None],
    ] {
        let mut events = KeyEvents::default();
        let mut keys = String::new();
        for (press, event) in [1, 1, 2].into_iter().enumerate() {
            for (at, offset) in offsets.into_iter().enumerate() {
                let Some(offset) = offset else { continue };
                let [high, low] = (160 * (at as u16 + 1).min(3)).to_be_bytes();
                let payload = [event, if at >= 3 { 0x80 } else { 0 }, high, low];
                let timestamp = (press as u32 * 1_600 + offset).wrapping_sub(2_000);
                keys.extend(events.handle(timestamp, at == 0, &payload, 8_000));
            }
        }
        assert_eq!(keys, "112", "{offsets:?}");
    }
}

#[test]
fn tones_cross_a_line_as_keys_in_each_codec() {
    for codec in Codec::ALL {
        let mut phone = line(codec, None, None);
        let mut node = line(codec, None, None);
        let mut packet = Vec::new();
        let mut keys = String::new();
        let mut loud_frames = 0;
        phone.agreement.event = None;
        phone.press(&format!("1{KEYS}"));

        for _ in 0..300 {
            phone.send(&[0; FRAME], &mut packet);
            node.handle(PHONE, &mut packet);
            loud_frames += usize::from(level(&node.pull()) < 30);
            keys.extend(node.take_tone_keys());
        }
        assert_eq!(keys, format!("1{KEYS}"), "{codec:?}");
        assert!(loud_frames <= 2 * keys.len(), "the room hears {loud_frames} frames of tones");
    }
}

#[test]
fn tones_count_once_although_packets_come_in_bursts() {
    for burst in [8, 17, 40] {
        let mut phone = line(Codec::Pcma, None, None);
        let mut node = line(Codec::Pcma, None, None);
        let mut delayed = Vec::new();
        let mut keys = String::new();
        let pressed = "1122334455".repeat(5);
        phone.agreement.event = None;
        phone.press(&pressed);

        for frame in 0..800 {
            let mut packet = Vec::new();
            phone.send(&[0; FRAME], &mut packet);
            delayed.push(packet);
            // The line stalls every five seconds, which leaves the buffer time to shrink again.
            if !(3..3 + burst).contains(&(frame % 250)) {
                for mut packet in delayed.drain(..) {
                    node.handle(PHONE, &mut packet);
                }
            }
            node.pull();
            keys.extend(node.take_tone_keys());
        }
        assert_eq!(keys, pressed, "bursts of {burst} packets");
    }
}

#[test]
fn short_weak_and_detuned_tones_are_found_in_noise() {
    let mut random = StdRng::seed_from_u64(1);
    let mut samples = Vec::new();
    let mut pressed = String::new();
    for _ in 0..300 {
        let place = random.random_range(0..16);
        let amplitude: f64 = random.random_range(600.0..8_000.0);
        let tones = [ROW_HERTZ[place / 4], COLUMN_HERTZ[place % 4]].map(|hertz| {
            (f64::from(hertz) * random.random_range(0.99..1.01), amplitude * random.random_range(0.7..1.0))
        });
        pressed.push(LAYOUT.as_bytes()[place].into());

        // 50 ms of sound, and a pause of 55 ms.
        for at in 0..1_680 {
            let wave = |(hertz, amplitude): (f64, f64)| {
                (std::f64::consts::TAU * hertz * f64::from(at) / RATE as f64).sin() * amplitude
            };
            let sound = if at < 800 { tones.map(wave).iter().sum() } else { 0.0 };
            samples.push((sound + random.random_range(-100.0..100.0)) as i16);
        }
    }

    let mut detector = KeyTones::default();
    assert_eq!(String::from_iter(detector.push(&samples)), pressed);
}

#[test]
fn speech_presses_no_key() {
    let prompts = Prompts::default();
    let mut detector = KeyTones::default();
    for prompt in
        [Prompt::EnterPin, Prompt::Unavailable, Prompt::Waiting, Prompt::Joined, Prompt::Recording, Prompt::MayUnmute]
    {
        let sound = prompts.get(prompt);
        // Other rates stand for other voices.
        for rate in (12_000..=20_000).step_by(500) {
            let voice = audio_codec::resample(&sound, rate, RATE as u32);
            assert_eq!(detector.push(&voice).first(), None, "{prompt:?} {rate}");
        }
    }
}
