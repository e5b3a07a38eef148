//! Tones through lines, jitter buffers and the mixer.

mod keys;
mod sources;

use crate::fuzz::{PHONE, line};
use crate::keypad::tone;
use crate::playout::Playout;
use crate::*;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use starling_sip::Codec;

fn encoded(encoder: &mut Encoder, frame: &Frame) -> Vec<u8> {
    let mut payload = Vec::new();
    encoder.encode(frame, &mut payload);
    payload
}

fn amplitude(frame: &Frame, hertz: u16) -> f64 {
    let angle = |at: usize| std::f64::consts::TAU * f64::from(hertz) * at as f64 / RATE as f64;
    let sum =
        |wave: fn(f64) -> f64| frame.iter().enumerate().map(|(at, it)| f64::from(*it) * wave(angle(at))).sum::<f64>();
    2.0 * sum(f64::sin).hypot(sum(f64::cos)) / FRAME as f64
}

#[test]
fn tone_and_keys_cross_a_line_in_each_codec() {
    for codec in Codec::ALL {
        let mut one = line(codec, None, None);
        let mut other = line(codec, None, None);
        let mut packet = Vec::new();
        let mut keys = String::new();
        one.press("11w#");

        for number in 0..400 {
            one.send(&tone([500; 2], 4_000.0, number), &mut packet);
            assert_eq!(other.handle("198.51.100.1:4000".parse().unwrap(), &mut packet), None, "a stranger");
            keys.extend(other.handle(PHONE, &mut packet));
            let heard = amplitude(&other.pull(), 500);
            assert!(number < 90 || (6_500.0..9_500.0).contains(&heard), "{codec:?} {number} {heard}");
        }

        assert_eq!(keys, "11#");
    }
}

#[test]
fn phone_behind_a_nat_is_answered_at_its_first_address() {
    let mut node = line(Codec::Pcma, None, None);
    let mut packet = Vec::new();
    node.agreement.remote = "10.0.0.1:4000".parse().unwrap();
    assert_eq!(node.send(&[0; FRAME], &mut packet), None);

    line(Codec::Pcma, None, None).send(&[0; FRAME], &mut packet);
    let [public, stranger] = ["198.51.100.1:1", "198.51.100.2:1"].map(|it| it.parse().unwrap());
    for source in [public, stranger] {
        node.handle(source, &mut packet);
        (0..50).for_each(|_| _ = node.pull());
    }
    assert_eq!(node.send(&[0; FRAME], &mut packet), Some(public));
}

#[test]
fn successor_decrypts_after_the_sequence_numbers_have_rolled_over() {
    let secure = |index| line(Codec::Pcma, Some([7; 30]), index);
    let mut phone = secure(None);
    let mut node = secure(None);
    let mut packet = Vec::new();
    for number in 0..70_000 {
        phone.send(&[0; FRAME], &mut packet);
        if number % 3_000 == 0 {
            node.handle(PHONE, &mut packet);
        }
    }

    phone.press("5");
    phone.send(&[0; FRAME], &mut packet);
    assert_eq!(
        [None, node.received()].map(|index| secure(index).handle(PHONE, &mut packet.clone())),
        [None, Some('5')]
    );
}

#[test]
fn delay_stays_bounded_for_20_minutes_of_jitter_loss_and_drift() {
    let payload = encoded(&mut Encoder::new(Codec::Pcma), &tone([500; 2], 4_000.0, 0));
    for (seed, interval_us) in [(1, 19_990), (2, 20_010)] {
        let mut random = StdRng::seed_from_u64(seed);
        let mut playout = Playout::new(1, Codec::Pcma);
        let arrival = |number: u32| {
            random.random_bool(0.98).then(|| (number * interval_us + random.random_range(0..60_000), number))
        };

        let mut flying: std::collections::BTreeSet<_> = (0..61_000).filter_map(arrival).collect();
        let mut longest = 0;
        let mut gaps = 0;
        for tick in 0..60_000 {
            while flying.first().is_some_and(|(at_us, _)| *at_us <= tick * 20_000) {
                playout.push((flying.pop_first().unwrap().1 * 160).wrapping_sub(1_000_000), &payload);
            }
            gaps += u32::from(level(&playout.pull()) > 19);
            longest = longest.max(playout.waiting() / 16);
        }

        // Two losses in a row, which happen 24 times, fade that far.
        assert!(longest <= 140 && gaps < 60, "{longest} ms wait, {gaps} frames fade");
    }
}

#[test]
fn sound_goes_on_after_pauses_bursts_and_jumps_of_the_clock() {
    let payload = encoded(&mut Encoder::new(Codec::Pcma), &tone([500; 2], 4_000.0, 0));
    for (pause, burst, jump) in [(500, 0, 500 * 160), (500, 0, 0), (40, 40, 0), (0, 0, 1 << 30), (0, 0, 3 << 30)] {
        let mut playout = Playout::new(1, Codec::Pcma);
        for number in 0..400 {
            if number == 50 {
                (0..pause).for_each(|_| _ = playout.pull());
            }
            playout.push(number * 160 + if number < 50 { 0 } else { jump }, &payload);
            if !(50..50 + burst).contains(&number) {
                assert!(level(&playout.pull()) < 19 || number < 55, "{pause} {burst} {jump}: frame {number}");
            }
        }

        assert!(playout.waiting() / 16 <= 40, "{pause} {burst} {jump}");
    }
}

#[test]
fn mixer_plays_the_three_loudest_tracks() {
    let mut mixer = Mixer::default();
    let mut mixed = [0; FRAME];
    let mut tracks =
        [(300, 60), (600, 20), (900, 50), (1_200, 25), (1_500, 30)].map(|it| (it, Encoder::new(Codec::Opus)));
    for number in 0..30 {
        for ((hertz, level), encoder) in &mut tracks {
            mixer.push(
                (*hertz).into(),
                Codec::Opus,
                number * 960,
                Some(*level),
                &encoded(encoder, &tone([*hertz; 2], 2_000.0, number)),
            );
        }

        mixed = mixer.pull();
    }

    assert_eq!(tracks.map(|((hertz, _), _)| amplitude(&mixed, hertz) > 1_000.0), [false, true, false, true, true]);
}
