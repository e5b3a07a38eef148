//! Some phones report each key both in RTP and by SIP INFO. It counts once.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Time within which the copy arrives, also if the INFO is sent at the end of a long press, and has to be repeated.
const COPY_WAIT: Duration = Duration::from_secs(3);
const KEYS_MAX: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeySource {
    Rtp,
    Info,
}

/// Recent keys whose copy may still arrive.
#[derive(Default)]
pub(super) struct KeyFilter(VecDeque<(char, KeySource, Instant)>);

impl KeyFilter {
    /// Returns false for the copy of an earlier key.
    pub(super) fn admit(&mut self, key: char, source: KeySource, now: Instant) -> bool {
        self.0.retain(|(.., at)| now < *at + COPY_WAIT);
        let original = self.0.iter().position(|(earlier, from, _)| *earlier == key && *from != source);
        if let Some(at) = original {
            self.0.remove(at);
        } else if self.0.len() < KEYS_MAX {
            self.0.push_back((key, source, now));
        }
        original.is_none()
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
            ("12222222222222221", "rrrrrrrrrrrrrrrri", "12222222222222221"),
        ] {
            let mut filter = KeyFilter::default();
            let mut now = starling_runtime::clock::now();
            let mut sources = sources.chars();
            let admitted = keys.chars().filter(|key| {
                now += Duration::from_millis(200);
                filter.admit(*key, if sources.next() == Some('r') { KeySource::Rtp } else { KeySource::Info }, now)
            });
            assert_eq!(String::from_iter(admitted), expected);
        }
    }
}
