//! Choice of the node that a join tries next. Pure.

use starling_cluster::member::MemberId;
use starling_placement::{Epoch, Located};

/// Nodes that one join tries: the host, and further ones if the room moves meanwhile.
pub(crate) const JOIN_ATTEMPTS: u32 = 6;

/// Reason why a node did not accept a join that another node may accept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RetryReason {
    /// The room has moved to this host.
    Moved(Located),
    /// The node does not have the room, or is closing it.
    NotHere,
    /// The node does not answer.
    Unreachable,
    /// The link's window is full.
    Congested,
}

/// Next step of a join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JoinStep {
    /// Ask the room's directory node again. It probes `failed_host`, and assigns the room to another host if there is
    /// no answer.
    Locate { failed_host: Option<MemberId> },
    /// Send the join to this host.
    Try(Located),
    /// Refuse the join: too many attempts.
    GiveUp,
}

/// Nodes that one join has tried.
#[derive(Debug, Default)]
pub(crate) struct JoinRoute {
    /// Highest epoch of the room so far.
    highest_epoch: Option<Epoch>,
    attempts: u32,
}

impl JoinRoute {
    /// Decides after the host `tried` did not accept the join. Only redirects to a higher epoch are followed; otherwise
    /// two outdated hosts could redirect the join to each other forever.
    pub(crate) fn after(&mut self, tried: &Located, why: RetryReason) -> JoinStep {
        self.attempts += 1;
        if self.attempts >= JOIN_ATTEMPTS {
            return JoinStep::GiveUp;
        }

        self.highest_epoch = self.highest_epoch.take().max(Some(tried.epoch.clone()));
        match why {
            RetryReason::Moved(located) if Some(&located.epoch) > self.highest_epoch.as_ref() => {
                self.highest_epoch = Some(located.epoch.clone());
                JoinStep::Try(located)
            }
            RetryReason::Moved(_) | RetryReason::NotHere | RetryReason::Congested => {
                JoinStep::Locate { failed_host: None }
            }
            RetryReason::Unreachable => JoinStep::Locate { failed_host: Some(tried.host.clone()) },
        }
    }

    /// Number of attempts that failed.
    pub(crate) fn attempts(&self) -> u32 {
        self.attempts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: &str, counter: u64) -> Located {
        let member = |node: &str| crate::tests::node_metadata(node).member;
        Located { host: member(host), epoch: Epoch { counter, decider: member("ND_o") } }
    }

    #[test]
    fn redirect_to_a_higher_epoch_is_followed() {
        assert_eq!(
            JoinRoute::default().after(&at("ND_a", 1), RetryReason::Moved(at("ND_b", 2))),
            JoinStep::Try(at("ND_b", 2))
        );
    }

    #[test]
    fn outdated_redirects_lead_back_to_the_directory_node() {
        let mut route = JoinRoute::default();
        assert_eq!(route.after(&at("ND_a", 2), RetryReason::Moved(at("ND_b", 3))), JoinStep::Try(at("ND_b", 3)));
        let back = RetryReason::Moved(at("ND_a", 2));
        assert_eq!(route.after(&at("ND_b", 3), back), JoinStep::Locate { failed_host: None });
        let same = RetryReason::Moved(at("ND_b", 3));
        assert_eq!(route.after(&at("ND_a", 2), same), JoinStep::Locate { failed_host: None }, "not strictly greater");
    }

    #[test]
    fn directory_node_learns_of_an_unreachable_host() {
        let failed_host = Some(at("ND_a", 1).host);
        assert_eq!(
            JoinRoute::default().after(&at("ND_a", 1), RetryReason::Unreachable),
            JoinStep::Locate { failed_host }
        );
    }

    #[test]
    fn join_is_refused_after_the_maximum_of_attempts() {
        let mut route = JoinRoute::default();
        for _ in 1..JOIN_ATTEMPTS {
            assert_ne!(route.after(&at("ND_a", 1), RetryReason::NotHere), JoinStep::GiveUp);
        }
        assert_eq!(route.after(&at("ND_a", 1), RetryReason::NotHere), JoinStep::GiveUp);
        assert_eq!(route.attempts(), JOIN_ATTEMPTS);
    }
}
