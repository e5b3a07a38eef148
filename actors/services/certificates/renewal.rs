//! Decides when a certificate is renewed: by its validity, by the window that the certificate authority suggests (ARI,
//! RFC 9773), or because another node is renewing it. Times are Unix times.

use crate::certificate::Validity;
use starling_backoff::Backoff;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(24 * 3_600);
/// Certificates with a shorter validity are renewed at half of it, so that an outage of days is survived.
const SHORT_LIFETIME: Duration = DAY.saturating_mul(10);
/// A window never delays the renewal beyond this time before the end, or 30 % of the validity if that is less. Both are
/// before `StarlingCertificateExpires` of `deploy/alerts.yml` fires.
const RESERVE: Duration = DAY.saturating_mul(12);
/// Pause between requests for the window without `Retry-After`, and the bounds of that header (RFC 9773 §4.3.2).
const POLL_INTERVAL: Duration = HOUR.saturating_mul(6);
const POLL_INTERVAL_MIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL_MAX: Duration = DAY;
/// Pauses after failed orders of the whole cluster. Let's Encrypt accepts five failures per hour.
pub(crate) const ORDER_BACKOFF: Backoff = Backoff::from_secs(120, 4 * 3_600);

/// A certificate, as far as its renewal depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Issued {
    pub(crate) validity: Validity,
    /// Part of its hash. It selects the moment within a window, which is thus random, but the same on all nodes.
    pub(crate) fingerprint: u32,
}

/// Result of a request for the renewal window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Advice {
    /// Renew between these times.
    Window { start: Duration, end: Duration, retry_after: Option<Duration> },
    /// The server has no ARI.
    Unsupported,
    /// There was no valid response.
    Failed { retry_after: Option<Duration> },
}

/// Schedule of the certificate in use.
#[derive(Debug)]
pub(crate) struct Renewal {
    certificate: Issued,
    installed_at: Duration,
    /// Predecessors in a row that were replaced within a day.
    quick_renewals: u32,
    /// The chosen moment in the last valid window.
    suggested: Option<Duration>,
    /// Whether another node is renewing the certificate.
    is_requested: bool,
    poll_at: Duration,
    failed_polls: u32,
}

impl Renewal {
    pub(crate) fn new(certificate: Issued, previous: Option<&Self>, now: Duration) -> Self {
        let recent = previous.filter(|previous| now.saturating_sub(previous.installed_at) < DAY);
        Self {
            certificate,
            installed_at: now,
            quick_renewals: recent.map_or(0, |previous| previous.quick_renewals.saturating_add(1)),
            suggested: None,
            is_requested: false,
            poll_at: now,
            failed_polls: 0,
        }
    }

    pub(crate) const fn certificate(&self) -> Issued {
        self.certificate
    }

    /// Time of the next request for the window; `None` after the certificate has expired (RFC 9773 §4.3).
    pub(crate) fn poll_at(&self, now: Duration) -> Option<Duration> {
        (now < self.certificate.validity.end).then_some(self.poll_at)
    }

    pub(crate) fn advise(&mut self, advice: Advice, now: Duration) {
        let pause = match advice {
            Advice::Window { start, end, retry_after } => {
                let share = f64::from(self.certificate.fingerprint) / f64::from(u32::MAX);
                self.suggested = Some(start + end.saturating_sub(start).mul_f64(share));
                self.failed_polls = 0;
                retry_after.unwrap_or(POLL_INTERVAL)
            }
            Advice::Unsupported => POLL_INTERVAL_MAX,
            Advice::Failed { retry_after } => {
                self.failed_polls = self.failed_polls.saturating_add(1);
                retry_after.unwrap_or_else(|| ORDER_BACKOFF.pause(self.failed_polls))
            }
        };
        self.poll_at = now + pause.clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
    }

    /// Another node is renewing the certificate. Returns whether that is new.
    pub(crate) const fn request(&mut self) -> bool {
        !std::mem::replace(&mut self.is_requested, true)
    }

