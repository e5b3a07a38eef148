//! Limits how fast PINs can be guessed: all of them by the minute, and short ones also by the day.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

const WINDOW: Duration = Duration::from_secs(60);
const PER_TRUNK_MAX: usize = 30;
/// Lower, so that one number cannot lock the others out. Numbers can be forged, so the trunk needs its limit too.
const PER_NUMBER_MAX: usize = 15;
/// Time in which a trunk may try all PINs of one length.
const SEARCH_TIME: Duration = Duration::from_hours(100 * 24);
/// Longer PINs are protected as well by the limit per minute.
const SHORT_DIGITS_MAX: usize = 6;
/// Fewer digits are mostly slips, and are limited like this many.
const SHORT_DIGITS_MIN: usize = 4;

/// A PIN that a caller has entered.
pub(super) struct Attempt<'a> {
    pub(super) trunk: &'a str,
    pub(super) number: &'a str,
    pub(super) digits: usize,
    pub(super) is_wrong: bool,
}

/// A trunk, the length of a short PIN, and one number or `None` for all.
type BucketKey = (String, usize, Option<String>);

#[derive(Debug, Default)]
pub(super) struct WrongPins {
    /// The time and the caller's number of each wrong PIN within [`WINDOW`], by trunk.
    recent: BTreeMap<String, VecDeque<(Instant, String)>>,
    /// Leaky buckets of wrong short PINs, each as the time at which it is empty.
    buckets: BTreeMap<BucketKey, Instant>,
}

impl WrongPins {
    /// Counts an attempt, or refuses it. A right PIN is refused too, or the limits would not slow a search down.
    pub(super) fn attempt(&mut self, attempt: &Attempt<'_>, now: Instant) -> Result<(), String> {
        let Attempt { trunk, number, digits, is_wrong } = *attempt;
        self.buckets.retain(|_, empty_at| now < *empty_at);
        self.recent.retain(|_, wrong| {
            wrong.retain(|(at, _)| now < *at + WINDOW);
            !wrong.is_empty()
        });

        let wrong = self.recent.entry(trunk.to_owned()).or_default();
        if wrong.len() >= PER_TRUNK_MAX {
            return Err(format!("the trunk has had {PER_TRUNK_MAX} wrong PINs within a minute"));
        }
        if wrong.iter().filter(|(_, other)| other == number).count() >= PER_NUMBER_MAX {
            return Err(format!("this number has entered {PER_NUMBER_MAX} wrong PINs within a minute"));
        }

        let buckets = buckets_of(attempt);
        for (key, interval, capacity) in &buckets {
            if self.buckets.get(key).is_some_and(|empty_at| *empty_at > now + *interval * (*capacity as u32 - 1)) {
                let who = if key.2.is_some() { "this number" } else { "the trunk" };
                return Err(format!("{who} has had too many wrong PINs of {digits} digits: longer PINs still work"));
            }
        }

        if is_wrong {
            wrong.push_back((now, number.to_owned()));
            if wrong.len() == PER_TRUNK_MAX {
                tracing::warn!(trunk, "{PER_TRUNK_MAX} wrong PINs: all are refused for up to a minute");
            }
            for (key, interval, _) in buckets {
                *self.buckets.entry(key).or_insert(now) += interval;
            }
        }
        Ok(())
    }
}

/// The buckets that count an attempt, with the time in which one wrong PIN leaks out, and their capacity.
fn buckets_of(attempt: &Attempt<'_>) -> Vec<(BucketKey, Duration, usize)> {
    if attempt.digits > SHORT_DIGITS_MAX {
        return Vec::new();
    }
    let interval = SEARCH_TIME / 10_u32.pow(attempt.digits.max(SHORT_DIGITS_MIN) as u32);
    let key = |number: Option<&str>| (attempt.trunk.to_owned(), attempt.digits, number.map(String::from));
    vec![(key(Some(attempt.number)), 2 * interval, PER_NUMBER_MAX), (key(None), interval, PER_TRUNK_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;

    fn long<'a>(trunk: &'a str, number: &'a str, is_wrong: bool) -> Attempt<'a> {
        Attempt { trunk, number, digits: 11, is_wrong }
    }

    #[test]
    fn one_number_locks_only_itself_out() {
        let mut pins = WrongPins::default();
        let now = clock::now();
        assert_eq!((0..100).map(|_| pins.attempt(&long("a", "1", true), now)).filter(Result::is_ok).count(), 15);
        assert!(pins.attempt(&long("a", "1", false), now).unwrap_err().contains("this number"));
        assert_eq!(pins.attempt(&long("a", "2", false), now), Ok(()));
        assert_eq!(pins.attempt(&long("a", "1", false), now + WINDOW), Ok(()));
    }

    #[test]
    fn changing_numbers_lock_only_their_trunk() {
        let mut pins = WrongPins::default();
        let now = clock::now();
        let admitted = (0..100).filter(|number| pins.attempt(&long("a", &number.to_string(), true), now).is_ok());
        assert_eq!(admitted.count(), 30);
        assert!(pins.attempt(&long("a", "100", false), now).unwrap_err().contains("the trunk"));
        assert_eq!(pins.attempt(&long("b", "100", false), now), Ok(()));
    }

    #[test]
    fn search_covers_one_percent_of_short_pins_in_a_day() {
        for (forges_numbers, expected) in [(true, 129), (false, 64)] {
            let mut pins = WrongPins::default();
            let start = clock::now();
            let at = |turn: u32| start + turn * Duration::from_secs(10);
            let admitted = (0..8_640).filter(|turn| {
                let number = if forges_numbers { turn.to_string() } else { "1".into() };
                pins.attempt(&Attempt { digits: 4, ..long("a", &number, true) }, at(*turn)).is_ok()
            });
            assert_eq!(admitted.count(), expected);

            let other_caller = pins.attempt(&Attempt { digits: 4, ..long("a", "other", false) }, at(8_639));
            assert_eq!(other_caller.is_err(), forges_numbers);
            assert_eq!(pins.attempt(&long("a", "other", false), at(8_639)), Ok(()));
        }
    }
}
