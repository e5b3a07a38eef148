//! Some phones report each key in several ways: as an RTP event, by SIP INFO, or as a tone. It counts once.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Time within which the copy arrives, also if the INFO is sent at the end of a long press, and has to be repeated.
const COPY_WAIT: Duration = Duration::from_secs(3);
const KEYS_MAX: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeySource {
    Rtp,
    Info,
    Tone,
}

/// Recent keys whose copies may still arrive, each with the sources that have reported it.
#[derive(Default)]
pub(super) struct KeyFilter(VecDeque<(char, Vec<KeySource>, Instant)>);

impl KeyFilter {
    /// Returns false for the copy of an earlier key.
    pub(super) fn admit(&mut self, key: char, source: KeySource, now: Instant) -> bool {
        self.0.retain(|(.., at)| now < *at + COPY_WAIT);
        let original = self.0.iter_mut().find(|(earlier, sources, _)| *earlier == key && !sources.contains(&source));
        if let Some((_, sources, _)) = original {
            sources.push(source);
            return false;
        }
        if self.0.len() < KEYS_MAX {
            self.0.push_back((key, vec![source], now));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_press_counts_once() {
        // Keys 200 ms apart, with the initials of their sources.
        for (keys, sources, expected) in [
            ("112#", "rrrr", "112#"),
            ("112#", "iiii", "112#"),
            ("111122##", "riirriri", "112#"),
            ("112#112#", "rrrriiii", "112#"),
            ("1123##", "riirri", "123#"),
            ("11111", "triri", "11"),
            ("12222222222222221", "rrrrrrrrrrrrrrrri", "12222222222222221"),
        ] {
            let mut filter = KeyFilter::default();
            let mut now = starling_runtime::clock::now();
            let mut sources = sources.chars();
            let admitted = keys.chars().filter(|key| {
                now += Duration::from_millis(200);
                let source = match sources.next() {
                    Some('r') => KeySource::Rtp,
                    Some('t') => KeySource::Tone,
                    _ => KeySource::Info,
                };
                filter.admit(*key, source, now)
            });
            assert_eq!(String::from_iter(admitted), expected);
        }
    }
}
