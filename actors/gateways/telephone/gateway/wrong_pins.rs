//! Limits how fast PINs can be guessed.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

const WINDOW: Duration = Duration::from_secs(60);
const PER_TRUNK_MAX: usize = 30;
/// Lower, so that one number cannot lock the others out. Numbers can be forged, so the trunk needs its limit too.
const PER_NUMBER_MAX: usize = 15;

/// The time and the caller's number of each wrong PIN within [`WINDOW`], by trunk.
#[derive(Debug, Default)]
pub(super) struct WrongPins(BTreeMap<String, VecDeque<(Instant, String)>>);

impl WrongPins {
    /// Counts an attempt, or refuses it. A right PIN is refused too, or the limits would not slow a search down.
    pub(super) fn attempt(&mut self, trunk: &str, number: &str, is_wrong: bool, now: Instant) -> Result<(), String> {
        self.0.retain(|_, wrong| {
            wrong.retain(|(at, _)| now < *at + WINDOW);
            !wrong.is_empty()
        });

        let wrong = self.0.entry(trunk.to_owned()).or_default();
        if wrong.len() >= PER_TRUNK_MAX {
            return Err(format!("the trunk has had {PER_TRUNK_MAX} wrong PINs within a minute"));
        }
        if wrong.iter().filter(|(_, other)| other == number).count() >= PER_NUMBER_MAX {
            return Err(format!("this number has entered {PER_NUMBER_MAX} wrong PINs within a minute"));
        }

        wrong.extend(is_wrong.then(|| (now, number.to_owned())));
        if wrong.len() == PER_TRUNK_MAX {
            tracing::warn!(trunk, "{PER_TRUNK_MAX} wrong PINs: all are refused for up to a minute");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_runtime::clock;

    #[test]
    fn one_number_locks_only_itself_out() {
        let mut pins = WrongPins::default();
        let now = clock::now();
        assert_eq!((0..100).map(|_| pins.attempt("a", "1", true, now)).filter(Result::is_ok).count(), 15);
        assert!(pins.attempt("a", "1", false, now).unwrap_err().contains("this number"));
        assert_eq!(pins.attempt("a", "2", false, now), Ok(()));
        assert_eq!(pins.attempt("a", "1", false, now + WINDOW), Ok(()));
    }

    #[test]
    fn changing_numbers_lock_only_their_trunk() {
        let mut pins = WrongPins::default();
        let now = clock::now();
        assert_eq!((0..100).filter(|number| pins.attempt("a", &number.to_string(), true, now).is_ok()).count(), 30);
        assert!(pins.attempt("a", "100", false, now).unwrap_err().contains("the trunk"));
        assert_eq!(pins.attempt("b", "100", false, now), Ok(()));
    }
}