    /// Time from which the certificate is renewed.
    pub(crate) fn due_at(&self) -> Duration {
        let Validity { start, end } = self.certificate.validity;
        let lifetime = end.saturating_sub(start);
        let (regular, latest) = match lifetime < SHORT_LIFETIME {
            true => (end - lifetime / 2, end - lifetime / 2),
            false => (last_third(self.certificate.validity), end - RESERVE.min(lifetime * 3 / 10)),
        };
        let Some(advised) = self.is_requested.then_some(start).or(self.suggested) else { return regular };

        // Without this pause, a server whose windows are all in the past would get orders without end.
        let pause = ORDER_BACKOFF.pause(self.quick_renewals);
        advised.clamp(regular.min(self.installed_at + pause), latest)
    }
}

/// Time at which a third of the validity is left.
pub(crate) fn last_third(Validity { start, end }: Validity) -> Duration {
    end - end.saturating_sub(start) / 3
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::from_secs(1_700_000_000);

    fn issued(start: Duration, lifetime: Duration) -> Issued {
        Issued { validity: Validity { start, end: start + lifetime }, fingerprint: u32::MAX / 4 }
    }

    fn window(start: Duration, end: Duration) -> Advice {
        Advice::Window { start, end, retry_after: None }
    }

    #[test]
    fn certificate_of_under_ten_days_is_renewed_at_half_its_life() {
        for (lifetime, age) in
            [(160 * HOUR, 80 * HOUR), (9 * DAY, 108 * HOUR), (10 * DAY, 160 * HOUR), (90 * DAY, 60 * DAY)]
        {
            assert_eq!(Renewal::new(issued(START, lifetime), None, START).due_at(), START + age, "{lifetime:?}");
        }
    }

    #[test]
    fn window_moves_the_renewal_but_leaves_a_reserve() {
        for (days, (from, to), day) in [
            (90, (40, 44), 41),
            (90, (70, 74), 71),
            (90, (88, 99), 78),
            (20, (18, 19), 14),
            (6, (0, 4), 1),
            (6, (4, 5), 3),
        ] {
            let mut renewal = Renewal::new(issued(START, days * DAY), None, START);
            renewal.advise(window(START + from * DAY, START + to * DAY), START);
            renewal.advise(Advice::Failed { retry_after: None }, START);
            assert!(renewal.due_at().abs_diff(START + day * DAY) < Duration::from_secs(1), "{days} {from}");
        }
    }

    #[test]
    fn window_is_requested_again_as_retry_after_says() {
        let mut renewal = Renewal::new(issued(START, 90 * DAY), None, START);
        let after = |pause| Advice::Window { start: START, end: START + DAY, retry_after: Some(pause) };
        for (advice, pause) in [
            (after(HOUR), HOUR),
            (after(Duration::ZERO), POLL_INTERVAL_MIN),
            (after(Duration::MAX), DAY),
            (Advice::Failed { retry_after: None }, Duration::from_secs(120)),
            (Advice::Failed { retry_after: None }, Duration::from_secs(240)),
            (Advice::Failed { retry_after: Some(HOUR) }, HOUR),
            (window(START, START + DAY), 6 * HOUR),
            (Advice::Unsupported, DAY),
        ] {
            renewal.advise(advice, START);
            assert_eq!(renewal.poll_at(START), Some(START + pause), "{advice:?}");
        }

        assert_eq!(renewal.poll_at(START + 90 * DAY), None);
    }

    #[test]
    fn windows_that_are_always_in_the_past_cause_few_orders() {
        let mut now = START;
        let mut previous = None;
        let mut orders = Vec::new();
        while now < START + DAY && orders.len() < 100 {
            let mut renewal = Renewal::new(issued(now, 90 * DAY), previous.as_ref(), now);
            renewal.advise(window(now - 2 * HOUR, now - HOUR), now);
            now = renewal.due_at();
            previous = Some(renewal);
            orders.push(now - START);
        }

        assert_eq!(orders[..3], [0, 120, 360].map(Duration::from_secs));
        assert_eq!(orders.len(), 13, "{orders:?}");
    }
}
