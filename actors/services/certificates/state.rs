//! Decides when the nodes order a certificate, and which of them does. Times are Unix times, because a certificate's
//! validity is one.

use crate::renewal::{Advice, Issued, ORDER_BACKOFF, Renewal};
use crate::wire::NodeStatus;
use starling_cluster::member::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Pause before the nodes compare their states again, while one of them has to order or is ordering.
const COMPARE_INTERVAL: Duration = Duration::from_secs(3);
/// Time for a living node without an answer to answer after all. Then the others order without it.
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// Longest sleep. The system time may be set meanwhile.
const SLEEP_MAX: Duration = Duration::from_secs(3_600);

/// Way in which the certificate authority verifies a domain (RFC 8555 §8.3, RFC 8737).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChallengeKind {
    /// A TLS handshake on port 443.
    TlsAlpn,
    /// A request to port 80.
    Http,
}

/// Event for the state machine.
#[derive(Debug)]
pub(crate) enum Input {
    /// The time of the last [`Effect::Sleep`] is over.
    Woken,
    /// The node uses this certificate, which it has ordered or received.
    Installed(Issued),
    /// Result of [`Effect::Poll`].
    Advised(Advice),
    /// Answers of all other living nodes; `None` for those that did not answer.
    Compared(BTreeMap<NodeId, Option<NodeStatus>>),
    /// The node's order has failed.
    Failed,
}

/// Action for the shell, which reports its end as the next input.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Wait, and report [`Input::Woken`].
    Sleep(Duration),
    /// Ask the other nodes for their states, and use a newer certificate if one has it.
    Compare,
    /// Ask the certificate authority for the renewal window.
    Poll,
    /// Order a certificate.
    Order(ChallengeKind),
}

/// State of one node.
#[derive(Debug)]
pub(crate) struct State {
    me: NodeId,
    /// Ways that lead to the nodes, the first one preferred.
    challenges: Vec<ChallengeKind>,
    /// `None` without a certificate.
    renewal: Option<Renewal>,
    is_ordering: bool,
    /// Failed orders since the last certificate, and the time of the last one.
    failures: u32,
    failed_at: Duration,
    /// Start of the comparison in which a living node has not answered.
    silent_since: Option<Duration>,
}

impl State {
    pub(crate) fn new(me: NodeId, challenges: Vec<ChallengeKind>) -> Self {
        let failures = 0;
        let failed_at = Duration::ZERO;
        Self { me, challenges, renewal: None, is_ordering: false, failures, failed_at, silent_since: None }
    }

    /// Failed orders of this node since the last certificate.
    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }

    /// State that other nodes receive.
    pub(crate) fn status(&self, now: Duration) -> NodeStatus {
        let failed_ms_ago = u64::try_from(now.saturating_sub(self.failed_at).as_millis()).unwrap_or(u64::MAX);
        let Self { is_ordering, failures, .. } = *self;
        NodeStatus { is_ordering, failures, failed_ms_ago, joins_renewals: true, ..NodeStatus::default() }
    }

    /// Another node is renewing the certificate whose validity starts at this second. It may have received a newer window, and
    /// may be waiting for this node to order. Returns whether the current sleep has to end.
    pub(crate) fn join_renewal(&mut self, issued_at: u64) -> bool {
        let renewal =
            self.renewal.as_mut().filter(|renewal| renewal.certificate().validity.start.as_secs() == issued_at);
        renewal.is_some_and(Renewal::request)
    }

    pub(crate) fn handle(&mut self, input: Input, now: Duration) -> Effect {
        match input {
            Input::Woken => self.next(now),
            Input::Installed(certificate) => {
                if self.renewal.as_ref().is_none_or(|renewal| renewal.certificate() != certificate) {
                    self.renewal = Some(Renewal::new(certificate, self.renewal.as_ref(), now));
                    self.failures = 0;
                    self.silent_since = None;
                }
                self.is_ordering = false;
                self.next(now)
            }
            Input::Advised(advice) => {
                self.renewal.iter_mut().for_each(|renewal| renewal.advise(advice, now));
                self.next(now)
            }
            Input::Failed => {
                self.is_ordering = false;
                self.failed_at = now;
                self.failures = self.failures.saturating_add(1);
                Effect::Sleep(COMPARE_INTERVAL)
            }
            Input::Compared(nodes) => self.choose(&nodes, now),
        }
    }

    fn next(&self, now: Duration) -> Effect {
        let Some(renewal) = &self.renewal else { return Effect::Compare };
        let due_at = renewal.due_at();
        let poll_at = renewal.poll_at(now).unwrap_or(Duration::MAX);
        if poll_at <= now {
            Effect::Poll
        } else if due_at <= now {
            Effect::Compare
        } else {
            Effect::Sleep((due_at.min(poll_at) - now).min(SLEEP_MAX))
        }
    }

    /// Decides whether this node orders: the one with the fewest failures, and of several the one with the first id.
    fn choose(&mut self, nodes: &BTreeMap<NodeId, Option<NodeStatus>>, now: Duration) -> Effect {
        if nodes.values().any(Option::is_none) {
            let since = *self.silent_since.get_or_insert(now);
            if now.saturating_sub(since) < SILENCE_MAX {
                return Effect::Sleep(COMPARE_INTERVAL);
            }
        }

        self.silent_since = None;
        let others = || nodes.iter().filter_map(|(node, status)| Some((node, status.as_ref()?)));

        let is_first = others().all(|(node, status)| (self.failures, &self.me) < (status.failures, node));
        if others().any(|(_, status)| status.is_ordering) || !is_first {
            return Effect::Sleep(COMPARE_INTERVAL);
        }

        let own = self.status(now);
        let statuses = || others().map(|(_, status)| status).chain([&own]);
        let failures = statuses().fold(0_u32, |sum, status| sum.saturating_add(status.failures));
        let failed = statuses().filter(|status| status.failures > 0);
        let since = failed.map(|status| Duration::from_millis(status.failed_ms_ago)).min();
        match since.and_then(|since| ORDER_BACKOFF.pause(failures).checked_sub(since)) {
            Some(left) if !left.is_zero() => Effect::Sleep(left.min(COMPARE_INTERVAL * 10)),
            _ => {
                self.is_ordering = true;
                // If one of the two ports cannot be reached, the next order uses the other one.
                let kind = self.challenges.iter().cycle().nth(usize::try_from(failures).unwrap_or(0));
                Effect::Order(kind.copied().unwrap_or(ChallengeKind::TlsAlpn))
            }
        }
    }
}

#[cfg(test)]
mod tests;
