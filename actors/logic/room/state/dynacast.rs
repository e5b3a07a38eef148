//! Video qualities that the subscribers of one track need.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Highest requested quality (0 to 2) by codec name. A missing codec is not needed.
pub(crate) type Wanted = BTreeMap<String, u8>;

/// Quality requests for one track.
#[derive(Debug)]
pub(crate) struct Dynacast {
    /// Codec and quality that each subscriber needs.
    requests: BTreeMap<String, (String, u8)>,
    /// Number of subscribers that need each codec and quality.
    demand: BTreeMap<(String, u8), usize>,
    /// Qualities in the last update that the publisher received.
    pub sent: Option<Wanted>,
    /// Time at which a pending reduction is sent.
    lower_at: Option<Instant>,
    pub delay: Duration,
}

impl Dynacast {
    pub(crate) fn new(now: Instant, delay: Duration) -> Self {
        Self { requests: BTreeMap::new(), demand: BTreeMap::new(), sent: None, lower_at: Some(now + delay), delay }
    }

    /// Changes a subscriber's request. Returns whether the publisher must raise its quality at once.
    pub(crate) fn set(&mut self, subscriber: &str, want: Option<(String, u8)>, now: Instant) -> bool {
        let before = match want {
            Some(want) => {
                *self.demand.entry(want.clone()).or_default() += 1;
                self.requests.insert(subscriber.into(), want)
            }
            None => self.requests.remove(subscriber),
        };

        if let Some(count) = before.and_then(|before| self.demand.get_mut(&before)) {
            *count -= 1;
            self.demand.retain(|_, count| *count > 0);
        }

        let wanted = self.wanted();
        let sent = self.sent.clone().unwrap_or_default();
        let is_more = wanted.iter().any(|(codec, quality)| sent.get(codec).is_none_or(|sent| quality > sent));
        if wanted == sent && self.sent.is_some() {
            self.lower_at = None;
        } else if !is_more {
            self.lower_at.get_or_insert(now + self.delay);
        }

        is_more
    }

    pub(crate) fn has_request(&self, subscriber: &str) -> bool {
        self.requests.contains_key(subscriber)
    }

    fn wanted(&self) -> Wanted {
        // Of the ascending qualities of a codec, the last one stays.
        self.demand.keys().cloned().collect()
    }

    /// Raises the qualities requested from the publisher where subscribers need more. Reductions wait for the delay.
    pub(crate) fn raise(&mut self, now: Instant) -> Wanted {
        let wanted = self.wanted();
        let mut tell = self.sent.clone().unwrap_or_default();
        for (codec, quality) in &wanted {
            let sent = tell.entry(codec.clone()).or_insert(*quality);
            *sent = (*sent).max(*quality);
        }
        self.lower_at = (tell != wanted).then(|| now + self.delay);
        self.sent = Some(tell.clone());
        tell
    }

    /// Makes a pending reduction due.
    pub(crate) fn skip_delay(&mut self, now: Instant) {
        self.lower_at = self.lower_at.map(|_| now);
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.lower_at
    }

    pub(crate) fn lower(&mut self, now: Instant) -> Option<Wanted> {
        self.lower_at.filter(|at| *at <= now)?;
        self.lower_at = None;
        let wanted = self.wanted();
        if self.sent.as_ref() == Some(&wanted) {
            return None;
        }
        self.sent = Some(wanted.clone());
        Some(wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn higher_quality_is_requested_at_once_and_lower_after_delay() {
        let now = crate::tests::now();
        let delay = Duration::from_secs(5);
        let mut dynacast = Dynacast::new(now, delay);
        assert!(dynacast.set("PA_b", Some(("vp8".into(), 2)), now));
        assert_eq!(dynacast.raise(now).get("vp8"), Some(&2));
        assert!(!dynacast.set("PA_b", Some(("vp8".into(), 0)), now));
        assert!(dynacast.lower(now + Duration::from_secs(4)).is_none());
        assert_eq!(dynacast.lower(now + delay).and_then(|wanted| wanted.get("vp8").copied()), Some(0));

        dynacast.set("PA_b", None, now + delay);
        assert_eq!(dynacast.lower(now + delay * 2), Some(Wanted::new()));
    }

    #[test]
    fn request_repeated_within_delay_changes_nothing() {
        let now = crate::tests::now();
        let mut dynacast = Dynacast::new(now, Duration::from_secs(5));
        dynacast.set("PA_b", Some(("vp8".into(), 2)), now);
        dynacast.raise(now);
        dynacast.set("PA_b", None, now);
        assert!(!dynacast.set("PA_b", Some(("vp8".into(), 2)), now), "the quality is still being sent");
        assert_eq!(dynacast.poll_timeout(), None);
    }
}
